"""The entries and snapshots of Rewinds in the ledger topic."""

import json
from dataclasses import replace

import pytest

from harness.simulated_engine.world import NOW, World, once_at
from sluice.journal import ledger as ledger_topic
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import (
    RewindEntries,
    RewindEntry,
    RewindLedger,
    RewindState,
    snapshot_name,
    snapshot_record,
    snapshots_from,
)
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.new_group_offsets import PositionMove, RewindPlan, TargetOffset
from sluice.plan.replay.rewind.rewind_warnings import warn_of_streams_state

KEY = "ns/job/v1/spec"
FIRST, SECOND = TopicPartition("orders", 0), TopicPartition("orders", 1)
PLAN = RewindPlan(
    group="billing",
    planned_at=NOW,
    snapshot="before",
    moves=(PositionMove(FIRST, 7, 5), PositionMove(SECOND, None, 0)),
    topic_ids={"orders": "id"},
)
PLANNED = RewindEntry(key=KEY, state=RewindState.PLANNED, uid="1", plan=PLAN, at="earlier")


@pytest.fixture
def world():
    return World()


@pytest.fixture
async def ledger(world):
    return RewindLedger(Ledger(await world.admin(), lambda: None))


def build_snapshot(name, group="billing"):
    return Snapshot(
        name=name, group=group, taken_at="2026-11-24T00:00:00Z", topic_ids={"orders": "id"}, positions={FIRST: 7}
    )


@pytest.mark.parametrize(
    "plan",
    [
        None,
        PLAN,
        replace(
            PLAN,
            warnings=(warn_of_streams_state(),),
            skipped=3,
            metadata={FIRST: "kept"},
            targets={FIRST: TargetOffset(5, 2)},
            targets_planned_at="noon",
        ),
    ],
)
@pytest.mark.parametrize("spec_hash", [None, "hash"])
def test_an_entry_is_read_as_it_was_written(plan, spec_hash):
    entry = replace(PLANNED, plan=plan, spec_hash=spec_hash)
    assert RewindEntry.from_json(KEY, entry.to_json()) == entry


def test_fields_of_later_releases_are_written_only_if_they_are_set():
    stored = json.loads(PLANNED.to_json())
    assert set(stored) == {"state", "uid", "rewind", "at"}
    assert not {"metadata", "targets", "targetsPlannedAt"} & set(stored["rewind"])


def test_an_incomplete_entry_is_an_error():
    with pytest.raises(ValueError, match="uid"):
        RewindEntry.from_json(KEY, '{"state":"planned","rewind":null,"at":"t"}')


def test_a_mark_identifies_the_rewind_its_stage_and_its_plan():
    named = {"replay": KEY, "state": "planned"}
    assert json.loads(PLANNED.mark) == named | {"plan": f"{PLAN.hash}/{int(NOW.timestamp())}"}
    assert json.loads(replace(PLANNED, plan=None).mark) == named | {"plan": ""}


def test_the_latest_stage_counts_in_whichever_order_the_entries_come():
    done, undoing = replace(PLANNED, state=RewindState.COMPLETED), replace(PLANNED, state=RewindState.UNDOING)
    assert RewindEntries.of([done, undoing, PLANNED]) == RewindEntries(undoing, done)
    assert RewindEntries.of([replace(PLANNED, uid="0"), PLANNED]) == RewindEntries(PLANNED, None)
    assert RewindEntries.of([]) == RewindEntries(None, None)


async def test_only_rewinds_with_the_same_name_and_run_id_are_read(world, ledger):
    other_spec = replace(PLANNED, key="ns/job/v1/other", state=RewindState.COMPLETED)
    for entry in (PLANNED, other_spec, replace(PLANNED, key=f"{KEY}/again"), replace(PLANNED, key="ns/other/v1/spec")):
        await ledger.write(entry)
    world.kafka.produce(ledger_topic.TOPIC, 0, ("completed:ns/job/v1/copy", '{"state":"completed","plan":{}}'))
    world.kafka.produce(ledger_topic.TOPIC, 0, (f"started:{KEY}", "not a stage of a Rewind"))
    assert await ledger.read_all_specs(KEY) == [PLANNED, other_spec]
    assert await ledger.read(KEY) == RewindEntries(PLANNED, None)


async def test_a_run_id_may_contain_a_colon(ledger):
    entry = replace(PLANNED, key=f"{KEY}/12:00")
    await ledger.write(entry)
    assert (await ledger.read(entry.key)).last == entry


async def test_an_unreadable_entry_of_the_rewind_itself_is_never_passed_over(world, ledger):
    await ledger.write(PLANNED)
    world.kafka.produce(ledger_topic.TOPIC, 0, (f"completed:{KEY}", '{"state":"completed"}'))
    with pytest.raises(ValueError, match=KEY):
        await ledger.read(KEY)


@pytest.mark.parametrize(
    ("state", "finished"), [(RewindState.PLANNED, RewindState.COMPLETED), (RewindState.UNDOING, RewindState.UNDONE)]
)
async def test_a_mark_finishes_its_entry_once(ledger, state, finished):
    entry = replace(PLANNED, state=state)
    await ledger.write(entry)
    await ledger.finish_by_mark(entry.mark, "now")
    done = replace(entry, state=finished, at="now")
    for mark in (entry.mark, done.mark):
        await ledger.finish_by_mark(mark, "later")
    assert (await ledger.read(KEY)).last == done


@pytest.mark.parametrize(
    "mark",
    [
        "of another client",
        "{}",
        "[]",
        replace(PLANNED, key="ns/unknown/v1/spec").mark,
        replace(PLANNED, plan=replace(PLAN, moves=())).mark,
    ],
)
async def test_any_other_mark_finishes_nothing(ledger, mark):
    await ledger.write(PLANNED)
    await ledger.finish_by_mark(mark, "now")
    assert await ledger.read_all_specs(KEY) == [PLANNED]


async def test_snapshots_are_found_by_name_or_group_and_only_in_their_namespace(ledger):
    own = {"a": build_snapshot("a"), "b": build_snapshot("b", "mail")}
    await ledger.write(PLANNED)
    for name, snapshot in own.items():
        await ledger.store_snapshot(f"ns/{name}", snapshot)
    await ledger.store_snapshot("ns-2/a", build_snapshot("a", "mail"))
    assert await ledger.snapshots("ns", ["a"], []) == {"a": own["a"]}
    assert await ledger.snapshots("ns", [], ["mail"]) == {"b": own["b"]}
    assert await ledger.snapshots("ns", ["a"], ["mail"]) == own


async def test_a_snapshot_that_can_not_be_read_back_is_an_error(world, ledger):
    await ledger.write(PLANNED)
    key, _ = snapshot_record("ns", build_snapshot("a"))
    once_at(world.kafka, "after_write", "Produce", lambda: world.kafka.produce(ledger_topic.TOPIC, 0, (key, "other")))
    with pytest.raises(KafkaUnreachableError):
        await ledger.store_snapshot("ns/a", build_snapshot("a"))


def test_snapshots_are_selected_by_namespace_and_the_start_of_their_names():
    named = [("ns", "job-1"), ("ns", "other-1"), ("elsewhere", "job-2")]
    records = dict(snapshot_record(namespace, build_snapshot(name)) for namespace, name in named)
    records[f"planned:{KEY}"] = PLANNED.to_json()
    assert snapshots_from(records, "ns", "job") == [build_snapshot("job-1")]
    assert [snapshot_name(key) for key in records] == ["job-1", "other-1", "job-2", ""]
