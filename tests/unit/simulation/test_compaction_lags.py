"""A compacted topic whose class and own settings want different times of compaction."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key

CUSTOMERS = Key("Topic", "shop", "customers")


def test_a_class_is_refused_if_the_topic_is_to_be_compacted_before_its_keep():
    with story("topics", 1) as simulation:
        classes = [{"name": "month", "keep": "30d"}, {"name": "week", "keep": "7d"}]
        simulation.edit(CLUSTER, {"retention": {"classes": classes}})
        config = {"cleanup.policy": "compact", "max.compaction.lag.ms": "604800000"}
        simulation.apply(*CUSTOMERS, {"clusterRef": CLUSTER_REF, "config": config})
        simulation.wait(5)
        assert simulation.edit(CUSTOMERS, {"retention": {"class": "month"}}) is None
        assert "Kafka refuses a shorter max.compaction.lag.ms" in simulation.notices[-1].text

        simulation.edit(CUSTOMERS, {"retention": {"class": "week"}})
        simulation.wait(5)
        assert simulation.is_ready(CUSTOMERS)


def test_a_shorter_retention_that_kafka_refuses_is_not_reported_as_done():
    with story("retention", 1) as simulation:
        simulation.kafka.topics["customers"].config["max.compaction.lag.ms"] = "604800000"
        simulation.retention.choose_class(name="customers", class_="payments", policy="compact,delete")
        simulation.retention.confirm_as_advised(name="customers")
        assert simulation.get_condition(CUSTOMERS)["reason"] == "KafkaRefused"
        assert "RetentionShortened" not in [one.reason for one in simulation.notices]
