"""Several MessagingClusters that lead to the same Kafka."""

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from tests.unit.engine.replay.replays import JOB

OWN = Key(CLUSTER.kind, JOB.namespace, CLUSTER.name)
KAFKA = "cluster"
"""The id that the Kafka tells."""


def set_kafka_id(world: World, cluster: Key, kafka: str) -> None:
    world.store({**world.get(cluster), "status": {"clusterId": kafka}})


async def phase(world: World) -> tuple[str, str]:
    await world.job.reconcile(2)
    return world.job.phase, world.job.status["conditions"][0]["message"]
