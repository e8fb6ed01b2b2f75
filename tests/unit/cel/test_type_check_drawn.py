"""Whatever the check says about a drawn expression and a drawn schema, the evaluator confirms for drawn values.

Expressions are drawn from the values, and not from the check's types. SLUICE_TEST_SCHEMAS sets how many schemas are.
"""

import json
import os
from collections import Counter
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from random import Random

from google.protobuf.message_factory import GetMessageClass

from sluice.cel.expressions import VARIABLES, compile_cel, compile_cel_value
from sluice.cel.operations import NotEvaluatedError
from sluice.cel.parser import CelParser
from sluice.cel.type_check import FixedResult, find_type_mistakes
from sluice.schema.format_interface import MisfitError
from sluice.schema.schema import compile_schema
from sluice.schema.schema_text_and_versions import SchemaText
from sluice.schema.value_types import NULL, find_value_types
from tests.unit.cel.typed_orders import PROTOBUF
from tests.unit.schema import json_drawing, protobuf_drawing
from tests.unit.schema.avro_drawing import LOGICAL, SchemaDrawing, parse_plainly, write

SCHEMAS = int(os.environ.get("SLUICE_TEST_SCHEMAS", "40"))
NOON = datetime(2026, 11, 1, 12, tzinfo=UTC)
CONSTANTS = "0 1 2 -1 1u 1.0 0.1 0.5 '' 'a' '1' 'A' 'SHIPPED' b'a' true null [] {} timestamp duration('1s')".split()  # noqa: SIM905
CONVERSIONS = "size string int double enumName timestamp dyn -".split()  # noqa: SIM905
OF_RECORD = ["key", "headers.a", "headers", "timestamp", "offset", "schemaId", "valueText"]
RECORD = {"key": "a", "headers": {"a": "1"}, "timestamp": NOON, "offset": 1, "schemaId": None, "valueText": ""}
CLAIMS = {
    FixedResult.FALSE: "false",
    FixedResult.TRUE: "true",
    FixedResult.ERROR: "1 / 0",
    FixedResult.ABSENT: "optional.none()",
    FixedResult.UNMATCHED: "optional.none()",
}


def list_paths(value, path="value"):
    """Each part of a value, with the path to it."""
    yield path, value
    parts = value.items() if isinstance(value, dict) else enumerate(value[:1]) if isinstance(value, list) else ()
    for key, part in parts:
        step = f".{key}" if isinstance(key, str) and key.isascii() and key.isidentifier() else f"[{json.dumps(key)}]"
        yield from list_paths(part, path + step)


def list_literals(value):
    """Constants that are equal to a value."""
    if isinstance(value, datetime):
        return [f"timestamp('{value.isoformat()}')"]
    if isinstance(value, timedelta):
        return [f"duration('{value.total_seconds():f}s')"]
    if isinstance(value, bytes):
        return ["b'" + "".join(f"\\x{byte:02x}" for byte in value) + "'"]
    if hasattr(value, "numbers"):  # an enum
        return [str(value.number), *(repr(name) for name, number in value.numbers.items() if number == value.number)]
    if isinstance(value, int | float) and not isinstance(value, bool):
        suffix = "u" if type(value) is int and value >= 2**63 else ""
        return [f"{value + 0}{suffix}", repr(float(value))]
    return [json.dumps(value, ensure_ascii=False)] if isinstance(value, str | bool) else CONSTANTS


def draw_condition(random, paths, depth=2):
    path, value = random.choice(paths)
    if random.random() < 0.1:
        path = random.choice([*OF_RECORD, f"{path}.a", f"{path}.n1", f"{path}[0]"])
    literals = list_literals(value)

    def constant():
        return random.choice(literals if random.random() < 0.6 else CONSTANTS)

    def inner(more=()):
        return draw_condition(random, more or paths, depth - 1)

    parent, dot, name = path.rpartition(".")
    is_field = dot and name.isidentifier()
    operand = random.choice(
        [path] * 8
        + [f"{random.choice(CONVERSIONS)}({path})", f"({path} {random.choice('+-*/%')} {constant()})"]
        + [f"{parent}.?{name}.orValue({constant()})" if is_field else path]
        + [f"(offset > 0 ? {path} : {constant()})"]
    )
    other = random.choice([constant()] * 4 + [random.choice(paths)[0]])
    forms = [f"{operand} {sign} {other}" for sign in ("==", "==", "!=", "<", ">=", "in")]
    forms += [f"{other} in {operand}", f"{operand} in [{constant()}, {constant()}]", f"{operand}.startsWith({other})"]
    forms += [f"has({path})", f"!has({path})", f"{parent}.?{name}.hasValue()"] if is_field else [path]
    if depth and random.random() < 0.4:
        members = [pair for one in value for pair in list_paths(one, "x")] if isinstance(value, list | dict) else []
        return random.choice(
            [
                f"({inner()}) {random.choice(['&&', '||'])} ({inner()})",
                f"!({inner()})",
                f"({inner()}) ? ({inner()}) : ({inner()})",
                f"{path}.{random.choice(['exists', 'all'])}(x, {inner(members)})",
                f"{other} in {path}.{random.choice(['filter', 'map'])}(x, {inner(members)})",
            ]
        )
    return random.choice(forms)


def list_results(text, values, *, is_migration):
    evaluate, results = (compile_cel_value if is_migration else compile_cel)(text).evaluate, []
    for value in values:
        try:
            results.append(evaluate({**RECORD, "value": value}))
        except NotEvaluatedError:
            results.append("fails")
    return results


def confirm_findings(random, text, payloads, seen, expressions=25):
    """Each part that is said to have a fixed result is evaluated, and replaced by that result. Nothing may change."""
    compiled, types = compile_schema(text), find_value_types(text) + NULL
    for is_migration, read in ((False, compiled.make_reader(compiled)), (True, compiled.read_exactly)):
        values = []
        for payload in payloads:
            with suppress(MisfitError):
                values.append(read(payload))
        paths = [pair for value in values for pair in list_paths(value)]
        for _ in range(expressions if values else 0):
            cel = draw_condition(random, paths)
            findings = find_type_mistakes(cel, CelParser(cel, VARIABLES).tree, types, is_migration=is_migration)
            certain = [one for one in findings if one.result is not None]
            results = list_results(cel, [*values, None], is_migration=is_migration)
            seen["true" if True in results else "never true", bool(certain)] += 1
            for one in certain:
                begin, end = one.syntax.begin, one.syntax.end
                claimed = f"{cel[:begin]}[{cel[begin:end]}, {CLAIMS[one.result]}][1]{cel[end:]}"
                details = f"{cel}: {one.message}, in {text.definition}"
                assert list_results(claimed, [*values, None], is_migration=is_migration) == results, details
                assert not one.is_decisive or (set(results) == {"fails"} if is_migration else True not in results), (
                    details
                )
                seen[one.result] += 1


def assert_both_verdicts_are_common(seen):
    assert all(seen[result] for result in FixedResult), seen
    assert min(seen["true", False], seen["never true", True]) > 2 * SCHEMAS, seen


def test_avro():
    seen = Counter()
    for seed in range(SCHEMAS):
        drawing = SchemaDrawing(seed)
        if seed % 5 == 0:  # these are seldom drawn, and some are read as one of two types
            drawing.writer["fields"] = [{"name": f"n{number}", "type": one} for number, one in enumerate(LOGICAL)]
        parsed = parse_plainly(drawing.writer)
        payloads = [write(parsed, drawing.draw_value(drawing.writer)) for _ in range(6)]
        confirm_findings(
            drawing.random, SchemaText(format="Avro", definition=json.dumps(drawing.writer)), payloads, seen
        )
    assert_both_verdicts_are_common(seen)


def test_json_schema():
    seen, values = Counter(), [json_drawing.draw_value(Random(seed), 3) for seed in range(300)]  # noqa: S311
    for seed in range(3 * SCHEMAS):
        random = Random(seed)  # noqa: S311
        schema = {"$schema": random.choice(json_drawing.DRAFTS), "definitions": {"shared": {"type": "string"}}}
        schema |= json_drawing.draw_schema(random, 2) | json_drawing.draw_schema(random, 2)
        if seed % 5 == 0:
            schema |= {"type": "object", "additionalProperties": False}
        if seed % 10 == 1:
            first, rest = ({"type": random.sample(json_drawing.TYPES, 3)} for _ in range(2))
            schema = {"type": "array", "minItems": 1, "prefixItems": [first], "items": rest}
        try:
            compiled = compile_schema(text := SchemaText(format="JSONSchema", definition=json.dumps(schema)))
        except ValueError:
            continue  # not in this draft
        valid = [one for one in values if compiled.validator.is_valid(one)]
        payloads = [json.dumps(one).encode() for one in random.sample(valid, min(len(valid), 10))]
        confirm_findings(random, text, payloads, seen, expressions=12)
    assert_both_verdicts_are_common(seen)


def fill_message(random, message, depth=0):
    """Set some fields of any message, also to numbers that an enum lacks."""

    def draw(field):
        by_type = {field.TYPE_STRING: ["", "a"], field.TYPE_BYTES: [b"a", b"\xff"], field.TYPE_BOOL: [True, False]}
        return random.choice(by_type.get(field.type, [0, 1, 2, 7, 0.1, 2**63]))

    for field in message.DESCRIPTOR.fields:
        target, entry = getattr(message, field.name), field.message_type
        with suppress(TypeError, ValueError):  # the field can't have the drawn value
            if random.random() < 0.3 or (entry and depth > 2):
                continue
            if entry and entry.GetOptions().map_entry and entry.fields[1].message_type:
                fill_message(random, target[draw(entry.fields[0])], depth + 1)
            elif entry and entry.GetOptions().map_entry:
                target[draw(entry.fields[0])] = draw(entry.fields[1])
            elif entry:
                fill_message(random, target.add() if field.is_repeated else target, depth + 1)
            elif field.is_repeated:
                target.append(draw(field))
            else:
                setattr(message, field.name, draw(field))
    return message


def test_protobuf():
    seen, random = Counter(), Random(0)  # noqa: S311
    texts = [PROTOBUF.text] * (SCHEMAS // 2)
    for proto2 in (False, True):
        shapes = [protobuf_drawing.draw_pair(random)[0] for _ in range(min(SCHEMAS // 2, protobuf_drawing.AT_ONCE))]
        compiled = protobuf_drawing.compile_each(shapes, proto2=proto2)
        texts += [SchemaText(format="Protobuf", definition="", descriptors=one.descriptors) for one in compiled]
    for text in texts:
        make_message = GetMessageClass(compile_schema(text).message)
        payloads = [fill_message(random, make_message()).SerializePartialToString() for _ in range(4)]
        confirm_findings(random, text, payloads, seen)
    assert_both_verdicts_are_common(seen)
