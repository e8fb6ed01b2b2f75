"""Random Rewinds to a time on a real Kafka: each moves the group and warns as documented."""

import asyncio
import os
import random
import time
import uuid
from datetime import UTC, datetime

import pytest

from harness.integration import groups
from harness.integration.replay import producer
from harness.integration.replay_world import reach_phase
from harness.integration.waiting import eventually
from harness.integration.world import open_world
from harness.simulation.subjects.starts.rules import LogEntry, PartitionLog, is_warned, list_broken_rules
from harness.waiting import PATIENCE
from sluice.plan.kafka_types import NewTopic, TopicPartition

TOPICS = int(os.environ.get("SLUICE_TEST_REWOUND_TOPICS", "4"))
"""How many topics are drawn. Each has three partitions, and gets a Rewind to each of four times."""
FIRST = int(os.environ.get("SLUICE_TEST_FIRST_REWOUND_TOPIC") or 0)
HOUR_MS = 3_600_000
PARTITIONS = 3
STEP_HOURS = 5
"""From one run of live records to the next."""
RUNS = 8


def draw_run(chance, live_ms):
    """The timestamps of some records that are written together."""
    backfill = [live_ms - 100 * HOUR_MS + number for number in range(chance.choice((3, 15, 40)))]
    return chance.choice(
        (
            [live_ms, live_ms + 1],
            [live_ms, live_ms - 60_000, live_ms + 1],
            backfill,
            [live_ms, *backfill, live_ms + 1, *backfill, live_ms + 2],
            [live_ms + 4 * STEP_HOURS * HOUR_MS, live_ms],
            [-1, -1, -1],
            [live_ms, -1, -1, live_ms + 1, -1],
        )
    )


def write_topic(kafka, topic, chance, first_ms):
    """Fill a topic, and return the entries of each partition. Offsets follow from the order of the writes."""
    batches = {"batch.num.messages": chance.choice((1, 4, 1000)), "compression.type": chance.choice(("none", "lz4"))}
    plain = producer(kafka, **batches, **{"enable.idempotence": True})
    transactional = producer(kafka, **batches, **{"transactional.id": uuid.uuid4().hex})
    transactional.init_transactions(PATIENCE)
    entries, size = [[] for _ in range(PARTITIONS)], chance.choice((1, 1, 9000))
    for step in range(RUNS):
        end = chance.choice((None, None, None, "commit", "abort"))
        client, numbers = transactional if end else plain, chance.sample(range(PARTITIONS), 2)
        if end:
            client.begin_transaction()
        for number in numbers:
            for timestamp in draw_run(chance, first_ms + step * STEP_HOURS * HOUR_MS):
                client.produce(topic, chance.randbytes(size), partition=number, timestamp=timestamp)
                entries[number].append(LogEntry(len(entries[number]), timestamp))
        assert client.flush(PATIENCE) == 0
        if end:
            (client.commit_transaction if end == "commit" else client.abort_transaction)(PATIENCE)
            for number in numbers:
                entries[number].append(LogEntry(len(entries[number]), int(time.time() * 1000), is_marker=True))
        yield {TopicPartition(topic, number): list(its) for number, its in enumerate(entries)}


async def draw_logs(here, kafka, topic, chance, first_ms):
    """A drawn topic with deleted beginnings, and its `PartitionLog` by partition."""
    segments = ("segment.ms", str(chance.choice((HOUR_MS, 1000 * HOUR_MS))))
    await here.admin.create_topics([NewTopic(topic, PARTITIONS, 1, (("retention.ms", "-1"), segments))])
    await groups.visible(here, topic, PARTITIONS)
    runs, entries = write_topic(kafka, topic, chance, first_ms), {}
    while written := await asyncio.to_thread(next, runs, None):
        entries, ends = written, {place: len(its) for place, its in written.items()}

        async def has_markers(ends=ends):  # a broker writes them after the transaction has ended
            return await here.admin.stable_offsets(list(ends)) == ends

        await eventually(has_markers)
    starts = {place: chance.choice((0, 0, chance.randint(0, len(its)))) for place, its in entries.items()}
    assert not await here.admin.trim(starts, await here.admin.describe_topics([topic]))
    return {place: PartitionLog(str(place), its, starts[place]) for place, its in entries.items()}


async def list_faults(here, group, logs, before, time_ms):
    """Move a new group back or forward from the offsets ``before``, and return the promises that this breaks."""
    await groups.commit(here, group, before)
    to = {"time": datetime.fromtimestamp(time_ms / 1000, UTC).isoformat()}
    key = await here.apply(
        "ReplayJob", group, {"mode": "Rewind", "rewind": {"group": group, "to": to}, "accept": ["RecordsSkipped"]}
    )
    status = await reach_phase(here, key, "Completed")
    words = status["conditions"][0]["message"]
    after, faults = await groups.committed(here, group), []
    assert all(after[place] == logs[place].start for place in after.keys() - before.keys())
    for place, log in logs.items():
        if place in after:
            faults += [f"{promise}: {why}" for promise, why in list_broken_rules(log, time_ms, after[place], words)]
        elif log.list_wanted(time_ms) and not is_warned(words, log.name, "NoCommittedOffset", status):
            faults.append(f"{place} gets no position, and isn't named: {words}")
    return faults


@pytest.mark.timeout(0)
async def test_random_rewinds_to_a_time_miss_no_record_and_report_what_they_leave_out(kubeconfig, kafka):
    first_ms, faults = (int(time.time()) // 3600 - 200) * HOUR_MS, []
    async with open_world(kubeconfig, kafka) as here:
        for seed in range(FIRST, FIRST + TOPICS):
            chance, topic = random.Random(seed), f"{here.namespace}-{seed}"  # noqa: S311 - it has to be repeatable
            logs = await draw_logs(here, kafka, topic, chance, first_ms)
            for hours in chance.sample(range(-STEP_HOURS, (RUNS + 1) * STEP_HOURS), 4):
                places = chance.sample(sorted(logs), chance.choice((1, PARTITIONS, PARTITIONS)))
                before = {place: chance.randint(0, len(logs[place].entries)) for place in places}
                found = await list_faults(here, f"{topic}-at{hours}", logs, before, first_ms + hours * HOUR_MS)
                faults += [f"SLUICE_TEST_FIRST_REWOUND_TOPIC={seed}: {fault}" for fault in found]
    assert not faults, "\n".join(faults)
