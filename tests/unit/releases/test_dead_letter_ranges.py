"""After a rollback to release 0.5.0, dead letters in ranges may wait again, but no others stop waiting."""

import json
from dataclasses import replace

import pytest

from sluice.engine.runtime.earlier_replays import _describe_replay
from sluice.journal.ledger import KnownReplay, LedgerEntry, LedgerState
from sluice.kafka.replay_positions import Position
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.planning.gaps import with_gaps
from sluice.plan.replay.planning.redrive_start_offsets import WaitingStart, warn_of_unroutable_before_start
from sluice.plan.replay.position.expression_problems import ExpressionProblem, ProblemCount
from sluice.plan.replay.position.handled_offsets import resume_handled
from sluice.plan.replay.position.offset_metadata import Counts, invalid_sample
from sluice.plan.warnings.stored_warnings import with_warnings
from tests.support.released_code import run_in_release
from tests.unit.plan.replay.filtered_redrives import NOW, SENT, SOME, make_plan

REST = with_gaps(make_plan(14), {0: OffsetRanges.parse("1-8,10-12")})
COMPLETED = LedgerEntry(
    key="shop/job/v1/h", state=LedgerState.COMPLETED, uid="uid", plan=make_plan(14), max_batch_bytes=0, at=""
)
CHOSEN = replace(COMPLETED, group_topics=("orders",)).with_chosen_dismissal(
    REST.model_copy(update={"destinations": []}), {}
)
ENTRIES = {
    "filtered": replace(COMPLETED, counts=SENT, handled={0: SOME.offsets}),
    "the rest": replace(COMPLETED, plan=REST, counts=Counts(records=3), from_waiting=True),
    "the rest, around skipped ones": replace(
        COMPLETED,
        plan=with_warnings(REST, [warn_of_unroutable_before_start("shop/first")]),
        counts=Counts(records=3),
        from_waiting=True,
    ),
    "chosen": CHOSEN,
    "chosen, and completed after the rollback": replace(CHOSEN, state=LedgerState.PLANNED),
}


@pytest.fixture(scope="module")
def reached_in_release():
    def find_reached(texts):
        from dataclasses import replace

        from sluice.engine.runtime.earlier_replays import _describe_replay
        from sluice.journal.ledger import KnownReplay, LedgerEntry, LedgerState
        from sluice.plan.replay.planning.redrive_start_offsets import WaitingStart

        reached = {}
        for name, text in texts.items():
            entry = LedgerEntry.from_json("shop/job/v1/h", text).with_outcome(LedgerState.COMPLETED, "uid", "", None)
            earlier = _describe_replay(KnownReplay(entry, True), {("", 0): 14}, is_open=False)
            for origin in ("orders", "refunds"):
                start = WaitingStart([origin], {0: 0})
                start.add(replace(earlier, from_waiting=entry.from_waiting))
                reached[name, origin] = start.find_reached()[0]
        return reached

    return run_in_release(find_reached, {name: entry.to_json() for name, entry in ENTRIES.items()})


@pytest.mark.parametrize("name", ENTRIES)
def test_an_entry_with_ranges_gives_up_no_dead_letter_that_still_waits(reached_in_release, name):
    expected = 14 if name == "the rest" else 0
    assert (reached_in_release[name, "orders"], reached_in_release[name, "refunds"]) == (expected, expected)
    entry = ENTRIES[name]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry


@pytest.mark.parametrize("stopped_at", [(), (13,)], ids=["running", "failed"])
def test_a_redrive_around_skipped_dead_letters_gives_up_none_whatever_its_positions_say(stopped_at):
    async def find_reached(text):
        from dataclasses import replace
        from types import SimpleNamespace
        from unittest.mock import AsyncMock, patch

        from sluice.engine.runtime import earlier_replays
        from sluice.journal.ledger import KnownReplay, LedgerEntry, LedgerState
        from sluice.plan.kafka_types import TopicPartition
        from sluice.plan.replay.planning.redrive_start_offsets import WaitingStart
        from sluice.plan.replay.position.offset_metadata import Counts
        from sluice.plan.replay.progress import CommittedPosition

        entry = LedgerEntry.from_json("shop/job/v1/h", text)
        completed = replace(entry, state=LedgerState.COMPLETED, counts=Counts(3))
        positions = {TopicPartition("dlq", 0): CommittedPosition(13, Counts(2))}
        reached = []
        for stored in (entry, completed):
            with patch.object(earlier_replays, "read_positions", AsyncMock(return_value=positions)):
                run = await earlier_replays.read_progress(
                    SimpleNamespace(index={}), None, KnownReplay(stored, True), is_own=False, is_cross_cluster=False
                )
            start = WaitingStart(["refunds"], {0: 0})
            start.add(run.earlier)
            reached.append(start.find_reached()[0])
        return reached, completed.to_json()

    entry = replace(ENTRIES["the rest, around skipped ones"], state=LedgerState.STARTED, stopped_at=stopped_at)
    reached, completed = run_in_release(find_reached, entry.to_json())
    assert reached == [0, 0]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry

    upgraded = WaitingStart(["refunds"], {0: 0})
    known = KnownReplay(LedgerEntry.from_json(entry.key, completed), True)
    upgraded.add(_describe_replay(known, {("", 0): 14}, is_open=False))
    assert upgraded.find_reached() == {0: 0}


def test_a_redrive_that_the_previous_release_would_start_or_that_has_a_time_keeps_its_range():
    entry = ENTRIES["the rest, around skipped ones"]
    planned = replace(entry, state=LedgerState.PLANNED)
    timed = replace(entry, plan=entry.plan.model_copy(update={"to_time": NOW}))
    for stored in (planned, timed):
        assert "toTime" not in json.loads(stored.to_json())["plan"]["partitions"][0]


def test_a_running_redrive_keeps_its_counts_through_a_rollback_and_another_upgrade():
    def continue_redrive(entry_text, metadata):
        from dataclasses import replace
        from datetime import UTC, datetime

        from sluice.journal.ledger import LedgerEntry
        from sluice.journal.replay_positions import _parse_position
        from sluice.kafka.admin.group_offsets import OffsetAndMetadata
        from sluice.kafka.replay_positions import Position
        from sluice.plan.replay.position.offset_metadata import Counts
        from sluice.plan.replay.progress import measure_progress

        entry = LedgerEntry.from_json("key", entry_text)
        before = Position.committed(14, metadata)
        after = replace(before, offset=20, counts=before.counts + Counts(6))
        seen = _parse_position(OffsetAndMetadata(20, after.metadata, -1))
        progress, _ = measure_progress(entry.plan, {("", 0): seen}, None, datetime.now(UTC))
        return progress.manifest(), seen.pause, after.metadata, entry.to_json()

    problems = (ProblemCount(ExpressionProblem.NOT_JSON, 2, 4, "no JSON"),)
    counts = replace(SENT, unroutable=1, problems=problems, samples=(invalid_sample(3, "stray"),))
    plan = with_gaps(make_plan(20), {0: OffsetRanges.parse("15-16")})
    entry = LedgerEntry(key="key", state=LedgerState.STARTED, uid="uid", plan=plan, max_batch_bytes=0, at="")
    progress, pause, metadata, text = run_in_release(
        continue_redrive, entry.to_json(), Position(offset=14, counts=counts, handled=SOME).metadata
    )
    numbers = [progress[name] for name in ("records", "filtered", "unroutable", "unevaluated", "percent")]
    assert (numbers, len(progress["invalidRecords"]), pause) == ([18, 2, 1, 2, 100], 1, None)

    position = Position.committed(20, metadata)
    assert position.counts == counts + Counts(records=6)
    assert resume_handled(position.handled, 0, 20) is None, "the ranges don't include what the old worker sent"
    assert LedgerEntry.from_json("key", text).plan == make_plan(20)


def test_the_previous_release_reads_a_status_with_ranges():
    def read_statuses(replay, group):
        from sluice.api.objects import parse

        return parse(replay).status.plan.hash, parse(group).status.dead_letters.redriven

    def build(kind, spec, status):
        metadata = {"namespace": "shop", "name": "a", "uid": "1", "generation": 1, "resourceVersion": "1"}
        metadata["creationTimestamp"] = "2026-11-24T00:00:00Z"
        spec = {"clusterRef": {"name": "demo"}, **spec}
        return {"apiVersion": "sluice.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec, "status": status}

    replay = build("ReplayJob", {"source": {"topic": "a"}, "target": {"topic": "b"}}, {"plan": REST.manifest()})
    letters = {"topicId": "id", "redriven": {"0": 4}, "redrivenRanges": {"0": "5-8"}, "unlistedPartitions": [1]}
    group = build("ConsumerGroup", {"topics": ["orders"]}, {"deadLetters": letters})
    assert run_in_release(read_statuses, replay, group) == ("h", {"0": 4})
