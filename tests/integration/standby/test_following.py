"""A standby in situations that have broken other tools that mirror Kafka. All tests share one primary and standby.

Each test has a topic, and a group of the same name. The value of each record is its number.
"""

import asyncio
import os
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio
from confluent_kafka import Producer

from harness.integration.regions import Region, Regions, open_regions
from harness.integration.replay import wait_for_leaders
from harness.scenarios import kafka as clients
from harness.servers.object_store import S3Server
from harness.waiting import PATIENCE
from sluice.api.erasure import SECRET_KEY, SECRET_TYPE
from sluice.plan.erasure.compaction_settings import has_erasure_settings
from sluice.plan.kafka_types import TopicPartition

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(1200)]

FILLED = ("emptied", "zero", "behind", "ahead", "outage", "overtaken", "recreated", "growing")
"""These topics have 100 records before the standby starts."""
EMPTY = ("seven", "aborted", "large", "beside-large")
IN_2013 = 1_357_000_000_000


async def delete_records(region: Region, topic: str, before: int) -> None:
    admin = region.world.admin
    assert not await admin.trim({TopicPartition(topic, 0): before}, await admin.describe_topics([topic]))


async def read_numbers(region: Region, topic: str) -> list[int]:
    return [int(read.value or b"") for read in await region.read(topic)]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def shared_regions(
    kubeconfig: Path, s3: S3Server, tmp_path_factory: pytest.TempPathFactory
) -> AsyncIterator[Regions]:
    async with open_regions(kubeconfig, s3, tmp_path_factory.mktemp("following")) as regions:
        await asyncio.gather(*(regions.primary.create_topic(topic) for topic in (*FILLED, *EMPTY)))
        await asyncio.gather(*(regions.primary.write(topic, range(100)) for topic in FILLED))
        await delete_records(regions.primary, "emptied", 100)
        for group, offset in {"emptied": 100, "zero": 0, "ahead": 40}.items():
            await regions.primary.commit(group, group, offset)
        await regions.start_standby()
        yield regions


@pytest_asyncio.fixture(loop_scope="module")
async def regions(shared_regions: Regions) -> Regions:
    """Both regions, running even if an earlier test has failed during an outage."""
    await shared_regions.primary.recover()
    await shared_regions.standby.recover()
    return shared_regions


async def test_a_group_in_an_emptied_partition_reads_the_next_record_that_is_written(regions: Regions) -> None:
    await regions.wait_for_group("emptied", "emptied", None)
    await regions.primary.write("emptied", range(100, 300))
    await regions.wait_for_copy("emptied")
    assert await regions.standby.read_next("emptied", "emptied") == b"100"


async def test_a_group_that_has_committed_zero_reads_everything_without_a_reset(regions: Regions) -> None:
    await regions.wait_for_copy("zero")
    await regions.wait_for_group("zero", "zero", b"0")
    assert await regions.standby.world.condition(regions.standby.world.cluster) == ("True", "Following")


async def test_none_of_seven_consumed_records_is_repeated_although_no_more_arrive(regions: Regions) -> None:
    await regions.primary.write("seven", range(7))
    config = regions.primary.super_user | {"auto.offset.reset": "earliest"}
    assert await asyncio.to_thread(clients.consume_as_group, config, "seven", "seven", 7) == 7
    await regions.wait_for_copy("seven")
    await regions.wait_for_group("seven", "seven", None)


async def test_an_offset_a_million_records_behind_is_translated_exactly_after_workers_and_operator_restart(
    regions: Regions,
) -> None:
    primary, standby = regions.primary, regions.standby
    records = (clients.Write(None, b"%d" % number) for number in range(100, 1_002_000))
    await asyncio.to_thread(clients.produce, primary.super_user, "behind", records)
    await primary.commit("behind", "behind", 777)
    await primary.commit("not-behind", "behind", 1_001_999)
    await regions.wait_for_group("not-behind", "behind", b"1001999")
    await regions.wait_for_group("behind", "behind", b"777")

    standby.kubelet.kill_pods()
    standby.start_operator()
    await primary.write("behind", range(1_002_000, 1_002_010))
    await primary.commit("behind-too", "behind", 1234)
    await primary.commit("not-behind", "behind", 1_002_005)
    await regions.wait_for_group("not-behind", "behind", b"1002005")
    await regions.wait_for_group("behind-too", "behind", b"1234")
    assert await standby.read_next("behind", "behind") == b"777"


async def test_a_group_that_is_ahead_of_the_copy_skips_nothing(regions: Regions) -> None:
    await regions.wait_for_group("ahead", "ahead", b"40")
    await regions.standby.kubelet.stop()
    await regions.primary.write("ahead", range(100, 200))
    await regions.primary.commit("ahead", "ahead", 150)
    for _ in range(4):  # long enough for the standby's operator to set the groups
        await regions.wait_for_restore_point()
        assert await regions.standby.read_next("ahead", "ahead") in (b"40", None)
    regions.standby.kubelet.start()
    await regions.wait_for_copy("ahead", "the standby's worker was stopped")
    assert await regions.standby.read_next("ahead", "ahead") in (b"40", b"100", b"150")
    await regions.wait_for_group("ahead", "ahead", b"150")


async def test_no_record_of_an_aborted_transaction_appears(regions: Regions) -> None:
    def abort_every_third() -> None:
        producer = Producer(regions.primary.super_user | {"transactional.id": "aborted"})
        producer.init_transactions(PATIENCE)
        for transaction in range(12):
            producer.begin_transaction()
            for number in range(10 * transaction, 10 * transaction + 10):
                producer.produce("aborted", b"%d" % number)
            producer.flush(PATIENCE)
            (producer.abort_transaction if transaction % 3 == 2 else producer.commit_transaction)(PATIENCE)

    await asyncio.to_thread(abort_every_third)
    await regions.primary.commit("aborted", "aborted", 25)  # inside the first aborted transaction
    await regions.wait_for_copy("aborted", "every third transaction was aborted")
    assert await read_numbers(regions.standby, "aborted") == [n for n in range(120) if n // 10 % 3 != 2]
    await regions.wait_for_group("aborted", "aborted", b"30")


async def test_a_new_compacted_topic_with_old_timestamps_is_compacted_and_not_expired(regions: Regions) -> None:
    config = {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0"}
    await regions.primary.create_topic("compacted", config=config)
    await regions.primary.write("compacted", range(20), IN_2013)
    await regions.wait_for_copy("compacted")
    await regions.primary.write("compacted", range(20, 30), IN_2013)  # the same keys as the first ten records
    await regions.wait_for_restore_point()
    last = clients.Write(b"starts a new segment", b"30")
    await asyncio.to_thread(clients.produce, regions.primary.super_user, "compacted", [last])

    async def is_compacted() -> bool:
        return await read_numbers(regions.standby, "compacted") == list(range(10, 31))

    await regions.wait(is_compacted, "the standby has exactly the last record of each key")


async def test_a_record_of_five_megabytes_arrives_right_after_the_limit_was_raised(regions: Regions) -> None:
    admin, limit = regions.primary.world.admin, "6000000"
    assert await admin.alter_topic_configs({"large": {"max.message.bytes": limit}}) == {"large": None}

    async def is_raised() -> bool:
        return (await admin.describe_topic_configs({"large": None}))["large"]["max.message.bytes"].value == limit

    await regions.wait(is_raised, "the broker has the new limit")
    config = regions.primary.super_user | {"message.max.bytes": limit}
    await asyncio.to_thread(clients.produce, config, "large", [clients.Write(None, os.urandom(5_000_000))])
    for topic in ("large", "beside-large"):
        await regions.primary.write(topic, range(10))
    for topic in ("beside-large", "large"):
        await regions.wait_for_copy(topic)


async def test_records_that_retention_deletes_before_they_are_copied_are_reported_as_a_gap(regions: Regions) -> None:
    primary = regions.primary
    await regions.wait_for_copy("overtaken")
    await primary.kubelet.stop()
    await primary.write("overtaken", range(100, 200))
    await delete_records(primary, "overtaken", 160)
    await primary.commit("overtaken", "overtaken", 170)
    primary.kubelet.start()
    await regions.wait_for_copy("overtaken", "retention overtook the archive writer")
    await regions.wait_for_group("overtaken", "overtaken", b"170")

    async def is_reported() -> bool:
        conditions = (await primary.world.status(primary.archive))["conditions"]
        return any("offsets 100 to 159 of overtaken-0" in condition.get("message", "") for condition in conditions)

    await regions.wait(is_reported, "the Archive reports the gap")


async def test_the_histories_of_a_topic_that_is_created_again_dont_mix(regions: Regions) -> None:
    primary = regions.primary
    await regions.wait_for_copy("recreated")
    await primary.world.admin.delete_topics(["recreated"])
    await primary.create_topic("recreated")
    await primary.write("recreated", range(1000, 1150))
    await primary.commit("recreated", "recreated", 20)
    await regions.wait_for_group("recreated", "recreated", b"1020")
    await regions.wait_for_copy("recreated", "the topic was created again")


async def test_a_standby_compacts_an_erased_key_away_and_deletes_a_topic_only_after_a_confirmation(
    regions: Regions,
) -> None:
    primary, standby, admin = regions.primary.world, regions.standby, regions.standby.world.admin
    await regions.primary.create_topic("people", config={"cleanup.policy": "compact"})
    records = [clients.Write(b"ann", b"secret"), clients.Write(b"bob", b"kept")]
    await asyncio.to_thread(clients.produce, regions.primary.super_user, "people", records)
    await regions.wait_for_copy("people")
    copy_id = (await admin.describe_topics(["people"]))["people"].id

    async def has_values(region: Region, *values: bytes | None) -> bool:
        return {read.value for read in await region.read("people")} == set(values)

    standby.kill_operator()  # both tombstones arrive first, so only the operator's markers can close their segment
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ann", "namespace": primary.namespace}}
    await primary.kube.create(secret | {"type": SECRET_TYPE, "stringData": {SECRET_KEY: "ann"}})
    erasure = await primary.apply("Erasure", "ann", {"topic": "people", "secretName": "ann"})

    async def is_erased() -> bool:
        return (await primary.status(erasure)).get("phase") == "ValuesErased"

    await regions.wait(is_erased, "the primary has erased the key")
    await regions.wait(lambda: has_values(standby, b"secret", b"kept", None), "the standby has a tombstone")
    await standby.recover()

    async def is_compacted() -> bool:
        config = (await admin.describe_topic_configs({"people": None}))["people"]
        return await has_values(standby, b"kept", None) and not has_erasure_settings(config)

    await regions.wait(is_compacted, "the standby has removed the value, and has raised the settings again")
    assert (await admin.describe_topics(["people"]))["people"].id == copy_id
    standby.start_operator()  # it looks for other producers immediately, and must not take the markers for one
    await regions.primary.write("people", range(1))
    await regions.wait(lambda: has_values(standby, b"kept", None, b"0"), "the topic still follows")

    await primary.admin.delete_topics(["people"])

    async def is_deleted() -> bool:
        assert "client has written to topic people" not in str(await standby.read_standby())
        return not await admin.describe_topics(["people"])

    await regions.wait(is_deleted, "the primary has confirmed the deletion")
    assert not await primary.admin.describe_topics(["people"]), "the confirmation creates no topic"


async def test_new_partitions_are_followed(regions: Regions) -> None:
    await regions.primary.world.admin.create_partitions({"growing": 3})
    await wait_for_leaders(regions.primary.world.admin, {"growing": 3})
    await regions.primary.write("growing", range(100, 200))
    await regions.wait_for_copy("growing", "partitions were added")
    assert {read.partition for read in await regions.standby.read("growing")} == {0, 1, 2}


async def test_records_and_offsets_follow_again_after_a_long_outage_of_the_primarys_broker(regions: Regions) -> None:
    await regions.wait_for_standby(lambda status: status.get("delaySeconds", 99) < 40, "the standby is current")
    regions.primary.kafka.kill(0)
    # This is longer than the timeout of any request to Kafka.
    await regions.wait_for_standby(lambda status: status.get("delaySeconds", 0) > 40, "the delay is reported")
    await regions.primary.recover()
    await regions.primary.write("outage", range(100, 200))
    await regions.primary.commit("outage", "outage", 130)
    await regions.wait_for_copy("outage", "the primary's broker was killed")
    await regions.wait_for_group("outage", "outage", b"130")
