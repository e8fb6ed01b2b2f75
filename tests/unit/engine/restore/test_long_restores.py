"""Restores that are large, or that take days: their workers' plan, their positions, and an archive that moves on."""

import random
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.engine.restore import worker_setup
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import PartitionId
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.worker.assignment import Assignment, KafkaAccess
from tests.unit.engine.restore.disk_space import find_size, leave_free
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    check_restored,
    lose_everything,
    pass_time,
    read_unconsumed,
    restart_operator,
    story,
)
from tests.unit.engine.restore.small_restores import (
    A1,
    A2,
    B1,
    COMPACT,
    begin_restore,
    fail_job,
    find_access_secret,
    make_archive,
    make_commits,
    read_pairs,
    read_values,
    read_workers_positions,
)


async def wait_two_days(world, *, restarts=False):
    """Kafka forgets offsets after a day, and the operator looks every three hours."""
    world.kafka.static_config["offsets.retention.minutes"] = "1440"
    for _ in range(16):
        await pass_time(world, 3 * 3600)
        world.kafka.expire_offsets()
        await world.settle(CLUSTER)
        if restarts:
            world.restart()
            await world.settle(CLUSTER)


@pytest.mark.parametrize(
    ("workers", "restarts"),
    [("absent", False), ("absent", True), ("failed", False), ("stopped for a full disk", False)],
)
@story
async def test_a_restore_that_waits_for_longer_than_kafka_keeps_offsets_goes_on(world, workers, restarts):
    archive = await make_archive(world)
    orders, packs = archive.add_topic("orders", 2), []
    for partition, value in ((0, b"0"), (0, b"1"), (1, b"2"), (1, b"3"), (1, b"4")):
        archive.append(orders, partition, [value])
        packs.append((await archive.commit()).chunks[0].pack.name)
    await archive.commit(point=True, groups={"billing": {PartitionId(orders, number): 1 for number in range(2)}})
    lost = world.bucket().objects.pop(packs[-1])
    await begin_restore(world, RESTORE | {"parallelism": 2})
    await advance(world, 1)
    if workers == "failed":
        fail_job(world)
    elif workers != "absent":
        leave_free(world.kafka, 10)

    await wait_two_days(world, restarts=restarts)

    world.bucket().objects[packs[-1]] = lost
    leave_free(world.kafka, 1_000_000)
    for job in world.find_keys("Job"):
        world.delete(job)
    restore = await advance(world)
    assert (restore["phase"], restore["records"], read_values(world, "orders", 1)) == (
        "Completed",
        5,
        [b"2", b"3", b"4"],
    )
    assert read_unconsumed(world.kafka, "billing") == {("orders", 0): [b"1"], ("orders", 1): [b"3", b"4"]}


@story
async def test_positions_that_sluice_commits_again_keep_the_workers_notes(world):
    archive = await make_archive(world)
    state, orders = archive.add_topic("state", config=COMPACT), archive.add_topic("orders")
    for number in range(30):
        archive.append(state, 0, [(b"%d %d" % (number, key), b"value") for key in range(10)])
        await archive.commit()
    archive.append(orders, 0, [b"lost"])
    world.bucket().lose((await archive.commit(point=True)).chunks[0].pack.name)
    await begin_restore(world)
    await advance(world, 1)
    before = {place: position.note for place, position in (await read_workers_positions(world)).items()}
    assert sorted((note.scanned, bool(note.damage)) for note in before.values()) == [(0, True), (300, False)]

    await wait_two_days(world)

    assert {place: position.note for place, position in (await read_workers_positions(world)).items()} == before


async def archive_a_base_after_the_point(world):
    """The point has ``a=1``. The later base lacks it, since ``a=2`` has superseded it by then."""
    archive = await make_archive(world)
    state = archive.add_topic("state", config=COMPACT)
    archive.append(state, 0, [A1, B1])
    await archive.commit()
    await archive.commit(point=True)
    await begin_restore(world)
    archive.append(state, 0, [A2])
    await archive.commit()
    archive.copy_base(state, 0, 0, 3, without=[0])
    await archive.commit(point=True)
    return archive


@pytest.mark.parametrize("expires", [False, True])
@story
async def test_the_result_names_a_compacted_topic_whose_exact_copy_has_expired_meanwhile(world, expires):
    archive = await archive_a_base_after_the_point(world)
    if expires:
        await archive.catalog.amend(ArchiveExpiry(first_commit=2))

    restore = await advance(world)

    assert (restore["phase"], read_pairs(world)) == ("Completed", [B1] if expires else [A1, B1])
    assert ["exact copy of the compacted topic state expired" in one for one in restore["warnings"]] == (
        [True] if expires else []
    )


@story
async def test_a_restore_that_has_copied_everything_ends_without_its_bucket(world):
    await archive_a_base_after_the_point(world)
    await advance(world, 1)
    world.bucket().refuses_credentials = True
    await restart_operator(world)

    restore = await advance(world)

    assert restore["phase"] == "Completed"
    assert "couldn't check that the archive still has an exact copy of the compacted topic" in restore["warnings"][0]


@story
async def test_a_broker_that_doesnt_answer_once_lets_no_restore_begin_that_cannot_fit(world):
    world.kafka.produce("orders", 2, b"x" * 100_000)
    await archive_kafka(world)
    await lose_everything(world)
    leave_free(world.kafka, 150_000)
    await advance(world, 2)
    ask = KafkaAdmin._log_dirs

    async def ask_all_but_one(admin, broker, **options):
        if broker == min(world.kafka.brokers):
            raise KafkaUnreachableError("it restarts with a larger disk")
        return await ask(admin, broker, **options)

    with patch.object(KafkaAdmin, "_log_dirs", ask_all_but_one):
        restore = await advance(world, 1, workers=False)

    assert (restore["phase"], world.topic_names) == ("Pending", set())
    assert "isn't responding, so Sluice can't check whether the restore fits" in restore["message"]


@story
async def test_the_size_that_the_cleaner_had_left_is_no_limit_for_a_topic_that_keeps_its_history(world):
    world.kafka.create_topic("state", 1, {"cleanup.policy": "compact,delete", "segment.ms": "1000"})
    world.kafka.produce("state", 0, *((b"key", b"%d" % number * 1000) for number in range(60)))
    await archive_kafka(world)
    world.kafka.delete_records("state", 0, 1)
    world.kafka.produce("state", 0, (b"key", b"last"))
    await archive_kafka(world)
    world.kafka.clean()
    await archive_kafka(world)
    await lose_everything(world)
    world.put("RetentionHold", "case", {"topics": ["state"], "reason": "a case"})

    restore = await advance(world)

    assert find_size(restore, "state")["bytes"] == pytest.approx(restore["bytes"], rel=0.1)


@story
async def test_workers_that_fail_lose_the_root_key_also_while_the_archive_cannot_be_opened(world):
    await make_commits(world, 1, orders=1)
    await begin_restore(world)
    world.delete(*world.find_keys("Archive"), force=True)
    await advance(world, 1, workers=False)
    assert find_access_secret(world) is not None
    fail_job(world)
    await advance(world, 1, workers=False)
    assert find_access_secret(world) is None


@story
async def test_the_message_about_a_lost_pack_names_the_entry_for_its_whole_day(world):
    archive, _ = await make_commits(world, 20, orders=2)
    await begin_restore(world)
    for name in [name for name in world.bucket().objects if name.startswith("packs/")][1:-1]:
        world.bucket().lose(name)
    assert f'"packs/{archive.day}/"' in (await advance(world, 2))["message"]


def make_large_plan(topics, groups):
    """Topics of ten partitions with offsets as after some years, which each group has nearly read."""
    chance = random.Random(1)  # noqa: S311 - it has to be repeatable
    restored = []
    for number in range(topics):
        starts = [chance.randrange(10**9, 10**10) for _ in range(10)]
        ends = [start + chance.randrange(10**6, 10**8) for start in starts]
        restored.append(
            RestoredTopic(
                name=f"shop.orders.events-{number}.v1",
                source_id=chance.randbytes(11).hex(),
                replicas=3,
                config={},
                starts=starts,
                ends=ends,
            )
        )
    offsets = {
        f"group-{group}": {t.name: {n: end - chance.randrange(10**4) for n, end in enumerate(t.ends)} for t in restored}
        for group in range(groups)
    }
    return RestorePlan(
        archive_id="archive",
        kafka_id="kafka",
        commit=1,
        newest_commit=1,
        point_ms=0,
        parallelism=4,
        topics=restored,
        groups=offsets,
        acls=[],
        missing=0,
        warnings=[],
    )


def test_ten_thousand_partitions_with_five_groups_each_fit_into_the_workers_plan():
    plan = make_large_plan(1000, 5)
    worker_setup.require_room(plan)
    ids = {topic.name: topic.source_id[::-1] for topic in plan.topics}
    assignment = worker_setup.build_assignment(plan, "n", "run", KafkaAccess(("k:1",)), ids, dict.fromkeys(ids, 2**26))
    text = worker_setup.encode_assignment(assignment)
    assert (len(assignment.to_json()) > 2**20, len(text) < 2**20 * 0.6) == (True, True)
    assert Assignment.from_json(text) == assignment


@story
async def test_workers_restore_by_a_compressed_plan_and_keep_it(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    with patch.object(worker_setup, "LARGEST_ASSIGNMENT", 0), patch("sluice.engine.restore.planning.require_room"):
        await advance(world, 2, workers=False)
        (job,) = world.kubernetes.peek_all("Job")
        await advance(world, 5, workers=False)
        assert [one["metadata"]["uid"] for one in world.kubernetes.peek_all("Job")] == [job["metadata"]["uid"]]
        await advance(world)
    check_restored(world, lost)
