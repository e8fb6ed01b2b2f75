"""Compile Protobuf's files into descriptors, with protoc in a child process."""

import re
from base64 import b64decode
from functools import lru_cache
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.message import DecodeError

from sluice.schema.child_process import LIMITS, run_child

DEFINITION: Final = "spec.schema.definition"
"""The name of the definition among the files."""
_FILE_NAME: Final = re.compile(r"(?!.*(^|/)\.\.?(/|$))[\w.+@~-]+(/[\w.+@~-]+)*")
_MOST_ERRORS: Final = 3
_PROTOC: Final = "from grpc_tools import protoc; set_limits(); sys.exit(protoc.main(sys.argv))"
_CONFLUENT_TYPE: Final = 'syntax = "proto3"; package confluent.type; '
_CONFLUENT_FILES: Final = {
    "confluent/type/decimal.proto": _CONFLUENT_TYPE
    + "message Decimal {bytes value = 1; uint32 precision = 2; int32 scale = 3;}",
    "confluent/types/decimal.proto": _CONFLUENT_TYPE + 'import public "confluent/type/decimal.proto";',
    "confluent/type/variant.proto": _CONFLUENT_TYPE + "message Variant {bytes metadata = 1; bytes value = 2;}",
    "confluent/meta.proto": 'syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";'
    "message Rule {string name = 1; string doc = 2; string expr = 3; string sql = 4;}"
    "message Meta {string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4;}"
    + "".join(
        f"extend google.protobuf.{target.title().replace('_', '')}Options {{Meta {target}_meta = 1088;}}"
        for target in ("file", "message", "field", "enum", "enum_value")
    ),
}
"""The names and numbers of the types that Confluent's registry has built in, besides Google's."""


@lru_cache(256)
def compile_files(definition: str, imports: tuple[tuple[str, str], ...]) -> bytes | str:
    """A FileDescriptorSet that ends with the definition, or the reason that it is invalid, which is cached too.

    Each file is a text, or a FileDescriptorProto in Base64. A failure of the machine raises an OSError.
    """
    for name, _ in imports:
        if not _FILE_NAME.fullmatch(name) or name == DEFINITION:
            return f"{name!r} can't be the name of an import: use a relative path without .., such as shop/money.proto"
    tools = _find_folder("grpc_tools")
    arguments = [f"-Igoogle/protobuf={tools}/_proto/google/protobuf"]
    arguments += [f"-Igoogle/{name}={_find_folder(f'google.{name}')}" for name in ("type", "api", "rpc")]
    compiled = FileDescriptorSet()
    with TemporaryDirectory(prefix="sluice-protoc-") as folder:
        # Files are stored by number, and protoc is told their names: so no name is a path, and no folder is searched.
        names = {}
        for number, (name, text) in enumerate({**_CONFLUENT_FILES, **dict(imports), DEFINITION: definition}.items()):
            if file := decode_file(text):
                file.name = name
                compiled.file.append(file)
            else:
                names[stored := f"{number}.text"] = name
                Path(folder, stored).write_bytes(text.encode(errors="replace"))
                arguments.insert(0, f"-I{name}={stored}")
        Path(folder, "in").write_bytes(compiled.SerializeToString())
        arguments += ["--descriptor_set_in=in", "--descriptor_set_out=out", "--include_imports", DEFINITION]
        code, errors = run_child(_PROTOC, *arguments, folder=folder)
        if code == 0:
            return Path(folder, "out").read_bytes()
    # A negative code means that a signal ended protoc. An error about the file `out` isn't the schema's fault.
    if code < 0:
        return f"protoc exceeded its limit of {LIMITS} for a schema"
    if re.search("^out: ", errors, re.MULTILINE):
        raise OSError(f"protoc can't run: {errors.splitlines()[-1]}")
    return _explain_errors(re.sub(r"(?m)^\d+\.text", lambda stored: names.get(stored[0], ""), errors))


def _find_folder(package: str) -> Path:
    spec = find_spec(package)
    if spec is None or not spec.submodule_search_locations:
        raise ModuleNotFoundError(package)
    return Path(next(iter(spec.submodule_search_locations)))


def decode_file(text: str) -> FileDescriptorProto | None:
    """The descriptor in a text that is Base64, as registries and confluent-kafka's serializer exchange them."""
    try:
        file = FileDescriptorProto.FromString(b64decode("".join(text.split()), validate=True))
    except ValueError, DecodeError:
        return None
    return file if file.ListFields() else None


def _explain_errors(errors: str) -> str:
    if missing := re.search(r"(?m)^(.+): File not found", errors):
        return f"it imports {missing[1]}, which isn't among its imports; files are never fetched"
    lines = [line for line in errors.splitlines() if not re.search(r"warning:|^W\d{4} ", line, re.IGNORECASE)]
    placed = (re.sub(r"^(\S+?):(\d+):(\d+):", r"\1: line \2, column \3:", line) for line in lines[:_MOST_ERRORS])
    return "; ".join(line.removeprefix(f"{DEFINITION}: ").rstrip(".")[:300] for line in placed)
