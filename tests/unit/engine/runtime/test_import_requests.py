"""An import leaves nothing behind, and no ConfigMap of somebody else is touched by it."""

import base64
import gzip
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.cluster import reconciler as clusters
from sluice.engine.runtime import import_requests
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.import_requests import InventoryRequests
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.importing.inventory import (
    ERROR_KEY,
    IMPORT_ANNOTATION,
    INVENTORY_KEY,
    Inventory,
    TopicFacts,
    inventory_name,
)

PLACE = Key("ConfigMap", CLUSTER.namespace, inventory_name(CLUSTER.name))


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    async def take(_: Any) -> Inventory:
        return Inventory(cluster_id="cluster")

    monkeypatch.setattr(import_requests, "take_inventory", take)
    return World(TopicReconciler)


async def ask(world: World, answering: InventoryRequests, token: str | None) -> None:
    """Look at the cluster while it has the annotation with this token, or has none."""
    annotations = {} if token is None else {IMPORT_ANNOTATION: token}
    spec = world.get(CLUSTER)["spec"]
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace, annotations=annotations)
    cluster: Any = world.context.index.resource(CLUSTER)
    await answering.answer(cluster)


async def test_an_answer_goes_with_its_question_also_after_a_restart(world: World) -> None:
    for again in (False, True):
        answering = InventoryRequests(world.context)
        await ask(world, answering, "now")
        assert INVENTORY_KEY in world.get(PLACE)["binaryData"]
        await ask(world, InventoryRequests(world.context) if again else answering, None)
        assert not world.exists(PLACE)


async def test_a_configmap_of_that_name_that_is_somebody_elses_stays_as_it_is(world: World) -> None:
    metadata = {"name": PLACE.name, "namespace": PLACE.namespace, "uid": "theirs"}
    world.kubernetes.put({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"stock": "42"}})
    before = dict(world.get(PLACE))
    answering = InventoryRequests(world.context)
    await ask(world, answering, "now")
    await ask(world, answering, None)
    assert world.get(PLACE) == before


async def test_the_answer_has_the_settings_that_an_erasure_remembers(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def take(_: Any) -> Inventory:
        topic = TopicFacts(partitions=1, replicas=(1,), config={"min.compaction.lag.ms": "0"}, id="id-1")
        return Inventory(cluster_id="cluster", topics={"orders": topic})

    monkeypatch.setattr(import_requests, "take_inventory", take)
    previous = [{"name": "min.compaction.lag.ms", "value": "5", "overridden": True}]
    metadata = {"namespace": "ns", "name": "ann", "uid": "e", "resourceVersion": "1"}
    status = {"plan": {"topicId": "id-1"}, "formerSettings": previous}
    world.context.index.put({"kind": "Erasure", "metadata": metadata, "spec": {}, "status": status}, quietly=True)
    await ask(world, InventoryRequests(world.context), "now")
    packed = base64.b64decode(world.get(PLACE)["binaryData"][INVENTORY_KEY])
    answer = Inventory.model_validate_json(gzip.decompress(packed))
    assert answer.topics["orders"].config == {"min.compaction.lag.ms": "5"}


@pytest.mark.parametrize(
    "error",
    [
        WaitingError(Reason.KAFKA_UNREACHABLE, "no broker answers"),
        KafkaRefusedError(Reason.KAFKA_REFUSED, "the password is wrong"),
        UserError(Reason.IDENTITY_MISMATCH, "this is another Kafka"),
    ],
)
async def test_who_asks_for_a_kafka_that_cant_be_read_is_told_why_at_once(
    world: World, monkeypatch: pytest.MonkeyPatch, error: Any
) -> None:
    monkeypatch.setattr(clusters, "report_external", AsyncMock(side_effect=error))
    reconciler = clusters.ClusterReconciler(world.context, Mock())

    async def look(annotations: dict[str, str]) -> None:
        spec = {"external": {"bootstrapServers": ["kafka:9092"]}}
        world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace, annotations=annotations)
        with pytest.raises(type(error)):
            await reconciler.reconcile([CLUSTER])

    await look({IMPORT_ANNOTATION: "now"})
    assert world.get(PLACE)["data"] == {ERROR_KEY: error.message}
    await look({})
    assert not world.exists(PLACE)


async def test_who_asks_for_an_own_cluster_whose_spec_is_refused_is_told_why_at_once(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    error = UserError(Reason.INVALID_SPEC, "Kubernetes refuses the Service")
    monkeypatch.setattr(clusters.ClusterReconciler, "_reconcile_managed", AsyncMock(side_effect=error))
    reconciler = clusters.ClusterReconciler(world.context, Mock())

    async def look(annotations: dict[str, str]) -> None:
        world.put("MessagingCluster", CLUSTER.name, {}, namespace=CLUSTER.namespace, annotations=annotations)
        with pytest.raises(UserError):
            await reconciler.reconcile([CLUSTER])

    await look({IMPORT_ANNOTATION: "now"})
    assert world.get(PLACE)["data"] == {ERROR_KEY: error.message}
    await look({})
    assert not world.exists(PLACE)
