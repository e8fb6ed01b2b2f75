"""A read-only cluster: every object reports what it would change, and nothing changes."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from harness.integration.groups import commit
from harness.integration.kafka_state import state_of
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import CLUSTER, World, open_world
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition


def spec(kafka: KafkaCluster, *, read_only: bool) -> dict[str, Any]:
    return {"external": {"bootstrapServers": kafka.bootstrap.split(","), "readOnly": read_only}}


@pytest.fixture
async def watched(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with a read-only cluster, in which others have a topic, a user and a group."""
    async with open_world(kubeconfig, guarded, spec(guarded, read_only=True), connects=True) as made:
        name = made.namespace
        topics = [NewTopic(name, 2, 1, (("retention.ms", "3600000"),)), NewTopic(f"{name}.copy", 2, 1)]
        assert set((await made.admin.create_topics(topics)).values()) == {None}
        await eventually(lambda: _leaders(made, name))
        await made.admin.upsert_scram(name, "their-secret")
        await made.admin.create_acls([AclBinding("Topic", name, "Literal", f"User:{name}", "*", "Read", "Allow")])
        await made.admin.alter_user_quotas(name, {"producer_byte_rate": 1024.0})
        await eventually(lambda: made.admin.describe_user_quotas([name]), "the broker knows the last change")
        await commit(made, name, {TopicPartition(name, 0): 0})
        yield made


async def _leaders(here: World, topic: str) -> bool:
    found = (await here.admin.describe_topics([topic])).get(topic)
    return found is not None and all(partition.leader is not None for partition in found.partitions)


async def answer(here: World, key: Key) -> Outcome | Exception:
    """What comes of an object, once its coordinator has been found."""

    async def told() -> Outcome | Exception | None:
        found = (await here.reconcile(key))[key]
        return None if "coordinator" in str(found).lower() else found

    return await eventually(told)


async def message(here: World, key: Key) -> str:
    """What an object says of changes that wait."""
    found = await answer(here, key)
    assert isinstance(found, WaitingError), found
    assert found.reason is Reason.READ_ONLY
    assert "spec.external.readOnly" in found.message
    return found.message


async def test_objects_report_their_pending_changes_and_apply_them_when_read_only_is_turned_off(
    watched: World, guarded: KafkaCluster
) -> None:
    name, cluster = watched.namespace, Key("MessagingCluster", watched.namespace, CLUSTER)
    before = await state_of(watched.admin)
    await watched.settle(cluster)
    assert "doesn't change anything" in (await watched.status(cluster))["conditions"][0]["message"]

    alike = await watched.apply("Topic", "alike", {"topicName": name, "config": {"retention.ms": "3600000"}})
    await watched.settle(alike)
    assert await watched.condition(alike) == ("True", "Ready"), "it is as the object says"
    await watched.delete(alike)
    await watched.reconcile(alike)

    config = {"retention.ms": "7200000", "cleanup.policy": "compact"}
    topic = await watched.apply("Topic", "theirs", {"topicName": name, "partitions": 2, "config": config})
    told = await message(watched, topic)
    assert "would set cleanup.policy from delete (default) to compact; set retention.ms from 3600000 to 7200000" in told
    new = await watched.apply("Topic", f"{name}.new", {"partitions": 3, "replicas": 1, "deletionPolicy": "Delete"})
    assert f"would create topic {name}.new (partitions: 3, replicas: 1)" in await message(watched, new)

    acls = [{"resource": "Topic", "name": name, "operations": ["Write"]}]
    login = {"userName": name, "authentication": "SCRAM-SHA-512", "adoptExisting": True}
    user = await watched.apply("User", "shop", {**login, "acls": acls, "quotas": {"producerByteRate": 2048}})
    told = await message(watched, user)
    for change in (
        "set a password",
        f"create the ACL Allow Write on Topic {name}",
        f"delete the ACL Allow Read on Topic {name}",
        "set the quota producer_byte_rate from 1024 to 2048",
    ):
        assert change in told
    assert await watched.secret("shop-kafka") is None, "a password that Kafka doesn't know would mislead"

    group = await watched.apply("ConsumerGroup", "readers", {"groupId": name, "topics": [name]})
    assert isinstance(await answer(watched, group), Outcome), "its lag is measured all the same"
    assert await watched.condition(group) == ("False", "ReadOnly")
    assert await state_of(watched.admin) == before

    await watched.apply("MessagingCluster", CLUSTER, spec(guarded, read_only=False))
    await watched.settle(cluster)
    for key in (topic, new, user, group):
        assert isinstance(await answer(watched, key), Outcome)
    await eventually_equals(lambda: watched.admin.describe_user_quotas([name]), {name: {"producer_byte_rate": 2048.0}})
    permissions = {AclBinding("Topic", name, "Literal", f"User:{name}", "*", "Write", "Allow")}
    await eventually_equals(lambda: watched.admin.describe_acls(f"User:{name}"), permissions)
    after = await state_of(watched.admin)
    assert after["topics"][name]["config"]["retention.ms"] == "7200000"
    assert after["topics"][f"{name}.new"]["partitions"] == 3
    assert [acl[5] for acl in after["acls"] if acl[3] == f"User:{name}"] == ["Write"]
    assert len(after["offsets"][name]) == 2

    await watched.apply("MessagingCluster", CLUSTER, spec(guarded, read_only=True))
    for key in (topic, new, user, group):
        await watched.delete(key)
        await watched.reconcile(key)
        assert await watched.kube.get("sluice.dev/v1alpha1", key.kind, key.namespace, key.name) is None
    assert await state_of(watched.admin) == after, "deleted objects take nothing with them"


async def test_a_replay_waits_and_a_dry_run_shows_its_plan(watched: World) -> None:
    name = watched.namespace
    before = await state_of(watched.admin)
    places = {"source": {"topic": name}, "target": {"topic": f"{name}.copy"}}
    replay = await watched.apply("ReplayJob", "copy", places)
    assert "spec.dryRun: true" in await message(watched, replay)
    rewind = {"mode": "Rewind", "rewind": {"group": name, "to": {"at": "Earliest"}}}
    back = await watched.apply("ReplayJob", "back", rewind)
    assert "spec.dryRun: true" in await message(watched, back)
    for job, wanted in (("copy", places), ("back", rewind)):
        key = await watched.apply("ReplayJob", f"{job}-dry", {**wanted, "dryRun": True})
        assert isinstance(await answer(watched, key), Outcome)
        assert (await watched.status(key))["phase"] == "Planned"
    await watched.delete(replay)
    await watched.reconcile(replay)
    assert await state_of(watched.admin) == before
