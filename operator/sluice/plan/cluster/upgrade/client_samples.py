"""Samples of a cluster's clients during an upgrade: what a sample contains, and when and of what it is taken."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice, pairwise
from typing import Final, NamedTuple

from sluice.api.topic_names import RESERVED_TOPICS
from sluice.api.upgrade import Upgrade
from sluice.plan.cluster.upgrade.load_analysis import ENOUGH_SECONDS, LoadCounters
from sluice.plan.kafka_types import TopicDescription, TopicPartition

MOST_TOPICS: Final = 100
MOST_GROUPS: Final = 100
_MOST_PARTITIONS_OF_A_TOPIC: Final = 100
_MOST_OFFSETS: Final = 2000
"""The limit for the end offsets in a sample, and also for its committed offsets."""

ENOUGH_SAMPLED_SECONDS: Final = 60
"""The time for which clients are sampled before the canary restarts, and the least that a verdict on them needs."""
LONGEST_JUDGED_SECONDS: Final = 600
"""Of a longer soak, only the end is judged."""
_INTERVAL_SECONDS: Final = 10.0
"""Consumers commit every five seconds by default, so a working group commits in every interval."""
PARTS: Final = 3
"""The number of parts of a period, in each of which a failure has to occur in order to count as lasting."""


class WatchedOffset(NamedTuple):
    """A partition's end offset, or the offset that ``group`` has committed in the partition."""

    place: TopicPartition
    group: str = ""

    @property
    def subject(self) -> tuple[str, str]:
        """The topic or the group that this offset belongs to, as a noun and a name."""
        return ("group", self.group) if self.group else ("topic", self.place.topic)


@dataclass(frozen=True, kw_only=True)
class ClientSample:
    """The nodes' counters and the watched offsets at one moment. Anything that couldn't be read is left out.

    Attributes:
        at: the operator's clock, in seconds.
        nodes: the counters, by node id.
        leaders: the leader of each watched partition.
        coordinators: the coordinator of each watched group.
        error: why no offsets could be read; empty if they could.
    """

    at: float
    nodes: Mapping[int, LoadCounters] = field(default_factory=dict)
    offsets: Mapping[WatchedOffset, int] = field(default_factory=dict)
    leaders: Mapping[TopicPartition, int] = field(default_factory=dict)
    coordinators: Mapping[str, int] = field(default_factory=dict)
    error: str = ""

    def is_served_by(self, offset: WatchedOffset, brokers: Collection[int]) -> bool:
        """Whether one of the brokers leads the offset's partition, or coordinates its group."""
        return self.leaders.get(offset.place) in brokers or self.coordinators.get(offset.group) in brokers


def choose_topics(topics: Iterable[TopicDescription], sizes: Mapping[str, int]) -> list[TopicDescription]:
    """The clients' topics that are sampled. The largest come first, because a busy topic is rarely small."""
    of_clients = [topic for topic in topics if not topic.name.startswith(RESERVED_TOPICS)]
    return sorted(of_clients, key=lambda topic: (-sizes.get(topic.name, 0), topic.name))[:MOST_TOPICS]


def choose_partitions(topics: Sequence[TopicDescription]) -> list[TopicPartition]:
    """The partitions of ``topics`` that are sampled. Kafka spreads consecutive partitions over the brokers."""
    numbers = range(_MOST_PARTITIONS_OF_A_TOPIC)
    in_turns = (
        TopicPartition(topic.name, number) for number in numbers for topic in topics if number < len(topic.partitions)
    )
    return list(islice(in_turns, _MOST_OFFSETS))


def choose_commits(
    committed: Mapping[str, Collection[TopicPartition]], sampled: Collection[TopicPartition]
) -> list[WatchedOffset]:
    """The committed offsets that are sampled, among those in the ``sampled`` partitions. Each group gets its share."""
    commits = [WatchedOffset(place, group) for group, places in committed.items() for place in places]
    commits = [commit for commit in commits if commit.place in sampled]
    return sorted(commits, key=lambda commit: (commit.place.partition, commit))[:_MOST_OFFSETS]


def seconds_of_client_baseline(policy: Upgrade) -> int:
    """The time for which clients are sampled before the canary restarts; 0 if no soak will judge them."""
    if not policy.analysis.clients.enabled:
        return 0
    soaks = [policy.canary.soak_seconds, *(step.soak_seconds for step in policy.canary.steps)]
    return min(max(soaks), ENOUGH_SAMPLED_SECONDS)


def is_sample_due(samples: Sequence[ClientSample], period: float, now: float) -> bool:
    """Whether to add to the ``samples`` of a period of this many seconds. The end of the period is always sampled."""
    if not samples:
        return True
    latest = samples[-1].at
    has_period_ended = latest < samples[0].at + period <= now
    return has_period_ended or now - latest >= max(min(_INTERVAL_SECONDS, period / PARTS), ENOUGH_SECONDS)


def count_sampled_seconds(samples: Sequence[ClientSample]) -> float:
    """The time between the first and the last of the samples."""
    return samples[-1].at - samples[0].at if samples else 0.0


def select_latest(samples: Sequence[ClientSample], seconds: float) -> Sequence[ClientSample]:
    """The fewest of the latest samples that cover this many seconds; all of them if they cover less."""
    early_enough = [index for index, sample in enumerate(samples) if samples[-1].at - sample.at >= seconds]
    return samples[max(early_enough, default=0) :]


def find_steady_offsets(samples: Sequence[ClientSample]) -> set[WatchedOffset]:
    """The offsets that grew from each sample to the next."""
    readable = [sample for sample in samples if not sample.error]
    # The sample at the end of a period can follow the previous one too closely for a group to commit in between.
    if len(readable) > PARTS and readable[-1].at - readable[-2].at < _INTERVAL_SECONDS:
        del readable[-2]
    steady = set()
    for offset in readable[-1].offsets if readable else ():
        values = [sample.offsets[offset] for sample in readable if offset in sample.offsets]
        if len(values) > 1 and all(earlier < later for earlier, later in pairwise(values)):
            steady.add(offset)
    return steady
