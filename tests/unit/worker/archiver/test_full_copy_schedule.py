"""The schedule of full copies over years: what it costs, and that no record is ever without a copy."""

import math
import random
from dataclasses import replace
from itertools import islice, pairwise

import pytest

from harness.archive_checks.full_copy_model import DAY_MS, ModelledPartition, run_schedule
from sluice.plan.archive import full_copy_schedule
from sluice.plan.archive.clock_skew import set_back
from sluice.plan.archive.commits import (
    ArchiveCommit,
    ArchivePosition,
    PartitionId,
    RestorePoint,
    TopicAtPoint,
    TopicHistory,
)
from sluice.plan.archive.full_copy_schedule import FullCopySchedule

STEPS_IN_KEEP = 60
SEEDS_WITHOUT_OTHER_TRAFFIC = 200
KEEP_SECONDS = 400 * 86_400
PLACE = PartitionId("table-id", 0)


def draw_topic(seed):
    """A topic's partitions, the archive's keep, and its other traffic. The same seed gives the same traffic."""
    chance = random.Random(seed)  # noqa: S311 - it has to be repeatable
    keep_ms = chance.choice([3, 14, 30, 400, 3650]) * DAY_MS
    rate = int(10 ** chance.uniform(2, 11))
    bursts = chance.choice([1, 1, 0.3, 0.05])
    held_from = chance.choice([math.inf, chance.uniform(0, 2 * keep_ms)])
    held_until = held_from + chance.uniform(0, keep_ms)
    cleaner_works = chance.choice([1, 1, 0.3, 0.05])
    stops_ms = chance.choice([math.inf, math.inf, chance.uniform(0, 2 * keep_ms)])

    def draw_partition():
        share = chance.choice([0, 0.01, 1, 1, 1])
        return ModelledPartition(
            lambda now_ms: int(rate * share) if chance.random() < bursts and now_ms < stops_ms else 0,
            fixed=int(rate * chance.choice([0, 0, 0.1, 3, 1000])),
            updated=rate * chance.choice([0.001, 1, chance.uniform(1, 30), math.inf]),
            segment_ms=chance.choice([DAY_MS // 24, 7 * DAY_MS, keep_ms // 5]),
            dirty_ratio=chance.choice([0, 0.5, 0.9]),
            may_clean=lambda now_ms: chance.random() < cleaner_works and not held_from < now_ms < held_until,
        )

    partitions = [draw_partition() for _ in range(chance.choice([1, 1, 3]))]
    other_bytes = rate * chance.choice([1, 30, 300]) if seed >= SEEDS_WITHOUT_OTHER_TRAFFIC else 0
    others_stop_ms = chance.uniform(0, 4 * keep_ms) if other_bytes else 0
    return partitions, keep_ms, lambda now_ms: other_bytes if now_ms < others_stop_ms else 0


def archive_for_three_keeps(seed, *, has_sizes):
    """The steps of a topic's archive, with the check that all of Kafka's records always have an unexpired copy."""
    partitions, keep_ms, count_other_bytes = draw_topic(seed)
    steps = []
    copied = [[] for _ in partitions]
    step_ms = keep_ms // STEPS_IN_KEEP
    running = run_schedule(
        partitions, "compact", keep_ms, step_ms, has_sizes=has_sizes, count_other_bytes=count_other_bytes
    )
    for step in islice(running, 3 * STEPS_IN_KEEP):
        steps.append(step)
        for number, partition in enumerate(partitions):
            copied[number].append(step.copied_ends[number])
            if len(steps) > STEPS_IN_KEEP:
                expired_end = steps[-STEPS_IN_KEEP - 1].ends[number]
                copied_end = max(copied[number][-STEPS_IN_KEEP:])
                assert partition.measure_below(expired_end) <= partition.measure_below(copied_end), seed
    return [step.stored for step in steps]


def find_largest_bucket(stored):
    return max(sum(stored[first : first + STEPS_IN_KEEP]) for first in range(len(stored)))


def test_the_bucket_gets_at_most_twice_as_large_as_with_rounds_alone(monkeypatch):
    monkeypatch.setattr(full_copy_schedule, "LARGE_TABLE_BYTES_FOR_A_CHUNK", math.inf)  # a step has only one chunk
    growths = []
    for seed in range(SEEDS_WITHOUT_OTHER_TRAFFIC + 100):
        with_rounds = archive_for_three_keeps(seed, has_sizes=False)
        with_early_copies = archive_for_three_keeps(seed, has_sizes=True)
        assert find_largest_bucket(with_early_copies) <= 2 * find_largest_bucket(with_rounds), seed
        assert sum(with_early_copies) <= 2 * sum(with_rounds), seed
        growths.append(find_largest_bucket(with_early_copies) / max(1, find_largest_bucket(with_rounds)))
    assert max(growths) > 1.4, "no topic came near the limit"


def list_copy_days(partition, keep_days):
    steps = islice(run_schedule([partition], "compact", keep_days * DAY_MS, DAY_MS // 4), 4 * 400)
    return [step.time_ms / DAY_MS for step in steps if any(step.copied_ends)]


@pytest.mark.parametrize("keep_days", [30, 400, 3650])
@pytest.mark.parametrize(("bytes_a_step", "days"), [(1_000_000, 7), (10 * 1024**3, 1)])
def test_a_small_table_is_copied_as_often_whatever_keep_is(keep_days, bytes_a_step, days):
    copy_days = list_copy_days(ModelledPartition(lambda _: bytes_a_step, updated=100_000), keep_days)
    assert copy_days[-1] > 390
    assert max(later - earlier for earlier, later in pairwise(copy_days)) <= days + 0.5


@pytest.mark.parametrize("partition", [{}, {"updated": 100, "may_clean": lambda _: False}], ids=["grows", "is held"])
def test_a_topic_that_kafka_doesnt_shrink_is_copied_only_in_rounds(partition):
    assert list_copy_days(ModelledPartition(lambda _: 1_000_000, **partition), 400) == [360]


def make_schedule(history):
    return FullCopySchedule(
        ArchiveCommit(
            number=1, previous="", writer="", time_ms=0, timeline=1, kafka_id="", histories={PLACE.topic_id: history}
        ),
        KEEP_SECONDS,
    )


@pytest.mark.parametrize(
    ("config", "sizes", "is_copied"),
    [
        ({}, [100], True),
        ({}, [501], False),
        ({}, [], False),
        ({}, [0], False),
        ({"delete.retention.ms": "100"}, [100], False),
        ({"cleanup.policy": "delete"}, [100], False),
        ({"cleanup.policy": "compact,delete"}, [100], False),
        ({"cleanup.policy": "compact,delete", "retention.ms": "-1"}, [100], True),
        ({"cleanup.policy": "compact,delete", "retention.ms": f"{400 * DAY_MS}"}, [100], True),
    ],
)
def test_an_early_copy_needs_a_known_size_and_a_history_that_no_retention_limits(config, sizes, is_copied):
    topic = TopicAtPoint(
        topic_id=PLACE.topic_id, name="table", replicas=1, config=config, starts=[0], ends=[50], sizes=sizes
    )
    point = RestorePoint(
        time_ms=0, topics=[topic], groups={}, defaults={"cleanup.policy": "compact", "retention.ms": f"{7 * DAY_MS}"}
    )
    begun = make_schedule(TopicHistory(0, 1000, 10)).begin_bases({PLACE: ArchivePosition(50, 0)}, 5 * DAY_MS, point)
    assert begun == ({PLACE: ArchivePosition(50, 0, 0, 50, 50)} if is_copied else {})


def list_table_copy_days(partitions, size, history_a_day, spare_bytes_a_day, keep_days=400):
    """The days on which a table of a constant size is copied up to its end, in the first 400 days."""
    schedule = FullCopySchedule(
        ArchiveCommit(number=1, previous="", writer="", time_ms=0, timeline=1, kafka_id=""), keep_days * 86_400
    )
    config = {"cleanup.policy": "compact"}
    sizes = [size // partitions] * partitions
    point = RestorePoint(
        time_ms=0,
        topics=[
            TopicAtPoint(
                topic_id=PLACE.topic_id,
                name="table",
                replicas=1,
                config=config,
                starts=[0] * partitions,
                ends=sizes,
                sizes=sizes,
            )
        ],
        groups={},
    )
    days = []
    for day in range(1, 401):
        history = schedule.histories.get(PLACE.topic_id, TopicHistory((day - 1) * DAY_MS))
        schedule.histories[PLACE.topic_id] = history._replace(
            size=history.size + history_a_day.size, chunks=history.chunks + history_a_day.chunks
        )
        schedule.spare_bytes += spare_bytes_a_day
        begun = schedule.begin_bases({PLACE: ArchivePosition(50, 0)}, day * DAY_MS, point)
        if begun and begun[PLACE].base_end == 50:
            days.append(day)
    return days


@pytest.mark.parametrize("keep_days", [400, 3650])
def test_a_large_table_with_few_updates_is_copied_monthly_if_the_rest_of_the_archive_pays_for_it(keep_days):
    one_update_a_second = TopicHistory(0, size=86_400 * 200, chunks=70_000)
    days = list_table_copy_days(24, 24_000_000 * 200, one_update_a_second, 700_000_000, keep_days)
    assert max(later - earlier for earlier, later in pairwise([0, *days, 400])) <= 45


def test_a_large_table_isnt_copied_early_for_a_few_chunks():
    assert list_table_copy_days(24, 24_000_000 * 200, TopicHistory(0, size=100_000, chunks=500), 10**12) == []


@pytest.mark.parametrize(("partitions", "copies"), [(1000, 80), (10_000, 19), (100_000, 0)])
def test_the_early_copies_of_many_partitions_fit_in_the_memory_of_a_reader(partitions, copies):
    history = TopicHistory(0, size=partitions * 1_000_000, chunks=partitions * 8640)
    days = list_table_copy_days(partitions, partitions * 1000, history, 0)
    assert len(days) == pytest.approx(copies, abs=1)
    assert len(days) * partitions <= full_copy_schedule.MOST_RUNS


def test_a_round_leaves_out_only_the_partitions_that_the_early_copy_has_covered():
    busy = PLACE._replace(partition=1)
    positions = {PLACE: ArchivePosition(90, 0, 70, 70, 70), busy: ArchivePosition(90, 0, 20, 20, 40)}
    begun = make_schedule(TopicHistory(170 * DAY_MS, follows_base=True)).begin_bases(positions, 180 * DAY_MS, None)
    assert begun == {PLACE: ArchivePosition(90, 0, 70, 70, 90), busy: ArchivePosition(90, 0, 0, 40, 90)}


def test_an_early_copy_that_a_wrong_clock_dated_in_the_future_replaces_no_round():
    history = TopicHistory(900 * DAY_MS, follows_base=True)
    head = ArchiveCommit(
        number=1,
        previous="",
        writer="",
        time_ms=900 * DAY_MS,
        timeline=1,
        kafka_id="",
        histories={PLACE.topic_id: history},
    )
    schedule = FullCopySchedule(set_back(replace(head, base_ms=900 * DAY_MS), 200 * DAY_MS), KEEP_SECONDS)
    begun = schedule.begin_bases({PLACE: ArchivePosition(90, 0, 70, 70, 70)}, 200 * DAY_MS, None)
    assert begun == {PLACE: ArchivePosition(90, 0, 0, 70, 90)}
