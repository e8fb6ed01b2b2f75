"""The careless user's checks catch each harm, and ordinary requests aren't refused."""

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import ViolationError
from sluice.plan.replay.planning import frozen_plan

OLD_RECORDS = {"age": "months", "source": "forever"}
FILTERED_TABLE = {"target": "compacted", "filter": "header"}
LATE_RECORD = {"end": "time", "late": "behind large records"}
RISKS = [
    (OLD_RECORDS, "ShortRetention", "expired"),
    ({"deleted": "beyond the start", "start": "offset"}, "StartDeleted", "deleted"),
    ({"deleted": "beyond the start", "start": "time", "source": "forever"}, "StartDeleted", "deleted"),
    ({"deleted": "beyond the start", "start": "time"}, "StartDeleted", "deleted"),
    ({"age": "months", "source": "30d", "start": "time"}, "StartDeleted", "deleted"),
    ({"undated": "in the middle", "start": "time"}, "UndatedRecords", "undated"),
    ({"target_partitions": "twice as many"}, "KeysSplit", "misplaced"),
    ({"partitions": 6, "grown": "in the middle", "by_key": True}, "KeysSplit", "reordered"),
    ({"again": "overlapping"}, "CopiedBefore", "repeated"),
    ({"again": "wider filter"}, "CopiedBefore", "repeated"),
    ({"again": "crossing filter"}, "CopiedBefore", "repeated"),
    ({"again": "wider filter", "filter": "value"}, "CopiedBefore", "repeated"),
    ({"again": "crossing filter", "target": "stamped", "approval": "late"}, "CopiedBefore", "repeated"),
    ({"schema": "renamed", "converts": True}, "FieldsDropped", "altered"),
    ({"schema": "swapped"}, "ValuesUnconverted", "altered"),
    ({"schema": "undeclared ids"}, "SchemaIdsUnchanged", "altered"),
    ({"producer": "paused for minutes"}, "ordering", "reordered"),
    ({"again": "earlier"}, "ordering", "reordered"),
]
"""A situation, the cause of its refusal, and the harm if the user overrides that."""


def copy(situation, secretly=None):
    """The outcome of the situation's last request."""
    with story("careless", 1) as simulation:
        simulation.careless.copy(situation=situation, secretly=secretly)
        return simulation.careless.outcomes[-1]


@pytest.mark.parametrize(("situation", "cause", "harm"), RISKS)
def test_a_harmful_request_is_refused_and_does_its_harm_only_if_the_user_overrides_that(situation, cause, harm):
    outcome = copy(situation)

    assert cause in outcome.causes
    assert harm in outcome.harms


@pytest.mark.parametrize(
    ("situation", "secretly", "harm"),
    [
        (OLD_RECORDS, {"accept": ["ShortRetention"]}, "expired"),
        ({"again": "same"}, {"accept": ["CopiedBefore"], "ordering": "AcceptReordering"}, "re(peated|ordered)"),
        ({"transaction": "commits later"}, {"source": {"range": {"to": {"offset": 10}}}}, "skipped"),
        (LATE_RECORD, {"source": {"range": {"readToEnd": False, "latenessSeconds": 0}}}, "skipped"),
        ({"filter": "key"}, {"select": None}, "unrequested"),
        ({}, {"headers": {"drop": ["country"]}}, "altered"),
    ],
)
def test_a_harm_that_the_user_has_not_agreed_to_fails_the_history(situation, secretly, harm):
    with pytest.raises(ViolationError, match=f"a completed replay has .* nothing: {harm}"):
        copy(situation, secretly)


def test_a_deleted_key_that_returns_fails_the_history(monkeypatch):
    monkeypatch.setattr(frozen_plan, "list_tombstone_targets", lambda *_: [])

    with pytest.raises(ViolationError, match="has lost nothing: revived"):
        copy(FILTERED_TABLE)


@pytest.mark.parametrize(
    "situation",
    [
        {"age": "ten days"},
        {"age": "days", "start": "long ago"},
        OLD_RECORDS | {"commit": "raises the retention"},
        OLD_RECORDS | {"commit": "raises the retention", "job_first": True},
        OLD_RECORDS | {"target": "stamped"},
        LATE_RECORD,
        FILTERED_TABLE | {"source": "compacted", "fault": "worker"},
        {"transaction": "commits later", "fault": 5},
        {"partitioner": "CRC32", "target_partitions": "twice as many", "by_key": True},
        {"keys": 0, "target_partitions": "twice as many"},
        {"producer": "retired"},
        {"schema": "swapped", "converts": True},
        {"schema": "other cluster"},
        {"again": "later"},
        {"again": "disjoint filter"},
        {"again": "disjoint filter", "filter": "value"},
        {"again": "disjoint filter", "target": "compacted"},
        {"producer": "paused for minutes", "other_keys": True, "target": "compacted"},
        {"again": "later", "again_as": "the same name"},
    ],
    ids=str,
)
def test_a_harmless_request_completes_without_a_refusal(situation):
    outcome = copy(situation)

    assert (outcome.causes, outcome.phase) == (set(), "Completed")


@pytest.mark.parametrize("situation", [{"approval": "soon"}, {"approval": "late", "by_key": True}], ids=str)
def test_a_plan_is_refused_if_its_target_gets_more_partitions_before_the_approval(situation):
    outcome = copy(situation | {"before_approval": "the target grows"})

    assert outcome.causes == {"KeysSplit"}


def test_records_without_keys_are_copied_to_a_target_that_gets_more_partitions_before_the_approval():
    outcome = copy({"keys": 0, "approval": "soon", "before_approval": "the target grows"})

    assert (outcome.causes, outcome.phase) == (set(), "Completed")


def test_a_new_operator_notices_a_producer_that_has_started_since_a_recent_plan():
    outcome = copy({"approval": "soon", "before_approval": "a producer starts", "fault": "operator"})

    assert outcome.causes == {"ordering"}
