"""Restores of points that were taken while a transaction was open."""

import json
from dataclasses import replace
from unittest.mock import patch

import pytest

from harness.archive_checks.independent_reader import IndependentReader
from sluice.archive.erased_keys import erase_key
from sluice.archive.format.summaries import decode_summary, encode_summary, summarize_commit
from sluice.archive.upkeep.reencryption import remove_erased_records, replace_leaked_keys
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.commits import PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.open_transaction_delays import warn_of_held_back
from sluice.worker.archiver.tail_copy import TailCopy
from tests.unit.archive.samples import ROOT_KEY
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    lose_everything,
    read_records,
    read_restore,
    read_unconsumed,
    story,
)
from tests.unit.engine.standby.standbys import find_topic_id

LATER = "2999-01-01"


def begin(kafka, name, topic="orders", partition=1):
    transaction = kafka.begin(name, timeout_ms=900_000)
    kafka.produce(topic, partition, b"of " + name.encode(), transaction=transaction)
    return transaction


def read_values(kafka, partition=1, topic="orders"):
    return [record[1] for record in read_records(kafka, topic)[partition]]


def list_held_back_warnings(world):
    return [warning for warning in read_restore(world).get("warnings", ()) if "open transaction" in warning]


@story
async def test_no_group_goes_back_for_a_transaction_that_has_nothing_behind_it(world):
    kafka = world.kafka
    await archive_kafka(world)
    begin(kafka, "flink")
    kafka.commit("billing", {("orders", 0): 15, ("orders", 1): 3})  # it also reads uncommitted records
    await archive_kafka(world)
    await lose_everything(world)

    assert (await advance(world))["phase"] == "Completed"
    assert read_values(world.kafka) == [b"c 0", b"c 1"]
    assert read_unconsumed(world.kafka, "billing") == {("orders", 0): [b"b 1"], ("orders", 1): [], ("orders", 2): []}
    assert list_held_back_warnings(world) == []


@story
async def test_the_committed_records_behind_a_transaction_are_restored_and_no_group_goes_back(world):
    kafka = world.kafka
    await archive_kafka(world)
    begin(kafka, "flink")
    kafka.produce("orders", 1, b"plain")
    kafka.abort(begin(kafka, "aborted"))
    kafka.commit(begin(kafka, "committed"))
    (last,) = kafka.produce("orders", 1, b"last")
    begin(kafka, "second")
    kafka.commit("billing", {("orders", 0): 15, ("orders", 1): last.offset})
    await archive_kafka(world)
    await lose_everything(world)

    assert (await advance(world))["phase"] == "Completed"
    assert read_values(world.kafka) == [b"c 0", b"c 1", b"plain", b"of committed", b"last"]
    unconsumed = read_unconsumed(world.kafka, "billing")
    assert (unconsumed["orders", 0], unconsumed["orders", 1]) == ([b"b 1"], [b"last"])
    assert not read_restore(world).get("warnings")
    reader = IndependentReader({name: world.bucket().read(name) for name in world.bucket().objects}, ROOT_KEY)
    by_format = reader.read(find_topic_id(kafka, "orders"), 1, restore=True)
    assert [record[1] for record in by_format] == read_values(world.kafka)


@story
async def test_a_compacted_topic_gets_the_values_behind_a_transaction(world):
    kafka = world.kafka
    kafka.create_topic("table", 1, {"cleanup.policy": "compact"})
    await archive_kafka(world)
    kafka.produce("table", 0, (b"ann", b"1"), (b"bob", b"1"))
    kafka.produce("table", 0, (b"bob", b"never"), transaction=kafka.begin("open", timeout_ms=900_000))
    kafka.produce("table", 0, (b"ann", b"2"))
    await archive_kafka(world)
    await lose_everything(world)

    assert (await advance(world))["phase"] == "Completed"
    assert {record[0]: record[1] for record in read_records(world.kafka, "table")[0]} == {b"ann": b"2", b"bob": b"1"}
    assert not read_restore(world).get("warnings")


@story
async def test_groups_go_back_with_a_warning_once_the_key_of_the_tail_is_destroyed(world):
    kafka = world.kafka
    await archive_kafka(world)
    before = read_unconsumed(kafka, "billing")["orders", 0]
    begin(kafka, "flink")
    kafka.produce("orders", 1, b"behind")
    kafka.commit("billing", {("orders", 0): 15})
    await archive_kafka(world)
    days = {"first_day": "", "last_day": LATER, "open_day": LATER}
    await replace_leaked_keys(await open_bucket(world), {"topic_ids": [find_topic_id(kafka, "orders")], **days}, print)
    await lose_everything(world)

    assert (await advance(world))["phase"] == "Completed"
    assert (read_values(world.kafka), read_unconsumed(world.kafka, "billing")["orders", 0]) == (
        [b"c 0", b"c 1"],
        before,
    )
    assert len(list_held_back_warnings(world)) == 1


@pytest.mark.parametrize("key", [b"ann", b"somebody else"])
@story
async def test_an_erasure_replaces_the_key_of_a_tail_only_if_that_has_the_erased_record(world, key):
    kafka = world.kafka
    await archive_kafka(world)
    begin(kafka, "flink")
    kafka.produce("orders", 1, (b"ann", b"only in the tail"))
    await archive_kafka(world)
    repository = await open_bucket(world)
    (chunk,) = (await repository.catalog.find_point()).point.tail.chunks
    await repository.catalog.amend(erase_key("an-erasure", key, {PartitionId(find_topic_id(kafka, "orders"), 1): 9}))

    await remove_erased_records(repository, {"erasures": [0], "open_day": LATER}, print)

    replaced = {replacement.key: replacement.erasures for replacement in repository.catalog.amendments.replaced}
    assert replaced == ({chunk.key: ("an-erasure",)} if key == b"ann" else {})


@story
async def test_a_damaged_tail_is_found_by_a_verification_and_stops_the_restore_until_somebody_confirms(world):
    await archive_kafka(world)
    begin(world.kafka, "flink")
    world.kafka.produce("orders", 1, b"behind")
    await archive_kafka(world)
    repository = await open_bucket(world)
    assert not (await verify_archive(repository)).findings
    (chunk,) = (await repository.catalog.find_point()).point.tail.chunks
    await repository.store.delete_all([chunk.pack.name])
    assert [finding.name for finding in (await verify_archive(await open_bucket(world))).findings] == [chunk.pack.name]

    await lose_everything(world)
    status = await advance(world)

    assert (status["phase"], status["missing"]) == ("Pending", [f"tail/{repository.catalog.head.point_commit}"])


@story
async def test_a_restore_without_a_tail_refers_to_a_recent_point_that_has_one(world):
    await archive_kafka(world)
    begin(world.kafka, "flink")
    world.kafka.produce("orders", 1, b"behind")
    with_tail = await archive_kafka(world)
    with patch.object(TailCopy, "copy", return_value=None):
        await archive_kafka(world)
        newest = await archive_kafka(world)
    await lose_everything(world)

    assert (await advance(world))["phase"] == "Completed"
    assert any(f'spec.restoreFrom.time: "{with_tail}"' in warning for warning in read_restore(world)["warnings"])

    await lose_everything(world, RESTORE | {"time": with_tail, "allowOlderThan": newest})
    assert (await advance(world))["phase"] == "Completed"
    assert read_values(world.kafka) == [b"c 0", b"c 1", b"behind"]
    assert list_held_back_warnings(world) == []


def test_the_warning_about_a_missing_tail_includes_the_progress_that_cannot_go_back():
    names = ("rows", "offsets", "shop-by-user-repartition")
    topics = [TopicAtPoint(topic_id=name, name=name, replicas=1, config={}, starts=[0], ends=[5]) for name in names]
    plain = RestorePoint(time_ms=9000, topics=topics, groups={}, held_back={PartitionId("rows", 0): 1000})
    groups = {"shop": {PartitionId(names[2], 0): 0}}

    assert len(warn_of_held_back(plain)) == 1
    _, connect = warn_of_held_back(replace(plain, connect_offsets=frozenset({"offsets"})))
    assert "offsets of Kafka Connect in topic offsets aren't reset" in connect
    _, streams = warn_of_held_back(replace(plain, groups=groups))
    assert "application shop may have deleted repartition records" in streams


@story
async def test_a_summary_of_an_earlier_release_matches_commits_with_tails(world):
    await archive_kafka(world)
    begin(world.kafka, "flink")
    world.kafka.produce("orders", 1, b"behind")
    await archive_kafka(world)
    summary = summarize_commit(await (await open_bucket(world)).catalog.find_point())
    document = json.loads(json.dumps(encode_summary(summary)))
    assert decode_summary(document).tails == {find_topic_id(world.kafka, "orders")}

    del document["tails"]

    assert decode_summary(document) == summary, "a verification would report the summary as damaged"
