"""A replay whose copies Kafka would delete at its next retention check is refused."""

from datetime import timedelta

import pytest

from harness.replay_checks.dead_letters import write_dead_letter
from harness.simulated_engine.world import CLUSTER, NOW
from harness.simulation.kafka import NewRecord
from sluice.api.base import DRY_RUN_OF
from sluice.api.objects import Key
from sluice.engine.runtime.errors import WaitingError
from sluice.plan.times import format_time
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of
from tests.unit.engine.replay.planning.failed_replays import SAID, leave_failed_replay
from tests.unit.engine.replay.replays import put_topic, write_records

DAY_MS = 86_400_000
COPY = {"source": {"topic": "history"}, "target": {"topic": "week"}}


def days_ago(days):
    return NOW - timedelta(days=days)


def add_history(world, *days, retention_ms=-1, **config):
    """Topic ``history`` has one batch with a record of each age, and ``week`` keeps records for seven days."""
    world.kafka.create_topic("history", 1, {"retention.ms": retention_ms})
    world.kafka.create_topic("week", 1, config)
    world.kafka.produce("history", 0, *(NewRecord(b"k", b"{}", (), days_ago(day).timestamp() * 1000) for day in days))


def set_retention(world, topic, retention_ms):
    world.kafka.set_config(topic, {"retention.ms": retention_ms})


def starting_at(start):
    return COPY | {"source": {"topic": "history", "range": {"from": start}}}


async def plan(world, **spec):
    world.job.apply(**spec)
    await world.job.reconcile()
    return world.job.phase


async def test_the_refusal_states_a_retention_with_which_the_replay_runs(world):
    add_history(world, 300, 1)

    assert await plan(world, **COPY) == "Refused"
    assert "increase the topic's retention to 307d" in world.job.message()
    assert "spec.accept: [ShortRetention]" in world.job.message()

    set_retention(world, "week", 307 * DAY_MS)
    assert await plan(world, uid="2", **COPY) == "Planned"


async def test_an_accepted_loss_remains_in_the_plan_as_a_warning(world):
    add_history(world, 300)

    assert await plan(world, **COPY, accept=["ShortRetention"]) == "Planned"
    assert WarningCode.SHORT_RETENTION in codes_of(world.job.status)


@pytest.mark.parametrize(
    ("start", "phase"),
    [
        ({"at": "Earliest"}, "Planned"),
        ({"offset": 0}, "Refused"),
        ({"ago": "10d"}, "Refused"),
        ({"ago": "7d"}, "Refused"),
        ({"ago": "6d"}, "Planned"),
        ({"offset": 2}, "Planned"),
    ],
)
async def test_with_equal_retentions_only_a_chosen_start_whose_own_record_expires_is_refused(world, start, phase):
    add_history(world, 9, 6.999, 1, retention_ms=7 * DAY_MS)

    assert await plan(world, **starting_at(start)) == phase


async def test_old_copies_survive_behind_a_newer_record(world):
    add_history(world, 300)
    write_records(world, 1, topic="week", partitions=[0])

    assert await plan(world, **COPY, ordering="AcceptReordering") == "Planned"


@pytest.mark.parametrize("config", [{"message.timestamp.type": "LogAppendTime"}, {"cleanup.policy": "compact"}])
async def test_a_target_that_deletes_no_record_for_its_old_timestamp_is_not_refused(world, config):
    add_history(world, 300, **config)

    assert await plan(world, **COPY) == "Planned"


async def test_the_topic_for_invalid_records_needs_enough_retention_too(world):
    add_history(world, 300, **{"retention.ms": -1})
    put_topic(world, topicName="week", schema=SAID)

    phase = await plan(world, **COPY, validation={"onInvalid": "DeadLetter", "deadLetterTopic": "target"})

    assert phase == "Refused"
    assert "topic target keeps records for 7 days" in world.job.message()


async def test_a_redrive_is_judged_by_the_timestamp_that_it_restores(world):
    add_history(world, 10)
    (original,) = world.kafka.find_partition("history", 0).records()
    world.kafka.create_topic("letters", 1)
    world.kafka.produce("letters", 0, NewRecord(*write_dead_letter("Spring", "week", 0, original)))
    redrive = {"format": "Spring", "topics": [{"origin": "week"}]}

    phase = await plan(
        world,
        mode="Redrive",
        source={"topic": "letters"},
        redrive=redrive,
        provenance="Headers",
        ordering="AcceptReordering",
    )

    assert phase == "Refused"
    assert "retention to 17d" in world.job.message()


@pytest.mark.parametrize(("limit", "phase"), [(1000, "Refused"), (10**7, "Planned")])
async def test_copies_that_far_exceed_the_size_limit_of_a_partition_are_refused(world, limit, phase):
    add_history(world, 1, **{"retention.bytes": limit, "segment.bytes": 2**20})
    for _ in range(6):
        write_records(world, [(b"k", bytes(10_000))] * 50, topic="history", partitions=[0])

    assert await plan(world, **COPY) == phase


async def test_a_replay_waits_for_the_retention_that_the_same_commit_raises(world):
    add_history(world, 300)
    put_topic(world, topicName="week", partitions=1, config={"retention.ms": "400d"})
    world.job.apply(**COPY)

    assert "changes of Topic kafka/week" in (await world.job.expect_error()).message

    set_retention(world, "week", 400 * DAY_MS)
    await world.job.reconcile()
    assert world.job.phase == "Planned"


async def test_a_copy_by_key_waits_for_the_partitions_that_the_same_commit_adds(world):
    add_history(world, 1)
    put_topic(world, topicName="week", partitions=4, allowPartitions=4, partitioner="Murmur2")
    world.job.apply(source={"topic": "history"}, target={"topic": "week", "partitioning": "ByKey"})

    assert isinstance(await world.job.expect_error(), WaitingError)

    world.kafka.add_partitions("week", 4)
    await world.job.reconcile()
    assert world.job.status["plan"]["targetPartitions"] == 4


async def test_a_paused_topic_does_not_delay_a_replay_that_can_run(world):
    add_history(world, 1)
    put_topic(world, topicName="week", partitions=1, config={"retention.ms": "400d"})
    world.merge(Key("Topic", CLUSTER.namespace, "week"), {"metadata": {"annotations": {"sluice.dev/paused": "true"}}})

    assert await plan(world, **COPY) == "Planned"


async def test_a_new_replay_gives_its_topic_ten_seconds_to_arrive(world):
    add_history(world, 300)
    world.job.apply(**COPY)
    world.now = world.resource(world.job.key).created + timedelta(seconds=9)

    assert isinstance(await world.job.expect_error(), WaitingError)

    world.now += timedelta(seconds=1)
    await world.job.reconcile()
    assert world.job.phase == "Refused"


async def test_the_dry_run_of_a_command_is_refused_immediately(world):
    add_history(world, 300)
    world.job.apply(**COPY, dryRun=True)
    world.merge(world.job.key, {"metadata": {"annotations": {DRY_RUN_OF: "real"}}})
    world.now = world.resource(world.job.key).created

    await world.job.reconcile()

    assert world.job.phase == "Refused"


async def test_a_plan_whose_records_expire_before_its_start_is_refused(world):
    add_history(world, 6, retention_ms=7 * DAY_MS)
    await plan(world, **starting_at({"ago": "6d1h"}))
    world.now += timedelta(days=2)

    await world.job.reconcile()

    assert world.job.phase == "Refused"
    assert f"was planned at {format_time(NOW)}" in world.job.message()
    assert not world.job.workers()


@pytest.mark.parametrize(("copied", "phase"), [(50, "Refused"), (100, "Running")])
async def test_a_failed_replay_that_is_applied_again_is_judged_by_what_remains(world, copied, phase):
    set_retention(world, "source", -1)
    write_records(world, 100, time=NOW)
    put_topic(world, schema=SAID)
    await leave_failed_replay(world, copied, copied, copied)
    world.now += timedelta(days=6, hours=12)

    assert await plan(world, validation={}) == phase
