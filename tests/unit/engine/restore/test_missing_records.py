"""A restore lacks records only with a confirmation that names them, and then restores all the rest."""

import json

import pytest

from harness.simulated_engine.world import ADDRESS, CLUSTER
from harness.simulation.bucket import make_root_key
from sluice.api.restore import RestoreStatus
from sluice.archive.repository import ArchiveRepository
from sluice.journal import restore_record
from sluice.journal.restore_record import RestoreRecords
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import DamagedCopy
from sluice.plan.archive.incomplete_archives import REPEAT_REQUESTS
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    lose_everything,
    read_records,
    read_unconsumed,
    restart_operator,
    story,
)

BLOCKED = ("True", "RestoreBlocked")


async def archive_more(world, *values):
    """Archive new records of ``orders-1``, and return the number of the first commit that may have them."""
    catalog = (await ArchiveRepository.open(world.bucket().open(), make_root_key())).catalog
    world.kafka.produce("orders", 1, *values)
    await archive_kafka(world)
    return catalog.head.number + 1


async def expire(world, first_commit):
    await (await ArchiveRepository.open(world.bucket().open(), make_root_key())).catalog.amend(
        ArchiveExpiry(first_commit=first_commit)
    )
    await restart_operator(world)


def allow(world, *entries):
    world.merge(CLUSTER, {"spec": {"restoreFrom": {"allowMissing": list(entries)}}})


def list_values(world):
    return [[value for _, value, *_ in records] for records in read_records(world.kafka)]


async def go_on_in(world, live, story_of_live_kafka):
    """Let the archived Kafka go on, as in another Kubernetes."""
    new, world.kafka = world.kafka, live
    world.network.add(ADDRESS, live)
    result = await story_of_live_kafka()
    world.kafka = new
    world.network.add(ADDRESS, new)
    await restart_operator(world)
    return result


@story
async def test_holes_need_a_confirmation_that_names_them_before_anything_is_written(world):
    await archive_kafka(world)
    await expire(world, await archive_more(world, b"c 2"))
    await lose_everything(world)
    restore = await advance(world, 3)
    (entry,) = restore["missing"]
    assert (
        "missing 14 offsets that Kafka had at the restore point: 5 to 16 of orders-0, 0 to 1 of" in restore["message"]
    )
    assert f'add "{entry}" to spec.restoreFrom.allowMissing' in restore["message"]
    allow(world, f"{entry[:-4]}0000", "offsets/999/00", "packs/2027-01-01/")
    assert (await advance(world, 2))["missing"] == [entry]
    assert (world.condition(CLUSTER, "Stalled"), world.topic_names) == (BLOCKED, set())
    allow(world, entry)
    restore = await advance(world)
    assert (restore["phase"], list_values(world)) == ("Completed", [[], [b"c 2"], []])
    assert "with 1 record, but without 14 offsets that the archive was missing" in restore["message"]
    assert "the archive is missing the offsets 5 to 16 of orders-0, 0 to 1 of orders-1" in restore["warnings"][0]
    assert read_unconsumed(world.kafka, "mail") == {("orders", 0): [], ("orders", 1): [b"c 2"]}


@story
async def test_offsets_that_kafka_had_deleted_at_the_point_are_no_hole(world):
    await archive_kafka(world)
    world.kafka.delete_records("orders", 0, 17)
    world.kafka.produce("orders", 1, b"never archived")
    world.kafka.delete_records("orders", 1, 3)
    await expire(world, await archive_more(world, b"c 3"))
    await lose_everything(world)
    assert ((await advance(world))["warnings"], list_values(world)) == ([], [[], [b"c 3"], []])


@story
async def test_the_confirmation_stays_while_the_newest_point_moves_and_its_holes_shrink(world):
    await archive_kafka(world)
    await expire(world, await archive_more(world, b"c 2"))
    live = await lose_everything(world)
    before = await advance(world, 2)
    live.delete_records("orders", 0, 9)
    live.delete_records("orders", 1, 2)
    await go_on_in(world, live, lambda: archive_more(world, b"c 3"))
    after = await advance(world, 1)
    assert (after["missing"], after["commit"] > before["commit"]) == (before["missing"], True)
    await go_on_in(world, live, lambda: archive_more(world, b"c 4"))
    allow(world, *before["missing"])
    assert ((await advance(world))["phase"], list_values(world)[1]) == ("Completed", [b"c 2", b"c 3", b"c 4"])


@story
async def test_a_confirmation_counts_for_no_larger_hole(world):
    await archive_kafka(world)
    first, second = await archive_more(world, b"c 2"), await archive_more(world, b"c 3")
    await expire(world, first)
    await lose_everything(world)
    given = (await advance(world, 2))["missing"]
    await expire(world, second)
    allow(world, *given)
    restore = await advance(world, 2)
    assert (restore["phase"], restore["missing"] != given, world.topic_names) == ("Pending", True, set())


async def lose_records_during_the_restore(world):
    await archive_kafka(world)
    first = await archive_more(world, b"c 2")
    await lose_everything(world)
    assert (await advance(world, 2, workers=False))["phase"] == "Running"
    await expire(world, first)


@story
async def test_records_that_expire_during_the_restore_need_a_confirmation_before_its_end(world):
    await lose_records_during_the_restore(world)
    await advance(world, 1, workers=False)
    restore = await advance(world, 4)
    assert (restore["phase"], world.condition(CLUSTER, "Stalled")) == ("Running", BLOCKED)
    assert "14 offsets of orders-0, orders-1 expired from the archive during the restore" in restore["message"]
    allow(world, *restore["missing"])
    restore = await advance(world)
    assert (restore["phase"], list_values(world)) == ("Completed", [[], [b"c 2"], []])
    assert "but without 14 offsets" in restore["message"]


STATUS_FIELDS_OF_0_3 = (
    *("phase", "message", "kafka_id", "archive_id", "commit", "newest_commit", "point_time", "plan_hash", "approval"),
    *("topics", "groups", "percent", "records", "start_time", "completion_time", "warnings"),
)


async def store_as_release_0_3(world):
    """Write the record again, without the fields that later releases have added."""
    records = RestoreRecords(await world.admin(), lambda: None)
    document = json.loads(restore_record.encode_record(await records.read()))
    document["status"] = {name: document["status"][name] for name in STATUS_FIELDS_OF_0_3}
    del document["plan"]["holes"], document["plan"]["has_tiered_storage"]
    for topic in document["plan"]["topics"]:
        del topic["sizes"], topic["is_size_estimated"], topic["archived_bytes"]
        del topic["was_compacted"], topic["is_exact"]
    await records.write(restore_record.decode_record(json.dumps(document).encode()))
    await restart_operator(world)


@story
async def test_a_restore_that_release_0_3_began_goes_on_as_it_was_accepted(world):
    await lose_records_during_the_restore(world)
    await store_as_release_0_3(world)
    for broker in world.kafka.brokers.values():
        broker.other_bytes = broker.disk_bytes
    await advance(world, 1, workers=False)
    restore = await advance(world)
    assert (restore["phase"], list_values(world)) == ("Completed", [[], [b"c 2"], []])
    assert restore["warnings"] == ["14 offsets expired from the archive during the restore"]


@story
async def test_the_record_contains_the_complete_status(world):
    await archive_kafka(world)
    await lose_everything(world)
    restore = await advance(world)
    record = await RestoreRecords(await world.admin(), lambda: None).read()
    assert record.status == RestoreStatus.model_validate(restore)


@story
async def test_objects_that_somebody_has_added_need_a_confirmation_that_names_them(world):
    await archive_kafka(world)
    await archive_more(world, b"c 2")
    names = ["keys/index/9999999999", f"amendments/{'9' * 20}", f"commits/{'9' * 20}"]
    for name in names:
        world.bucket().overwrite(name, b"junk")
    await lose_everything(world)
    for given, name in enumerate(names, 1):
        restore = await advance(world, 2)
        assert (restore["phase"], restore["missing"], world.topic_names) == ("Pending", [name], set())
        assert "spec.restoreFrom.allowMissing" in restore["message"]
        allow(world, *names[:given])
    restore = await advance(world)
    assert (restore["phase"], list_values(world)[1][-1]) == ("Completed", b"c 2")
    assert all(any(name in warning for warning in restore["warnings"]) for name in names)


@story
async def test_the_result_tells_what_a_hole_means_for_a_compacted_topic(world):
    world.kafka.create_topic("state", 1, {"cleanup.policy": "compact"})
    world.kafka.produce("state", 0, (b"ann", b"1"))
    await archive_kafka(world)
    await expire(world, await archive_more(world, b"c 2"))
    await lose_everything(world)
    restore = await advance(world, 2)
    assert "no exact copy of the compacted topic state as of this restore point" in restore["warnings"][1]
    allow(world, *restore["missing"])
    assert "the compacted topic state is missing records, so keys may be" in (await advance(world))["warnings"][-1]


async def damage_a_pack(world):
    """Archive two more records of ``orders-1``, and lose the pack of the first. Returns catalog, chunk and commit."""
    await archive_kafka(world)
    number = await archive_more(world, b"lost")
    await archive_more(world, b"c 3")
    catalog = (await ArchiveRepository.open(world.bucket().open(), make_root_key())).catalog
    number, chunk = await anext(
        (commit.number, chunk)
        async for commit in catalog.commits(number, catalog.head.number)
        for chunk in commit.chunks
    )
    world.bucket().damage(chunk.pack.name)
    return catalog, chunk, number


@pytest.mark.parametrize("by_folder", [False, True])
@story
async def test_a_damaged_pack_needs_a_confirmation_that_names_it_and_the_result_tells_what_it_had(world, by_folder):
    _, chunk, _ = await damage_a_pack(world)
    name = chunk.pack.name
    await lose_everything(world, RESTORE | {"allowMissing": [f"{name}0", "packs/2001-01-01/"]})
    restore = await advance(world, 4)
    assert (restore["phase"], restore["missing"], world.condition(CLUSTER, "Stalled")) == ("Running", [name], BLOCKED)
    assert f"object {name} is missing or damaged, so the restore of orders-1 is waiting" in restore["message"]
    assert [len(values) for values in list_values(world)] == [7, 2, 0]
    allow(world, f"{name.rpartition('/')[0]}/" if by_folder else name)
    restore = await advance(world)
    assert (restore["phase"], list_values(world)[1]) == ("Completed", [b"c 0", b"c 1", b"c 3"])
    assert "with 10 records, but without 1 offset that the archive was missing" in restore["message"]
    assert restore["warnings"] == [
        (
            f"the restore skipped 1 offset of orders-1 from the damaged object {name}. The gaps start at"
            " the original offsets 2 of orders-1"
        ),
        REPEAT_REQUESTS,
    ]
    assert world.read_facts()[-1]["warnings"] == restore["warnings"]


@story
async def test_the_plan_warns_of_damage_that_a_verification_has_found(world):
    catalog, chunk, number = await damage_a_pack(world)
    world.bucket().lose(chunk.pack.name)
    await catalog.record_damage([DamagedCopy(chunk.place, chunk.first, chunk.end, False, number, number)])
    await lose_everything(world)
    (warning,) = (await advance(world, 2, workers=False))["warnings"]
    assert warning.startswith("a verification found damaged objects that contain records of orders-1")


@story
async def test_the_newest_point_is_restored_without_the_oldest_commits_once_a_confirmation_names_the_last_of_them(
    world,
):
    await archive_kafka(world)
    world.kafka.delete_records("orders", 0, 17)
    world.kafka.delete_records("orders", 1, 2)
    await archive_more(world, b"c 2")
    world.kafka.delete_records("orders", 1, 3)
    lost = [f"commits/{number:020}" for number in range(1, await archive_more(world, b"c 3"))]
    for name in lost:
        world.bucket().lose(name)
    await lose_everything(world)
    restore = await advance(world, 2)
    assert (restore["phase"], world.topic_names) == ("Pending", set())
    assert f"add {lost[-1]} to spec.restoreFrom.allowMissing" in restore["message"]
    allow(world, lost[-1])
    restore = await advance(world)
    assert (restore["phase"], list_values(world)) == ("Completed", [[], [b"c 3"], []])
    assert f"up to {lost[-1]}" in restore["warnings"][0]
