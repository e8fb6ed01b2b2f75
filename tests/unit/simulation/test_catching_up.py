"""Stories of upgrades in which a broker takes long to catch up."""

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import Simulation, ViolationError
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.themes import THEMES

THREE_COMBINED_NODES = 95


def read_phase(simulation):
    return simulation.get_status(CLUSTER)["upgrade"]["phase"]


@pytest.mark.parametrize("is_stalled", [False, True])
def test_a_broker_that_lagged_before_its_restart_does_not_roll_an_upgrade_back(is_stalled):
    with story("production", THREE_COMBINED_NODES) as simulation:
        simulation.catching_up.upgrade_lagging_broker(node=1, time="3h", is_stalled=is_stalled)
        upgrade = simulation.get_status(CLUSTER)["upgrade"]
        assert "before the upgrade" in upgrade["nodes"][0]["waitsFor"]
        simulation.cluster.settle()
        assert read_phase(simulation) == "Complete"


def test_a_broker_whose_lag_falls_for_hours_does_not_roll_an_upgrade_back_even_if_the_operator_restarts():
    with story("production", THREE_COMBINED_NODES) as simulation:
        simulation.catching_up.upgrade_busy_broker(node=1, time="3h")
        assert read_phase(simulation) == "Progressing"
        simulation.operator.kill()
        simulation.skip(1200, looks=1)
        simulation.cluster.settle()
        assert read_phase(simulation) == "Complete"


def test_a_broker_whose_lag_falls_while_producers_write_does_not_roll_an_upgrade_back():
    with story("production", THREE_COMBINED_NODES) as simulation:
        simulation.catching_up.upgrade_busy_broker(node=1, time="3h")
        simulation.busy_moves.start_producers()
        simulation.cluster.pass_time(1500, jumps=(120,))
        assert read_phase(simulation) == "Progressing"


def test_a_broker_whose_lag_stops_falling_rolls_the_upgrade_back():
    with Simulation(THEMES["production"], THREE_COMBINED_NODES) as simulation:
        simulation.catching_up.upgrade_busy_broker(node=1, time="3h")
        assert read_phase(simulation) == "Progressing"
        simulation.catching_up.backlogs.clear()
        # The theme doesn't know that this stall is the revision's fault, so its check reports the rollback.
        with pytest.raises(ViolationError, match="demo-nodes-1 is ready, but didn't catch up"):
            simulation.cluster.pass_time(1200, jumps=(120,))
