"""A filtered copy into a compacted topic brings no deleted key back. Its workers have only their own ACLs."""

import asyncio
from pathlib import Path
from typing import Any

from kafka import KafkaAdminClient
from kafka.structs import TopicPartition as KafkaPlace

from harness.integration.replay import killed_midway, moved, producer, read_back
from harness.integration.replay_world import acls, apply, pod, reach_phase, run_of, started, topics
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key

TABLE = {"cleanup.policy": "compact", "min.compaction.lag.ms": str(10**15)}
"""Kafka removes nothing during a test, so that every copied record can be compared."""
SWEDE, NORWEGIAN = b'{"country":"SE"}', b'{"country":"NO"}'
BY_VALUE = {"value": {"cel": "value.country == 'SE'"}}
BY_HEADER = {"headers": [{"name": "country", "exact": ["SE"]}]}
Change = tuple[bytes | None, bytes | None]


def write(kafka: KafkaCluster, topic: str, *changes: Change) -> None:
    """Write keys and values. Each value has its country in a header too."""
    client = producer(kafka)
    for key, value in changes:
        client.produce(topic, key=key, value=value, partition=0, headers=[("country", value[-4:-2])] if value else [])
    assert client.flush(PATIENCE) == 0


def read(kafka: KafkaCluster, topic: str) -> list[Change]:
    return [(key, value) for _, (key, value, _, _) in read_back(kafka, topic)[0]]


def remove_before(kafka: KafkaCluster, topic: str, offset: int) -> None:
    """Remove the first records, as compaction does with the values of deleted keys, but without a wait for it."""
    admin = KafkaAdminClient(bootstrap_servers=kafka.bootstrap)
    admin.delete_records({KafkaPlace(topic, 0): offset})
    admin.close()


async def start(here: World, key: Key, target: str) -> None:
    """Wait until the workers exist, and the broker knows that they may read the target."""
    await started(here, key)
    _, name = run_of(here, key)

    async def may_read_the_target() -> bool:
        return ("Topic", target, "Read") in {(a.resource, a.name, a.operation) for a in await acls(here.admin, name)}

    await eventually(may_read_the_target)


async def finish(here: World, key: Key, folder: Path, kafka: KafkaCluster) -> dict[str, Any]:
    replay = await pod(here, key, folder, kafka)
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    return await reach_phase(here, key, "Completed")


async def test_the_smallest_manifest_copies_the_tombstones_of_selected_keys_only(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1, **TABLE)
    write(guarded, source, (b"anna", SWEDE), (b"bo", SWEDE), (b"ola", NORWEGIAN), (b"anna", None), (b"ola", None))
    key = await apply(here, source, target, select=BY_VALUE)

    await start(here, key, target)
    status = await finish(here, key, tmp_path, guarded)

    assert read(guarded, target) == [(b"anna", SWEDE), (b"bo", SWEDE), (b"anna", None)]
    assert (status["progress"]["records"], status["progress"]["filtered"]) == (3, 2)


async def test_a_new_worker_deletes_a_key_whose_copied_value_is_gone_from_the_source(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    """The copies lose the header, so only their producer shows that the replay has written them."""
    source, target = await topics(here, 1, **TABLE)
    others = [(b"key-%d" % number, SWEDE) for number in range(2000)]
    write(guarded, source, (b"anna", SWEDE), (b"ola", NORWEGIAN), *others, (b"anna", None), (b"ola", None))
    key = await apply(here, source, target, select=BY_HEADER, headers={"drop": ["country"]})
    await start(here, key, target)
    first = await pod(here, key, tmp_path / "first", guarded)
    assert await asyncio.to_thread(killed_midway, first, 1) == 1
    assert await asyncio.to_thread(moved, first) < len(others)

    remove_before(guarded, source, 1)
    await finish(here, key, tmp_path / "second", guarded)

    assert read(guarded, target) == [(b"anna", SWEDE), *others, (b"anna", None)]


async def test_the_copy_of_a_later_range_deletes_the_keys_that_match_in_the_target_and_no_others(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1, **TABLE)
    write(guarded, target, (b"anna", SWEDE), (b"ola", NORWEGIAN))
    write(guarded, source, (b"anna", None), (b"ola", None))
    key = await apply(here, source, target, select=BY_VALUE, ordering="AcceptReordering")

    await start(here, key, target)
    await finish(here, key, tmp_path, guarded)

    assert read(guarded, target) == [(b"anna", SWEDE), (b"ola", NORWEGIAN), (b"anna", None)]
