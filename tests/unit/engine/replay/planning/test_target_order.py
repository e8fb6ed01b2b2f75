"""With ``ordering: Refuse``, a Copy never puts old values after newer ones."""

import asyncio
from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW
from harness.simulation.kafka import NewRecord
from sluice.engine.replay.identity import run_name_of
from sluice.engine.replay.planning import range_samples
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition
from tests.unit.engine.replay.planning.failed_replays import SAID, delete, leave_failed_replay
from tests.unit.engine.replay.planning.table_parts import HOURS, add_table, apply_part, hours_ago
from tests.unit.engine.replay.replays import (
    LOGIN,
    deny_operator,
    put_cluster,
    put_topic,
    write_records,
)


async def finish(world, job, part):
    """Do what the worker of a running job does, and let the job complete."""
    run = run_name_of(world.resource(job.key))
    transaction = world.kafka.begin(f"{run}-0")
    record = NewRecord(b"k", b"{}", (), hours_ago(HOURS[part][0] - 1).timestamp() * 1000)
    world.kafka.produce("copy", 0, record, transaction=transaction)
    world.kafka.commit(transaction)
    end = job.status["plan"]["partitions"][0]["end"]
    world.traces.positions_of(run)[TopicPartition("table", 0)] = CommittedPosition(offset=end, counts=Counts(records=1))
    await job.reconcile_until("Completed")


async def copy_part(world, part, name=None, **spec):
    job = apply_part(world, part, name, **spec)
    await job.reconcile_until("Running")
    await finish(world, job, part)
    return job


@pytest.mark.parametrize(("hours", "phase"), [(1, "Refused"), (30, "Planned")])
async def test_a_producer_that_has_paused_matters_if_its_records_are_newer_than_the_copies(world, hours, phase):
    write_records(world, 1, hours_ago(hours), "target", [1])
    world.job.apply()

    await world.job.reconcile()

    assert world.job.phase == phase
    assert ("topic target has newer records" in world.job.message()) == (phase == "Refused")


async def test_a_newer_record_is_found_behind_which_a_backfill_has_written_older_ones(world):
    for hours in (1, 40):
        write_records(world, 1, hours_ago(hours), "target", [0])
    world.job.apply()

    await world.job.reconcile()

    assert world.job.phase == "Refused"


async def test_a_newer_record_in_a_partition_that_receives_nothing_does_not_matter(world):
    write_records(world, 1, hours_ago(1), "target", [1])
    world.job.apply(source={"topic": "source", "range": {"partitions": [0]}})

    await world.job.reconcile()

    assert world.job.phase == "Planned"


@pytest.mark.parametrize("config", [{}, {"cleanup.policy": "compact"}])
@pytest.mark.parametrize("name", [None, "job"])
async def test_a_table_is_copied_in_parts_under_one_name_or_two(world, config, name):
    add_table(world, **config)
    await copy_part(world, "early", name)
    if name:
        await delete(world)

    late = await copy_part(world, "late", name)

    assert late.phase == "Completed"


async def test_a_compacted_target_with_a_record_of_another_producer_is_refused(world):
    add_table(world, **{"cleanup.policy": "compact"})
    await copy_part(world, "early")
    write_records(world, 1, hours_ago(30), "copy", [0])
    world.now += timedelta(minutes=10)
    late = apply_part(world, "late")

    await late.reconcile()

    assert late.phase == "Refused"
    assert "topic copy is compacted" in late.message()


@pytest.mark.parametrize("config", [{}, {"cleanup.policy": "compact"}])
@pytest.mark.parametrize(("most", "phase"), [(100, "Planned"), (5, "Refused")])
async def test_newer_records_of_other_keys_do_not_matter_if_all_keys_can_be_read(
    world, monkeypatch, config, most, phase
):
    monkeypatch.setattr(range_samples, "_MOST_WHOLE", most)
    add_table(world, **config)
    write_records(world, [(b"other", b"{}")], hours_ago(1), "copy", [0])
    early = apply_part(world, "early")

    await early.reconcile()

    assert early.phase == phase


async def test_records_without_keys_do_not_follow_newer_ones_without_keys(world):
    add_table(world)
    write_records(world, [(None, b"{}")], hours_ago(7), "table", [0])
    write_records(world, [(None, b"{}")], hours_ago(1), "copy", [0])
    early = apply_part(world, "early")

    await early.reconcile()

    assert early.phase == "Refused"


async def test_one_customer_after_another_is_copied_to_a_compacted_target(world):
    add_table(world, **{"cleanup.policy": "compact"})
    await copy_part(world, "early", "first", select={"key": {"exact": ["k"]}})
    second = apply_part(world, "early", "second", select={"key": {"exact": ["other"]}})

    await second.reconcile(2)

    assert second.phase == "Running"


@pytest.mark.parametrize(("offset", "phase"), [(10, "Running"), (9, "Refused")])
async def test_a_range_by_offsets_may_follow_one_by_time_that_has_read_its_offsets(world, offset, phase):
    add_table(world)
    await copy_part(world, "early", read_to_end=True)
    world.now += timedelta(minutes=1)
    world.job.apply(source={"topic": "table", "range": {"from": {"offset": offset}}}, target={"topic": "copy"})

    await world.job.reconcile(2)

    assert world.job.phase == phase


async def test_of_two_filters_that_may_overlap_the_second_waits_for_the_copies_of_the_first(world):
    add_table(world)
    first = apply_part(world, "early", "first", select={"key": {"exact": ["k"]}})
    second = apply_part(world, "early", "second", select={"value": {"cel": "size(value) == 0"}})
    await first.reconcile()
    await second.reconcile()

    waiting, _ = await asyncio.gather(second.expect_error(), first.reconcile())
    await finish(world, first, "early")
    await second.reconcile()

    assert "ReplayJob ns/first has yet to copy" in waiting.message
    assert second.phase == "Refused"
    assert "[CopiedBefore]" in second.message()


async def test_an_earlier_part_is_refused_after_another_replay_has_copied_a_later_one(world):
    add_table(world)
    await copy_part(world, "late")
    early = apply_part(world, "early")

    await early.reconcile()

    assert early.phase == "Refused"
    assert "ReplayJob ns/late copies or has copied later records" in early.message()


@pytest.mark.parametrize(("keys", "phase"), [(["k", "other"], "Refused"), (["other"], "Planned")])
@pytest.mark.parametrize("is_deleted", [False, True])
async def test_an_earlier_part_of_another_filter_is_refused_only_if_both_share_a_key(world, keys, phase, is_deleted):
    add_table(world)
    await copy_part(world, "late", "job", select={"key": {"exact": ["k"]}})
    if is_deleted:
        await delete(world)
    early = apply_part(world, "early", select={"key": {"exact": keys}})

    await early.reconcile()

    assert early.phase == phase


async def test_a_refusal_names_the_acl_that_would_show_who_wrote_the_newer_records(world):
    write_records(world, 1, hours_ago(1), "target", [1])
    put_cluster(world, LOGIN)
    deny_operator(world, "Read", "Topic", "target")
    world.job.apply()

    await world.job.reconcile()

    assert world.job.phase == "Refused"
    assert "the Read ACL on that topic" in world.job.message()


async def test_a_copy_by_key_is_not_advised_to_use_an_ordering_that_it_cannot_have(world):
    write_records(world, 1, hours_ago(1), "target", [1])
    world.job.apply(target={"topic": "target", "partitioning": "ByKey"})

    await world.job.reconcile()

    assert "AcceptReordering" in world.job.message()
    assert "SkipSuperseded" not in world.job.message()


async def test_of_two_parts_that_are_applied_together_the_later_one_waits(world):
    add_table(world)
    late, early = apply_part(world, "late"), apply_part(world, "early")
    await late.reconcile()
    await early.reconcile()

    waiting, _ = await asyncio.gather(late.expect_error(), early.reconcile())

    assert "ReplayJob ns/early has yet to copy earlier records" in waiting.message
    assert early.phase == "Running"

    await finish(world, early, "early")
    await late.reconcile_until("Running")


async def test_an_earlier_part_is_refused_while_a_later_one_is_running(world):
    add_table(world)
    await apply_part(world, "late").reconcile_until("Running")
    early = apply_part(world, "early")

    await early.reconcile()

    assert early.phase == "Refused"


async def test_a_failed_replay_does_not_continue_after_a_producer_has_written_newer_records(world):
    put_topic(world, schema=SAID)
    await leave_failed_replay(world, 50, 50, 50)
    write_records(world, 1, NOW, "target")
    world.now += timedelta(hours=1)
    world.job.apply(validation={})

    await world.job.reconcile()

    assert world.job.phase == "Refused"
    assert "can't continue: topic target has newer records" in world.job.message()

    world.job.apply(uid="2", validation={}, ordering="AcceptReordering")
    await world.job.reconcile_until("Running")
