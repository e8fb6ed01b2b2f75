"""A primary that knows only the entries of its standbys, and drops one that ``spec.standbys`` stops allowing."""

from dataclasses import replace

import pytest

from sluice.plan.erasure.standbys import list_standby_copies
from sluice.plan.standby.allowed_standbys import AgreementName
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    change_handover,
    followed_primary,
    read_handover,
    read_message,
    run_for,
    stop,
)
from tests.unit.engine.restore.restores import restart_operator, story

WEST, NORTH = "4e57635c7f", "0123456789"


async def join(world, kafka_id, standby_id):
    handover = (await read_handover(world)).with_standby(kafka_id, f"kafka/{kafka_id}", standby_id)
    await change_handover(world, standbys=handover.standbys, standby_ids=handover.standby_ids)
    await run_for(world, 1)


async def allow(world, *ids):
    world.put_archive(standbys=list(ids))
    await run_for(world, 1)


async def count_copies(world):
    return len(list_standby_copies(await read_handover(world), "orders"))


@story
@pytest.mark.parametrize("spec", [{}, {"standbys": [WEST]}], ids=["unset", "listed"])
async def test_the_last_standby_is_dropped_and_erasures_report_it_only_while_it_could_return(world, spec):
    async with followed_primary(world, **spec) as writer:
        await join(world, "west-id", WEST)
        assert f"state of standby kafka/west-id with id {WEST} is unknown" in read_message(world)
        await allow(world)
        assert "handover" not in world.status(ARCHIVE)
        assert sum(f"{WEST} was removed" in message for message in world.find_events("Standby")) == 1

        await stop(writer)
        await run_for(world, 590, step=590)
        assert ((await read_handover(world)).standbys, await count_copies(world)) == ({}, 1)
        await run_for(world, 10, step=10)
        assert await count_copies(world) == 0


@story
async def test_only_the_standby_whose_id_was_removed_is_dropped(world):
    async with followed_primary(world, standbys=[WEST, NORTH]):
        await join(world, "west-id", WEST)
        await join(world, "north-id", NORTH)
        await join(world, "rehearsal-id", "aaaaaaaaaa")
        await allow(world, NORTH)
        assert world.status(ARCHIVE)["handover"]["standbys"] == ["kafka/north-id", "kafka/rehearsal-id"]


@story
async def test_a_standby_that_was_never_allowed_is_dropped_as_the_status_advises(world):
    async with followed_primary(world, standbys=[]):
        await join(world, "west-id", WEST)
        assert "add it, and remove it a minute later" in read_message(world)
        await allow(world, WEST)
        await allow(world)
        assert (await read_handover(world)).standbys == {}


@story
@pytest.mark.parametrize("others", [(), (NORTH,)])
async def test_a_running_standby_adds_itself_again_and_then_remains(world, others):
    async with followed_primary(world, standbys=[WEST, *others]):
        await join(world, "west-id", WEST)
        for standby_id in others:
            await join(world, "north-id", standby_id)
        await allow(world, *others)
        assert await count_copies(world) == 1 + len(others)
        await join(world, "west-id", WEST)
        settled = await read_handover(world)
        await restart_operator(world)
        await run_for(world, 20, step=5)
        assert "west-id" in settled.standbys
        assert await read_handover(world) == settled


@story
async def test_a_write_of_release_0_4_is_no_change_of_the_list_and_its_standby_can_be_dropped(world):
    async with followed_primary(world, standbys=[]):
        report = (await read_handover(world)).primary
        old_report = replace(report, allowed_standbys=None, keeps_deadlines=False)
        await change_handover(world, primary=old_report, standby_ids={})
        await run_for(world, 2)
        assert list((await read_handover(world)).standbys) == ["west-id"]

        old_id = AgreementName((await open_bucket(world)).identity.archive_id, 1).derive_standby_id("west-id")
        assert old_id in read_message(world)
        await allow(world, old_id)
        await allow(world)
        assert (await read_handover(world)).standbys == {}
