"""A Topic's schema with a real API server, a real Kafka, and a registry."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from harness.servers.schema_registry import open_registry
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.kube.errors import KubeError
from tests.unit.schema.orders import ACCEPTED, ID, make_order

SHOP = {"name": "shop", "type": "string"}
V1, V2, V3 = make_order(ID), make_order(ID, SHOP | {"default": ""}), make_order(ID, SHOP)
"""The third reads the second, but not the first."""
AVRO = {"format": "Avro", "framing": "Confluent"}


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    async with open_world(kubeconfig, kafka) as made:
        yield made
        if names := [body["metadata"]["name"] for body in made.index.list("Topic")]:
            await made.admin.delete_topics(names)


async def wait_for(here: World, key: Key, wanted: tuple[str, str]) -> None:
    async def has_condition() -> bool:
        await here.reconcile(key)
        conditions = (await here.status(key)).get("conditions", ())
        return any((one["type"], one["status"], one["reason"]) == ("SchemaReady", *wanted) for one in conditions)

    await eventually(has_condition)


@pytest.mark.parametrize(("written", "result"), [(0, ("False", "SchemaIncompatible")), (1, ACCEPTED)])
async def test_an_old_schema_version_blocks_a_change_only_if_records_were_written_with_it(
    here: World, kafka: KafkaCluster, written: int, result: tuple[str, str]
) -> None:
    name, schema = f"{here.namespace}-orders", AVRO | {"registry": "Register", "against": "Retained"}
    with open_registry() as url:
        cluster = here.cluster
        here.index.put(await here.kube.patch(API_VERSION, *cluster, {"spec": {"schemaRegistry": {"url": url}}}))
        for definition in (V1, V2):
            key = await here.apply("Topic", name, {"replicas": 1, "schema": schema | {"definition": definition}})
            await wait_for(here, key, ACCEPTED)
        id_ = (await here.status(key))["schema"]["versions"][written]["id"]
        producer = Producer({"bootstrap.servers": kafka.bootstrap})
        producer.produce(name, b"\0" + id_.to_bytes(4) + b"\2" + b"\0" * written)
        assert await asyncio.to_thread(producer.flush, PATIENCE) == 0
        await here.apply("Topic", name, {"replicas": 1, "schema": schema | {"definition": V3}})
        await wait_for(here, key, result)
    assert (await here.status(key))["schema"]["version"] == 2 + written


async def test_the_api_server_rejects_conflicting_schema_fields(here: World) -> None:
    own = AVRO | {"definition": V1}
    cases: list[tuple[dict[str, Any], str]] = [
        (AVRO, "set schema.definition"),
        (AVRO | {"registry": "Register"}, "set schema.definition"),
        (own | {"framing": "None", "registry": "Follow"}, "set framing: Confluent"),
        (own | {"framing": "None", "versions": []}, "set framing: Confluent"),
        (own | {"registry": "Follow", "schemaId": 1}, "remove versions, schemaId"),
        (own | {"subject": "a"}, "subject has no effect"),
        (own | {"schemaId": 2, "versions": [{"definition": V1}]}, "id or guid in each"),
        (own | {"against": "All"}, "need the earlier versions"),
        (own | {"message": "Order"}, "applies only to format Protobuf"),
        (own | {"checkFormats": False}, "applies only to format JSONSchema"),
    ]
    for schema, why in cases:
        with pytest.raises(KubeError, match=why):
            await here.apply("Topic", "refused", {"schema": schema})
    cluster = here.cluster
    for registry, why in (
        ({"url": "http://127.0.0.1", "secretName": "login"}, "would be sent unencrypted"),
        ({"url": "https://me:secret@127.0.0.1"}, "without credentials"),
    ):
        with pytest.raises(KubeError, match=why):
            await here.kube.patch(API_VERSION, *cluster, {"spec": {"schemaRegistry": registry}})
