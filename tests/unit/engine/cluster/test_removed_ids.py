"""A pool's removedIds remove the brokers that they list, and a mistake removes none, also without the webhook."""

import pytest

from sluice.api.cluster import NodePool
from sluice.api.node_requests import DRAIN_ANNOTATION
from sluice.engine.cluster.status import ClusterReport
from sluice.plan.cluster.nodes.identity import assign_first_ids
from tests.unit.engine.cluster.clusters import DEMO
from tests.unit.engine.cluster.zoned_nodes import CLAIM, apply_pools, make_pool, read_revisions


def brokers(replicas, *removed, name="b"):
    return make_pool(replicas, name=name, roles=["broker"], removedIds=list(removed))


async def resize(world, replicas, *removed):
    """Change the pool of brokers, and store the nodes' status as the end of a reconciliation does."""
    observed = await apply_pools(world, make_pool(3), brokers(replicas, *removed))
    nodes = ClusterReport.before_kafka(observed).nodes
    world.merge(DEMO, {"status": {"nodes": [node.manifest() for node in nodes]}})
    return observed


def finish_removal(world, broker):
    world.kubernetes.delete("StatefulSet", "ns", f"demo-b-{broker}", force=True)
    (claim,) = (one for one in world.kubernetes.list(CLAIM) if one["metadata"]["name"].endswith(str(broker)))
    world.kubernetes.delete(CLAIM, "ns", claim["metadata"]["name"], force=True)


def read_refusal(observed):
    return " ".join(problem.message for problem in observed.problems if problem.reason == "ScaleDownRefused")


async def test_a_broker_in_the_middle_leaves_and_no_other_node_changes(world):
    before = await resize(world, 4)
    after = await resize(world, 3, 101)
    assert (after.desired.leaving, after.desired.staying) == ({101}, [0, 1, 2, 100, 102, 103])
    assert read_revisions(after) == read_revisions(before)
    assert after.view.target == before.view.target
    assert world.get(DEMO)["status"]["removedIds"] == [101]
    finish_removal(world, 101)
    done = await resize(world, 3, 101)
    assert (done.desired.broker_ids, read_refusal(done)) == ({0, 1, 2, 100, 102, 103}, "")
    assert (await resize(world, 4, 101)).desired.staying[3:] == [100, 102, 103, 104]
    assert (await resize(world, 2, 101)).desired.leaving == {103, 104}


@pytest.mark.parametrize(
    ("replicas", "removed", "words"),
    [
        (3, [1], "contains id 1, but this pool's ids are 100 to 199"),
        (3, [110], "this would remove broker 103, which removedIds doesn't list"),
        (2, [101], "this would remove broker 103, which removedIds doesn't list"),
    ],
)
async def test_a_mistake_removes_no_broker_until_it_is_corrected(world, replicas, removed, words):
    await resize(world, 4)
    for _ in range(2):
        refused = await resize(world, replicas, *removed)
        assert (refused.desired.leaving, refused.desired.staying[3:]) == (set(), [100, 101, 102, 103])
        assert words in read_refusal(refused)
    corrected = await resize(world, 3, 101)
    assert (corrected.desired.leaving, read_refusal(corrected)) == ({101}, "")


@pytest.mark.parametrize("is_gone", [False, True])
async def test_an_id_that_is_taken_out_removes_no_other_broker_and_returns_once_replicas_is_raised(world, is_gone):
    await resize(world, 4)
    await resize(world, 3, 101)
    if is_gone:
        finish_removal(world, 101)
    for _ in range(2):
        refused = await resize(world, 3)
        assert refused.desired.staying[3:] == [100, 102, 103]
        assert "Put id 101 back, or raise replicas to 4" in read_refusal(refused)
    raised = await resize(world, 4)
    assert (raised.desired.staying[3:], read_refusal(raised)) == ([100, 101, 102, 103], "")
    assert "removedIds" not in world.get(DEMO)["status"]


async def test_a_broker_that_is_listed_without_lowering_replicas_is_replaced_with_a_warning(world):
    await resize(world, 3)
    observed = await resize(world, 3, 101)
    assert (observed.desired.leaving, observed.desired.staying[3:]) == ({101}, [100, 102, 103])
    assert any("the new broker 103 in place of broker 101" in event["note"] for event in await world.flush_events())


async def test_a_broker_that_was_already_leaving_need_not_be_listed(world):
    await resize(world, 5)
    await resize(world, 4)
    observed = await resize(world, 3, 101)
    assert (observed.desired.leaving, read_refusal(observed)) == ({101, 104}, "")


async def test_a_typo_does_not_remove_a_broker_that_is_only_drained(world):
    await resize(world, 4)
    nodes = world.get(DEMO)["status"]["nodes"]
    nodes[-1] = nodes[-1] | {"transfer": "Draining"}
    world.merge(DEMO, {"metadata": {"annotations": {DRAIN_ANNOTATION: "103"}}, "status": {"nodes": nodes}})
    assert not (await resize(world, 3, 110)).desired.leaving


async def test_a_restored_cluster_without_a_status_keeps_its_brokers(world):
    await resize(world, 3, 101)
    world.merge(DEMO, {"status": {"nodes": None, "removedIds": None}})
    observed = await resize(world, 3, 101)
    assert (observed.desired.staying[3:], read_refusal(observed)) == ([100, 102, 103], "")


async def test_the_manifest_of_a_cluster_whose_pool_was_once_replaced_works_for_a_new_cluster(world):
    observed = await resize(world, 3, 201)
    assert (observed.desired.staying, read_refusal(observed)) == ([0, 1, 2, 200, 202, 203], "")


def test_new_pools_get_the_ids_of_their_lists_only_if_no_other_pool_has_had_them():
    pools = [NodePool.model_validate(pool) for pool in (make_pool(3), brokers(2, 1), brokers(1, name="c"))]
    assert assign_first_ids({}, pools) == {"b": 0, "n": 100, "c": 200}
    assert assign_first_ids({"old": 0}, pools) == {"old": 0, "n": 100, "b": 200, "c": 300}
