"""A rewound group follows the start of its partitions, but only while its offsets are still the Rewind's to move."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, once_at
from sluice.api.objects import Key
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.replay.replays import JOB, put_cluster, put_object, write_records

CLUSTER_REF = {"name": CLUSTER.name, "namespace": CLUSTER.namespace}
AGAIN, NEVER_AGAIN = Outcome(requeue_after=15), Outcome()


@pytest.fixture
async def world(world):
    await world.rewind.complete()
    return world


def delete_records(world, *starts):
    for partition, start in enumerate(starts):
        world.kafka.delete_records("orders", partition, start)


def claim_group(world, namespace, topic):
    put_object(world, Key("ConsumerGroup", namespace, "billing"), {"clusterRef": CLUSTER_REF, "topics": [topic]})


def request_another_rewind(world):
    spec = {"clusterRef": CLUSTER_REF, "mode": "Rewind", "rewind": {"group": "billing", "to": {"at": "Latest"}}}
    put_object(world, JOB._replace(name="next"), spec)


@pytest.mark.parametrize(
    ("starts", "offsets", "commits"),
    [((39, 40, 40), [40, 40, 40], 0), ((41, 40, 39), [41, 40, 40], 1), ((50, 60, 70), [50, 60, 70], 1)],
)
async def test_only_offsets_before_the_first_record_are_moved_and_reported(world, starts, offsets, commits):
    delete_records(world, *starts)
    assert [await world.job.reconcile() for _ in range(2)] == [AGAIN, AGAIN]
    assert (world.rewind.list_offsets(), world.rewind.moves) == (offsets, 1 + commits)
    assert [event["reason"] for event in await world.flush_events()].count("PositionOutOfRange") == commits


@pytest.mark.parametrize(
    ("obstacle", "outcome"),
    [
        pytest.param(lambda world: world.rewind.join(), NEVER_AGAIN, id="members"),
        pytest.param(lambda world: put_cluster(world, {"readOnly": True}), NEVER_AGAIN, id="read-only"),
        pytest.param(lambda world: claim_group(world, "elsewhere", "source"), NEVER_AGAIN, id="another namespace"),
        pytest.param(lambda world: claim_group(world, "ns", "orders"), NEVER_AGAIN, id="a ConsumerGroup does it"),
        pytest.param(
            lambda world: put_cluster(world, {}, tenants=[{"namespace": "others", "prefixes": ["billing"]}]),
            NEVER_AGAIN,
            id="another tenant",
        ),
        pytest.param(lambda world: world.job.annotate(paused="true"), NEVER_AGAIN, id="paused"),
        pytest.param(request_another_rewind, AGAIN, id="another Rewind"),
        pytest.param(lambda world: world.kafka.refuses.update(OffsetFetch="GROUP_AUTHORIZATION_FAILED"), AGAIN),
        pytest.param(lambda world: world.delete(CLUSTER), AGAIN, id="no cluster"),
    ],
)
async def test_no_commit_is_attempted_against_an_obstacle(world, obstacle, outcome):
    delete_records(world, 50)
    obstacle(world)
    world.asked.clear()
    assert (await world.job.reconcile(), world.asked["OffsetCommit"], world.job.phase) == (outcome, 0, "Completed")


async def test_a_short_job_that_commits_during_the_check_keeps_its_offset(world):
    delete_records(world, 50, 50)
    once_at(world.kafka, "before_request", "ListOffsets", lambda: world.rewind.commit(70))
    assert (await world.job.reconcile(), world.rewind.list_offsets()) == (AGAIN, [70, 40, 40])
    await world.job.reconcile()
    assert world.rewind.list_offsets() == [70, 50, 40]


async def test_a_member_that_joins_just_before_the_commit_ends_the_checks(world):
    delete_records(world, 50)
    once_at(world.kafka, "before_request", "OffsetCommit", world.rewind.join)
    assert (await world.job.reconcile(), world.rewind.list_offsets()) == (NEVER_AGAIN, [40, 40, 40])


async def test_an_undone_rewind_leaves_the_group_alone(world):
    world.job.annotate(undo="a")
    await world.job.reconcile_until("Undone")
    write_records(world, 10, topic="orders")
    delete_records(world, 105)
    assert (await world.job.reconcile(), world.rewind.list_offsets()) == (NEVER_AGAIN, [100, 100, 100])


async def test_the_checks_last_for_seven_days(world):
    world.now += timedelta(days=7, seconds=-1)
    assert await world.job.reconcile() == AGAIN
    world.now += timedelta(seconds=1)
    assert await world.job.reconcile() == NEVER_AGAIN


@pytest.mark.parametrize(("ttl", "seconds"), [(5, 5), (3600, 15)])
async def test_neither_the_next_check_nor_the_end_of_the_ttl_is_missed(world, ttl, seconds):
    world.job.edit(ttlSecondsAfterFinished=ttl)
    assert await world.job.reconcile() == Outcome(requeue_after=seconds)
