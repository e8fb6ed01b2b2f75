"""The guide to KEDA: the requests of its scaler, sent with the User and the Secret's keys from the page."""

import asyncio

import pytest

from harness.integration.replay import fill
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.manual.guides import manifests
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import key_of
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition

ASKED = {"bootstrapServers", "tls", "consumerGroup", "topic", "lagThreshold", "offsetResetPolicy", "version"}
"""Fields of KEDA's scaler for Kafka that the page sets; KEDA ignores what it doesn't know."""


async def test_the_guides_user_sees_the_lag_and_reads_no_record(here: World, guarded: KafkaCluster) -> None:
    topic = f"departures-{here.namespace}"
    made = manifests("keda.md", {"sluice-demo": here.namespace, "departures": topic})
    trigger = made["ScaledObject/departure-board"]["spec"]["triggers"][0]
    assert trigger["metadata"].keys() == ASKED
    group, place = trigger["metadata"]["consumerGroup"], TopicPartition(trigger["metadata"]["topic"], 0)
    await here.admin.create_topics([NewTopic(topic, 1, 1, (("retention.ms", "-1"),))])
    await asyncio.to_thread(fill, guarded, topic, 10)

    async def committed() -> bool:
        try:
            await here.admin.alter_group_offsets(group, {place: 4})
        except KafkaUnreachableError:  # a new coordinator takes its time
            return False
        return True

    await eventually(committed)
    await here.settle(key_of(await here.kube.apply(made["User/keda"])))
    await here.kube.apply(made["ConsumerGroup/departure-board"])
    login = made[f"TriggerAuthentication/{trigger['authenticationRef']['name']}"]["spec"]["secretTargetRef"]
    given = {}
    for wanted in login:
        secret = await here.secret(wanted["name"])
        assert secret is not None
        given[wanted["parameter"]] = secret[wanted["key"]]
    settings = ConnectionSettings(
        bootstrap_servers=tuple(guarded.bootstrap_of("TLS").split(",")),
        tls=True,
        ca_pem=given["ca"],
        cert_pem=given["cert"],
        key_pem=given["key"],
    )
    keda = KafkaAdmin(settings)
    try:
        end, position = await keda.stable_offsets([place]), await keda.list_group_offsets({group: [place]})
        assert end[place] - position[group][place] == 6
        with pytest.raises(KafkaRefusedError, match="AUTHORIZATION_FAILED"):
            await keda.batches_at([(place, 0)])
    finally:
        await keda.close()
