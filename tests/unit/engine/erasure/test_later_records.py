"""An erasure destroys no value that was written after its request, however long it has to wait."""

from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import commit, read_values
from harness.simulated_engine.world import CLUSTER
from sluice.engine.erasure import reconciler
from tests.unit.engine.archive.erasures import make_world
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    FOLLOWER,
    KEY,
    TOPIC,
    count_values,
    find_tombstones,
    list_certificates,
    make_filled_world,
    put_erasure,
    read_config,
    read_phase,
    run_round,
    run_to_end,
    write_record,
)

HOUR = timedelta(hours=1)


@pytest.fixture
async def world():
    return await make_filled_world()


def to_ms(time):
    return int(time.timestamp() * 1000)


def reject_tombstones(world, key):
    """The audit log accepts the erasure's start, and then the topic accepts nothing."""

    def reject_after_start():
        if "compaction" in world.status(key):
            world.kafka.refuses["Produce"] = "NOT_ENOUGH_REPLICAS"

    world.customers.effect = reject_after_start


def accept_tombstones(world):
    world.customers.effect = lambda: None
    world.kafka.refuses.clear()


async def test_a_value_from_the_wait_for_a_broker_remains_although_its_producers_clock_is_behind(world):
    world.kafka.stop_broker(FOLLOWER)
    await world.try_reconcile(key := put_erasure(world))
    world.now += 12 * HOUR
    offset = write_record(world, 0, KEY, b"new account", time_ms=to_ms(world.now - 48 * HOUR))
    world.kafka.start_broker(FOLLOWER)

    await run_to_end(world, key)

    assert world.condition(key) == ("False", "WrittenAgain")
    assert f"(partition 0, offset {offset})" in world.message(key)
    assert "Nothing was erased in Kafka" in world.message(key)
    assert [one["result"]["phase"] for one in list_certificates(world)] == ["WrittenAgain"]
    assert find_tombstones(world) == []
    assert read_config(world) == COMPACTED


async def test_a_value_from_an_outage_of_the_operator_is_recognized_by_its_timestamp(world):
    key = put_erasure(world)
    world.now += HOUR
    write_record(world, 0, KEY, b"new account")
    world.now += HOUR

    await run_to_end(world, key)

    assert read_phase(world, key) == "WrittenAgain"
    assert find_tombstones(world) == []


async def test_a_backdated_value_from_an_outage_is_recognized_by_a_record_before_it(world):
    key = put_erasure(world)
    world.now += HOUR
    write_record(world, 0, b"other")
    offset = write_record(world, 0, KEY, b"new account", time_ms=to_ms(world.now - 48 * HOUR))

    await run_to_end(world, key)

    assert read_phase(world, key) == "WrittenAgain"
    assert f"(partition 0, offset {offset})" in world.message(key)
    assert find_tombstones(world) == []


async def test_a_backdated_value_from_an_outage_is_recognized_by_a_transaction_marker_before_it(world):
    key = put_erasure(world)
    world.now += HOUR
    backdated_ms, transaction = to_ms(world.now - 48 * HOUR), world.kafka.begin("shop")
    write_record(world, 0, b"other", time_ms=backdated_ms, transaction=transaction)
    world.kafka.abort(transaction)
    write_record(world, 0, KEY, b"new account", time_ms=backdated_ms)

    await run_to_end(world, key)

    assert read_phase(world, key) == "WrittenAgain"
    assert find_tombstones(world) == []


async def test_other_records_from_an_outage_do_not_prevent_the_erasure_of_earlier_values(world):
    key = put_erasure(world)
    world.now += HOUR
    write_record(world, 0, b"other")

    await run_round(world, key)

    assert find_tombstones(world) == [0, 2]


async def test_a_prompt_search_ignores_the_clock_of_another_keys_producer(world):
    write_record(world, 0, b"other", time_ms=to_ms(world.now + timedelta(seconds=2)))
    write_record(world, 0, KEY)
    key = put_erasure(world)
    world.now += timedelta(seconds=3)

    await run_round(world, key)

    assert find_tombstones(world) == [0, 2]


@pytest.mark.parametrize(("ahead", "delay"), [(timedelta(seconds=5), timedelta(0)), (HOUR / 2, HOUR / 60)])
async def test_an_earlier_value_from_a_clock_that_is_ahead_does_not_prevent_the_erasure(world, ahead, delay):
    write_record(world, 0, KEY, time_ms=to_ms(world.now + ahead))
    key = put_erasure(world)
    world.now += delay

    await run_round(world, key)

    assert find_tombstones(world) == [0, 2]


async def test_an_erasure_that_only_reports_a_date_includes_later_values():
    world = await make_filled_world({"retention.ms": "86400000"})
    key = put_erasure(world)
    world.now += HOUR
    write_record(world, 1, KEY)

    await run_to_end(world, key)

    assert read_phase(world, key) == "Expiring"


async def test_a_value_from_the_wait_for_the_first_tombstones_remains(world):
    reject_tombstones(world, key := put_erasure(world))
    await world.try_reconcile(key)
    accept_tombstones(world)
    write_record(world, 0, KEY, b"new account")

    await run_to_end(world, key)

    assert read_phase(world, key) == "WrittenAgain"
    assert find_tombstones(world) == []
    assert read_config(world) == COMPACTED


async def test_the_check_before_the_tombstones_covers_what_arrives_while_it_reads(world, monkeypatch):
    reject_tombstones(world, key := put_erasure(world))
    await world.try_reconcile(key)
    accept_tombstones(world)
    for partition in (0, 2):
        write_record(world, partition, b"other")
    with monkeypatch.context() as patch:
        patch.setattr(reconciler, "READ_SECONDS", -1.0)
        await world.try_reconcile(key)
    write_record(world, 0, KEY, b"new account")

    await run_to_end(world, key)

    assert read_phase(world, key) == "WrittenAgain"
    assert find_tombstones(world) == []


@pytest.mark.parametrize(("written", "tombstones"), [(b"other", [0, 2]), (KEY, [])])
async def test_an_open_transaction_prevents_the_tombstones_only_if_it_has_the_key(world, written, tombstones):
    reject_tombstones(world, key := put_erasure(world))
    await world.try_reconcile(key)
    accept_tombstones(world)
    write_record(world, 0, written, transaction=world.kafka.begin("shop"))

    await world.try_reconcile(key)

    assert find_tombstones(world) == tombstones


async def test_a_second_erasure_removes_the_value_that_has_ended_the_first(world):
    first = put_erasure(world)
    world.now += HOUR
    write_record(world, 0, KEY, b"new account")
    await run_to_end(world, first)

    await run_to_end(world, second := put_erasure(world, "second"))

    assert read_phase(world, second) == "ValuesErased"
    assert count_values(world) == 0


async def test_a_later_value_that_only_the_archive_still_has_is_not_hidden():
    world = await make_world({"retention.ms": "3600000"}, in_kafka=False)
    world.merge(CLUSTER, {"spec": {"replayPolicy": {"approvals": 1}}})
    await world.settle(key := put_erasure(world))
    write_record(world, 0, KEY, b"new account")
    world.writer.append(world.live, 0, [(KEY, b"new account")])
    await commit(world)
    world.kafka.delete_records(TOPIC, 0, -1)
    world.merge(CLUSTER, {"spec": {"replayPolicy": None}})

    await run_to_end(world, key)

    assert await read_values(world, world.earlier) == [b"bob"]
    assert await read_values(world, world.live) == [b"new account"]
