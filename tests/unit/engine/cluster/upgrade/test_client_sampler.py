"""Samples of a cluster's clients: which offsets are read, how often, and what a sample says if Kafka fails."""

import asyncio
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.upgrade import client_sampler
from sluice.engine.cluster.upgrade.client_sampler import ClientSampler
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.cluster.upgrade import client_samples
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.cluster.upgrade.node_pages import NODES, NodePages
from tests.unit.plan.cluster.upgrade.played_clients import commits, ends


@pytest.fixture
def world():
    made = World()
    for topic in ("orders", "sluice-probe"):
        made.kafka.create_topic(topic, partitions=2)
        made.kafka.produce(topic, 0, *"abc")
    made.kafka.commit_offsets("billing", {("orders", 0): 2, ("sluice-probe", 0): 1})
    made.kafka.commit_offsets("sluice-replay", {("orders", 0): 1})
    return made


@pytest.fixture
def pages():
    return NodePages()


@pytest.fixture
def sampler(world, pages):
    return ClientSampler(world.context, pages.read)


async def sample_baseline(world, sampler, *, upgrade="first", client_seconds=60, later=0):
    world.now += timedelta(seconds=later)
    return await sampler.sample_baseline(CLUSTER, NODES, KafkaSnapshot(await world.admin()), upgrade, client_seconds)


async def test_a_sample_has_the_offsets_of_clients_with_their_brokers_and_the_nodes_that_respond(world, sampler, pages):
    pages.away = {2}
    [sample] = await sample_baseline(world, sampler)
    watched = [*ends("orders", 0, 1), *commits("billing", "orders", 0)]
    assert sample.offsets == dict(zip(watched, (3, 0, 2), strict=True))
    assert sample.leaders[TopicPartition("orders", 1)] == world.kafka.find_partition("orders", 1).leader
    assert sample.coordinators == {"billing": world.kafka.find_coordinator("billing")}
    assert sample.nodes.keys() == {0, 1}


def put_copy(world, phase):
    spec = {"mode": "Copy", "source": {"topic": "backlog"}, "target": {"topic": "orders"}}
    key = world.put("ReplayJob", "refill", spec)
    world.merge(key, {"status": {"phase": phase}})
    return key


@pytest.mark.parametrize(("phase", "is_watched"), [("Running", False), ("Suspended", True), ("Completed", True)])
async def test_a_topic_that_a_replay_fills_is_not_expected_to_keep_growing(world, sampler, phase, is_watched):
    job = put_copy(world, phase)
    for _ in range(2):
        await sample_baseline(world, sampler, later=10)
    world.merge(job, {"status": {"phase": "Completed"}})
    samples = await sample_baseline(world, sampler, later=10)
    assert bool(samples[-1].offsets) == is_watched


async def test_no_topic_of_a_cluster_that_is_being_restored_is_expected_to_keep_growing(world, sampler, monkeypatch):
    await sample_baseline(world, sampler)
    monkeypatch.setattr(client_sampler, "is_being_filled", lambda _: True)
    samples = await sample_baseline(world, sampler, later=10)
    assert not samples[-1].offsets


async def test_a_replay_that_starts_in_the_soak_does_not_hide_its_target(world, sampler):
    put_copy(world, "Running")
    for _ in range(2):
        world.now += timedelta(seconds=10)
        snapshot = KafkaSnapshot(await world.admin())
        samples = await sampler.sample_soak(CLUSTER, NODES, snapshot, "now", ends("orders", 0), 60)
    assert list(samples[-1].offsets) == ends("orders", 0)


async def test_samples_are_ten_seconds_apart_and_one_is_taken_at_the_end_of_the_minute(world, sampler):
    for _ in range(16):
        samples = await sample_baseline(world, sampler, later=4)
    assert [sample.at - samples[0].at for sample in samples] == [0, 12, 24, 36, 48, 60]
    for later in (0, 11, 11, 11, 11, 11, 5):
        samples = await sample_baseline(world, sampler, upgrade="second", later=later)
    assert [sample.at - samples[0].at for sample in samples] == [0, 11, 22, 33, 44, 55, 60]


async def test_sampling_begins_again_after_a_long_interruption_but_not_after_a_slow_reconciliation(world, sampler):
    await sample_baseline(world, sampler)
    assert len(await sample_baseline(world, sampler, later=600)) == 2
    for interruption, samples in ((60, 3), (600, 1)):
        world.now += timedelta(seconds=interruption)
        sampler.drop_outdated_baseline(CLUSTER)
        assert len(await sample_baseline(world, sampler)) == samples


async def test_no_offsets_are_read_if_only_the_load_is_needed(world, sampler):
    [sample] = await sample_baseline(world, sampler, client_seconds=0)
    assert (sample.offsets, len(sample.nodes)) == ({}, 3)
    assert not world.asked["ListOffsets"]


async def test_the_largest_topics_and_the_groups_with_members_are_preferred(world, sampler, monkeypatch):
    monkeypatch.setattr(client_samples, "MOST_TOPICS", 1)
    monkeypatch.setattr(client_samples, "MOST_GROUPS", 1)
    world.kafka.create_topic("abandoned")
    world.kafka.commit_offsets("shipping", {("orders", 0): 1})
    world.kafka.join("shipping", ["orders"])
    [sample] = await sample_baseline(world, sampler)
    assert {offset.subject for offset in sample.offsets} == {("topic", "orders"), ("group", "shipping")}


async def test_a_long_soak_keeps_ten_minutes_of_samples_and_leaves_out_a_deleted_topic(world, sampler):
    for _ in range(30):
        world.now += timedelta(seconds=60)
        snapshot = KafkaSnapshot(await world.admin())
        samples = await sampler.sample_soak(CLUSTER, NODES, snapshot, "now", commits("billing", "orders", 0), 86_400)
    assert len(samples) == 11
    assert samples[-1].offsets.keys() == {*ends("orders", 0), *commits("billing", "orders", 0)}
    world.kafka.delete_topic("orders")
    [sample] = await sampler.sample_soak(CLUSTER, NODES, KafkaSnapshot(snapshot.admin), "later", ends("orders"), 60)
    assert (sample.offsets, sample.error) == ({}, "")


@pytest.mark.parametrize(("fault", "error"), [("fails", "no route"), ("hangs", "a broker didn't respond")])
async def test_offsets_that_cannot_be_read_leave_an_error_and_the_counters(world, sampler, monkeypatch, fault, error):
    async def read_offsets(*_):
        if fault == "hangs":
            await asyncio.Event().wait()
        raise KafkaUnreachableError("no route")

    if fault == "hangs":  # on a busy machine, the failure can take longer than this
        monkeypatch.setattr(client_sampler, "_READ_SECONDS", 0.01)
    monkeypatch.setattr(await world.admin(), "each_latest_offset", read_offsets)
    [sample] = await sample_baseline(world, sampler)
    assert error in sample.error
    assert len(sample.nodes) == 3


async def test_a_broker_that_never_lists_its_groups_costs_one_sample_and_the_next_one_chooses_again(
    world, sampler, monkeypatch
):
    with monkeypatch.context() as hanging:
        hanging.setattr(client_sampler, "_CHOOSE_SECONDS", 0.01)
        hanging.setattr(await world.admin(), "list_groups", asyncio.Event().wait)
        [failed] = await sample_baseline(world, sampler)
    assert failed.error == "a broker didn't respond within 0.01 s"
    assert len(failed.nodes) == 3

    _, sample = await sample_baseline(world, sampler, later=10)
    assert {offset.subject for offset in sample.offsets} == {("topic", "orders"), ("group", "billing")}
