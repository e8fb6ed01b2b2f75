"""Two real brokers get new certificates and CAs while they run, from an operator that is killed again and again."""

import asyncio
from datetime import UTC, datetime, timedelta
from itertools import count
from pathlib import Path

import pytest
from confluent_kafka import Producer

from harness.integration.configured_kafka import running_cluster
from harness.integration.waiting import eventually
from harness.integration.world import Killed, World
from harness.servers.librdkafka import librdkafka_config
from harness.tls.certificates import issuer_among
from harness.waiting import PATIENCE
from sluice.api.certificates import Subject
from sluice.api.objects import parse
from sluice.cli.cluster_certificate_rotation import request_rotation
from sluice.journal.audit import AuditLog
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic
from tests.integration.support.clusters import (
    apply_cluster,
    reconcile_cluster,
)
from tests.integration.support.loopback import Loopback
from tests.integration.support.made_nodes import made_cluster

SIZE = {"storage": {"size": "1Gi"}, "replicas": 1}
SPEC = {
    "keys": {"caOverlap": "10s"},
    "probe": {"enabled": False},
    "config": {"transaction.state.log.num.partitions": "2"},
    "nodePools": [
        {"name": "nodes", "roles": ["controller", "broker"], **SIZE},
        {"name": "more", "roles": ["broker"], **SIZE},
    ],
    "listeners": [
        {"name": "tls", "port": 9093, "type": "NodePort", "advertisedHost": "127.0.0.1"},
        {"name": "scram", "port": 9094, "authentication": "SCRAM-SHA-512"},
    ],
}


def write_transaction(settings: ConnectionSettings) -> None:
    """To both brokers: one of them has to ask the other, over connections that it opens only now."""
    producer = Producer({**librdkafka_config(settings), "transactional.id": "after", "transaction.timeout.ms": 600_000})
    producer.init_transactions(PATIENCE)
    producer.begin_transaction()
    for partition in (0, 1):
        producer.produce("bills", b"bill", partition=partition)
    producer.commit_transaction(PATIENCE)


@pytest.mark.usefixtures("patient")
async def test_brokers_load_new_certificates_and_cas_although_the_operator_is_killed_at_any_step(
    world: World, tmp_path: Path
) -> None:
    await apply_cluster(world, **SPEC)
    await reconcile_cluster(world)
    kafka = await made_cluster(world, tmp_path, "nobody")
    way, pods = Loopback(world, kafka), world.nodes.revisions()
    world.connect, world.shake_hands = way.connect, way.shake_hands
    previous, previous_of_clients = await way.authority("cluster-ca"), await way.authority("clients-ca")
    subjects = [Subject.CERTIFICATES, Subject.CA, Subject.CLIENTS_CA]
    with running_cluster(kafka):
        asking = asyncio.create_task(
            request_rotation(world.as_user, parse(await world.body(world.cluster)), subjects, "drill", 480, wait=True)
        )
        allowed = count(1)
        while not asking.done():
            await world.clusters.close()
            world.restart_operator()
            world.now = max(world.now + timedelta(seconds=1), datetime.now(UTC))
            world.fence.limit = world.fence.writes + next(allowed)
            try:
                await reconcile_cluster(world)
                allowed = count(1)
            except Killed:
                pass
            await way.mount()
            trusted = (await way.secret("ca-cert"))["ca.crt"]
            for shown in await way.handshakes(9093, await way.authority("clients-issuer")):
                assert shown.failure == ""
                assert issuer_among(shown.certificate or "", trusted) is not None
        assert (asking.result(), world.nodes.revisions()) == (0, pods)

        world.fence.limit = None
        await reconcile_cluster(world)
        new = await way.authority("cluster-ca")
        assert (await way.secret("ca-cert"))["ca.crt"] == new.cert_pem != previous.cert_pem
        for port, authority in ((9091, new), (9093, previous_of_clients), (9094, new)):
            for shown in await way.handshakes(port, authority):
                assert (shown.failure, issuer_among(shown.certificate or "", new.cert_pem)) == ("", new.cert_pem)
        assert all(shown.failure for shown in await way.handshakes(9091, previous))

        admin = await world.clusters.admin_of(world.cluster)
        await admin.create_topics([NewTopic("bills", 2, 2)])
        await asyncio.to_thread(write_transaction, admin.settings)
        assert not any(
            one.overridden for key, one in (await admin.describe_broker_configs([0]))[0].items() if "ssl" in key
        )

        async def audited() -> bool:  # a look that finds the new topic without a leader leaves the rest to the next
            await reconcile_cluster(world)
            try:
                entries = await AuditLog(await world.clusters.admin_of(world.cluster), world.fence).read()
            except KafkaUnreachableError:
                return False
            return {entry["keys"] for entry in entries} == {subject.value for subject in subjects}

        await eventually(audited)
        await world.clusters.close()
