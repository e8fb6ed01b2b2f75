"""The holds that keep a topic's records in an archive."""

from harness.simulated_engine.world import CLUSTER
from sluice.engine.runtime.archived_holds import read_archived_holds
from sluice.plan.hold.deny_acls import topic_deny_acls
from sluice.plan.hold.release import RELEASED_BY


def put_hold(world, topic, *, cluster=CLUSTER.name, reason=None, **metadata):
    spec = {"clusterRef": {"name": cluster}, "topics": [topic], "reason": "a lawsuit"}
    key = world.put("RetentionHold", f"of-{topic}", spec, namespace=CLUSTER.namespace, **metadata)
    if reason:
        world.merge(key, {"status": {"conditions": [{"type": "Ready", "status": "False", "reason": reason}]}})
    return str(key)


async def read_holds(world):
    return await read_archived_holds(world.context, world.resource(CLUSTER), await world.admin())


async def test_a_hold_keeps_a_topic_that_kafka_lacks_until_its_release(world):
    missing = put_hold(world, "missing", reason="TopicNotFound")
    put_hold(world, "released", reason="TopicNotFound", annotations={RELEASED_BY: "ann"})
    put_hold(world, "rejected", reason="InvalidSpec")

    assert await read_holds(world) == {"missing": missing}


async def test_holds_count_from_every_cluster_for_the_same_kafka_and_from_acls_that_no_object_explains(world):
    world.merge(CLUSTER, {"status": {"clusterId": "ours"}})
    for name, kafka_id in (("sibling", "ours"), ("foreign", "theirs")):
        cluster = world.put("MessagingCluster", name, world.get(CLUSTER)["spec"], namespace=CLUSTER.namespace)
        world.merge(cluster, {"status": {"clusterId": kafka_id}})
    expected = {"own": put_hold(world, "own"), "shared": put_hold(world, "shared", cluster="sibling")}
    put_hold(world, "foreign", cluster="foreign")
    world.add_acls([*topic_deny_acls("own"), *topic_deny_acls("only-in-kafka")])

    holds = await read_holds(world)

    assert holds.pop("only-in-kafka")
    assert holds == expected
