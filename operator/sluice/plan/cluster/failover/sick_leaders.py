"""Recognize a sick leader: a broker that sends heartbeats, but doesn't serve its followers.

Such a broker is the only in-sync replica of partitions that it leads, so they refuse writes with ``acks=all``, and
Kafka elects no other leader. A leader is also alone if its followers are at fault, so the followers are examined:

- A follower that is fenced, or has only just started, says nothing about its leader.
- A follower that is sick, or an overload of all brokers, shows under the other leaders too.
- An idle partition keeps its followers in sync even if they fetch nothing. So one follower needs a *witness*: a
  partition of another leader whose high watermark grows while it is in sync. The probe's partitions are never idle.
- A follower whose lag falls by more than a trickle is catching up.

`find_suspects` judges one description of the topics. `is_sick` judges a suspect by offsets that are sampled over time.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import Enum, auto
from typing import Final

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState
from sluice.plan.kafka_types import TopicDescription, TopicPartition

SAMPLE_WINDOW: Final = timedelta(seconds=45)
"""Age up to which samples are compared."""
_STANDSTILL: Final = timedelta(seconds=5)
"""Time without a single copied record after which a follower isn't catching up."""
_TREND: Final = timedelta(seconds=25)
"""Time in which the lag of a follower that copies records has to fall, since bursts of writes raise it for a moment."""
_LONGEST_CATCH_UP: Final = timedelta(days=1)
"""A follower that would need longer gets only a trickle of records from its leader."""
_MOST_TEAMS: Final = 4
"""Sets of followers that are sampled. In a large cluster, every other broker follows a suspect."""
_MOST_SAMPLED: Final = 25
"""Partitions whose log ends are sampled for each set of followers."""
_MOST_WITNESSES: Final = 50
"""Partitions that are sampled for each follower."""

Offsets = Mapping[TopicPartition, int]


@dataclass(frozen=True)
class Suspect:
    """A leader that is alone in sync, although its followers are in sync under other leaders.

    Attributes:
        partitions: the partitions in which it is alone.
        witnesses: for each sampled follower, partitions of other leaders in which that follower is in sync.
        teams: some distinct sets of followers of its partitions. One set is enough to show that it is sick.
        sampled: the partitions whose log ends show the progress of these followers.
    """

    broker: int
    partitions: Sequence[TopicPartition]
    witnesses: Mapping[int, Sequence[TopicPartition]]
    teams: Collection[frozenset[int]]
    sampled: Sequence[TopicPartition]


@dataclass(frozen=True)
class OffsetSample:
    """The offsets around a suspect at one time. Offsets that a broker didn't report are left out.

    Attributes:
        log_ends: the ends of the suspect's partitions on the suspect and on each follower, by broker.
        watermarks: the high watermarks of each follower's witnesses, by follower.
    """

    at: datetime
    log_ends: Mapping[int, Offsets]
    watermarks: Mapping[int, Offsets]


class _Progress(Enum):
    """A follower's progress with the suspect's partitions."""

    CATCHING_UP = auto()
    LEFT_BEHIND = auto()
    UNKNOWN = auto()


def find_suspects(topics: Iterable[TopicDescription], kafka: KafkaState, starting: Collection[int]) -> list[Suspect]:
    """The leaders that may be sick. ``starting``: ids of the brokers that have only just started, or are stopping."""
    settled = kafka.brokers.difference(starting)
    alone = {
        partition.name: (min(partition.isr), followers)
        for partition in kafka.partitions
        if len(partition.isr) == 1 and partition.isr <= kafka.brokers
        if (followers := (partition.replicas - partition.adding - partition.isr) & settled)
    }
    if not alone:
        return []
    witnesses = _find_witnesses(topics, kafka, {id_ for _, followers in alone.values() for id_ in followers})
    by_leader: dict[int, list[TopicPartition]] = defaultdict(list)
    for name, (leader, followers) in sorted(alone.items()):
        if followers <= witnesses.keys() and any(witnesses[id_] for id_ in followers):
            by_leader[leader].append(name)
    return [
        _choose_samples(leader, {name: alone[name][1] for name in names}, witnesses)
        for leader, names in sorted(by_leader.items())
    ]


def _choose_samples(
    leader: int, followers: Mapping[TopicPartition, frozenset[int]], witnesses: Mapping[int, Sequence[TopicPartition]]
) -> Suspect:
    """A suspect with a bounded number of followers and partitions to sample. Followers of the probe come first."""
    by_team: dict[frozenset[int], list[TopicPartition]] = defaultdict(list)
    # The log ends of Kafka's own topics rarely move.
    for name in sorted(followers, key=lambda name: name.topic.startswith("__")):
        by_team[followers[name]].append(name)
    with_probe = {id_ for id_, names in witnesses.items() if names and names[0].topic == PROBE_TOPIC}
    teams = sorted(by_team, key=with_probe.isdisjoint)[:_MOST_TEAMS]
    sampled = [name for team in teams for name in by_team[team][:_MOST_SAMPLED]]
    own_witnesses = {id_: witnesses[id_] for team in teams for id_ in team}
    return Suspect(leader, list(followers), own_witnesses, set(teams), sampled)


def _find_witnesses(
    topics: Iterable[TopicDescription], kafka: KafkaState, followers: Collection[int]
) -> dict[int, list[TopicPartition]]:
    """Partitions that can show that a follower works. A follower that lags under most of its leaders has no entry.

    A follower that has only one leader says nothing either way, and has an empty entry.
    """
    adding = {partition.name: partition.adding for partition in kafka.partitions if partition.adding}
    lags_under: dict[int, set[int]] = defaultdict(set)
    in_sync: dict[int, list[tuple[int, TopicPartition]]] = defaultdict(list)
    for topic in topics:
        for partition in topic.partitions:
            if (leader := partition.leader) is None:
                continue
            name = TopicPartition(topic.name, partition.id)
            for id_ in set(partition.replicas).intersection(followers).difference([leader], adding.get(name, ())):
                if id_ in partition.isr:
                    in_sync[id_].append((leader, name))
                else:
                    lags_under[id_].add(leader)
    return {
        id_: chosen
        for id_ in followers
        if (chosen := _choose_witnesses(in_sync[id_], lags_under[id_])) or len(lags_under[id_]) == 1
    }


def _choose_witnesses(in_sync: Sequence[tuple[int, TopicPartition]], lags_under: set[int]) -> list[TopicPartition]:
    """Choose from a follower's in-sync partitions, given with their leaders. The probe's partitions come first."""
    good_leaders = {leader for leader, _ in in_sync} - lags_under
    if len(good_leaders) < len(lags_under):
        return []
    names = [name for leader, name in in_sync if leader in good_leaders]
    # Kafka's own topics have many partitions, and most of them are idle.
    names.sort(key=lambda name: (name.topic != PROBE_TOPIC, name.topic.startswith("__"), name.partition, name.topic))
    return names[:_MOST_WITNESSES]


def is_sick(suspect: Suspect, samples: Sequence[OffsetSample], *, was_sick: bool, has_probe: bool) -> bool:
    """Whether a suspect is a sick leader, judging by ``samples``, which begin with the oldest.

    A leader that ``was_sick`` remains so until a follower catches up, so a new operator needs no samples to know it.

    Without the probe, all other partitions may be idle, because producers wait for the sick leader. Two followers that
    are left behind by the same leader then count as each other's witnesses.
    """
    progress = {follower: _assess_progress(suspect.broker, follower, samples) for follower in suspect.witnesses}
    if was_sick:
        return any(all(progress[id_] is not _Progress.CATCHING_UP for id_ in team) for team in suspect.teams)
    left_behind = [team for team in suspect.teams if all(progress[id_] is _Progress.LEFT_BEHIND for id_ in team)]
    if not has_probe and any(len(team) > 1 for team in left_behind):
        return True
    return any(_has_witness(follower, samples) for follower in frozenset[int]().union(*left_behind))


def _has_witness(follower: int, samples: Sequence[OffsetSample]) -> bool:
    latest = samples[-1].watermarks.get(follower, {})
    return any(
        latest.get(name, offset) > offset
        for sample in samples
        for name, offset in sample.watermarks.get(follower, {}).items()
    )


def _assess_progress(leader: int, follower: int, samples: Sequence[OffsetSample]) -> _Progress:
    answered = [sample for sample in samples if sample.log_ends.get(follower)]
    if not answered:
        return _Progress.UNKNOWN
    first, last = answered[0], answered[-1]
    names = first.log_ends[follower].keys() & last.log_ends[follower].keys()
    if not names:
        return _Progress.UNKNOWN
    copied = sum(last.log_ends[follower][name] - first.log_ends[follower][name] for name in names)
    if copied <= 0:
        return _Progress.LEFT_BEHIND if last.at - first.at >= _STANDSTILL else _Progress.UNKNOWN
    with_leader = [
        one for one in answered if names <= one.log_ends.get(leader, {}).keys() & one.log_ends[follower].keys()
    ]
    if len(with_leader) > 1:
        before, after = (_count_lag(sample, leader, follower, names) for sample in (with_leader[0], with_leader[-1]))
        share_of_limit = (with_leader[-1].at - with_leader[0].at) / _LONGEST_CATCH_UP
        if before - after > after * share_of_limit:
            return _Progress.CATCHING_UP
    # A leader that is too slow to report its offsets for so long doesn't serve its followers either.
    return _Progress.LEFT_BEHIND if last.at - first.at >= _TREND else _Progress.UNKNOWN


def _count_lag(sample: OffsetSample, leader: int, follower: int, names: Collection[TopicPartition]) -> int:
    return sum(sample.log_ends[leader][name] - sample.log_ends[follower][name] for name in names)
