"""Stories of a cluster in which one volume has grown to twenty times the size of the others."""

from contextlib import contextmanager

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.layout import DISK_GIB
from harness.simulation.subjects.production.machines import find_claim_name

WITHOUT_RACKS, IN_ZONES = 4, 11
"""Seeds of clusters with four brokers that have no racks, and with two brokers in each of three zones."""
LARGE_GIB = 20 * DISK_GIB


@contextmanager
def story_with_large_disk(seed):
    """A cluster without ``growTo`` in which another tool has grown the first broker's volume, and that broker's id."""
    with story("production", seed) as simulation:
        cluster = simulation.cluster
        large = cluster.list_brokers()[0]
        claim = find_claim_name(cluster.nodes.processes[large].pod)
        patch = {"spec": {"resources": {"requests": {"storage": f"{LARGE_GIB}Gi"}}}}
        simulation.kubernetes.merge("PersistentVolumeClaim", CLUSTER.namespace, claim, patch, manager="autoresizer")
        assert cluster.pass_time(600, until=lambda: simulation.kafka.brokers[large].disk_bytes == LARGE_GIB * 2**30)
        cluster.settle()
        yield simulation, large


def rebalance(simulation):
    assert simulation.balancing.run_command().exit_code == 0
    simulation.cluster.settle()
    assert simulation.get_status(CLUSTER)["rebalance"]


def measure_small_disks(simulation, large):
    """The used bytes of the other brokers, by id."""
    return {
        node: simulation.kafka.count_used_bytes(node) for node in simulation.cluster.list_brokers() if node != large
    }


def test_after_a_rebalance_a_new_broker_gets_about_as_much_as_the_brokers_with_its_size_of_disk():
    with story_with_large_disk(WITHOUT_RACKS) as (simulation, large):
        rebalance(simulation)
        before = measure_small_disks(simulation, large)
        assert simulation.kafka.count_used_bytes(large) > max(before.values())

        simulation.changes.scale(by=1)
        simulation.cluster.settle()
        used = measure_small_disks(simulation, large)
        assert len(used) == len(before) + 1
        assert min(used.values()) > max(used.values()) / 2


def test_a_rebalance_does_not_empty_the_broker_that_shares_a_zone_with_the_large_disk():
    with story_with_large_disk(IN_ZONES) as (simulation, large):
        kafka, before = simulation.kafka, measure_small_disks(simulation, large)
        [neighbour] = [node for node in before if kafka.brokers[node].rack == kafka.brokers[large].rack]
        rebalance(simulation)
        assert kafka.count_used_bytes(large) > max(before.values())
        assert kafka.count_used_bytes(neighbour) > before[neighbour] / 3
