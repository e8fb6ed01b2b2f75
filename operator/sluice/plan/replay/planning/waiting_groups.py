"""Plans the consumer groups whose committed offsets mark the first waiting dead letters of a topic.

The ledger's offsets mean nothing after a restore or a promotion, but the offsets of groups are translated. These groups
never have members, and only the end of a restore or a promotion uses their offsets.
"""

import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from sluice.plan.replay.planning.earlier_replays import EarlierReplay
from sluice.plan.replay.planning.redrive_start_offsets import WaitingStart

WAITING_GROUPS: Final = "sluice-waiting."
_HASH_LENGTH: Final = 20


def name_waiting_group(topic_id: str, origins: Collection[str] = ()) -> str:
    """The group for the dead letters from these ``origins``, or without any, for all dead letters of the topic.

    The name depends on the topic's id, so that an old offset never applies to a topic that was created again.
    """
    text = " ".join([topic_id, *sorted(origins)])
    return WAITING_GROUPS + hashlib.sha256(text.encode()).hexdigest()[:_HASH_LENGTH]


def omit_waiting_groups(groups: Iterable[str]) -> list[str]:
    """Those of the groups that don't just store the first waiting dead letters."""
    return [group for group in groups if not group.startswith(WAITING_GROUPS)]


def plan_waiting_groups(
    topic_id: str, replays: Sequence[EarlierReplay], firsts: Mapping[int, int]
) -> dict[str, dict[int, int]]:
    """The offsets of each group, by partition. No group is needed while all dead letters of the topic wait.

    ``replays`` are the topic's Redrives and dismissals. Usually one group is enough. The origins of a replay get a
    further group where they are ahead, as after a Redrive that has skipped the dead letters of other topics.
    """
    common = _find_reached((), replays, firsts)
    groups = {name_waiting_group(topic_id): common} if common != firsts else {}
    all_origins = {replay.origins for replay in replays if replay.origins}
    for origins in sorted(all_origins, key=sorted):
        # Origins that always occur together have the same offsets, so one of them stands for the others.
        examples = {frozenset(some for some in all_origins if origin in some): origin for origin in origins}
        each_reached = [_find_reached([origin], replays, firsts) for origin in examples.values()]
        each_reached.append(_find_reached(origins, replays, firsts))  # another group may read some of them
        reached = {number: min(offsets[number] for offsets in each_reached) for number in firsts}
        if reached != common:
            groups[name_waiting_group(topic_id, origins)] = reached
    return groups


def _find_reached(
    origins: Collection[str], replays: Iterable[EarlierReplay], firsts: Mapping[int, int]
) -> dict[int, int]:
    start = WaitingStart(origins, firsts)
    for replay in replays:
        start.add(replay)
    return {number: max(offset, firsts[number]) for number, offset in start.find_reached().items()}


def describe_unsaved_offsets(topic: str, why: str, *, is_denied: bool) -> str:
    """The warning that the groups of a dead-letter topic couldn't be committed."""
    advice = (
        f"Allow Sluice the operations Describe and Read on groups with the prefix {WAITING_GROUPS}"
        if is_denied
        else "Sluice tries again as long as a ConsumerGroup has this dead-letter topic"
    )
    return (
        f"dead letters in topic {topic} that were sent or given up would wait again after a restore or a promotion, "
        f"because Sluice couldn't save their offsets for the archive ({why}). {advice}"
    )
