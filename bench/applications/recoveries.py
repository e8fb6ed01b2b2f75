"""The manual's steps for Kafka itself in a switchover, a failover and a restore."""

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import yaml

from bench.applications.application import Application, Recovery
from bench.applications.results import RecoveryReports
from harness.integration.regions import Region, Regions, open_regions
from harness.integration.world import CLUSTER, Body
from harness.servers.object_store import S3Access
from sluice.api.objects import Key

StopClients = Callable[[], Awaitable[object]]


@asynccontextmanager
async def open_regions_for(
    applications: Sequence[Application], kubeconfig: Path, s3: S3Access, folder: Path, *, quick: bool
) -> AsyncIterator[Regions]:
    """A primary on which the applications' objects are ready. Each later region gets the same objects."""
    objects: list[Body] = []
    archive_topics: dict[str, Any] = {}
    for application in applications:
        objects += yaml.safe_load_all(application.manifests.read_text())
        archive_topics |= application.archive_topics
    for body in objects:
        if body["kind"] == "Topic":
            body["spec"]["replicas"] = 1  # a region has one broker
    opening = open_regions(kubeconfig, s3, folder, quick=quick, objects=objects, archive_topics=archive_topics)
    async with opening as regions:
        await wait_for_objects(regions)
        yield regions


async def wait_for_objects(regions: Regions) -> None:
    """Wait until the applications' Users and Topics are ready on the primary."""
    world = regions.primary.world
    waiting = [Key(body["kind"], world.namespace, body["metadata"]["name"]) for body in regions.objects]

    async def are_ready() -> bool:
        waiting[:] = [key for key in waiting if not _is_ready(await world.status(key))]
        return not waiting

    await regions.wait(are_ready, lambda: f"these objects are ready: {waiting}")


async def wait_until_protected(regions: Regions, recovery: Recovery) -> None:
    """Wait until the archive includes the topics that the applications have created, and a standby has filled them."""
    topics = await _list_topics(regions.primary)
    await regions.wait_for_restore_point(topics=topics)
    if recovery is Recovery.RESTORE:
        return

    async def are_created() -> bool:
        return topics <= await _list_topics(regions.standby)

    await regions.wait(are_created, "the standby has all topics")
    created_at = datetime.now(UTC)

    def is_possible(status: Body) -> bool:
        # The operator creates a topic before it writes the status, so an older status doesn't list the topic's fill.
        if "completeUntil" not in status or datetime.fromisoformat(status["completeUntil"]) < created_at:
            return False
        return not (status.get("filling") or status.get("switchoverBlockers") or status.get("failoverBlockers"))

    await regions.wait_for_standby(is_possible, "nothing blocks a promotion")


async def switch_over(regions: Regions, stop_clients: StopClients) -> RecoveryReports:
    """Switch over while the clients are running, and then stop them."""
    output = await regions.standby.run_command("standby", "switchover", CLUSTER)
    await regions.finish_promotion()
    await stop_clients()
    archive = await _list_archive_gaps(regions.standby)
    await regions.close(regions.primary)
    return await _collect_reports(regions.primary, archive, output)


async def fail_over(regions: Regions, stop_clients: StopClients) -> RecoveryReports:
    """Kill the primary's broker, writer and operator, and promote the standby."""
    await regions.primary.fail()
    await stop_clients()
    archive = await _list_archive_gaps(regions.primary)
    output = await regions.standby.run_command("standby", "failover", CLUSTER, "--reason", "benchmark")
    await regions.finish_promotion()
    return await _collect_reports(regions.primary, archive, output)


async def restore(regions: Regions, stop_clients: StopClients) -> RecoveryReports:
    """Kill the primary's broker, writer and operator, and restore its archive in a new region."""
    await regions.primary.fail()
    await stop_clients()
    archive = await _list_archive_gaps(regions.primary)
    await regions.close()
    region = await regions.start_region(restores=True)
    regions.primary = region
    confirmed: list[str] = []

    async def confirm_until_completed() -> bool:
        status = (await region.world.status(region.world.cluster)).get("restore", {})
        # A user would have to confirm missing records too. The round counts each confirmation as a gap.
        if entries := [entry for entry in status.get("missing", ()) if entry not in confirmed]:
            confirmed.extend(entries)
            await region.patch_cluster({"restoreFrom": {"allowMissing": confirmed}})
        return bool(status.get("phase") == "Completed")

    await regions.wait(confirm_until_completed, "the restore is completed")
    return await _collect_reports(region, archive, confirmed=confirmed)


RECOVERIES: Final[dict[Recovery, Callable[[Regions, StopClients], Awaitable[RecoveryReports]]]] = {
    Recovery.SWITCHOVER: switch_over,
    Recovery.FAILOVER: fail_over,
    Recovery.RESTORE: restore,
}


async def _collect_reports(
    region: Region, archive: Sequence[str], output: str = "", confirmed: Sequence[str] = ()
) -> RecoveryReports:
    status = (await region.world.status(region.world.cluster))["restore"]
    return RecoveryReports(
        archive=archive,
        messages=[status["message"], *status.get("warnings", ()), *output.splitlines()],
        incomplete=status.get("standby", {}).get("incomplete", []),
        confirmed=confirmed,
    )


async def _list_archive_gaps(region: Region) -> list[str]:
    """The gaps in the bucket. The Archive's ``WithoutGaps`` condition reports them too, but later than a round ends."""
    catalog = (await region.open_archive()).catalog
    await catalog.refresh()
    gaps: list[str] = []
    for topic in await catalog.topics():
        for partition, extent in (await catalog.extents(topic.topic_id)).items():
            gaps += [f"{gap.first} to {gap.end - 1} of {topic.name}-{partition}" for gap in extent.gaps]
    return gaps


async def _list_topics(region: Region) -> set[str]:
    return {name for name in await region.world.admin.describe_topics() if not name.startswith(("sluice-", "__"))}


def _is_ready(status: Body) -> bool:
    return any(one["type"] == "Ready" and one["status"] == "True" for one in status.get("conditions", ()))
