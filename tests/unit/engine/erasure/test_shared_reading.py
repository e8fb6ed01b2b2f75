"""Erasures of one topic that wait together read it together, and each proves what it would prove alone."""

from collections import Counter

import pytest

from sluice.engine.erasure import reconciler, search_and_tombstones, shared_key_searches
from tests.unit.engine.erasure.erasures import (
    FOLLOWER,
    REPLICAS,
    count_values,
    list_records,
    make_erasure_world,
    put_erasure,
    read_phase,
    reconcile_topic,
    resume_compaction,
    run_round,
    run_to_end,
    stop_compaction,
    write_record,
)

KEYS = [b"customer %d" % number for number in range(4)]


async def make_world():
    """Partition 0 has each key at its beginning and its end, and large records of other keys in between."""
    world = make_erasure_world()
    await reconcile_topic(world)
    for key in KEYS:
        write_record(world, 0, key)
    for number in range(8):
        write_record(world, 0, b"other %d" % number, b"x" * 10_000)
    for key in KEYS:
        write_record(world, 0, key)
    return world


def put_erasures(world, keys):
    return [put_erasure(world, f"request-{KEYS.index(key)}", key) for key in keys]


def count_readings(world):
    """How many times the large records were read, in readings of one replica."""
    return world.customers.fetched_bytes / 80_000


def list_found(world, erasure):
    return [(one["records"], one["first"], one["last"]) for one in world.status(erasure)["plan"]["partitions"]]


@pytest.fixture
def slow_reading(monkeypatch):
    """Each reconciliation fetches one large record."""
    monkeypatch.setattr(reconciler, "READ_SECONDS", -1.0)
    monkeypatch.setattr(search_and_tombstones, "_FETCH_BYTES", 11_000)


@pytest.mark.parametrize("count", [1, 4])
async def test_each_replica_is_read_once_for_the_search_and_once_for_the_proof(count):
    world = await make_world()
    erasures = put_erasures(world, KEYS[:count])
    world.customers.cleans = False  # until all wait for the same compaction
    await run_to_end(world, *erasures, rounds=6)
    assert len(REPLICAS) <= count_readings(world) < 1.1 * len(REPLICAS)
    world.customers.cleans = True
    await run_to_end(world, *erasures)
    assert [read_phase(world, one) for one in erasures] == ["ValuesErased"] * count
    assert [list_found(world, one) for one in erasures] == [[(2, n, n + 12)] for n in range(count)]
    assert [count_values(world, key) for key in KEYS[:count]] == [0] * count
    assert 2 * len(REPLICAS) <= count_readings(world) < 2.2 * len(REPLICAS)


@pytest.mark.usefixtures("slow_reading")
async def test_those_that_come_later_read_only_the_replica_that_they_have_missed():
    world = await make_world()
    erasures = put_erasures(world, KEYS[:1])
    await run_to_end(world, *erasures, rounds=4)
    erasures += put_erasures(world, KEYS[1:])
    for _ in range(40):
        if searching := [one for one in erasures if "plan" not in world.status(one)]:
            await run_round(world, *searching)
    assert [list_found(world, one) for one in erasures] == [[(2, n, n + 12)] for n in range(4)]
    assert count_readings(world) < len(REPLICAS) + 1.5


@pytest.mark.usefixtures("slow_reading")
async def test_the_others_go_on_when_the_one_that_reads_is_no_longer_reconciled(monkeypatch):
    world = await make_world()
    paused, other = put_erasures(world, KEYS[:2])
    await run_to_end(world, paused, rounds=4)
    fetches = world.customers.fetches
    await run_to_end(world, other, rounds=3)
    assert world.customers.fetches == fetches
    monkeypatch.setattr(shared_key_searches, "LEAD_SECONDS", 0.0)
    await run_to_end(world, other, rounds=30)
    assert list_found(world, other) == [(2, 1, 13)]


async def test_a_replica_that_is_not_compacted_holds_back_every_proof():
    world = await make_world()
    stop_compaction(world, FOLLOWER)
    erasures = put_erasures(world, KEYS)
    await run_to_end(world, *erasures)
    assert Counter(one.key for one in list_records(world, 0, FOLLOWER) if one.value)[KEYS[3]] == 2
    assert {read_phase(world, one) for one in erasures} == {"Compacting"}
    resume_compaction(world, FOLLOWER)
    await run_to_end(world, *erasures)
    assert {read_phase(world, one) for one in erasures} == {"ValuesErased"}


@pytest.mark.usefixtures("slow_reading")
async def test_a_search_begins_again_when_its_key_is_changed():
    world = await make_world()
    (erasure,) = put_erasures(world, KEYS[:1])
    await run_to_end(world, erasure, rounds=4)
    put_erasure(world, erasure.name, KEYS[2])
    for _ in range(30):
        if "plan" not in world.status(erasure):
            await run_round(world, erasure)
    assert list_found(world, erasure) == [(2, 2, 14)]
