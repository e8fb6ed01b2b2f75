"""What Sluice would change in a read-only Kafka is told in words."""

from sluice.api.reasons import Reason
from sluice.api.topic import TopicSpec
from sluice.plan.kafka_types import AclBinding, Broker, ConfigValue, PartitionDescription, TopicDescription
from sluice.plan.read_only import describe_pending_changes, says_read_only, user_changes, withhold_topic_changes
from sluice.plan.topic.changes import ObservedTopic, plan_topic
from sluice.plan.user.acl_and_quota_changes import AclChanges

BROKERS = [Broker(id=number, host=f"kafka-{number}", port=9092, rack=None) for number in range(3)]


def topic_spec(**fields: object) -> TopicSpec:
    return TopicSpec.model_validate({"clusterRef": {"name": "shared"}, **fields})


def observed(**config: ConfigValue) -> ObservedTopic:
    partition = PartitionDescription(id=0, leader=0, leader_epoch=1, replicas=(0,), isr=(0,), offline=())
    found = {key.replace("_", "."): value for key, value in config.items()}
    return ObservedTopic(topic=TopicDescription("orders", "id", (partition,)), config=found, written=False)


def test_a_topic_that_differs_waits_and_names_each_change() -> None:
    spec = topic_spec(partitions=3, replicas=2, config={"retention.ms": "2", "segment.ms": "60000"})
    seen = observed(retention_ms=ConfigValue("1", overridden=True), segment_ms=ConfigValue("7", overridden=False))
    withheld = withhold_topic_changes(plan_topic("orders", spec, ["max.message.bytes"], seen, BROKERS), seen)
    assert not withheld.due
    assert withheld.problem is not None
    assert (withheld.problem.reason, withheld.problem.waiting) == (Reason.READ_ONLY, True)
    assert withheld.problem.message.startswith(
        "Sluice would set retention.ms from 1 to 2; set segment.ms from 7 (default) to 60000;"
        " raise the number of partitions from 1 to 3; change the number of replicas of 1 partition to 2. "
    )
    assert withheld.refused == {"retention.ms", "segment.ms"}, "they aren't Sluice's to reset later"


def test_a_topic_as_its_spec_says_has_no_problem() -> None:
    seen = observed(retention_ms=ConfigValue("1", overridden=True))
    plan = plan_topic("orders", topic_spec(config={"retention.ms": "1"}), [], seen, BROKERS)
    assert withhold_topic_changes(plan, seen) is plan


def test_what_would_be_refused_anyway_is_told_too() -> None:
    spec = topic_spec(partitions=3, config={"segment.ms": "60000"})
    seen = ObservedTopic(topic=observed().topic, config={}, written=True)
    withheld = withhold_topic_changes(plan_topic("orders", spec, [], seen, BROKERS), seen)
    assert withheld.problem is not None
    assert "set segment.ms from its default to 60000" in withheld.problem.message
    assert "spec.allowPartitions: 3" in withheld.problem.message


def test_changes_of_a_user() -> None:
    read = AclBinding("Topic", "orders.", "Prefixed", "User:shop", "10.0.0.1", "Read", "Deny")
    changes = user_changes(
        AclChanges((read,), (read._replace(host="*"),)),
        {"producer_byte_rate": 1048576.0, "consumer_byte_rate": None},
        {"consumer_byte_rate": 0.5},
        password=False,
        unwanted={"SCRAM-SHA-256"},
    )
    assert changes == [
        "delete the password for SCRAM-SHA-256",
        "create the ACL Deny Read on Topic orders. (prefix) from 10.0.0.1",
        "delete the ACL Deny Read on Topic orders. (prefix)",
        "set the quota producer_byte_rate from no limit to 1048576",
        "set the quota consumer_byte_rate from 0.5 to no limit",
    ]


def test_a_message_names_some_changes_and_counts_the_others() -> None:
    assert "change 19; and 5 more. Nothing was changed" in describe_pending_changes(
        [f"change {number}" for number in range(25)]
    )


def test_a_cluster_is_read_only_even_if_the_rest_of_its_spec_cant_be_read() -> None:
    assert says_read_only({"spec": {"external": {"readOnly": True, "later": 1}}})
    assert not any(map(says_read_only, (None, {}, {"spec": {"external": {}}}, {"spec": {"external": None}})))
