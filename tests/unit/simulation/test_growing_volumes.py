"""Stories of volumes that grow by themselves, in a cluster of three brokers whose disks are 45 % full."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.pod_status import State

SEED = 3
FOUR_BROKERS = 4


def read_growth(simulation):
    return simulation.get_condition(CLUSTER, "VolumesCanGrow")


def list_states(simulation):
    return {process.state for process in simulation.cluster.nodes.processes.values()}


def test_one_step_lasts_twice_the_clouds_six_hours_and_no_broker_stops():
    with story("production", SEED) as simulation:
        states = set()
        simulation.cluster.nodes.on_change.append(lambda process: states.add(process.state))
        simulation.volumes.produce(gib_per_hour=8, hours=14, headroom=1900, cloud="once in six hours")
        steps = simulation.volumes.steps
        assert sorted(node for _, node, _ in steps) == simulation.cluster.list_brokers()
        assert all(simulation.now - time > 12 * 3600 for time, _, _ in steps)
        assert states == set()
        assert simulation.is_ready(CLUSTER)


@pytest.mark.parametrize("cloud", ["slow", "offline"])
def test_brokers_that_all_wait_on_full_disks_start_again_though_the_operator_restarts(cloud):
    with story("production", SEED) as simulation:
        brokers = simulation.cluster.list_brokers()
        for node in brokers:
            simulation.outages.fill_disk(node=node, time="2h", then=0)
        simulation.volumes.change_cloud(cloud=cloud)
        simulation.volumes.set_limit(headroom=900)
        simulation.start_operator()
        simulation.cluster.pass_time(3000, until=simulation.cluster.is_settled, jumps=(6, 70, 200))
        assert list_states(simulation) == {State.SERVING}
        assert [(node, size // 2**30) for _, node, size in simulation.volumes.steps] == [(one, 200) for one in brokers]


@pytest.mark.parametrize("cloud", ["refuses", "forgets file systems"])
def test_an_expansion_that_brings_no_room_is_reported_and_not_repeated(cloud):
    with story("production", SEED) as simulation:
        simulation.volumes.produce(gib_per_hour=20, hours=2, headroom=900, cloud=cloud)
        simulation.start_operator()
        simulation.cluster.wait(time="2h")
        assert read_growth(simulation)["reason"] == "VolumeExpansionFailed"
        assert sorted(node for _, node, _ in simulation.volumes.steps) == simulation.cluster.list_brokers()


def test_a_new_broker_gets_a_volume_like_its_grown_peers_and_the_moves_grow_nothing():
    with story("production", SEED) as simulation:
        simulation.volumes.produce(gib_per_hour=8, hours=2, headroom=900, cloud="quick")
        steps, before = list(simulation.volumes.steps), simulation.cluster.list_brokers()
        simulation.changes.scale(by=3)
        simulation.cluster.settle()
        (size,) = {size for _, _, size in steps}
        assert len(simulation.cluster.list_brokers()) == len(before) + 3
        assert {broker.disk_bytes for broker in simulation.kafka.brokers.values()} == {size}
        assert simulation.volumes.steps == steps


def test_an_old_kubernetes_is_reported_and_the_claims_get_their_attributes_after_its_upgrade():
    with story("production", SEED) as simulation:
        simulation.volumes.mark_claims(labels={"team": "a"}, annotations={"team": "b"})
        simulation.volumes.set_attributes(name="fast", is_old=True)
        assert simulation.get_condition(CLUSTER)["reason"] == "VolumeAttributesNotApplied"
        assert simulation.changes.list_restarted() == []


def test_no_volume_grows_for_a_drain_while_the_broker_that_has_room_is_starting():
    with story("production", FOUR_BROKERS) as simulation:
        before = simulation.cluster.list_brokers()
        simulation.volumes.drain_into_starting_broker(node=before[0])
        assert len(simulation.cluster.list_brokers()) == len(before) + 1
        assert any("can't be moved yet" in notice.text for notice in simulation.find_notices(CLUSTER))
        assert simulation.volumes.steps == []


def test_a_broker_of_a_removed_pool_that_stops_on_a_full_disk_is_reported_and_gets_a_larger_volume():
    with story("production", SEED) as simulation:
        simulation.volumes.change_cloud(cloud="slow", then=0)
        simulation.volumes.set_limit(headroom=900)
        for partition in simulation.kafka.topics["orders"].partitions:
            partition.extra_bytes += 2**30
        simulation.changes.set_throttle(rate=2**20, then=0)
        simulation.changes.replace_pool(then=0)
        simulation.cluster.pass_time(120)
        simulation.outages.fill_disk(node=100, time="2h", then=0)
        simulation.cluster.pass_time(90, until=lambda: not simulation.is_ready(CLUSTER), jumps=(6,))
        simulation.cluster.pass_time(60, jumps=(6,))
        assert simulation.get_condition(CLUSTER)["reason"] == "DiskFailed"
        simulation.cluster.pass_time(1800, until=lambda: simulation.cluster.is_serving(100), jumps=(70,))
        assert simulation.cluster.is_serving(100)
        claim = simulation.kubernetes.peek("PersistentVolumeClaim", CLUSTER.namespace, "data-demo-brokers-100")
        assert claim["status"]["capacity"]["storage"] == "200Gi"
