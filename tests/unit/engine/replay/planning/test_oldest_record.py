"""The age of the oldest record is its own, also where Kafka's lookup finds a transaction marker or nothing."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import NOW, World
from harness.simulation.kafka import NewRecord
from sluice.kafka.retention import read_retention_inventory
from sluice.plan.times import format_time
from sluice.plan.warnings.warning_codes import WarningCode
from tests.unit.engine.replay.replays import make_replay_world

DAY_MS = 86_400_000


def days_ago(days: int) -> int:
    return int(NOW.timestamp() * 1000) - days * DAY_MS


def make_history(monkeypatch: pytest.MonkeyPatch, *, in_transactions: bool) -> World:
    """Topic ``history`` has five batches with a record for each of 50 days, from 300 days ago on."""
    world = make_replay_world(monkeypatch)
    kafka = world.kafka
    kafka.rolls_every_batch = False
    kafka.create_topic("history", 1, {"retention.ms": -1})
    kafka.create_topic("week", 1, {"retention.ms": 7 * DAY_MS})
    for first in (300, 250, 200, 150, 100):
        records = [NewRecord(b"k", b"{}", (), days_ago(first - day)) for day in range(50)]
        transaction = kafka.begin("backfill") if in_transactions else None
        kafka.produce("history", 0, *records, transaction=transaction)
        if transaction:
            kafka.commit(transaction)
    return world


def delete_past_first_segment(world: World) -> None:
    """Until Kafka's next retention check, its lookup searches only the deleted segment."""
    world.kafka.find_partition("history", 0).segment_starts = [0, 100, 200]
    world.kafka.delete_records("history", 0, 150)


async def plan_copy(world: World, **source: Any) -> dict[str, Any]:
    world.job.apply(source={"topic": "history", **source}, target={"topic": "week"}, dryRun=True)
    await world.job.reconcile(2)
    return world.job.status["plan"]


@pytest.mark.parametrize(("days", "is_warned"), [(150, True), (120, True), (3, False)])
async def test_a_copy_has_the_same_warnings_whether_or_not_its_source_was_written_in_transactions(
    monkeypatch: pytest.MonkeyPatch, days: int, is_warned: bool
) -> None:
    warnings = []
    for in_transactions in (False, True):
        world = make_history(monkeypatch, in_transactions=in_transactions)
        world.kafka.produce("history", 0, NewRecord(timestamp=days_ago(3)))
        plan = await plan_copy(world, range={"from": {"time": format_time(NOW - timedelta(days=days))}})
        assert (WarningCode.SHORT_RETENTION in plan.get("warningCodes", ())) == is_warned
        warnings.append(plan.get("warnings"))
    assert warnings[0] == warnings[1]


async def test_a_copy_is_warned_when_the_lookup_misses_the_remaining_records(monkeypatch: pytest.MonkeyPatch) -> None:
    world = make_history(monkeypatch, in_transactions=False)
    delete_past_first_segment(world)
    assert WarningCode.SHORT_RETENTION in (await plan_copy(world))["warningCodes"]


async def read_oldest_time(world: World) -> int | None:
    admin = await world.admin()
    inventory = await read_retention_inventory(admin, lambda _topic, config: config)
    return inventory.retention.topics["history"].oldest_ms


@pytest.mark.parametrize(("first_offset", "days"), [(0, 300), (20, 280), (50, 250), (254, None)])
async def test_the_retention_report_takes_no_marker_for_the_oldest_record(
    monkeypatch: pytest.MonkeyPatch, first_offset: int, days: int | None
) -> None:
    world = make_history(monkeypatch, in_transactions=True)
    world.kafka.delete_records("history", 0, first_offset)
    assert await read_oldest_time(world) == (days and days_ago(days))


async def test_the_retention_report_has_the_records_that_the_lookup_misses(monkeypatch: pytest.MonkeyPatch) -> None:
    world = make_history(monkeypatch, in_transactions=False)
    delete_past_first_segment(world)
    assert await read_oldest_time(world) == days_ago(150)
