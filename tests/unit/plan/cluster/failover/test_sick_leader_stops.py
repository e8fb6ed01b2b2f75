"""The guards around a sick leader's stop: for a rollback, a request, an eviction, and Sluice's own decision."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.failover import SickLeaderPolicy, SickLeaderStop
from sluice.api.node_restart import NodeRestartState, RequestedRestart
from sluice.plan.cluster.failover.sick_leader_stops import (
    LeaveSickLeader,
    StopSickLeader,
    explain_need,
    explain_requested_start,
    plan_unasked_stop,
    record_stop,
    track_stops,
)
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState, PartitionState
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, EvictionBudget, plan_budget
from sluice.plan.cluster.restarts.restart_gate import RestartNode, RestartWait, plan_requested_restart, plan_restart
from sluice.plan.cluster.restarts.sick_leader_objections import (
    list_sick_leader_objections,
    list_unasked_stop_objections,
)
from sluice.plan.kafka_types import QuorumDescription, QuorumReplica, TopicPartition
from sluice.plan.times import format_time

NOW = datetime(2026, 3, 2, 12, tzinfo=UTC)


def ago(minutes: float) -> datetime:
    return NOW - timedelta(minutes=minutes)


def node(id_: int) -> NodeState:
    return NodeState(id=id_, name=f"demo-{id_}", controller=id_ < 4, broker=True, health=NodeHealth.READY)


def ids(digits: str) -> frozenset[int]:
    return frozenset(map(int, digits))


def partition(replicas: str, isr: str, eligible: str | None = None, topic: str = "other") -> PartitionState:
    known = None if eligible is None else ids(eligible)
    name = TopicPartition(topic, 0)
    return PartitionState(
        name=name,
        replicas=ids(replicas),
        isr=ids(isr),
        min_isr=2,
        staying=ids(replicas),
        eligible=known,
        leader=int(replicas[0]),
    )


def state(*partitions: PartitionState, serving: str = "1234", caught_up: str = "123") -> KafkaState:
    voters = tuple(QuorumReplica(id_, "", 9, 9000, 9000 if id_ in ids(caught_up) else 0) for id_ in (1, 2, 3))
    return KafkaState(ids(serving), QuorumDescription(2, 1, 9, voters, ()), partitions)


def stop(broker: int, minutes: float, *, kept: bool = False) -> SickLeaderStop:
    at = format_time(ago(minutes))
    return SickLeaderStop(broker=broker, at=at, pod_uid="old", generation=7, kept_stopped=kept or None)


SICK = replace(node(1), sick_since=ago(2))
OTHERS = [node(2), node(3), node(4)]
ALONE = partition("123", "1", "23", "orders")
KAFKA = state(ALONE)


def plan_automatic_stop(
    sick: NodeState = SICK,
    others: Sequence[NodeState] = OTHERS,
    kafka: KafkaState | None = KAFKA,
    stops: Sequence[SickLeaderStop] = (),
    watched: float = 3,
) -> StopSickLeader | LeaveSickLeader:
    return plan_unasked_stop(SickLeaderPolicy.RESTART, [sick, *others], kafka, stops, {1: ago(watched)}, NOW)


def list_allowed(kafka: KafkaState, sick: NodeState = SICK, others: Sequence[NodeState] = OTHERS) -> set[str]:
    nodes = [sick, *others]
    rollback = plan_restart([replace(sick, why_stale="it is rolled back", reverting=True), *others], kafka)
    allowed = {
        "rollback": isinstance(rollback, RestartNode),
        "request": isinstance(plan_requested_restart(sick, "asked", nodes, kafka), RestartNode),
        "eviction": sick.id in plan_budget(NO_EVICTIONS, nodes, kafka).unprotected,
        "automatic": isinstance(plan_automatic_stop(sick, others, kafka), StopSickLeader),
    }
    return {name for name, is_allowed in allowed.items() if is_allowed}


def test_a_sick_leader_with_an_eligible_successor_may_stop() -> None:
    assert list_allowed(KAFKA) == {"rollback", "request", "eviction", "automatic"}
    assert plan_budget(NO_EVICTIONS, [SICK, *OTHERS], KAFKA) == EvictionBudget(unprotected=ids("1"))


@pytest.mark.parametrize(
    "kafka",
    [
        pytest.param(state(ALONE, partition("123", "1", "")), id="one partition has no eligible replica"),
        pytest.param(state(partition("123", "1", None)), id="the eligible replicas are unknown"),
        pytest.param(state(partition("124", "1", "4"), serving="123"), id="the eligible replica is fenced"),
        pytest.param(state(ALONE, partition("213", "21")), id="another partition is at its minimum"),
        pytest.param(state(ALONE, partition("124", "12"), serving="123"), id="its own partition lacks a follower"),
        pytest.param(state(ALONE, caught_up="12"), id="the quorum needs it"),
    ],
)
def test_nothing_stops_a_sick_leader_that_the_cluster_needs(kafka: KafkaState) -> None:
    assert not list_allowed(kafka)


def test_its_own_partition_that_has_lost_only_one_follower_does_not_keep_a_sick_leader() -> None:
    assert list_allowed(state(ALONE, partition("123", "12"))) == {"rollback", "request", "eviction", "automatic"}


def test_nothing_stops_a_leader_that_is_alone_but_not_sick_or_would_lose_its_volume() -> None:
    assert not list_allowed(KAFKA, node(1))
    assert not list_allowed(KAFKA, replace(SICK, volume_deleting=True))


def test_a_sick_leader_waits_for_a_node_that_is_down_only_until_kafka_knows() -> None:
    others = [node(2), node(3), replace(node(4), health=NodeHealth.STUCK)]
    assert not list_allowed(KAFKA, others=others)
    assert list_allowed(state(ALONE, serving="123"), others=others) == {"rollback", "request", "eviction", "automatic"}


def test_an_ordinary_rolling_restart_waits_for_a_sick_leader() -> None:
    assert isinstance(plan_restart([replace(SICK, why_stale="a new certificate"), *OTHERS], KAFKA), RestartWait)


def test_a_rollback_begins_with_the_sick_leader() -> None:
    nodes = [replace(one, why_stale="it is rolled back", reverting=True) for one in (*OTHERS, SICK)]
    step = plan_restart(nodes, KAFKA)
    assert isinstance(step, RestartNode)
    assert step.node.id == SICK.id


def test_the_budget_protects_a_sick_leader_again_when_kafka_stops_answering() -> None:
    assert plan_budget(EvictionBudget(unprotected=ids("1")), [SICK, *OTHERS], None) == NO_EVICTIONS


def test_only_a_person_may_interrupt_a_partition_or_a_quorum_without_a_spare() -> None:
    assert list_allowed(state(ALONE, partition("1", "1"))) == {"rollback", "request", "eviction"}
    brokers = [node(2), replace(node(3), controller=False)]
    assert list_allowed(state(ALONE, caught_up="12"), others=brokers) == {"rollback", "request", "eviction"}


@pytest.mark.parametrize(
    "step",
    [
        pytest.param(plan_unasked_stop(SickLeaderPolicy.ALERT, [SICK, *OTHERS], KAFKA, (), {1: ago(3)}, NOW), id="off"),
        pytest.param(plan_automatic_stop(replace(SICK, sick_since=ago(1.9))), id="too soon"),
        pytest.param(plan_automatic_stop(watched=1.9), id="a new operator"),
        pytest.param(plan_automatic_stop(kafka=None), id="no answer"),
        pytest.param(
            plan_automatic_stop(others=[node(2), node(3), replace(node(4), sick_since=NOW)]), id="two are sick"
        ),
        pytest.param(plan_automatic_stop(stops=[stop(2, 59)]), id="the symptom has moved"),
        pytest.param(plan_automatic_stop(stops=[stop(1, 59), stop(1, 30)]), id="a third stop"),
        pytest.param(plan_automatic_stop(stops=[stop(4, 600, kept=True)]), id="another broker is kept stopped"),
        pytest.param(
            plan_automatic_stop(replace(SICK, leaving=True), stops=[stop(1, 9)]), id="a leaving broker relapses"
        ),
        pytest.param(
            plan_automatic_stop(replace(SICK, present_lacks="a Secret is missing")), id="it wouldn't come back"
        ),
    ],
)
def test_sluice_only_alerts(step: StopSickLeader | LeaveSickLeader) -> None:
    assert isinstance(step, LeaveSickLeader)


@pytest.mark.parametrize(
    ("stops", "keeps_stopped"),
    [([], False), ([stop(1, 9)], True), ([stop(1, 61)], True), ([stop(1, 63)], False), ([stop(2, 61)], False)],
)
def test_only_a_relapse_within_an_hour_keeps_a_broker_stopped(stops: list[SickLeaderStop], keeps_stopped: bool) -> None:
    assert plan_automatic_stop(stops=stops) == StopSickLeader(SICK, keeps_stopped)


def test_a_recorded_stop_counts_only_if_it_has_happened_and_lasts_only_while_the_node_is_scaled_down() -> None:
    kept = stop(1, 1, kept=True)
    assert track_stops([kept], {1: "old"}, set()) == []
    assert track_stops([kept], {1: "old"}, {1}) == [kept]
    assert track_stops([kept], {1: "new"}, set()) == [stop(1, 1)]


def test_a_change_of_the_spec_or_a_later_request_starts_the_broker() -> None:
    def request(node_id: int, minutes: float) -> RequestedRestart:
        at = format_time(ago(minutes))
        return RequestedRestart(request="1 x", node=node_id, requested_at=at, state=NodeRestartState.RESTARTING)

    kept = stop(1, 5, kept=True)
    assert explain_requested_start(kept, 8, None)
    assert explain_requested_start(kept, 7, request(1, 0))
    assert not any(explain_requested_start(kept, 7, other) for other in (None, request(2, 0), request(1, 6)))


def is_needed(kafka: KafkaState | None, minutes: float = 5, down: str = "", *, may_answer: bool = True) -> bool:
    nodes = [
        replace(node(id_), health=NodeHealth.STARTING) if id_ in ids(f"1{down}") else node(id_) for id_ in ids("1234")
    ]
    return bool(explain_need(stop(1, minutes, kept=True), nodes, kafka, NOW, may_answer=may_answer))


def test_a_partition_that_needs_the_stopped_broker_starts_it() -> None:
    assert not is_needed(state(partition("124", "24")))
    assert is_needed(state(partition("124", "2")))
    assert is_needed(state(partition("124", "24")), down="4")
    assert not is_needed(state(partition("234", "2"), partition("124", "2", topic="sluice-probe")))


def test_followers_get_a_minute_to_join_their_new_leader() -> None:
    assert not is_needed(state(partition("124", "2")), minutes=0.5)
    assert is_needed(state(partition("124", "2"), serving="23"), minutes=0.5)


def test_the_quorum_or_a_silent_kafka_starts_the_broker() -> None:
    assert is_needed(state(), down="3")
    assert not is_needed(None)
    assert is_needed(None, down="3")
    assert is_needed(None, may_answer=False)


EVERYBODY = {"rollback", "request", "eviction", "automatic"}


@pytest.mark.parametrize(
    ("other", "allowed"),
    [
        pytest.param(partition("213", "213"), EVERYBODY, id="a spare replica"),
        pytest.param(partition("231", "2"), EVERYBODY, id="it isn't in sync there"),
        pytest.param(partition("1", "1", topic="sluice-probe"), EVERYBODY, id="the probe"),
        pytest.param(partition("21", "21"), EVERYBODY - {"automatic"}, id="no spare replica"),
        pytest.param(replace(partition("123", "12"), adding=ids("3")), set(), id="a follower is still being added"),
        pytest.param(replace(partition("123", "12"), staying=ids("12")), set(), id="a follower is being removed"),
    ],
)
def test_the_other_partitions_of_a_sick_leader_decide_who_may_stop_it(other, allowed):
    assert list_allowed(state(ALONE, other)) == allowed


def test_followers_that_are_all_out_of_sync_are_no_successors():
    assert not list_allowed(state(ALONE, partition("1234", "14"), serving="123"))


def test_a_sick_leader_waits_for_a_node_that_is_stopping_but_not_for_itself():
    assert not list_allowed(KAFKA, others=[node(2), node(3), replace(node(4), stopping=True)])
    assert list_allowed(KAFKA, replace(SICK, health=NodeHealth.STARTING)) == EVERYBODY


def test_a_sick_leader_that_is_no_controller_does_not_wait_for_the_quorum():
    sick = replace(node(4), sick_since=ago(2))
    kafka = state(partition("423", "4", "23"), caught_up="2")
    assert not list_unasked_stop_objections(sick, [*map(node, (1, 2, 3)), sick], kafka)


def test_the_probe_of_an_idle_broker_does_not_keep_a_sick_leader():
    nodes = [SICK, node(2), node(3), replace(node(4), health=NodeHealth.STUCK, idle=True)]
    kafka = state(ALONE, partition("214", "21", topic="sluice-probe"), serving="123")
    assert not list_sick_leader_objections(SICK, nodes, kafka)
    assert plan_budget(NO_EVICTIONS, nodes, kafka) == EvictionBudget(unprotected=ids("14"))


def test_an_object_that_only_the_next_revision_lacks_does_not_prevent_an_automatic_stop():
    assert isinstance(plan_automatic_stop(replace(SICK, lacks="a Secret is missing")), StopSickLeader)


def test_a_sick_leader_that_would_not_start_again_is_not_evicted():
    assert list_allowed(KAFKA, replace(SICK, present_lacks="a Secret is missing")) == {"rollback", "request"}


def test_the_rollback_of_a_sick_leader_has_its_reason_and_the_partitions_that_pause():
    sick = replace(SICK, why_stale="it is rolled back", reverting=True)
    step = plan_restart([sick, *OTHERS], state(ALONE, partition("1", "1", topic="single")))
    assert step.why == sick.why_stale
    assert "single-0" in step.notes[0]


def test_a_sick_leader_that_is_already_rolled_back_is_not_restarted_again():
    assert not isinstance(plan_restart([replace(SICK, reverting=True), *OTHERS], KAFKA), RestartNode)


def test_a_requested_restart_of_a_sick_leader_waits_while_kafka_is_silent():
    assert isinstance(plan_requested_restart(SICK, "asked", [SICK, *OTHERS], None), RestartWait)


@pytest.mark.parametrize("stops", [[stop(1, 62)], [stop(2, 60)]], ids=["of this broker", "of another one"])
def test_an_earlier_stop_no_longer_counts_after_exactly_an_hour(stops):
    assert plan_automatic_stop(stops=stops) == StopSickLeader(SICK, keeps_stopped=False)


def test_a_leaving_broker_is_restarted_once():
    leaving = replace(SICK, leaving=True)
    assert plan_automatic_stop(leaving) == StopSickLeader(leaving, keeps_stopped=False)


def test_a_sick_leader_that_this_operator_has_not_watched_is_left_alone():
    step = plan_unasked_stop(SickLeaderPolicy.RESTART, [SICK, *OTHERS], KAFKA, (), {2: ago(9)}, NOW)
    assert isinstance(step, LeaveSickLeader)


@pytest.mark.parametrize("keeps_stopped", [False, True])
def test_a_stop_is_recorded_after_the_two_latest_ones(keeps_stopped):
    earlier = [stop(2, 300), stop(3, 200), stop(4, 100)]
    recorded = record_stop(earlier, StopSickLeader(SICK, keeps_stopped), "old", 7, NOW)
    assert recorded == [*earlier[1:], stop(1, 0, kept=keeps_stopped)]


@pytest.mark.parametrize(
    ("progress", "starts"), [(NodeRestartState.RESTARTING, True), (NodeRestartState.WITHDRAWN, False)]
)
def test_a_request_from_the_second_of_the_stop_starts_the_broker_unless_it_is_withdrawn(progress, starts):
    kept = stop(1, 5, kept=True)
    request = RequestedRestart(request="1 x", node=1, requested_at=kept.at, state=progress)
    assert bool(explain_requested_start(kept, 7, request)) is starts


def test_followers_have_to_be_in_sync_exactly_a_minute_after_the_stop():
    assert is_needed(state(partition("124", "2")), minutes=1)


def test_a_replica_that_is_being_added_does_not_stand_in_during_the_handover():
    assert is_needed(state(replace(partition("124", "2"), adding=ids("4"))), minutes=0.5)


def test_the_stopped_broker_does_not_count_although_it_still_looks_ready():
    kafka = state(partition("124", "12"))
    assert explain_need(stop(1, 5, kept=True), [node(1), *OTHERS], kafka, NOW, may_answer=True)


def test_the_quorum_does_not_start_a_broker_that_has_no_vote():
    assert not explain_need(stop(4, 5, kept=True), [node(1), *OTHERS], state(caught_up="2"), NOW, may_answer=True)
