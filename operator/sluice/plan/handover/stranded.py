"""The offsets that only the previous primary has after a promotion."""

from collections.abc import Collection, Iterable, Mapping

from sluice.plan.archive.commits import PartitionId
from sluice.plan.handover.closing import DENY_READ, DENY_WRITE, TopicLog
from sluice.plan.kafka_types import AclBinding
from sluice.plan.standby.handover import OffsetsByTopic, StrandedOffsets


def find_stranded(
    logs: Mapping[str, TopicLog],
    copied: OffsetsByTopic,
    replaced: Mapping[PartitionId, int],
    known: Iterable[StrandedOffsets],
) -> tuple[StrandedOffsets, ...]:
    """Return the offsets after those that were ``copied``, and all offsets of partitions that the standby never had.

    From its offset in ``replaced`` on, a partition has lost records that were copied, and may contain others instead.
    Ranges that are already ``known`` never shrink, because the new primary is still missing what retention has deleted.
    """
    found = {(each.topic, each.partition): each for each in known}
    for name, log in logs.items():
        for number, (first, end) in enumerate(zip(log.starts, log.ends, strict=True)):
            start = copied.get(log.topic_id, {}).get(number, first)
            start = min(start, replaced.get(PartitionId(log.topic_id, number), start))
            if before := found.get((name, number)):
                found[name, number] = before._replace(start=min(start, before.start), end=max(end, before.end))
            elif start < end:
                found[name, number] = StrandedOffsets(name, number, start, end)
    return tuple(sorted(found.values()))


def choose_lasting_acls(topics: Iterable[str], readable: Collection[str]) -> set[AclBinding]:
    """The ACLs that keep a previous primary closed. Topics whose records may be replayed remain ``readable``."""
    if not readable:
        return {DENY_WRITE, DENY_READ}
    return {DENY_WRITE, *(DENY_READ._replace(name=name) for name in topics if name not in readable)}
