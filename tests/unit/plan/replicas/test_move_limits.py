"""A broker moves a few large partitions at a time, or many small ones."""

from collections import Counter

from sluice.plan.kafka_types import PartitionDescription, Reassignment, TopicDescription, TopicPartition
from sluice.plan.replicas import throttles
from sluice.plan.replicas.disk_limit import DiskSizes
from sluice.plan.replicas.move_limits import (
    LARGE_PER_BROKER,
    MOST_AT_ONCE,
    MOST_PER_TOPIC,
    SMALL_PER_BROKER,
    SMALL_SECONDS,
    MoveThrottle,
    find_starving_moves,
    limit_moves,
    list_outrun_moves,
)

RATE = 1000
LARGE = RATE * SMALL_SECONDS


def begin(moves, size, running=None):
    """The moves that begin of ``moves``, pairs of replicas before and after, if each is a topic of ``size`` bytes."""
    names = [TopicPartition(f"t{number}", 0) for number in range(len(moves))]
    before, wanted = (dict(zip(names, side, strict=True)) for side in zip(*moves, strict=True))
    disks = DiskSizes(sizes=dict.fromkeys([*names, *(running or ())], size))
    return list(limit_moves(wanted, before, running or {}, disks, MoveThrottle(RATE)).values())


def test_a_broker_receives_as_many_partitions_as_the_throttle_copies_in_a_minute():
    to_one = [((sender,), (99,)) for sender in range(10)] * 100
    assert len(begin(to_one, 10 * LARGE)) == LARGE_PER_BROKER
    assert len(begin(to_one, LARGE // 30)) == 30
    assert len(begin(to_one, 0)) == SMALL_PER_BROKER


def test_a_leader_sends_no_more_than_that_and_other_leaders_do_not_wait_for_it():
    moves = [((leader, 50), (leader, taker)) for leader in (0, 1) for taker in range(10, 30)]
    assert Counter(leader for leader, _ in begin(moves, LARGE)) == {0: LARGE_PER_BROKER, 1: LARGE_PER_BROKER}


def test_running_moves_count_for_the_leader_that_they_replace_and_for_their_new_broker():
    running = {TopicPartition("old", n): Reassignment((2, 1, 0), (2,), (0,)) for n in range(LARGE_PER_BROKER)}
    assert begin([((0,), (3,)), ((1,), (2,)), ((2,), (1,))], LARGE, running) == [(1,)]


def test_dropping_replicas_copies_nothing_and_is_limited_only_by_the_total():
    assert len(begin([((0, 1), (0,))] * 1000, LARGE)) == MOST_AT_ONCE


def test_the_throttled_replicas_of_a_topic_fit_into_a_setting():
    names = [TopicPartition("wide", number) for number in range(1000, 2000)]
    before = {name: tuple(1000 + (name.partition + copy) % 30 for copy in range(7)) for name in names}
    wanted = {name: (*replicas[:-1], 2000 + name.partition % 30) for name, replicas in before.items()}
    begun = limit_moves(wanted, before, {}, DiskSizes(), MoveThrottle(RATE))
    assert len(begun) == MOST_PER_TOPIC
    lists = throttles.plan_throttle_lists({name: (before[name], begun[name]) for name in begun}, (), {})
    assert 2 * len(lists["wide"][throttles.LEADERS]) < 32_767, "as many may get more replicas at the same time"


NAMES = [TopicPartition("busy", number) for number in range(5)]
BEFORE = dict.fromkeys(NAMES, (0, 1, 2))
WANTED = {name: (0, 1, 10 + name.partition) for name in NAMES}
RUNNING = {name: Reassignment((*replicas, 2), replicas[2:], (2,)) for name, replicas in WANTED.items()}


def test_a_leader_begins_only_as_many_moves_as_its_followers_leave_room_for():
    throttle = MoveThrottle(RATE, dict.fromkeys(NAMES, 0.08 * RATE))
    assert list(limit_moves(WANTED, BEFORE, {}, DiskSizes(), throttle)) == NAMES[:2]


def test_traffic_counts_on_the_broker_that_leads_while_the_preferred_leaders_are_lost():
    before = {name: (20 + name.partition, 0, 1) for name in NAMES}
    wanted = {name: (10 + name.partition, 0, 1) for name in NAMES}
    partitions = tuple(
        PartitionDescription(id=name.partition, leader=0, leader_epoch=1, replicas=before[name], isr=(0, 1))
        for name in NAMES
    )
    topics = {"busy": TopicDescription("busy", "id", partitions)}
    throttle = MoveThrottle(RATE, dict.fromkeys(NAMES, 0.12 * RATE), topics)
    assert list(limit_moves(wanted, before, {}, DiskSizes(), throttle)) == NAMES[:2]


def test_moves_of_another_kind_use_the_same_throttle():
    growing = {NAMES[0]: Reassignment((0, 1, 2, 3), (3,), ())}
    throttle = MoveThrottle(RATE, dict.fromkeys(NAMES, 0.1 * RATE), others=growing)
    assert not limit_moves({NAMES[1]: WANTED[NAMES[1]]}, BEFORE, {}, DiskSizes(), throttle)


def test_of_moves_that_starve_each_other_those_that_are_nearly_done_continue():
    disks = DiskSizes(left_to_copy={name: 100 - name.partition for name in NAMES})
    starving = MoveThrottle(RATE, dict.fromkeys(NAMES, 0.08 * RATE))
    assert find_starving_moves(RUNNING, {}, BEFORE, disks, starving) == set(NAMES[:3])
    slow = MoveThrottle(RATE, dict.fromkeys(NAMES, 0.05 * RATE))
    assert not find_starving_moves(RUNNING, {}, BEFORE, disks, slow), "a copy isn't thrown away while it advances"


def test_a_move_that_cannot_finish_goes_last_and_gives_way_to_moves_that_can():
    hot, idle = NAMES[:2]
    throttle = MoveThrottle(RATE, {hot: RATE / 2})
    assert list(limit_moves(WANTED, BEFORE, {}, DiskSizes(), throttle)) == NAMES[1:]
    assert list(limit_moves({hot: WANTED[hot]}, BEFORE, {}, DiskSizes(), throttle)) == [hot]

    running = {hot: RUNNING[hot]}
    assert list_outrun_moves(running, throttle) == [hot]
    assert not find_starving_moves(running, {}, BEFORE, DiskSizes(), throttle)
    assert find_starving_moves(running, {idle: WANTED[idle]}, BEFORE, DiskSizes(), throttle) == {hot}
    assert find_starving_moves(RUNNING, {}, BEFORE, DiskSizes(), throttle) == {hot}
