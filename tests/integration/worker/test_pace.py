"""Replays on a real Kafka that are slowed by rate limits or by a lagging group, and still copy exactly once."""

import asyncio
import random
import re
import signal
import subprocess
import time
from bisect import bisect_left
from dataclasses import replace
from datetime import timedelta
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer
from confluent_kafka import TopicPartition as ConsumedPartition

from harness.integration.replay import (
    JANUARY_2013,
    Replay,
    arrived,
    fill,
    make_replay,
    make_topic,
    on_kafka,
    outcome,
    producer,
    read_back,
    records,
    smaller,
)
from harness.integration.replay_world import acls, apply, job_of, pod, reach_phase, run_of, started, topics
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE, wait_until
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.journal.replay_positions import commit_positions, read_offsets
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import event_time_of
from sluice.worker.assignment import Partitioning, WorkerLimits
from sluice.worker.errors import ExitCode
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.rate import Rates


def test_a_rate_limited_worker_commits_its_records_and_follows_a_changed_limit(
    guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(guarded, 2), make_topic(guarded, 2)
    fill(guarded, source, 6000, 2)
    # It gives up after two seconds without a reason to wait: a pace is one.
    replay = make_replay(guarded, tmp_path, source, target, limits=WorkerLimits(stall_seconds=2))
    replay.limit(Rates(records=100))  # all would take a minute
    worker = replay.start()
    wait_until(lambda: bool(read_back(guarded, target)), "the first records, committed")
    assert worker.poll() is None
    assert sum(map(len, read_back(guarded, target).values())) < 6000
    worker.kill()
    worker.communicate()
    worker = replay.start()
    replay.limit(Rates(records=1_000_000, bytes=100_000_000))
    code, summary = outcome(worker)
    assert (code, summary["records"]) == (0, 6000)
    assert records(read_back(guarded, target)) == records(read_back(guarded, source))


class WatchingConsumer:
    """A ``read_committed`` consumer of librdkafka that looks, again and again, how far it could read.

    The time at which it polls a record says little on a busy machine. But a record that wasn't readable at one look and
    is at a later one became readable between the start of the first and the end of the second. Delays only widen that.
    """

    def __init__(self, kafka: KafkaCluster, topic: str, partitions: int) -> None:
        settings = {"bootstrap.servers": kafka.bootstrap, "group.id": topic, "isolation.level": "read_committed"}
        self.client = Consumer(settings)
        self._places = [ConsumedPartition(topic, number) for number in range(partitions)]
        self.looks: list[tuple[float, float, list[int]]] = []

    def look(self) -> int:
        """Note the last stable offsets, and return their sum."""
        began = time.monotonic()
        ends = [self.client.get_watermark_offsets(place, PATIENCE)[1] for place in self._places]
        self.looks.append((began, time.monotonic(), ends))
        return sum(ends)

    def watch(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        wait_until(lambda: self.look() >= 0 and time.monotonic() > end, "the end of the watch", every=0.05)


def test_a_consumer_gets_no_bursts_from_large_batches_a_paused_worker_or_a_dead_one(
    guarded: KafkaCluster, tmp_path: Path
) -> None:
    pace, count = 200, 4000
    source, target = make_topic(guarded, 2), make_topic(guarded, 3)
    client = producer(guarded, **{"compression.type": "zstd", "linger.ms": 10_000})
    for number in range(count):  # one batch in each partition
        client.produce(source, key=b"%d" % number, value=b"value", partition=number % 2, timestamp=JANUARY_2013)
    assert client.flush(PATIENCE) == 0
    replay = make_replay(guarded, tmp_path, source, target, shards=2)
    replay.plan = replace(replay.plan, partitioning=Partitioning(by_key=3))
    replay.save()
    replay.limit(Rates(records=pace))
    consumer = WatchingConsumer(guarded, target, 3)
    consumer.look()
    first, second = replay.start(0), replay.start(1)
    try:
        wait_until(lambda: consumer.look() > 2 * pace, "the first records", every=0.05)
        first.send_signal(signal.SIGSTOP)
        consumer.watch(3)
        first.send_signal(signal.SIGCONT)
        consumer.watch(2)
        second.kill()
        second.communicate()
        # A worker that dies while it writes leaves this behind. No kill could be sure to hit that moment.
        leftover = producer(guarded, **{"transactional.id": replay.plan.transactional_id(1)})
        leftover.init_transactions(PATIENCE)
        leftover.begin_transaction()
        for partition in range(3):
            leftover.produce(target, value=b"never committed", partition=partition)
        assert leftover.flush(PATIENCE) == 0
        consumer.watch(6)
        second = replay.start(1)
        wait_until(lambda: consumer.look() and None not in (first.poll(), second.poll()), "both ends", every=0.05)
        assert [outcome(worker)[0] for worker in (first, second)] == [0, 0]
        got = read_back(guarded, target)
        consumer.look()
    finally:
        consumer.client.close()
        first.kill()
        second.kill()
    assert sorted(int(key) for of in records(got).values() for key, *_ in of) == list(range(count))
    offsets = [[offset for offset, _ in got[partition]] for partition in range(3)]
    readable = [
        (began, ended, sum(map(bisect_left, offsets, ends, strict=True))) for began, ended, ends in consumer.looks
    ]
    for (began, _, before), (_, ended, after) in combinations(readable, 2):
        # That is three times the pace in one second, and 1.2 times in ten.
        assert after - before <= (ended - began + 2) * pace, f"{after - before} records in {ended - began:.1f} s"


def test_a_replay_keeps_the_timing_of_its_source_and_resumes_in_the_middle_of_a_pause(
    guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(guarded), make_topic(guarded)
    client = producer(guarded)
    hour = 3_600_000
    times = [0, 5, 10, hour, hour + 50, 2 * hour]  # one batch, whose records are an hour apart
    for number, at in enumerate(times):
        client.produce(source, value=str(number).encode(), partition=0, timestamp=JANUARY_2013 + at)
    assert client.flush(PATIENCE) == 0
    replay = make_replay(guarded, tmp_path, source, target, limits=WorkerLimits(stall_seconds=2))
    replay.limit(Rates(original=Rhythm()))
    worker = replay.start()
    wait_until(lambda: bool(read_back(guarded, target)), "the first records, committed")
    with pytest.raises(subprocess.TimeoutExpired):  # it would have given up by now if it took that for a stall
        worker.wait(4)
    worker.terminate()
    assert outcome(worker)[0] == ExitCode.STOPPED
    assert len(records(read_back(guarded, target))[0]) == 3
    places = on_kafka(guarded, lambda admin: read_offsets(admin, replay.plan.group))
    shown = event_time_of(places[TopicPartition(source, 0)].metadata)
    assert shown is not None
    assert JANUARY_2013 + 3000 < shown < JANUARY_2013 + hour
    replay.limit(Rates(original=Rhythm(100_000)))
    assert replay.run()[0] == ExitCode.DONE
    assert records(read_back(guarded, target)) == records(read_back(guarded, source))


async def steer(here: World, key: Key, pace: dict[str, Any] | None, replay: Replay) -> None:
    """Change what is said of the pace, and do what a kubelet would."""
    patch = {"spec": {"pace": pace}}
    await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
    await here.settle(key)
    await mount_pace(here, key, replay)


async def reconcile_later(here: World, key: Key) -> dict[str, Any]:
    """What the operator writes of a running replay, every few seconds."""
    here.now += timedelta(seconds=3)
    await here.settle(key)
    return await here.status(key)


async def mount_pace(here: World, key: Key, replay: Replay) -> None:
    """As `Replay.limit`, with what the operator has written."""
    name, _ = await job_of(here, key)
    found = await here.kube.get("v1", "ConfigMap", here.namespace, f"{name}-pace")
    assert found is not None
    replay.limit(Rates.from_json(found["data"]["pace.json"]))


async def test_a_replay_pauses_while_a_group_is_behind_and_reports_this(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 3000)
    group = f"billing-{here.namespace}"
    hold = {"group": group, "lagAbove": 700}
    key = await apply(here, source, target, pace={"bytesPerSecond": 10**8, "holdWhile": {"consumerGroup": hold}})
    await started(here, key)
    replay = await pod(here, key, tmp_path / "pod", guarded)
    await mount_pace(here, key, replay)
    smaller(replay, stall_seconds=3)  # to wait as asked is no stall
    worker = replay.start()
    reads = TopicPartition(target, 0)

    async def holds() -> bool:
        await reconcile_later(here, key)
        return (await here.condition(key))[1] == "Holding"

    await eventually(holds)
    status = await here.status(key)
    # Batches have 500: the group hasn't read anything, and one more than fits is written.
    assert status["progress"]["records"] == 1000
    # with the marker or not
    said = f"group {group} is 1,00[01] offsets behind; the replay continues when the lag is 350 or less"
    assert re.fullmatch(
        f"{said}\\. The group hasn't committed any offsets in these topics yet: .*", status["progress"]["holding"]
    )
    assert len(records(await asyncio.to_thread(read_back, guarded, target))[0]) == 1000
    # What it sees of others is that, and no more.
    seen = {(acl.resource, acl.name, acl.operation) for acl in await acls(here.admin, run_of(here, key)[1])}
    assert ("Group", group, "Describe") in seen
    assert ("Group", group, "Read") not in seen

    user = run_of(here, key)[1]
    quotas = await here.admin.describe_user_quotas([user])
    assert quotas == {user: {"producer_byte_rate": pytest.approx(1.1 * 10**8)}}

    # Somebody has it wait for a topic that isn't there: that can't be read, which is a reason to wait.
    await steer(here, key, {"holdWhile": {"consumerGroup": {**hold, "topics": ["nowhere"]}}}, replay)

    async def says_why() -> bool:
        return "can't be read" in (await reconcile_later(here, key))["progress"].get("holding", "")

    await eventually(says_why)
    assert (await here.status(key))["progress"]["records"] == 1000
    await steer(here, key, {"holdWhile": {"consumerGroup": {"topics": None}}}, replay)

    # The group catches up, again and again.
    async def catch_up(admin: KafkaAdmin) -> bool:
        await commit_positions(admin, group, {reads: (await admin.latest_offsets([reads]))[reads]})
        return bool((await reconcile_later(here, key))["phase"] == "Completed")

    await eventually(lambda: catch_up(here.admin))
    code, _ = await asyncio.to_thread(outcome, worker)
    assert code == 0
    status = await reach_phase(here, key, "Completed")
    assert "holding" not in status["progress"]
    await here.settle(key)
    await eventually_equals(lambda: here.admin.describe_user_quotas([user]), {})
    await asyncio.to_thread(arrived, guarded, source, target, "held while a group was behind")


async def test_a_kafka_quota_throttles_a_worker_that_ignores_its_rate_limit(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1)
    client, chance, count = producer(guarded, **{"batch.num.messages": 50}), random.Random(7), 5000  # noqa: S311
    for _ in range(count):  # a kilobyte each, which nothing compresses
        client.produce(source, value=chance.randbytes(1000), partition=0, timestamp=JANUARY_2013)
    assert await asyncio.to_thread(client.flush, PATIENCE) == 0
    # Brokers take what they would in ten seconds at once, and then no more than that a second.
    key = await apply(here, source, target, pace={"bytesPerSecond": 100_000, "holdWhile": {"throttled": True}})
    await started(here, key)
    replay = await pod(here, key, tmp_path, guarded)
    replay.limit(Rates(throttled=True))
    worker = replay.start()

    async def holds() -> bool:
        await reconcile_later(here, key)
        return (await here.condition(key))[1] == "Holding"

    await eventually(holds)
    progress = (await here.status(key))["progress"]
    assert re.fullmatch("the target's brokers are throttling the replay by [\\d,]+ ms", progress["holding"])
    assert 1_000_000 < progress["bytes"] < 1_000 * count
    await steer(here, key, None, replay)  # which takes the quota away, too
    code, summary = await asyncio.to_thread(outcome, worker)
    assert (code, summary["records"]) == (ExitCode.DONE, count), summary
    await reach_phase(here, key, "Completed")
    await asyncio.to_thread(arrived, guarded, source, target, "throttled by a quota")
