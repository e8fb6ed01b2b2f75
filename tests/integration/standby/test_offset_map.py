"""The size limit of a standby's offset map, with the sizes that real brokers report."""

from pathlib import Path

import pytest

from harness.integration.regions import open_regions
from harness.servers.object_store import S3Server
from sluice.api.archive import VERIFY_ANNOTATION
from sluice.api.base import API_VERSION
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.kafka_types import TopicPartition


@pytest.mark.timeout(900)
async def test_the_offset_map_is_trimmed_although_a_small_compacted_topic_has_old_records(
    kubeconfig: Path, s3: S3Server, tmp_path: Path
) -> None:
    async with open_regions(kubeconfig, s3, tmp_path, external=True) as regions:
        primary = regions.primary
        await primary.create_topic("prices", config={"cleanup.policy": "compact"})
        await primary.write("prices", range(2))
        await regions.start_standby(external=True)
        standby, admin = regions.standby, regions.standby.world.admin
        for number in (2, 3, 4):
            standby.kubelet.kill_pods()  # each new worker starts a page of the map
            await primary.write("prices", range(number, number + 1))
            await regions.wait_for_copy("prices")
        before = await admin.describe_topics([OFFSET_MAP_TOPIC, "prices"])
        places = [TopicPartition(OFFSET_MAP_TOPIC, each.id) for each in before[OFFSET_MAP_TOPIC].partitions]

        async def is_trimmed() -> bool:
            return any((await admin.earliest_offsets(places)).values())

        assert not await is_trimmed()
        standby.operator_flags.append("--small-map")
        standby.start_operator()
        request = {"metadata": {"annotations": {VERIFY_ANNOTATION: "now"}}}
        await primary.world.as_user.patch(API_VERSION, *primary.archive, request)
        await regions.wait(is_trimmed, "the offset map is trimmed")
        await primary.commit("late", "prices", 1)
        await regions.wait_for_group("late", "prices", b"1")
        await regions.wait_for_copy("prices")
        assert (await admin.describe_topics(["prices"]))["prices"].id != before["prices"].id
