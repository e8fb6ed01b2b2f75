"""An upper bound of the rate at which a user writes to one broker.

Kafka's protocol tells no rates, and brokers measure a user only once it has a quota. But they tell the size of each
partition. A user can't have written more to a broker than the growth of the partitions which that broker leads, in the
topics that the user may write. Other writers of these topics count too: half of the bound is at least half of the rate.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from sluice.api.user import Operation, Permission, ResourceType
from sluice.plan.kafka_types import AclBinding, TopicPartition
from sluice.plan.user.acl_coverage import acl_covers

RECOMPRESSED: Final = 10
"""Factor for topics that brokers compress themselves: quotas count the bytes that arrive, not those that are stored."""
_LISTED: Final = 20
_WRITES: Final = (Operation.WRITE.value, Operation.ALL.value)


class PartitionLog(NamedTuple):
    """A partition on its leader: bytes on the disk, the first offset, and the one after the last record."""

    leader: int
    size: int
    start: int
    end: int


_EMPTY: Final = PartitionLog(-1, 0, 0, 0)
Logs = Mapping[TopicPartition, PartitionLog | None]
"""Partitions at one time; None: it has no leader, so nobody writes to it."""
Rates = Mapping[str, Mapping[int, float]]
"""Bytes a second that were appended, by topic and leader."""


def measure_growth(before: Logs, after: Logs, seconds: float) -> Rates:
    """Estimate the bytes per second that were appended between two measurements, by topic and leader.

    Retention and compaction shrink a log, so the growth of its size may be too low. The new offsets times the average
    record size count instead if that is more. A partition is None while it has no leader.
    """
    rates: dict[str, dict[int, float]] = {}
    for place, log in after.items():
        old = before.get(place, _EMPTY)
        if log is None or old is None or log.end == old.end:
            continue
        if log.end < old.end:  # created again
            old = _EMPTY
        record_size = max(
            state.size / (state.end - state.start) if state.end > state.start else 0.0 for state in (old, log)
        )
        appended = max(log.size - old.size, (log.end - old.end) * record_size)
        leaders = rates.setdefault(place.topic, {})
        leaders[log.leader] = leaders.get(log.leader, 0.0) + appended / seconds
    return rates


def busiest_broker_rate(rates: Rates, recompressed: Collection[str] = ()) -> int:
    """Bytes a second that all topics together get on the broker with the highest rate."""
    brokers: Counter[int] = Counter()
    for topic, leaders in rates.items():
        for broker, rate in leaders.items():
            brokers[broker] += round(rate * (RECOMPRESSED if topic in recompressed else 1))
    return max(brokers.values(), default=0)


def has_patterns(acls: Iterable[AclBinding]) -> bool:
    """Whether one of the ACLs applies to more than one name."""
    return any(acl.pattern == "Prefixed" or acl.name == "*" for acl in acls)


def filter_write_acls(acls: Iterable[AclBinding]) -> list[AclBinding]:
    """The ACLs that allow writes to topics."""
    return [
        acl
        for acl in acls
        if acl.resource == ResourceType.TOPIC.value
        and acl.permission == Permission.ALLOW.value
        and acl.operation in _WRITES
    ]


def covered_topics(topics: Iterable[str], acls: Iterable[AclBinding]) -> set[str]:
    """The topics to which one of the ACLs applies."""
    patterns = {AclBinding(acl.resource, acl.name, acl.pattern, "", "", "", "") for acl in acls}
    wanted = {topic: AclBinding(ResourceType.TOPIC.value, topic, "Literal", "", "", "", "") for topic in topics}
    broad = [acl for acl in patterns if has_patterns([acl])]
    return {name for name, own in wanted.items() if own in patterns or any(acl_covers(acl, own) for acl in broad)}


def writable_topics(
    topics: Collection[str], own: Iterable[AclBinding], present: Collection[AclBinding] | None
) -> set[str]:
    """The ``topics`` that a user may write to.

    Args:
        own: the user's ACLs.
        present: all ACLs of a cluster that may allow everybody where there are none; None: only ``own`` allow anything.
    """
    allowed = covered_topics(topics, filter_write_acls(own))
    if present is None:
        return allowed
    for_all = filter_write_acls(acl for acl in present if acl.principal == "User:*")
    return allowed | covered_topics(topics, for_all) | (set(topics) - covered_topics(topics, present))


def other_writable_names(own: Iterable[AclBinding], topics: Collection[str], *, external: bool) -> list[str]:
    """Names and patterns beside ``topics`` that a user may write. An external Kafka may need no ACLs for that."""
    write_acls = filter_write_acls(own)
    if not write_acls:
        return ["*"] if external else []
    names = sorted({f"{acl.name}*" if acl.pattern == "Prefixed" else acl.name for acl in write_acls} - set(topics))
    return names if len(names) <= _LISTED else [*names[:_LISTED], f"and {len(names) - _LISTED} more"]
