"""A primary whose Archive lists its standbys, and entries in the agreement from others."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.doctor.object_advice import diagnose_object
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.kafka_types import AclBinding
from sluice.plan.standby.allowed_standbys import AgreementName, compute_proof
from sluice.plan.standby.handover import HandoverStage
from sluice.worker.archiver.assignment import WriterTopics
from tests.unit.engine.archive.archives import find_jobs, open_bucket, read_volume
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    REQUEST,
    WEST,
    cancel,
    change_handover,
    followed_primary,
    list_allowed,
    read_handover,
    read_message,
    run_for,
    run_until,
)
from tests.unit.engine.restore.restores import pass_time, restart_operator, story

OPEN = {"Read", "Write"}


async def read_name(world):
    return AgreementName((await open_bucket(world)).identity.archive_id, 1)


async def sign(world, stage, *, key=None, **fields):
    """A request as a standby writes it. With another ``key``, it is the best that the archive writer could write."""
    request = replace(REQUEST, **{"standby_id": WEST, "time_ms": world.context.archives.read_clock_ms(), **fields})
    key = key or await (await open_bucket(world)).keyrings.read_promotion_key()
    return replace(request, proof=compute_proof(key, await read_name(world), request, stage))


async def enter(world, stage, request):
    await change_handover(world, stage=stage, request=request, standby_ids={"west-id": WEST})


def read_warnings(world):
    return world.status(ARCHIVE)["handover"].get("warnings", [])


def list_findings(world):
    return {each.reason: each.what for each in diagnose_object(world.get(ARCHIVE), datetime.now(UTC))}


@story
async def test_a_primary_without_a_list_warns_once_with_the_line_to_add(world):
    async with followed_primary(world):
        await run_for(world, 3)
        [warning] = read_warnings(world)
        assert warning.endswith(f'add this line to the Archive\'s spec: standbys: ["{WEST}"]')
        assert world.find_events("Standby").count(warning) == 1
        assert list_findings(world)["StandbysNotListed"] == warning

        world.put_archive(standbys=[WEST])
        await run_for(world, 1)
        assert not read_warnings(world)
        assert (await read_handover(world)).primary.allowed_standbys == (WEST,)


@story
async def test_a_listed_standby_that_is_too_old_to_give_a_proof_closes_no_primary(world):
    async with followed_primary(world, standbys=[]):
        await change_handover(world, standby_ids={})
        old_id = (await read_name(world)).derive_standby_id("west-id")
        world.put_archive(standbys=[old_id])
        await run_for(world, 1)
        finding, report = list_findings(world)["StandbyNotAllowed"], (await read_handover(world)).primary
        assert "can't prove that it has the root key" in finding
        assert report.blockers == (finding,)

        await change_handover(world, stage=HandoverStage.PROMOTED, request=replace(REQUEST, standby_id=""))
        await run_for(world, 2)
        assert f"standby {old_id} has given no proof" in read_message(world)
        assert list_allowed(world) == OPEN


@story
@pytest.mark.parametrize("stage", [stage for stage in HandoverStage if stage is not HandoverStage.OPEN])
@pytest.mark.parametrize("flaw", ["unlisted", "writer's key", "no proof", "no request", "other approvers"])
async def test_no_entry_closes_the_primary_without_a_listed_standbys_proof(world, stage, flaw):
    async with followed_primary(world, standbys=[] if flaw == "unlisted" else [WEST]):
        [index_key] = (await (await open_bucket(world)).keyrings.index_keys()).values()
        request = await sign(world, stage, key=index_key if flaw == "writer's key" else None)
        flawed = {
            "no proof": replace(request, proof=""),
            "no request": None,
            "other approvers": replace(request, approvers=("eve",)),
        }
        world.kafka.journal.clear()
        await enter(world, stage, flawed.get(flaw, request))
        await run_for(world, 2)
        assert not [change for change in world.kafka.journal if change.kind == "acl"]
        await world.settle(CLUSTER)
        assert world.condition(CLUSTER) == ("True", "Ready")
        assert world.status(ARCHIVE)["writerSince"]


@story
async def test_the_archive_writer_does_not_get_the_promotion_key(world):
    async with followed_primary(world, standbys=[WEST]):
        key = await (await open_bucket(world)).keyrings.read_promotion_key()
        given = WriterTopics.from_bytes(read_volume(world, *find_jobs(world), "topics")["topics"])
        assert key
        assert key not in (*given.keys.values(), *given.index_keys.values())


@story
@pytest.mark.parametrize("stage", [HandoverStage.CLOSING, HandoverStage.PROMOTED])
async def test_the_request_of_an_earlier_switchover_closes_nothing(world, stage):
    async with followed_primary(world, standbys=[WEST]):
        request = await sign(world, HandoverStage.REQUESTED)
        await enter(world, HandoverStage.REQUESTED, request)
        await run_until(world, HandoverStage.CLOSED)
        await cancel(world)
        await run_for(world, 1)
        await pass_time(world, 601)
        await change_handover(world, stage=stage, request=request, cancelled="")
        await run_for(world, 2)
        assert list_allowed(world) == OPEN


@story
async def test_an_entry_cannot_make_the_primary_delete_other_acls(world):
    async with followed_primary(world, standbys=[]):
        allowed = AclBinding("Topic", "*", "Literal", "User:app", "*", "All", "Allow")
        assert allowed in world.acls
        await change_handover(world, denied=(allowed,))
        await run_for(world, 1)
        assert allowed in world.acls


@story
async def test_a_primary_closes_after_a_failover_once_the_standby_is_listed_and_then_remains_closed(world):
    async with followed_primary(world, standbys=[]):
        await enter(world, HandoverStage.PROMOTED, await sign(world, HandoverStage.PROMOTED))
        await run_for(world, 1)
        assert (
            f"remains open, because spec.standbys of the primary's Archive doesn't list the standby's id, {WEST}"
            in (read_message(world))
        )
        assert list_allowed(world) == OPEN

        world.put_archive(standbys=[WEST])
        await run_for(world, 1)
        assert DENY_WRITE in world.acls

        world.put_archive(standbys=["0123456789"])
        world.merge(ARCHIVE, {"status": None})
        await restart_operator(world)
        await run_for(world, 1)
        assert world.condition(ARCHIVE) == ("False", "Demoted")
        assert "Write" not in list_allowed(world)


@story
async def test_a_primary_gets_its_archive_back_from_an_unlisted_standby_by_following_its_messages(world):
    async with followed_primary(world, standbys=[]):
        await enter(world, HandoverStage.PROMOTED, await sign(world, HandoverStage.PROMOTED))
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "west-id", 1))
    await world.try_reconcile(ARCHIVE)
    assert "To keep this cluster as the primary instead, set spec.allowTakeoverFrom" in read_message(world)
    assert "spec.allowTakeoverFrom: west-id" in (await world.try_reconcile(ARCHIVE)).message

    await world.settle(world.put_archive(standbys=[], allowTakeoverFrom="west-id"))
    assert (world.status(ARCHIVE)["timeline"], world.status(ARCHIVE).get("handover")) == (3, None)
    assert list_allowed(world) == OPEN


@story
async def test_a_later_standby_does_not_find_the_report_from_before_the_list_was_set(world):
    async with followed_primary(world):
        await change_handover(world, standbys={})
        world.put_archive(standbys=[])
        await run_for(world, 1)
        assert (await read_handover(world)).primary is None

        await change_handover(world, standbys={"north-id": "kafka/north"})
        await run_for(world, 1)
        assert (await read_handover(world)).primary.allowed_standbys == ()
