"""A hold that lasts through a promotion."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.hold import reconciler
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.restore.frozen_plan import RestoredTopic
from tests.unit.engine.hold.holds import OWN, RULES, make_hold_world, policy, put_hold, release
from tests.unit.engine.standby.audit_copies import copy_point, promote
from tests.unit.engine.standby.standby_status import show_standby

pytestmark = pytest.mark.parametrize("is_external", [False, True])


@pytest.fixture
async def new_primary(is_external, monkeypatch):
    monkeypatch.setattr(reconciler, "_PAUSE", 0.0)
    primary = make_hold_world()
    await primary.settle(put_hold(primary))
    world = World(reconciler.RetentionHoldReconciler, TopicReconciler, allowed=["ns", "legal"])
    if not is_external:
        world.put("MessagingCluster", CLUSTER.name, {**OWN, "allowedNamespaces": ["ns", "legal"]}, namespace="kafka")
        world.start_nodes()
    show_standby(world)
    world.kafka.create_topic("orders", 1, config := dict(primary.kafka.topics["orders"].config))
    plan = replace(
        copy_point(primary, world),
        topics=[RestoredTopic(name="orders", source_id="id", replicas=1, config=config, starts=[0], ends=[0])],
    )
    assert "topic orders is under a retention hold" in "".join(await promote(world, plan))
    assert world.acls == (set() if is_external else RULES)
    return world


async def test_the_release_restores_the_policy_from_before_the_primarys_hold(new_primary):
    await new_primary.settle(key := put_hold(new_primary))
    assert (new_primary.condition(key)[0], policy(new_primary)) == ("True", "")
    release(new_primary, key)
    await new_primary.settle(key)
    assert (policy(new_primary), new_primary.acls) == ("compact,delete", set())


@pytest.mark.parametrize("has_object", [False, True])
async def test_a_topic_object_that_is_applied_before_the_hold_doesnt_end_it(new_primary, has_object):
    if has_object:
        put_hold(new_primary)
    config = {"cleanup.policy": "compact,delete", "retention.ms": "604800000"}
    await new_primary.try_reconcile(key := new_primary.put("Topic", "orders", {"partitions": 1, "config": config}))
    assert policy(new_primary) == ""
    assert "RetentionHold" in new_primary.message(key)
