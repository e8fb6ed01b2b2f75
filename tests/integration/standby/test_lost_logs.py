"""A real broker loses records while its topics keep their ids, as after a power cut. Then its region fails.

Each topic has one partition, and a group of the same name. The value of each record is its number.
"""

import os
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio

from harness.integration.regions import Region, Regions, open_regions
from harness.integration.replay import wait_for_leaders
from harness.integration.world import CLUSTER
from harness.replay_checks.checker import by_partition, check
from harness.scenarios import kafka as clients
from harness.scenarios.cluster import numbered
from harness.servers.object_store import S3Server

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(900)]

EMPTIED, SHORTENED, INTACT = "shop-emptied", "shop-shortened", "shop-intact"
DAMAGED = [EMPTIED, SHORTENED]


@pytest_asyncio.fixture(loop_scope="module")
async def regions(kubeconfig: Path, s3: S3Server, tmp_path: Path) -> AsyncIterator[Regions]:
    async with open_regions(kubeconfig, s3, tmp_path) as regions:
        for topic in (*DAMAGED, INTACT):
            await regions.primary.create_topic(topic)
        yield regions


def find_segment(region: Region, topic: str) -> Path:
    (segment,) = (region.kafka.nodes[0].data / f"{topic}-0").glob("*.log")
    return segment


async def lose_records(region: Region, shortened_bytes: int) -> None:
    """Kill the broker, remove one log and the end of another, and start the broker again."""
    region.kafka.kill(0)
    for file in find_segment(region, EMPTIED).parent.glob("0*"):
        file.unlink()
    os.truncate(find_segment(region, SHORTENED), shortened_bytes)
    await region.recover()
    await wait_for_leaders(region.world.admin, dict.fromkeys((*DAMAGED, INTACT), 1))


async def use_topics(regions: Regions, numbers: range, committed: int) -> None:
    """Write to all topics and commit an offset in each, and wait until the standby has processed that."""
    for topic in (*DAMAGED, INTACT):
        await regions.primary.write(topic, numbers)
        await regions.primary.commit(topic, topic, committed)
    await regions.wait_for_copy(INTACT)
    await regions.wait_for_group(INTACT, INTACT, await regions.primary.read_next(INTACT, INTACT))


async def check_kept_copies(region: Region, config: clients.Config, faults: str) -> None:
    written = [(record.key, record.value) for record in numbered(200)]
    for topic in DAMAGED:
        assert [(read.key, read.value) for read in clients.read_topic(config, topic)] == written, faults
        assert await region.read_next(topic, topic) == b"150", faults


async def test_a_failover_has_every_record_that_the_primary_lost_before_the_disaster(regions: Regions) -> None:
    old = regions.primary
    for topic in (*DAMAGED, INTACT):
        await old.write(topic, range(100))
    half = find_segment(old, SHORTENED).stat().st_size
    await regions.start_standby()
    new = regions.standby
    await use_topics(regions, range(100, 200), committed=150)
    await check_kept_copies(new, new.super_user, "before the loss")

    await lose_records(old, half)
    assert [len(await old.read(topic)) for topic in DAMAGED] == [0, 100]
    await use_topics(regions, range(1000, 1030), committed=20)
    await check_kept_copies(new, new.super_user, "the primary's logs are shorter than the copies")
    await regions.wait_for_standby(lambda status: status.get("lostOnPrimary") == DAMAGED, "the loss is reported")
    await use_topics(regions, range(2000, 2300), committed=250)
    await check_kept_copies(new, new.super_user, "the primary's logs have outgrown the copies")

    shown = await new.run_command("standby", "show", CLUSTER, exit_code=1)
    assert "possible, but with an outdated copy" in shown
    refusal = await new.run_command("standby", "switchover", CLUSTER, exit_code=1)
    for output in (shown, refusal):
        assert f"the primary has lost records of {EMPTIED}-0, {SHORTENED}-0" in output

    intact = by_partition(await old.read(INTACT))
    await old.fail()
    result = await new.run_command("standby", "failover", CLUSTER, "--reason", "INC-4711", exit_code=3)
    assert "is complete until" in result
    assert (await regions.finish_promotion())["incomplete"] == DAMAGED

    application = await new.read_client_config()
    await check_kept_copies(new, application, "after the failover")
    check(by_partition(clients.read_topic(application, INTACT)), intact, "a failover")
    assert clients.produce(application, EMPTIED, numbered(1, start=200)) == 1
    assert len(clients.read_topic(application, EMPTIED)) == 201
