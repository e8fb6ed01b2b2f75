"""Mends Kafka's jars where a bug of Kafka loses data and no release has the correction yet.

**KAFKA-20734**: when a transaction ends while one of its partitions has no leader, the coordinator takes that partition
for deleted and never writes the end into it. What was aborted there stays open, and commits with the producer's next
transaction; what was committed can be aborted with it. Kafka 3 waited for a leader, because the metadata cache answered
"nobody" for such a partition and "nothing" only for one that doesn't exist. This makes 4.x answer that again, as
https://github.com/apache/kafka/pull/22680 does, by three calls that the class makes elsewhere, too.

**Lost passwords**: ``ScramDelta.apply`` drops a mechanism's map of passwords when a deletion leaves it empty, and then
adds the remaining passwords to the dropped map. A node that starts reads many changes at once, so it can lose every
password if one was deleted. Each rotation deletes one. This keeps the map, even if it is empty.

``DEFECTS`` lists the defects of each Kafka version, and only those are corrected.
``python -m harness.builds.kafka_corrections FOLDER`` does it to the jars in a folder; it needs the standard
library only.
"""

import struct
import sys
import zipfile
from collections.abc import Mapping
from enum import Enum
from pathlib import Path
from typing import Final


class Defect(Enum):
    """A defect of Kafka. Its value is the faulty class in ``kafka-metadata-*.jar``."""

    LOST_MARKERS = "org/apache/kafka/metadata/KRaftMetadataCache.class"
    LOST_PASSWORDS = "org/apache/kafka/image/ScramDelta.class"


DEFECTS: Final[Mapping[str, tuple[Defect, ...]]] = {
    "4.3.1": (Defect.LOST_MARKERS, Defect.LOST_PASSWORDS),
    "4.3.2": (Defect.LOST_MARKERS, Defect.LOST_PASSWORDS),
    "4.4.0": (Defect.LOST_MARKERS, Defect.LOST_PASSWORDS),
}
"""The defects of every supported Kafka version. ``python -m hack.kafka_defects VERSION`` finds those of a new one."""

_LOOKUP: Final = "lambda$getPartitionLeaderEndpoint$"

_INVOKE_VIRTUAL: Final = 0xB6
_INVOKE_STATIC: Final = 0xB8
_INVOKE_INTERFACE: Final = 0xB9
_RETURN_REFERENCE: Final = 0xB0
_IF_FALSE: Final = b"\x99"
_FALSE: Final = b"\x57\x03\x00\x00\x00"
"""pop, iconst_0 and three nop: as long as a call of an interface, so that no branch moves."""

_CONSTANT_SIZES: Final = (
    dict.fromkeys((3, 4, 9, 10, 11, 12, 17, 18), 4) | dict.fromkeys((7, 8, 16, 19, 20), 2) | {5: 8, 6: 8, 15: 3}
)
"""Bytes after the tag (JVM specification, 4.4); a text (tag 1) tells its own length."""


def correct(folder: Path) -> None:
    """Correct the defects that the Kafka version in ``folder`` has; classes that are corrected stay as they are.

    Raises RuntimeError if ``DEFECTS`` doesn't list the version, or if a class isn't the one that is known to be wrong.
    """
    jars = list(folder.glob("kafka-metadata-*.jar"))
    if len(jars) != 1:
        raise RuntimeError(f"{folder} has {len(jars)} jars called kafka-metadata-*.jar; there should be one")
    (jar,) = jars
    version = jar.stem.removeprefix("kafka-metadata-")
    if version not in DEFECTS:
        raise RuntimeError(
            f"it isn't known which defects Kafka {version} has. Run `python -m hack.kafka_defects {version}`, and add"
            " the result to DEFECTS in harness/builds/kafka_corrections.py"
        )
    half = jar.with_suffix(".half")
    with zipfile.ZipFile(jar) as old:
        corrected = {defect.value: _correct_class(old, defect, version) for defect in DEFECTS[version]}
        with zipfile.ZipFile(half, "w", zipfile.ZIP_DEFLATED) as new:
            for entry in old.infolist():
                new.writestr(entry, corrected.get(entry.filename) or old.read(entry))
    half.replace(jar)


def _correct_class(jar: zipfile.ZipFile, defect: Defect, version: str) -> bytes:
    correction = {Defect.LOST_MARKERS: name_nobody, Defect.LOST_PASSWORDS: keep_passwords}[defect]
    try:
        if defect.value not in jar.namelist():
            raise ValueError("the jar doesn't contain this class")
        return correction(jar.read(defect.value))
    except ValueError as error:
        raise RuntimeError(
            f"{defect.value} of Kafka {version} isn't the class that is known to be faulty ({error}). If Kafka has"
            f" fixed the defect, remove {defect.name} from this version in DEFECTS in"
            " harness/builds/kafka_corrections.py. Otherwise adapt the correction"
        ) from error


def name_nobody(java_class: bytes) -> bytes:
    """KRaftMetadataCache whose ``getPartitionLeaderEndpoint`` is ``Node.noNode()`` where a partition has no leader.

    Raises ValueError if the method isn't the one that is known.
    """
    constants, at = _constants(java_class)
    # Optional<Node> as it is returned -> itself, or noNode -> Optional<Node> again.
    addition = (
        _call(constants, _INVOKE_STATIC, "org/apache/kafka/common/Node", "noNode")
        + _call(constants, _INVOKE_VIRTUAL, "java/util/Optional", "orElse")
        + _call(constants, _INVOKE_STATIC, "java/util/Optional", "ofNullable")
    )
    asks = _call(constants, _INVOKE_VIRTUAL, "org/apache/kafka/image/ClusterImage", "broker")
    last = _call(constants, _INVOKE_VIRTUAL, "java/util/Optional", "map") + bytes([_RETURN_REFERENCE])
    done = addition + bytes([_RETURN_REFERENCE])
    found = [
        (start, end, code)
        for start, end, code in _lookups(java_class, constants, at)
        if asks in code and code.endswith((last, done))
    ]
    if len(found) != 1:
        raise ValueError(f"{len(found)} methods look for the leader's address")
    ((start, end, code),) = found
    if code.endswith(done):
        return java_class
    mended = code[:-1] + done
    (sizes,) = struct.unpack_from(">I", java_class, start + 4)  # of the stack and of the variables
    # Neither exceptions nor branches; without tables for debuggers, which would tell other places of the code.
    body = struct.pack(">II", sizes, len(mended)) + mended + bytes(4)
    return java_class[:start] + struct.pack(">I", len(body)) + body + java_class[end:]


def keep_passwords(java_class: bytes) -> bytes:
    """ScramDelta that never takes a mechanism's passwords for empty.

    Raises ValueError if the class isn't the one that is known.
    """
    constants, at = _constants(java_class)
    asks = _call(constants, _INVOKE_INTERFACE, "java/util/Map", "isEmpty") + b"\x01\x00"
    members = java_class[at:].replace(asks + _IF_FALSE, _FALSE + _IF_FALSE)
    if (places := members.count(_FALSE + _IF_FALSE)) != 1:
        raise ValueError(f"{places} places ask whether a map is empty")
    return java_class[:at] + members


_Constants = dict[int, tuple[int, bytes]]
"""Tag and content by index."""


def _constants(java_class: bytes) -> tuple[_Constants, int]:
    """The class's constants, and where they end."""
    (count,) = struct.unpack_from(">H", java_class, 8)
    constants: _Constants = {}
    at, index = 10, 1
    while index < count:
        tag = java_class[at]
        at += 1
        if tag == 1:
            size = struct.unpack_from(">H", java_class, at)[0]
            at += 2
        else:
            size = _CONSTANT_SIZES[tag]
        constants[index] = (tag, java_class[at : at + size])
        at += size
        index += 2 if tag in (5, 6) else 1
    return constants, at


def _text(constants: _Constants, index: int) -> str:
    return constants[index][1].decode()


def _call(constants: _Constants, instruction: int, owner: str, method: str) -> bytes:
    """The instruction that calls a method which the class calls somewhere.

    Raises ValueError if it doesn't.
    """
    for index, (tag, content) in constants.items():
        if tag in (10, 11):
            class_at, signature_at = struct.unpack(">HH", content)
            (name_at,) = struct.unpack(">H", constants[class_at][1])
            (method_at, _) = struct.unpack(">HH", constants[signature_at][1])
            if (_text(constants, name_at), _text(constants, method_at)) == (owner, method):
                return struct.pack(">BH", instruction, index)
    raise ValueError(f"nothing calls {owner}.{method}")


def _lookups(java_class: bytes, constants: _Constants, at: int) -> list[tuple[int, int, bytes]]:
    """Of each method that may be the one: where its code's attribute tells its length, and ends, and the code."""
    found = []
    (interfaces,) = struct.unpack_from(">H", java_class, at + 6)
    at += 8 + 2 * interfaces
    for _ in ("fields", "methods"):
        (members,) = struct.unpack_from(">H", java_class, at)
        at += 2
        for _ in range(members):
            _, name, _, attributes = struct.unpack_from(">HHHH", java_class, at)
            at += 8
            for _ in range(attributes):
                attribute, length = struct.unpack_from(">HI", java_class, at)
                if _text(constants, attribute) == "Code" and _text(constants, name).startswith(_LOOKUP):
                    (size,) = struct.unpack_from(">I", java_class, at + 10)
                    found.append((at + 2, at + 6 + length, java_class[at + 14 : at + 14 + size]))
                at += 6 + length
    return found


if __name__ == "__main__":
    correct(Path(sys.argv[1]))
