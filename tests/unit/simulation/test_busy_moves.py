"""Stories of moves that compete with producers for the throttle."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.busy_moves import THROTTLE

SIX_BROKERS = 11


def list_cancellations(simulation):
    return [one for one in simulation.find_notices(CLUSTER) if "has cancelled the move" in one.text]


@pytest.mark.parametrize("is_measured", [True, False])
def test_a_drain_ends_although_the_throttle_suffices_only_for_one_busy_partition_on_each_leader(is_measured):
    with story("production", SIX_BROKERS) as simulation:
        cluster = simulation.cluster
        node = cluster.list_brokers()[0]
        for partition in simulation.kafka.list_partitions():
            partition.extra_bytes = 0
        simulation.balancing.overload(node)
        simulation.busy_moves.set_throttle({"bytesPerSecond": THROTTLE})
        simulation.busy_moves.start_producers()
        cluster.pass_time(400 if is_measured else 10, jumps=(100,))

        simulation.drains.drain_broker(node=node)
        assert cluster.pass_time(48 * 3600, until=lambda: not simulation.kafka.list_partitions(node), jumps=(70, 400))
        assert bool(list_cancellations(simulation)) is not is_measured


def test_moves_that_producers_begin_to_starve_are_cancelled_while_a_broker_is_lost():
    with story("production", SIX_BROKERS) as simulation:
        node = simulation.cluster.list_brokers()[0]
        simulation.busy_moves.move_busy_partitions(cause="loss", node=node, traffic_begins="later")
        assert list_cancellations(simulation)
