"""Stories of clusters with fewer than three brokers."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from sluice.engine.cluster.step_values import DesiredNodes

AUDIT = "sluice-replay-audit"


def test_replacing_a_pool_of_a_cluster_with_two_brokers_keeps_the_defaults_and_ends():
    with story("small", 1) as simulation:
        simulation.small.scale(brokers=2)
        assert AUDIT not in simulation.kafka.topics
        simulation.small.replace_pool(is_audited=True)
        assert simulation.kafka.find_partition(AUDIT, 0).replicas in ([0, 200], [200, 0])


def test_a_broker_leaves_although_an_earlier_release_has_put_a_third_replica_of_the_audit_log_on_it():
    with story("small", 1) as simulation:
        simulation.small.scale(brokers=2)
        cluster = simulation.cluster
        cluster.layout.brokers.name = "fresh"
        assert cluster.apply()
        assert cluster.pass_time(600, until=lambda: len(simulation.kafka.list_serving()) == 3)
        simulation.kafka.create_topic(AUDIT, 1, {"min.insync.replicas": 2}, placements=[[100, 0, 200]])

        cluster.settle()
        assert cluster.list_brokers() == [0, 200]
        assert simulation.kafka.find_partition(AUDIT, 0).min_isr == 1
        assert not [one for one in simulation.find_notices(CLUSTER) if "spec.replicas" in one.text]


def test_internal_topics_follow_a_cluster_down_to_one_broker_and_up_again():
    with story("small", 1) as simulation:
        for brokers in (3, 1, 3):
            simulation.small.scale(brokers=brokers)
            assert len(simulation.kafka.find_partition("__consumer_offsets", 0).replicas) == brokers


def test_a_refused_scale_down_lowers_no_defaults_and_restarts_no_node():
    with story("small", 1) as simulation:
        simulation.small.scale(brokers=3)
        processes = simulation.cluster.nodes.processes
        starts = {node: process.started for node, process in processes.items()}
        simulation.small.scale_down_by_mistake()
        assert any("can't be removed: 1 broker would remain" in one.text for one in simulation.notices)
        assert {node: process.started for node, process in processes.items()} == starts
        assert int(simulation.kafka.default_config["min.insync.replicas"]) == 2


def test_internal_topics_keep_their_replicas_while_a_removal_is_refused_for_lack_of_room():
    with story("small", 1) as simulation:
        simulation.small.scale(brokers=3)
        cluster = simulation.cluster
        orders = simulation.kafka.topics["orders"].partitions
        for partition in orders:
            partition.extra_bytes = 30 * 2**30
        cluster.layout.brokers.replicas = 0
        assert cluster.apply()
        cluster.pass_time(300, jumps=(60,))
        assert "would fill disks" in simulation.get_condition(CLUSTER)["message"]
        assert len(simulation.kafka.find_partition("__consumer_offsets", 0).replicas) == 3

        for partition in orders:
            partition.extra_bytes = 2**30
        cluster.settle()
        assert cluster.list_brokers() == [0]


def test_a_broker_leaves_although_an_earlier_release_has_raised_the_defaults_for_it(monkeypatch):
    with story("small", 1) as simulation:
        simulation.small.scale(brokers=2)
        cluster = simulation.cluster
        with monkeypatch.context() as earlier:
            earlier.setattr(DesiredNodes, "count_brokers", lambda desired, _: len(desired.broker_ids))
            cluster.layout.brokers.name = "fresh"
            assert cluster.apply()
            assert cluster.pass_time(600, until=lambda: len(simulation.kafka.list_serving()) == 3)
            simulation.kafka.create_topic(AUDIT, 1, {"min.insync.replicas": 2}, placements=[[100, 0, 200]])
            cluster.pass_time(300, jumps=(60,))
            assert cluster.list_brokers() == [0, 100, 200]
            assert int(simulation.kafka.default_config["min.insync.replicas"]) == 2

        cluster.settle()
        cluster.pass_time(200, jumps=(60,))
        assert cluster.list_brokers() == [0, 200]
        assert int(simulation.kafka.default_config["min.insync.replicas"]) == 1
