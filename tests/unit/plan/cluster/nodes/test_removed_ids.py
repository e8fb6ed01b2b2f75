"""Which brokers count as the members of a pool when its ``removedIds`` change, and what a refusal leaves."""

import pytest

from sluice.api.cluster import NodePool
from sluice.api.cluster_status import MessagingClusterStatus, NodeStatus
from sluice.plan.cluster.nodes.removed_ids import accept_pools

FIRSTS = {"a": 100, "b": 200}


def pool(replicas, *removed, name="a"):
    return NodePool.model_validate(
        {
            "name": name,
            "roles": ["broker"],
            "replicas": replicas,
            "removedIds": list(removed),
            "storage": {"size": "1Gi"},
        }
    )


def accept(*pools, existing=(), known=(), draining=(), listed=(), drain=None):
    """The ids of each accepted pool, the ids for the status, and the number of refusals."""
    nodes = [
        NodeStatus(
            id=id_,
            name=f"demo-{id_}",
            pool="a",
            ready=True,
            current=True,
            transfer="Draining" if id_ in draining else None,
        )
        for id_ in (*known, *draining)
    ]
    accepted = accept_pools(
        pools, FIRSTS, existing, MessagingClusterStatus(nodes=nodes, removed_ids=list(listed)), drain
    )
    return (
        [list(one.node_ids(FIRSTS[one.name])) for one in accepted.pools],
        accepted.removed_ids,
        len(accepted.problems),
    )


def test_a_mistake_in_one_pool_keeps_its_brokers_and_its_list_and_delays_no_other_pool():
    pools = (
        pool(1, 200, name="b"),
        pool(1, 101, 109),
    )
    existing = [100, 102, 103, 200, 201]
    assert accept(*pools, existing=existing, listed=[101]) == ([[201], [100, 102, 103]], [101, 200], 1)
    assert accept(*pools[::-1], existing=existing, listed=[101, 205]) == ([[100, 102, 103], [201]], [101, 200], 1)


def test_a_broker_that_only_the_status_knows_is_a_member_unless_it_was_being_drained():
    assert accept(pool(1, 109), existing=[100], known=[101]) == ([[100, 101]], [], 1)
    assert accept(pool(1, 109), existing=[100], draining=[101], drain="101") == ([[100]], [109], 0)


@pytest.mark.parametrize(("drain", "refusals"), [(None, 0), ("101", 1), ("no number", 1)])
def test_a_draining_broker_is_a_member_unless_it_is_certainly_being_removed(drain, refusals):
    assert accept(pool(1, 109), existing=[100, 101], draining=[101], drain=drain)[2] == refusals


def test_a_draining_broker_that_the_pool_has_again_is_kept_by_a_refusal():
    assert accept(pool(2, 109), existing=[100, 101, 102], draining=[101]) == ([[100, 101, 102]], [], 1)


def test_a_new_pool_with_the_id_of_another_pool_is_reported_and_created():
    assert accept(pool(2, 201)) == ([[100, 101]], [], 1)
