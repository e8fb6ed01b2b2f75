"""Whether a restore fits on the brokers' disks: before it begins, and while its workers write.

A plan is refused only by sizes that are known, and only if no placement of its replicas could fit. A compacted
topic may come back smaller than it was, but it will need that known size again. Kafka places replicas by their number,
and some sizes are estimates, so workers also stop before a disk is full.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from datetime import timedelta
from typing import Final, NamedTuple

from sluice.plan.kafka_types import LogDir
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.plan.text import describe_bytes, join_some, name_items

_RESERVE_PERCENT: Final = 5
_LARGEST_RESERVE: Final = 10 * 2**30
"""Room for what workers write between two looks at the disks, and until they have stopped."""
_TIERING_PATIENCE: Final = timedelta(minutes=30)
"""Brokers look for segments to delete every five minutes, unless ``log.retention.check.interval.ms`` is set."""


class RoomVerdict(NamedTuple):
    """The reason that a plan can't fit, with the remedy, or else the doubts about it."""

    refusal: str | None = None
    warnings: Sequence[str] = ()


class RoomWait(NamedTuple):
    """The reason that workers must not write now. ``is_blocked``: that lasts until somebody acts."""

    message: str
    is_blocked: bool


def judge_room(
    plan: RestorePlan, replicas: Mapping[str, int], brokers: Collection[int], disks: Sequence[LogDir], *, external: bool
) -> RoomVerdict:
    """Compare the sizes of a plan's topics, which get these ``replicas``, with the ``disks`` of the ``brokers``.

    The restore is blocked only if the topics whose size is known exactly don't fit. Unknown free space, an estimated
    size or a broker with less room than an equal share only causes a warning.
    """
    # Kafka moves the segments of tiered topics off the brokers' disks, so these topics don't count.
    local = [topic for topic in plan.topics if topic.size and not plan.is_tiered(topic)]
    if not local:
        return RoomVerdict()
    room_by_broker: Counter[int] = Counter()
    for disk in disks:
        if disk.free_bytes is not None:
            room_by_broker[disk.broker] += max(0, disk.free_bytes - _find_reserve(plan, disk))
    needed = _count_bytes(local, replicas)
    if unmeasured_brokers := sorted(set(brokers) - room_by_broker.keys()):
        warning = (
            f"Kafka doesn't report the free disk space of {_name_brokers(unmeasured_brokers)}. Check that the brokers"
            f" have room for about {describe_bytes(needed)}, which includes all replicas"
        )
        return RoomVerdict(warnings=[warning])

    exactly_sized = [topic for topic in local if not topic.is_size_estimated]
    if (shortage := _explain_shortage(exactly_sized, replicas, list(room_by_broker.values()))) is not None:
        return RoomVerdict(refusal=_describe_refusal(shortage, exactly_sized, external=external))

    doubt = _explain_estimated_shortage(local, replicas, room_by_broker) or _explain_small_brokers(
        needed, room_by_broker
    )
    if doubt is None:
        return RoomVerdict()
    pauses = "The workers stop before a disk is full, and continue when it has free space again"
    return RoomVerdict(warnings=[f"the restore may not fit: {doubt}. {pauses}"])


def _describe_refusal(shortage: str, topics: Sequence[RestoredTopic], *, external: bool) -> str:
    """The message that the restore of these topics is blocked by a ``shortage``, with the remedies."""
    or_tiering = ""
    if tiered := [topic.name for topic in topics if topic.had_tiered_storage]:
        or_tiering = f" Or enable tiered storage, which {name_items('topic', tiered)} used in the original cluster."
    return (
        f"the restore doesn't fit on the brokers' disks: {shortage}. {_advise(external=external)}, or add"
        f" brokers.{or_tiering} The restore starts automatically when there is enough space"
    )


def _explain_estimated_shortage(
    topics: Sequence[RestoredTopic], replicas: Mapping[str, int], room_by_broker: Mapping[int, int]
) -> str | None:
    """The reason that the topics don't fit if their estimated sizes are right, or None."""
    shortage = _explain_shortage(topics, replicas, list(room_by_broker.values()))
    if shortage is None:
        return None
    estimated = name_items("topic", [topic.name for topic in topics if topic.is_size_estimated])
    return f"{shortage}. However, the size of {estimated} is an estimate, and may be far too high"


def _explain_small_brokers(needed: int, room_by_broker: Mapping[int, int]) -> str | None:
    """A clause on the brokers that lack the room for an equal share of the ``needed`` bytes; None if there are none."""
    broker_count = len(room_by_broker)
    small_brokers = sorted(broker for broker, room in room_by_broker.items() if room * broker_count < needed)
    if not small_brokers:
        return None
    return (
        f"each broker will receive about {describe_bytes(needed // broker_count)}, but"
        f" {_name_brokers(small_brokers, 'have')} less free space than that"
    )


def find_room_wait(plan: RestorePlan, disks: Sequence[LogDir], waited: timedelta, *, external: bool) -> RoomWait | None:
    """The reason to stop the workers, which have ``waited`` so long already; None while all disks have room."""
    full = sorted({d.broker for d in disks if d.free_bytes is not None and d.free_bytes < _find_reserve(plan, d)})
    if not full:
        return None
    stopped = f"the restore's workers are stopped, because {_name_brokers(full, 'have')} too little free disk space"
    remedy = f"{_advise(external=external)}. The restore then continues automatically"
    if not any(map(plan.is_tiered, plan.topics)):
        return RoomWait(f"{stopped}. {remedy}", True)
    if waited < _TIERING_PATIENCE:
        return RoomWait(f"{stopped}. They will continue when Kafka has moved segments to tiered storage", False)
    return RoomWait(
        f"{stopped}, and tiered storage isn't freeing any space. Check the brokers' logs for failed uploads. {remedy}",
        True,
    )


def _find_reserve(plan: RestorePlan, disk: LogDir) -> int:
    """The bytes that stay free on a disk. A small restore needs few, and one that was planned without sizes none."""
    return min((disk.volume_bytes or 0) * _RESERVE_PERCENT // 100, _LARGEST_RESERVE, plan.size)


def _count_bytes(topics: Sequence[RestoredTopic], replicas: Mapping[str, int]) -> int:
    return sum(topic.size * replicas[topic.name] for topic in topics)


def _explain_shortage(topics: Sequence[RestoredTopic], replicas: Mapping[str, int], rooms: list[int]) -> str | None:
    """The reason that no placement of these topics' replicas fits into the brokers' ``rooms``, or None."""
    need, one_copy = _count_bytes(topics, replicas), sum(topic.size for topic in topics)
    usable = sum(min(room, one_copy) for room in rooms)  # a broker has at most one replica of each partition
    largest = sorted(topics, key=lambda topic: (-topic.size, topic.name))
    if need > usable:
        sizes = join_some([f"{topic.name} has {_describe_size(topic.size, [topic])}" for topic in largest], 3)
        return (
            f"it needs {_describe_size(need, topics)} including all replicas, but there is only room for"
            f" {describe_bytes(usable)} ({sizes})"
        )
    # The total fits, but a single partition may not. With n replicas, it needs the n brokers with the most room.
    rooms.sort(reverse=True)
    for topic in largest:
        size, room = max(topic.sizes), rooms[min(replicas[topic.name], len(rooms)) - 1]
        if size > room:
            return (
                f"each replica of {topic.name}-{topic.sizes.index(size)} needs {_describe_size(size, [topic])}, but one"
                f" replica would have to be placed on a broker that only has room for {describe_bytes(room)}"
            )
    return None


def _describe_size(size: int, topics: Sequence[RestoredTopic]) -> str:
    is_estimate = any(topic.is_size_estimated or topic.is_compacted for topic in topics)
    return f"an estimated {describe_bytes(size)}" if is_estimate else describe_bytes(size)


def _name_brokers(ids: Sequence[int], verb: str = "") -> str:
    return name_items("broker", [str(broker) for broker in ids], verb)


def _advise(*, external: bool) -> str:
    return "Give the brokers larger disks" if external else "Increase storage.size of the brokers' node pools"
