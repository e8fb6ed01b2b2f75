"""Upgrades, played to their end: whatever breaks, whenever the operator dies, whatever is asked for meanwhile."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.api.upgrade import UpgradeCause, UpgradePhase
from sluice.api.upgrade_analysis import Analysis, Query
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartWait
from sluice.plan.cluster.upgrade import node_revisions
from sluice.plan.cluster.upgrade.load_analysis import NodeLoad, NodeLoads
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults, assess_probe_failures
from sluice.plan.cluster.upgrade.prometheus_analysis import FilledQuery, QueryResults
from sluice.plan.cluster.upgrade.soak import UpgradeNode, soak_seconds
from sluice.plan.cluster.upgrade.steps import DeferRestarts, RecordUpgrade, SoakNodes
from sluice.plan.cluster.upgrade.verdicts import AnalysisResult
from sluice.plan.maintenance_windows import ALWAYS, RestartPermission
from tests.unit.plan.cluster.upgrade.upgrade_fleet import BEGIN, POLICY, WELL, Fleet


def test_combined_nodes_go_one_first_and_the_active_controller_last() -> None:
    fleet = Fleet(["cb"] * 3, leader=0)
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.order == [1, 2, 0]
    assert fleet.record is not None
    assert fleet.record.soaked == 3


CLOSED = RestartPermission(open=False, opens=BEGIN + timedelta(hours=3))


def test_what_another_release_makes_of_the_same_spec_waits_for_a_window_or_a_word() -> None:
    fleet = Fleet(["cb"] * 3, release_only=True, permission=CLOSED)
    decision = fleet.decide()
    assert isinstance(decision, DeferRestarts)
    assert "3 nodes run pods from another Sluice release (image new). The restart" in decision.why
    assert "opens at 2026-11-25T03:00Z, or when you run kubectl sluice upgrade roll" in decision.why
    fleet.permission = replace(CLOSED, forced=True)
    fleet.act(fleet.decide())
    fleet.permission = CLOSED  # the word is used up, and holds for all of it
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.order == [1, 2, 0]
    assert fleet.record is not None
    assert (fleet.record.cause, fleet.record.at_once) == (UpgradeCause.RELEASE, True)


def test_when_a_window_closes_no_other_node_is_taken_until_the_next_one_or_a_word() -> None:
    fleet = Fleet(["cb"] * 3, release_only=True)
    while len(fleet.order) < 1:
        fleet.tidy()
        fleet.act(fleet.decide())
    fleet.permission = CLOSED
    for _ in range(50):
        fleet.tidy()
        fleet.act(decision := fleet.decide())
        fleet.now += timedelta(seconds=4)
    assert isinstance(decision, DeferRestarts)
    assert fleet.order == [1], "it is watched and stays, and it may still go back"
    fleet.permission = replace(CLOSED, forced=True)
    fleet.act(fleet.decide())
    fleet.permission = CLOSED
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.order == [1, 2, 0]


def test_a_new_address_between_two_windows_does_not_wait_for_the_next() -> None:
    fleet = Fleet(["cb"] * 3, release_only=True)
    while len(fleet.order) < 1:
        fleet.look()
    fleet.permission, fleet.release_only = CLOSED, False
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.order == [1, 2, 0]


def test_a_release_that_comes_while_another_waits_for_its_window_restarts_nothing_before_it_opens() -> None:
    fleet = Fleet(["cb"] * 3, target="spec 1", release_only=True)
    while len(fleet.order) < 1:
        fleet.look()
    fleet.permission, fleet.target = CLOSED, "spec 2"
    for _ in range(50):
        decision = fleet.look()
    assert isinstance(decision, DeferRestarts)
    assert [node.restarted for node in fleet.nodes] == [0, 1, 0]
    fleet.permission = ALWAYS
    fleet.play(UpgradePhase.COMPLETE)
    assert {node.pod for node in fleet.nodes} == {"spec 2"}


def test_another_release_does_not_begin_in_its_window_while_nothing_works() -> None:
    fleet = Fleet(["cb"] * 3, release_only=True)
    for node in fleet.nodes:
        node.trouble = "no machine has room"
    assert isinstance(fleet.look(), DeferRestarts)
    for node in fleet.nodes:
        node.trouble = ""
    fleet.play(UpgradePhase.COMPLETE)


def test_what_somebody_asked_for_waits_for_no_window() -> None:
    fleet = Fleet(["cb"] * 3, permission=CLOSED)
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.record is not None
    assert fleet.record.cause is UpgradeCause.SPEC


def test_controllers_of_their_own_go_before_the_first_broker() -> None:
    fleet = Fleet(["b", "b", "b", "c", "c", "c"], leader=3)
    fleet.play(UpgradePhase.COMPLETE)
    assert fleet.order == [4, 5, 3, 0, 1, 2]


@pytest.mark.parametrize(
    ("roles", "soaks"),
    [(["cb"] * 5, [30, 20, 0, 0, 30]), (["c", "c", "c", "b", "b", "b"], [30, 0, 0, 30, 20, 30])],
)
def test_the_first_node_the_first_broker_each_step_and_all_are_watched(roles: list[str], soaks: list[int]) -> None:
    def member(number: int, done: bool) -> UpgradeNode:
        state = NodeState(
            id=number,
            name=f"node-{number}",
            controller="c" in roles[number],
            broker="b" in roles[number],
            health=NodeHealth.READY,
        )
        return UpgradeNode(node=state, why_target=None if done else "image new", target_lacks=BEGIN if done else None)

    found = []
    for upgraded in range(1, len(roles) + 1):
        members = [member(number, number < upgraded) for number in range(len(roles))]
        found.append(soak_seconds(members[:upgraded], members, POLICY))
    assert found == soaks


def test_a_canary_that_does_not_start_goes_back_and_the_same_is_not_tried_again_without_a_word() -> None:
    fleet = Fleet(["cb"] * 3, bad={"new": {0, 1, 2}})
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert [node.restarted for node in fleet.nodes] == [0, 2, 0]
    assert fleet.record is not None
    assert fleet.record.evidence == ["node-1: CrashLoopBackOff"]
    assert fleet.decide() == NodesUpToDate()
    fleet.bad, fleet.retry = {}, "again"
    fleet.play(UpgradePhase.COMPLETE)
    assert {node.runs for node in fleet.nodes} == {"new"}


def test_a_token_that_is_taken_away_asks_for_nothing() -> None:
    fleet = Fleet(["cb"] * 3, bad={"new": {0, 1, 2}}, retry="first")
    fleet.play(UpgradePhase.ROLLED_BACK)
    fleet.retry = None
    assert fleet.decide() == NodesUpToDate()


def test_what_was_asked_for_and_failed_is_not_tried_again_by_another_release() -> None:
    fleet = Fleet(["cb"] * 3, target="new 1", bad={"new 1": {0, 1, 2}, "new 2": {0, 1, 2}})
    while fleet.record is None or fleet.record.phase is not UpgradePhase.ROLLING_BACK:
        fleet.act(fleet.decide())
        fleet.now += timedelta(seconds=4)
    fleet.target = "new 2"
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert [node.restarted for node in fleet.nodes] == [0, 2, 0]
    assert fleet.record is not None
    assert fleet.record.evidence == ["node-1: CrashLoopBackOff"]
    fleet.target, fleet.bad = "new 3", {}
    assert fleet.decide() == NodesUpToDate()
    fleet.retry = "again"
    fleet.play(UpgradePhase.COMPLETE)


def test_where_a_release_alone_was_to_blame_the_next_one_is_tried() -> None:
    fleet = Fleet(["cb"] * 3, target="old 2", bad={"old 2": {0, 1, 2}}, release_only=True)
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.decide() == NodesUpToDate()
    fleet.target = "old 3"
    fleet.play(UpgradePhase.COMPLETE)


def test_what_failed_is_tried_again_when_it_was_taken_back_though_a_release_waits_for_its_window() -> None:
    fleet = Fleet(["cb"] * 3, target="new 1", bad={"new 1": {0, 1, 2}}, permission=CLOSED)
    fleet.play(UpgradePhase.ROLLED_BACK)
    fleet.target, fleet.release_only = "old 2", True
    fleet.act(fleet.decide())
    assert isinstance(fleet.decide(), DeferRestarts)
    fleet.target, fleet.release_only = "new 2", False
    fleet.play(UpgradePhase.COMPLETE)


@pytest.mark.parametrize(
    ("missing", "told"),
    [
        ({"measured": {0: WELL}}, "the probe has measured broker 1 fewer than 3 times"),
        ({"kafka": None}, "Kafka isn't responding, so the state of its partitions is unknown"),
        ({"loads": NodeLoads({0: NodeLoad(1, 0, 0)})}, "hasn't collected metrics from node 1 for long enough"),
        ({"loads": NodeLoads({}, {1: "no answer"})}, "metrics can't be read: node 1: no answer"),
        (
            {"answers": [QueryResults(FilledQuery(Query(name="orders", query="x", min=1), "x"))]},
            '"orders" has no result',
        ),
    ],
)
def test_whatever_is_not_measured_pauses_and_goes_on_when_it_is(missing: dict[str, Any], told: str) -> None:
    fleet = Fleet(["cb"] * 3, window=missing)
    with pytest.raises(AssertionError, match="not Complete"):
        fleet.play(UpgradePhase.COMPLETE)
    decision = fleet.decide()
    assert isinstance(decision, SoakNodes)
    assert decision.paused
    assert told in decision.why
    assert fleet.order == [1]
    fleet.window = {}
    fleet.play(UpgradePhase.COMPLETE)


def test_a_controller_is_compared_with_controllers() -> None:
    calm, busy = NodeLoad(1, 0.01, 0), NodeLoad(1, 0.15, 0)
    fleet = Fleet(["b", "b", "b", "c", "c", "c"], leader=3)
    fleet.window = {"loads": NodeLoads({0: busy, 1: busy, 2: busy, 3: calm, 4: busy, 5: calm})}
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.record is not None
    assert fleet.record.evidence == [
        ("garbage collection on node 4 took 15 % of the time; the limit is 300 % of the value on other nodes (1 %)")
    ]


def test_a_query_beyond_its_limit_takes_the_canary_back_before_its_soak_ends() -> None:
    answers = QueryResults(FilledQuery(Query(name="failed orders", query="x", max=1), "x"))
    fleet = Fleet(["cb"] * 3, window={"answers": [answers.with_answer([5]).with_answer([5]).with_answer([5])]})
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.now - BEGIN < timedelta(seconds=60)
    assert fleet.record is not None
    assert '"failed orders" was outside its limit 3 times' in fleet.record.evidence[0]


def test_a_canary_through_which_the_probe_fails_goes_back_before_its_soak_ends() -> None:
    fleet = Fleet(["cb"] * 3)
    fleet.measured[1] = ProbeResults({}, failures=3, last_failure="produce: no answer")
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.now - BEGIN < timedelta(seconds=60)


def test_a_node_that_stays_unready_goes_back_at_the_deadline() -> None:
    fleet = Fleet(["cb"] * 3)
    while not fleet.order:
        fleet.act(fleet.decide())
    fleet.nodes[1].starts_at = fleet.now + timedelta(days=1)
    fleet.play(UpgradePhase.ROLLED_BACK)
    assert fleet.record is not None
    assert "wasn't ready within 600 s" in fleet.record.evidence[0]
    assert [node.pod for node in fleet.nodes] == ["old"] * 3


LAYOUTS = st.sampled_from([["cb"] * 3, ["cb"] * 5, ["c", "c", "c", "b", "b", "b"], ["cb", "cb", "cb", "b", "b"]])


@settings(max_examples=100, deadline=None)
@given(
    LAYOUTS,
    st.sets(st.integers(0, 5)),
    st.sampled_from(["bad", "deaf"]),
    st.integers(0, 5),
    st.lists(st.booleans(), max_size=60),
    st.dictionaries(st.integers(0, 120), st.sampled_from(["old", "new", "newer"]), max_size=3),
)
def test_whatever_breaks_and_whenever_the_operator_dies_it_ends_and_costs_no_healthy_node(
    roles: list[str], broken: set[int], how: str, leader: int, deaths: list[bool], wishes: dict[int, str]
) -> None:
    fleet = Fleet(roles, leader=leader % 3 if "c" in roles[leader % 3] else 0, **{how: {"new": broken}})
    for look in range(1000):
        fleet.target = wishes.get(look, fleet.target)
        fleet.tidy()
        untouched = {node.id: node.restarted for node in fleet.nodes if node.was is None and node.pod == node.runs}
        decision = fleet.decide()
        dies = look < len(deaths) and deaths[look]
        if not (dies and isinstance(decision, RecordUpgrade)):
            fleet.act(decision, dies=dies)
        down = [node for node in fleet.nodes if fleet.health(node) is not NodeHealth.READY]
        assert len(down) <= 1, "never two nodes down"
        assert len({node.was or node.runs for node in fleet.nodes}) == 1, "one way back for all"
        if fleet.record is not None and fleet.record.phase is UpgradePhase.ROLLING_BACK:
            after = {node.id: node.restarted for node in fleet.nodes if node.id in untouched}
            assert after == untouched, "who wasn't upgraded is left alone"
        fleet.now += timedelta(seconds=4)
        if isinstance(decision, NodesUpToDate) and look > max([len(deaths), *wishes]):
            break
    assert isinstance(decision, NodesUpToDate), (decision, fleet.record)
    assert fleet.record is None or not node_revisions.is_upgrading(fleet.record)
    assert len({(node.pod, node.runs) for node in fleet.nodes}) == 1, "all alike"
    held = fleet.record is not None and fleet.record.phase is UpgradePhase.ROLLED_BACK
    assert held or {node.pod for node in fleet.nodes} == {fleet.target}
    assert all(fleet.health(node) is NodeHealth.READY for node in fleet.nodes)


@given(st.dictionaries(st.integers(0, 4), st.integers(0, 5)), st.sets(st.integers(0, 4)))
def test_failures_that_others_have_too_are_not_the_canarys(failed: dict[int, int], upgraded: set[int]) -> None:
    measured = {broker: ProbeResults({}, count, "produce: no answer") for broker, count in failed.items()}
    verdict = assess_probe_failures(upgraded, set(range(5)) - upgraded, measured, Analysis())
    ill = {broker for broker, count in failed.items() if count > 2}
    if verdict.result is AnalysisResult.FAILED:
        assert ill
        assert ill <= upgraded
    elif verdict.result is AnalysisResult.PASSED:
        assert not ill & upgraded


def test_a_wait_of_the_gate_is_told() -> None:
    fleet = Fleet(["cb"] * 3)
    fleet.nodes[2].starts_at = BEGIN + timedelta(hours=1)
    for _ in range(3):
        fleet.act(fleet.decide())
    assert isinstance(fleet.decide(), RestartWait)


def test_a_veto_holds_an_upgrade_up_and_does_not_take_it_back_though_a_node_is_late() -> None:
    """With five controllers, the others need not wait for one that never catches up."""
    fleet = Fleet(["c"] * 5, deaf={"new": {2}})
    while 2 not in fleet.order:
        fleet.look()
    fleet.vetoes = dict.fromkeys(range(5), "a broker is warmed up first")
    decisions = [fleet.look() for _ in range(POLICY.progress_deadline_seconds // 2)]
    assert decisions[-1] == RestartWait(["a broker is warmed up first"], blocked=False, brief=True)
    assert fleet.record is not None
    assert fleet.record.phase is UpgradePhase.PROGRESSING


def test_a_node_that_waits_for_its_window_says_so_whatever_else_speaks_against_its_restart() -> None:
    fleet = Fleet(["cb"] * 3, release_only=True)
    while len(fleet.order) < 1:
        fleet.look()
    fleet.permission, fleet.vetoes = CLOSED, dict.fromkeys(range(3), "a broker is warmed up first")
    decisions = [fleet.look() for _ in range(50)]
    assert isinstance(decisions[-1], DeferRestarts)
    assert not any(isinstance(decision, RestartWait) and decision.brief for decision in decisions)
