"""Replicas go only where disks have room for them."""

from collections import Counter
from collections.abc import Mapping

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.api.reasons import Reason
from sluice.plan.kafka_types import (
    LogDir,
    LogDirReplica,
    PartitionDescription,
    Reassignment,
    TopicDescription,
    TopicPartition,
)
from sluice.plan.replicas import throttles
from sluice.plan.replicas.disk_limit import DiskSizes, measure_disks, place_where_room
from sluice.plan.replicas.move_selection import PlacedPartition, PlacementBrokers, plan_moves
from sluice.plan.replicas.reassignment_steps import ObservedReplicas, plan_reassignment

GIB = 2**30
SIZE = 1000 * GIB
RATE = 1000

Placements = Mapping[TopicPartition, tuple[int, ...]]


def folders(
    placed: Placements, sizes: Mapping[TopicPartition, int], brokers: int, other: Mapping[int, int] | None = None
) -> list[LogDir]:
    """What brokers say of disks of 1000 GiB that hold these replicas, and ``other`` bytes."""
    found = []
    for broker in range(brokers):
        replicas = tuple(
            LogDirReplica(broker, name.topic, name.partition, sizes[name])
            for name, on in placed.items()
            if broker in on
        )
        used = sum(one.size_bytes for one in replicas) + (other or {}).get(broker, 0)
        found.append(LogDir(broker, SIZE, SIZE - used, replicas))
    return found


def seen(
    placed: Placements, known: DiskSizes, staying: int, brokers: int, gone: frozenset[int] = frozenset()
) -> ObservedReplicas:
    """A cluster of which the brokers from ``staying`` on are to go."""
    parts: dict[str, list[PartitionDescription]] = {}
    for name, replicas in sorted(placed.items()):
        leader = next((one for one in replicas if one not in gone), None)
        parts.setdefault(name.topic, []).append(
            PartitionDescription(id=name.partition, leader=leader, leader_epoch=0, replicas=replicas, isr=replicas)
        )
    ids = frozenset(range(staying))
    return ObservedReplicas(
        topics=[TopicDescription(topic, "id", tuple(found)) for topic, found in parts.items()],
        moving={},
        lists={},
        rates={},
        brokers=PlacementBrokers(staying=ids, serving=ids - gone, gone=gone, disks=known),
        leaving={one: f"demo-b-{one}" for one in range(staying, brokers)},
    )


def four_brokers(fill: int) -> tuple[dict[TopicPartition, tuple[int, ...]], dict[TopicPartition, int]]:
    """Forty partitions with three replicas each: together they fill each of four disks to so many per cent."""
    placed = {TopicPartition("orders", n): (n % 4, (n + 1) % 4, (n + 2) % 4) for n in range(40)}
    return placed, dict.fromkeys(placed, fill * GIB * 10 // 30)


def test_a_scale_down_that_would_fill_the_disks_of_the_others_is_refused_with_what_they_lack() -> None:
    placed, sizes = four_brokers(80)
    known = measure_disks(folders(placed, sizes, 4), {}, 85)
    step = plan_reassignment(seen(placed, known, 3, 4), RATE)
    assert not step.begin
    assert step.problem is not None
    assert step.problem.reason is Reason.SCALE_DOWN_REFUSED
    for broker in range(3):
        assert f"broker {broker} needs " in step.problem.message
    assert "85 %" in step.problem.message
    placed, sizes = four_brokers(60)
    known = measure_disks(folders(placed, sizes, 4), {}, 85)
    step = plan_reassignment(seen(placed, known, 3, 4), RATE)
    assert step.problem is None
    assert step.begin


def test_a_scale_down_is_not_refused_because_a_broker_is_being_restarted() -> None:
    placed, sizes = four_brokers(60)
    known = measure_disks([one for one in folders(placed, sizes, 4) if one.broker != 2], {}, 85)
    now = seen(placed, known, 3, 4)
    away = PlacementBrokers(staying=now.brokers.staying, serving=frozenset({0, 1}), disks=known)
    assert (
        plan_reassignment(
            ObservedReplicas(topics=now.topics, moving={}, lists={}, rates={}, brokers=away, leaving=now.leaving), RATE
        ).problem
        is None
    )


def test_a_broker_that_is_gone_is_replaced_only_as_far_as_the_others_have_room() -> None:
    placed, sizes = four_brokers(80)
    known = measure_disks(folders(placed, sizes, 4), {}, 85)
    step = plan_reassignment(seen(placed, known, 4, 4, frozenset({3})), RATE)
    taken = Counter(one for name, replicas in step.begin.items() for one in set(replicas) - set(placed[name]))
    assert set(taken.values()) == {1}, "27 GiB each, of 50 that are left"
    assert any("broker 0 needs " in why and "topic orders" in why for why in step.waits)


def test_what_is_on_its_way_is_counted() -> None:
    name = TopicPartition("orders", 0)
    folder = [
        LogDir(0, SIZE, SIZE - 300 * GIB, (LogDirReplica(0, "orders", 0, 300 * GIB),)),
        LogDir(1, SIZE, SIZE - 100 * GIB, (LogDirReplica(1, "orders", 0, 100 * GIB),)),
    ]
    known = measure_disks(folder, {name: Reassignment((0, 1), (1,), ())}, 85)
    assert known.left == {0: 550 * GIB, 1: 550 * GIB}


def test_moves_stop_when_others_have_filled_the_disk_meanwhile() -> None:
    placed = {TopicPartition("orders", n): (0, 1) for n in range(3)}
    sizes = {TopicPartition("orders", n): (n + 1) * 50 * GIB for n in range(3)}
    moving = {name: Reassignment((0, 2, 1), (2,), (1,)) for name in placed}
    lists = throttles.plan_throttle_lists(dict.fromkeys(placed, ((0, 1), (0, 2))), (), {})
    for other, cancelled in ((550, []), (650, [TopicPartition("orders", 2)]), (890, sorted(placed))):
        known = measure_disks(folders(placed, sizes, 3, {2: other * GIB}), moving, 85)
        now = seen(placed, known, 3, 3, frozenset({1}))
        step = plan_reassignment(
            ObservedReplicas(topics=now.topics, moving=moving, lists=lists, rates={}, brokers=now.brokers), RATE
        )
        assert step.cancel == cancelled
        assert not step.begin


def test_a_broker_that_does_not_say_how_much_room_it_has_gets_nothing() -> None:
    placed, sizes = four_brokers(10)
    known = measure_disks(folders(placed, sizes, 4), {}, 85)
    now = seen(placed, known, 3, 4)
    silent = PlacementBrokers(staying=now.brokers.staying, serving=frozenset({0, 1}), disks=known)
    step = plan_reassignment(
        ObservedReplicas(
            topics=now.topics, moving={}, lists={}, rates={}, brokers=silent, leaving=now.leaving, silent=[2]
        ),
        RATE,
    )
    assert not any(2 in set(replicas) - set(placed[name]) for name, replicas in step.begin.items())
    assert any("until it can read their free disk space" in why and why.endswith(" 2") for why in step.waits)


def test_replicas_are_shared_out_by_bytes_and_not_by_number() -> None:
    """One topic has nearly everything, and its partitions are all on two of the brokers."""
    placed = {TopicPartition("large", n): (n % 2,) for n in range(8)}
    placed |= {TopicPartition("small", n): (2,) for n in range(8)}
    sizes = {name: 50 * GIB if name.topic == "large" else GIB for name in placed}
    known = measure_disks(folders(placed, sizes, 4), {}, 85)
    ids = frozenset(range(4))
    moves = plan_moves(
        [PlacedPartition(name, replicas) for name, replicas in placed.items()],
        PlacementBrokers(staying=ids, serving=ids, new=ids, disks=known),
        100,
    )
    after = Counter[int]()
    for name, replicas in {**placed, **moves.begin}.items():
        after[replicas[0]] += sizes[name]
    assert max(after.values()) - min(after.values()) <= 50 * GIB
    assert len(moves.begin) < len(placed)


def test_more_replicas_go_where_there_is_room_or_wait() -> None:
    names = [TopicPartition("orders", n) for n in range(3)]
    placed = dict.fromkeys(names, (0,))
    sizes = dict(zip(names, (40 * GIB, 40 * GIB, 400 * GIB), strict=True))
    known = measure_disks(folders(placed, sizes, 3, {1: 800 * GIB, 2: 600 * GIB}), {}, 85)
    found = place_where_room(placed, dict.fromkeys(names, (0, 1)), known, dict.fromkeys(range(3)))
    assert found.placements == {names[0]: (0, 2), names[1]: (0, 2)}
    assert found.blocked == {names[2]: {1: 350 * GIB}}
    apart = place_where_room(placed, {names[0]: (0, 1)}, known, {0: "a", 1: "b", 2: "a"})
    assert apart.placements == {names[0]: (0, 1)}, "the racks decide first"


def test_nothing_is_held_up_where_sizes_are_not_known() -> None:
    name = TopicPartition("orders", 0)
    found = place_where_room({name: (0,)}, {name: (0, 1)}, DiskSizes(), dict.fromkeys(range(3)))
    assert found.placements == {name: (0, 1)}


@st.composite
def clusters(draw: st.DrawFn) -> tuple[Placements, dict[TopicPartition, int], int, dict[int, int]]:
    """Partitions of any size on three to six brokers, whose disks may hold other things, too."""
    count = draw(st.integers(3, 6))
    placed, sizes = {}, {}
    for number in range(draw(st.integers(1, 25))):
        name = TopicPartition(draw(st.sampled_from("abc")), number)
        placed[name] = tuple(draw(st.permutations(range(count)))[: draw(st.integers(1, 3))])
        sizes[name] = draw(st.integers(0, 40)) * GIB
    return placed, sizes, count, {one: draw(st.integers(0, 500)) * GIB for one in range(count)}


@settings(max_examples=300, deadline=None)
@given(clusters(), st.data())
def test_no_plan_brings_a_disk_above_the_limit(
    cluster: tuple[Placements, dict[TopicPartition, int], int, dict[int, int]], data: st.DataObject
) -> None:
    """Whichever brokers go, are gone, are new or are to be evened out, and as often as it is planned again."""
    placed, sizes, count, other = cluster
    limit = data.draw(st.integers(50, 99))
    now = dict(placed)
    gone = frozenset(data.draw(st.sets(st.integers(0, count - 1), max_size=1)))
    staying = data.draw(st.integers(max(2, count - 1), count))
    new = frozenset(data.draw(st.sets(st.integers(0, staying - 1)))) - gone
    for _ in range(3):
        known = measure_disks(folders(now, sizes, count, other), {}, limit)
        ids = frozenset(range(staying))
        who = PlacementBrokers(staying=ids, serving=ids - gone, gone=gone & ids, new=new, disks=known)
        moves = plan_moves([PlacedPartition(name, replicas) for name, replicas in now.items()], who, 20)
        for broker in range(count):
            added = sum(
                sizes[name] for name, replicas in moves.begin.items() if broker in set(replicas) - set(now[name])
            )
            assert added == 0 or added <= known.left[broker], "also while nothing is deleted yet"
        now |= moves.begin


@pytest.mark.parametrize(("gib", "is_refused"), [(1, False), (30, False), (45, True)])
def test_a_pool_is_replaced_if_its_partitions_fit_together_or_one_by_one(gib: int, is_refused: bool) -> None:
    placed = {TopicPartition("orders", n): (4, 5) for n in range(40)}
    known = measure_disks(folders(placed, dict.fromkeys(placed, gib * GIB), 6), {}, 85)
    assert (plan_reassignment(seen(placed, known, 4, 6), RATE).problem is not None) == is_refused


def test_only_brokers_that_lack_room_are_reported_when_a_partition_waits_for_several_brokers():
    name = TopicPartition("orders", 0)
    racks = {0: "a", 1: "b", 2: "b", 3: "a"}
    disks = DiskSizes(left={2: 500, 3: 40}, capacity={2: 1000, 3: 1000}, sizes={name: 100})
    new_pool = frozenset({2, 3})
    brokers = PlacementBrokers(staying=new_pool, serving=new_pool, racks=racks, disks=disks)
    moves = plan_moves([PlacedPartition(name, (0, 1))], brokers, 1)
    assert moves.cramped == [name]
    assert moves.short == {3: 60}
