"""Stories in which a stray folder is the last copy of its records."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from sluice.kafka.supervisors import SupervisorError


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


@pytest.mark.parametrize("is_blocked", [True, False], ids=["never answers", "answers until it is stopped"])
def test_the_volume_of_a_removed_broker_is_deleted_only_if_its_supervisor_has_answered(is_blocked, monkeypatch):
    with story("production", 8) as simulation:
        cluster = simulation.cluster
        process = cluster.nodes.processes[cluster.list_brokers()[-1]]
        name = process.name.removesuffix("-0")
        list_folders = cluster.image.list_stray_folders

        async def list_unless_unreachable(host, settings):
            if host == process.host:
                stateful_set = simulation.kubernetes.peek("StatefulSet", CLUSTER.namespace, name)
                if is_blocked or stateful_set["spec"]["replicas"] == 0:
                    raise SupervisorError("no answer")
            return await list_folders(host, settings)

        monkeypatch.setattr(cluster.image, "list_stray_folders", list_unless_unreachable)
        cluster.pass_time(400, jumps=(60,))
        simulation.last_copies.delete_volumes_of_removed_brokers(then=0)
        simulation.changes.scale(by=-1, then=0)
        cluster.settle()
        assert process.id not in cluster.list_brokers()
        claim = simulation.kubernetes.peek("PersistentVolumeClaim", CLUSTER.namespace, f"data-{name}")
        assert (claim is not None and "deletionTimestamp" not in claim["metadata"]) is is_blocked
        assert any("couldn't check it for stray folders" in notice.text for notice in simulation.notices) is is_blocked


def test_the_volume_of_a_broker_that_is_removed_while_it_is_down_is_kept():
    """After a restore of the controllers, it may have records of which Kafka knows nothing."""
    with story("production", 26) as simulation:
        cluster = simulation.cluster
        simulation.last_copies.delete_volumes_of_removed_brokers(then=0)
        simulation.outages.lose_machine(node=103, time="3h", then=0)
        simulation.changes.scale(by=-1, then=0)
        assert cluster.pass_time(7200, until=lambda: 103 not in simulation.kafka.brokers)
        cluster.settle()
        claim = simulation.kubernetes.peek("PersistentVolumeClaim", CLUSTER.namespace, "data-demo-brokers-103")
        assert "deletionTimestamp" not in claim["metadata"]
        assert any("couldn't check it for stray folders" in notice.text for notice in simulation.notices)


def test_the_claim_of_a_broker_that_never_had_a_volume_is_deleted_with_it():
    with story("production", 26) as simulation:
        cluster = simulation.cluster
        claim = ("PersistentVolumeClaim", CLUSTER.namespace, "data-demo-brokers-104")
        simulation.last_copies.delete_volumes_of_removed_brokers(then=0)
        cluster.nodes.without_machine.add(104)
        simulation.changes.scale(by=1, then=0)
        cluster.wait(time="3m")
        simulation.kubernetes.merge(*claim, {"spec": {"volumeName": None}})
        simulation.changes.scale(by=-1, then=0)
        cluster.settle()
        assert any("its volume data-demo-brokers-104 was deleted" in notice.text for notice in simulation.notices)


def test_a_broker_that_returns_after_hours_loses_its_folders_also_those_of_a_deleted_topic():
    with story("production", 11) as simulation:
        node = simulation.kafka.topics["drafts"].partitions[0].replicas[0]
        simulation.episodes.lose_broker_for_hours(node=node)
        simulation.cluster.wait(time="15m")
        simulation.replicas.delete_topic()
        assert {"drafts", "orders"} <= {folder.topic for folder in simulation.kafka.brokers[node].unassigned}
        simulation.cluster.wait(time="2h")
        assert list_kept(simulation) == []
