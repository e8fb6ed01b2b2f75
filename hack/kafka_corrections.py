"""Mends Kafka's jars where a bug of Kafka loses data and no release has the correction yet.

**KAFKA-20734**: when a transaction ends while one of its partitions has no leader, the coordinator takes that partition
for deleted and never writes the end into it. What was aborted there stays open, and commits with the producer's next
transaction; what was committed can be aborted with it. Kafka 3 waited for a leader, because the metadata cache answered
"nobody" for such a partition and "nothing" only for one that doesn't exist. This makes 4.x answer that again, as
https://github.com/apache/kafka/pull/22680 does, by three calls that the class makes elsewhere, too.

**Lost passwords**: ``ScramDelta.apply`` drops a mechanism's map of passwords when a deletion leaves it empty, and then
adds the remaining passwords to the dropped map. A node that starts reads many changes at once, so it can lose every
password if one was deleted. Each rotation deletes one. This keeps the map, even if it is empty.

``python -m hack.kafka_corrections FOLDER`` does it to the jars in a folder; it needs the standard library only.
"""

from __future__ import annotations

import struct
import sys
import zipfile
from pathlib import Path
from typing import Final

_CACHE: Final = "org/apache/kafka/metadata/KRaftMetadataCache.class"
_LOOKUP: Final = "lambda$getPartitionLeaderEndpoint$"
_PASSWORDS: Final = "org/apache/kafka/image/ScramDelta.class"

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
    """Mend the jars in ``folder``; those that are mended stay as they are.

    Raises RuntimeError if Kafka's class isn't the one that is known to be wrong.
    """
    jars = list(folder.glob("kafka-metadata-*.jar"))
    if len(jars) != 1:
        raise RuntimeError(f"{folder} has {len(jars)} jars called kafka-metadata-*.jar; there should be one")
    (jar,) = jars
    half = jar.with_suffix(".half")
    corrections = {_CACHE: name_nobody, _PASSWORDS: keep_passwords}
    with zipfile.ZipFile(jar) as old, zipfile.ZipFile(half, "w", zipfile.ZIP_DEFLATED) as new:
        for entry in old.infolist():
            content = old.read(entry)
            try:
                mend = corrections.get(entry.filename)
                new.writestr(entry, mend(content) if mend else content)
            except ValueError as error:
                raise RuntimeError(
                    f"{jar.name}: {entry.filename} isn't as in the versions of Kafka that have its defect ({error}). If"
                    " this version has the correction, leave it out in hack/kafka_corrections.py"
                ) from error
    half.replace(jar)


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
