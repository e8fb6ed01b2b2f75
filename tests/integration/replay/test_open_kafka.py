"""Replays on an external Kafka that allows everyone where there are no ACLs. Other clients keep their access."""

import asyncio
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

from harness.integration.replay import fill
from harness.integration.replay_world import pod, reach_phase, started, topics
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding
from sluice.plan.warnings.warning_codes import WarningCode
from tests.integration.support.replay_midway import whole
from tests.support.plan_warnings import codes_of

COUNT = 2_000
PASSWORDS = {"admin": "secret", "shop": "of-the-shop"}


@pytest.fixture(scope="module")
def kafka_of_others(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Nobody is a super user, Sluice's own login neither."""
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
    }
    folder = tmp_path_factory.mktemp("open") / "cluster"
    with start_cluster(folder, config=config, tls=True, scram=PASSWORDS) as cluster:
        yield cluster


@pytest.fixture
async def here(kubeconfig: Path, kafka_of_others: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with that cluster, where Sluice logs in by a password."""
    spec = {
        "external": {
            "bootstrapServers": kafka_of_others.bootstrap_of("SCRAM").split(","),
            "tls": {"caSecretRef": {"name": "trust", "key": "ca.crt"}},
            "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"},
        }
    }
    async with open_world(kubeconfig, kafka_of_others, spec, connects=True) as made:
        assert kafka_of_others.ca is not None
        await made.make_secret("trust", {"ca.crt": kafka_of_others.ca.ca_pem})
        await made.make_secret("login", {"username": "admin", "password": PASSWORDS["admin"]})
        yield made


class OtherClient:
    """Another user, who writes to a topic and reads it in a group, all the time."""

    def __init__(self, kafka: KafkaCluster, topic: str, group: str) -> None:
        assert kafka.ca is not None
        settings = ConnectionSettings(
            bootstrap_servers=tuple(kafka.bootstrap_of("SCRAM").split(",")),
            tls=True,
            ca_pem=kafka.ca.ca_pem,
            sasl_mechanism="SCRAM-SHA-512",
            username="shop",
            password=PASSWORDS["shop"],
        )
        login = librdkafka_config(settings)
        self._topic = topic
        self._producer = Producer({**login, "linger.ms": 0})
        self._consumer = Consumer({**login, "group.id": group, "auto.offset.reset": "earliest"})
        self._ends = threading.Event()
        self._threads = [threading.Thread(target=work) for work in (self._write, self._read)]
        self.refused: list[str] = []
        self.written = self.committed = 0

    def _delivered(self, error: Any, _: Any) -> None:
        if error is None:
            self.written += 1
        else:
            self.refused.append(f"write: {error}")

    def _write(self) -> None:
        while not self._ends.wait(0.01):
            self._producer.produce(self._topic, key=b"live", value=b"x", partition=0, on_delivery=self._delivered)
            self._producer.poll(0)
        self._producer.flush(PATIENCE)

    def _read(self) -> None:
        self._consumer.subscribe([self._topic])
        while not self._ends.is_set():
            try:
                message = self._consumer.poll(0.1)
                if message is not None and message.error() is None:
                    self._consumer.commit(message, asynchronous=False)
                    self.committed += 1
                elif message is not None:
                    self.refused.append(f"read: {message.error()}")
            except KafkaException as error:
                self.refused.append(f"commit: {error}")
        self._consumer.close()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Write and read in the background."""
        for thread in self._threads:
            thread.start()
        try:
            yield
        finally:
            self._ends.set()
            for thread in self._threads:
                thread.join()

    async def wait_for_progress(self) -> None:
        """Until it has written and committed more."""
        written, committed = self.written, self.committed

        async def more() -> bool:
            return bool(self.refused) or (self.written >= written + 20 and self.committed > committed)

        await eventually(more, seconds=60)
        assert not self.refused


def acl(topic: str, user: str) -> AclBinding:
    return AclBinding("Topic", topic, "Literal", f"User:{user}", "*", "All", "Allow")


@pytest.mark.parametrize("guarded", [False, True])
async def test_the_acls_of_a_replay_deny_access_to_no_other_client(
    here: World, kafka_of_others: KafkaCluster, tmp_path: Path, guarded: bool
) -> None:
    """``guarded``: the target has ACLs of others, so that the replay's workers need some there."""
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, kafka_of_others, source, COUNT)
    theirs = {acl(target, user) for user in ("ANONYMOUS", "admin")} if guarded else set()
    await here.admin.create_acls(sorted(theirs))
    shop, group = OtherClient(kafka_of_others, source, f"billing-{here.namespace}"), f"billing-{here.namespace}"
    with shop.running():
        await shop.wait_for_progress()
        pace = {"holdWhile": {"consumerGroup": {"group": group, "topics": [source], "lagAbove": 10**9}}}
        spec = {"source": {"topic": source}, "target": {"topic": target}, "pace": pace}
        key = await here.apply("ReplayJob", "replay", spec)
        await started(here, key)
        assert WarningCode.ACCESS_NOT_LIMITED in codes_of(await here.status(key))
        await shop.wait_for_progress()

        async def list_ours() -> set[str]:
            return {one.name for one in await here.admin.describe_acls() - theirs}

        await eventually_equals(list_ours, {target} if guarded else set())
        replay = await pod(here, key, tmp_path, kafka_of_others)
        code, summary = await asyncio.to_thread(replay.run)
        assert code == 0, summary
        await reach_phase(here, key, "Completed")
        await shop.wait_for_progress()
        await here.delete(key)
        await here.settle(key)
        await shop.wait_for_progress()
    await eventually_equals(here.admin.describe_acls, theirs)
    await here.admin.delete_acls(sorted(theirs))
    copied = await whole(kafka_of_others, target)
    assert len(copied) >= COUNT
    assert copied == (await whole(kafka_of_others, source))[: len(copied)]


async def test_a_user_with_the_first_acls_on_a_topic_reports_that_other_clients_are_denied_access(here: World) -> None:
    orders, _ = await topics(here, 1)
    permissions = {"resource": "Topic", "name": orders, "operations": ["Read"]}
    user = {"userName": here.namespace, "authentication": "SCRAM-SHA-512", "acls": [permissions]}
    key = await here.apply("User", "reader", user)
    await here.settle(key)
    (ready,) = [one for one in (await here.status(key))["conditions"] if one["type"] == "Ready"]
    assert ready["status"] == "True"
    assert f"only this User has ACLs on Topic {orders}, so all other clients are denied access" in ready["message"]
    await here.admin.create_acls([acl(orders, "shop")])
    await eventually(lambda: here.admin.describe_acls("User:shop", name=orders), "the broker knows the rule")
    await here.settle(key)
    (ready,) = [one for one in (await here.status(key))["conditions"] if one["type"] == "Ready"]
    assert not ready.get("message")
    await here.delete(key)
    await here.settle(key)
    await here.admin.delete_acls([acl(orders, "shop")])
