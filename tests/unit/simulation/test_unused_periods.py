"""Stories of previous logins and open listeners that nobody uses, while brokers and the operator restart."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from tests.unit.simulation.open_listener_cluster import cluster_with_open_listener, read_listener

HOUR, DAY = 3600, 86_400


@pytest.mark.parametrize(
    ("operator", "interruption"),
    [("stays", None), ("dies with the broker", None), ("stays", "use"), ("dies with the broker", "gap")],
)
def test_a_previous_login_ends_although_the_broker_restarts_more_often(operator, interruption):
    with story("access", 1) as simulation:
        simulation.rotations.overlap_during_restarts(operator=operator, interruption=interruption)


def test_an_unused_login_costs_two_status_writes_an_hour():
    with story("access", 1) as simulation:
        key = simulation.cluster.create_user()
        simulation.annotate(key, {"sluice.dev/rotate": "1 routine"})
        simulation.wait(30)
        versions = set()
        for _ in range(24):
            simulation.skip(298, looks=1)
            versions.add(simulation.get(key)["metadata"]["resourceVersion"])
        assert 4 <= len(versions) <= 5


@pytest.mark.parametrize("operator_is_away", [False, True])
def test_an_open_listeners_week_continues_after_a_restart_unless_nobody_has_watched(operator_is_away):
    with cluster_with_open_listener() as simulation:
        simulation.skip(4 * DAY)
        simulation.wait(70)
        if operator_is_away:
            simulation.operator_stays_away = True
            simulation.operator.kill()
            simulation.skip(2 * HOUR)
        simulation.cluster.delete_pod(node=0, then=10)
        simulation.operator_stays_away = False
        simulation.wait(70)
        simulation.skip(3 * DAY - HOUR * 3)
        assert "confirmedAt" not in read_listener(simulation)
        simulation.skip(4 * HOUR)
        output = " ".join(simulation.command("status", "-n", CLUSTER.namespace).output.split())
        assert ("no client has used it for a week" in output) != operator_is_away
