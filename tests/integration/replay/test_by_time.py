"""Ranges by time on a real Kafka, whose lookup by time also finds transaction markers and records dated ahead."""

import uuid
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from harness.integration.replay import make_replay, make_topic, on_kafka, producer, read_back, records
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import parse
from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.engine.group.start_by_time import starts_by_time
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.replay.planning.observation import observe_replay
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.offset_at_time import TimeStart
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.times import round_to_ms

FEBRUARY = datetime(2013, 2, 1, tzinfo=UTC)
MARCH = datetime(2013, 3, 1, tzinfo=UTC)
TODAY = datetime.now(UTC)


def write(kafka: KafkaCluster, topic: str, times: Iterable[datetime], *, together: int = 1, size: int = 1) -> None:
    """A record of ``size`` bytes for each time, ``together`` in a batch."""
    client = producer(kafka, **{"batch.num.messages": together, "max.in.flight.requests.per.connection": 1})
    for number, time in enumerate(times):
        value = str(number).encode().ljust(size)
        client.produce(topic, value=value, partition=0, timestamp=round_to_ms(time))
        client.poll(0)
    assert client.flush(PATIENCE) == 0


def write_by_day(kafka: KafkaCluster, topic: str, start: datetime, days: int) -> None:
    """A record each hour, and a transaction each day."""
    client = producer(kafka, **{"transactional.id": uuid.uuid4().hex})
    client.init_transactions(30)
    for hour in range(24 * days):
        if hour % 24 == 0:
            client.begin_transaction()
        time = start + timedelta(hours=hour)
        client.produce(topic, value=str(hour).encode(), partition=0, timestamp=round_to_ms(time))
        if hour % 24 == 23:
            client.commit_transaction(30)


def replayed(
    kafka: KafkaCluster, folder: Path, source: str, start: datetime, end: datetime, **range_: Any
) -> tuple[PartitionRange, list[int]]:
    """What the plan says of the only partition, and the timestamps that arrive in another topic."""
    target = make_topic(kafka)
    bounds = {"from": {"time": start.isoformat()}, "to": {"time": end.isoformat()}, **range_}
    job: Any = parse(
        {
            "apiVersion": "sluice.dev/v1alpha1",
            "kind": "ReplayJob",
            "metadata": {"namespace": "ns", "name": "job", "uid": "1", "creationTimestamp": TODAY.isoformat()},
            "spec": {
                "clusterRef": {"name": "demo"},
                "source": {"topic": source, "range": bounds},
                "target": {"topic": target},
            },
        }
    )

    async def plan_it(admin: KafkaAdmin) -> ReplayPlan:
        async def same() -> KafkaAdmin:
            return admin

        planned = plan_replay(job.spec, [await observe_replay(ReplayClusters(admin, same), job, (), TODAY, {})], TODAY)
        assert planned.plan is not None, planned.refusal
        return planned.plan

    plan = on_kafka(kafka, plan_it)
    (partition,) = plan.partitions
    replay = make_replay(
        kafka,
        folder,
        source,
        target,
        ranges={0: (partition.start, partition.end)},
        from_ms=round_to_ms(start),
        to_ms=round_to_ms(end),
    )
    if partition.start < partition.end:
        code, summary = replay.run()
        assert code == 0, summary
    return partition, [content[2] for content in records(read_back(kafka, target)).get(0, [])]


def test_a_range_of_ten_days_is_copied_completely_from_a_topic_written_in_transactions(
    kafka: KafkaCluster, tmp_path: Path
) -> None:
    source = make_topic(kafka)
    write_by_day(kafka, source, FEBRUARY, 28)
    start, end = FEBRUARY + timedelta(days=9), FEBRUARY + timedelta(days=19)
    partition, seen = replayed(kafka, tmp_path, source, start, end)
    assert seen == [round_to_ms(start + timedelta(hours=hour)) for hour in range(240)]
    assert partition.unread_from is None


def test_a_record_with_a_later_timestamp_hides_none_of_the_older_records_that_follow_it(
    kafka: KafkaCluster, tmp_path: Path
) -> None:
    source = make_topic(kafka)
    times = [FEBRUARY + timedelta(hours=number) for number in range(100)]
    write(kafka, source, [TODAY, *times])
    _, seen = replayed(kafka, tmp_path, source, FEBRUARY, MARCH)
    assert seen == [round_to_ms(time) for time in times]


def test_a_large_ordered_topic_is_read_to_its_end_unless_the_spec_is_content_with_samples(
    kafka: KafkaCluster, tmp_path: Path
) -> None:
    source = make_topic(kafka)
    times = [FEBRUARY + timedelta(hours=number) for number in range(2000)]
    write(kafka, source, times, together=10, size=5000)
    partition, seen = replayed(kafka, tmp_path, source, FEBRUARY, MARCH, readToEnd=False)
    assert len(seen) == 28 * 24
    assert partition.unread_from == partition.end <= 28 * 24 * 1.05
    everything, again = replayed(kafka, tmp_path, source, FEBRUARY, MARCH)
    assert (everything.end, everything.unread_from) == (2000, None)
    assert again == seen


def test_a_record_that_arrived_long_after_the_range_is_copied(kafka: KafkaCluster, tmp_path: Path) -> None:
    source = make_topic(kafka)
    times = [FEBRUARY + timedelta(hours=number) for number in range(2000)]
    late = FEBRUARY + timedelta(minutes=1)
    write(kafka, source, [*times[:1501], late, *times[1501:]], together=10, size=5000)

    _, seen = replayed(kafka, tmp_path, source, FEBRUARY, MARCH)

    assert seen == [round_to_ms(time) for time in (*times[: 28 * 24], late)]


def test_a_group_starts_at_the_first_record_of_a_time_and_not_at_a_marker(kafka: KafkaCluster) -> None:
    source = make_topic(kafka)
    write_by_day(kafka, source, FEBRUARY, 28)
    place = TopicPartition(source, 0)

    async def start(admin: KafkaAdmin, time: datetime) -> TimeStart:
        topics = await admin.describe_topics([source])
        return (await starts_by_time(admin, round_to_ms(time), await admin.latest_offsets([place]), topics))[place]

    async def starts(admin: KafkaAdmin) -> list[TimeStart]:
        return [
            await start(admin, time) for time in (FEBRUARY + timedelta(days=9), MARCH, datetime(1, 1, 1, tzinfo=UTC))
        ]

    # A day is 24 records and the marker of their transaction.
    assert on_kafka(kafka, starts) == [TimeStart(9 * 25), TimeStart(None), TimeStart(0)]
