"""A replay puts keys where the target's producers do, or is refused."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW
from sluice.plan.times import format_time
from tests.unit.engine.replay.keyed_topics import KEYS, write_keys
from tests.unit.engine.replay.replays import LOGIN, YESTERDAY, deny_operator, put_cluster, put_topic, write_records
from tests.unit.engine.topic.keyed_logs import HASHES

EARLIER = YESTERDAY - timedelta(hours=1)
BY_KEY = {"source": {"topic": "old"}, "target": {"topic": "new", "partitioning": "ByKey"}}
PRESERVE = {"source": {"topic": "old"}, "target": {"topic": "new"}}


def add_topics(world, old, new):
    world.kafka.create_topic("old", old)
    world.kafka.create_topic("new", new)


async def plan(world, **spec):
    world.job.apply(**spec)
    await world.job.reconcile()
    return world.job.phase


async def test_keys_do_not_keep_their_numbers_in_a_topic_with_more_partitions(world):
    add_topics(world, 6, 12)
    write_keys(world, "old", "Murmur2")

    assert await plan(world, **PRESERVE) == "Refused"
    assert "set spec.target.partitioning to ByKey" in world.job.message()
    assert await plan(world, uid="2", **BY_KEY) == "Planned"


@pytest.mark.parametrize("new", [4, 12])
async def test_the_advice_to_copy_by_key_includes_the_partitioner_that_this_needs(world, new):
    add_topics(world, 6, new)
    write_records(world, [(key, b"{}") for key in KEYS], topic="old", partitions=[5])

    assert await plan(world, **PRESERVE) == "Refused"
    assert "to ByKey and set spec.partitioner in the Topic object of new" in world.job.message()

    put_topic(world, topicName="new", partitions=new, partitioner="Murmur2")
    assert await plan(world, uid="2", **BY_KEY) == "Planned"


async def test_records_without_keys_keep_their_numbers_in_any_topic(world):
    add_topics(world, 3, 12)
    write_records(world, [(None, b"{}")], topic="old")

    assert await plan(world, **PRESERVE) == "Planned"


@pytest.mark.parametrize(("of_target", "phase"), [("CRC32", "Planned"), ("Murmur2", "Refused")])
@pytest.mark.parametrize("is_declared", [False, True])
async def test_keys_keep_their_numbers_only_if_the_target_has_the_same_partitioner(
    world, of_target, phase, is_declared
):
    add_topics(world, 6, 6)
    write_keys(world, "old", "CRC32")
    if is_declared:
        put_topic(world, topicName="new", partitions=6, partitioner=of_target)
    else:
        write_keys(world, "new", of_target, time=EARLIER)

    assert await plan(world, **PRESERVE) == phase


@pytest.mark.parametrize(("of_target", "frozen"), [(None, "CRC32"), ("FNV1a", "FNV1a"), ("Murmur2", None)])
async def test_the_plan_freezes_the_partitioner_of_the_targets_keys_or_else_of_the_sources(world, of_target, frozen):
    add_topics(world, 6, 12)
    write_keys(world, "old", "CRC32")
    if of_target:
        write_keys(world, "new", of_target, time=EARLIER)

    await plan(world, **BY_KEY)

    assert world.job.status["plan"].get("partitioners", {}).get("new") == frozen


def find_ambiguous_key():
    return next(key for key in KEYS if len({HASHES[name](key) % 2 for name in ("Murmur2", "CRC32", "FNV1a")}) == 1)


@pytest.mark.parametrize(("keys", "phase"), [(KEYS, "Refused"), ([find_ambiguous_key()], "Planned")])
async def test_a_sample_that_fits_several_partitioners_is_enough_only_if_they_agree(world, keys, phase):
    add_topics(world, 1, 2)
    write_keys(world, "old", "CRC32", keys)
    write_keys(world, "new", "CRC32", [find_ambiguous_key()], EARLIER)

    assert await plan(world, **BY_KEY) == phase


async def test_keys_that_fit_no_partitioner_need_a_declaration(world):
    add_topics(world, 6, 12)
    write_keys(world, "old", "Custom")

    assert await plan(world, **BY_KEY) == "Refused"
    assert "set spec.partitioner" in world.job.message()

    put_topic(world, topicName="new", partitions=12, partitioner="CRC32")
    assert await plan(world, uid="2", **BY_KEY) == "Planned"


async def test_a_source_that_sluice_may_not_read_is_assumed_to_have_keys(world):
    add_topics(world, 3, 6)
    write_records(world, [(None, b"{}")], topic="old")
    put_cluster(world, LOGIN)
    deny_operator(world, "Read", "Topic", "old")

    assert await plan(world, **BY_KEY) == "Refused"
    assert "set spec.partitioner" in world.job.message()


async def test_a_range_in_which_the_source_grew_is_copied_in_two_parts(world):
    add_topics(world, 3, 12)
    write_keys(world, "old", "Murmur2", [b"early-%d" % number for number in range(600)], EARLIER)
    world.kafka.add_partitions("old", 6)
    write_keys(world, "old", "Murmur2", [b"late-%d" % number for number in range(1200)])
    growth = {"time": format_time(YESTERDAY)}

    assert await plan(world, **BY_KEY) == "Refused"
    assert "grew from 3 to 6 partitions" in world.job.message()
    for side in ("to", "from"):
        part = BY_KEY | {"source": {"topic": "old", "range": {side: growth}}}
        assert await plan(world, uid=side, dryRun=True, **part) == "Planned"


@pytest.mark.parametrize("growth", [False, True])
async def test_keys_are_sampled_although_compaction_has_emptied_the_first_offsets(world, growth):
    world.kafka.create_topic("old", 3, {"cleanup.policy": "compact"})
    world.kafka.create_topic("new", 12)
    for _ in range(2):
        write_keys(world, "old", "Murmur2", [b"early-%d" % number for number in range(600)], EARLIER)
    for partition in world.kafka.topics["old"].partitions:
        partition.roll()
    world.kafka.clean()
    if growth:
        world.kafka.add_partitions("old", 6)
    write_keys(world, "old", "Murmur2", [b"late-%d" % number for number in range(1200)])

    phase = await plan(world, **BY_KEY)

    assert world.kafka.find_partition("old", 0).records()[0].offset > 100
    assert phase == ("Refused" if growth else "Planned")


async def test_a_redrive_places_keys_by_the_partitioner_that_its_grown_origin_shows(world):
    world.kafka.create_topic("orders", 6)
    write_keys(world, "orders", "CRC32", time=NOW - timedelta(hours=1))
    redrive = {"format": "Connect", "topics": [{"origin": "orders"}]}

    await plan(world, mode="Redrive", source={"topic": "source"}, redrive=redrive, provenance="Headers")

    assert world.job.status["plan"]["partitioners"] == {"orders": "CRC32"}
    assert world.job.status["plan"]["destinations"][0]["byKey"]


async def test_the_samples_of_a_topic_with_many_partitions_need_few_fetches(world):
    add_topics(world, 1, 300)
    write_keys(world, "old", "CRC32")
    write_keys(world, "new", "CRC32", [b"%d" % number for number in range(900)], EARLIER)

    await plan(world, **BY_KEY)

    assert world.job.status["plan"]["partitioners"] == {"new": "CRC32"}
    assert world.asked["Fetch"] < 50
