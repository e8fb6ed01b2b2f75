"""Records are given up only by a word that names exactly what, and once."""

from dataclasses import replace
from typing import Any

import pytest

from sluice.api.failover import UncleanElection, UncleanElectionRecord
from sluice.plan.cluster.failover.unclean_elections import (
    ElectionAllowed,
    ElectionRefused,
    decide_unclean_election,
    describe_election,
    election_outcome,
    find_election_record,
    kept_elections,
)
from sluice.plan.kafka_types import LeaderCandidates

ID = "topic-id"
GONE = LeaderCandidates(topic_id=ID, leader=None, leader_epoch=7, replicas=(1, 2, 3), isr=(3,))
"""Only broker 3 has everything, and is away."""
ALIVE = {0, 1, 2}
EXACT: dict[str, Any] = {"topic_id": ID, "leader_epoch": 7, "abandon": [3]}


def confirmation(**named: Any) -> UncleanElection:
    return UncleanElection(topic="orders", partition=0, reason="its disk is lost", **named)


def test_a_confirmation_that_names_everything_holds() -> None:
    assert decide_unclean_election(confirmation(**EXACT), GONE, ALIVE) == ElectionAllowed(frozenset({3}))


@pytest.mark.parametrize(
    "changed",
    [{"topic_id": None}, {"topic_id": "another"}, {"leader_epoch": None}, {"leader_epoch": 5}, {"abandon": []}],
)
def test_one_that_lacks_something_or_is_about_another_time_is_told_what_to_say(changed: dict[str, Any]) -> None:
    found = decide_unclean_election(confirmation(**EXACT | changed), GONE, ALIVE)
    assert isinstance(found, ElectionRefused)
    assert not found.waits
    assert "only broker 3 has all of its records" in found.why
    assert found.why.endswith("topicId: topic-id, leaderEpoch: 7, abandon: [3]")


@pytest.mark.parametrize(
    ("seen", "serving", "why"),
    [
        (None, ALIVE, "doesn't exist"),
        (
            LeaderCandidates(topic_id=ID, leader=2, leader_epoch=8, replicas=(1, 2, 3), isr=(2,)),
            ALIVE,
            "has a leader (broker 2)",
        ),
        (GONE, {0, 3}, "broker 3 is available again"),
        (GONE, {0}, "none of its replicas is running (brokers 1, 2, 3)"),
    ],
    ids=["no partition", "a leader", "one that has all is back", "nobody who could"],
)
def test_what_must_not_or_need_not_be_done_is_refused_whatever_is_named(
    seen: LeaderCandidates | None, serving: set[int], why: str
) -> None:
    found = decide_unclean_election(confirmation(**EXACT), seen, serving)
    assert isinstance(found, ElectionRefused)
    assert why in found.why


def test_replicas_that_are_eligible_or_led_last_are_given_up_by_name_too() -> None:
    seen = LeaderCandidates(
        topic_id=ID, leader=None, leader_epoch=7, replicas=(1, 2, 3), isr=(), eligible=(2,), last_known=(3,)
    )
    found = decide_unclean_election(confirmation(**EXACT), seen, {1})
    assert isinstance(found, ElectionRefused)
    assert "only brokers 2, 3 have all of its records. Bring one of these brokers back" in found.why
    assert "abandon: [2, 3]" in found.why


def test_where_nobody_has_everything_there_is_nobody_to_give_up() -> None:
    seen = LeaderCandidates(topic_id=ID, leader=None, leader_epoch=7, replicas=(1, 2, 3), isr=())
    asked = decide_unclean_election(confirmation(), seen, ALIVE)
    assert isinstance(asked, ElectionRefused)
    assert "no replica is known to have all of its records" in asked.why
    assert decide_unclean_election(confirmation(topic_id=ID, leader_epoch=7), seen, ALIVE) == ElectionAllowed()


def record(epoch: int, leader: int | None = 1, **more: Any) -> UncleanElectionRecord:
    return UncleanElectionRecord(
        topic="orders",
        topic_id=ID,
        partition=0,
        leader_epoch=epoch,
        reason="so",
        abandoned=[3],
        allowed_at="now",
        leader=leader,
        **more,
    )


def test_a_confirmation_is_used_up_and_holds_for_no_later_time() -> None:
    assert find_election_record(confirmation(**EXACT), [record(7)]) == record(7)
    assert find_election_record(confirmation(**EXACT | {"leader_epoch": 9}), [record(7)]) is None


def test_what_the_audit_lacks_is_kept_and_of_the_others_the_latest() -> None:
    old, untold, not_done = record(4, audited=True), record(5), record(7, None)
    assert kept_elections([old, untold, not_done], []) == [old, untold, not_done]
    many = [record(epoch, audited=True) for epoch in range(30)]
    assert kept_elections([untold, *many], [confirmation(**EXACT)]) == [untold, many[7], *many[-10:]]


@pytest.mark.parametrize(
    ("seen", "becomes"),
    [
        (GONE, {}),
        (LeaderCandidates(topic_id=ID, leader=1, leader_epoch=8, replicas=(1, 2, 3), isr=(1,)), {"leader": 1}),
        (LeaderCandidates(topic_id=ID, leader=3, leader_epoch=8, replicas=(1, 2, 3), isr=(3,)), None),
        (LeaderCandidates(topic_id=ID, leader=3, leader_epoch=9, replicas=(1, 2, 3), isr=(3,)), {"overtaken": True}),
        (LeaderCandidates(topic_id=ID, leader=None, leader_epoch=9, replicas=(1, 2, 3), isr=(1,)), {"overtaken": True}),
        (
            LeaderCandidates(topic_id="another", leader=1, leader_epoch=0, replicas=(1, 2, 3), isr=(1,)),
            {"overtaken": True},
        ),
        (None, {"overtaken": True}),
    ],
    ids=[
        "still to be done",
        "done",
        "not needed",
        "led by others first",
        "its leader is lost",
        "another topic",
        "gone",
    ],
)
def test_what_has_become_of_it_is_seen_whoever_did_it(
    seen: LeaderCandidates | None, becomes: dict[str, Any] | None
) -> None:
    allowed = record(7, None)
    assert election_outcome(allowed, seen) == (None if becomes is None else allowed.model_copy(update=becomes))


def test_it_is_told_with_what_is_lost_and_why() -> None:
    assert describe_election(record(7)) == (
        "an unclean election made broker 1 the leader of orders-0; records that only broker 3 had are "
        "lost. Reason given for allowing it: so"
    )


@pytest.mark.parametrize(
    ("seen", "serving", "waits"),
    [
        pytest.param(None, ALIVE, False, id="no partition"),
        pytest.param(replace(GONE, leader=2), ALIVE, False, id="a leader"),
        pytest.param(GONE, {3}, True, id="an in-sync replica is back"),
        pytest.param(replace(GONE, eligible=(2,)), ALIVE, True, id="an eligible replica is back"),
        pytest.param(GONE, {0}, True, id="no replica runs"),
    ],
)
def test_a_refusal_waits_only_if_it_can_pass_without_a_change_of_the_spec(seen, serving, waits):
    assert decide_unclean_election(confirmation(**EXACT), seen, serving).waits is waits


def test_only_brokers_that_are_down_and_have_all_records_count_as_abandoned():
    generous = confirmation(**EXACT | {"abandon": [1, 2, 3]})
    assert decide_unclean_election(generous, replace(GONE, last_known=(2,)), ALIVE) == ElectionAllowed(frozenset({3}))
