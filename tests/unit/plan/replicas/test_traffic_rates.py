"""The traffic of partitions, from samples of logs that Kafka cleans, moves and leaves out of its answers."""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

import pytest

from sluice.plan.kafka_types import LogDir, LogDirReplica, PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replicas.traffic_rates import TrafficMeasurement, measure_traffic
from sluice.plan.replicas.traffic_samples import LogAnswers, PartitionSlots, TrafficHistory

FIRST, SECOND = TopicPartition("orders", 0), TopicPartition("orders", 1)
RECORD = 100
RATE = 50 * RECORD


@dataclass
class Log:
    """A partition with 100,000 records. ``sizes`` has the bytes of its replicas, by broker."""

    start: int = 0
    end: int = 100_000
    sizes: dict[int, int] = field(default_factory=lambda: {0: 100_000 * RECORD, 1: 100_000 * RECORD})
    leader: int | None = 0
    isr: tuple[int, ...] = (0, 1)

    def write(self, records: int, size: int = RECORD) -> None:
        self.end += records
        self.resize(records * size)

    def resize(self, change: int) -> None:
        self.sizes = {broker: size + change for broker, size in self.sizes.items()}

    def expire(self, records: int) -> None:
        self.start += records
        self.resize(-records * RECORD)


class Sampled:
    """A cluster of which a first sample has been taken."""

    def __init__(self, *names: TopicPartition) -> None:
        self.logs = {name: Log() for name in names or [FIRST]}
        self.ids: dict[str, str] = {}
        self.now, self.history = datetime(2026, 3, 14, tzinfo=UTC), TrafficHistory()
        self.sample(0)

    @property
    def log(self) -> Log:
        return self.logs[FIRST]

    def sample(self, seconds: int = 10, *, without: TopicPartition | None = None, silent: int | None = None) -> None:
        self.now += timedelta(seconds=seconds)
        described: dict[str, list[PartitionDescription]] = {}
        for name, log in sorted(self.logs.items()):
            partition = PartitionDescription(
                id=name.partition, leader=log.leader, leader_epoch=1, replicas=tuple(log.sizes), isr=log.isr
            )
            described.setdefault(name.topic, []).append(partition)
        topics = [TopicDescription(name, self.ids.get(name, name), tuple(own)) for name, own in described.items()]
        answering = {name: log for name, log in self.logs.items() if name != without}
        replicas = [
            LogDirReplica(broker, *name, size)
            for name, log in self.logs.items()
            for broker, size in log.sizes.items()
            if broker != silent
        ]
        slots = PartitionSlots.of(topics)
        ends, starts = slots.blank(), slots.blank()
        slots.store({name: log.end for name, log in answering.items()}, ends)
        slots.store({name: log.start for name, log in answering.items()}, starts)
        self.history = self.history.add(LogAnswers(self.now, topics, ends, starts, [LogDir(0, None, None, replicas)]))

    def run(self, times: int = 1, seconds: int = 10, **missing: TopicPartition | int | None) -> None:
        """Write `RATE` to each partition, and take a sample afterwards."""
        for _ in range(times):
            for log in self.logs.values():
                log.write(seconds * RATE // RECORD)
            self.sample(seconds, **missing)  # type: ignore[arg-type]

    def measure(self) -> TrafficMeasurement:
        measured = measure_traffic(self.history)
        assert measured is not None
        return measured


def test_there_is_no_measurement_before_half_a_minute_and_then_it_has_its_period() -> None:
    cluster = Sampled()
    cluster.run(2)
    assert measure_traffic(cluster.history) is None
    cluster.run()
    measured = cluster.measure()
    assert measured.rates == {FIRST: RATE}
    assert (measured.ended, measured.ended - measured.began) == (cluster.now, timedelta(seconds=30))
    assert not measured.can_improve
    assert measured.list_caveats() == []


def test_an_idle_partition_has_no_traffic_even_if_its_log_shrinks() -> None:
    cluster = Sampled()
    for _ in range(3):
        cluster.log.expire(1000)
        cluster.sample()
    assert cluster.measure().rates == {FIRST: 0}


@pytest.mark.parametrize("records", [50, 499, 50_000], ids=["a little", "nearly what was written", "much more"])
def test_retention_in_one_interval_does_not_lower_the_rate(records: int) -> None:
    cluster = Sampled()
    cluster.run()
    cluster.log.expire(records)
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE}


@pytest.mark.parametrize("removed", [20_000, 9_000_000], ids=["less than was written", "more"])
def test_a_compaction_does_not_lower_the_rate_though_the_start_offset_remains(removed: int) -> None:
    cluster = Sampled()
    cluster.run()
    cluster.log.resize(-removed)
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE}


def test_a_log_that_loses_as_much_as_it_gains_in_every_interval_is_estimated_and_that_is_reported() -> None:
    cluster = Sampled()
    for records in (480, 530, 490):
        cluster.log.expire(records)
        cluster.run()
    measured = cluster.measure()
    assert measured.rates == {FIRST: RATE}
    assert measured.can_improve
    assert "estimated" in measured.list_caveats()[0]


def test_records_that_are_deleted_as_soon_as_they_are_read_are_not_valued_at_the_size_of_their_segment() -> None:
    cluster = Sampled()
    for _ in range(3):
        cluster.log.start = cluster.log.end + 490
        cluster.run()
    assert cluster.measure().rates == {FIRST: RATE}


def test_a_log_that_is_compacted_in_every_interval_gets_the_record_size_of_its_topic() -> None:
    cluster = Sampled(FIRST, SECOND)
    cluster.log.resize(-9_900_000)
    for _ in range(4):
        cluster.log.resize(-10 * RATE)
        cluster.run()
    assert cluster.measure().rates == {FIRST: RATE, SECOND: RATE}


def test_bytes_count_as_they_are_stored_whatever_the_number_of_offsets() -> None:
    cluster = Sampled(FIRST, SECOND)
    for _ in range(3):
        cluster.log.write(10_000, size=3)  # compressed
        cluster.logs[SECOND].write(10, size=5000)
        cluster.logs[SECOND].write(10, size=78)  # the markers of their transactions
        cluster.sample()
    assert cluster.measure().rates == {FIRST: 3000, SECOND: 5078}


def test_one_huge_record_does_not_set_the_size_of_all_others() -> None:
    cluster = Sampled()
    cluster.log.write(1, size=800_000)
    cluster.sample()
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: (800_000 + 20 * RATE) / 30}


def test_a_new_leader_with_a_larger_log_is_not_taken_for_traffic() -> None:
    cluster = Sampled()
    cluster.log.sizes[1] *= 3
    cluster.run()
    cluster.log.leader = 1
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE}


def test_a_replica_that_is_being_copied_is_not_taken_for_traffic() -> None:
    cluster = Sampled()
    cluster.log.sizes[2] = 0
    cluster.run()
    cluster.log.sizes[2] = 6_000_000
    cluster.run()
    cluster.log.sizes = {2: cluster.log.sizes[1], 1: cluster.log.sizes[1]}
    cluster.log.leader, cluster.log.isr = 2, (2, 1)
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE}


def test_a_broker_that_is_missing_from_one_answer_changes_nothing() -> None:
    cluster = Sampled()
    cluster.run()
    cluster.run(silent=0)
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE}


def test_a_partition_that_is_missing_from_one_answer_is_measured_over_the_other_intervals() -> None:
    cluster = Sampled()
    cluster.run(2)
    cluster.run(without=FIRST)
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE}


def test_a_partition_that_is_always_missing_is_unknown_and_not_idle() -> None:
    cluster = Sampled(FIRST, SECOND)
    cluster.run(3, without=SECOND)
    measured = cluster.measure()
    assert (measured.rates, measured.unmeasured) == ({FIRST: RATE}, [SECOND])
    assert measured.estimate_all() == {FIRST: RATE, SECOND: RATE}
    assert "partition orders-1" in (measured.explain_incomplete() or "")


def test_a_few_missing_partitions_among_many_are_reported_but_not_waited_for() -> None:
    cluster = Sampled(*(TopicPartition("orders", number) for number in range(30)))
    cluster.run(3, without=SECOND)
    assert cluster.measure().explain_incomplete() is None
    assert "partition orders-1" in cluster.measure().list_caveats()[0]


def test_a_topic_that_was_created_again_starts_without_a_history_and_the_others_keep_theirs() -> None:
    other = TopicPartition("payments", 0)
    cluster = Sampled(FIRST, other)
    cluster.run(3)
    cluster.ids["orders"] = "second"
    cluster.logs |= {FIRST: Log(end=9_000_000, sizes={0: 10**12, 1: 10**12}), SECOND: Log()}
    cluster.run()
    assert cluster.measure().rates == {other: RATE}
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE, SECOND: RATE, other: RATE}


def test_an_end_offset_that_goes_back_after_an_unclean_election_is_no_negative_traffic() -> None:
    cluster = Sampled()
    cluster.run(2)
    cluster.log.write(-5000)
    cluster.run(2)
    assert cluster.measure().rates == {FIRST: RATE}


def test_only_the_last_five_minutes_count_and_are_kept() -> None:
    cluster = Sampled()
    cluster.log.write(10**7)
    cluster.run(100, seconds=60)
    assert cluster.history.period == timedelta(minutes=5)
    assert cluster.measure().rates == {FIRST: RATE}
    cluster.run(100)
    assert len(cluster.history.intervals) == 10


def test_a_measurement_over_a_pause_of_days_asks_for_new_samples_and_is_replaced_by_them() -> None:
    cluster = Sampled()
    cluster.run(3)
    cluster.sample(3 * 86_400)
    assert cluster.measure().can_improve
    cluster.run(3)
    assert cluster.measure().rates == {FIRST: RATE}


def test_a_clock_that_goes_back_starts_the_measurement_again() -> None:
    cluster = Sampled()
    cluster.run(3)
    cluster.sample(-60)
    assert measure_traffic(cluster.history) is None
