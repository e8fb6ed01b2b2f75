"""Estimates how many records and bytes a shorter retention deletes, and which consumers still need them."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pydantic import Field

from sluice.api.base import ConditionType, Model
from sluice.api.body import status_of
from sluice.api.duration import milliseconds
from sluice.api.objects import Key, clusters_of, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED
from sluice.api.retention import RetentionClass
from sluice.api.retention_status import Shortening
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.ownership import name_in_kafka
from sluice.plan.replay.ledger_key import RUN_PREFIX
from sluice.plan.replay.planning.waiting_groups import WAITING_GROUPS
from sluice.plan.text import format_bytes, format_count, name_items
from sluice.plan.topic.shorter_retention_confirmation import RetentionCuts

Positions = Mapping[TopicPartition, int]
"""The next offset that a reader needs, in each partition in which it needs any."""
Readers = Mapping[str, Positions]
"""Positions by the names of readers."""


@dataclass(frozen=True)
class TopicContents:
    """Offsets and sizes of a topic's partitions.

    Attributes:
        ends: first and end offsets.
        older: offsets before which records are older than the new limit in time.
        sizes: bytes of a replica, of those partitions whose brokers report them.
        trimmable: offsets before which records are older than `RetentionCuts.trim_ms`.
    """

    ends: Mapping[TopicPartition, PartitionEnds]
    older: Positions
    sizes: Mapping[TopicPartition, int]
    trimmable: Positions


def estimate_shortening(
    shorter: RetentionCuts, contents: TopicContents, groups: Readers, replays: Readers
) -> Shortening:
    """The loss if the topic gets the limits of ``shorter`` now. Assumes that a partition's records have equal size."""
    # The first offset that would remain in each partition.
    new_starts = {place: _first_left(shorter, contents, place) for place in contents.ends}
    # Sluice also deletes old records that all groups in ``kept_for`` have consumed.
    for place, offset in contents.trimmable.items():
        consumed = [groups.get(group, {}).get(place, 0) for group in shorter.kept_for]
        new_starts[place] = max(new_starts[place], min([offset, *consumed]))
    lost_records = {
        place: new_starts[place] - ends.start for place, ends in contents.ends.items() if new_starts[place] > ends.start
    }
    lost_bytes = [
        contents.sizes[place] * records // (contents.ends[place].end - contents.ends[place].start)
        for place, records in lost_records.items()
        if place in contents.sizes
    ]
    return Shortening(
        changes=[str(cut) for cut in shorter.refused],
        records=sum(lost_records.values()),
        bytes=sum(lost_bytes) if len(lost_bytes) == len(lost_records) else None,
        # A replay's own group stays when the replay has ended. One that goes on is among ``replays``.
        groups=[
            name
            for name in find_affected_readers(groups, contents.ends, new_starts)
            if not name.startswith((RUN_PREFIX, WAITING_GROUPS))
        ],
        replays=find_affected_readers(replays, contents.ends, new_starts),
    )


def _first_left(shorter: RetentionCuts, contents: TopicContents, place: TopicPartition) -> int:
    """The first offset that would remain in a partition under the new limits for age and size."""
    start, end = contents.ends[place]
    size = contents.sizes.get(place)
    if shorter.compacts or (shorter.limit_bytes is not None and size is None):
        return end  # any record may go
    surplus = 0
    if shorter.limit_bytes is not None and size:
        # The share of the records that exceeds the size limit, rounded up.
        surplus = -(-(end - start) * max(0, size - shorter.limit_bytes) // size)
    return max(contents.older.get(place, start), start + surplus)


def describe_shortening(records: int, size: int | None, groups: Iterable[str], replays: Iterable[str]) -> str:
    """A sentence on how many records and bytes a shorter retention deletes, and which readers still need them."""
    if records == 0:
        return "No record exceeds the new limit yet"
    about = "" if size is None else f" (about {format_bytes(size)}{'' if size >= 1024 else ' bytes'})"
    readers = [
        name_items(noun, names) for noun, names in (("group", sorted(groups)), ("replay", sorted(replays))) if names
    ]
    needed = (
        f"Some of them are still needed by {' and by '.join(readers)}"
        if readers
        else "No group or replay still needs them"
    )
    return f"This deletes up to {format_count(records, 'record')}{about}. {needed}"


def describe_total_loss(topics: Iterable[Mapping[str, Any]]) -> str:
    """A sentence that sums up the records which the pending shorter retentions of these Topics would delete."""
    shortenings = [status_of(body).get("shortening") or {} for body in topics]
    if any("records" not in loss for loss in shortenings):
        return "Sluice hasn't counted the records of all these Topics"
    records = sum(loss["records"] for loss in shortenings)
    size = None
    if all("bytes" in loss for loss in shortenings):
        size = sum(loss["bytes"] for loss in shortenings)
    groups: set[str] = set()
    replays: set[str] = set()
    for loss in shortenings:
        groups.update(loss.get("groups") or ())
        replays.update(loss.get("replays") or ())
    return describe_shortening(records, size, groups, replays)


class ChangeRow(Model):
    """A line of the report on changes that wait for confirmation. Numbers are None where they aren't known."""

    topic: str
    object: str
    changes: list[str] = Field(default_factory=list)
    records: int | None = None
    bytes: int | None = None
    groups: list[str] = Field(default_factory=list)
    replays: list[str] = Field(default_factory=list)


def change_rows(
    cluster: Key, classes: Sequence[RetentionClass], topics: Iterable[Mapping[str, Any]]
) -> list[ChangeRow]:
    """Lines for the Topics of a cluster whose shorter retention waits, by the bodies of Topics of all clusters.

    A Topic that wasn't reconciled since its class was lowered, such as a paused one, has a line without numbers.
    """
    rows = []
    for body in topics:
        status = status_of(body)
        shortening = status.get("shortening") or {}
        lowered_keeps = [
            f"keep {status['retention']['keep']} → {class_.keep}" for class_ in classes if is_keep_lowered(body, class_)
        ]
        waits = (shortening and not _is_below_minimum_retention(body)) or is_shortening_waiting(status)
        if cluster in clusters_of(body) and (waits or lowered_keeps):
            # The changes and numbers in the status take precedence over the changes derived from the classes.
            from_status = {key: value for key, value in shortening.items() if key in ChangeRow.model_fields}
            fields = {"changes": lowered_keeps} | from_status
            rows.append(ChangeRow(topic=name_in_kafka(body), object="/".join(key_of(body)[1:]), **fields))
    return sorted(rows, key=lambda row: (row.topic, row.object))


def find_below_minimum_retention(cluster: Key, topics: Iterable[Mapping[str, Any]]) -> dict[Key, str]:
    """The Topics of a cluster whose shorter retention is refused by an earlier ``atLeast``, each with its message."""
    return {
        key_of(body): ready_condition(body).get("message", "")
        for body in topics
        if cluster in clusters_of(body) and _is_below_minimum_retention(body) and body["status"].get("shortening")
    }


def _is_below_minimum_retention(body: Mapping[str, Any]) -> bool:
    return bool(ready_condition(body).get("reason") == Reason.BELOW_FLOOR)


def is_keep_lowered(body: Mapping[str, Any], class_: RetentionClass) -> bool:
    """Whether the class's ``keep`` is lower now than what this Topic, which still names the class, has applied."""
    had, wanted = ((body.get(part) or {}).get("retention") or {} for part in ("status", "spec"))
    is_same = had.get("class") == wanted.get("class") == class_.name
    return is_same and milliseconds(had["keep"]) > milliseconds(class_.keep)


def is_shortening_waiting(status: Mapping[str, Any]) -> bool:
    """Whether a Topic's status says that its shorter retention waits for confirmation."""
    return any(
        (condition.get("type"), condition.get("reason")) == (ConditionType.READY, Reason.SHORTER_RETENTION_REFUSED)
        for condition in status.get("conditions") or ()
    )


def replay_positions(topic: TopicDescription, jobs: Iterable[Mapping[str, Any]]) -> Readers:
    """The offsets that unfinished ReplayJobs still have to read in the topic, by job and partition."""
    by_replay: dict[str, dict[TopicPartition, int]] = {}
    for body in jobs:
        status = status_of(body)
        plan = status.get("plan")
        if not plan or status.get("phase") in ENDED or body["spec"].get("dryRun"):
            continue
        source_ids = {route["source"]: route["sourceId"] for route in plan.get("topics") or ()}
        positions = dict(enumerate((status.get("progress") or {}).get("positions") or ()))
        for number, part in enumerate(plan.get("partitions") or ()):
            position = max(part["start"], positions.get(number, 0))
            if source_ids.get(part.get("topic"), plan["sourceTopicId"]) == topic.id and position < part["end"]:
                name = "/".join(key_of(body)[1:])
                by_replay.setdefault(name, {})[TopicPartition(topic.name, part["partition"])] = position
    return by_replay


def find_affected_readers(
    readers: Readers, ends: Mapping[TopicPartition, PartitionEnds], before: Positions
) -> list[str]:
    """Names of the readers that need records which the partitions still have before these offsets."""
    return sorted(
        name
        for name, positions in readers.items()
        if any(max(at, ends[place].start) < before[place] for place, at in positions.items() if place in before)
    )
