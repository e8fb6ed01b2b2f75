"""``python -m hack.kafka_loggers``: writes the names of the classes in the broker image that may have a logger.

A class counts if it refers to a logging library, or if its superclass does, since some name their logger after the
object's class. That is a few too many, which only costs a warning about a logger that doesn't exist.
"""

import json
import struct
import zipfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from harness.builds.cache import ROOT
from harness.builds.jars import broker_jars
from sluice.versions import KAFKA_VERSIONS

FILE: Final = ROOT / "operator" / "sluice" / "plan" / "cluster" / "config" / "kafka_loggers.json"
_JARS: Final = ("kafka*.jar", "jose4j-*.jar", "metrics-*.jar", "sluice-*.jar")
_SIGNS: Final = (b"org/slf4j/Logger", b"kafka/utils/Logging", b"com/typesafe/scalalogging")
_UTF8, _LONG, _DOUBLE, _CLASS = 1, 5, 6, 7
_SIZES: Final = {3: 4, 4: 4, 5: 8, 6: 8, 7: 2, 8: 2, 9: 4, 10: 4, 11: 4, 12: 4, 15: 3, 16: 2, 17: 4, 18: 4}
"""Bytes of the other entries of a class file's constant pool, by their tags (JVM specification, section 4.4)."""


def _read_superclass(code: bytes) -> str:
    (count,) = struct.unpack_from(">H", code, 8)
    texts, classes, index, at = dict[int, bytes](), dict[int, int](), 1, 10
    while index < count:
        tag, number = struct.unpack_from(">BH", code, at)
        if tag == _UTF8:
            texts[index] = code[at + 3 : at + 3 + number]
        elif tag == _CLASS:
            classes[index] = number
        at += 3 + number if tag == _UTF8 else 1 + _SIZES[tag]
        index += 2 if tag in (_LONG, _DOUBLE) else 1
    (superclass,) = struct.unpack_from(">H", code, at + 4)
    return texts[classes[superclass]].decode()


def _read_classes(folder: Path) -> Iterator[tuple[str, bytes]]:
    for jar in sorted(jar for pattern in _JARS for jar in folder.glob(pattern) if "-tools-" not in jar.name):
        with zipfile.ZipFile(jar) as archive:
            for name in archive.namelist():
                if name.endswith(".class") and "-" not in name:
                    yield name.removesuffix(".class"), archive.read(name)


def list_logging_classes(folder: Path) -> set[str]:
    """The classes in a folder of jars that may have a logger. A nested class counts as its outermost class."""
    superclasses, found = {}, set[str]()
    for name, code in _read_classes(folder):
        superclasses[name] = _read_superclass(code)
        if any(sign in code for sign in _SIGNS):
            found.add(name)
    while more := {name for name, superclass in superclasses.items() if superclass in found} - found:
        found |= more
    return {name.partition("$")[0].replace("/", ".") for name in found}


def format_loggers(versions: Sequence[str] = KAFKA_VERSIONS) -> str:
    """The text of `FILE`: a line for each package, with its classes in any of the versions."""
    packages: dict[str, list[str]] = {}
    for name in sorted({name for version in versions for name in list_logging_classes(broker_jars(version))}):
        package, _, simple = name.rpartition(".")
        packages.setdefault(package, []).append(simple)
    lines = [f"{json.dumps(package)}: {json.dumps(classes)}" for package, classes in sorted(packages.items())]
    return "{\n" + ",\n".join(lines) + "\n}\n"


if __name__ == "__main__":
    FILE.write_text(format_loggers())
