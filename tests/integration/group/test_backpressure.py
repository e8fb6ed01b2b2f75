"""Backpressure on a real broker: Kafka's arithmetic of quotas, and the guide's objects from the plan to the release."""

import asyncio
import os
import time
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer
from kafka.protocol.admin.client_quotas import AlterClientQuotasRequest

from harness.integration.groups import topic
from harness.integration.users import config_in
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, open_world
from harness.manual.guides import manifests
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key, key_of
from sluice.kube.errors import KubeError
from sluice.plan.backpressure.user_quota import PRODUCER_RATE
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.renames import GRACE

MINIMUM_QUOTA = 300_000


def write(config: dict[str, Any], name: str, kilobytes: int) -> None:
    """Write records of a thousand bytes."""
    producer = Producer(config)
    for _ in range(kilobytes):
        producer.produce(name, os.urandom(1000))
    assert producer.flush(PATIENCE) == 0


def silence(config: dict[str, Any], name: str, size: int = 1) -> float:
    """Seconds for which the broker silences a client that writes records of this size, as soon as it does."""
    seconds: list[float] = []
    producer = Producer(config | {"throttle_cb": lambda event: seconds.append(event.throttle_time)})
    end = time.monotonic() + PATIENCE
    while not any(seconds):
        assert time.monotonic() < end
        producer.produce(name, bytes(size))
        producer.poll(0.05)
    return max(seconds)


async def has_quota(here: World, user: str, rate: float | None) -> None:
    async def there() -> bool:
        return (await here.admin.describe_user_quotas([user])).get(user, {}).get(PRODUCER_RATE) == rate

    await eventually(there)


async def reconcile_later(here: World, group: Key, user: Key, seconds: int) -> dict[str, Any]:
    """Reconcile both after some time; the group's plan for the User."""
    here.now += timedelta(seconds=seconds)
    await here.settle(group)
    await here.settle(user)
    return dict((await here.status(group))["backpressure"]["users"][0])


@pytest.mark.parametrize(("share", "seconds"), [(2, 10), (10, 90)])
async def test_kafka_throttles_a_client_for_the_excess_of_a_complete_quota_window(
    here: World, share: int, seconds: int
) -> None:
    name = f"{here.namespace}-{share}"
    await topic(here, name, 1)
    acls = [{"resource": "Topic", "name": name, "operations": ["Write"]}]
    await here.settle(await here.apply("User", name, {"acls": acls, "quotas": {"producerByteRate": 10**9}}))
    await has_quota(here, name, 10**9)
    config = config_in(await here.secret(f"{name}-kafka"), "librdkafka.json") | {"compression.type": "none"}
    await asyncio.to_thread(write, config, name, 1000)  # 100,000 bytes a second in a window of ten
    await here.admin.alter_user_quotas(name, {PRODUCER_RATE: 100_000 / share})
    silent = await asyncio.to_thread(silence, config, name)
    assert silent == pytest.approx(seconds, rel=0.15)
    await here.admin.alter_user_quotas(name, {PRODUCER_RATE: None})


async def test_the_default_quota_is_read_separately_from_user_quotas(here: World) -> None:
    async def set_default(rate: float) -> None:
        entry = AlterClientQuotasRequest.EntryData
        everybody = [entry.EntityData(entity_type="user", entity_name=None)]
        change = entry(entity=everybody, ops=[entry.OpData(key=PRODUCER_RATE, value=rate, remove=not rate)])
        await here.admin.write(AlterClientQuotasRequest(entries=[change], validate_only=False), "default quota")

        async def there() -> bool:
            return await here.admin.describe_default_quotas() == ({PRODUCER_RATE: rate} if rate else {})

        await eventually(there)

    async def set_for_client(rate: float) -> None:
        entry = AlterClientQuotasRequest.EntryData
        names = {"user": None, "client-id": here.namespace}
        entity = [entry.EntityData(entity_type=type_, entity_name=name) for type_, name in names.items()]
        change = entry(entity=entity, ops=[entry.OpData(key=PRODUCER_RATE, value=rate, remove=not rate)])
        await here.admin.write(AlterClientQuotasRequest(entries=[change], validate_only=False), "default quota")

        async def there() -> bool:
            expected = {here.namespace: {PRODUCER_RATE: rate}} if rate else {}
            return await here.admin.describe_client_quotas(None) == expected

        await eventually(there)

    try:
        await set_for_client(2e12)
        await set_default(1e12)
    finally:
        await set_for_client(0.0)
        await set_default(0.0)


async def test_the_guides_group_slows_its_user_until_it_is_deleted_while_no_operator_runs(
    here: World, guarded: KafkaCluster
) -> None:
    orders, shop = f"orders-{here.namespace}", f"shop-{here.namespace}"
    names = {"orders": orders, "name: shop": f"name: {shop}", "name: billing": f"name: billing-{here.namespace}"}
    bodies = manifests("backpressure.md", names).values()
    group, user = [
        key_of(await here.kube.apply(body | {"metadata": body["metadata"] | {"namespace": here.namespace}}))
        for body in bodies
    ]
    await topic(here, orders, 1)
    await here.settle(user)
    config = config_in(await here.secret(f"{shop}-kafka"), "librdkafka.json") | {"compression.type": "none"}
    assert await reconcile_later(here, group, user, 0) == {
        "name": shop,
        "namespace": here.namespace,
        "alsoWrites": ["audit-*"],
    }

    await asyncio.to_thread(write, config, orders, 2000)
    await reconcile_later(here, group, user, 5)
    for seconds in (100, 100, 95):
        assert "bytesPerSecond" not in await reconcile_later(here, group, user, seconds)
    await asyncio.to_thread(write, config, orders, 7000)
    first = await reconcile_later(here, group, user, 5)
    assert first["measuredBytesPerSecond"] == pytest.approx(1_400_000, rel=0.03)
    await has_quota(here, shop, first["bytesPerSecond"])
    assert first["bytesPerSecond"] == pytest.approx(700_000, rel=0.03)
    assert await here.condition(user, "Slowed") == ("True", "Lagging")

    for _ in range(2):
        here.restart_reconcilers()
        await reconcile_later(here, group, user, 15)
        await asyncio.to_thread(write, config, orders, 1)
        await reconcile_later(here, group, user, 15)
    await has_quota(here, shop, MINIMUM_QUOTA)
    assert (
        await asyncio.to_thread(silence, config, orders, MINIMUM_QUOTA) > 0
    )  # a second's worth, twenty times a second

    await here.delete(group)
    here.restart_reconcilers()
    await here.settle(user)
    await has_quota(here, shop, None)
    status = await here.status(user)
    assert ("slowed" in status, [one["type"] for one in status["conditions"]]) == (False, ["Ready"])


async def test_a_user_of_an_external_cluster_is_slowed_and_released_when_paused_or_the_cluster_is_deleted(
    kubeconfig: Path, guarded: KafkaCluster
) -> None:
    async with open_world(kubeconfig, guarded) as here:
        name = here.namespace
        await topic(here, name, 1)
        acls = [{"resource": "Topic", "name": name, "operations": ["Write"]}]
        spec = {"authentication": "External", "acls": acls, "quotas": {"producerByteRate": 50_000}}
        user = await here.apply("User", name, spec)
        await here.settle(user)
        backpressure = {"users": [{"name": name}], "minBytesPerSecond": 2000, "after": "0s"}
        with pytest.raises(KubeError, match="set lagObjective"):
            await here.apply("ConsumerGroup", name, {"topics": [name], "backpressure": backpressure})
        watching = {"topics": [name], "backpressure": backpressure, "lagObjective": {"maxRecords": 10}}
        group = await here.apply("ConsumerGroup", name, watching)
        for _ in range(2):
            await asyncio.to_thread(write, {"bootstrap.servers": guarded.bootstrap}, name, 1000)
            await reconcile_later(here, group, user, 10)
        await has_quota(here, name, 25_000)  # half of its own quota: the rest is another writer's

        await here.settle(await here.apply("User", name, spec, annotations={"sluice.dev/paused": "true"}))
        await has_quota(here, name, 50_000)
        assert "slowed" not in await here.status(user)

        await here.settle(await here.apply("User", name, spec))
        await has_quota(here, name, 25_000)
        cluster = Key("MessagingCluster", name, CLUSTER)
        await here.delete(cluster)
        for key in (cluster, user):
            await here.reconcile(key)
        await has_quota(here, name, 50_000)
        here.now += GRACE
        await here.reconcile(cluster)
        assert await here.kube.list("sluice.dev/v1alpha1", "MessagingCluster", name) == []


async def test_only_the_listed_user_is_slowed_only_for_its_group_and_only_until_the_group_catches_up(
    here: World,
) -> None:
    """The four troubles of Pulsar's backlog quotas."""
    name = here.namespace
    await topic(here, name, 1)
    acls = [{"resource": "Topic", "name": name, "operations": ["Write"]}]
    user, other = [await here.apply("User", f"{who}-{name}", {"acls": acls}) for who in ("shop", "till")]
    await here.settle(user, other)
    config = config_in(await here.secret(f"{user.name}-kafka"), "librdkafka.json") | {"compression.type": "none"}
    watching = {"topics": [name], "lagObjective": {"maxRecords": 10}}
    backpressure = {"users": [{"name": user.name}], "minBytesPerSecond": 40_000, "after": "0s"}
    group = await here.apply("ConsumerGroup", name, watching | {"backpressure": backpressure})
    archive = await here.apply("ConsumerGroup", f"archive-{name}", watching)
    await here.settle(group, archive)

    for _ in range(2):
        await asyncio.to_thread(write, config, name, 1000)
        await reconcile_later(here, group, user, 10)
    for _ in range(3):  # its consumer is dead
        await reconcile_later(here, group, user, 25)
    await has_quota(here, user.name, 40_000)
    await asyncio.to_thread(write, config, name, 1)  # slowed, and not blocked
    await here.settle(other)
    await has_quota(here, other.name, None)
    (slowed,) = [one for one in (await here.status(user))["conditions"] if one["type"] == "Slowed"]
    assert f"ConsumerGroup {name}/{name} fell behind" in slowed["message"]

    await here.admin.alter_group_offsets(name, {TopicPartition(name, 0): 2001})
    for _ in range(4):
        await reconcile_later(here, group, user, 25)
    await has_quota(here, user.name, None)
    await here.settle(archive)
    assert (await here.condition(archive, "LagWithinObjective"))[0] == "False"
    assert await here.condition(group, "Backpressure") == ("False", "NotNeeded")
