"""The workers of a restore: their access to the archive, small chunks, damage, and compacted topics."""

import asyncio
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.archive_builder import ArchivedRecord
from sluice.archive.errors import BucketRefusedError
from sluice.archive.keys.access import ArchiveAccess
from sluice.engine.archive.grants import withdraw_grants
from sluice.engine.restore import worker_setup
from sluice.engine.runtime.errors import WaitingError
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.manifests.metadata import decode_secret
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import KeyId, PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.worker.restore import chunk_reader, join_chunks_across_commits
from tests.unit.engine.restore.restores import (
    advance,
    lose_everything,
    make_workers,
    pass_time,
    read_restore,
    read_unconsumed,
    restart_operator,
    story,
)
from tests.unit.engine.restore.small_restores import (
    A1,
    A2,
    A3,
    B1,
    B2,
    COMPACT,
    DAY_MS,
    NO_B,
    begin_restore,
    count_up,
    fail_job,
    find_access_secret,
    make_archive,
    make_commits,
    read_pairs,
    read_values,
    read_workers_positions,
)


@story
async def test_workers_have_the_root_key_and_the_writers_identity_only_while_they_run(world):
    await make_commits(world, 1, orders=1)
    await lose_everything(world)
    world.put_secret(CLUSTER.namespace, "deleting", {"AWS_ACCESS_KEY_ID": "operator", "AWS_SECRET_ACCESS_KEY": "key"})
    storage = {"url": world.bucket().url, "secretName": "bucket", "operatorSecretName": "deleting"}
    world.put_archive(storage=storage, template={"serviceAccountName": "archive"})
    await advance(world, 2, workers=False)

    def read_login():
        access = ArchiveAccess.from_json(decode_secret(find_access_secret(world))["access.json"])
        assert access.keys
        return access.bucket.credentials["AWS_ACCESS_KEY_ID"]

    (job,) = world.kubernetes.peek_all("Job")
    assert (job["spec"]["template"]["spec"]["serviceAccountName"], read_login()) == ("archive", "id")
    world.put_secret(CLUSTER.namespace, "bucket", {"AWS_ACCESS_KEY_ID": "rotated", "AWS_SECRET_ACCESS_KEY": "key"})
    await advance(world, 1, workers=False)
    assert read_login() == "rotated"
    fail_job(world)
    await advance(world, 1, workers=False)
    assert find_access_secret(world) is None
    world.delete(*world.find_keys("Job"))
    assert (await advance(world))["phase"] == "Completed"
    assert find_access_secret(world) is None


@story
async def test_failed_workers_lose_the_root_key_even_if_kafka_doesnt_answer(world):
    await make_commits(world, 1, orders=1)
    await begin_restore(world)
    with patch.object(KafkaAdmin, "describe_cluster", side_effect=KafkaUnreachableError("no broker answers")):
        with pytest.raises(WaitingError):
            await world.reconcile(CLUSTER)
        assert find_access_secret(world) is not None
        fail_job(world)
        with pytest.raises(WaitingError):
            await world.reconcile(CLUSTER)
    assert find_access_secret(world) is None


@pytest.mark.parametrize("loss", ["positions", "record"])
@story
async def test_a_restore_that_cant_go_on_keeps_no_root_key(world, loss):
    await make_commits(world, 1, orders=1)
    await begin_restore(world)
    world.kafka.delete_topic("orders")
    if loss == "record":
        world.kafka.delete_topic("sluice-restore")
        world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
        await restart_operator(world)
    else:
        fail_job(world)
    await advance(world, 2, workers=False)
    assert find_access_secret(world) is None


@story
async def test_small_chunks_are_read_pack_by_pack_and_written_together_but_never_across_a_groups_offset(world):
    archive, orders = await make_commits(world, 60, orders=4)
    await archive.commit(point=True, groups={"billing": {PartitionId(orders, 0): 45}})
    await begin_restore(world)
    world.bucket().requests.clear()

    assert (await advance(world))["phase"] == "Completed"

    assert [read_values(world, "orders", number) for number in range(4)] == [count_up(60)] * 4
    assert sum(name.startswith("packs/") for _, name in world.bucket().requests) == 60
    batches = [sum(not batch.control for batch in part.batches) for part in world.kafka.topics["orders"].partitions]
    assert batches == [2, 1, 1, 1]
    assert read_unconsumed(world.kafka, "billing") == {("orders", 0): count_up(60, 30)}


@story
async def test_reading_stays_a_bounded_way_ahead_of_a_kafka_that_takes_nothing(world):
    archive = await make_archive(world)
    orders = archive.add_topic("orders")
    for _ in range(60):
        archive.append(orders, 0, [bytes(20_000)])
        await archive.commit(point=True)
    small = worker_setup.WorkerLimits(buffer_bytes=50_000, fetch_bytes=50_000)
    with (
        patch.object(worker_setup, "RESTORE_LIMITS", small),
        patch.object(chunk_reader, "_GROUP_BYTES", 10_000),
        patch.object(join_chunks_across_commits, "_LARGE_BYTES", 10_000),
        patch("sluice.worker.restore.source._QUEUED_BYTES", 50_000),
        patch("sluice.worker.kafka_sink.KafkaSink.send", lambda *_, **__: asyncio.sleep(0)),
    ):
        await begin_restore(world)
        world.bucket().requests.clear()
        await advance(world, 1)
    assert 0 < sum(action != "create" and name.startswith("packs/") for action, name in world.bucket().requests) < 20


@pytest.mark.parametrize("kind", ["lost pack", "changed pack", "lost commit"])
@story
async def test_damage_stops_only_its_partitions_and_they_go_on_when_the_object_is_back(world, kind):
    archive, big = await make_commits(world, 2, big=1)
    tiny, bucket = archive.add_topic("tiny"), world.bucket()
    for number in range(62):
        archive.append(*((tiny, 0, [b"%d" % number]) if number < 3 else (big, 0, [b"%d" % (number - 1)])))
        await archive.commit(point=True)
    await archive.catalog.summarize()
    commit = await archive.catalog.read_commit(4)
    name = f"commits/{4:020}" if kind == "lost commit" else commit.chunks[0].pack.name
    sound = bucket.read(name)
    versions = bucket.objects[name]
    await begin_restore(world)
    (bucket.damage if kind == "changed pack" else bucket.lose)(name)
    (worker,) = make_workers(world)
    running = asyncio.create_task(asyncio.wait_for(worker.run(), 500))

    await pass_time(world, 400)

    assert (read_values(world, "big"), read_values(world, "tiny")) == (count_up(61), [b"0"])
    positions = await read_workers_positions(world)
    assert [positions[TopicPartition(topic, 0)].damage for topic in ("big", "tiny")] == [None, (1, 2, name)]
    versions[-1].data, bucket.objects[name] = sound, versions
    await running
    assert read_values(world, "tiny") == count_up(3)


@pytest.mark.parametrize("config", [{}, COMPACT])
@story
async def test_a_confirmation_reaches_a_running_worker_which_skips_only_what_is_damaged(world, config):
    archive = await make_archive(world)
    state, packs = archive.add_topic("state", config=config), []
    for number in range(4):
        archive.append(state, 0, [(b"key %d" % number, b"%d" % number)])
        packs.append((await archive.commit(point=True)).chunks[0].pack.name)
    await begin_restore(world)
    world.bucket().lose(packs[1])
    (worker,) = make_workers(world)
    running = asyncio.create_task(asyncio.wait_for(worker.run(), 500))
    await pass_time(world, 10)
    assert read_values(world, "state") == [b"0"]

    allowed = {"spec": {"restoreFrom": {"allowMissing": packs[1:3]}}}
    world.merge(CLUSTER, allowed)
    await advance(world, 1, workers=False)

    counts = await running
    assert read_values(world, "state") == [b"0", b"2", b"3"]
    assert (counts.invalid, counts.expired, [sample[:2] for sample in counts.samples]) == (1, 0, [(1, packs[1])])


@pytest.mark.parametrize("kind", ["lost commit", "changed commit", "lost keyrings"])
@story
async def test_the_rest_is_restored_without_a_commit_or_a_months_keys(world, kind):
    archive = await make_archive(world, 40)
    orders, bucket, month = archive.add_topic("orders"), world.bucket(), f"keys/{archive.day[:7]}"
    for number in range(64):
        archive.append(orders, 0, [b"%d" % number])
        await archive.commit(point=True)
        archive.now_ms += 35 * DAY_MS if number == 0 else 0
    await archive.catalog.summarize()
    name, lost = (month, 0) if kind == "lost keyrings" else (f"commits/{5:020}", 4)
    await begin_restore(world)
    for stored in [one for one in bucket.objects if one.startswith(name)]:
        (bucket.damage if kind == "changed commit" else bucket.lose)(stored)
    await advance(world, 1)
    assert [position.damage for position in (await read_workers_positions(world)).values()] == [(lost, lost + 1, name)]

    world.merge(CLUSTER, {"spec": {"restoreFrom": {"allowMissing": [name]}}})

    assert (await advance(world))["phase"] == "Completed"
    assert read_values(world, "orders") == count_up(lost) + count_up(64, lost + 1)


async def pause_at_a_pack(world, name):
    """Start the worker, and return it when it asks for this pack. The answer waits for the returned event."""
    asked, answer = asyncio.Event(), asyncio.Event()

    async def hold(_, requested):
        if requested == name:
            asked.set()
            await answer.wait()

    world.bucket().before = hold
    (worker,) = make_workers(world)
    running = asyncio.create_task(asyncio.wait_for(worker.run(), 500))
    await asked.wait()
    return running, answer


@pytest.mark.parametrize("seconds", [0, 10])
@story
async def test_what_is_erased_replaced_or_expired_while_it_runs_is_no_damage(world, seconds):
    archive, orders = await make_commits(world, 4, orders=1)
    packs = [(await archive.catalog.read_commit(number)).chunks[0].pack.name for number in range(1, 5)]
    await begin_restore(world)
    running, answer = await pause_at_a_pack(world, packs[0])

    world.bucket().before = None
    await archive.erase(orders, b"key 2")
    await archive.replace_key(KeyId(orders, archive.day))
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    for name in packs:
        world.bucket().lose(name)
    await pass_time(world, seconds)
    answer.set()

    assert (await running).expired == 1
    assert read_values(world, "orders") == [b"1", b"3"]


@story
async def test_an_erasure_replaces_the_workers_of_a_restore(world):
    archive, _ = await make_commits(world, 1, orders=1)
    await begin_restore(world)
    await withdraw_grants(world.context, archive.repository.identity.archive_id, 2)
    assert not world.find_keys("Job")
    assert (await advance(world))["phase"] == "Completed"


@story
async def test_a_worker_that_cant_open_the_archive_soon_says_why(world):
    await make_commits(world, 1, orders=1)
    await begin_restore(world)
    world.bucket().refuses_credentials = True
    (worker,) = make_workers(world)
    with pytest.raises(Exception, match=r"the archive can't be read: .* rejects the credentials"):
        await asyncio.wait_for(worker.run(), 60)


async def restore_state(world, config, days, groups=None):
    """Restore a topic that has got these lists of records, one on each day, up to the day before the point."""
    archive = await make_archive(world, len(days))
    state = archive.add_topic("state", config=config)
    for records in days:
        if records:
            archive.append(state, 0, records, per_batch=2, codec=3)
        await archive.commit()
        archive.now_ms += DAY_MS - 10_000
    offsets = {group: {PartitionId(state, 0): offset} for group, offset in (groups or {}).items()}
    await archive.commit(point=True, groups=offsets)
    await begin_restore(world)
    assert (await advance(world))["phase"] == "Completed"
    return read_pairs(world)


NO_KEY, EMPTY_KEY = (None, b"1"), (b"", b"1")
LAG = {"min.compaction.lag.ms": str(5 * DAY_MS // 2)}


@pytest.mark.parametrize(
    ("config", "days", "restored"),
    [
        pytest.param(COMPACT, [[A1, B1, A2], [A3]], [B1, A3], id="each key's last record"),
        pytest.param({"cleanup.policy": "compact,delete"}, [[A1], [A2]], [A2], id="also with retention"),
        pytest.param({"cleanup.policy": "delete"}, [[A1], [A2]], [A1, A2], id="all without compaction"),
        pytest.param({"cleanup.policy": ""}, [[A1], [A2]], [A1, A2], id="all under a hold"),
        pytest.param(COMPACT, [[NO_KEY, EMPTY_KEY] * 2], [NO_KEY, NO_KEY, EMPTY_KEY], id="all without a key"),
        pytest.param(COMPACT | LAG, [[A1, A2], [B1], [A3], [B2, A1]], [A2, B1, A3, B2, A1], id="all within the lag"),
        pytest.param(COMPACT, [[B1, A1], [], [NO_B]], [A1, NO_B], id="a recent tombstone"),
        pytest.param(COMPACT, [[B1, A1, NO_B], [], []], [A1], id="no old tombstone"),
        pytest.param(COMPACT, [[B1, NO_B], [], [B2]], [B2], id="a key that came back"),
        pytest.param(
            COMPACT | {"delete.retention.ms": str(2**63 - 1)}, [[B1, NO_B], [], []], [NO_B], id="a tombstone for ever"
        ),
        pytest.param(
            COMPACT, [[B1], [], [ArchivedRecord(b"b", None, 1)]], [NO_B], id="a recent tombstone with an old time"
        ),
    ],
)
@story
async def test_a_topic_comes_back_with_what_the_cleaner_would_have_left(world, config, days, restored):
    assert await restore_state(world, config, days) == restored


@story
async def test_a_long_scan_outlasts_a_short_outage_of_the_bucket(world):
    archive = await make_archive(world)
    state, packs = archive.add_topic("state", config=COMPACT), []
    for number in range(40):
        archive.append(state, 0, [(b"key", b"%d" % number)])
        packs.append((await archive.commit(point=True)).chunks[0].pack.name)
    await begin_restore(world)
    failures = [BucketRefusedError("the credentials have expired")]

    async def answer_slowly(_, name):
        if name in packs:
            await asyncio.sleep(15)
        if name == packs[30] and failures:
            raise failures.pop()

    world.bucket().before = answer_slowly
    (worker,) = make_workers(world)
    with (
        patch.object(chunk_reader, "_GROUP_BYTES", 1),
        patch.object(chunk_reader, "_GROUP_CHUNKS", 1),
        patch.object(chunk_reader, "_GROUPS_AHEAD", 1),
    ):
        await asyncio.wait_for(worker.run(), 2000)

    assert (read_pairs(world), failures) == ([(b"key", b"39")], [])


@story
async def test_a_group_that_is_behind_still_gets_an_old_tombstone(world):
    days = [[(b"c", b"1"), (b"c", None), B1, A1, NO_B, A2], [], []]
    assert await restore_state(world, COMPACT, days, {"behind": 3, "done": 6}) == [B1, A1, NO_B, A2]
    unconsumed = [read_unconsumed(world.kafka, group)["state", 0] for group in ("behind", "done")]
    assert unconsumed == [[b"1", None, b"2"], []]


@story
async def test_a_worker_that_continues_keeps_the_tombstones_of_values_that_are_written(world):
    archive = await make_archive(world, 9)
    state, packs = archive.add_topic("state", config=COMPACT), []
    for records in ([B1], [A1], [NO_B]):
        archive.append(state, 0, records)
        packs.append((await archive.commit()).chunks[0].pack.name)
    archive.now_ms += 9 * DAY_MS
    await archive.commit(point=True)
    lost = world.bucket().objects.pop(packs[2])
    await begin_restore(world)
    await advance(world, 2)
    assert read_pairs(world) == [B1, A1]

    world.bucket().objects[packs[2]] = lost

    assert (await advance(world))["phase"] == "Completed"
    assert read_pairs(world) == [B1, A1, NO_B]


@story
async def test_an_abandoned_restore_says_that_compacted_topics_lack_keys(world):
    archive = await make_archive(world)
    archive.append(archive.add_topic("state", config=COMPACT), 0, [A1])
    await archive.commit(point=True)
    await begin_restore(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})

    await advance(world, workers=False)

    assert any("topic state is missing every key whose latest" in one for one in read_restore(world)["warnings"])
