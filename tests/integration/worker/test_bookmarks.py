"""Bookmarks on a real Kafka: a client that isn't Sluice's finds the right record at each of them."""

import random
from dataclasses import replace
from pathlib import Path

from harness.integration.replay import (
    arrived,
    fill,
    killed_midway,
    make_replay,
    make_topic,
    on_kafka,
    producer,
    read_back,
    transaction,
)
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE, wait_until
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.source_target_offset_mapping import choose_bookmarks, translate_bookmark
from sluice.worker.assignment import WorkerLimits
from sluice.worker.pace.rate import Rates


def test_bookmarks_lead_to_the_same_records_though_workers_are_killed(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker), make_topic(broker)
    place = TopicPartition(source, 0)
    fill(broker, source, 3000)
    transaction(broker, source, range(20), commit=False)
    transaction(broker, source, range(20), commit=True)
    single = producer(broker, **{"batch.num.messages": 1, "max.in.flight.requests.per.connection": 1})
    for number in range(100):
        single.produce(source, value=str(number), partition=0)
    assert single.flush(PATIENCE) == 0
    fill(broker, source, 3000, start=3000)
    transaction(broker, source, range(5), commit=False)
    end = 3000 + 21 + 21 + 100 + 3000 + 6
    wait_until(lambda: on_kafka(broker, lambda admin: admin.stable_offsets([place]))[place] == end, "all markers")

    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(broker, tmp_path, source, target, limits=limits)
    chance = random.Random(1)  # noqa: S311
    bookmarks = choose_bookmarks([0, 500, *range(2999, 3046), 3100, end - 3, end, *chance.sample(range(end), 30)])
    replay.plan = replace(replay.plan, bookmarks=(bookmarks,))
    replay.save()
    replay.limit(Rates(records=500))
    assert killed_midway(replay, 3, later=lambda: chance.random() * 0.3) >= 1
    replay.limit(Rates())
    assert replay.run()[0] == 0
    arrived(broker, source, target, "3 workers killed, with bookmarks")

    originals, copies = ([offset for offset, _ in read_back(broker, topic)[0]] for topic in (source, target))
    pairs = list(zip(originals, copies, strict=True))
    right = [next((copy for original, copy in pairs if original >= offset), copies[-1] + 1) for offset in bookmarks]
    stored = replay.positions()[place].bookmarks
    assert [translate_bookmark(bookmarks, stored, offset) for offset in bookmarks] == right
