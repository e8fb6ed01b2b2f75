"""Rewinds that are refused because they would do nothing, move a group twice, or skip records much later."""

from datetime import timedelta

import pytest

from harness.simulation.kafka import NewRecord
from sluice.api.objects import Key
from sluice.plan.times import format_time
from tests.unit.engine.replay.replays import JOB, put_object, write_records

LATEST = {"at": "Latest"}
SECOND = Key("ReplayJob", JOB.namespace, "another")


async def test_a_lagging_group_is_moved_back_only_where_it_has_passed_the_target(world):
    world.rewind.commit(60, 20, 40)

    await world.rewind.complete()

    assert world.rewind.list_offsets() == [40, 20, 40]


@pytest.mark.parametrize("has_members", [False, True])
async def test_a_skip_to_an_offset_without_its_direction_is_refused_before_the_consumers_stop(world, has_members):
    world.rewind.commit(39, 39, 39)
    if has_members:
        world.rewind.join()

    world.rewind.apply(wait=600)

    await world.job.reconcile_until("Refused")
    assert "set spec.rewind.onlyForward" in world.job.message()
    assert world.rewind.list_offsets() == [39, 39, 39]


async def test_the_refused_skip_to_an_offset_runs_with_the_advised_field(world):
    world.rewind.commit(39, 39, 39)
    world.rewind.apply()
    await world.job.reconcile_until("Refused")

    world.job.apply(uid="2", mode="Rewind", rewind={"group": "billing", "to": {"offset": 40}, "onlyForward": True})

    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]


async def test_passing_only_deleted_records_does_not_make_a_prevented_skip_a_success(world):
    world.rewind.commit(3, 39, 39)

    world.rewind.apply()

    await world.job.reconcile_until("Refused")
    assert "set spec.rewind.onlyForward" in world.job.message()


@pytest.mark.parametrize("has_later_record", [False, True])
@pytest.mark.parametrize(("committed", "phase"), [(101, "Completed"), (100, "Refused")])
async def test_a_group_that_is_behind_a_time_only_by_transaction_markers_has_reached_it(
    world, has_later_record, committed, phase
):
    kafka = world.kafka
    for end in (kafka.commit, kafka.abort):  # the record 100 is the only one that consumers get
        transaction = kafka.begin()
        kafka.produce("orders", 0, NewRecord(timestamp=kafka.now_ms()), transaction=transaction)
        end(transaction)
    world.rewind.commit(committed)
    world.now += timedelta(hours=1)
    if has_later_record:
        write_records(world, 1, world.now, topic="orders", partitions=[0])

    world.rewind.apply({"time": format_time(world.now - timedelta(minutes=10))})

    await world.job.reconcile_until(phase)
    assert world.rewind.list_offsets() == [committed, 100, 100]


async def test_a_stated_direction_that_prevents_every_move_is_a_success(world):
    world.rewind.commit(39, 39, 39)

    world.job.apply(mode="Rewind", rewind={"group": "billing", "to": {"offset": 40}, "onlyBack": True})

    await world.job.reconcile_until("Completed")
    assert "no offset of group billing was changed" in world.job.message()


async def test_latest_does_not_move_back_a_group_that_is_beyond_the_end(world):
    world.rewind.commit(150, 150, 150)

    world.rewind.apply(LATEST)

    await world.job.reconcile_until("Refused")
    assert "set spec.rewind.onlyBack" in world.job.message()


async def test_a_time_that_is_written_as_an_offset_skips_nothing(world):
    world.rewind.commit(20, 20, 20)
    skip = {"group": "billing", "to": {"offset": 1706745600000}, "onlyForward": True}

    world.job.apply(mode="Rewind", rewind=skip)

    await world.job.reconcile_until("Refused")
    assert "set spec.rewind.to.time to 2024-02-01T00:00:00Z" in world.job.message()


async def start_waiting_skip(world, **spec):
    world.rewind.commit(50, 50, 50)
    world.rewind.join()
    topics = [{"topic": "orders", "partitions": [0]}]
    rewind = {"group": "billing", "to": {"shift": 1}, "topics": topics, "waitForInactiveSeconds": 600}
    world.job.apply(mode="Rewind", rewind=rewind, **spec)
    await world.job.reconcile(2)


async def apply_second_skip(world, partitions):
    spec = world.get(JOB)["spec"] | {"dryRun": False}
    topics = [{"topic": "orders", "partitions": partitions}]
    put_object(world, SECOND, spec | {"rewind": spec["rewind"] | {"topics": topics}}, {}, uid="second")
    await world.try_reconcile(SECOND)


async def stop_consumers(world):
    world.rewind.leave()
    for _ in range(3):
        await world.try_reconcile(SECOND)
        await world.job.reconcile()


@pytest.mark.parametrize("partitions", [[0], [], [0, 1]])
async def test_a_second_rewind_of_a_partition_is_refused_while_one_waits(world, partitions):
    await start_waiting_skip(world)

    await apply_second_skip(world, partitions)

    assert "Rewind job is still waiting" in world.message(SECOND)
    await stop_consumers(world)
    assert world.rewind.list_offsets() == [51, 50, 50]


async def test_skips_in_different_partitions_share_one_stop(world):
    await start_waiting_skip(world)

    await apply_second_skip(world, [1])

    await stop_consumers(world)
    assert world.rewind.list_offsets() == [51, 51, 50]


async def test_a_dry_run_keeps_no_rewind_from_running(world):
    await start_waiting_skip(world, dryRun=True)

    await apply_second_skip(world, [0])

    await stop_consumers(world)
    assert world.rewind.list_offsets() == [51, 50, 50]


def apply_rewind(world, to, fields, **spec):
    world.job.apply(mode="Rewind", rewind={"group": "billing", "to": to, **fields}, **spec)


async def refuse_for_members(world, to, fields=None, **spec):
    world.rewind.commit(50, 50, 50)
    world.rewind.join()
    apply_rewind(world, to, fields or {}, **spec)
    await world.job.reconcile_until("Refused")
    world.rewind.leave()
    world.now += timedelta(days=3)
    write_records(world, 7, topic="orders")


@pytest.mark.parametrize(
    ("to", "fields", "spec"),
    [
        (LATEST, {}, {}),
        ({"shift": 1}, {}, {}),
        ({"offset": 60}, {"onlyForward": True}, {}),
        ({"time": "2099-01-01T00:00:00Z"}, {"onlyForward": True}, {}),
        ({"offset": 60}, {}, {"accept": ["RecordsSkipped"]}),
    ],
)
async def test_a_refused_skip_stays_refused_when_its_object_is_created_again(world, to, fields, spec):
    await refuse_for_members(world, to, fields, **spec)

    apply_rewind(world, to, fields, uid="2", **spec)

    await world.job.reconcile_until("Refused")
    assert "a Rewind with this name and spec was refused at" in world.job.message()
    assert "with another name or spec.runId" in world.job.message()
    assert world.rewind.moves == 0


async def test_a_move_back_in_the_place_of_a_refused_skip_is_told_to_take_another_name(world):
    await refuse_for_members(world, {"offset": 60}, {"onlyForward": True})

    world.rewind.apply({"offset": 60}, uid="2")

    await world.job.reconcile_until("Refused")
    assert "another name or spec.runId" in world.job.message()


@pytest.mark.parametrize(("to", "spec"), [({"shift": 1}, {"runId": "2"}), ({"shift": -1}, {})])
async def test_a_move_back_and_a_skip_with_another_run_id_can_be_tried_again(world, to, spec):
    await refuse_for_members(world, to)

    await world.rewind.complete(to=to, uid="2", **spec)

    assert world.rewind.list_offsets() == [50 + to["shift"]] * 3


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("wait", [0, 20])
async def test_the_refusal_explains_that_a_static_member_outlasts_its_consumer(world, protocol, wait):
    world.kafka.join("billing", "orders", "m1", type=protocol, instance_id="ledger-0")
    world.rewind.apply(wait=wait)
    await world.job.reconcile()

    world.now += timedelta(seconds=wait)

    await world.job.reconcile_until("Refused")
    assert "until its session times out, even after it has stopped" in world.job.message()
    assert "group.instance.id ledger-0" in world.job.message()
    assert "stop the consumers" not in world.job.message()
