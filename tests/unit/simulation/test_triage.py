"""Dead letters that are sent back or given up in parts, and the checks that notice if Sluice forgets that."""

import pytest

from harness.simulation.simulation import Simulation, ViolationError
from harness.simulation.themes import THEMES
from sluice.engine.runtime import waiting_groups
from sluice.plan.replay.planning.redrive_start_offsets import WaitingStart

ONE_GROUP = 3
NAMED_GROUPS_OF_ONE_TOPIC = 19
BILLING = "shop-billing"


@pytest.fixture
def simulation():
    with Simulation(THEMES["triage"], ONE_GROUP) as running:
        yield running


def test_one_cause_is_sent_today_one_after_a_switchover_and_one_never(simulation):
    simulation.redrives.send_some(group=BILLING, select="shop.NoStock", trouble="worker killed")
    simulation.dismissals.give_up(group=BILLING, which="shop.Malformed", trouble="operator dies at write 3")
    simulation.redrives.send_some(group=BILLING, select="shop.BadCard", trouble="cancelled")
    simulation.redrives.send_all(group=BILLING)
    simulation.recoveries.recover(way="switchover")
    simulation.redrives.send_all(group=BILLING)
    copies = {(letter.cause, letter.copies) for letter in simulation.backlog.book.letters}
    assert copies == {("shop.NoStock", 1), ("shop.BadCard", 1), ("shop.Malformed", 0)}


def test_an_accepted_risk_doesnt_excuse_dead_letters_before_the_first_waiting_one(simulation, monkeypatch):
    monkeypatch.setattr(waiting_groups, "plan_waiting_groups", lambda *_: {})
    monkeypatch.setattr(simulation.backlog, "read_count", lambda _: 0)
    simulation.dismissals.give_up(group=BILLING, which="all")
    simulation.recoveries.recover(way="switchover")
    with pytest.raises(ViolationError, match=r"sends no dead letter that was sent or given up.*wait again"):
        simulation.redrives.send_all(group=BILLING)


def test_dead_letters_behind_a_waiting_one_may_only_be_sent_again_if_that_is_accepted(simulation, monkeypatch):
    monkeypatch.setattr(WaitingStart, "warn_of_restored", lambda *_: [])
    simulation.dismissals.give_up(group=BILLING, which="the newest")
    simulation.recoveries.recover(way="switchover")
    with pytest.raises(ViolationError, match="a plan says that dead letters wait again"):
        simulation.redrives.send_all(group=BILLING)


def test_one_group_accepting_that_dead_letters_wait_again_accepts_nothing_for_its_neighbour():
    with Simulation(THEMES["triage"], NAMED_GROUPS_OF_ONE_TOPIC) as simulation:
        simulation.redrives.send_some(group="shop-mailing", select="shop.Malformed")
        simulation.recoveries.recover(way="switchover")
        simulation.redrives.send_all(group=BILLING)
        assert len(simulation.backlog.book.letters) == 14

        refused = simulation.sites.run_for_group("redrive", simulation.sites.groups["shop-mailing"], "--dry-run")

        assert "--accept WaitingAgain" in " ".join(refused.output.split())
