"""A replay as a test case: what is written to the source, and what the ReplayJob asks for."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, fields, is_dataclass, replace
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

NAMESPACE: Final = "exact"


class Era(Enum):
    """Time that a case's other times are counted from."""

    YEARS_AGO = "2013-02-01T00:00:00Z"
    HOURS_AGO = "six hours before the replay"
    NOW = "the beginning of the test"


class Clock(Enum):
    """Clock of a producer."""

    RIGHT = "right"
    AHEAD = "ten years ahead"
    SECONDS = "seconds for milliseconds"


class End(Enum):
    """What became of the transaction in which records were written."""

    PLAIN = "no transaction"
    COMMITTED = "committed"
    ABORTED = "aborted"
    OPEN = "open"


@dataclass(frozen=True)
class Records:
    """Records that one producer writes to a partition, one after the other.

    ``at`` is the time of the first, ``step`` lies between two, and ``scatter`` is how far each may be from that, all in
    milliseconds. ``batch`` is the most records of a batch, ``filler`` the bytes that each value has beside its text.
    Keys, values and headers follow from ``seed``.
    """

    count: int = 1
    at: int = 0
    step: int = 0
    scatter: int = 0
    clock: Clock = Clock.RIGHT
    end: End = End.PLAIN
    codec: str = "none"
    batch: int = 500
    filler: int = 0
    seed: int = 0


@dataclass(frozen=True)
class Part:
    """A partition of the source; its first ``deleted`` records are deleted again (DeleteRecords)."""

    written: tuple[Records, ...] = (Records(),)
    deleted: int = 0


@dataclass(frozen=True)
class Bound:
    """Start or end of a range: ``offset``, or milliseconds of the case's era as ``time`` or ``ago``."""

    by: str
    value: int = 0


@dataclass(frozen=True)
class Override:
    """Bounds of one partition."""

    partition: int
    start: Bound | None = None
    end: Bound | None = None


@dataclass(frozen=True)
class Case:
    """One replay. No bound is the first record, or the last."""

    parts: tuple[Part, ...] = (Part(),)
    start: Bound | None = None
    end: Bound | None = None
    lateness: int = 3600
    read_to_end: bool = False
    """Whether ``readToEnd`` is left at its default. Most cases set it to false, which has the more intricate rules."""
    chosen: tuple[int, ...] = ()
    overrides: tuple[Override, ...] = ()
    select: Mapping[str, Any] | None = None
    partitioning: str = "Preserve"
    target_partitions: int = 3
    provenance: bool = False
    exclude_replayed: bool = False
    headers: Mapping[str, Any] | None = None
    workers: int = 1
    interrupted: int = 0
    """How often a worker dies."""
    era: Era = Era.YEARS_AGO
    compacted: bool = False
    """Whether the source was compacted before the replay."""
    append_time: bool = False
    """Whether records have the broker's time (``LogAppendTime``)."""

    @property
    def wanted(self) -> tuple[int, ...]:
        """Partitions that are replayed."""
        return self.chosen or tuple(range(len(self.parts)))

    def bounds(self, partition: int) -> tuple[Bound | None, Bound | None]:
        """Start and end of a partition."""
        own = next((one for one in self.overrides if one.partition == partition), Override(partition))
        return own.start or self.start, own.end or self.end

    @property
    def valid(self) -> bool:
        """Whether the API server and the planner would take it: no range ends before it starts."""
        return (
            all(part.written for part in self.parts)
            and bool(self.parts)
            and all(number < len(self.parts) for number in self.chosen)
            and all(one.partition in self.wanted and (one.start or one.end) for one in self.overrides)
            and all(_in_order(*self.bounds(number)) for number in (*self.wanted, -1))
        )


def _in_order(start: Bound | None, end: Bound | None) -> bool:
    if start is None or end is None or (start.by == "offset") != (end.by == "offset"):
        return True
    return start.value <= end.value


def manifest(case: Case, name: str, source: str, target: str, era_ms: int, now: datetime) -> dict[str, Any]:
    """The ReplayJob, as the API server gives it to the operator."""

    def bound(asked: Bound) -> dict[str, Any]:
        if asked.by == "offset":
            return {"offset": asked.value}
        time = era_ms + asked.value
        if asked.by == "ago" and (past := int(now.timestamp()) * 1000 - time) >= 0:
            return {"ago": f"{past}ms"}
        return {"time": datetime.fromtimestamp(time / 1000, UTC).isoformat(timespec="milliseconds")}

    def bounds(start: Bound | None, end: Bound | None) -> dict[str, Any]:
        return ({"from": bound(start)} if start else {}) | ({"to": bound(end)} if end else {})

    chosen: dict[str, Any] = bounds(case.start, case.end) | {"latenessSeconds": case.lateness}
    if not case.read_to_end:
        chosen["readToEnd"] = False
    if case.chosen:
        chosen["partitions"] = list(case.chosen)
    if case.overrides:
        chosen["overrides"] = [{"partition": o.partition} | bounds(o.start, o.end) for o in case.overrides]
    goal: dict[str, Any] = {"topic": target, "partitioning": case.partitioning}
    if case.partitioning == "Explicit":
        goal["partition"] = 0
    spec = {
        "clusterRef": {"name": "demo"},
        "source": {"topic": source, "range": chosen},
        "target": goal,
        "parallelism": case.workers,
        **({"select": case.select} if case.select else {}),
        **({"provenance": "Headers"} if case.provenance else {}),
        **({"excludeReplayed": True} if case.exclude_replayed else {}),
        **({"headers": case.headers} if case.headers else {}),
    }
    metadata = {"name": name, "namespace": NAMESPACE, "uid": name, "creationTimestamp": now.isoformat()}
    return {"apiVersion": "sluice.dev/v1alpha1", "kind": "ReplayJob", "metadata": metadata, "spec": spec}


def code(value: Any) -> str:
    """A case as Python, with what differs from the defaults: to be read, and to be pasted into a test."""
    if isinstance(value, Enum):
        return f"{type(value).__name__}.{value.name}"
    if is_dataclass(value) and not isinstance(value, type):
        said = ", ".join(f"{name}={code(getattr(value, name))}" for name in _own(value))
        return f"{type(value).__name__}({said})"
    if isinstance(value, tuple):
        return f"({''.join(f'{code(one)}, ' for one in value).strip()})"
    return repr(value)


def _own(value: Any) -> list[str]:
    """Fields that differ from their defaults."""
    return [one.name for one in fields(value) if getattr(value, one.name) != one.default]


def simpler(value: Any) -> Iterator[Any]:
    """Each way to make a case simpler by one step: the large steps first."""
    if isinstance(value, tuple):
        for number in range(len(value) if len(value) > 1 else 0):
            yield (*value[:number], *value[number + 1 :])
        for number, one in enumerate(value):
            for less in simpler(one):
                yield (*value[:number], less, *value[number + 1 :])
    elif isinstance(value, Mapping) and len(value) > 1:
        for name in value:
            yield {other: of for other, of in value.items() if other != name}
    elif is_dataclass(value) and not isinstance(value, type):
        for one in fields(value):
            now = getattr(value, one.name)
            if one.name in _own(value) and isinstance(one.default, type(now) | type(None)):
                yield replace(value, **{one.name: one.default})
            for less in simpler(now):
                if less != one.default:
                    yield replace(value, **{one.name: less})
    elif isinstance(value, int) and not isinstance(value, bool) and abs(value) > 1:
        yield int(value / 2)
        yield value - (1 if value > 0 else -1)
