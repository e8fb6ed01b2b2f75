"""A cluster that is configured as Sluice does it, and clients that use the contents of a User's Secret."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from harness.tls.certificates import _pem
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.engine.runtime.errors import NotLeaderError
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic

POOL = {"name": "kafka", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
READ = [{"resource": "Topic", "name": "orders", "operations": ["Read", "Describe"]}]


@asynccontextmanager
async def own_cluster(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    """A namespace whose cluster runs in Sluice's way: listeners with TLS and SCRAM, authorities in Secrets."""
    spec = {
        "nodePools": [POOL],
        "listeners": [
            {"name": "tls", "port": 9093},
            {"name": "scram", "port": 9094, "authentication": "SCRAM-SHA-512"},
        ],
    }
    async with open_world(kubeconfig, guarded, spec) as made:
        assert guarded.ca is not None
        listeners = [
            {"name": name, "bootstrapServers": guarded.bootstrap_of(name.upper())} for name in ("tls", "scram")
        ]
        await made.kube.patch(
            "sluice.dev/v1alpha1",
            "MessagingCluster",
            made.namespace,
            "demo",
            {"status": {"listeners": listeners, "clusterId": (await made.admin.describe_cluster()).cluster_id}},
            subresource="status",
        )
        await made.make_secret("demo-ca-cert", {"ca.crt": guarded.ca.ca_pem})
        await made.make_secret("demo-clients-issuer", {"ca.crt": guarded.ca.ca_pem, "ca.key": _pem(guarded.ca._key)})
        await made.admin.create_topics([NewTopic("orders", 1, 1)])
        yield made


def config_in(secret: dict[str, str] | None, name: str) -> dict[str, Any]:
    assert secret is not None
    return dict(json.loads(secret[name]))


def produce(config: dict[str, Any], topic: str) -> str | None:
    """Produce one record; the error, if it wasn't taken."""
    errors: list[str | None] = []
    producer = Producer(config)
    producer.produce(
        topic, b"value", b"key", on_delivery=lambda error, _: errors.append(error.name() if error else None)
    )
    producer.flush(PATIENCE)
    return errors[0] if errors else "timed out"


def consume(config: dict[str, Any], topic: str) -> bytes | None:
    """Value of the first record."""
    consumer = Consumer(config | {"group.id": "any", "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    try:
        message = consumer.poll(PATIENCE)
        if message is not None and (error := message.error()) is not None:
            raise KafkaException(error)
        return None if message is None else message.value()
    finally:
        consumer.close()


def admin_as(secret: dict[str, str]) -> KafkaAdmin:
    """Our own client, as that user."""
    return KafkaAdmin(
        ConnectionSettings(
            bootstrap_servers=tuple(secret["bootstrap.servers"].split(",")),
            tls=True,
            ca_pem=secret["ca.crt"],
            cert_pem=secret.get("user.crt"),
            key_pem=secret.get("user.key"),
            sasl_mechanism="SCRAM-SHA-512" if "password" in secret else None,
            username=secret["username"] if "password" in secret else None,
            password=secret.get("password"),
        )
    )


async def logs_in(secret: dict[str, str]) -> bool:
    """Whether Kafka accepts the credentials in a User's Secret."""
    admin = admin_as(secret)
    try:
        return bool((await admin.describe_cluster()).brokers)
    except KafkaError:
        return False
    finally:
        await admin.close()


async def dies_at(here: World, key: Key, write: int) -> bool:
    """Reconcile with an operator that dies before this write, and start another; whether it died."""
    begun = count(1)
    reached = 0

    def fence() -> None:
        nonlocal reached
        if (reached := next(begun)) >= write:
            raise NotLeaderError

    await here.watch()
    with pytest.MonkeyPatch.context() as patch, suppress(NotLeaderError):
        patch.setattr(here.kube, "_fence", fence)
        patch.setattr(here.admin, "_fence", fence)
        await here.reconcile(key)
    here.restart_reconcilers()
    return reached >= write
