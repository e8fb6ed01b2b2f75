"""Drawn Protobuf messages, changes and values, with Google's library as the judge. SLUICE_TEST_SCHEMAS draws more."""

import os
from collections import Counter
from random import Random
from typing import Any

from google.protobuf.message_factory import GetMessageClass

from sluice.schema.format_interface import MisfitError
from tests.unit.schema.protobuf_drawing import AT_ONCE, compile_each, draw_pair

PAIRS = int(os.environ.get("SLUICE_TEST_SCHEMAS", "600"))
VALUES = [0, 1, 2, -1, 2**31, 2**40, -(2**40), 2**64 - 1, True, 0.1, "", "a", b"\xff"]


def draw_message(random: Random, descriptor: Any) -> Any:
    message = GetMessageClass(descriptor)
    arguments = {}
    for field in descriptor.fields:
        for _ in range(1000 if field.is_required or random.random() < 0.7 else 0):
            value: Any = random.choice(VALUES)
            is_map = field.message_type and field.message_type.GetOptions().map_entry
            if (field.message_type.fields[1] if is_map else field).message_type:
                value = {"n": value}
            value = {"k": value} if is_map else [value] * 2 if field.is_repeated else value
            try:
                message(**{field.name: value})
            except TypeError, ValueError, OverflowError:
                continue
            arguments[field.name] = value
            break
    return message(**arguments)


def list_contents(message: Any, field: Any) -> list[Any]:
    value = getattr(message, field.name)
    items = list(value.values()) if hasattr(value, "values") else list(value) if field.is_repeated else [value]
    items = [getattr(item, "n", item) for item in items]
    return [item.encode() if isinstance(item, str) else item for item in items]


def assert_read_the_same(written: Any, read: Any) -> None:
    for field in written.DESCRIPTOR.fields:
        if other := read.DESCRIPTOR.fields_by_name.get(field.name) or read.DESCRIPTOR.fields_by_number.get(
            field.number
        ):
            before, after = list_contents(written, field), list_contents(read, other)
            is_list = field.is_repeated or other.is_repeated
            has_value = field in dict(written.ListFields()) or not (field.has_presence or is_list)
            if has_value or (field.type, field.is_repeated, field.number) == (
                other.type,
                other.is_repeated,
                other.number,
            ):
                assert before == after
            if field.enum_type and other.enum_type:
                for number in before:
                    name = getattr(field.enum_type.values_by_number.get(number), "name", "")
                    assert getattr(other.enum_type.values_by_name.get(name), "number", number) == number


def check_migration(reader: Any, writer: Any, written: Any) -> bool:
    """A migration keeps the names of enums, and fails only if its plan says so. Returns whether the bytes changed."""
    try:
        payload = reader.make_converter(writer)(written.SerializeToString())
    except MisfitError:
        # An open enum may hold a number that only the reader lists.
        changes = reader.describe_conversion(writer)
        assert changes.converted or any(found.verdict != "Note" for found in changes.differences)
        return False
    read = GetMessageClass(reader.message).FromString(payload)
    for field, _ in written.ListFields():
        if field.enum_type and getattr(other := read.DESCRIPTOR.fields_by_number.get(field.number), "enum_type", None):
            for old, new in zip(list_contents(written, field), list_contents(read, other), strict=True):
                if (value := field.enum_type.values_by_number.get(old)) is not None:
                    assert other.enum_type.values_by_name[value.name].number == new
    return payload != written.SerializeToString()


def test_values_are_read_the_same_or_refused_and_refused_only_after_a_breaking_change() -> None:
    seen: Counter[str] = Counter()
    for seed in range(max(1, PAIRS // AT_ONCE)):
        random = Random(seed)  # noqa: S311
        olds, news = zip(*(draw_pair(random) for _ in range(AT_ONCE)), strict=True)
        writers = compile_each(list(olds), proto2=seed % 2 == 1)
        for writer, reader in zip(writers, compile_each(list(news), proto2=seed % 4 in (1, 2)), strict=True):
            passes = all(found.verdict == "Note" for found in reader.compare(writer))
            read_old, read = reader.make_reader(writer), reader.make_reader(reader)
            for _ in range(8):
                written = draw_message(random, writer.message)
                seen["renumbered"] += check_migration(reader, writer, written)
                try:
                    read_old(payload := written.SerializeToString())
                except MisfitError:
                    assert not passes, (seed, writer.message.name)
                    seen["refused"] += 1
                    continue
                assert_read_the_same(written, GetMessageClass(reader.message).FromString(payload))
                assert read(reader.encode(read(payload))) == read(payload)
                seen["compatible" if passes else "unaffected"] += 1
    assert min(seen[outcome] for outcome in ("refused", "compatible", "unaffected")) > seen.total() / 20
    assert seen["renumbered"]
