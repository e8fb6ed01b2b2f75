"""A primary that reopens or closes although a step that its agreement doesn't depend on has failed."""

from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.bucket import make_root_key
from sluice.api.standby import CANCEL_SWITCHOVER, PromotionMode
from sluice.archive.format.chain import commit_name
from sluice.archive.repository import ArchiveRepository
from sluice.engine.archive import older_restore_points
from sluice.engine.archive.handover import steps
from sluice.kube.errors import KubeError
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.standby.handover import HandoverStage
from sluice.plan.standby.status import TAKEN_BACK
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    REQUEST,
    close,
    followed_primary,
    list_allowed,
    promote,
    read_message,
    request_switchover,
    run_for,
    stop,
)
from tests.unit.engine.restore.restores import pass_time, restart_operator, story

OPEN = {"Read", "Write"}
FAULTS = ("damaged commit", "lost commits", "damaged amendment", "invalid schedule", "failing step")


def list_objects(world, prefix):
    return sorted(name for name in world.bucket().objects if name.startswith(prefix))


async def fail_in_kubernetes(*_):
    raise KubeError(503, "ServiceUnavailable", "the API server isn't responding")


async def cause(world, monkeypatch, fault):
    bucket = world.bucket()
    match fault:
        case "damaged commit":
            bucket.damage(list_objects(world, "commits/")[-1])
        case "lost commits":
            first_lost = commit_name(world.status(ARCHIVE)["lastCommit"]["number"])
            for name in list_objects(world, "commits/"):
                if name >= first_lost:
                    bucket.lose(name)
        case "damaged amendment":
            bucket.damage(list_objects(world, "amendments/")[-1])
        case "invalid schedule":
            world.merge(ARCHIVE, {"spec": {"verify": {"schedule": "0 0 31 2 *"}}})
        case "failing step":
            monkeypatch.setattr(older_restore_points.OlderPointsStep, "__call__", fail_in_kubernetes)


async def open_agreements(world):
    return (await ArchiveRepository.open(world.bucket().open(), make_root_key(), refresh=False)).handovers


async def try_again(world, seconds=10):
    await pass_time(world, seconds)
    return await world.try_reconcile(ARCHIVE)


async def close_for(world, writer, seconds):
    await close(world, deadline_ms=world.context.archives.read_clock_ms() + seconds * 1000)
    await stop(writer)


def request_cancellation(world):
    world.merge(ARCHIVE, {"metadata": {"annotations": {CANCEL_SWITCHOVER: REQUEST.id}}})


@story
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("end", ["deadline", "annotation", "standby"])
async def test_a_closed_primary_reopens_and_still_reports_the_fault(world, monkeypatch, fault, restarts, end):
    async with followed_primary(world) as writer:
        await close_for(world, writer, 90)
        await cause(world, monkeypatch, fault)
        if restarts:
            await restart_operator(world)
        error = await try_again(world, 31)
        assert (list_allowed(world), error.retry_after) == (set(), 10)

        agreements = await open_agreements(world)
        if end == "annotation":
            request_cancellation(world)
        elif end == "standby":
            await agreements.write(1, (await agreements.read(1)).cancel())
        assert isinstance(await try_again(world, 60 if end == "deadline" else 1), Exception)
        handover = await agreements.read(1)
        assert (handover.cancelled, handover.denied, list_allowed(world)) == (REQUEST.id, (), OPEN)
        assert world.facts.count("PrimaryReopened") == 1
        await world.settle(CLUSTER)
        assert world.condition(CLUSTER) == ("True", "Ready")


@story
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("mode", PromotionMode)
async def test_a_primary_whose_standby_has_taken_over_is_closed_for_good(world, monkeypatch, fault, mode):
    async with followed_primary(world) as writer:
        if mode is PromotionMode.SWITCHOVER:
            await close_for(world, writer, 60)
        await stop(writer)
        await promote(world)
        await cause(world, monkeypatch, fault)
        await restart_operator(world)
        request_cancellation(world)
        await run_for(world, 120, step=60)
        assert "Write" not in list_allowed(world)
        assert world.condition(ARCHIVE) == ("False", "Demoted")
        assert "PrimaryReopened" not in world.facts


@story
async def test_stranded_records_are_counted_and_may_be_more_if_the_logs_cannot_be_compared(world, monkeypatch):
    async with followed_primary(world) as writer:
        await stop(writer)
        await promote(world)
        world.kafka.produce("orders", 1, b"stranded")
        await cause(world, monkeypatch, "damaged commit")
        await restart_operator(world)
        await run_for(world, 1)
        shown = world.status(ARCHIVE)["handover"]
        assert (shown["strandedOffsets"], shown["mayHaveMore"]) == (1, True)
        assert "the archive is damaged" in shown["message"]


@story
@pytest.mark.parametrize("last_kept", [HandoverStage.OPEN, HandoverStage.CLOSING, HandoverStage.CLOSED])
async def test_a_bucket_that_has_lost_the_takeover_with_its_newest_objects_reopens_nothing(
    world, monkeypatch, last_kept
):
    async with followed_primary(world) as writer:
        await close_for(world, writer, 60)
        await promote(world)
        if last_kept is HandoverStage.CLOSED:  # only the status then knows of the takeover
            await run_for(world, 1)
        while (await (await open_agreements(world)).read(1)).stage is not last_kept:
            world.bucket().lose(list_objects(world, "handovers/")[-1])
        await cause(world, monkeypatch, "lost commits")
        await restart_operator(world)
        before = list_objects(world, "handovers/"), world.status(ARCHIVE)["handover"]
        assert (await try_again(world, 60)).reason == "ArchiveDamaged"
        assert "Write" not in list_allowed(world)
        assert (list_objects(world, "handovers/"), world.status(ARCHIVE)["handover"]) == before

        world.delete(ARCHIVE)
        await try_again(world)
        assert "Write" not in list_allowed(world)
        assert list_objects(world, "handovers/") == before[0]


@story
async def test_a_primary_reopens_although_its_archive_has_lost_its_status_too(world, monkeypatch):
    async with followed_primary(world) as writer:
        await close_for(world, writer, 60)
        await cause(world, monkeypatch, "damaged commit")
        world.merge(ARCHIVE, {"status": None})
        await restart_operator(world)
        await try_again(world, 60)
        assert list_allowed(world) == OPEN


@story
async def test_deleting_a_damaged_archive_reopens_the_primary(world, monkeypatch):
    async with followed_primary(world) as writer:
        await close_for(world, writer, 600)
        await cause(world, monkeypatch, "damaged commit")
        await restart_operator(world)
        world.delete(ARCHIVE)
        await world.settle(ARCHIVE)
        assert (list_allowed(world), world.exists(ARCHIVE)) == (OPEN, False)


@story
async def test_the_status_confirms_that_a_waiting_request_was_cancelled(world, monkeypatch):
    async with followed_primary(world, standbys=[]) as writer:
        await request_switchover(world)
        await run_for(world, 1)
        assert "can't start yet" in read_message(world)
        await stop(writer)
        await cause(world, monkeypatch, "invalid schedule")
        request_cancellation(world)
        await try_again(world)
        assert "id" not in world.status(ARCHIVE)["handover"]


@story
@pytest.mark.parametrize("why", ["unlisted standby", "taken back", "restored since"])
async def test_damage_closes_no_cluster_that_would_otherwise_remain_open(world, monkeypatch, why):
    async with followed_primary(world, **({"standbys": []} if why == "unlisted standby" else {})) as writer:
        await stop(writer)
        await promote(world)
        agreements = await open_agreements(world)
        await (await open_bucket(world)).catalog.amend(NewTimeline(2, "west-id"))
        if why == "taken back":
            await agreements.write(1, (await agreements.read(1)).release(TAKEN_BACK))
        elif why == "restored since":
            restore = {"phase": "Completed", "archiveId": world.status(ARCHIVE)["archiveId"], "commit": 1000}
            world.merge(CLUSTER, {"status": {"restore": restore}})
        await cause(world, monkeypatch, "damaged commit")
        await restart_operator(world)
        assert (await try_again(world)).reason == "ArchiveDamaged"
        assert list_allowed(world) == OPEN


@story
async def test_a_second_archive_does_not_close_the_cluster_for_a_standby_that_the_first_rejects(world, monkeypatch):
    async with followed_primary(world, standbys=[]) as writer:
        await stop(writer)
        await promote(world)
        await cause(world, monkeypatch, "damaged commit")
        assert (await world.try_reconcile(world.put_archive("second"))).reason == "ArchiveDamaged"
        assert list_allowed(world) == OPEN


@story
async def test_an_archive_in_another_namespace_closes_nothing(world):
    async with followed_primary(world) as writer:
        await stop(writer)
        await promote(world)
        for name in ("bucket", "archive-root"):
            secret = world.kubernetes.peek("Secret", CLUSTER.namespace, name)
            world.kubernetes.put(secret | {"metadata": {"namespace": "ns", "name": name}})
        spec = world.get(ARCHIVE)["spec"] | {"clusterRef": {"namespace": CLUSTER.namespace, "name": CLUSTER.name}}
        world.delete(ARCHIVE, force=True)
        assert (await world.try_reconcile(world.put("Archive", "main", spec, namespace="ns"))).reason == "InvalidSpec"
        assert list_allowed(world) == OPEN


@story
async def test_a_previous_primary_is_closed_although_its_maintenance_job_cannot_be_deleted(world):
    async with followed_primary(world) as writer:
        await stop(writer)
        await promote(world)
        world.merge(ARCHIVE, {"status": {"rewriting": "erase"}})
        with patch.object(steps, "end_maintenance", fail_in_kubernetes):
            assert isinstance(await try_again(world), Exception)
        assert "Write" not in list_allowed(world)


@story
async def test_a_later_step_that_keeps_failing_does_not_delay_the_next_look_at_the_deadline(world):
    async with followed_primary(world) as writer:
        await close_for(world, writer, 60)
        with patch.object(steps, "close_primary", fail_in_kubernetes):
            assert (await try_again(world)).retry_after == 10
