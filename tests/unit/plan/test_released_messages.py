"""Statuses as release 0.4.0 has written them lead to the same decisions as today's."""

import json

import pytest

from sluice.api.erasure import Copy, CopyPlace
from sluice.api.group import LagObjective
from sluice.api.node_requests import DrainCause, DrainState, NodeDrain
from sluice.api.upgrade import UpgradePhase, UpgradeStatus
from sluice.plan.cluster.upgrade.node_revisions import _has_failed
from sluice.plan.erasure.key_copy_locations import list_lasting_copies
from sluice.plan.group.lag import Lag, assess_lag
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.released_messages import translate_lag_message
from sluice.plan.replicas.drains import DrainedReplicas, find_refused_drains, is_refused_for_rack
from sluice.plan.workers.pods import worker_state
from tests.unit.plan.replay.worker_pods import pod

FAILED_JOB = {"status": {"conditions": [{"type": "Failed", "status": "True"}]}}


def test_a_group_that_lagged_before_an_upgrade_keeps_its_numbers_and_needs_the_margin() -> None:
    message = (
        "lag is above lagObjective.maxRecords (1,000): about 12,000 records are not consumed, 7,500 of them in a-b-10; "
        "lag is still near lagObjective.maxSeconds (60): the next record is about 57 seconds old in c-0"
    )
    lags = {TopicPartition("a-b", 10): Lag(8000, 1.0), TopicPartition("c", 0): Lag(5000, 55.0)}
    objective = LagObjective(max_records=1000, max_seconds=60)
    verdict = assess_lag(objective, lags, translate_lag_message(message))
    assert verdict.message == message.replace("12,000 records", "12,000 offsets")
    assert [excess.limit for excess in assess_lag(objective, lags).excesses] == ["maxRecords"]


def test_topics_and_archives_stay_listed_as_copies_whatever_they_are_called() -> None:
    released = [Copy(where=where, why="") for where in ("topic a", "Archive kafka/main", "archive 17", "standby b")]
    assert list_lasting_copies(released) == released[:2]
    current = [Copy(place=CopyPlace.TOPIC, where="a", why=""), Copy(place=CopyPlace.OTHER, where="topic b", why="")]
    assert list_lasting_copies(current) == current[:1]


def test_the_last_broker_of_a_rack_is_recognized_by_its_cause_or_by_the_released_words() -> None:
    replicas = DrainedReplicas({0: 1}, {frozenset({0, 1}): ["orders"]})
    refusal = find_refused_drains([0], replicas, [0, 1, 2], {0: "a", 1: "b", 2: "b"})[0]
    assert refusal.cause is DrainCause.LAST_OF_RACK
    assert is_refused_for_rack(NodeDrain(state=DrainState.REFUSED, cause=refusal.cause, message="other words"))
    released = "Add a broker to that rack first. To give up the rack, remove the broker from the spec"
    assert is_refused_for_rack(NodeDrain(state=DrainState.REFUSED, message=released))
    assert not is_refused_for_rack(NodeDrain(state=DrainState.REFUSED, message="Add a broker first"))


@pytest.mark.parametrize(
    ("fields", "has_failed"),
    [
        ({"evidence": ["broker 0 isn't ready"]}, True),
        ({"evidence": ["the spec no longer asks for it"]}, False),
        ({"evidence": ["other words"], "withdrawn": True}, False),
    ],
)
def test_an_upgrade_that_the_user_has_withdrawn_has_not_failed(fields, has_failed) -> None:
    record = UpgradeStatus(phase=UpgradePhase.ROLLING_BACK, target="t", what="the image", started_at="", **fields)
    assert _has_failed(record) is has_failed


@pytest.mark.parametrize(
    ("summary", "cause"),
    [
        ({"error": "it is too large"}, None),
        ({"error": "it is too large. Start over", "advice": "Start over"}, "it is too large"),
        ({"error": "it is too large. This ReplayJob is big", "advice": ""}, None),
    ],
)
def test_the_advice_of_a_worker_is_separated_from_the_cause(summary, cause) -> None:
    state = worker_state(FAILED_JOB, [pod(json.dumps({"code": "REFUSED", **summary}), "2026-01-01T00:00:00Z")])
    assert state.failure[1] == summary["error"]
    assert state.cause == cause
