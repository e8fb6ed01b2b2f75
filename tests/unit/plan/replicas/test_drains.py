"""Which brokers the drain annotation means, which drains can't work, and what their status shows."""

from collections.abc import Mapping

from sluice.api.cluster import NodeStatus
from sluice.api.node_requests import DRAIN_ANNOTATION, DrainState, NodeDrain
from sluice.api.placement import Transfer
from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from sluice.plan.replicas.broker_removal_and_transfers import plan_transfers
from sluice.plan.replicas.drains import (
    DrainRequests,
    describe_drain,
    find_drained_replicas,
    find_refused_drains,
    read_drain_requests,
    warn_of_external_drain,
)

BROKERS = (0, 1, 2, 3)
ZONES = {0: "a", 1: "b", 2: "c", 3: "a"}


def node(
    id_: int, state: DrainState | None = None, transfer: Transfer | None = None, replicas: int | None = None
) -> NodeStatus:
    drain = NodeDrain(state=state, replicas=replicas) if state is not None else None
    return NodeStatus(id=id_, name=f"n-{id_}", pool="n", ready=True, current=True, transfer=transfer, drain=drain)


def read(value: str, *before: NodeStatus) -> DrainRequests:
    return read_drain_requests({DRAIN_ANNOTATION: value}, before, BROKERS, ())


def refuse(requested: set[int], *placements: tuple[int, ...], racks: Mapping[int, str] = ZONES) -> dict[int, str]:
    partitions = tuple(
        PartitionDescription(id=n, leader=on[0], leader_epoch=1, replicas=on, isr=on) for n, on in enumerate(placements)
    )
    replicas = find_drained_replicas([TopicDescription("orders", "id", partitions)], {}, frozenset(requested))
    refusals = find_refused_drains(requested, replicas, BROKERS, racks)
    return {broker: refusal.message for broker, refusal in refusals.items()}


def test_an_id_that_is_no_brokers_is_reported_and_the_others_are_drained() -> None:
    requests = read("3, 7", *map(node, BROKERS))
    assert requests.requested == {3}
    assert "lists id 7, but the cluster has no such broker" in requests.notes[0]


def test_a_broker_that_is_added_under_a_listed_id_is_filled_until_the_id_is_listed_anew() -> None:
    before = [node(0), node(1), node(2)]
    requests = read("3", *before)
    assert plan_transfers(before, BROKERS, (), (), None, drains=requests) == {3: Transfer.FILLING}
    assert requests.statuses[3].state is DrainState.IGNORED
    assert not read("3", *before, node(3, DrainState.IGNORED)).requested
    assert not read("", *before, node(3, DrainState.IGNORED)).statuses
    assert read("3", *before, node(3)).requested == {3}


def test_a_cluster_that_was_restored_without_its_status_keeps_its_drains() -> None:
    assert read("3").requested == {3}


def test_a_typing_error_neither_starts_nor_ends_a_drain() -> None:
    requests = read("3;2", node(0), node(1), node(2), node(3, DrainState.DRAINED, Transfer.DRAINING))
    assert requests.requested == {3}
    assert "must be a list of broker ids" in requests.notes[0]


def test_an_undrained_broker_is_filled_even_if_its_drain_was_refused_in_the_end() -> None:
    for last in (node(3, DrainState.DRAINED, Transfer.DRAINING), node(3, DrainState.REFUSED, replicas=5)):
        before = [node(0), node(1), node(2), last]
        assert plan_transfers(before, BROKERS, (), (), None, drains=read("", *before)) == {3: Transfer.FILLING}
    assert plan_transfers(before, BROKERS, (), (), None, drains=read("3", *before)) == {}


def test_a_broker_whose_drain_was_refused_from_the_start_is_not_filled() -> None:
    before = [node(0), node(1), node(2), node(3, DrainState.REFUSED)]
    assert plan_transfers(before, BROKERS, (), (), None, drains=read("", *before)) == {}


def test_a_new_broker_goes_on_being_filled_unless_its_drain_is_accepted() -> None:
    for state, value in ((None, "3"), (DrainState.REFUSED, "3"), (DrainState.REFUSED, "")):
        before = [node(0), node(1), node(2), node(3, state, Transfer.FILLING)]
        assert plan_transfers(before, BROKERS, (), (), None, drains=read(value, *before)) == {3: Transfer.FILLING}


def test_a_second_drain_that_leaves_too_few_brokers_does_not_stop_the_first() -> None:
    refused = refuse({0, 3}, (0, 1, 2), (0, 1, 2), (3, 1, 2), racks={})
    assert list(refused) == [0]
    assert "2 brokers would remain, but these topics have a higher replication factor: orders (3)" in refused[0]


def test_the_last_broker_of_a_rack_is_drained_only_if_no_partition_would_lose_a_rack() -> None:
    assert "no other broker in rack b would remain" in refuse({1}, (0, 1, 2))[1]
    assert not refuse({1}, (0, 1), (1, 2))
    assert not refuse({3}, (3, 1, 2))


def test_the_last_broker_of_an_empty_cluster_is_not_drained() -> None:
    assert "no other broker would remain" in refuse(set(BROKERS))[3]


def test_the_status_of_a_large_drain_is_written_far_less_often_than_replicas_move() -> None:
    drain, writes = None, 0
    for left in range(10_000, -1, -1):
        before, drain = drain, describe_drain(drain, left, [], moves=True)
        writes += drain != before
    assert writes < 200
    assert drain == NodeDrain(state=DrainState.DRAINED, replicas=0)


def test_a_drain_waits_only_while_none_of_its_replicas_moves() -> None:
    assert describe_drain(None, 5, ["no room"], moves=True).state is DrainState.MOVING
    assert describe_drain(None, 5, ["no room"], moves=False).message == "no room"


def test_the_annotation_on_an_external_cluster_is_reported() -> None:
    assert "has no effect" in warn_of_external_drain({DRAIN_ANNOTATION: "1"})[0]
    assert not warn_of_external_drain({})
