"""Large batches, whose records never come into the worker's memory."""

import random
from pathlib import Path

from harness.integration.replay import (
    JANUARY_2013,
    killed_midway,
    make_replay,
    make_topic,
    producer,
    read_back,
    records,
)
from harness.replay_checks.checker import check
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.worker.assignment import WorkerLimits

SIZE = 100_000
A_BATCH = 4


def test_large_batches_are_copied_once_despite_killed_workers_and_wherever_the_range_ends(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(broker, 2), make_topic(broker, 2)
    count = 800
    noise = random.Random(3)  # noqa: S311
    client = producer(broker, **{"batch.num.messages": A_BATCH, "linger.ms": 1000, "queue.buffering.max.kbytes": 10**6})
    for number in range(count):
        value = noise.randbytes(SIZE)
        client.produce(source, key=b"%d" % number, value=value, partition=number % 2, timestamp=JANUARY_2013 + number)
        client.poll(0)
    assert client.flush(PATIENCE) == 0
    ranges = {0: (3, 398), 1: (0, 400)}  # in the middle of batches, which are opened then
    replay = make_replay(
        broker,
        tmp_path,
        source,
        target,
        ranges=ranges,
        limits=WorkerLimits(transaction_bytes=4 * A_BATCH * SIZE, buffer_bytes=20 * A_BATCH * SIZE),
    )
    assert killed_midway(replay, 4) >= 3
    code, summary = replay.run()
    assert code == 0, summary
    expected = {
        number: [seen for offset, seen in of if ranges[number][0] <= offset < ranges[number][1]]
        for number, of in read_back(broker, source).items()
    }
    check(records(read_back(broker, target)), expected, "4 workers killed")
