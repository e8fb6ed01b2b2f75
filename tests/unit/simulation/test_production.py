"""Stories of a cluster in production that drawn histories have found."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from sluice.api.objects import Key


def test_moves_end_when_a_replaced_broker_returns_while_new_brokers_are_filled():
    with story("production", 37) as simulation:
        simulation.episodes.lose_broker_for_hours(node=100)
        simulation.changes.scale(by=3)


def test_partitions_return_to_a_zone_though_one_of_its_brokers_was_removed_while_it_was_away():
    with story("production", 11) as simulation:
        simulation.outages.lose_zone(zone="c", time="3h", is_deleted=True)
        simulation.cluster.wait(time="2h")
        simulation.cluster.wait(time="15m")
        simulation.changes.scale(by=-1)
        simulation.cluster.wait(time="2h")
        assert simulation.get_condition(CLUSTER, "PartitionsSpread").get("status") != "False"


def test_kafka_is_still_managed_while_the_pool_that_replaces_all_brokers_cannot_start():
    with story("production", 1_001_310) as simulation:
        simulation.changes.break_pods(group=1, then=0)
        simulation.changes.replace_pool()
        simulation.cluster.wait(time="3m")
        topic = Key("Topic", CLUSTER.namespace, "orders")
        simulation.apply(*topic, {"clusterRef": {"name": CLUSTER.name}})
        simulation.cluster.wait(time="30s")
        assert simulation.is_ready(topic)


def test_a_previous_pool_keeps_its_replicas_in_a_zone_in_which_the_new_pool_cannot_start():
    with story("production", 3) as simulation:
        kafka, nodes = simulation.kafka, simulation.cluster.nodes
        nodes.without_machine.add(202)
        simulation.changes.replace_pool()
        for _ in range(2):
            simulation.cluster.wait(time="2h")
        for partition in kafka.topics["orders"].partitions:
            assert len({kafka.brokers[one].rack for one in partition.replicas}) == 3
        assert len(simulation.cluster.list_brokers()) == 3, "the former brokers of the other zones are removed"
        assert "fewer racks" in simulation.get_condition(CLUSTER)["message"]
        nodes.without_machine.clear()
        nodes.play_soon()


def test_new_topics_and_partitions_wait_until_a_broker_that_has_dropped_the_defaults_is_repaired():
    with story("production", 37) as simulation:
        kafka, reference = simulation.kafka, {"clusterRef": {"name": CLUSTER.name}}
        new, grown = Key("Topic", CLUSTER.namespace, "payments"), Key("Topic", CLUSTER.namespace, "orders")
        broker = simulation.cluster.list_brokers()[0]
        simulation.changes.tune(key="num.replica.fetchers", factor=8)
        simulation.apply(*grown, reference)
        simulation.cluster.wait(time="30s")
        kafka.refuses["IncrementalAlterConfigs"] = "POLICY_VIOLATION"  # so that the repair fails for a while
        kafka.boot_broker_settings(broker, {}, new_disk=True)
        simulation.apply(*new, {**reference, "partitions": 12})
        simulation.apply(*grown, {**reference, "partitions": 24, "allowPartitions": 24})
        simulation.cluster.wait(time="3m")
        for topic in (new, grown):
            assert f"broker {broker} is not using the settings" in simulation.get_condition(topic)["message"]
        kafka.refuses.clear()
        simulation.cluster.wait(time="15m")
        assert [len(kafka.topics[topic.name].partitions) for topic in (new, grown)] == [12, 24]
        assert simulation.is_ready(new)
        assert simulation.is_ready(grown)


def test_an_audit_log_that_is_created_while_two_brokers_are_down_gets_three_replicas():
    with story("production", 3) as simulation:
        for node in (100, 102):
            simulation.outages.lose_machine(node=node, time="20m")
        simulation.drains.drain_broker(node=101)
        simulation.cluster.wait(time="3m")
        audit = simulation.kafka.find_partition("sluice-replay-audit", 0)
        assert sorted(audit.replicas) == [100, 101, 102]
        assert audit.records()
        simulation.drains.undrain_broker(which=0)
        simulation.cluster.settle()
        simulation.cluster.wait(time="3m")
        assert audit.min_isr == 2
