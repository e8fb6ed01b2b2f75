"""A real leader loses its log and is filled again, so that the copied offsets contain different records."""

import shutil
import time
from dataclasses import replace
from pathlib import Path

from harness.integration.replay import Replay, fill, make_replay, make_topic, on_kafka, producer, read_back
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE, wait_until
from sluice.journal.replay_positions import recommit_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.time_lookup import LATEST
from sluice.plan.kafka_types import TopicPartition
from sluice.worker.errors import ExitCode


def with_end(replay: Replay, end: int) -> Replay:
    """The same replay, with another end."""
    replay.plan = replace(replay.plan, slices=tuple(replace(part, end=end) for part in replay.plan.slices))
    replay.save()
    return replay


def frozen(replay: Replay) -> Replay:
    """The same replay, which knows the leader epochs of its source."""
    place = TopicPartition(replay.plan.routes[0].source, 0)
    ends = on_kafka(replay.kafka, lambda admin: admin.each_offset({place: LATEST})).all()
    replay.plan = replace(replay.plan, leader_epochs=(ends[place].leader_epoch,))
    replay.save()
    return replay


def test_a_replay_fails_if_the_source_lost_copied_records_but_not_if_it_only_restarted(tmp_path: Path) -> None:
    with start_cluster(tmp_path / "cluster") as kafka:
        source, target = make_topic(kafka), make_topic(kafka)
        fill(kafka, source, 1000)
        replay = with_end(make_replay(kafka, tmp_path / "plan", source, target), 300)
        assert replay.run()[0] == 0
        kafka.kill(0)
        kafka.start(0)
        fill(kafka, source, 1000, start=1000)  # in a later epoch
        assert with_end(replay, 1500).run()[0] == 0
        positions = replay.positions()
        on_kafka(
            kafka, lambda admin: recommit_positions(admin, replay.plan.group, positions)
        )  # so that they don't expire

        unread = frozen(make_replay(kafka, tmp_path / "unread", source, make_topic(kafka)))

        kafka.kill(0)
        shutil.rmtree(kafka.nodes[0].data / f"{source}-0")
        kafka.start(0)
        fill(kafka, source, 2000, start=5000)
        code, summary = with_end(replay, 2000).run()
        assert code == ExitCode.RANGE_LOST, summary
        assert f"{source}-0: the source lost the records from offset 0 " in summary["error"]
        assert len(read_back(kafka, target)[0]) == 1500
        assert replay.positions()[TopicPartition(source, 0)].offset == 1500

        code, summary = unread.run()
        assert code == ExitCode.RANGE_LOST, summary
        assert f"{source}-0: the source lost the planned records from offset 0 onward" in summary["error"]


def taken_over(kafka: KafkaCluster, topic: str, node: int) -> None:
    """Another broker gets the only partition, and leads it by what it has copied."""

    async def alone(admin: KafkaAdmin) -> bool:
        (partition,) = (await admin.describe_topics([topic]))[topic].partitions
        return (partition.leader, partition.replicas) == (node, (node,))

    assert on_kafka(kafka, lambda admin: admin.reassign({TopicPartition(topic, 0): (node,)})) == {
        TopicPartition(topic, 0): None
    }
    wait_until(lambda: on_kafka(kafka, alone), f"broker {node} to lead {topic} alone")


def test_a_compacted_source_that_moves_to_a_broker_without_its_leader_epoch_is_not_reported_as_lost(
    tmp_path: Path,
) -> None:
    compact = [("cleanup.policy", "compact"), ("segment.ms", "100"), ("min.cleanable.dirty.ratio", "0.01")]
    with start_cluster(tmp_path / "cluster", 2, config={"log.cleaner.backoff.ms": "100"}) as kafka:
        source, target = make_topic(kafka, 1, compact), make_topic(kafka)
        client = producer(kafka)

        def write(*keys: str) -> None:
            for key in keys:
                client.produce(source, key=key.encode(), value=b"value", partition=0)
            assert client.flush(PATIENCE) == 0
            time.sleep(0.15)  # so that the next ones roll the segment

        taken_over(kafka, source, 0)
        write("stays", "goes")
        taken_over(kafka, source, 1)
        write("goes", "goes")  # all that there will ever be of this epoch
        replay = make_replay(kafka, tmp_path / "plan", source, target)
        assert replay.run()[0] == 0
        taken_over(kafka, source, 0)
        write("goes")
        write("last")
        write("last")
        wait_until(lambda: len(read_back(kafka, source)[0]) < 5, "the cleaner")
        assert [offset for offset, _ in read_back(kafka, source)[0]][:2] == [0, 4]
        taken_over(kafka, source, 1)
        code, summary = with_end(replay, 7).run()
        assert code == 0, summary
        assert len(read_back(kafka, target)[0]) > 4
