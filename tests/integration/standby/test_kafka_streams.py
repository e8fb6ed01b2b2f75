"""A real Kafka Streams application with exactly-once processing, before and after a switchover under load.

It uses the classic group protocol on the first primary, and the streams protocol on the second.
"""

import asyncio
import uuid
from dataclasses import dataclass

import pytest
import pytest_asyncio

from bench.applications.application import Recovery
from bench.applications.click_producer import CLICKS
from bench.applications.recoveries import open_regions_for, switch_over, wait_for_objects, wait_until_protected
from bench.applications.results import count_gaps
from bench.applications.streams import BY_TEAM, DEAD_LETTERS, NOT_A_CLICK, KafkaStreams
from harness.integration.regions import Regions
from harness.integration.world import CLUSTER
from harness.scenarios import kafka as clients
from sluice.api.base import API_VERSION
from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.journal.group_snapshots import TOPIC as SNAPSHOTS

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(900)]

REPARTITION = f"{BY_TEAM}-by-team-repartition"
GROUP = {"topics": [CLICKS], "deadLetters": {"topic": DEAD_LETTERS, "format": "Streams", "maxRecords": 2}}


@dataclass
class RunningStreams:
    regions: Regions
    application: KafkaStreams


async def wait_for_saved_offsets(regions):
    """The first snapshot of a group's offsets creates a topic, which the standby has to fill before a switchover."""
    await regions.primary.world.apply("ConsumerGroup", BY_TEAM, GROUP)

    async def has_topic():
        return SNAPSHOTS in await regions.standby.world.admin.describe_topics()

    await regions.wait(has_topic, f"the standby has {SNAPSHOTS}")


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def scene(kubeconfig, s3, tmp_path_factory):
    application = KafkaStreams(tmp_path_factory.mktemp("streams"), ids=(BY_TEAM,))
    async with open_regions_for(
        [application], kubeconfig, s3, tmp_path_factory.mktemp("regions"), quick=True
    ) as regions:
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(application.start(regions.primary))
                group.create_task(regions.start_standby())
            await wait_for_saved_offsets(regions)
            await wait_until_protected(regions, Recovery.SWITCHOVER)
            yield RunningStreams(regions, application)
        finally:
            await application.close()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def switchover(scene):
    """Sluice's reports about the switchover, after which the application runs on the new primary."""
    scene.application.check_running()
    reports = await switch_over(scene.regions, scene.application.stop)
    await wait_for_objects(scene.regions)
    scene.application.protocol = "streams"
    await scene.application.resume(scene.regions.primary, Recovery.SWITCHOVER)
    return reports


async def check_member_and_lag(regions, protocol):
    world = regions.primary.world
    group = await world.apply("ConsumerGroup", BY_TEAM, GROUP)
    expected = {
        "protocol": protocol,
        "members": [{CLICKS: "0-1", REPARTITION: "0-1"}],
        "lag": {(topic, partition) for topic in (CLICKS, REPARTITION) for partition in (0, 1)},
    }
    found = {}

    async def is_reported():
        request = {"metadata": {"annotations": {REPORT_ANNOTATION: uuid.uuid4().hex}}}
        await world.as_user.patch(API_VERSION, group.kind, group.namespace, group.name, request)
        status = await world.status(group)
        membership = status.get("membership", {})
        rows = status.get("lagReport", {}).get("partitions", ())
        found["protocol"] = membership.get("protocol")
        found["members"] = [member.get("partitions") for member in membership.get("members", ())]
        found["lag"] = {(row["topic"], row["partition"]) for row in rows if "records" in row}
        return found == expected

    await regions.wait(is_reported, lambda: f"{expected} instead of {found}")


async def test_a_classic_group_has_its_member_and_the_lag_of_its_repartition_topic(scene):
    await check_member_and_lag(scene.regions, "classic")


async def test_the_standby_lists_the_application_and_does_not_warn_of_its_short_transactions(scene):
    standby = scene.regions.standby

    async def is_listed():
        steps = (await standby.world.status(standby.world.cluster))["restore"].get("applications", ())
        return [step.get("names") for step in steps if step["type"] == "KafkaStreams"] == [[BY_TEAM]]

    await scene.regions.wait(is_listed, "the standby lists the application")
    assert not (await standby.read_standby()).get("longTransactions")
    assert BY_TEAM in await standby.run_command("standby", "show", CLUSTER)


async def test_after_a_switchover_all_totals_are_exact_and_no_final_result_is_repeated(scene, switchover):
    comparison = await scene.application.compare(scene.regions.primary)
    assert comparison.wrong == 0, comparison.details


async def test_a_switchover_lists_the_application_and_reports_no_purged_records_as_gaps(switchover):
    assert any(BY_TEAM in message for message in switchover.messages)
    assert count_gaps(switchover) == 0, switchover


@pytest.mark.usefixtures("switchover")
async def test_a_streams_group_has_its_member_and_the_lag_of_its_repartition_topic(scene):
    await check_member_and_lag(scene.regions, "streams")


@pytest.mark.usefixtures("switchover")
async def test_dead_letters_are_counted_read_and_sent_back_once(scene):
    regions = scene.regions
    region = regions.primary
    group = await region.world.apply("ConsumerGroup", BY_TEAM, GROUP)
    keys = [b"7", b"8", b"9"]
    await asyncio.to_thread(
        clients.produce, region.super_user, CLICKS, [clients.Write(key, NOT_A_CLICK) for key in keys]
    )

    async def are_reported():
        reasons = (await region.world.status(group)).get("deadLetters", {}).get("reasons")
        return len(await region.read(DEAD_LETTERS)) == len(keys) and reasons

    assert await regions.wait(are_reported, "the dead letters are reported") == ["java.lang.NumberFormatException"]
    # The Redrive's records would fail again, and become further dead letters while it runs.
    await scene.application.stop()

    async def are_too_many():
        return await region.world.condition(group, "DeadLettersWithinLimit") == ("False", "TooManyDeadLetters")

    await regions.wait(are_too_many, "the dead letters exceed their limit")
    await region.run_command("group", "redrive", BY_TEAM, "--accept-reordering")
    rejected = [record for record in await region.read(CLICKS) if record.value == NOT_A_CLICK]
    assert sorted(record.key for record in rejected) == sorted(keys + keys)
    assert not [name for record in rejected for name, _ in record.headers if name.startswith("__streams.errors")]
