"""Plans replication throttles (KIP-73): which replicas of a topic are throttled, and the brokers' rate.

Sluice adds an entry with an impossible broker id to a topic's throttled replicas. This marker shows in Kafka itself
that the list and its moves are Sluice's; other tools' lists are never touched. The rate is a cluster-wide default, set
before any list and removed after the last, so one key shows whether lists may be left. (Other tools set the rate for
each broker, which can't be undone while a broker is down.)

Kafka counts all traffic of a listed replica against the rate, also when the replica is in sync. So a partition leaves
the lists as soon as its move has ended: otherwise its producers would use up the rate of the remaining moves.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

from sluice.plan.kafka_types import ConfigValue, Reassignment, TopicPartition, partitions_by_topic
from sluice.plan.replicas.replication_factor import Placement

LEADERS: Final = "leader.replication.throttled.replicas"
FOLLOWERS: Final = "follower.replication.throttled.replicas"
LISTS: Final = (LEADERS, FOLLOWERS)
RATES: Final = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")

_OURS: Final = "0:2147483647"
_EVERY_REPLICA: Final = "*"

Lists = Mapping[str, str]
"""One topic's throttled-replica lists: its values of the keys in `LISTS`."""


def throttle_rates(bytes_per_second: int) -> dict[str, str]:
    """Values of `RATES` that let each broker send and receive this many bytes in a second."""
    return dict.fromkeys(RATES, str(bytes_per_second))


def read_throttle_lists(configs: Mapping[str, Mapping[str, ConfigValue]]) -> dict[str, Lists]:
    """The throttled-replica lists of each topic that has any, from the topics' configurations."""
    return {
        topic: lists
        for topic, values in configs.items()
        if (lists := {key: value.value for key, value in values.items() if value.overridden and value.value})
    }


def is_wholly_throttled(lists: Lists) -> bool:
    """Whether somebody throttles every replica of a topic. Sluice then sets no lists, and its moves have no marker."""
    return _EVERY_REPLICA in lists.values()


def is_foreign_throttle(lists: Lists) -> bool:
    """Whether another tool throttles some replicas of a topic. ``*`` doesn't count: it covers Sluice's moves too."""
    return any(value not in ("", _EVERY_REPLICA) and _OURS not in _entries(value) for value in lists.values())


def is_own_move(name: TopicPartition, move: Reassignment, lists: Lists) -> bool:
    """Whether a running move was begun by Sluice."""
    named = _entries(lists.get(FOLLOWERS, ""))
    return _OURS in named and {f"{name.partition}:{broker}" for broker in move.adding} <= named


def plan_throttle_lists(
    moves: Mapping[TopicPartition, tuple[Placement, Placement]],
    moving: Iterable[TopicPartition],
    present: Mapping[str, Lists],
) -> dict[str, dict[str, str | None]]:
    """Changes of topics' settings after which Sluice's lists name only moving partitions. None removes a list.

    Entries of a moving partition stay as they are, since another tool may have added them to Sluice's list.

    Args:
        moves: replicas before and after each move that begins next.
        moving: partitions whose reassignment is running, whoever has begun it.
        present: the topics' present throttled-replica lists.
    """
    wanted = _keep_moving_entries(present, moving)
    # For each new move, throttle the present replicas as senders, and the new replicas as receivers.
    for name, (before, after) in moves.items():
        lists = present.get(name.topic, {})
        if not is_wholly_throttled(lists) and not is_foreign_throttle(lists):
            wanted[name.topic, LEADERS] |= {f"{name.partition}:{broker}" for broker in before}
            wanted[name.topic, FOLLOWERS] |= {f"{name.partition}:{broker}" for broker in set(after) - set(before)}
    changes: dict[str, dict[str, str | None]] = {}
    for (topic, key), wanted_entries in wanted.items():
        text = ",".join(sorted({_OURS, *wanted_entries})) if wanted_entries else None
        if text != present.get(topic, {}).get(key):
            changes.setdefault(topic, {})[key] = text
    return changes


def _keep_moving_entries(
    present: Mapping[str, Lists], moving: Iterable[TopicPartition]
) -> defaultdict[tuple[str, str], set[str]]:
    """The entries of ``moving`` partitions in the lists that have Sluice's marker, by topic and key of the list.

    An entry has the form ``partition:broker``. The marker itself is left out.
    """
    moving_by_topic = partitions_by_topic(moving)
    kept: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
    for topic, lists in present.items():
        moving_numbers = set(map(str, moving_by_topic.get(topic, ())))
        for key, value in lists.items():
            entries = _entries(value)
            if _OURS in entries:
                kept[topic, key] = {entry for entry in entries - {_OURS} if entry.partition(":")[0] in moving_numbers}
    return kept


def apply_list_changes(
    present: Mapping[str, Lists], changes: Mapping[str, Mapping[str, str | None]]
) -> dict[str, Lists]:
    """The topics' lists after the changes of `plan_throttle_lists`. Brokers report them only a moment later."""
    lists = dict(present)
    for topic, changed in changes.items():
        merged = {**present.get(topic, {}), **changed}
        lists[topic] = {key: value for key, value in merged.items() if value is not None}
    return lists


def _entries(value: str) -> set[str]:
    return {entry.strip() for entry in value.split(",") if entry.strip()}
