"""The policies that a restore has to follow, and what its approvers and its audit log get to see."""

import json
from types import SimpleNamespace

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.base import REQUESTED_BY
from sluice.engine.restore.planning import apply_restore_policies
from sluice.engine.runtime.errors import UserError
from sluice.plan.approval.approvers import APPROVED_BY
from sluice.plan.times import format_time
from tests.unit.engine.restore.restores import EXTERNAL, RESTORE, advance, archive_kafka, lose_everything, story


def put_cluster(world, name, kafka_id=None, **spec):
    key = world.put("MessagingCluster", name, EXTERNAL | spec, namespace=CLUSTER.namespace)
    world.merge(key, {"status": {"clusterId": kafka_id or name}})


def apply_policies(world, archived):
    archive = world.resource(world.put_archive(clusterRef={"name": archived}))
    current = SimpleNamespace(context=world.context, cluster=world.resource(CLUSTER))
    return apply_restore_policies(current, archive, ["orders"])


@pytest.mark.parametrize(
    ("of_target", "of_live", "archived", "needed"),
    [(0, 0, "live", 0), (1, 2, "live", 2), (2, 1, "live", 2), (1, 2, CLUSTER.name, 1), (1, 2, "lost", 1)],
)
def test_the_stricter_of_the_target_and_the_archived_cluster_decides(of_target, of_live, archived, needed):
    world = World()
    put_cluster(world, CLUSTER.name, replayPolicy={"approvals": of_target})
    put_cluster(world, "live", replayPolicy={"approvals": of_live})
    assert apply_policies(world, archived) == needed


@pytest.mark.parametrize(
    ("archived", "topic_of", "regions", "is_allowed"),
    [
        (CLUSTER.name, CLUSTER.name, None, True),
        (CLUSTER.name, CLUSTER.name, ["eu"], True),
        (CLUSTER.name, CLUSTER.name, ["us"], False),
        ("live", "live", None, False),
        ("live", "live", ["eu"], True),
        ("live", "sibling-of-live", ["us"], False),
    ],
)
def test_a_target_without_regions_may_restore_only_its_own_topics_with_a_residency(
    archived, topic_of, regions, is_allowed
):
    world = World()
    put_cluster(world, CLUSTER.name, **({"regions": regions} if regions else {}))
    for name in ("live", "sibling-of-live"):
        put_cluster(world, name, "live")
    world.put("Topic", "orders", {"clusterRef": {"name": topic_of, "namespace": "kafka"}, "residency": ["eu"]})
    if is_allowed:
        assert apply_policies(world, archived) == 0
    else:
        with pytest.raises(UserError, match=str(CLUSTER)):
            apply_policies(world, archived)


@story
async def test_the_approver_sees_all_warnings_and_the_restore_keeps_the_approval(world):
    world.kafka.set_config("orders", {"retention.bytes": "1000000"})
    point = await archive_kafka(world)
    await lose_everything(world, replayPolicy={"approvals": 1}, annotations={REQUESTED_BY: "ann"})
    world.put_archive(clusterRef={"name": "lost"})
    world.put("Topic", "orders", {"delivery": "AtMostOnce"})

    waiting = await advance(world, 2, workers=False)

    assert (waiting["phase"], waiting["pointTime"], "commit" in waiting) == ("AwaitingApproval", point, True)
    for subject in ("retention.bytes", "MessagingCluster lost", "AtMostOnce"):
        assert subject in " ".join(waiting["warnings"])
    now = format_time(world.now)
    given = [{"user": "bob", "planHash": waiting["planHash"], "at": now}]
    world.merge(CLUSTER, {"metadata": {"annotations": {APPROVED_BY: json.dumps(given)}}})

    running = await advance(world, 1, workers=False)

    assert (running["phase"], running["planHash"], running["startTime"]) == ("Running", waiting["planHash"], now)
    assert running["approval"]["approvers"] == [{"user": "bob", "at": now}]


@story
async def test_the_audit_log_names_nobody_if_the_requester_is_unknown(world):
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world, 2, workers=False)
    assert [fact["requestedBy"] for fact in world.read_facts()] == ["", ""]


@pytest.mark.parametrize("follows", [False, True])
@story
async def test_the_residency_of_one_topic_blocks_a_restore_but_not_the_start_of_a_standby(world, follows):
    await archive_kafka(world)
    await lose_everything(world, RESTORE | {"follow": follows}, regions=["us"], replayPolicy={"approvals": 1})
    world.put("Topic", "orders", {"residency": ["eu"]})
    assert ((await advance(world, 2, workers=False))["phase"] == "AwaitingApproval") == follows
