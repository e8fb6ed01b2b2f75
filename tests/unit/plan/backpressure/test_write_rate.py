"""The growth of logs as an upper bound of a user's rate."""

from sluice.plan.backpressure.write_rate import (
    PartitionLog,
    busiest_broker_rate,
    measure_growth,
    other_writable_names,
    writable_topics,
)
from sluice.plan.kafka_types import AclBinding, TopicPartition

A0, A1, B0 = TopicPartition("a", 0), TopicPartition("a", 1), TopicPartition("b", 0)


def acl(name: str, user: str = "shop", operation: str = "Write", pattern: str = "Literal") -> AclBinding:
    return AclBinding("Topic", name, pattern, f"User:{user}", "*", operation, "Allow")


def test_the_busiest_broker_counts_with_all_topics_that_it_leads() -> None:
    before = {A0: PartitionLog(0, 0, 0, 0), A1: PartitionLog(1, 0, 0, 0), B0: PartitionLog(1, 500, 0, 5)}
    after = {A0: PartitionLog(0, 3000, 0, 30), A1: PartitionLog(1, 2000, 0, 20), B0: PartitionLog(1, 2500, 0, 25)}
    assert busiest_broker_rate(measure_growth(before, after, 10)) == 400


def test_a_deleted_segment_hides_no_growth() -> None:
    assert (
        busiest_broker_rate(
            measure_growth({A0: PartitionLog(0, 10_000, 0, 100)}, {A0: PartitionLog(0, 6000, 90, 150)}, 10)
        )
        == 500
    )


def test_a_topic_that_was_created_again_or_is_new_counts_from_nothing() -> None:
    after = {A0: PartitionLog(0, 1000, 0, 10), B0: PartitionLog(0, 2000, 0, 20)}
    assert busiest_broker_rate(measure_growth({A0: PartitionLog(0, 10_000, 0, 100)}, after, 10)) == 300


def test_a_partition_that_had_no_leader_is_not_taken_for_a_new_one() -> None:
    assert (
        busiest_broker_rate(
            measure_growth(
                {A0: None, A1: PartitionLog(0, 9, 0, 1)}, {A0: PartitionLog(0, 10**9, 0, 10**6), A1: None}, 10
            )
        )
        == 0
    )


def test_what_brokers_compress_was_larger_when_it_arrived() -> None:
    assert busiest_broker_rate({"a": {0: 100.0}, "b": {0: 100.0}}, recompressed={"b"}) == 1100


def test_an_external_kafka_may_let_a_user_write_more_than_its_own_acls_say() -> None:
    topics = ["orders", "audit-1", "prices", "open", "public"]
    own = [acl("orders"), acl("audit-", operation="All", pattern="Prefixed"), acl("prices", operation="Read")]
    assert writable_topics(topics, own, None) == {"orders", "audit-1"}
    assert writable_topics(topics, own, [*own, acl("public", user="*")]) == {"orders", "audit-1", "open", "public"}
    assert writable_topics(topics, [], []) == set(topics)


def test_a_user_without_acls_may_write_everything_only_in_an_external_kafka() -> None:
    assert (
        other_writable_names([], ["orders"], external=True),
        other_writable_names([], ["orders"], external=False),
    ) == (["*"], [])
