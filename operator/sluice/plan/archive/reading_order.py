"""The order in which the archive writer reads the parts of a restore point, since Kafka has no common snapshot.

1. The first offsets. Kafka Streams only purges below its committed offsets, so no group then lies below them.
2. The ends of Kafka Connect's offsets. Every record that a connector counts as written is then below the later ends.
3. The groups' offsets. The output and the state of everything that a group counts as done are then below the ends.
4. The ends of changelogs and repartition topics. After a restore, an application counts twice whatever it has written
   there since step 3, so they get a small request of their own. The order among them makes no difference.
5. The ends of all other topics.
"""

from collections.abc import Container, Iterable, Mapping
from typing import NamedTuple

from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.streams_applications import has_internal_name


class EndRounds(NamedTuple):
    """The partitions whose ends are read in the steps 2, 4 and 5."""

    connect_offsets: list[TopicPartition]
    streams_state: list[TopicPartition]
    others: list[TopicPartition]


def order_ends(topics: Iterable[TopicDescription], connect_offsets: Container[str]) -> EndRounds:
    """Divide the topics' partitions. A name is enough for Streams' topics, since a wrong match does no harm here."""
    rounds = EndRounds([], [], [])
    for topic in topics:
        places = (TopicPartition(topic.name, partition.id) for partition in topic.partitions)
        if topic.id in connect_offsets:
            rounds.connect_offsets.extend(places)
        elif has_internal_name(topic.name):
            rounds.streams_state.extend(places)
        else:
            rounds.others.extend(places)
    return rounds


def are_unchanged(before: Iterable[TopicDescription], after: Mapping[str, TopicDescription]) -> bool:
    """Whether topics have the same ids and partitions after all steps. Otherwise a group's output may be missing."""
    return all(
        (now := after.get(topic.name)) is not None
        and (now.id, len(now.partitions)) == (topic.id, len(topic.partitions))
        for topic in before
    )
