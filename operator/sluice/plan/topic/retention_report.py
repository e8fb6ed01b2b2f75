"""The retention report, which shows how long each topic of a Kafka cluster keeps records, and by which class."""

import math
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from pydantic import BaseModel, ConfigDict, Field

from sluice.api.base import ConditionType, Model
from sluice.api.body import spec_of, status_of
from sluice.api.duration import in_short, milliseconds
from sluice.api.objects import Key, clusters_of, key_of
from sluice.api.reasons import Reason
from sluice.api.retention_hold import end_of
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS
from sluice.plan.ownership import has_in_kafka, name_in_kafka
from sluice.plan.text import format_bytes
from sluice.plan.times import format_time
from sluice.plan.topic.record_lifetime import DeletionDelays, policies_in, record_lifetime

FOR_EVER: Final = "for ever"
WHILE_HELD: Final = "while held"
_EPOCH: Final = datetime.fromtimestamp(0, UTC)
_MS: Final = timedelta(milliseconds=1)
_LEFTOVER_DATA: Final[Mapping[str, str]] = {
    Reason.STRAY_FOLDERS: "; longer in stray folders",
    Reason.UNCHECKED_DISKS: "; maybe longer on unchecked disks",
}


class _RetentionModel(BaseModel):
    model_config = ConfigDict(frozen=True)


class KeptLimits(_RetentionModel):
    """The limits by which Kafka deletes records of a topic; None is no limit."""

    retention_ms: int | None
    retention_bytes: int | None
    compacted: bool


class KeptTopic(_RetentionModel):
    """Kafka's retention of the records of a topic. Times are milliseconds; None is no limit."""

    keeps: str
    """Its settings in words, such as ``7d`` or ``compacted``."""
    shortest_ms: int | None
    """Time for which a record stays that is written now; 0 if nothing is promised."""
    longest_ms: int | None
    """Time after which it is gone for certain."""
    oldest_ms: int | None
    """Timestamp of the first record, if there is any."""
    holds: tuple[tuple[str, str], ...] = ()
    """Name and end of each RetentionHold that keeps it. The end is empty if the hold has none."""
    window: str = ""
    """End of its deletion window, if it is in one."""
    limits: KeptLimits
    """Its settings as numbers."""

    @classmethod
    def of(
        cls,
        config: Mapping[str, str | None],
        delays: DeletionDelays,
        oldest_ms: int | None,
        own: Mapping[str, str | None] | None = None,
    ) -> KeptTopic:
        """Summarize a topic's config in Kafka. Overrides end, so only its ``own`` settings guarantee a lifetime."""
        span = record_lifetime(config, delays)
        shortest = span.shortest if span.shortest == math.inf else record_lifetime(own or config, delays).shortest
        return cls(
            keeps=_in_words(config),
            shortest_ms=None if shortest == math.inf else int(shortest),
            longest_ms=None if span.longest == math.inf else int(span.longest),
            oldest_ms=oldest_ms,
            limits=_read_limits(config),
        )


class RetentionFacts(_RetentionModel):
    """Every topic of a Kafka, by its name."""

    topics: dict[str, KeptTopic] = {}


class RetentionRow(Model):
    """A line of the report. Times are in RFC 3339; ``for ever`` stands for no end."""

    topic: str
    class_: str = Field(default="", alias="class")
    keeps: str
    oldest_record: str = ""
    promised_until: str = ""
    """The time until which a record written now stays; empty if nothing is promised."""
    gone_by: str = ""
    """The time by which a record written now is gone at the latest; empty if there is no limit."""
    holds: list[str] = Field(default_factory=list)
    window_until: str = ""
    """End of the deletion window, if the topic's object was deleted."""


class ExactRow(RetentionRow):
    """A line of the report for programs, with numbers beside the words. Times are milliseconds since 1970."""

    retention_ms: int | None
    retention_bytes: int | None
    compacted: bool
    oldest_record_ms: int | None
    promised_until_ms: int | None
    promised_for_ever: bool
    gone_by_ms: int | None
    hold_names: list[str]
    held_until_ms: int | None
    """End of the last hold; None without holds, or if one of them has no end."""
    window_until_ms: int | None

    def manifest(self) -> dict[str, Any]:
        """The line with all its fields, also those that are null."""
        return self.model_dump(mode="json", by_alias=True)


def with_trimming(facts: RetentionFacts, topics: Iterable[Mapping[str, Any]]) -> RetentionFacts:
    """Shorten the reported lifetimes of topics whose consumed records Sluice deletes early (``untilConsumedBy``)."""
    by_name = dict(facts.topics)
    for body in topics:
        has, kept = status_of(body).get("retention") or {}, by_name.get(name := name_in_kafka(body))
        if kept is None or kept.shortest_ms is None or (rule := has.get("untilConsumedBy")) is None:
            continue
        earlier = milliseconds(rule["atMost"])
        keeps = f"{has['keep']}, unconsumed {kept.keeps}"
        by_name[name] = kept.model_copy(update={"keeps": keeps, "shortest_ms": max(0, kept.shortest_ms - earlier)})
    return RetentionFacts(topics=by_name)


def with_broken_maximum_retentions(facts: RetentionFacts, topics: Iterable[Mapping[str, Any]]) -> RetentionFacts:
    """Remove the reported maximum lifetime of topics whose Topic has a ``CeilingKept`` condition."""
    reasons = {
        name_in_kafka(body): condition.get("reason", "")
        for body in topics
        for condition in status_of(body).get("conditions") or ()
        if condition.get("type") == ConditionType.CEILING_KEPT.value
    }
    updated = {}
    for name in reasons.keys() & facts.topics.keys():
        kept = facts.topics[name]
        keeps = kept.keeps + _LEFTOVER_DATA.get(reasons[name], "")
        updated[name] = kept.model_copy(update={"keeps": keeps, "longest_ms": None})
    return RetentionFacts(topics=facts.topics | updated)


def with_archive(facts: RetentionFacts, archive: str, names: Iterable[str], longer_ms: int | None) -> RetentionFacts:
    """Add that an ``archive`` has these topics, whose records are gone ``longer_ms`` later; None if unknown."""
    topics = dict(facts.topics)
    for name in topics.keys() & names:
        kept = topics[name]
        longest = None if kept.longest_ms is None or longer_ms is None else kept.longest_ms + longer_ms
        topics[name] = kept.model_copy(update={"keeps": f"{kept.keeps}; {archive}", "longest_ms": longest})
    return RetentionFacts(topics=topics)


def with_holds(facts: RetentionFacts, cluster: Key, holds: Iterable[Mapping[str, Any]]) -> RetentionFacts:
    """Add to each topic's retention facts the RetentionHolds that protect it in this cluster."""
    topics = dict(facts.topics)
    for body in sorted(holds, key=key_of):
        if cluster not in clusters_of(body):
            continue
        hold = ("/".join(key_of(body)[1:]), body["spec"].get("until") or "")
        held = {topic["name"] for topic in status_of(body).get("topics") or ()}
        for name in held & topics.keys():
            topics[name] = topics[name].model_copy(update={"holds": (*topics[name].holds, hold)})
    return RetentionFacts(topics=topics)


def with_window_ends(facts: RetentionFacts, ends: Mapping[str, str]) -> RetentionFacts:
    """Add to the topics' retention facts the ends of their deletion windows, given by topic name."""
    updated = {
        name: facts.topics[name].model_copy(update={"window": ends[name]}) for name in ends.keys() & facts.topics
    }
    return RetentionFacts(topics=facts.topics | updated)


def retention_rows(
    facts: RetentionFacts, cluster: tuple[str, str], bodies: Iterable[Mapping[str, Any]], now: datetime
) -> list[ExactRow]:
    """The rows of the retention report, one for each topic in ``facts``.

    ``cluster``: namespace and name of the MessagingCluster. ``bodies``: Topics, also of other clusters.
    """
    key = Key("MessagingCluster", *cluster)
    owners_last = sorted(bodies, key=lambda body: has_in_kafka(body, name_in_kafka(body)))
    classes = {name_in_kafka(body): _describe_applied_class(body) for body in owners_last if key in clusters_of(body)}
    return [_make_row(name, classes.get(name, ""), kept, now) for name, kept in sorted(facts.topics.items())]


def _make_row(name: str, class_: str, kept: KeptTopic, now: datetime) -> ExactRow:
    promised = _describe_promise(kept, now)
    gone_by = "" if kept.longest_ms is None else _at(now, kept.longest_ms)
    keeps_all = _is_held(kept) or (kept.window and kept.shortest_ms is None)
    holds = dict(kept.holds)
    held_until_ms = None
    if holds and all(holds.values()):  # every hold has an end
        last_end = max(map(end_of, holds.values()))
        held_until_ms = (last_end - _EPOCH) // _MS
    return ExactRow(
        topic=name,
        class_=class_,
        keeps="all records" if keeps_all else kept.keeps,
        oldest_record="" if kept.oldest_ms is None else _at(_EPOCH, kept.oldest_ms),
        promised_until=promised,
        gone_by=gone_by,
        holds=[f"{hold} until {until}" if until else hold for hold, until in kept.holds],
        window_until=kept.window,
        retention_ms=kept.limits.retention_ms,
        retention_bytes=kept.limits.retention_bytes,
        compacted=kept.limits.compacted,
        oldest_record_ms=kept.oldest_ms,
        promised_until_ms=_read_time_ms(promised),
        promised_for_ever=promised == FOR_EVER,
        gone_by_ms=_read_time_ms(gone_by),
        hold_names=list(holds),
        held_until_ms=held_until_ms,
        window_until_ms=_read_time_ms(kept.window),
    )


def _read_time_ms(cell: str) -> int | None:
    """The time in a cell of the report; None if the cell is empty, or has words."""
    return (datetime.fromisoformat(cell) - _EPOCH) // _MS if cell[:1].isdigit() else None


def _is_held(kept: KeptTopic) -> bool:
    return bool(kept.holds) and kept.shortest_ms is None


def _describe_promise(kept: KeptTopic, now: datetime) -> str:
    if _is_held(kept):
        return WHILE_HELD
    return "" if kept.shortest_ms == 0 or kept.window else _at(now, kept.shortest_ms)


def _describe_applied_class(body: Mapping[str, Any]) -> str:
    """The class that a Topic has in Kafka. One that it names and doesn't have yet is marked."""
    wanted = (spec_of(body).get("retention") or {}).get("class") or ""
    has = (status_of(body).get("retention") or {}).get("class") or ""
    return str(wanted) if wanted == has else f"{wanted or 'none'} (not applied)"


def _at(start: datetime, length_ms: int | None) -> str:
    if length_ms is None:
        return FOR_EVER
    try:
        return format_time((start + timedelta(milliseconds=length_ms)).astimezone(UTC))
    except OverflowError:
        return FOR_EVER


def _read_limits(config: Mapping[str, str | None]) -> KeptLimits:
    policies = policies_in(config.get(CLEANUP_POLICY))
    age, size = (
        int(value) if "delete" in policies and value is not None and int(value) >= 0 else None
        for value in (config.get(RETENTION_MS), config.get(RETENTION_BYTES))
    )
    return KeptLimits(retention_ms=age, retention_bytes=size, compacted="compact" in policies)


def _in_words(config: Mapping[str, str | None]) -> str:
    """A topic's retention settings as a short phrase, such as ``compacted, 7d or 1Gi a partition``."""
    limits = []
    time = config.get(RETENTION_MS)
    if time is not None and int(time) >= 0:
        limits.append(in_short(int(time)))
    size = config.get(RETENTION_BYTES)
    if size is not None and int(size) >= 0:
        limits.append(f"{format_bytes(int(size))} a partition")
    policies = policies_in(config.get(CLEANUP_POLICY))
    parts = []
    if "compact" in policies:
        parts.append("compacted")
    if "delete" in policies:
        parts.append(" or ".join(limits) or FOR_EVER)
    return ", ".join(parts) or FOR_EVER
