"""Stories of limits that one broker tries first. Each episode also checks its own outcome."""

import pytest

from harness.simulation.history import story


def _list_reasons(simulation, source):
    return {notice.reason for notice in simulation.notices if notice.source == source}


@pytest.mark.parametrize(
    ("limit", "stalls", "sequel", "soak"),
    [
        ("size", False, "retry", 60),
        ("timestamps", True, "accept", 3600),
        ("connections of an address", False, "revert", 60),
        ("connections", True, "revert", 60),
    ],
)
def test_a_harmful_limit_is_taken_back_within_two_minutes(limit, stalls, sequel, soak):
    with story("operations", 1) as simulation:
        simulation.limits.tighten_too_far(limit=limit, stalls=stalls, sequel=sequel, soak=soak)
        assert {"UpgradeRollingBack", "UpgradeRolledBack"} <= _list_reasons(simulation, "event")


@pytest.mark.parametrize("death", ["3 writes", "8 writes", "100s"])
def test_a_harmful_limit_is_taken_back_although_the_operator_dies(death):
    with story("operations", 1) as simulation:
        simulation.limits.tighten_too_far(limit="connections of an address", death=death)
        assert "UpgradeRolledBack" in _list_reasons(simulation, "condition")


@pytest.mark.parametrize(("limit", "death"), [("size", None), ("connections", None), ("timestamps", "100s")])
def test_a_harmless_limit_is_tried_where_the_clients_are_and_reaches_all_brokers(limit, death):
    with story("operations", 1) as simulation:
        simulation.limits.tighten_harmlessly(limit=limit, death=death)
        assert "UpgradeRolledBack" not in _list_reasons(simulation, "condition")


def test_raising_a_limit_needs_no_trial_but_removing_it_again_does():
    with story("operations", 1) as simulation:
        simulation.limits.raise_and_remove()
        assert simulation.limits.read_trial()["values"] == {"message.max.bytes": "1048588"}


@pytest.mark.parametrize(
    ("limit", "event"),
    [
        ("connections", "correction"),
        ("size", "pause"),
        ("size", "lost status"),
        ("timestamps", "upgrade"),
        ("size", "other broker"),
    ],
)
def test_an_interrupted_trial_takes_its_limit_back_and_begins_again(limit, event):
    with story("operations", 1) as simulation:
        simulation.limits.interrupt_trial(limit=limit, event=event)
        assert ("UpgradeRolledBack" in _list_reasons(simulation, "condition")) == (event != "correction")


def test_a_limit_that_comes_with_a_static_change_is_tried_after_the_upgrade():
    with story("operations", 1) as simulation:
        simulation.limits.tighten_with_upgrade(limit="size")
        assert simulation.cluster.read_upgrade()["phase"] == "Complete"


@pytest.mark.parametrize(("limit", "is_blamed"), [("size", False), ("connections", True)])
def test_only_a_limit_on_connections_is_blamed_for_a_broker_that_stops_responding(limit, is_blamed):
    with story("operations", 1) as simulation:
        simulation.limits.lose_tried_broker(limit=limit)
        assert ("UpgradeRolledBack" in _list_reasons(simulation, "event")) == is_blamed
