"""The first and the last offset of each range that an erasure reads."""

from sluice.api.erasure import ErasurePlan, RecordPlace
from sluice.plan.erasure.key_search import (
    ReplicaSpan,
    single_offset_spans,
    spans_before_tombstones,
    spans_since_tombstones,
    unsearched_spans,
)
from sluice.plan.kafka_types import PartitionDescription, TopicDescription

PARTITIONS = tuple(
    PartitionDescription(id=number, leader=1, leader_epoch=0, replicas=(1, 2), isr=(1, 2)) for number in range(3)
)
TOPIC = TopicDescription(name="customers", id="id", internal=False, partitions=PARTITIONS)
PLACES = [RecordPlace(partition=0, offset=5), RecordPlace(partition=2, offset=9)]


def test_the_proof_reads_each_replica_from_its_beginning_up_to_the_tombstone():
    assert spans_before_tombstones(TOPIC, PLACES) == [
        ReplicaSpan(partition, start=0, end=end, broker=broker)
        for partition, end in ((0, 5), (2, 9))
        for broker in (1, 2)
    ]


def test_the_search_for_new_values_starts_with_the_tombstone_and_has_no_end():
    assert spans_since_tombstones(PLACES) == [ReplicaSpan(0, start=5, end=None), ReplicaSpan(2, start=9, end=None)]


def test_a_known_record_is_read_alone_on_each_replica():
    assert single_offset_spans(TOPIC, PLACES[:1]) == [
        ReplicaSpan(0, start=5, end=6, broker=broker) for broker in (1, 2)
    ]


def test_a_later_search_continues_where_the_plan_ends_and_reads_all_of_a_new_partition():
    plan = ErasurePlan.model_construct(ends=[5, 7])
    assert unsearched_spans(TOPIC, plan) == [ReplicaSpan(0, start=5), ReplicaSpan(1, start=7), ReplicaSpan(2, start=0)]
