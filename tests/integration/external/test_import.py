"""An import creates objects for the contents of a Kafka cluster, and applying them changes nothing in it."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.integration.groups import commit
from harness.integration.kafka_state import omit_snapshot_topic, state_of
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, open_world
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import Key, key_of
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition
from sluice.plan.ownership import name_in_kafka
from tests.integration.support.commands import run_import

PASSWORD = "theirs-since-2019"


@pytest.fixture
async def grown(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    """A namespace for a Kafka that others have used for years, with names that Kubernetes doesn't allow."""
    spec = {"external": {"bootstrapServers": guarded.bootstrap.split(","), "readOnly": True}}
    async with open_world(kubeconfig, guarded, spec, connects=True) as made:
        admin, space = made.admin, made.namespace
        config = (("retention.ms", "123456"), ("cleanup.policy", "compact,delete"))
        names = [f"{space}.Orders_V1", f"{space}.orders-v1", f"{space}.plain"]
        topics = [NewTopic(name, 2, 1, config if name.endswith("1") else ()) for name in names]
        assert set((await admin.create_topics(topics)).values()) == {None}
        await admin.upsert_scram(f"{space}_Shop", PASSWORD, "SCRAM-SHA-256")
        await admin.upsert_scram(f"{space}_Shop", PASSWORD)
        rules = [
            AclBinding("Topic", space, "Prefixed", f"User:{space}_Shop", "*", "Read", "Allow"),
            AclBinding("Topic", space, "Prefixed", f"User:{space}_Shop", "*", "Describe", "Allow"),
            AclBinding("Group", "*", "Literal", f"User:{space}_Shop", "10.0.0.1", "Read", "Deny"),
            AclBinding("Topic", space, "Literal", f"User:CN={space},O=Elsewhere", "*", "Write", "Allow"),
            AclBinding("Topic", space, "Literal", f"Group:{space}", "*", "Read", "Allow"),
        ]
        await admin.create_acls(rules)
        await admin.alter_user_quotas(f"{space}_Shop", {"producer_byte_rate": 1048576.0})
        await eventually(lambda: _settled(made, names))
        await eventually(lambda: admin.describe_user_quotas([f"{space}_Shop"]), "the broker knows the last change")
        # None in the other partition.
        await commit(made, f"{space} Readers", {TopicPartition(names[0], 0): 0})
        yield made


async def _settled(here: World, names: list[str]) -> bool:
    found = await here.admin.describe_topics(names)
    return len(found) == len(names) and all(p.leader is not None for t in found.values() for p in t.partitions)


def about(space: str, text: str) -> list[dict[str, Any]]:
    """Manifests of what this test has made: the broker is shared with others."""
    return [body for body in yaml.safe_load_all(text) if space in name_in_kafka(body)]


async def test_imported_objects_are_ready_and_change_nothing(
    grown: World, kubeconfig: Path, guarded: KafkaCluster, tmp_path: Path
) -> None:
    space = grown.namespace
    before = await state_of(grown.admin)
    code, output, told = await run_import(grown, kubeconfig)
    assert code == ("not written:" in told), "other tests may have left what can't be written"
    assert f"1 ACL of Group:{space}" in told
    manifests = about(space, output)
    assert sorted(body["kind"] for body in manifests) == ["ConsumerGroup", *["Topic"] * 3, *["User"] * 2]
    for read_only in (True, False):
        spec = {"external": {"bootstrapServers": guarded.bootstrap.split(","), "readOnly": read_only}}
        await grown.apply("MessagingCluster", CLUSTER, spec)
        await grown.settle(Key("MessagingCluster", space, CLUSTER))
        for body in manifests:
            key = key_of(await grown.kube.apply(body))

            async def done(key: Key = key) -> bool:
                return isinstance((await grown.reconcile(key))[key], Outcome)

            await eventually(done)
            assert await grown.condition(key) == ("True", "Ready"), (await grown.status(key))["conditions"]
        after = await state_of(grown.admin)
        assert omit_snapshot_topic(after) == omit_snapshot_topic(before), "nothing of the clients has changed"
        assert after == before or not read_only
    assert guarded.ca is not None
    login = ConnectionSettings(
        bootstrap_servers=tuple(guarded.bootstrap_of("SCRAM").split(",")),
        tls=True,
        ca_pem=guarded.ca.ca_pem,
        sasl_mechanism="SCRAM-SHA-512",
        username=f"{space}_Shop",
        password=PASSWORD,
    )
    async with grown.clusters.open_client(login) as client:
        assert await client.broker_ids(), "the password is what it was"

    code, _, told = await run_import(grown, kubeconfig, "--to", str(tmp_path / "manifests"))
    assert f"Topic {space}.plain: {space}/{space}.plain already manages it" in told
    assert not [body for file in (tmp_path / "manifests").iterdir() for body in about(space, file.read_text())]

    user = next(key_of(body) for body in manifests if body["spec"].get("userName") == f"{space}_Shop")
    await grown.delete(user)
    await grown.reconcile(user)
    after = await state_of(grown.admin)
    assert omit_snapshot_topic(after) == omit_snapshot_topic(before), "a deleted object takes no client's access away"
