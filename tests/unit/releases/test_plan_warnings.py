"""Plans of releases up to 0.4.0 have warnings without codes, which get their codes when they are read.

``plan_warnings.json`` has texts that the code of each release wrote, by commit and by the code that they get today.
"""

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest

from harness.scenarios.releases import FIRST, FOURTH, SECOND, THIRD
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_rewind import RewindStatus
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.journal.rewind_ledger import RewindEntry, RewindState
from sluice.plan.replay.planning.frozen_plan import empty_plan, plan_replay, with_plan_hash
from sluice.plan.replay.planning.plan_input import SourcePartition
from sluice.plan.replay.planning.range_warnings import (
    describe_curtailed_range,
    describe_short_retention,
    explain_empty_plan,
)
from sluice.plan.replay.rewind.new_group_offsets import RewindPlan
from sluice.plan.replay.rewind.plan_status import rewind_status
from sluice.plan.warnings.stored_warnings import read_warnings, with_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from tests.unit.plan.replay.planning.plan_inputs import NOW, make_input, spec

WITHOUT_CODES = (FIRST, SECOND, THIRD, FOURTH)
WRITTEN = json.loads((Path(__file__).parent / "plan_warnings.json").read_text())
EMPTY = empty_plan(datetime(2026, 1, 1, tzinfo=UTC))
REWIND = RewindPlan(group="billing", planned_at=NOW, snapshot="", moves=(), topic_ids={})
_OF_SHORTER_RANGES = {
    "ArchiveGaps",
    "EmptyUndatedRange",
    "EndNotReached",
    "OpenTransaction",
    "OtherTopicUnread",
    "StartDeleted",
    "UndatedRecords",
}


def list_written(release):
    """Nothing depends on the warning about skipped dead letters any more, so it keeps only its text."""
    codes = {
        name: WarningCode("Unclassified" if name == "UnroutableBeforeStart" else name) for name in WRITTEN[release]
    }
    return [ReplayWarning(codes[name], text) for name, texts in WRITTEN[release].items() for text in texts]


def store_in_ledger(plan):
    return LedgerEntry(
        key="shop/job/v1/h", state=LedgerState.STARTED, uid="uid", plan=plan, max_batch_bytes=1000, at="2026"
    ).to_json()


def store_rewind_in_ledger(plan):
    return RewindEntry(key="shop/job/v1/h", state=RewindState.PLANNED, uid="uid", at="2026", plan=plan).to_json()


@pytest.mark.parametrize("release", WITHOUT_CODES)
def test_the_warnings_in_a_status_and_in_the_ledger_get_their_codes(release):
    expected = set(list_written(release))
    texts = {"warnings": [warning.text for warning in expected]}

    assert set(read_warnings(ReplayPlan.model_validate(EMPTY.manifest() | texts))) == expected
    status = rewind_status(REWIND, snapshot=False).manifest()
    assert set(read_warnings(RewindStatus.model_validate(status | texts))) == expected

    entry = json.loads(store_in_ledger(EMPTY))
    entry["plan"] |= texts
    assert set(read_warnings(LedgerEntry.from_json("key", json.dumps(entry)).plan)) == expected

    entry = json.loads(store_rewind_in_ledger(REWIND))
    del entry["rewind"]["warningCodes"]
    entry["rewind"] |= texts
    assert set(RewindEntry.from_json("key", json.dumps(entry)).plan.warnings) == expected


@pytest.mark.parametrize("release", WITHOUT_CODES)
def test_a_replay_that_an_earlier_release_planned_ends_with_what_its_plan_warned_of(release):
    for warning in list_written(release):
        plan = EMPTY.model_copy(update={"warnings": [warning.text]})
        assert bool(describe_curtailed_range(plan)) == (warning.code in _OF_SHORTER_RANGES), warning
        assert bool(describe_short_retention(plan)) == (warning.code == "ShortRetention"), warning
        assert bool(explain_empty_plan(plan)) == (warning.code in ("EmptyRange", "EmptyUndatedRange")), warning


def test_a_plan_keeps_its_hash_when_its_warnings_get_codes():
    plan = plan_replay(spec(), [make_input(SourcePartition(earliest=0, stable=900, latest=900))], NOW).plan
    assert with_plan_hash(spec(), with_warnings(plan, list_written(FOURTH))).hash == plan.hash
