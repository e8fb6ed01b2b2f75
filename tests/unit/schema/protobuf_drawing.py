"""Draw random pairs of Protobuf messages, and compile them."""

from base64 import b64decode, b64encode
from random import Random
from typing import Any

from google.protobuf.descriptor_pb2 import FileDescriptorSet

from sluice.schema.protobuf import ProtobufSchema
from sluice.schema.schema_text_and_versions import SchemaText

AT_ONCE = 300
TYPES = [
    ["int32", "int64", "uint32", "uint64", "bool", "E"],
    ["sint32", "sint64", "fixed32", "sfixed32", "fixed64", "sfixed64", "float", "double"],
    ["string", "bytes", "Inner"],
]
ENUMS = ["A = 0; B = 1;", "A = 0; B = 1; C = 2;", "A = 0; C = 1; B = 2;", "A = 0;", "A = 0; D = 1;"]


def draw_field(random: Random) -> dict[str, Any]:
    label = random.choice(["plain", "plain", "optional", "repeated", "map", "required", "default", "x", "x", "y"])
    return {"label": label, "type": random.choice(random.choice(TYPES))}


def write_message(name: str, shape: dict[str, Any], *, proto2: bool) -> str:
    lines: dict[str, str] = {"": "", "x": "", "y": ""}
    for field in shape["fields"]:
        label, kind, end = field["label"], field["type"], f"f{field['name']} = {field['number']}"
        if label == "default" and proto2 and "int" in kind:
            end += " [default = 7]"
        plain = "optional" if proto2 else ""
        labels = {"plain": plain, "default": plain, "required": "required" if proto2 else "", "x": "", "y": ""}
        start = f"map<string, {kind}>" if label == "map" else f"{labels.get(label, label)} {kind}"
        lines[label if label in lines else ""] += f"{start} {end};"
    oneofs = "".join(f"oneof {oneof} {{ {line} }}" for oneof, line in lines.items() if oneof and line)
    inner = f"message Inner {{ optional {shape['inner']} n = 1; }} enum E {{ {shape['enum']} }}"
    return f"message {name} {{ {inner} {lines['']} {oneofs} }}"


def draw_pair(random: Random) -> tuple[dict[str, Any], dict[str, Any]]:
    fields = [draw_field(random) | {"name": number, "number": number} for number in (1, 2, 3)]
    old = {"fields": fields, "inner": random.choice(TYPES[0][:4]), "enum": random.choice(ENUMS)}
    first, rest = fields[0], fields[1:]
    similar = random.choice(next(group for group in TYPES if first["type"] in group))
    changes = [{"type": similar}] * 3 + [{"label": draw_field(random)["label"]}] * 3
    changes += [draw_field(random), {"number": 4}, {"name": 4}]
    new = [{"fields": [first | change, *rest]} for change in changes]
    new += [{"fields": rest}, {"fields": [*fields, draw_field(random) | {"name": 4, "number": 4}]}]
    new += [{"inner": random.choice(TYPES[0][:4])}, {"enum": random.choice(ENUMS)}]
    return old, old | random.choice(new)


def compile_each(shapes: list[dict[str, Any]], *, proto2: bool) -> list[ProtobufSchema]:
    """One run of protoc for all messages."""
    messages = "".join(write_message(f"M{number}", shape, proto2=proto2) for number, shape in enumerate(shapes))
    whole = ProtobufSchema(
        SchemaText(format="Protobuf", definition=f'syntax = "proto{2 if proto2 else 3}"; {messages}')
    )
    (file,) = FileDescriptorSet.FromString(b64decode(whole.descriptors)).file
    files = ({"name": "a", "syntax": file.syntax or None, "message_type": [message]} for message in file.message_type)
    encoded = (b64encode(FileDescriptorSet(file=[each]).SerializeToString()).decode() for each in files)
    return [ProtobufSchema(SchemaText(format="Protobuf", definition="", descriptors=each)) for each in encoded]
