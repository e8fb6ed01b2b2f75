"""Stories in which a stray folder is the last copy of its records."""

from tests.simulation.history import story
from tests.simulation.subjects.cluster import CLUSTER


def list_kept(simulation):
    return sorted(stray.topic for broker in simulation.kafka.brokers.values() for stray in broker.strays)


def test_the_folders_of_a_moved_partition_and_of_a_younger_topic_outlast_a_restore_of_the_controllers():
    with story("production", 8) as simulation:
        simulation.last_copies.restore_controllers(loses="both", then_shrinks=False)
        assert list_kept(simulation) == ["clicks", "younger-1", "younger-1", "younger-1"]
        assert "may be the only copy" in simulation.get_condition(CLUSTER)["message"]


def test_the_volume_of_a_removed_broker_is_kept_if_it_has_stray_folders():
    with story("production", 8) as simulation:
        brokers = simulation.cluster.list_brokers()
        simulation.last_copies.restore_controllers(loses="move", then_shrinks=True)
        simulation.cluster.settle()
        assert simulation.cluster.list_brokers() == brokers[:-1]
        assert any("is kept, because it has stray folders" in notice.text for notice in simulation.notices)


def test_a_broker_that_returns_after_hours_loses_its_folders_also_those_of_a_deleted_topic():
    with story("production", 11) as simulation:
        node = simulation.kafka.topics["drafts"].partitions[0].replicas[0]
        simulation.episodes.lose_broker_for_hours(node=node)
        simulation.cluster.wait(time="15m")
        simulation.replicas.delete_topic()
        assert {"drafts", "orders"} <= {folder.topic for folder in simulation.kafka.brokers[node].unassigned}
        simulation.cluster.wait(time="2h")
        assert list_kept(simulation) == []
