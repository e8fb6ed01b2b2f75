"""Changes of topics while a broker ignores the cluster's settings."""

from types import SimpleNamespace

import pytest

from harness.simulated_engine.world import ADDRESS, CLUSTER, World
from sluice.engine.restore.step import RestorePass
from sluice.engine.restore.targets import create_targets
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.topic.reconciler import TopicReconciler

POOL = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
MONTH, TEN_DAYS = "2592000000", "864000000"


@pytest.fixture
def world():
    """Records are kept for a month, except by broker 0, which answers all questions."""
    made = World(TopicReconciler)
    made.kafka = made.add_kafka(ADDRESS, brokers=3, cluster_id="cluster")
    spec = {"nodePools": [POOL], "allowedNamespaces": ["ns"]}
    made.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    made.start_nodes()
    for fetchers in (2, 4):
        made.kafka.set_broker_config({"log.retention.ms": MONTH, "num.replica.fetchers": fetchers})
    made.kafka.boot_broker_settings(0, {}, new_disk=True)
    made.kafka.create_topic("orders")
    made.kafka.produce("orders", 0, "a")
    return made


async def apply(world, **spec):
    key = world.put("Topic", "orders", spec)
    return str(await world.try_reconcile(key))


async def test_a_retention_is_not_taken_for_a_longer_one_by_the_default_of_that_broker(world):
    assert "broker 0 is not using the settings" in await apply(world, config={"retention.ms": TEN_DAYS})
    assert world.kafka.topics["orders"].config == {}
    world.kafka.boot_broker_settings(0, {"num.replica.fetchers": "4"})
    assert "allowShorterRetention" in await apply(world, config={"retention.ms": TEN_DAYS})


async def test_other_settings_and_an_unlimited_retention_are_applied_while_new_partitions_wait(world):
    config = {"retention.ms": "-1", "max.message.bytes": "2000000"}
    assert "broker 0 is not using the settings" in await apply(world, config=config, partitions=2, allowPartitions=2)
    assert (world.kafka.topics["orders"].config, len(world.kafka.topics["orders"].partitions)) == (config, 1)


async def test_a_restore_creates_no_topics(world):
    current = RestorePass(
        context=world.context, cluster=world.resource(CLUSTER), admin=await world.admin(), kafka_id="cluster"
    )
    with pytest.raises(ClusterNotReadyError, match="broker 0 is not using the settings"):
        await create_targets(current, SimpleNamespace(topics=[SimpleNamespace(name="payments")]))
