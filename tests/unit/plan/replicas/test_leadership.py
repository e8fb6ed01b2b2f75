"""Which leaderships can go back: only to brokers that are in sync, and nothing moves that is where it should be."""

from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replicas.leadership import assess_leadership, spread_leaders


def topic(*partitions: tuple[int | None, tuple[int, ...], tuple[int, ...]]) -> TopicDescription:
    """Leader, replicas and in-sync replicas of each partition."""
    described = tuple(
        PartitionDescription(id=number, leader=leader, leader_epoch=1, replicas=replicas, isr=isr)
        for number, (leader, replicas, isr) in enumerate(partitions)
    )
    return TopicDescription("orders", "id", described)


def test_a_partition_goes_back_to_its_first_replica_once_that_is_in_sync() -> None:
    found = assess_leadership([topic((1, (0, 1), (0, 1)), (1, (0, 1), (1,)), (0, (0, 1), (0, 1)))])
    assert found.electable == (TopicPartition("orders", 0),)
    assert found.misplaced == {0: 2}
    assert not found.restored


def test_a_partition_without_a_leader_is_astray_and_left_to_kafka() -> None:
    found = assess_leadership([topic((None, (0, 1), (0,)))])
    assert (found.electable, found.misplaced) == ((), {0: 1})


def test_brokers_that_lead_all_of_theirs_are_named_with_none() -> None:
    found = assess_leadership([topic((0, (0, 1), (0, 1)), (1, (1, 0), (0,)))])
    assert (found.misplaced, found.restored) == ({0: 0, 1: 0}, True)


_BROKERS = st.lists(st.integers(0, 4), unique=True, min_size=1, max_size=3)


@given(st.lists(st.tuples(_BROKERS, st.data()), max_size=6))
def test_what_is_elected_is_in_sync_and_when_all_of_it_has_moved_nothing_is_electable(
    given_: list[tuple[list[int], st.DataObject]],
) -> None:
    partitions = []
    for replicas, data in given_:
        isr = tuple(data.draw(st.lists(st.sampled_from(replicas), unique=True)))
        leader = data.draw(st.sampled_from(isr)) if isr else None
        partitions.append((leader, tuple(replicas), isr))
    found = assess_leadership([topic(*partitions)])
    moved = list(partitions)
    for _, number in found.electable:
        _, replicas_, isr = partitions[number]
        assert replicas_[0] in isr
        moved[number] = (replicas_[0], replicas_, isr)
    after = assess_leadership([topic(*moved)])
    assert after.electable == ()
    assert sum(found.misplaced.values()) - sum(after.misplaced.values()) == len(found.electable)


def test_a_broker_that_was_not_up_when_kafka_made_its_own_topic_comes_first_in_its_share() -> None:
    skewed = topic(*[(number % 2, (number % 2, 1 - number % 2, 2), (0, 1, 2)) for number in range(6)])
    orders = spread_leaders(skewed)
    first = [orders.get(TopicPartition("orders", part.id), part.replicas)[0] for part in skewed.partitions]
    assert sorted(first) == [0, 0, 1, 1, 2, 2]
    assert all(set(order) == {0, 1, 2} for order in orders.values())


def test_while_replicas_are_out_of_sync_or_everybody_has_a_share_orders_stay() -> None:
    assert spread_leaders(topic((0, (0, 1), (0,)), (0, (0, 1), (0, 1)))) == {}
    assert spread_leaders(topic((0, (0, 1), (0, 1)), (0, (0, 1), (0, 1)), (0, (1, 0), (0, 1)))) == {}


@given(st.lists(_BROKERS, min_size=1, max_size=12))
def test_orders_that_were_carried_out_are_not_changed_again(placed: list[list[int]]) -> None:
    before = topic(*[(replicas[0], tuple(replicas), tuple(replicas)) for replicas in placed])
    orders = spread_leaders(before)
    now = [orders.get(TopicPartition("orders", part.id), part.replicas) for part in before.partitions]
    assert spread_leaders(topic(*[(order[0], order, order) for order in now])) == {}
