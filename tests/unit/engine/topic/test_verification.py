"""The full scan over a topic's records, and the command that asks for one."""

import asyncio
import json
import uuid
from datetime import timedelta

import numpy as np
import pytest

from harness.simulated_engine.world import once_at
from harness.simulation.archive_builder import ArchiveBuilder, ArchivedRecord
from harness.simulation.kafka import NewRecord
from sluice.cli import topic_verify
from sluice.engine.runtime.errors import NotLeaderError
from sluice.engine.topic import full_scan, reconciler, record_batch_statistics
from sluice.engine.topic.record_batch_statistics import KeyPlaces
from sluice.plan.topic.full_scan import LogCounts, find_retained_ids
from tests.unit.engine.topic.keyed_logs import (
    HASHES,
    KEY,
    finish_pass,
    make_topic_world,
    request_pass,
    verify,
    wait_for_passes,
    write_keys,
)

SCHEMA = {"format": "Avro", "framing": "Confluent", "definition": '"int"', "schemaId": 3, "versions": []}
GUID = "0f8fad5b-d9cb-469f-a165-70867728950e"


@pytest.fixture(autouse=True)
def _small_steps(monkeypatch):
    monkeypatch.setattr(full_scan, "RETRY_SECONDS", 0)
    monkeypatch.setattr(full_scan, "_FETCH_BYTES", 500)
    monkeypatch.setattr(full_scan, "_FETCH_WAIT_MS", 0)
    monkeypatch.setattr(record_batch_statistics, "_RECORDS_TOGETHER", 15)


def frame(schema_id):
    return b"\0" + schema_id.to_bytes(4) + b"\2"


async def test_versions_writers_and_split_keys_of_all_committed_records_are_counted():
    world = await make_topic_world(partitioner="Murmur2", schema=SCHEMA)
    write_keys(world, value=frame(1))
    write_keys(world, "CRC32", producer=-1, value=frame(3), compression="lz4")
    aborted = world.kafka.begin("aborted")
    for _ in range(5):
        write_keys(world, "FNV1a", value=frame(2), transaction=aborted)
    world.kafka.abort(aborted)
    in_header = NewRecord(None, b"\2", (("__value_schema_id", b"\1" + uuid.UUID(GUID).bytes),))
    world.kafka.produce("orders", 0, in_header, NewRecord(None, b"bare"), NewRecord(None, None))
    result = await verify(world)
    keys = [b"customer-%d" % number for number in range(60)]
    split = sum(HASHES["Murmur2"](key) % 6 != HASHES["CRC32"](key) % 6 for key in keys)
    assert (result["records"], result["keys"], result["splitKeys"], result["unframed"]) == (123, 60, split, 1)
    assert [(one.get("id", one.get("guid")), one["records"]) for one in result["versions"]] == [
        (1, 60),
        (3, 60),
        (GUID, 1),
    ]
    assert [(one.get("producerId"), one["misplaced"], one["partitioners"]) for one in result["writers"]] == [
        (None, split, ["CRC32"]),
        (7, 0, ["Murmur2"]),
    ]
    logs = [{one.offset: one.key for one in log.records()} for log in world.kafka.topics["orders"].partitions]
    assert len(result["splitExamples"]) == 5
    for first, second in (example.values() for example in result["splitExamples"]):
        assert first["partition"] != second["partition"]
        assert logs[first["partition"]][first["offset"]] == logs[second["partition"]][second["offset"]]
    assert "customer" not in str(world.status(KEY))
    fetches = world.asked["Fetch"]
    await world.settle(KEY)
    assert (world.status(KEY)["verification"]["result"], world.asked["Fetch"]) == (result, fetches)


def test_beyond_its_limit_the_table_of_keys_compares_a_share_of_them():
    counts, hashes = LogCounts(), np.random.default_rng(1).integers(0, 2**63, 8000)
    table = KeyPlaces(counts, most=1500)
    for partition, some in ((0, hashes), (1, hashes[:4000]), (2, hashes[:2000])):
        table.add(some, partition, np.arange(len(some)))
        table.merge()
    kept = hashes < 2**60
    assert (counts.one_key_in, counts.keys, counts.split_keys) == (8, kept.sum(), kept[:4000].sum())


async def test_the_next_operator_begins_the_pass_again():
    world = await make_topic_world()
    write_keys(world)
    request_pass(world)

    def refuse():
        raise NotLeaderError

    once_at(world.kafka, "before_request", "Fetch", lambda: setattr(world.context, "fence", refuse))
    await world.settle(KEY)
    await wait_for_passes()
    assert "result" not in world.status(KEY)["verification"]
    world.context.fence = lambda: None
    world.restart()
    assert (await finish_pass(world))["records"] == 60


async def test_a_pass_goes_on_after_retention_and_a_new_leader():
    world = await make_topic_world(1)
    for first in range(0, 60, 20):
        write_keys(world, keys=range(first, first + 20))

    def disturb():
        world.kafka.delete_records("orders", 0, 20)
        world.kafka.stop_broker(world.kafka.find_partition("orders", 0).leader)

    once_at(world.kafka, "before_request", "Fetch", disturb)
    result = await verify(world)
    assert (result["records"], result["unread"]) == (40, [])


async def test_a_deleted_topics_pass_ends():
    world = await make_topic_world()
    write_keys(world)
    request_pass(world)
    await world.settle(KEY)
    world.delete(KEY, force=True)
    before = world.asked["Fetch"]
    await wait_for_passes()
    assert world.asked["Fetch"] <= before + 1 < 6


async def test_a_version_is_retained_until_neither_the_log_nor_the_archive_has_it(monkeypatch):
    async def want_pass(scan):
        scan.full_scans_wanted.add(KEY)

    steps = reconciler.topic_steps
    monkeypatch.setattr(reconciler, "topic_steps", lambda *given: [want_pass, *steps(*given)])
    world = await make_topic_world(schema={**SCHEMA, "against": "Retained"})
    await finish_pass(world)
    archive = await ArchiveBuilder.create(now_ms=world.kafka.now_ms())
    for name, schema_id in (("orders", 1), ("other", 2)):
        archive.append(archive.add_topic(name, 1), 0, [ArchivedRecord(b"k", frame(schema_id), archive.now_ms)] * 4)
    await archive.commit()
    world.context.archives.open_store = lambda *_: archive.store
    world.context.archives.make_root_key = lambda _: archive.root_key
    world.put_archive()
    write_keys(world, value=frame(3))
    world.now += timedelta(hours=7)
    assert find_retained_ids(world.resource(KEY).status, world.now) is None
    result = await finish_pass(world)
    assert result["versions"] == [{"id": 1, "records": 0, "archived": 4}, {"id": 3, "records": 60, "archived": 0}]
    assert find_retained_ids(world.resource(KEY).status, world.now) == {1, 3}
    world.kubernetes.delete("Secret", "kafka", "bucket")
    world.now += timedelta(hours=7)
    assert "Secret bucket" in (await finish_pass(world))["unread"][0]
    assert find_retained_ids(world.resource(KEY).status, world.now) is None
    await world.settle(KEY)
    assert "result" in world.status(KEY)["verification"]  # it isn't tried again at once


async def run_command(world, monkeypatch, output=None, seconds=60):
    """The exit code, with an operator that runs whenever the command waits."""
    monkeypatch.setattr(topic_verify, "_POLL_SECONDS", 0)
    command = asyncio.create_task(topic_verify.verify_topic(world.context.kube, "orders", output, seconds, "ns"))
    while not command.done():
        world.deliver(KEY)
        await world.settle(KEY)
        await wait_for_passes()
    return command.result()


async def test_the_command_says_at_once_why_a_topic_that_is_not_ready_may_wait(monkeypatch, capsys):
    world = await make_topic_world()
    world.put("Topic", KEY.name, {"partitions": 5})
    await world.try_reconcile(KEY)
    monkeypatch.setattr(world, "settle", world.try_reconcile)
    assert await run_command(world, monkeypatch, seconds=0) == 3
    first = capsys.readouterr().err.splitlines()[0]
    assert first.startswith("orders: the verification may have to wait. The Topic isn't ready: ")
    assert world.message(KEY) in first


async def test_a_topic_with_values_that_its_schema_does_not_know_is_not_called_sound(monkeypatch, capsys):
    world = await make_topic_world(schema=SCHEMA)
    write_keys(world, value=frame(3))
    assert await run_command(world, monkeypatch) == 0
    world.kafka.produce("orders", 0, NewRecord(None, frame(999)), NewRecord(None, frame(999)), NewRecord(None, b"bare"))
    assert await run_command(world, monkeypatch) == 3
    printed = capsys.readouterr().out
    assert "2 values can't be read, because status.schema doesn't list the schema id (999)" in printed
    assert "1 value without a schema id can't be read" in printed


async def test_the_command_tells_sound_from_broken_and_from_unproven(monkeypatch, capsys):
    world = await make_topic_world(delivery="AtLeastOnce", partitioner="Murmur2")
    assert await run_command(world, monkeypatch) == 3
    assert "no records to check" in capsys.readouterr().out
    write_keys(world)
    assert await run_command(world, monkeypatch) == 0
    assert "id 7: 60 records, idempotent, partitioner Murmur2" in capsys.readouterr().out
    hanging = world.kafka.begin("hanging")
    world.kafka.produce("orders", 2, b"undecided", transaction=hanging)
    assert await run_command(world, monkeypatch) == 3
    assert "a transaction is open there" in capsys.readouterr().out
    world.kafka.abort(hanging)
    write_keys(world, "CRC32", producer=-1)
    assert await run_command(world, monkeypatch, "json") == 1
    printed = json.loads(capsys.readouterr().out)
    assert (printed["sound"], printed["records"], len(printed["problems"])) == (False, 120, 3)
    world.deny("Read", "Topic", "orders")
    assert await run_command(world, monkeypatch) == 1
    assert "orders could not be read" in capsys.readouterr().out
    assert await run_command(world, monkeypatch, seconds=0) == 3
    assert "Run this command again" in capsys.readouterr().err
