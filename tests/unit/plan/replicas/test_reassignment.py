"""Moving replicas as a whole, on a Kafka that is played: whatever is broken off, and wherever, it comes to its end."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.api.reasons import Reason
from sluice.plan.kafka_types import PartitionDescription, Reassignment, TopicDescription, TopicPartition
from sluice.plan.replicas import throttles
from sluice.plan.replicas.move_limits import SMALL_PER_BROKER
from sluice.plan.replicas.move_selection import PlacementBrokers, Placements
from sluice.plan.replicas.reassignment_steps import ObservedReplicas, ReassignmentStep, plan_reassignment

RATE = 1000


@dataclass
class Played:
    """What Kafka and Kubernetes remember, and a step's effects on it."""

    placed: dict[TopicPartition, tuple[int, ...]]
    staying: set[int]
    racks: dict[int, str] = field(default_factory=dict)
    away: set[int] = field(default_factory=set)
    gone: set[int] = field(default_factory=set)
    new: set[int] = field(default_factory=set)
    moving: dict[TopicPartition, Reassignment] = field(default_factory=dict)
    lists: dict[str, dict[str, str]] = field(default_factory=dict)
    rates: dict[str, str] = field(default_factory=dict)
    records: dict[int, Placements] = field(default_factory=dict)
    begun: list[TopicPartition] = field(default_factory=list)

    def seen(self) -> ObservedReplicas:
        numbers: dict[str, list[PartitionDescription]] = {}
        for name, replicas in sorted(self.placed.items()):
            shown = self.moving[name].replicas if name in self.moving else replicas
            isr = tuple(replica for replica in replicas if replica not in self.away)
            part = PartitionDescription(
                id=name.partition, leader=isr[0] if isr else None, leader_epoch=0, replicas=shown, isr=isr
            )
            numbers.setdefault(name.topic, []).append(part)
        staying = frozenset(self.staying)
        known = {one for replicas in self.placed.values() for one in replicas}
        serving = staying - self.away
        return ObservedReplicas(
            topics=[TopicDescription(topic, "id", tuple(parts)) for topic, parts in numbers.items()],
            moving=dict(self.moving),
            lists={topic: dict(lists) for topic, lists in self.lists.items()},
            rates=dict(self.rates),
            brokers=PlacementBrokers(
                staying=staying,
                serving=serving,
                racks=self.racks,
                gone=frozenset(self.gone),
                new=frozenset(self.new),
                returned={one: record for one, record in self.records.items() if one in serving},
            ),
            leaving={one: f"broker-{one}" for one in known - staying},
            records=dict(self.records),
        )

    def effects(self, step: ReassignmentStep) -> Iterator[Callable[[], None]]:
        """As they are carried out; the process may die between any two."""
        for broker, record in step.records.items():
            yield lambda broker=broker, record=record: self.records.update({broker: record})  # type: ignore[misc]
        if step.rates:
            yield lambda: self.rates.update(step.rates)
        for topic, lists in step.lists.items():
            yield lambda topic=topic, lists=lists: self.throttle(topic, lists, step)  # type: ignore[misc]
        for name in step.cancel:
            yield lambda name=name: self.cancel(name)  # type: ignore[misc]
        for name, replicas in step.begin.items():
            yield lambda name=name, replicas=replicas: self.begin(name, replicas)  # type: ignore[misc]
        if step.remove_rates:
            yield self.rates.clear
        for broker in step.forget:
            yield lambda broker=broker: self.records.pop(broker)  # type: ignore[misc]
        self.new -= step.moves.filled

    def throttle(self, topic: str, changes: Mapping[str, str | None], step: ReassignmentStep) -> None:
        lists = {key: value for key, value in {**self.lists.pop(topic, {}), **changes}.items() if value is not None}
        if lists:
            self.lists[topic] = lists
        assert self.throttled(topic) <= {*self.moving, *step.begin}, "only moving partitions are throttled"

    def throttled(self, topic: str) -> set[TopicPartition]:
        entries = [entry.split(":") for value in self.lists.get(topic, {}).values() for entry in value.split(",")]
        return {TopicPartition(topic, int(number)) for number, broker in entries if broker != "2147483647"}

    def step(self) -> None:
        for effect in self.effects(plan_reassignment(self.seen(), RATE)):
            effect()

    def begin(self, name: TopicPartition, replicas: tuple[int, ...]) -> None:
        assert name not in self.moving, "running moves are never written over"
        assert self.rates, "nothing is moved without a throttle"
        adding = tuple(one for one in replicas if one not in self.placed[name])
        removing = tuple(one for one in self.placed[name] if one not in replicas)
        assert {f"{name.partition}:{one}" for one in adding} <= set(
            self.lists[name.topic][throttles.FOLLOWERS].split(",")
        )
        self.moving[name] = Reassignment((*replicas, *removing), adding, removing)
        self.begun.append(name)

    def cancel(self, name: TopicPartition) -> None:
        del self.moving[name]

    def finish(self, name: TopicPartition) -> None:
        """Its new replicas are in sync, if their brokers live."""
        move = self.moving[name]
        if not set(move.adding) & self.away:
            del self.moving[name]
            self.placed[name] = tuple(one for one in move.replicas if one not in move.removing)


def settle(played: Played, looks: int = 500) -> None:
    """Let the operator work undisturbed until there is nothing to do."""
    for _ in range(looks):
        effects = list(played.effects(plan_reassignment(played.seen(), RATE)))
        for effect in effects:
            effect()
        if not effects and not played.moving:
            return
        for name in list(played.moving):
            played.finish(name)
    raise AssertionError(f"no end: {played}")


def spread(played: Played, replicas: tuple[int, ...]) -> int:
    return len({played.racks.get(one, str(one)) for one in replicas})


@st.composite
def clusters(draw: st.DrawFn) -> Played:
    """Topics on up to eight brokers in up to three racks, their replicas spread over racks as Kafka does."""
    count = draw(st.integers(3, 8))
    kinds = draw(st.integers(1, 3))
    racks = {broker: "abc"[broker % kinds] for broker in range(count)} if draw(st.booleans()) else {}
    placed = {}
    for topic in draw(st.lists(st.sampled_from("abcdefgh"), min_size=1, max_size=4, unique=True)):
        copies = draw(st.integers(1, 3))
        shift = draw(st.integers(0, 7))
        for number in range(draw(st.integers(1, 12))):
            placed[TopicPartition(topic, number)] = tuple((number + shift + copy) % count for copy in range(copies))
    return Played(placed, set(range(count)), racks)


def interrupt(played: Played, data: st.DataObject) -> None:
    """Some steps, each cut short at any effect, with moves that end meanwhile."""
    for _ in range(data.draw(st.integers(0, 6))):
        effects = list(played.effects(plan_reassignment(played.seen(), RATE)))
        for effect in effects[: data.draw(st.integers(0, len(effects)))]:
            effect()
        if not played.moving:
            continue
        for name in data.draw(st.lists(st.sampled_from(sorted(played.moving)), unique=True)):
            played.finish(name)


@settings(deadline=None)
@given(clusters(), st.data())
def test_brokers_are_drained_from_every_interrupted_state(played: Played, data: st.DataObject) -> None:
    copies = {name: len(replicas) for name, replicas in played.placed.items()}
    most = len(played.staying) - max(copies.values())
    going = set(sorted(played.staying)[len(played.staying) - data.draw(st.integers(0, most)) :])
    before = dict(played.placed)
    played.staying -= going
    for _ in range(data.draw(st.integers(0, 8))):
        effects = list(played.effects(plan_reassignment(played.seen(), RATE)))
        for effect in effects[: data.draw(st.integers(0, len(effects)))]:
            effect()
        for name, move in played.moving.items():
            target = set(move.replicas) - set(move.removing)
            assert len(target) == copies[name]
            assert not target & going
        if not played.moving:
            continue
        for name in data.draw(st.lists(st.sampled_from(sorted(played.moving)), unique=True)):
            played.finish(name)
    settle(played)
    assert not played.lists
    assert not played.rates
    possible = len({played.racks.get(one, str(one)) for one in played.staying})
    for name, replicas in played.placed.items():
        assert len(set(replicas)) == copies[name]
        assert not set(replicas) & going
        assert set(before[name]) - going <= set(replicas), "what may stay, stays"
        assert spread(played, replicas) >= min(spread(played, before[name]), possible)
    assert set(played.begun) == {name for name, replicas in before.items() if set(replicas) & going}
    assert len(played.begun) == len(set(played.begun)), "each is moved once"


@settings(deadline=None)
@given(clusters(), st.data())
def test_brokers_that_were_replaced_have_everything_back_in_the_end(played: Played, data: st.DataObject) -> None:
    before = dict(played.placed)
    broker = data.draw(st.sampled_from(sorted(played.staying)))
    rack = {one for one in played.staying if played.racks.get(one, one) == played.racks.get(broker, broker)}
    gone = rack if rack != played.staying and data.draw(st.booleans()) else {broker}
    played.away, played.gone = set(gone), set(gone)
    for _ in range(data.draw(st.integers(0, 6))):
        effects = list(played.effects(plan_reassignment(played.seen(), RATE)))
        for effect in effects[: data.draw(st.integers(0, len(effects)))]:
            effect()
        assert not any(gone & set(move.adding) for move in played.moving.values())
        if not played.moving:
            continue
        for name in data.draw(st.lists(st.sampled_from(sorted(played.moving)), unique=True)):
            played.finish(name)
    if data.draw(st.booleans()):
        settle(played)
        left = played.staying - gone
        possible = spread(played, tuple(left))
        for name, replicas in played.placed.items():
            assert spread(played, replicas) >= min(spread(played, before[name]), possible)
            if set(before[name]) & left and len(replicas) <= len(left):
                assert not set(replicas) & gone, "made anew, from one that is left and on others"
    played.away, played.gone = set(), set()
    settle(played)
    for name, replicas in played.placed.items():
        gained_racks = spread(played, replicas) > spread(played, before[name])
        assert replicas == before[name] or gained_racks, "a replica returns unless its partition would lose a rack"
    assert not played.lists
    assert not played.rates
    assert not played.records


@settings(deadline=None)
@given(clusters(), st.data())
def test_new_brokers_are_filled_from_every_interrupted_state(played: Played, data: st.DataObject) -> None:
    before = dict(played.placed)
    count = len(played.staying)
    played.new = set(range(count, count + data.draw(st.integers(1, 3))))
    played.staying |= played.new
    played.racks = {}
    new = set(played.new)
    interrupt(played, data)
    settle(played)
    assert not played.new
    assert not played.lists
    assert not played.rates
    total = sum(map(len, before.values()))
    for name, replicas in played.placed.items():
        assert len(set(replicas)) == len(before[name])
        assert set(replicas) <= set(before[name]) | new, "nothing is moved between the others"
    share = -(-total // len(played.staying))
    for one in new:
        assert sum(one in replicas for replicas in played.placed.values()) <= share


@settings(deadline=None)
@given(clusters(), st.data())
def test_an_imbalance_is_evened_out_from_every_interrupted_state(played: Played, data: st.DataObject) -> None:
    crowded = sorted(played.staying)[: data.draw(st.integers(1, len(played.staying)))]
    played.racks = {}
    played.placed = {name: (crowded[name.partition % len(crowded)],) for name in played.placed}
    played.new = set(played.staying)
    interrupt(played, data)
    settle(played)
    assert not played.new
    assert not played.lists
    assert not played.rates
    count = [sum(one in replicas for replicas in played.placed.values()) for one in played.staying]
    assert max(count) - min(count) <= 1
    assert len(played.begun) == len(set(played.begun)), "each is moved once"


def two_topics() -> Played:
    placed = {TopicPartition(topic, number): (3, number % 3) for topic in "ab" for number in range(3)}
    return Played(placed, {0, 1, 2})


def test_moves_and_throttles_of_other_tools_are_left_alone_and_named() -> None:
    played = two_topics()
    theirs = Reassignment((0, 1, 3), (1,), (3,))
    played.moving[TopicPartition("a", 0)] = theirs
    played.lists["b"] = {throttles.LEADERS: "0:3", throttles.FOLLOWERS: "0:1"}
    step = plan_reassignment(played.seen(), RATE)
    assert {name.topic for name in step.begin} == {"a"}
    assert TopicPartition("a", 0) not in {*step.begin, *step.cancel}
    assert "b" not in step.lists
    assert any("another tool is moving" in why and "topic a" in why for why in step.waits)
    assert any("another tool" in why and "topic b" in why for why in step.waits)


def test_a_move_of_ours_to_a_broker_that_goes_now_is_cancelled_and_planned_anew() -> None:
    played = two_topics()
    played.placed |= {TopicPartition("c", 0): (0, 1)}
    for effect in played.effects(plan_reassignment(played.seen(), RATE)):
        effect()
    played.away = {2}
    played.staying = {0, 1}
    step = plan_reassignment(played.seen(), RATE)
    assert step.cancel == sorted(name for name, move in played.moving.items() if 2 in move.adding)
    assert step.cancel
    settle(played)
    assert not any({2, 3} & set(replicas) for replicas in played.placed.values())


def test_brokers_stay_if_topics_have_more_replicas_than_would_be_left() -> None:
    played = Played({TopicPartition("orders", 0): (0, 1, 2), TopicPartition("small", 0): (2,)}, {0, 1})
    step = plan_reassignment(played.seen(), RATE)
    assert not step.begin
    assert step.problem is not None
    assert step.problem.reason is Reason.SCALE_DOWN_REFUSED
    assert "orders (3)" in step.problem.message
    assert "small" not in step.problem.message


def test_a_refusal_advises_topic_objects_only_for_topics_that_can_have_one() -> None:
    def find_problem(*topics):
        played = Played({TopicPartition(topic, 0): (0, 1, 2) for topic in topics}, {0, 1})
        return plan_reassignment(played.seen(), RATE).problem

    internal = find_problem("__consumer_offsets", "sluice-replay-audit")
    assert internal.waiting
    assert "spec.replicas" not in internal.message
    assert "sluice-replay-audit" not in find_problem("orders", "sluice-replay-audit").message
    assert "kafka-reassign-partitions.sh" in find_problem("__other_tool").message


def test_a_limited_number_of_partitions_move_at_a_time_and_another_rate_counts_at_once() -> None:
    placed = {TopicPartition("a", number): (3,) for number in range(300)}
    played = Played(placed, {0, 1, 2})
    for effect in played.effects(plan_reassignment(played.seen(), RATE)):
        effect()
    assert len(played.moving) == SMALL_PER_BROKER
    step = plan_reassignment(played.seen(), 2 * RATE)
    assert not step.begin
    assert set(step.rates.values()) == {str(2 * RATE)}


def test_replicas_that_topics_ask_for_hold_up_no_move_and_keep_their_throttle_until_they_are_there() -> None:
    lost = {TopicPartition("a", number): (3,) for number in range(300)}
    grown = {TopicPartition("b", number): (0,) for number in range(500)}
    played = Played({**lost, **grown}, {0, 1, 2}, rates=throttles.throttle_rates(RATE))
    played.lists = throttles.plan_throttle_lists(dict.fromkeys(grown, ((0,), (0, 1))), (), {})
    played.moving = {name: Reassignment((0, 1), (1,), ()) for name in grown}
    step = plan_reassignment(played.seen(), RATE)
    assert len(step.begin) == SMALL_PER_BROKER
    assert "b" not in step.lists
    settle(played)
    assert {played.placed[name] for name in grown} == {(0, 1)}
    assert not played.lists
    assert not played.rates


def test_a_partition_is_no_longer_throttled_when_its_move_has_ended_though_others_of_its_topic_move() -> None:
    played = Played({TopicPartition("a", number): (3,) for number in range(300)}, {0, 1, 2})
    played.step()
    while played.moving:
        assert played.throttled("a") == played.moving.keys()
        for name in list(played.moving)[:70]:
            played.finish(name)
        played.step()
    assert (len(played.begun), played.lists) == (300, {})


def test_entries_that_another_tool_has_added_to_our_lists_stay_until_its_move_ends() -> None:
    theirs = TopicPartition("a", 1)
    played = Played({TopicPartition("a", 0): (3,), theirs: (0,)}, {0, 1, 2})
    played.step()
    played.moving[theirs] = Reassignment((1, 0), (1,), (0,))
    played.lists["a"][throttles.LEADERS] += ",1:0,1:1"
    played.finish(TopicPartition("a", 0))
    played.step()
    assert played.lists == {"a": {throttles.LEADERS: "0:2147483647,1:0,1:1"}}
    assert played.rates
    settle(played)
    assert (played.lists, played.rates) == ({}, {})


def test_a_move_that_has_ended_since_the_topics_were_described_is_not_begun_again() -> None:
    played = Played({TopicPartition("a", 0): (3,)}, {0, 1, 2})
    played.step()
    step = plan_reassignment(replace(played.seen(), moving={}, ended=played.moving), RATE)
    assert (step.begin, step.lists) == ({}, {"a": dict.fromkeys(throttles.LISTS)})


def test_moves_of_a_topic_whose_replicas_are_all_throttled_are_limited_too() -> None:
    played = Played({TopicPartition("a", number): (3,) for number in range(300)}, {0, 1, 2})
    played.lists["a"] = dict.fromkeys(throttles.LISTS, "*")
    begun = plan_reassignment(played.seen(), RATE).begin
    played.moving = {name: Reassignment((*to, 3), to, (3,)) for name, to in begun.items()}
    assert (len(begun), plan_reassignment(played.seen(), RATE).begin) == (SMALL_PER_BROKER, {})


@pytest.mark.parametrize("value", ["*", ""])
def test_a_throttle_of_every_replica_is_left_as_it_is(value: str) -> None:
    played = two_topics()
    played.lists["a"] = {throttles.LEADERS: value, throttles.FOLLOWERS: value}
    step = plan_reassignment(played.seen(), RATE)
    assert {name.topic for name in step.begin} == {"a", "b"}
    assert ("a" in step.lists) == (value == "")


def test_a_new_broker_among_brokers_with_many_replicas_gets_its_share_of_each_topic_from_its_own_rack() -> None:
    placed = {TopicPartition(f"t{n}", number): (number % 2, 2) for n in range(50) for number in range(24)}
    played = Played(placed, {0, 1, 2, 3}, {0: "a", 1: "a", 2: "b", 3: "a"}, new={3})
    settle(played)
    assert all(2 in replicas for replicas in played.placed.values())
    taken = Counter(name.topic for name, replicas in played.placed.items() if 3 in replicas)
    assert (taken.total(), len(taken)) == (400, 50)
    assert max(taken.values()) - min(taken.values()) <= 2


def with_two_brokers_replaced_in_turn() -> tuple[Played, Placements]:
    """Broker 1 has stood in for broker 0 of its rack, and was then replaced too. Also returns the first placements."""
    placed = {TopicPartition("orders", n): (n % 2, 2 + n % 2, 4 + n % 2) for n in range(12)}
    played = Played(dict(placed), set(range(6)), dict(enumerate("aabbcc")))
    for broker in (0, 1):
        played.away.add(broker)
        played.gone.add(broker)
        settle(played)
    return played, placed


@pytest.mark.parametrize("returns", [[{0, 1}], [{0}, {1}], [{1}, {0}]])
def test_a_broker_and_its_stand_in_each_get_their_own_replicas_back(returns: list[set[int]]) -> None:
    played, placed = with_two_brokers_replaced_in_turn()
    for back in returns:
        played.away -= back
        played.gone -= back
        settle(played)
    assert not played.records
    for broker in (0, 1):
        assert all((broker in played.placed[name]) == (broker in replicas) for name, replicas in placed.items())


def test_two_returned_brokers_whose_records_claim_the_same_replicas_do_not_take_them_from_each_other() -> None:
    played, placed = with_two_brokers_replaced_in_turn()
    played.records[1] = {name: (1, *replicas[1:]) for name, replicas in placed.items()}
    played.away, played.gone, played.begun = set(), set(), []
    for _ in range(100):
        played.step()
        if played.moving:  # large partitions end one by one
            played.finish(next(iter(played.moving)))
    assert (played.moving, played.records) == ({}, {})
    assert max(Counter(played.begun).values()) <= 2


def test_no_move_begins_and_no_throttle_is_set_while_nodes_restart() -> None:
    played = Played({TopicPartition("orders", 0): (0, 3)}, {0, 1, 2})
    step = plan_reassignment(replace(played.seen(), calm=False), RATE)
    assert (step.begin, step.rates, step.remove_rates, step.moves.left) == ({}, {}, False, 1)


def test_the_record_of_a_broker_that_has_left_is_forgotten_and_that_of_an_absent_one_is_kept() -> None:
    place = TopicPartition("orders", 0)
    played = Played({place: (0, 1)}, {0, 1, 2}, away={2}, records={2: {place: (0, 2)}, 3: {place: (3, 1)}})
    assert plan_reassignment(played.seen(), RATE).forget == [3]


def test_the_replicas_of_a_lost_broker_move_although_its_removal_is_refused() -> None:
    placed = {
        TopicPartition("wide", 0): (0, 1, 2),
        TopicPartition("kept", 0): (0, 2),
        TopicPartition("lost", 0): (0, 3),
    }
    step = plan_reassignment(replace(Played(placed, {0, 1}, away={3}).seen(), lost=frozenset({3})), RATE)
    assert (step.problem.reason, [place.topic for place in step.begin]) == (Reason.SCALE_DOWN_REFUSED, ["lost"])
