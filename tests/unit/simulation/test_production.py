"""Stories of a cluster in production that drawn histories have found."""

from tests.simulation.history import story


def test_moves_end_when_a_replaced_broker_returns_while_new_brokers_are_filled():
    with story("production", 37) as simulation:
        simulation.episodes.lose_broker_for_hours(node=100)
        simulation.changes.scale(by=3)
