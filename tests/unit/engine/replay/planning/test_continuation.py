"""A replay that an invalid record has ended, applied again with another `onInvalid`: it goes on where it was."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.planning.changed_spec import warn_of_continuation
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, texts_of, warnings_of
from tests.unit.engine.replay.planning.failed_replays import (
    FAILS,
    SAID,
    SKIPS,
    WHOLE,
    delete,
    key,
    leave_failed_replay,
    message,
    ranges,
)
from tests.unit.engine.replay.replays import add_source, add_targets, put_cluster, put_topic, write_records


@pytest.fixture
def world(world: World) -> World:
    put_topic(world, schema=SAID)
    add_targets(world, "dead")
    return world


@pytest.mark.parametrize("validation", [SKIPS["validation"], {"onInvalid": "DeadLetter", "deadLetterTopic": "dead"}])
async def test_it_goes_on_where_the_other_stopped_and_that_one_is_over(
    world: World, validation: dict[str, str]
) -> None:
    before = await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", validation=validation)
    await world.job.reconcile()
    assert ranges(world) == [(60, 100), (100, 100), (10, 100)]
    plan = world.job.status["plan"]
    assert plan["offsets"] == 130
    assert warn_of_continuation(170, 300) in warnings_of(plan)
    assert WarningCode.COPIED_BEFORE not in codes_of(plan), "each record comes once"
    world.traces.did.clear()
    await world.job.reconcile()
    assert world.traces.did[:4] == ["worker 0 gave [0, 2]", "entered cancelled", "starts committed", "entered started"]
    assert [s.start for s in world.job.plan_of_workers().slices] == [60, 100, 10]
    entry = world.traces.entries[before][LedgerState.CANCELLED]
    assert entry.successor == key(world)
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
    world.traces.at(100, 100, 100)
    await world.job.reconcile()
    assert world.job.phase == "Completed"


async def test_applied_again_the_one_that_stopped_says_who_has_gone_on(world: World) -> None:
    await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile(2)
    await delete(world)
    world.job.apply(uid="2", **FAILS)
    await world.job.reconcile(2)
    assert (world.job.phase, world.job.workers()) == ("Cancelled", [])
    assert "this ReplayJob continued it with a different spec at" in message(world)
    world.job.apply(uid="3", **SKIPS)
    await world.job.reconcile()
    assert world.job.phase == "Running", "it goes on with its own plan"


async def test_a_third_one_goes_on_where_the_second_stopped(world: World) -> None:
    await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile(2)
    world.traces.at(70, 100, 100)
    await delete(world)
    third = {"onInvalid": "DeadLetter", "deadLetterTopic": "dead"}
    world.job.apply(uid="2", validation=third)
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", [(70, 100), (100, 100), (100, 100)])
    await delete(world)
    world.job.apply(uid="3", validation=third, runId="whole")
    await world.job.reconcile()
    assert ranges(world) == WHOLE


async def test_what_the_first_of_three_left_out_is_told_by_the_third(world: World) -> None:
    world.job.apply(uid="0", **SKIPS)
    await world.job.reconcile(2)
    for number in range(3):
        world.traces.positions[TopicPartition("source", number)] = CommittedPosition(
            offset=50, counts=Counts(records=48, bytes=480, invalid=2)
        )
    await delete(world)
    world.job.apply(uid="1", **FAILS)
    await world.job.reconcile(2)
    world.traces.at(70, 70, 70)
    await delete(world)
    world.job.apply(uid="2")
    await world.job.reconcile()
    assert texts_of(world.job.status, WarningCode.CONTINUED_AFTER_SKIPS)[0].endswith(
        "records that the earlier spec skipped aren't copied by this run (6 invalid)"
    )


async def test_what_was_completed_with_another_judgement_is_done(world: World) -> None:
    world.job.apply(uid="0", **FAILS)
    await world.job.reconcile(2)
    world.traces.at(100, 100, 100)
    await world.job.reconcile()
    await delete(world)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile()
    assert (world.job.phase, world.job.workers()) == ("AlreadyCompleted", [])
    assert "copied the whole range by 2026-11-24T00:00:00Z, so nothing was copied again" in message(world)


@pytest.mark.parametrize("forgotten", [False, True])
async def test_what_was_cancelled_is_gone_on_with_by_another_judgement_also_after_kafka_forgot_its_positions(
    world: World, *, forgotten: bool
) -> None:
    world.job.apply(uid="0", **FAILS)
    await world.job.reconcile(2)
    world.traces.at(60, 60, 60)
    world.job.annotate(cancel="now")
    await world.job.reconcile()
    assert world.job.phase == "Cancelled"
    if forgotten:
        world.traces.positions.clear()
    await delete(world)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", [(60, 100)] * 3)


async def test_after_an_expression_that_said_nothing_of_a_record_it_goes_on_with_another_on_error(world: World) -> None:
    value = {"cel": "value.amount > 100"}
    await leave_failed_replay(world, 60, 60, 60, select={"value": value}, validation=None)
    world.job.apply(uid="1", select={"value": {**value, "onError": "Exclude"}})
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", [(60, 100)] * 3)


@pytest.mark.parametrize("spec", [SKIPS, {}, {**SKIPS, "select": {"value": {"cel": "has(value.amount)"}}}])
async def test_what_an_earlier_release_had_begun_is_known_by_its_key(world: World, spec: dict[str, Any]) -> None:
    select = {"select": spec["select"]} if "select" in spec else {}
    before = await leave_failed_replay(world, 60, 100, 10, **select)
    entries = world.traces.entries[before]
    for state, entry in entries.items():
        entries[state] = replace(entry, likeness=None, lasting=None)
    world.job.apply(uid="1", **spec)
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", [(60, 100), (100, 100), (10, 100)])
    await delete(world)
    world.job.apply(uid="2", headers={"drop": ["trace"]}, **spec)
    await world.job.reconcile()
    assert world.job.phase == "Refused"


async def test_another_expression_waits_for_people_to_choose_and_both_ways_work(world: World) -> None:
    before, other = {"value": {"cel": "value.amount > 100"}}, {"value": {"cel": "has(value.amount)"}}
    await leave_failed_replay(world, 60, 60, 60, select=before, validation=None)
    world.job.apply(uid="1", select=other)
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert (
        "apply the earlier spec again to continue where it stopped, or start the range at the offsets where the "
        "earlier spec stopped" in message(world)
    )
    await delete(world)
    world.job.apply(uid="2", select=before)
    await world.job.reconcile()
    assert (world.job.phase, ranges(world)) == ("Running", WHOLE)
    assert [at.offset for at in world.traces.positions.values()] == [60, 60, 60]
    await delete(world)
    write_records(world, 60, topic="target")
    world.job.apply(uid="3", select=other, runId="whole", ordering="AcceptReordering")
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", WHOLE)
    (repeats,) = texts_of(world.job.status, WarningCode.REPEATS_POSSIBLE)
    assert repeats.startswith("ReplayJob ns/job copied 180 ")


async def test_a_larger_range_goes_on_behind_the_one_that_is_finished(world: World) -> None:
    world.job.apply(uid="0", source={"topic": "source", "range": {"to": {"offset": 40}}})
    await world.job.reconcile(2)
    world.traces.at(40, 40, 40)
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    await delete(world)
    world.job.apply(uid="1")
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", [(40, 100)] * 3)


async def test_a_spec_that_another_one_has_replaced_before_it_copied_anything_does_not_begin_after_it(
    world: World,
) -> None:
    await leave_failed_replay(world, 0, 0, 0, validation=None)
    world.job.apply(uid="1", select={"value": {"cel": "has(value.amount)"}})
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", WHOLE)
    await delete(world)
    world.job.apply(uid="2")
    await world.job.reconcile()
    assert (world.job.phase, world.job.workers()) == ("Cancelled", [])


async def test_what_had_only_been_planned_is_not_gone_on_with(world: World) -> None:
    world.job.apply(uid="0", **FAILS)
    await world.job.reconcile()
    await delete(world)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", WHOLE)


async def test_a_dry_run_shows_what_is_left_and_changes_nothing(world: World) -> None:
    before = await leave_failed_replay(world, 60, 100, 10)
    world.traces.did.clear()
    world.job.apply(uid="1", **SKIPS, dryRun=True)
    await world.job.reconcile()
    assert ranges(world) == [(60, 100), (100, 100), (10, 100)]
    assert world.traces.did == []
    world.job.apply(uid="2", **FAILS)
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert LedgerState.CANCELLED not in world.traces.entries[before]


async def test_the_plan_of_what_is_left_needs_an_approval_of_its_own(world: World) -> None:
    before = await leave_failed_replay(world, 60, 100, 10)
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.job.apply(uid="1", **SKIPS)
    world.job.record(requested_by="ann")
    world.traces.did.clear()
    await world.job.reconcile(2)
    assert (world.job.phase, world.traces.did) == ("AwaitingApproval", ["entered planned"])
    assert LedgerState.CANCELLED not in world.traces.entries[before]
    approval = {"user": "bob", "planHash": world.job.status["plan"]["hash"], "at": "2026-11-24T12:00:00Z"}
    world.job.record(approved_by=[approval])
    await world.job.reconcile()
    assert (world.job.phase, ranges(world)[0]) == ("Running", (60, 100))


async def test_what_a_lost_worker_copied_after_the_plan_was_made_is_not_copied_again(world: World) -> None:
    before = await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile()
    planned = world.job.status["plan"]["hash"]
    world.traces.positions_of(run_name(before))[TopicPartition("source", 0)] = CommittedPosition(offset=80)
    await world.job.reconcile()
    assert world.job.phase == "Planned"
    assert world.job.status["plan"]["hash"] != planned
    await world.job.reconcile()
    assert (world.job.phase, ranges(world)[0]) == ("Running", (80, 100))


async def test_dead_letters_are_sent_back_from_where_an_invalid_one_had_ended_it(world: World) -> None:
    redrive = {"format": "Sluice", "topics": [{"origin": "target"}]}
    asked = {"mode": "Redrive", "source": {"topic": "source"}, "redrive": redrive, "provenance": "Headers"}
    await leave_failed_replay(world, 60, 100, 10, **asked)
    world.job.apply(uid="1", **asked, **SKIPS)
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", [(60, 100), (100, 100), (10, 100)])


def within(**chosen: Any) -> dict[str, Any]:
    return {"source": {"topic": "source", "range": chosen}}


async def test_the_range_stays_frozen_though_nothing_of_it_was_copied(world: World) -> None:
    last_hour = within(**{"from": {"ago": "1h"}})
    write_records(world, 440)
    write_records(world, 60, world.now)
    await leave_failed_replay(world, 540, 540, 540, **last_hour)
    world.now += timedelta(hours=3)
    write_records(world, 120, world.now - timedelta(hours=2))
    write_records(world, 60, world.now)
    world.job.apply(uid="1", **last_hour, **SKIPS)
    await world.job.reconcile(2)
    assert (world.job.phase, ranges(world)) == ("Running", [(540, 600)] * 3)
    assert world.job.status["plan"]["fromTime"] == "2026-11-23T23:00:00Z"


@pytest.mark.parametrize("end", [0, 100])
async def test_another_judgement_copies_nothing_that_came_after_the_end(world: World, end: int) -> None:
    add_source(world, "source", end)
    world.job.apply(uid="0", **FAILS)
    await world.job.reconcile(2)
    world.traces.at(end, end, end)
    await world.job.reconcile()
    await delete(world)
    write_records(world, 100)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile(2)
    assert (world.job.phase, world.job.workers()) == ("AlreadyCompleted", [])


async def test_a_spec_that_a_narrower_one_has_replaced_names_what_is_missing(world: World) -> None:
    await leave_failed_replay(world, 60, 10, 60)
    world.job.apply(uid="1", **FAILS, **within(to={"offset": 80}))
    await world.job.reconcile(2)
    world.traces.at(80, 80, 80)
    await world.job.reconcile()
    await delete(world)
    world.job.apply(uid="2", **FAILS)
    await world.job.reconcile()
    assert world.job.phase == "Cancelled"
    assert (
        "the records at 60 offsets may be missing from the target: partition 0 from 80 to 100, partition 1 from 80 to "
        "100, partition 2 from 80 to 100. To copy them, delete this ReplayJob and apply it with only those partitions "
        "and offsets"
    ) in message(world)


async def test_offsets_that_another_selection_has_filtered_may_still_be_missing(world: World) -> None:
    rest = {"ordering": "AcceptReordering", "skipPresent": {"by": "Provenance"}}
    world.job.apply(uid="1", select={"keys": ["a"]})
    await world.job.reconcile(2)
    for number in range(3):
        world.traces.positions[TopicPartition("source", number)] = CommittedPosition(
            offset=100, counts=Counts(records=10, filtered=90)
        )
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    await delete(world)
    await leave_failed_replay(world, 0, 0, 0, **rest)
    await leave_failed_replay(world, 100, 100, 100, **rest, **within(**{"from": {"offset": 50}}))
    world.job.apply(uid="2", **FAILS, **rest)
    await world.job.reconcile()
    assert "the records at 150 offsets may be missing from the target: partition 0 from 0 to 50" in message(world)


async def test_a_spec_with_another_selection_is_not_named_as_the_way_to_complete_a_range(world: World) -> None:
    rest = {"ordering": "AcceptReordering", "skipPresent": {"by": "Provenance"}}
    await leave_failed_replay(world, 0, 0, 0, **rest)
    await leave_failed_replay(world, 0, 0, 0, **rest, select={"keys": ["a"]})
    world.job.apply(uid="2", **FAILS, **rest)
    await world.job.reconcile()
    assert "the records at 300 offsets may be missing from the target: partition 0 from 0 to 100" in message(world)


async def test_a_replay_does_not_go_on_behind_later_records_that_another_spec_has_copied_since(world: World) -> None:
    first_half = within(to={"offset": 50})
    await leave_failed_replay(world, 10, 50, 50, **first_half)
    await leave_failed_replay(world, 100, 100, 100, **within(**{"from": {"offset": 50}}))
    world.job.apply(uid="1", **FAILS, **first_half)
    await world.job.reconcile()
    assert (world.job.phase, world.job.workers()) == ("Refused", [])
    assert "already copied later records of partition 0, so" in message(world)
    await delete(world)
    world.job.apply(uid="2", **FAILS, **first_half, ordering="AcceptReordering")
    await world.job.reconcile()
    assert world.job.phase == "Running"
