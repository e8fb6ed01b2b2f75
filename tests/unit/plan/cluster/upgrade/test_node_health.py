"""What an upgrade is blamed for, and what has other causes."""

from datetime import timedelta

import pytest

from sluice.api.upgrade import UpgradePhase, UpgradeStatus
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.restarts.restart_gate import RestartWait
from sluice.plan.cluster.upgrade.load_analysis import NodeLoad, NodeLoads
from sluice.plan.cluster.upgrade.pod_start_failures import Obstacle
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults
from sluice.plan.cluster.upgrade.soak import soaking_since
from sluice.plan.cluster.upgrade.steps import SoakNodes
from sluice.plan.maintenance_windows import ALWAYS, RestartPermission
from tests.unit.plan.cluster.upgrade.upgrade_fleet import POLICY, WELL, Fleet, Played

UNMEASURED = {"measured": {0: WELL}}


def paused(fleet: Fleet, looks: int = 900) -> None:
    """For an hour, since something can't be measured."""
    fleet.window = UNMEASURED
    for _ in range(looks):
        decision = fleet.look()
    assert isinstance(decision, SoakNodes)


def phase_of(fleet: Fleet) -> UpgradePhase:
    assert fleet.record is not None
    return fleet.record.phase


def test_a_machine_that_is_drained_late_in_an_upgrade_takes_nothing_back() -> None:
    fleet = Fleet(["cb"] * 3)
    paused(fleet)
    fleet.stop(1, 90)
    for _ in range(30):
        fleet.look()
    assert phase_of(fleet) is UpgradePhase.PROGRESSING
    fleet.window = {}
    fleet.play(UpgradePhase.COMPLETE)
    assert [node.restarted for node in fleet.nodes] == [1, 1, 1]


def test_a_node_that_does_not_come_back_in_time_takes_it_back_however_late_that_is() -> None:
    fleet = Fleet(["cb"] * 3)
    paused(fleet)
    fleet.stop(1, 86_400)
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.record is not None
    assert "node-1 wasn't ready within 600 s" in fleet.record.evidence[0]


def test_a_node_that_does_not_stay_ready_goes_back() -> None:
    fleet = Fleet(["cb"] * 3)
    while phase_of_or_none(fleet) is not UpgradePhase.ROLLING_BACK:
        node = fleet.nodes[1]
        if node.pod == "new" and fleet.now - node.ready_since > timedelta(seconds=10):
            fleet.stop(1, 8)
        fleet.look()
        assert fleet.now.hour == 0, "within an hour"
    assert fleet.record is not None
    assert fleet.record.evidence == ["node-1 became unready 6 times while Sluice was observing it"]


def phase_of_or_none(fleet: Fleet) -> UpgradePhase | None:
    return fleet.record.phase if fleet.record is not None else None


def test_an_image_that_cannot_be_had_for_a_moment_after_a_long_pull_is_pulled_again() -> None:
    fleet = Fleet(["cb"] * 3)
    while not fleet.order:
        fleet.look()
    fleet.stop(1, 40)
    for trouble in ("", "ErrImagePull"):
        fleet.nodes[1].trouble = trouble
        for _ in range(10):
            fleet.look()
    fleet.nodes[1].trouble = ""
    fleet.play(UpgradePhase.COMPLETE)
    assert [node.restarted for node in fleet.nodes] == [1, 1, 1]


def test_what_earlier_releases_have_recorded_is_read_and_nothing_is_written_again_that_is_as_it_was() -> None:
    fleet = Fleet(["cb"] * 3)
    paused(fleet)
    assert fleet.record is not None
    recorded = fleet.record.manifest()
    assert recorded["nodes"] == [
        {"id": 1, "since": recorded["nodes"][0]["since"], "ready": True, "interruptions": 0, "caughtUp": True}
    ]
    fleet.record = UpgradeStatus.model_validate(recorded)
    assert isinstance(fleet.look(), SoakNodes)


def test_a_disk_that_fails_is_no_fault_of_the_upgrade_which_waits_for_it() -> None:
    fleet = Fleet(["cb"] * 3)
    fleet.nodes[2].trouble = "its disk is full"
    for _ in range(900):
        decision = fleet.look()
    assert decision == RestartWait(["node-2 isn't ready: its disk is full"], blocked=True)
    assert fleet.order == [2], "it costs nothing, and may help"
    fleet.nodes[2].trouble = ""
    fleet.play(UpgradePhase.COMPLETE)


def test_a_node_that_copies_its_data_again_after_its_soak_takes_nothing_back() -> None:
    """It has shown that it can catch up: its disk is new, or it was away for long."""
    fleet = Fleet(["cb"] * 3)
    while fleet.record is None or fleet.record.soaked != 1:
        fleet.look()
    fleet.deaf = {"new": {fleet.order[0]}}
    for _ in range(900):
        decision = fleet.look()
    assert isinstance(decision, RestartWait)
    fleet.deaf = {}
    fleet.play(UpgradePhase.COMPLETE)


def test_a_node_that_had_no_machine_before_does_not_hold_the_upgrade_to_its_deadline() -> None:
    fleet = Fleet(["cb"] * 3)
    fleet.nodes[2].trouble = "no machine has room"
    for _ in range(900):
        fleet.look()
    assert phase_of(fleet) is UpgradePhase.PROGRESSING
    fleet.nodes[2].trouble = ""
    fleet.play(UpgradePhase.COMPLETE)


def test_a_node_that_finds_no_machine_since_it_was_upgraded_goes_back() -> None:
    fleet = Fleet(["cb"] * 3, possible=frozenset({Obstacle.PLACEMENT}))
    while not fleet.order:
        fleet.look()
    fleet.nodes[1].trouble = "no machine has room"  # for what it asks now
    while phase_of(fleet) is not UpgradePhase.ROLLING_BACK:
        fleet.look()
        assert fleet.now.hour == 0, "within an hour"


def test_a_node_that_is_ready_and_never_catches_up_takes_the_upgrade_back_though_no_soak_finds_it_out() -> None:
    fleet = Fleet(["cb"] * 5, deaf={"new": {3}})
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.order == [1, 2, 3]
    assert fleet.record is not None
    assert fleet.record.evidence == ["node-3 is ready, but didn't catch up with the other nodes within 600 s"]


def test_a_machine_that_is_dead_elsewhere_is_waited_for_and_not_blamed_on_the_upgrade() -> None:
    fleet = Fleet(["cb"] * 5)
    while len(fleet.order) < 3:
        fleet.look()
    fleet.stop(4, 86_400)
    for _ in range(900):
        decision = fleet.look()
    assert isinstance(decision, RestartWait)
    assert phase_of(fleet) is UpgradePhase.PROGRESSING


def test_a_broker_that_is_to_go_is_no_canary_and_is_not_measured() -> None:
    fleet = Fleet(["c", "c", "c", "b", "b", "b", "b"], leaving={3})
    fleet.measured.pop(3)
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.order == [1, 2, 0, 4, 5, 6, 3]


def with_canary(roles: list[str], *, started: bool, **fields) -> Fleet:
    """A cluster whose first node has just been restarted, or is ready again; the upgrade goes no further by itself."""
    fleet = Fleet(roles, window={"loads": NodeLoads()}, **fields)
    while not fleet.order:
        fleet.look()
    for _ in range(5 if started else 0):
        fleet.look()
    return fleet


def phase_after_an_hour(fleet: Fleet) -> UpgradePhase:
    for _ in range(180):
        fleet.look()
        fleet.now += timedelta(seconds=16)
    return phase_of(fleet)


def test_a_broker_that_recovers_its_logs_for_an_hour_is_restarted_once() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.stop(1, 3600)
    fleet.nodes[1].recovering = True
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    fleet.nodes[1].recovering, fleet.window = False, {}
    fleet.play(UpgradePhase.COMPLETE)
    assert [node.restarted for node in fleet.nodes] == [1, 1, 1]


def test_a_rollback_lets_a_broker_finish_its_recovery() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.stop(1, 4000)
    fleet.nodes[1].recovering, fleet.target = True, "old"
    assert phase_after_an_hour(fleet) is UpgradePhase.ROLLING_BACK
    assert fleet.nodes[1].pod == "new"
    fleet.play(UpgradePhase.REVERTED)


def test_a_broker_that_was_away_for_long_gets_as_long_to_catch_up() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.stop(1, 3600)
    fleet.nodes[1].recovering, fleet.lagging = True, {1: 1}
    phase_after_an_hour(fleet)
    fleet.nodes[1].recovering = False
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    assert phase_after_an_hour(fleet) is not UpgradePhase.PROGRESSING


def test_a_broker_may_catch_up_slowly_while_more_and_more_replicas_are_in_sync() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    for behind in range(10, 0, -1):
        fleet.lagging = {1: behind}
        for _ in range(100):
            fleet.look()
    assert phase_of(fleet) is UpgradePhase.PROGRESSING
    assert phase_after_an_hour(fleet) is not UpgradePhase.PROGRESSING


def test_a_broker_may_catch_up_for_hours_while_its_lag_falls_and_is_judged_afterwards() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.lagging = {1: 1}
    fleet.gaining = {1}
    fleet.measured[1] = ProbeResults(failures=9, last_failure="timed out")
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    fleet.lagging = {}
    fleet.look()
    members = [fleet.member(node) for node in fleet.nodes]
    assert fleet.now - soaking_since(fleet.record, members, POLICY) < timedelta(seconds=5)
    assert phase_after_an_hour(fleet) is not UpgradePhase.PROGRESSING


def test_a_broker_whose_lag_stops_falling_gets_one_more_deadline() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.lagging = {1: 1}
    fleet.gaining = {1}
    phase_after_an_hour(fleet)
    fleet.gaining = set()
    for _ in range(100):
        fleet.look()
    assert phase_of(fleet) is UpgradePhase.PROGRESSING
    assert phase_after_an_hour(fleet) is not UpgradePhase.PROGRESSING


def test_lag_from_before_the_restart_is_waited_for() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.lagging = {1: 1}
    fleet.nodes[1].seen = {"lagged": True}
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_lag_that_a_broker_of_a_removed_pool_has_too_is_waited_for() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.leftover = [
        NodeState(id=9, name="node-9", controller=False, broker=True, health=NodeHealth.READY, leaving=True)
    ]
    fleet.lagging = {1: 5, 9: 5}
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_failures_of_the_probe_are_not_blamed_on_the_canary_while_a_broker_of_a_removed_pool_hangs() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.leftover = [
        NodeState(id=9, name="node-9", controller=False, broker=True, health=NodeHealth.READY, leaving=True, hung=True)
    ]
    fleet.measured[1] = ProbeResults(failures=9, last_failure="timed out")
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_lag_that_other_brokers_have_too_is_waited_for() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.lagging = {1: 5, 2: 5}
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


@pytest.mark.parametrize("trouble", ["no machine has room", "its machine is lost", "ErrImagePull", "its disk is full"])
def test_a_node_that_has_run_with_the_revision_is_waited_for_and_then_gets_its_full_time(trouble: str) -> None:
    fleet = with_canary(["cb"] * 3, started=True, possible=frozenset(Obstacle) - {Obstacle.DISK, Obstacle.POD})
    fleet.stop(1, 3600 + 500)
    fleet.nodes[1].trouble = trouble
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    assert fleet.record is not None
    assert fleet.record.nodes[0].waits_for
    fleet.nodes[1].trouble, fleet.window = "", {}
    fleet.play(UpgradePhase.COMPLETE)
    assert [node.restarted for node in fleet.nodes] == [1, 1, 1]


def test_a_new_version_is_not_why_its_first_pod_finds_no_machine() -> None:
    fleet = with_canary(["cb"] * 3, started=False)
    fleet.nodes[1].trouble = "no machine has room"
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_larger_pods_are_not_why_a_zone_is_lost() -> None:
    fleet = with_canary(["cb"] * 5, started=False, possible=frozenset({Obstacle.PLACEMENT}))
    fleet.nodes[1].trouble, fleet.nodes[4].trouble = "no machine has room", "its machine is lost"
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_larger_pods_are_not_why_a_zone_is_lost_in_which_every_other_node_is_upgraded() -> None:
    fleet = Fleet(["cb"] * 5, possible=frozenset({Obstacle.PLACEMENT}))
    while len(fleet.order) < 2:
        fleet.look()
    for node in fleet.order:
        fleet.nodes[node].trouble = "no machine has room"
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def with_larger_pods_on_two_nodes() -> tuple[Fleet, Played, Played]:
    """The first of the two nodes has been ready with the change, and the second has just been restarted."""
    fleet = Fleet(["cb"] * 5, possible=frozenset({Obstacle.PLACEMENT}))
    while len(fleet.order) < 2:
        fleet.look()
    return fleet, *(fleet.nodes[node] for node in fleet.order)


def test_larger_pods_are_still_not_why_a_zone_is_lost_when_its_other_node_has_been_replaced() -> None:
    fleet, first, second = with_larger_pods_on_two_nodes()
    first.trouble, second.trouble = "its machine is lost", "no machine has room"
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    first.idle = True
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_larger_pods_are_not_why_a_replaced_node_finds_no_machine_once_its_dead_one_is_deleted() -> None:
    fleet, first, _ = with_larger_pods_on_two_nodes()
    first.trouble, first.idle, fleet.window = "its machine is lost", True, UNMEASURED
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    first.trouble = "no machine has room"
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_an_upgrade_to_larger_pods_goes_on_without_a_replaced_node_that_has_run_with_them() -> None:
    fleet, first, _ = with_larger_pods_on_two_nodes()
    first.trouble, first.idle = "no machine has room", True
    fleet.play(UpgradePhase.COMPLETE)
    assert [node.restarted for node in fleet.nodes] == [1] * 5


def test_an_image_that_another_node_runs_is_not_at_fault_when_the_registry_fails() -> None:
    fleet = Fleet(["cb"] * 3)
    while len(fleet.order) < 2:
        fleet.look()
    fleet.nodes[fleet.order[1]].trouble = "ErrImagePull"
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING


def test_requested_restarts_are_no_interruptions() -> None:
    fleet = with_canary(["cb"] * 3, started=True)
    for _ in range(10):
        fleet.nodes[1].restarting = True
        fleet.stop(1, 8)
        for _ in range(5):
            fleet.look()
    assert phase_of(fleet) is UpgradePhase.PROGRESSING


def test_evictions_are_no_interruptions() -> None:
    fleet = with_canary(["cb"] * 3, started=True)
    fleet.nodes[1].seen = {"new_pod": True}
    for _ in range(10):
        fleet.stop(1, 8)
        for _ in range(5):
            fleet.look()
    assert phase_of(fleet) is UpgradePhase.PROGRESSING


def test_a_broker_that_crashes_for_lack_of_a_quorum_is_not_blamed_then_or_later() -> None:
    fleet = Fleet(["c", "c", "c", "b", "b", "b"])
    while 3 not in fleet.order:
        fleet.look()
    fleet.nodes[0].trouble = fleet.nodes[1].trouble = "its machine is lost"
    fleet.nodes[3].trouble, fleet.nodes[3].seen = "CrashLoopBackOff", {"restarts": 4, "ended_at": fleet.now}
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    fleet.nodes[0].trouble = fleet.nodes[1].trouble = ""
    for _ in range(75):  # the kubelet's longest back-off
        fleet.look()
    assert phase_of(fleet) is UpgradePhase.PROGRESSING
    fleet.nodes[3].seen = {"restarts": 5, "ended_at": fleet.now}
    fleet.look()
    assert phase_of(fleet) is UpgradePhase.ROLLING_BACK, "this crash is its own"


def test_a_crash_counts_unless_a_node_without_the_revision_crashes_too() -> None:
    for others, phase in (([2], UpgradePhase.PROGRESSING), ([], UpgradePhase.ROLLING_BACK)):
        fleet = with_canary(["cb"] * 3, started=True)
        for number in (1, *others):
            fleet.nodes[number].seen = {"restarts": 1, "ended_at": fleet.now}
        fleet.look()
        assert phase_of(fleet) is phase


def test_a_canary_is_not_judged_while_it_does_the_work_of_a_lost_node() -> None:
    fleet = with_canary(["cb"] * 3, started=True)
    fleet.nodes[2].trouble = "its machine is lost"
    fleet.window = {"loads": NodeLoads({0: NodeLoad(0.9, 0, 0), 1: NodeLoad(0.01, 0, 0)})}
    assert phase_after_an_hour(fleet) is UpgradePhase.PROGRESSING
    fleet.nodes[2].trouble = ""
    fleet.play(UpgradePhase.ROLLED_BACK)


def test_a_cluster_that_is_beyond_the_limits_before_its_upgrade_passes_the_last_soak_too() -> None:
    fleet = Fleet(["cb"] * 3, window={"loads": NodeLoads(dict.fromkeys(range(3), NodeLoad(0.05, 0.25, 0)))})
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.record is not None
    assert fleet.record.manifest()["baseline"]["busyPercent"] == {"broker,controller": 95}


def between_windows() -> Fleet:
    """A cluster whose canary passed its soak three days ago. The other nodes wait for a maintenance window."""
    fleet = Fleet(["cb"] * 3, release_only=True)
    while not fleet.order:
        fleet.look()
    fleet.permission = RestartPermission(open=False)
    phase_after_an_hour(fleet)
    fleet.now += timedelta(days=3)
    return fleet


def test_a_crash_between_two_windows_does_not_count_then_or_in_the_next_soak() -> None:
    fleet = between_windows()
    fleet.nodes[1].seen = {"restarts": 1, "ended_at": fleet.now}
    fleet.look()
    fleet.permission = ALWAYS
    fleet.play(UpgradePhase.COMPLETE)


def test_a_node_that_keeps_crashing_between_two_windows_still_takes_the_upgrade_back() -> None:
    fleet = between_windows()
    fleet.stop(1, 0)
    fleet.nodes[1].trouble, fleet.nodes[1].seen = "CrashLoopBackOff", {"restarts": 4, "ended_at": fleet.now}
    assert phase_after_an_hour(fleet) is not UpgradePhase.PROGRESSING


def test_a_crash_in_a_soak_counts_however_long_the_node_has_had_the_revision() -> None:
    fleet = with_canary(["cb"] * 3, started=True)
    fleet.now += timedelta(days=3)
    fleet.nodes[1].seen = {"restarts": 1, "ended_at": fleet.now}
    fleet.look()
    assert phase_of(fleet) is UpgradePhase.ROLLING_BACK
