"""Replays into topics whose Topics have ``delivery: AtMostOnce`` or a ``partitioner``."""

import pytest

from sluice.api.choices import Partitioner
from sluice.plan.replay.planning import redrive
from sluice.plan.replay.planning.delivery import warn_of_allowed_repeats
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.worker.shard import choose_routing
from tests.support.plan_warnings import texts_of, warnings_of
from tests.unit.engine.replay.keyed_topics import add_keyed_source
from tests.unit.engine.replay.replays import add_targets, put_topic, start_replay
from tests.unit.engine.replay.rewind.rewinds import add_rewind

BY_KEY = {"topic": "target", "partitioning": "ByKey"}
REDRIVE = {
    "mode": "Redrive",
    "source": {"topic": "source"},
    "redrive": {"format": "Connect", "topics": [{"origin": "target"}]},
    "provenance": "Headers",
}


@pytest.mark.parametrize("spec", [{}, REDRIVE])
async def test_a_replay_into_an_at_most_once_topic_needs_a_confirmation_that_names_it(world, spec):
    put_topic(world, delivery="AtMostOnce")
    world.job.apply(**spec, allowRepeatsIn=["other"])
    await world.job.reconcile_until("Refused")
    assert "spec.allowRepeatsIn: [target]" in world.job.message()
    await start_replay(world, uid="2", **spec, allowRepeatsIn=["target"])
    assert warn_of_allowed_repeats("target") in warnings_of(world.job.status)


async def test_a_topic_that_becomes_at_most_once_after_the_plan_stops_the_start(world):
    world.job.apply()
    await world.job.reconcile()
    put_topic(world, delivery="AtMostOnce")
    await world.job.reconcile_until("Refused")
    assert not world.job.workers()


async def test_a_rewind_needs_the_confirmation_only_to_move_back(world):
    group = add_rewind(world).rewind
    put_topic(world, topicName="orders", delivery="AtMostOnce")
    group.apply()
    await world.job.reconcile_until("Refused")
    assert "spec.allowRepeatsIn: [orders]" in world.job.message()
    await group.complete(uid="2", allowRepeatsIn=["orders"])
    await group.complete(uid="3", to={"offset": 50}, only_forward=True)
    assert group.list_offsets() == [50, 50, 50]


async def test_by_key_freezes_the_declared_partitioner_and_murmur2_changes_no_hash(world):
    add_keyed_source(world)
    hashes = []
    for number, declared in enumerate(({}, {"partitioner": "Murmur2"}, {"partitioner": "CRC32"})):
        put_topic(world, **declared)
        world.job.apply(uid=str(number), target=BY_KEY, dryRun=True)
        await world.job.reconcile()
        hashes.append(world.job.status["plan"]["hash"])
    assert hashes[0] == hashes[1] != hashes[2]
    world.job.apply(uid="real", target=BY_KEY)
    await world.job.reconcile()
    put_topic(world, partitioner="FNV1a")
    await world.job.reconcile_until("Running")
    told = world.job.plan_of_workers()
    assert choose_routing(told, told.slices[0]).placement.partitioner is Partitioner.CRC32


async def test_by_key_is_refused_for_a_custom_partitioner_and_a_redrive_is_told_of_it(world):
    put_topic(world, partitioner="Custom")
    world.job.apply(target=BY_KEY)
    await world.job.reconcile_until("Refused")
    assert "partitioner: Custom" in world.job.message()
    await start_replay(world, uid="2", **REDRIVE)
    assert [way.partitioner for way in world.job.plan_of_workers().redrive.ways] == ["Custom"]


async def test_workers_of_an_earlier_release_can_read_a_redrive_without_partitioners(world):
    await start_replay(world, **REDRIVE)
    assert not any(name in world.job.plan_of_workers().to_json() for name in ("partitioner", "by_key"))


def redrive_from(origin, format_="Connect"):
    return REDRIVE | {"redrive": {"format": format_, "topics": [{"origin": origin, "target": "target"}]}}


@pytest.mark.parametrize(
    ("origin", "of_origin", "of_target", "by_key", "warning"),
    [
        ("target", None, None, False, None),
        ("target", None, "Murmur2", True, None),
        ("target", None, "Custom", False, None),
        ("alike", None, None, False, "keep their partition numbers"),
        ("alike", "CRC32", None, False, "keep their partition numbers"),
        ("alike", "CRC32", "FNV1a", True, None),
        ("alike", "Custom", "Custom", False, "keep their partition numbers"),
        ("alike", "CRC32", "Custom", True, "that have a key (they count as unroutable)"),
        ("narrow", "FNV1a", None, True, None),
        ("narrow", None, "CRC32", True, None),
        ("narrow", "Custom", "Custom", True, "that have a key (they count as unroutable)"),
    ],
)
async def test_a_redrive_places_keys_as_the_targets_writers_do_or_warns(
    world, origin, of_origin, of_target, by_key, warning
):
    add_targets(world, "alike")
    world.kafka.create_topic("narrow", 2)
    for name, partitioner in ((origin, of_origin), ("target", of_target)):
        if partitioner:
            put_topic(world, topicName=name, partitioner=partitioner)
    await start_replay(world, **redrive_from(origin))
    assert [way.by_key for way in world.job.plan_of_workers().redrive.ways] == [by_key]
    codes = WarningCode.KEYS_SPLIT, WarningCode.PARTITION_NUMBERS_KEPT, WarningCode.KEYS_UNROUTABLE
    said = [text for code in codes for text in texts_of(world.job.status, code)]
    assert [warning in text for text in said] == ([True] if warning else [])


@pytest.mark.parametrize("origin", ["narrow", "gone"])
async def test_a_redrive_is_refused_if_it_has_to_place_keys_and_nothing_shows_the_partitioner(world, origin):
    world.kafka.create_topic("narrow", 2)
    add_keyed_source(world)
    world.job.apply(**redrive_from(origin))

    await world.job.reconcile_until("Refused")

    assert "set spec.partitioner" in world.job.message()


@pytest.mark.parametrize(
    ("topic", "format_", "warning"),
    [
        ({"partitions": 3, "allowPartitions": 3}, "Connect", "Partitions were added"),
        ({}, "Sluice", "assign keys to partitions differently"),
    ],
)
async def test_numbers_are_kept_with_a_warning_if_a_topic_of_that_name_was_partitioned_differently(
    world, topic, format_, warning
):
    put_topic(world, **topic)
    add_keyed_source(world)
    await start_replay(world, **redrive_from("target", format_))
    (text,) = texts_of(world.job.status, WarningCode.PARTITION_NUMBERS_KEPT)
    assert warning in text


async def test_a_redrive_that_an_earlier_release_has_planned_keeps_its_partition_numbers(world, monkeypatch):
    put_topic(world, partitioner="CRC32")
    with monkeypatch.context() as earlier:
        earlier.setattr(redrive, "must_redrive_by_key", lambda *_: False)
        await start_replay(world, **redrive_from("gone"))
    plan, told = world.job.status["plan"], world.job.plan_of_workers()
    world.delete(*world.job.workers())
    world.restart()
    await world.job.reconcile(3)
    assert world.job.workers()
    assert (world.job.status["plan"], world.job.plan_of_workers().redrive) == (plan, told.redrive)
    assert not told.redrive.ways[0].by_key
