"""The spec, or the release of Sluice, changes again in the middle of an upgrade."""

from datetime import timedelta

from sluice.api.upgrade import UpgradePhase
from sluice.plan.cluster.upgrade.node_revisions import WITHDRAWN
from sluice.plan.cluster.upgrade.steps import DeferRestarts, SoakNodes
from sluice.plan.maintenance_windows import RestartPermission
from tests.unit.plan.cluster.upgrade.upgrade_fleet import Fleet

NINE = ["c"] * 3 + ["b"] * 6


def halfway(roles, upgraded, **fields):
    fleet = Fleet(roles, **fields)
    while len(fleet.order) < upgraded:
        fleet.look()
    return fleet


def restarts(fleet):
    return sum(node.restarted for node in fleet.nodes)


def test_nodes_go_straight_to_the_second_change_with_new_canaries():
    fleet = halfway(NINE, 8)
    fleet.target, watched = "newer", set()
    while fleet.record.phase is not UpgradePhase.COMPLETE:
        assert fleet.record.phase is UpgradePhase.PROGRESSING
        if isinstance(fleet.look(), SoakNodes):
            watched.add(sum(node.pod == "newer" for node in fleet.nodes))
    assert restarts(fleet) == 17
    assert watched == {1, 4, 5, 9}, "the first controller, the first broker, the step, and all"


def test_a_second_change_that_fails_takes_all_nodes_back_to_before_the_first():
    fleet = halfway(NINE, 5, bad={"newer": {4}})
    fleet.target = "newer"
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert {node.pod for node in fleet.nodes} == {"old"}


def test_a_spec_that_is_put_back_after_two_changes_restarts_only_the_nodes_that_have_one():
    fleet = halfway(["cb"] * 3, 2)
    fleet.target = "newer"
    while len(fleet.order) < 3:
        fleet.look()
    fleet.target = "old"
    fleet.play(UpgradePhase.REVERTED)
    assert [(node.pod, node.restarted) for node in fleet.nodes] == [("old", 0), ("old", 3), ("old", 2)]


def test_a_second_change_that_is_taken_back_in_time_costs_no_restart():
    fleet = halfway(["cb"] * 3, 2)
    fleet.target = "newer"
    fleet.look()
    fleet.target = "new"
    fleet.play(UpgradePhase.COMPLETE)
    assert restarts(fleet) == 3


def test_a_correction_reaches_a_canary_that_hangs():
    fleet = halfway(["cb"] * 3, 1)
    fleet.nodes[1].starts_at = fleet.now + timedelta(days=1)
    fleet.target = "newer"
    fleet.play(UpgradePhase.COMPLETE)
    assert [node.restarted for node in fleet.nodes] == [1, 2, 1]


def test_a_rollback_for_a_fault_is_finished_before_the_next_change():
    fleet = halfway(NINE, 5, bad={"new": {4}})
    while fleet.record.phase is not UpgradePhase.ROLLING_BACK:
        fleet.look()
    fleet.target = "newer"
    while "newer" not in {node.pod for node in fleet.nodes}:
        fleet.look()
    assert "new" not in {node.pod for node in fleet.nodes}


def test_the_undoing_that_an_earlier_release_began_for_a_second_change_is_not_finished():
    fleet = halfway(NINE, 8)
    fleet.record = fleet.record.model_copy(update={"phase": UpgradePhase.ROLLING_BACK, "evidence": [WITHDRAWN]})
    fleet.target = "newer"
    fleet.play(UpgradePhase.COMPLETE)
    assert restarts(fleet) == 17


def test_a_release_that_is_installed_in_mid_roll_restarts_no_node_again_before_its_window():
    fleet = halfway(["cb"] * 3, 2, target="new 1", permission=RestartPermission(open=False))
    fleet.target = "new 2"
    while fleet.record.phase is not UpgradePhase.COMPLETE:
        fleet.look()
    assert isinstance(fleet.look(), DeferRestarts)
    assert [(node.pod, node.restarted) for node in fleet.nodes] == [("new 2", 1), ("new 1", 1), ("new 1", 1)]
