"""A volume is given up only where that is asked for, and nobody misses what is on it."""

from collections.abc import Collection

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.failover import LostVolume
from sluice.plan.cluster.failover.lost_kubernetes_nodes import (
    KeepLostVolume,
    ReplaceLater,
    ReplaceVolume,
    StrandedNode,
    plan_lost_volume,
)
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState, PartitionState
from sluice.plan.kafka_types import QuorumDescription, QuorumReplica, TopicPartition

REPLACE = LostVolume.REPLACE
WHERE = "worker-2, which no longer exists"


def lost(*, controller: bool = True, place: bool = True) -> StrandedNode:
    node = NodeState(id=2, name="demo-n-2", controller=controller, broker=True, health=NodeHealth.STUCK)
    return StrandedNode(node=node, cluster="demo", namespace="kafka", claim="data-demo-n-2", where=WHERE, place=place)


def partition(replicas: Collection[int], isr: Collection[int], least: int = 2) -> PartitionState:
    place = TopicPartition("orders", 0)
    return PartitionState(
        name=place, replicas=frozenset(replicas), isr=frozenset(isr), min_isr=least, staying=frozenset(replicas)
    )


def kafka(
    *partitions: PartitionState, serving: Collection[int] = (0, 1), voting: Collection[int] = (0, 1), voters: int = 3
) -> KafkaState:
    """Brokers that serve, and controllers that are caught up; the first of these leads."""
    found = tuple(QuorumReplica(one, "", 0, 0, 100_000 if one in voting else 0) for one in range(voters))
    return KafkaState(frozenset(serving), QuorumDescription(min(voting, default=-1), 1, 0, found, ()), partitions)


def test_it_is_kept_unless_the_spec_says_otherwise_and_the_way_to_say_it_is_told() -> None:
    found = plan_lost_volume(lost(), LostVolume.RETAIN, [], kafka())
    assert isinstance(found, KeepLostVolume)
    assert found.why.startswith(
        "volume data-demo-n-2 is on Kubernetes node worker-2, which no longer exists. Sluice keeps the volume"
    )
    patch = """--type=merge -p '{"spec":{"failover":{"lostVolume":"Replace"}}}'"""
    assert found.why.endswith(f"kubectl -n kafka patch messagingcluster.sluice.dev demo {patch}")


def test_it_is_given_up_when_the_others_have_everything() -> None:
    found = plan_lost_volume(lost(), REPLACE, [], kafka(partition((0, 1, 2), (0, 1)), partition((0, 1), (0,))))
    assert isinstance(found, ReplaceVolume)
    assert "its data will be copied from other nodes" in found.why


def test_a_partition_that_never_has_enough_replicas_needs_one_other() -> None:
    assert isinstance(plan_lost_volume(lost(), REPLACE, [], kafka(partition((1, 2), (1,)))), ReplaceVolume)


@pytest.mark.parametrize(
    ("seen", "coming", "place", "why"),
    [
        pytest.param(partition((0, 1, 2), (0,)), [], True, "in-sync replicas: orders-0 (1 of 2)", id="one lags behind"),
        pytest.param(partition((2,), (2,)), [], True, "in-sync replicas: orders-0 (0 of 1)", id="the only copy"),
        pytest.param(partition((0, 1), (0, 1)), ["demo-n-1"], True, "demo-n-1 must be ready first", id="one at a time"),
        pytest.param(partition((0, 1), (0, 1)), [], False, "no other ready Kubernetes node", id="nowhere to go"),
    ],
)
def test_what_is_waited_for_is_told_with_the_command_that_goes_on_without_it(
    seen: PartitionState, coming: list[str], place: bool, why: str
) -> None:
    found = plan_lost_volume(lost(place=place), REPLACE, coming, kafka(seen))
    assert isinstance(found, ReplaceLater)
    assert why in found.why
    assert found.why.endswith("kubectl -n kafka delete persistentvolumeclaim data-demo-n-2")


@pytest.mark.parametrize(
    ("seen", "why"),
    [
        pytest.param(None, "Kafka isn't responding", id="nobody can be asked"),
        pytest.param(kafka(serving=(0, 1, 2)), "still receives heartbeats from demo-n-2", id="the broker serves"),
        pytest.param(kafka(voting=(0, 1, 2)), "still receives heartbeats from demo-n-2", id="the controller votes"),
        pytest.param(
            kafka(voting=(1,)),
            "can join only when 2 controllers are caught up, but only 1 of 3 are",
            id="no majority",
        ),
        pytest.param(kafka(voting=()), "but only 0 of 3 are", id="no leader"),
        pytest.param(kafka(partition((0, 1, 2), (2,))), "has every record of orders-0", id="the others lack records"),
        pytest.param(
            kafka(partition((0, 2), (0, 2)), serving=(1,)),
            "Bring back a broker that has them",
            id="another that has all is away",
        ),
    ],
)
def test_no_command_is_told_that_would_make_it_worse(seen: KafkaState | None, why: str) -> None:
    found = plan_lost_volume(lost(), REPLACE, [], seen)
    assert isinstance(found, ReplaceLater)
    assert why in found.why
    assert "delete persistentvolumeclaim" not in found.why


def test_a_broker_that_is_no_controller_does_not_wait_for_the_quorum() -> None:
    assert isinstance(plan_lost_volume(lost(controller=False), REPLACE, [], kafka(voting=(0,))), ReplaceVolume)


@given(
    placed=st.lists(
        st.tuples(st.sets(st.integers(0, 4), min_size=1), st.sets(st.integers(0, 4)), st.integers(1, 3)), max_size=4
    ),
    serving=st.sets(st.integers(0, 4)),
    voting=st.sets(st.integers(0, 4)),
)
def test_whatever_happened_every_record_and_the_quorum_outlive_a_volume_that_is_given_up(
    placed: list[tuple[set[int], set[int], int]], serving: set[int], voting: set[int]
) -> None:
    partitions = [partition(replicas, isr & replicas, least) for replicas, isr, least in placed]
    seen = kafka(*partitions, serving=serving, voting=voting, voters=5)
    if isinstance(plan_lost_volume(lost(), REPLACE, [], seen), ReplaceVolume):
        assert 2 not in serving | voting
        assert len(voting) >= 3
        for one in partitions:
            assert 2 not in one.replicas or one.isr & serving


def test_a_broker_that_is_no_controller_is_replaced_only_after_its_last_heartbeat():
    assert isinstance(plan_lost_volume(lost(controller=False), REPLACE, [], kafka(serving=(0, 1, 2))), ReplaceLater)


def test_the_lost_broker_is_not_counted_while_it_is_still_listed_as_in_sync():
    assert isinstance(plan_lost_volume(lost(), REPLACE, [], kafka(partition((0, 1, 2), (0, 2)))), ReplaceLater)
