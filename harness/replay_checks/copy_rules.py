"""The manual's rules for single records of a Copy: which are selected, what they become, and where they go.

The rules take parts of a manifest, and records with ``offset``, ``key``, ``value``, ``headers`` and ``timestamp``.
They use nothing of Sluice's code. The simulation and the tests with a real Kafka share them.
"""

import json
import re
from functools import cache

from kafka.partitioner import murmur2

JOB, COUNT, PLACE = "sluice-replay-job", "sluice-replay-count", "sluice-replay-source"
"""Headers by which a replay marks what it has copied."""
EXPRESSIONS = {
    "value != null && value.n % 2 == 0": lambda _, read_value: read_value() is not None and read_value()["n"] % 2 == 0,
    "value == null || has(value.odd)": lambda _, read_value: read_value() is None or "odd" in read_value(),
    "offset % 3 != 0": lambda record, _: record.offset % 3 != 0,
}
"""CEL, and the same in Python; an exception is what CEL calls an error."""
ALWAYS_TRUE = "offset >= 0"
FURTHER_EXPRESSIONS = {
    ALWAYS_TRUE: lambda *_: True,
    "value.n % 3 != 0": lambda _, read_value: read_value()["n"] % 3 != 0,
    "key == null || size(key) > 1": lambda record, _: record.key is None or len(record.key.decode()) > 1,
    "headers['tenant'] != 'acme'": lambda record, _: dict(record.headers)["tenant"] != b"acme",
    "!valueText.contains('odd')": lambda record, _: b"odd" not in (record.value or b""),
    "timestamp < timestamp('2026-03-02T08:00:00Z')": lambda record, _: record.timestamp < 1_772_438_400_000,
}
"""These suit the records of the simulation."""
_FRAME_BYTES = 5

_hash_key = cache(murmur2)


class ExpressionError(Exception):
    """The expression can't be evaluated for a record, and ``onError`` is ``Fail``."""


class _NoFrameError(ValueError):
    """A value that has to begin with a schema id doesn't."""


def is_selected(select, record, unevaluated=None):
    """Whether ``spec.select`` takes a record, apart from ``latestPerKey``. Raises `ExpressionError`.

    If ``onError`` decides instead, the record's offset and the cause are added to the dict ``unevaluated``.
    """
    if "key" in select and not _matches(select["key"], record.key):
        return False
    if not all(_has_header(condition, record.headers) for condition in select.get("headers", ())):
        return False
    if (rule := select.get("value")) is None:
        return True
    expression = EXPRESSIONS.get(rule["cel"]) or FURTHER_EXPRESSIONS[rule["cel"]]
    try:
        return expression(record, lambda: read_json(record.value, is_framed=rule.get("framing") == "Confluent"))
    except (ValueError, KeyError, TypeError) as error:
        if rule.get("onError", "Fail") == "Fail":
            raise ExpressionError from error
        if unevaluated is not None:
            unevaluated[record.offset] = _name_cause(error, record)
        return rule["onError"] == "Include"


def _name_cause(error, record):
    """The cause in "Causes of evaluation errors" of docs/reference/expressions.md."""
    if isinstance(error, ValueError):
        return "SchemaMismatch" if isinstance(error, _NoFrameError) else "NotJSON"
    if isinstance(error, KeyError):
        return "MissingField"
    return "Tombstone" if record.value is None else "NullValue" if "NoneType" in str(error) else "WrongType"


def is_replayed(record):
    return any(name in (JOB, COUNT) for name, _ in record.headers)


def read_json(value, *, is_framed):
    """A value as JSON; None for a tombstone. Raises `ValueError` if it can't be read."""
    if value is None:
        return None
    if is_framed and not value.startswith(b"\0"):
        raise _NoFrameError
    return json.loads(value[_FRAME_BYTES * is_framed :].decode())


def keep_latest(records):
    """The last record of each key."""
    last = {record.key: record for record in records if record.key is not None}
    return sorted(last.values(), key=lambda record: record.offset)


def change_headers(headers, changes, job=None, place=None):
    """The headers of a copy. ``changes`` is ``spec.headers``; ``job`` and ``place`` are the values of its marks."""
    count = max((int(value) for name, value in headers if name == COUNT), default=0)
    marks = {JOB: job, COUNT: str(count + 1), PLACE: place} if job else {}
    names, dropped = changes.get("rename", {}), {*changes.get("drop", ()), *marks}
    kept = [(names.get(name, name), value) for name, value in headers if name not in dropped]
    return (*kept, *((name, text.encode()) for name, text in marks.items()))


def choose_partition(target, count, partition, key):
    """The partition of a copy, among ``count``. ``target`` is ``spec.target``, and its Topic names no partitioner."""
    if target.get("partitioning") == "ByKey":
        return (partition if key is None else _hash_key(key) & 0x7FFFFFFF) % count
    if "partitions" in target:
        return {pair["source"]: pair["target"] for pair in target["partitions"]}.get(partition)
    return target.get("partition", partition)


def _matches(condition, found):
    """Whether a key or the value of a header meets a condition; a missing one meets none."""
    if found is None:
        return False
    if "exact" in condition:
        return found in [text.encode() for text in condition["exact"]]
    if "prefix" in condition:
        return found.startswith(tuple(text.encode() for text in condition["prefix"]))
    if "regex" in condition:
        return re.search(condition["regex"], found.decode(errors="replace")) is not None
    percent = (_hash_key(found) & 0xFFFFFFFF) * 100 / 2**32
    return condition["hashRange"].get("from", 0) <= percent < condition["hashRange"]["to"]


def _has_header(condition, headers):
    values = [value for name, value in headers if name == condition["name"]]
    if condition.get("absent"):
        return not values
    return bool(values) if condition.keys() == {"name"} else any(_matches(condition, value) for value in values)
