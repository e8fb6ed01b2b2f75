"""The class file that is mended: known by what it calls, changed once, and left alone if it is another one.

That the mended one does what it should is shown in ``tests/integration/support/test_kafka_defects.py``.
"""

import struct
import zipfile
from pathlib import Path

import pytest

from harness.builds.kafka_corrections import DEFECTS, Defect, correct, keep_passwords, name_nobody
from sluice.versions import KAFKA_VERSIONS

CALLS = {
    "broker": ("org/apache/kafka/image/ClusterImage", "broker"),
    "map": ("java/util/Optional", "map"),
    "orElse": ("java/util/Optional", "orElse"),
    "ofNullable": ("java/util/Optional", "ofNullable"),
    "noNode": ("org/apache/kafka/common/Node", "noNode"),
    "isEmpty": ("java/util/Map", "isEmpty"),
}
DYNAMIC, STATIC, RETURN = 0xB6, 0xB8, b"\xb0"


class JavaClass:
    """A class with a field, and one method that is made of calls."""

    def __init__(self, method: str = "lambda$getPartitionLeaderEndpoint$1") -> None:
        self.constants: list[bytes] = []
        self.method = self._text(method)
        self.code_name = self._text("Code")
        self.constants += [b"\x05" + bytes(8), b""]  # a long number takes two places
        self.calls = {name: self._call(*names) for name, names in CALLS.items()}

    def _add(self, constant: bytes) -> int:
        self.constants.append(constant)
        return len(self.constants)

    def _text(self, text: str) -> int:
        return self._add(struct.pack(">BH", 1, len(text)) + text.encode())

    def _call(self, owner: str, method: str) -> int:
        signature = self._add(struct.pack(">BHH", 12, self._text(method), self._text("()V")))
        return self._add(struct.pack(">BHH", 10, self._add(struct.pack(">BH", 7, self._text(owner))), signature))

    def call(self, instruction: int, name: str) -> bytes:
        return struct.pack(">BH", instruction, self.calls[name])

    def content(self, code: bytes, *, debug: bytes = b"") -> bytes:
        """The whole file, with ``debug`` as an attribute of the code."""
        tables = struct.pack(">HHI", 1, self.code_name, len(debug)) + debug if debug else bytes(2)
        body = struct.pack(">HHI", 2, 3, len(code)) + code + bytes(2) + tables
        field = struct.pack(">HHHHH", 1, 0, self.method, self.method, 0)
        method = struct.pack(">HHHHHHI", 1, 0, self.method, self.method, 1, self.code_name, len(body)) + body
        head = struct.pack(">IHHH", 0xCAFEBABE, 0, 61, len(self.constants) + 1) + b"".join(self.constants)
        return head + bytes(8) + field + method + b"the rest"


def test_a_partition_without_a_leader_gets_nobody_for_an_answer_and_only_once() -> None:
    java = JavaClass()
    before = java.call(DYNAMIC, "broker") + java.call(DYNAMIC, "map")
    added = java.call(STATIC, "noNode") + java.call(DYNAMIC, "orElse") + java.call(STATIC, "ofNullable")
    mended = name_nobody(java.content(before + RETURN, debug=b"lines"))
    assert mended == java.content(before + added + RETURN)
    assert name_nobody(mended) == mended


def test_another_class_is_refused() -> None:
    java = JavaClass()
    with pytest.raises(ValueError, match="0 methods"):
        name_nobody(java.content(java.call(DYNAMIC, "map") + RETURN))
    other = JavaClass("lambda$other$1")
    with pytest.raises(ValueError, match="0 methods"):
        name_nobody(other.content(other.call(DYNAMIC, "broker") + other.call(DYNAMIC, "map") + RETURN))


def test_a_map_of_passwords_is_never_taken_for_empty_and_another_class_is_refused() -> None:
    java = JavaClass("apply")
    asks, branch = java.call(0xB9, "isEmpty") + b"\x01\x00", b"\x99\x00\x10"
    mended = keep_passwords(java.content(asks + branch + RETURN))
    assert mended == java.content(b"\x57\x03\x00\x00\x00" + branch + RETURN)
    assert keep_passwords(mended) == mended
    for places in (0, 2):
        with pytest.raises(ValueError, match=f"{places} places"):
            keep_passwords(java.content((asks + branch) * places + RETURN))


def make_faulty_classes() -> dict[str, bytes]:
    java = JavaClass()
    return {
        Defect.LOST_MARKERS.value: java.content(java.call(DYNAMIC, "broker") + java.call(DYNAMIC, "map") + RETURN),
        Defect.LOST_PASSWORDS.value: java.content(java.call(0xB9, "isEmpty") + b"\x01\x00\x99\x00\x10" + RETURN),
        "Other.class": b"another class",
    }


def write_jar(folder: Path, version: str, classes: dict[str, bytes]) -> Path:
    file = folder / f"kafka-metadata-{version}.jar"
    with zipfile.ZipFile(file, "w") as jar:
        for name, content in classes.items():
            jar.writestr(name, content)
    return file


def read_jar(file: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(file) as jar:
        return {name: jar.read(name) for name in jar.namelist()}


def test_the_table_lists_exactly_the_supported_versions_and_no_correction_is_unused() -> None:
    assert tuple(DEFECTS) == KAFKA_VERSIONS
    assert {defect for defects in DEFECTS.values() for defect in defects} == set(Defect)


@pytest.mark.parametrize("defects", [(), (Defect.LOST_MARKERS,), (Defect.LOST_PASSWORDS,), tuple(Defect)])
def test_only_the_defects_of_the_jars_version_are_corrected(
    defects: tuple[Defect, ...], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(DEFECTS, "9.0.0", defects)
    classes = make_faulty_classes()
    jar = write_jar(tmp_path, "9.0.0", classes)
    correct(tmp_path)
    corrected = read_jar(jar)
    assert list(corrected) == list(classes)
    assert {name for name in classes if corrected[name] != classes[name]} == {defect.value for defect in defects}
    correct(tmp_path)
    assert read_jar(jar) == corrected


def test_a_version_that_isnt_in_the_table_is_rejected_although_its_classes_are_known(tmp_path: Path) -> None:
    write_jar(tmp_path, "9.0.0", make_faulty_classes())
    with pytest.raises(RuntimeError, match=r"which defects Kafka 9\.0\.0 has"):
        correct(tmp_path)


@pytest.mark.parametrize("defect", Defect)
@pytest.mark.parametrize("is_moved", [False, True])
def test_a_class_that_kafka_has_changed_or_moved_is_rejected_until_the_table_is_changed(
    defect: Defect, is_moved: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    classes = make_faulty_classes() | {defect.value: JavaClass().content(RETURN)}
    if is_moved:
        del classes[defect.value]
    jar = write_jar(tmp_path, "9.0.0", classes)
    monkeypatch.setitem(DEFECTS, "9.0.0", tuple(Defect))
    with pytest.raises(RuntimeError, match=f"remove {defect.name} from this version"):
        correct(tmp_path)
    assert (list(tmp_path.iterdir()), read_jar(jar)) == ([jar], classes)

    monkeypatch.setitem(DEFECTS, "9.0.0", tuple(set(Defect) - {defect}))
    correct(tmp_path)
    assert read_jar(jar).get(defect.value) == classes.get(defect.value)
