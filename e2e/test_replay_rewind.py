"""A group without members is rewound to a time, and the Rewind is undone."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime

from confluent_kafka import Consumer

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.kubectl import Kubectl
from harness.waiting import PATIENCE

NOON = "2013-02-14T12:00:00-05:00"
BOARDINGS, BOARD = "boardings", "boarding-board"
PARTITIONS = 3


@contextmanager
def member(config: kafka.Config, group: str, topic: str, count: int) -> Iterator[None]:
    """Somebody in a group who has consumed so many records, has committed that, and stays."""
    consumer = Consumer(config | {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    try:
        consumer.subscribe([topic])
        taken, deadline = 0, time.monotonic() + PATIENCE
        while taken < count:
            assert time.monotonic() < deadline, f"{taken} of {count} records of {topic} came"
            taken += sum(message.error() is None for message in consumer.consume(count - taken, timeout=0.5))
        consumer.commit(asynchronous=False)
        yield
    finally:
        consumer.close()


def test_a_group_is_rewound_to_a_time_once_it_has_no_members_and_undo_restores_its_offsets(
    solo: KafkaCluster, space: Kubectl
) -> None:
    space.apply(objects.topic(BOARDINGS, solo.reference, partitions=PARTITIONS))
    space.wait_ready("topic", BOARDINGS)
    noon = int(datetime.fromisoformat(NOON).timestamp() * 1000)
    solo.produce(BOARDINGS, numbered(600, timestamp=noon - 400))
    client = solo.client()

    cluster = f"--cluster={solo.space.namespace}/{solo.name}"
    rewind = ("sluice", "replay", "create", "board-from-noon", cluster, f"--rewind={BOARD}", f"--to={NOON}")
    watch = ("sluice", "replay", "watch", "board-from-noon")
    with member(client | {"client.id": "gate-7"}, BOARD, BOARDINGS, 600):
        before = kafka.committed_offsets(client, BOARD)
        space.attempt(*rewind)  # which fails too, if the refusal arrives within seconds
        refused = space.attempt(*watch)
        assert refused.returncode == 1
        assert f"group {BOARD} has 1 member: " in refused.stdout
        assert "(client gate-7 at " in refused.stdout
    assert kafka.committed_offsets(client, BOARD) == before

    space.delete("replayjob", "board-from-noon")
    space.run(*rewind)
    assert "Completed" in space.run(*watch)
    later = [read for read in solo.read(BOARDINGS) if read.timestamp >= noon]
    assert kafka.committed_offsets(client, BOARD) == {
        (BOARDINGS, number): min(read.offset for read in later if read.partition == number)
        for number in range(PARTITIONS)
    }

    space.run("sluice", "replay", "undo", "board-from-noon")
    space.wait("replayjob", "board-from-noon", lambda body: body is not None and body["status"]["phase"] == "Undone")
    assert kafka.committed_offsets(client, BOARD) == before
