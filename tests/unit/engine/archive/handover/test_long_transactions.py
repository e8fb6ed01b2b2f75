"""A primary reports the long transactions that a switchover would abort, and those that it has aborted."""

from contextlib import suppress

import pytest

from harness.simulated_engine.world import SLUICE, KilledError
from sluice.plan.standby.handover import HandoverStage
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    cancel,
    close,
    followed_primary,
    read_handover,
    request_switchover,
    run_for,
    run_until,
)
from tests.unit.engine.restore.restores import restart_operator, story


def begin(world, name, timeout_ms=600_000):
    transaction = world.kafka.begin(name, timeout_ms=timeout_ms)
    world.kafka.produce("orders", 2, b"open", transaction=transaction)
    return transaction


@story
async def test_a_flink_job_is_reported_once_for_all_its_transactions_and_until_it_stops(world):
    async with followed_primary(world):
        assert (await read_handover(world)).primary.long_transactions == ()
        usual = begin(world, "usual", 60_000)
        flink = begin(world, "totals-0-1")
        await run_for(world, 10, step=10)
        first = await read_handover(world)
        assert (first.primary.long_transactions, first.primary.blockers) == (("totals-*",), ())
        world.kafka.commit(usual)
        for checkpoint in (2, 3):
            world.kafka.commit(flink)
            await restart_operator(world)
            await run_for(world, 20, step=10)
            flink = begin(world, f"totals-0-{checkpoint}")
            await run_for(world, 20, step=10)
        assert await read_handover(world) == first
        world.kafka.commit(flink)
        await run_for(world, 80, step=20)
        assert (await read_handover(world)).primary.long_transactions == ()


@story
async def test_a_switchover_lists_what_it_has_aborted_and_the_next_one_starts_again(world):
    async with followed_primary(world):
        begin(world, "app", 60_000)
        begin(world, "totals-0-7")
        assert (await close(world)).primary.aborted_transactions == ("totals-0-7", "app")
        await cancel(world)
        await run_for(world, 30, step=10)
        assert (await close(world, id="second")).primary.aborted_transactions == ()


@story
async def test_an_operator_that_dies_just_after_the_abort_still_lists_the_transaction(world):
    async with followed_primary(world):
        flink = begin(world, "totals-0-7")
        await request_switchover(world)
        await run_for(world, 1)
        while flink.open:
            world.lives = 1
            with suppress(KilledError):
                await run_for(world, 1)
        world.lives = None
        await restart_operator(world)
        assert (await run_until(world, HandoverStage.CLOSED)).primary.aborted_transactions == ("totals-0-7",)


@story
@pytest.mark.parametrize("cause", ["permission", "request"])
async def test_transactions_that_sluice_cannot_see_are_unknown_and_block_nothing(world, cause):
    if cause == "request":
        world.kafka.unsupported = {"ListTransactions"}
    else:
        world.kafka.add_acl(SLUICE, "Describe", "TransactionalId", "*", permission="Deny")
    async with followed_primary(world):
        report = (await read_handover(world)).primary
        assert (report.long_transactions, report.blockers) == (None, ())
        assert world.condition(ARCHIVE) == ("True", "Ready")
        assert (await close(world)).primary.aborted_transactions is None


@story
async def test_a_transaction_that_sluice_may_not_abort_is_not_listed_as_aborted(world):
    world.kafka.add_acl(SLUICE, "Write", "TransactionalId", "slow", permission="Deny")
    async with followed_primary(world):
        slow = begin(world, "slow")
        await request_switchover(world)
        await run_for(world, 10, step=5)
        world.kafka.commit(slow)
        assert (await run_until(world, HandoverStage.CLOSED)).primary.aborted_transactions is None
