"""Drawn versions of Avro schemas, and damaged values, with fastavro as the judge."""

import json
import math
from collections import Counter
from io import BytesIO
from random import Random
from typing import Any

import fastavro
import numpy as np
from fastavro.read import SchemaResolutionError

from sluice.kafka.records.avro_batches import convert_payloads, read_payloads, validate_payloads
from sluice.kafka.records.codec import ByteRanges
from sluice.schema.avro_native_conversion_steps import AvroPlan
from sluice.schema.format_interface import ChangeVerdict, MisfitError
from tests.unit.schema.avro_drawing import SEEDS, SchemaDrawing, name_of, parse_plainly, write
from tests.unit.schema.avro_values import avro, misfit, number


def is_alike(ours: Any, theirs: Any) -> bool:
    """fastavro doesn't round what it promotes to a float, and leaves defaults of bytes as strings."""
    if isinstance(ours, dict) and isinstance(theirs, dict):
        return ours.keys() == theirs.keys() and all(is_alike(ours[key], theirs[key]) for key in ours)
    if isinstance(ours, list) and isinstance(theirs, list):
        return len(ours) == len(theirs) and all(map(is_alike, ours, theirs, strict=True))
    if isinstance(ours, float) and isinstance(theirs, int | float):
        return math.isclose(ours, theirs, rel_tol=1e-7) or (math.isnan(ours) and math.isnan(theirs))
    return bool(ours == (theirs.encode() if isinstance(ours, bytes) and isinstance(theirs, str) else theirs))


def from_json(of: Any, value: Any, top: Any) -> Any:
    """A value in Avro's JSON, as fastavro takes it."""
    if isinstance(of, list):
        ((name, inner),) = (value or {"null": None}).items()
        return name, from_json(next(b for b in of if name == (b if isinstance(b, str) else name_of(b))), inner, top)
    match of if isinstance(of, str) else of["type"]:
        case "record":
            return {field["name"]: from_json(field["type"], value[field["name"]], top) for field in of["fields"]}
        case "array":
            return [from_json(of["items"], item, top) for item in value]
        case "map":
            return {key: from_json(of["values"], item, top) for key, item in value.items()}
        case "bytes" | "fixed":
            return value.encode("latin-1")
    return from_json(top, value, top) if of == top["name"] else value


def convert(plan: AvroPlan, payload: bytes) -> bytes | str:
    try:
        return plan.convert(payload)
    except MisfitError as error:
        return str(error)


def test_versions_are_converted_and_read_as_fastavro_does_and_the_comparison_foretells_it() -> None:
    seen: Counter[str] = Counter()
    for seed in SEEDS:
        drawn = SchemaDrawing(seed)
        writer, reader = avro(drawn.writer), avro(drawn.reader)
        their_writer, their_reader = parse_plainly(drawn.writer), parse_plainly(drawn.reader)
        plan, has_meanings = reader.resolve(writer), "logicalType" in json.dumps(drawn.reader)
        faults = [one for one in reader.compare(writer) if one.verdict is not ChangeVerdict.NOTE]
        assert reader.default_error is None, seed
        seen["breaking" if faults else "compatible"] += 1
        for fault in faults:
            assert fault.example is not None, seed
            payload = write(their_writer, from_json(drawn.writer, json.loads(fault.example), drawn.writer))
            assert misfit(writer, payload) is None, seed
            assert isinstance(convert(plan, payload), str), seed
        for _ in range(5):
            payload = write(their_writer, drawn.draw_value(drawn.writer))
            converted = convert(plan, payload)
            try:
                expected = fastavro.schemaless_reader(BytesIO(payload), their_writer, their_reader)
            except SchemaResolutionError, UnicodeDecodeError:
                # fastavro also refuses an empty array or map whose items couldn't be read.
                assert faults, seed
                assert isinstance(converted, str) or any(e in repr(plan.read(payload)) for e in ("[]", "{}")), seed
                continue
            if isinstance(converted, str):  # only a meaning, which fastavro doesn't see here, may stand in the way
                assert faults, seed
                assert has_meanings, seed
                continue
            seen["converted"] += 1
            assert misfit(reader, converted) is None, seed
            assert is_alike(fastavro.schemaless_reader(BytesIO(converted), their_reader), expected), seed
            value = plan.read(payload)
            assert has_meanings or is_alike(value, expected), seed
            fields = frozenset(name for name in value if drawn.random.random() < 0.5)
            assert reader.resolve(writer, fields).read(payload) == {name: value[name] for name in fields}, seed
    assert min(seen["breaking"] * 3, seen["compatible"] * 3, seen["converted"]) > len(SEEDS)


def test_what_was_read_is_encoded_to_the_same_value() -> None:
    for seed in SEEDS:
        drawn = SchemaDrawing(seed)
        schema = avro(drawn.writer)
        value = schema.read_exactly(write(parse_plainly(drawn.writer), drawn.draw_value(drawn.writer)))
        try:
            encoded = schema.encode(value)
        except MisfitError as error:
            assert "it fits both" in str(error), seed  # noqa: PT017
        else:
            assert schema.read_exactly(encoded) == value, seed


def damage(random: Random, payload: bytes) -> bytes:
    at = random.randint(0, len(payload))
    extremes = [number(n) for n in (-(2**63), 2**63 - 1, -1, -2, 2**31, 1000)] + [b"\xff" * 11, b"\x80\0", b""]
    noise = random.choice([random.randbytes(1), random.randbytes(4), random.choice(extremes)])
    return payload[:at] + noise + payload[at + random.choice([0, 1, 1, len(noise), len(payload)]) :]


def test_damaged_values_are_refused_or_converted_rightly_one_by_one_and_in_batches() -> None:
    for seed in SEEDS[::2]:
        drawn = SchemaDrawing(seed)
        writer, reader, their_writer = avro(drawn.writer), avro(drawn.reader), parse_plainly(drawn.writer)
        plan = reader.resolve(writer)
        whole = [write(their_writer, drawn.draw_value(drawn.writer)) for _ in range(3)]
        payloads = whole + [damage(drawn.random, payload) for payload in whole * 12]
        ranges = ByteRanges.table(payloads, np.arange(len(payloads)))
        batch, invalid = convert_payloads(plan, ranges, b"id"), validate_payloads(writer, ranges)
        for index, (payload, value) in enumerate(zip(payloads, read_payloads(plan, ranges), strict=True)):
            converted = convert(plan, payload)
            written = bytes(batch.values.data[batch.values.begins[index] : batch.values.ends[index]])
            assert invalid.get(index) == misfit(writer, payload), seed
            if isinstance(converted, str):
                assert (batch.misfits[index], str(value), written) == (converted, converted, b""), seed
                continue
            assert (written, index in invalid, misfit(reader, converted)) == (b"id" + converted, False, None), seed
            if isinstance(same := convert(writer.resolve(writer), payload), str):
                assert "too many elements" in same, seed  # items without bytes, by the million
            else:
                ours, theirs = (fastavro.schemaless_reader(BytesIO(one), their_writer) for one in (same, payload))
                assert is_alike(ours, theirs), seed
