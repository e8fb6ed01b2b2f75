"""Restores from a copy or a replica of a live archive, in which any recent object may be missing."""

import copy
import random
from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.objects import Key
from sluice.archive.catalog import missing_objects
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import amendment_name, commit_name, summary_name
from sluice.archive.upkeep.verify import verify_archive
from sluice.engine.runtime.errors import UserError
from sluice.plan.archive import incomplete_archives
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import KeyId, PartitionId
from sluice.plan.archive.incomplete_archives import REPEAT_REQUESTS
from sluice.plan.times import format_ms
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.incomplete_copies import allow, write
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    lose_everything,
    pass_time,
    read_unconsumed,
    restart_operator,
    run_workers,
    story,
)
from tests.unit.engine.restore.small_restores import count_up, make_archive, read_pairs, read_values
from tests.unit.engine.standby.standbys import FOLLOW, archive_primary, promote, start_standby

ARCHIVE = Key("Archive", CLUSTER.namespace, "main")


async def make_orders(world, commits):
    archive = await make_archive(world, days_ago=1)
    orders = archive.add_topic("orders")
    await write(archive, orders, commits)
    return archive, orders


async def find_pack(archive, number):
    return (await archive.catalog.read_commit(number)).chunks[0].pack.name


async def ask(world, restore=RESTORE):
    """Lose the cluster, and return the status of the restore, which has to be waiting."""
    await lose_everything(world, restore)
    status = await advance(world, 2)
    assert (status["phase"], world.topic_names) == ("Pending", set()), status
    assert world.condition(CLUSTER, "Stalled") == ("True", "RestoreBlocked")
    return status


async def confirm(world, *entries, **fields):
    allow(world, *entries, **fields)
    status = await advance(world)
    assert status["phase"] == "Completed", status
    return status


async def read_refusal(world):
    """The reason why the Archive doesn't write, long after the previous writer has stopped."""
    await pass_time(world, 120)
    refusal = await world.try_reconcile(ARCHIVE)
    assert isinstance(refusal, UserError), refusal
    return refusal.message


def list_writes(world):
    return [request for request in world.bucket().requests if request[0] in ("create", "delete", "extend_lock")]


async def end_before_a_summary(world, archive):
    for number in range(61, 67):
        world.bucket().lose(commit_name(number))
    return 61


async def lose_a_commit(world, archive):
    world.bucket().lose(commit_name(65))
    return 65


async def lose_the_newest_point(world, archive):
    await archive.commit(refresh=False)
    world.bucket().lose(commit_name(66))
    return 66


async def lose_a_summarized_commit(world, archive):
    world.bucket().lose(commit_name(60))
    return 60


async def lose_packs_before_a_commit(world, archive):
    for name in (await find_pack(archive, 58), await find_pack(archive, 62), commit_name(65)):
        world.bucket().lose(name)
    return 58


async def lose_the_last_packs(world, archive):
    for number in (65, 66):
        world.bucket().lose(await find_pack(archive, number))
    return 65


async def lose_a_new_topics_key(world, archive):
    archive.append(archive.add_topic("new"), 0, [b"x"])
    await archive.commit(point=True)
    world.bucket().lose(max(name for name in world.bucket().objects if name.startswith("keys/2")))
    return 67


async def lose_a_new_index_key(world, archive):
    await archive.repository.keyrings.replace_index_key(1)
    await archive.catalog.refresh()
    for _ in range(5):
        await archive.commit(point=True)
    world.bucket().lose(max(name for name in world.bucket().objects if name.startswith("keys/index")))
    return 67


async def end_before_an_amendments_commit(world, archive):
    await archive.catalog.amend(NewTimeline(2, "restored-kafka", 66))
    world.bucket().lose(commit_name(66))
    return 66


@pytest.mark.parametrize(
    "lose",
    [
        end_before_a_summary,
        end_before_an_amendments_commit,
        lose_a_commit,
        lose_the_newest_point,
        lose_a_summarized_commit,
        lose_packs_before_a_commit,
        lose_the_last_packs,
        lose_a_new_topics_key,
        lose_a_new_index_key,
    ],
)
@story
async def test_the_last_complete_point_is_restored_after_one_confirmation_and_nothing_is_written(world, lose):
    archive, _ = await make_orders(world, 66)
    first_missing = await lose(world, archive)
    point = (await archive.catalog.read_commit(first_missing - 1)).point
    world.bucket().requests.clear()

    asked = await ask(world)
    assert asked["missing"] == [f"commits-from/{first_missing}"]
    assert "is about 23 hours" in asked["message"]
    assert f'from {format_ms(point.time_ms)}, add "commits-from/{first_missing}"' in asked["message"]
    result = await confirm(world, *asked["missing"])

    assert read_values(world, "orders") == count_up(first_missing - 1)
    assert "this cluster isn't archived" in result["warnings"][1]
    assert "repeat the Erasures, revocations and holds" in result["warnings"][2]
    assert "with a new prefix" in await read_refusal(world)
    world.delete(ARCHIVE, force=True)
    await restart_operator(world)
    world.put_archive(allowTakeoverFrom=archive.catalog.amendments.timelines[-1].kafka_id)
    assert "isn't archived" in await read_refusal(world)
    assert (list_writes(world), world.find_keys("Job")) == ([], [])


@story
async def test_a_rehearsal_that_declines_the_earlier_point_gets_the_newest_one(world):
    archive, _ = await make_orders(world, 4)
    pack = await find_pack(archive, 3)
    world.bucket().lose(pack)
    await lose_everything(world)
    world.put_archive(clusterRef={"name": "live"})
    assert (await advance(world, 2))["missing"] == ["commits-from/3"]

    result = await confirm(world, pack)

    assert (result["commit"], read_values(world, "orders")) == (4, [b"0", b"1", b"3"])


@story
async def test_the_restored_cluster_is_archived_in_a_new_prefix(world):
    await make_orders(world, 3)
    world.bucket().lose(commit_name(2))
    await confirm(world, *(await ask(world))["missing"])

    world.delete(ARCHIVE, force=True)
    world.put_archive(storage={"url": "s3://acme/second", "secretName": "bucket"})
    await world.settle(ARCHIVE)

    assert world.status(ARCHIVE)["timeline"] == 1
    assert world.bucket("s3://acme/second").read(amendment_name(1)) is not None


@story
async def test_a_time_before_the_loss_is_compared_with_the_last_complete_point(world):
    archive, _ = await make_orders(world, 10)
    times = {number: format_ms((await archive.catalog.read_commit(number)).time_ms) for number in (4, 8)}
    world.bucket().lose(commit_name(9))

    asked = await ask(world, RESTORE | {"time": times[4]})
    assert f'allowOlderThan: "{times[8]}"' in asked["message"]
    await confirm(world, *asked["missing"], allowOlderThan=times[8])

    assert read_values(world, "orders") == count_up(4)


@pytest.mark.parametrize("entry", ["commits-from/3", "commits-from/6", "commits-from/900", "lost-amendment/1"])
@story
async def test_an_entry_that_is_left_in_git_has_no_effect_on_a_complete_archive(world, entry):
    await make_orders(world, 5)
    await lose_everything(world)

    result = await confirm(world, entry)

    assert read_values(world, "orders") == count_up(5)
    assert "missing" not in " ".join(result["warnings"])


@story
async def test_an_entry_confirms_no_later_loss_and_a_replica_that_catches_up_needs_none(world):
    await make_orders(world, 5)
    late = world.bucket().objects.pop(commit_name(4))

    assert (await ask(world, RESTORE | {"allowMissing": ["commits-from/2"]}))["missing"] == ["commits-from/4"]
    world.bucket().objects[commit_name(4)] = late

    assert (await advance(world))["phase"] == "Completed"
    assert read_values(world, "orders") == count_up(5)


@story
async def test_the_newest_point_can_be_restored_without_a_missing_pack_instead(world):
    archive, _ = await make_orders(world, 4)
    pack = await find_pack(archive, 3)
    world.bucket().lose(pack)

    assert f'add "{pack}", or "packs/{archive.day}/"' in (await ask(world))["message"]
    result = await confirm(world, pack)

    assert read_values(world, "orders") == [b"0", b"1", b"3"]
    assert "but without 1 offset" in result["message"]
    assert result["warnings"].count(REPEAT_REQUESTS) == 1


@story
async def test_an_erasure_and_a_new_key_from_after_the_point_apply(world):
    archive, orders = await make_orders(world, 6)
    await archive.erase(orders, b"1")
    old_key = KeyId(orders, archive.day)
    await archive.replace_key(old_key)
    await archive.repository.keyrings.drop([old_key])
    await archive.erase(orders, b"2", "another-erasure")
    for number in (5, 6):
        world.bucket().lose(commit_name(number))

    await confirm(world, *(await ask(world))["missing"])

    assert read_values(world, "orders") == [b"0", b"3"]


@pytest.mark.parametrize(("count", "lost"), [(4, [3]), (66, [61, 64])])
@story
async def test_a_hole_among_the_amendments_has_its_own_confirmation_and_all_others_apply(world, count, lost):
    archive, orders = await make_orders(world, 5)
    await archive.erase(orders, b"0")
    for number in range(3, count):
        await archive.catalog.amend(ArchiveExpiry(first_commit=1, keep=f"{number}d"))
    await archive.erase(orders, b"1", "another-erasure")
    for name in (*map(amendment_name, lost), commit_name(4)):
        world.bucket().lose(name)
    entries = [f"lost-amendment/{number}" for number in lost]

    assert (await ask(world))["missing"] == [*entries, "commits-from/4"]
    allow(world, "commits-from/4", *map(amendment_name, lost))
    asked = await advance(world, 2)
    assert asked["missing"] == entries
    assert "erased or expired records may reappear" in asked["message"]
    result = await confirm(world, "commits-from/4", *entries)

    assert read_values(world, "orders") == [b"2"]
    assert f"amendment {lost[0]} of the archive is missing" in result["warnings"][1]


async def start_a_generation(archive, orders):
    await archive.catalog.amend(NewTimeline(2, "restored-kafka", 3))
    await write(archive, orders, 2)
    archive.bucket.lose(commit_name(4))
    return "no amendment starts archive generation 2"


async def destroy_a_key(archive, orders):
    other = archive.add_topic("other")
    archive.append(other, 0, [b"x"])
    await archive.commit(point=True)
    await archive.replace_key(KeyId(other, archive.day))
    await archive.repository.keyrings.drop([KeyId(other, archive.day)])
    return "the encryption key of topic other"


@pytest.mark.parametrize("amend", [start_a_generation, destroy_a_key])
@story
async def test_a_sign_that_the_last_amendment_is_missing_needs_a_confirmation(world, amend):
    archive, orders = await make_orders(world, 3)
    sign = await amend(archive, orders)
    world.bucket().lose(amendment_name(2))
    world.bucket().requests.clear()

    asked = await ask(world)
    assert asked["missing"][0] == "lost-amendment/2"
    assert sign in asked["message"]
    await confirm(world, *asked["missing"])

    assert read_values(world, "orders")[:3] == count_up(3)
    assert "isn't archived" in await read_refusal(world)
    assert list_writes(world) == []


@story
async def test_a_verification_reports_a_missing_last_amendment(world):
    archive, orders = await make_orders(world, 3)
    await archive.catalog.amend(NewTimeline(2, "restored-kafka", 3))
    await write(archive, orders, 1)
    world.bucket().lose(amendment_name(2))

    (finding,) = (await verify_archive(await open_bucket(world))).findings

    assert finding.message.startswith(f"the object {amendment_name(2)} is missing")


@story
async def test_a_day_that_was_written_again_twice_shows_whether_its_second_amendment_is_missing(world):
    archive, orders = await make_orders(world, 3)
    first_key = KeyId(orders, archive.day)
    second_key = await archive.replace_key(first_key)
    await archive.replace_key(second_key)
    await archive.repository.keyrings.drop([first_key, second_key])
    whole = dict(world.bucket().objects)
    world.bucket().lose(amendment_name(3))
    with pytest.raises(DamagedArchiveError, match="was destroyed without an amendment"):
        await (await open_bucket(world)).missing.require_last_amendment()

    world.bucket().objects.update(whole)
    before = archive.catalog.amendments
    joined = replace(before.replaced[0], listing=before.replaced[1].listing)
    await archive.catalog.shorten_amendments(before, replace(before, replaced=(joined,)))

    assert (await verify_archive(await open_bucket(world))).findings == []


@pytest.mark.parametrize("how", ["lose", "damage"])
@story
async def test_a_point_is_restored_without_its_tail(world, how):
    kafka = world.kafka
    await archive_kafka(world)
    before = read_unconsumed(kafka, "billing")["orders", 0]
    kafka.produce("orders", 1, b"open", transaction=kafka.begin("flink", timeout_ms=900_000))
    kafka.produce("orders", 1, b"behind")
    kafka.commit("billing", {("orders", 0): 15})
    await archive_kafka(world)
    commit = await (await open_bucket(world)).catalog.find_point()
    getattr(world.bucket(), how)(commit.point.tail.chunks[-1].pack.name)

    assert (await ask(world))["missing"] == [f"tail/{commit.number}"]
    result = await confirm(world, f"tail/{commit.number}")

    assert read_values(world, "orders", 1) == [b"c 0", b"c 1"]
    assert read_unconsumed(world.kafka, "billing")["orders", 0] == before
    assert "the committed records behind open transactions aren't restored" in result["warnings"][0]
    assert REPEAT_REQUESTS in result["warnings"]
    assert "but without" not in result["message"]


@story
async def test_no_standby_starts_from_an_incomplete_archive(world):
    await make_orders(world, 4)
    world.bucket().lose(commit_name(3))

    assert "a standby can't start" in (await ask(world, FOLLOW))["message"]
    assert not [name for name in world.bucket().objects if name.startswith("handovers/")]


@pytest.mark.parametrize("has_copied_them", [False, True])
@story
async def test_a_failover_ends_before_missing_commits(world, has_copied_them):
    primary = await start_standby(world)
    first_missing = (await open_bucket(world)).catalog.head.number + 1
    primary.produce("orders", 1, b"later")
    await archive_primary(world)
    await archive_primary(world)
    if has_copied_them:
        await run_workers(world)
    world.bucket().lose(commit_name(first_missing))
    await restart_operator(world)
    promote(world, "Failover")

    assert f'"commits-from/{first_missing}"' in (await advance(world, 3))["message"]
    result = await confirm(world, f"commits-from/{first_missing}")
    world.bucket().requests.clear()

    assert read_values(world, "orders", 1) == [b"c 0", b"c 1", *([b"later"] if has_copied_them else [])]
    assert "this cluster isn't archived" in " ".join(result["warnings"])
    assert REPEAT_REQUESTS in result["warnings"]
    assert "isn't archived" in await read_refusal(world)
    assert list_writes(world) == []


async def live(archive, chance, steps, topics, truth, erasures):
    """Write, erase, encrypt again and summarize at random. Note each point's records, and each Erasure's amendment."""
    for _ in range(steps):
        topic = chance.choice(topics)
        draw = chance.random()
        if draw < 0.08:
            key = b"key %d" % chance.randrange(6)
            await archive.erase(topic, key, f"erasure-{len(erasures)}")
            end = archive.positions[PartitionId(topic, 0)].offset
            erasures[amendment_name(archive.catalog.amendments.count)] = archive.names[topic], key, end
        elif draw < 0.12:
            topics.append(archive.add_topic(f"topic-{len(topics)}"))
        elif draw < 0.16 and (keys := await archive.repository.keyrings.list_keys([topic])):
            await archive.replace_key(keys[-1])
            await archive.repository.keyrings.drop(keys[-1:])
        else:
            archive.append(topic, 0, [(b"key %d" % chance.randrange(6), b"%d" % len(truth))])
            commit = await archive.commit(point=not truth or chance.random() < 0.6)
            truth[commit.number] = {archive.names[place.topic_id]: list(log) for place, log in archive.log.items()}
            await archive.catalog.summarize()


@pytest.mark.parametrize("seed", range(12))
@story
async def test_a_replica_without_random_recent_objects_gives_a_true_point_or_reports_what_it_lacks(world, seed):
    chance = random.Random(seed)  # noqa: S311 - it has to be repeatable
    bucket = world.bucket()
    archive = await make_archive(world, days_ago=1)
    topics, truth, erasures = [archive.add_topic("orders")], {}, {}
    await live(archive, chance, 60, topics, truth, erasures)
    replicated = set(bucket.objects)
    safe_point = archive.head.point_commit
    await live(archive, chance, 25, topics, truth, erasures)
    recent = [name for name in bucket.objects if name not in replicated]
    lost = set(chance.sample(recent, chance.choice([1, 3, len(recent) // 2])))
    for name in lost:
        bucket.lose(name)
    before = copy.deepcopy(bucket.objects)
    await lose_everything(world)

    entries = []
    for _ in range(12):
        status = await advance(world, 2)
        if status["phase"] == "Completed":
            break
        entries += status.get("missing", ())
        allow(world, *entries)

    assert status["phase"] == "Completed", status
    assert bucket.objects == before
    has_skipped = "but without" in status["message"]
    replaced_recently = any(name.startswith("listings/") for name in recent)
    assert replaced_recently or (status["commit"] >= safe_point and not has_skipped), status
    for name, records in truth[status["commit"]].items():
        erased = {
            amendment: [(one.key, one.value) for one in records if one.key == key and one.offset < end]
            for amendment, (topic, key, end) in erasures.items()
            if topic == name
        }
        hidden = {pair for amendment, pairs in erased.items() if amendment not in lost for pair in pairs}
        maybe_removed = {pair for pairs in erased.values() for pair in pairs}
        restored = read_pairs(world, name)
        assert restored == [(one.key, one.value) for one in records if (one.key, one.value) in restored]
        assert hidden.isdisjoint(restored)
        assert has_skipped or {(one.key, one.value) for one in records} - maybe_removed <= set(restored)
    last_amendment = max(name for name in bucket.objects if name.startswith("amendments/"))
    for name in lost:
        if name.startswith("amendments/") and name < last_amendment:
            assert f"lost-amendment/{int(name[-20:])}" in entries


@story
async def test_an_entry_that_is_left_in_git_doesnt_give_up_the_commits_of_later_days(world, monkeypatch):
    monkeypatch.setattr(incomplete_archives, "COMMITS_OF_A_DAY", 10)
    archive, orders = await make_orders(world, 5)
    never_replicated = await find_pack(archive, 4)
    await write(archive, orders, 20)
    world.bucket().lose(never_replicated)

    asked = await ask(world, RESTORE | {"allowMissing": ["commits-from/4"]})
    assert asked["missing"] == ["commits-from/4-40"]
    await write(archive, orders, 10)  # the replica grows while the user confirms
    await confirm(world, "commits-from/4", *asked["missing"])

    assert read_values(world, "orders") == count_up(3)


@story
async def test_the_search_doesnt_read_each_commit_of_a_copy_that_was_interrupted_before_its_packs(world):
    archive, _ = await make_orders(world, 400)
    for number in range(10, 401):
        world.bucket().lose(await find_pack(archive, number))
    repository = await open_bucket(world)
    world.bucket().requests.clear()

    assert (await repository.missing.find_incomplete_commit()).number == 10
    assert len([request for request in world.bucket().requests if request[1].startswith("commits/")]) < 60


@story
async def test_the_name_of_an_amendment_that_doesnt_decrypt_is_still_the_only_confirmation_for_it(world):
    archive, orders = await make_orders(world, 3)
    await archive.catalog.amend(NewTimeline(2, "restored-kafka", 3))
    await write(archive, orders, 1)
    world.bucket().damage(amendment_name(2))
    await lose_everything(world)

    result = await confirm(world, amendment_name(2))

    assert read_values(world, "orders") == count_up(4)
    assert REPEAT_REQUESTS in result["warnings"]


@story
async def test_a_lost_listing_doesnt_hide_the_sign_of_a_missing_amendment_in_another_topic(world):
    archive = await make_archive(world, days_ago=1)
    first, second = sorted([archive.add_topic("orders"), archive.add_topic("other")])
    await write(archive, first, 1)
    await write(archive, second, 1)
    await archive.replace_key(KeyId(first, archive.day))
    (listing,) = (replacement.listing for replacement in archive.catalog.amendments.replaced)
    between = await archive.replace_key(KeyId(first, archive.day, 2))
    await archive.replace_key(KeyId(second, archive.day))
    assert between.number == 3
    await archive.repository.keyrings.drop([KeyId(first, archive.day, 2), KeyId(second, archive.day)])
    for name in (listing, amendment_name(3), amendment_name(4)):
        world.bucket().lose(name)

    with pytest.raises(DamagedArchiveError, match="was destroyed without an amendment"):
        await (await open_bucket(world)).missing.require_last_amendment()


@story
async def test_a_switchover_doesnt_close_the_primary_for_a_standby_that_ends_before_missing_commits(world):
    await start_standby(world)
    first_missing = (await open_bucket(world)).catalog.head.number + 1
    await archive_primary(world)
    await archive_primary(world)
    world.bucket().lose(commit_name(first_missing))
    await restart_operator(world)
    allow(world, f"commits-from/{first_missing}")
    promote(world, "Switchover")

    message = (await advance(world, 3))["message"]

    assert "the switchover can't start" in message
    assert f'"commits-from/{first_missing}"' in message, message


async def stay_quiet(archive, commits):
    for _ in range(commits):
        await archive.commit(point=True, refresh=False)
    await archive.catalog.refresh()
    await archive.catalog.summarize(most=100)


def count_reads(world):
    return len([name for _, name in world.bucket().requests if not name.startswith("keys/")])


@story
async def test_a_copy_without_the_packs_of_the_last_burst_is_recognized_after_quiet_hours(world):
    archive, _ = await make_orders(world, 30)
    await stay_quiet(archive, 1100)
    for number in range(21, 31):
        world.bucket().lose(await find_pack(archive, number))

    asked = await ask(world)

    assert asked["missing"] == ["commits-from/21"]
    await confirm(world, *asked["missing"])
    assert read_values(world, "orders") == count_up(20)


@story
async def test_a_record_whose_pack_has_arrived_doesnt_hide_the_missing_packs_of_an_earlier_burst(world):
    archive, orders = await make_orders(world, 5)
    await stay_quiet(archive, 300)
    await write(archive, orders, 1)
    await stay_quiet(archive, 300)
    world.bucket().lose(await find_pack(archive, 4))

    assert (await (await open_bucket(world)).missing.find_incomplete_commit()).number == 4


@story
async def test_a_lost_commit_before_quiet_hours_is_found(world):
    archive, _ = await make_orders(world, 5)
    await stay_quiet(archive, 500)
    world.bucket().lose(commit_name(5))

    assert (await (await open_bucket(world)).missing.find_incomplete_commit()).name == commit_name(5)


@pytest.mark.parametrize(
    ("records_every", "has_summaries", "most_reads"), [(1, True, 16), (70, True, 300), (0, True, 150), (0, False, 180)]
)
@story
async def test_the_search_of_a_complete_archive_takes_few_requests_and_isnt_repeated(
    world, monkeypatch, records_every, has_summaries, most_reads
):
    monkeypatch.setattr(missing_objects, "COMPLETE_IN_A_ROW", 8)
    monkeypatch.setattr(missing_objects, "_MOST_QUIET_COMMITS", 70 if has_summaries else 16)
    archive, orders = await make_orders(world, 1)
    for number in range(2, 641):
        if records_every and number % records_every == 0:
            archive.append(orders, 0, [b"x"])
        await archive.commit(point=True, refresh=False)
    await stay_quiet(archive, 0)
    if not has_summaries:
        for last in range(64, 641, 64):
            world.bucket().lose(summary_name(1, last))
    missing = (await open_bucket(world)).missing
    world.bucket().requests.clear()

    assert await missing.find_incomplete_commit() is None
    assert count_reads(world) <= most_reads
    world.bucket().requests.clear()
    assert await missing.find_incomplete_commit() is None
    assert count_reads(world) == 0


@story
async def test_a_lost_commit_isnt_offered_as_an_object_to_skip_but_its_name_remains_a_valid_entry(world):
    await make_orders(world, 10)
    world.bucket().lose(commit_name(9))

    asked = await ask(world)
    assert asked["missing"] == ["commits-from/9"]
    assert f'"{commit_name(9)}"' not in asked["message"]

    allow(world, commit_name(9))
    asked = await advance(world, 2)
    assert "0 to 8 of orders-0" in asked["message"]
    assert "given up because of a lost archive commit" in asked["message"]
    await confirm(world, commit_name(9), *asked["missing"])
    assert read_values(world, "orders") == [b"9"]
