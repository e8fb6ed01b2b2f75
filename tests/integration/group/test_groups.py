"""Consumer groups on a real Kafka and a real API server: where they start, and how far they are behind."""

import asyncio
import time
from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path

import pytest
from confluent_kafka import Consumer
from confluent_kafka import TopicPartition as ConfluentPartition

from harness.integration.groups import (
    commit,
    committed,
    create_snapshot_topic,
    member,
    produce,
    read_partition_metric,
    topic,
    visible,
)
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.loop import list_info_labels
from sluice.kube.errors import KubeError
from sluice.plan.kafka_types import TopicPartition

HOUR_MS = 3_600_000


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with a Kafka of one broker."""
    async with open_world(kubeconfig, kafka) as made:
        await create_snapshot_topic(made)
        yield made


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        ({"from": "Earliest"}, {0: 0, 1: 0}),
        ({"from": "Latest"}, {0: 5, 1: 0}),
        ({"from": "Time", "time": "2013-01-01T01:00:00.002Z"}, {0: 2, 1: 0}),
        ({"from": "Time", "time": "2020-01-01T00:00:00Z"}, {0: 5, 1: 0}),
        ({"from": "Time", "time": "0001-01-01T00:00:00Z"}, {0: 0, 1: 0}),
    ],
)
async def test_the_start_position_is_committed_before_the_first_member_joins(
    here: World, kafka: KafkaCluster, start: dict[str, str], expected: dict[int, int]
) -> None:
    name = f"start-{start['from'].lower()}-{start.get('time', '')[:4]}-{here.namespace}"
    await topic(here, name)
    await asyncio.to_thread(produce, kafka, name, 5, 1357002000000)  # 2013-01-01T01:00:00Z
    key = await here.apply("ConsumerGroup", name, {"topics": [name], "startPosition": start})
    await here.settle(key)
    assert await committed(here, name) == {TopicPartition(name, part): at for part, at in expected.items()}
    status = await here.status(key)
    assert status["topicIds"] == {name: (await here.admin.describe_topics([name]))[name].id}
    before = here.writes()
    here.restart_reconcilers()
    await here.settle(key)
    assert here.writes() == before


async def test_partitions_added_later_start_at_their_beginning(here: World, kafka: KafkaCluster) -> None:
    name = f"later-{here.namespace}"
    await topic(here, name, 1)
    key = await here.apply("ConsumerGroup", name, {"topics": [name], "startPosition": {"from": "Latest"}})
    await here.settle(key)
    await here.admin.create_partitions({name: 2})
    await visible(here, name, 2)
    await asyncio.to_thread(produce, kafka, name, 3, 1357002000000, 1)
    await here.settle(key)
    assert (await committed(here, name))[TopicPartition(name, 1)] == 0
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 1) == 3


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
async def test_no_start_position_is_committed_while_a_group_has_members(
    here: World, kafka: KafkaCluster, protocol: str
) -> None:
    name = f"busy-{protocol}-{here.namespace}"
    await topic(here, name)
    with member(kafka, name, name, **{"group.protocol": protocol}):
        described = (await here.admin.describe_groups([name]))[name]
        assert (described.protocol_type, described.empty) == ("consumer", False)
        key = await here.apply("ConsumerGroup", name, {"topics": [name]})
        await here.settle(key)
        assert await committed(here, name) == {}
        assert (await here.status(key)).get("topicIds", {}) == {}

    async def has_left() -> bool:  # a client that closes waits only five seconds for its coordinator
        return (await here.admin.describe_groups([name]))[name].empty

    await eventually(has_left)
    await here.settle(key)
    assert len(await committed(here, name)) == 2


async def test_committed_offsets_are_never_moved(here: World, kafka: KafkaCluster) -> None:
    name = f"kept-{here.namespace}"
    await topic(here, name)
    await asyncio.to_thread(produce, kafka, name, 5, 1357002000000)
    await commit(here, name, {TopicPartition(name, 0): 3})
    key = await here.apply("ConsumerGroup", name, {"topics": [name]})
    await here.settle(key)
    assert await committed(here, name) == {TopicPartition(name, 0): 3, TopicPartition(name, 1): 0}


async def test_lag_is_measured_in_records_and_as_the_age_of_the_oldest_unread_record(
    here: World, kafka: KafkaCluster
) -> None:
    name = f"lag-{here.namespace}"
    await topic(here, name)
    now_ms = int(here.now.timestamp() * 1000)
    await asyncio.to_thread(produce, kafka, name, 2, now_ms - 2 * HOUR_MS)
    await asyncio.to_thread(produce, kafka, name, 3, now_ms - HOUR_MS)
    key = await here.apply(
        "ConsumerGroup", name, {"topics": [name], "lagObjective": {"maxSeconds": 5400, "maxRecords": 100}}
    )
    await here.settle(key)
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 0) == 5
    assert read_partition_metric(here, "sluice_consumer_group_lag_seconds", name, 0) == pytest.approx(7200, abs=1)
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 1) == 0
    assert await here.condition(key, "LagWithinObjective") == ("False", "Lagging")
    version = (await here.body(key))["metadata"]["resourceVersion"]
    here.kafka_requests.clear()
    await here.settle(key)
    assert here.kafka_requests["Fetch"] == 1  # for the ends: the group stands where it stood
    assert (await here.body(key))["metadata"]["resourceVersion"] == version
    await commit(here, name, {TopicPartition(name, 0): 2})
    await here.settle(key)
    assert read_partition_metric(here, "sluice_consumer_group_lag_seconds", name, 0) == pytest.approx(3600, abs=1)
    assert await here.condition(key, "LagWithinObjective") == ("True", "WithinObjective")
    assert await here.condition(key) == ("True", "Ready")


async def test_a_group_that_lags_burns_its_error_budget(here: World, kafka: KafkaCluster) -> None:
    name = f"burns-{here.namespace}"
    await topic(here, name)
    await asyncio.to_thread(produce, kafka, name, 2, int(here.now.timestamp() * 1000))
    objective = {"maxRecords": 1, "targetPercent": 99}
    key = await here.apply("ConsumerGroup", name, {"topics": [name], "lagObjective": objective})
    await here.settle(key)
    here.now += timedelta(minutes=1)
    await here.settle(key)
    labels = {"namespace": here.namespace, "cluster": "demo", "group": name, "window": "5m"}
    rate = here.metrics.registry.get_sample_value("sluice_consumer_group_error_budget_burn_rate", labels)
    assert rate == pytest.approx(20, abs=0.5), "a fifth of the time, where a hundredth is allowed"
    del labels["window"]
    assert 0 < here.metrics.registry.get_sample_value("sluice_consumer_group_error_budget_left_ratio", labels) < 1
    _, namespace, _, cluster, _, group, _ = list_info_labels(key, await here.body(key))
    assert {"namespace": namespace, "cluster": cluster, "group": group} == labels, "an alert joins the two metrics"


async def test_a_committed_offset_outside_the_topics_range_is_reported(here: World, kafka: KafkaCluster) -> None:
    name = f"astray-{here.namespace}"
    await topic(here, name, 1)
    await asyncio.to_thread(produce, kafka, name, 2, int(here.now.timestamp() * 1000))
    await commit(here, name, {TopicPartition(name, 0): 100})
    key = await here.apply("ConsumerGroup", name, {"topics": [name], "lagObjective": {"maxRecords": 5}})
    await here.settle(key)
    assert await here.condition(key, "LagWithinObjective") == ("Unknown", "PositionOutOfRange")
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 0) is None


async def test_a_group_at_a_transaction_marker_has_the_age_of_the_next_record_as_its_lag(
    here: World, kafka: KafkaCluster
) -> None:
    name = f"mark-{here.namespace}"
    await topic(here, name, 1)
    now_ms = int(here.now.timestamp() * 1000)
    place = TopicPartition(name, 0)
    await asyncio.to_thread(produce, kafka, name, 2, now_ms - 2 * HOUR_MS, 0, **{"transactional.id": name})

    async def marked() -> bool:  # the mark comes a moment after the commit
        return (await here.admin.latest_offsets([place]))[place] == 3

    await eventually(marked)
    await asyncio.to_thread(produce, kafka, name, 1, now_ms - HOUR_MS)
    await commit(here, name, {place: 2})
    key = await here.apply("ConsumerGroup", name, {"topics": [name]})
    await here.settle(key)
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 0) == 1
    assert read_partition_metric(here, "sluice_consumer_group_lag_seconds", name, 0) == pytest.approx(3600, abs=1)


async def test_a_group_with_an_invalid_topic_name_is_rejected(here: World) -> None:
    with pytest.raises(KubeError, match="the name of a topic isn't a name that Kafka allows"):
        await here.apply("ConsumerGroup", "wrong", {"topics": ["fine", "not fine"]})


async def test_a_transaction_marker_at_the_end_of_a_partition_is_not_lag(here: World, kafka: KafkaCluster) -> None:
    name = f"txn-{here.namespace}"
    await topic(here, name, 1)
    await asyncio.to_thread(produce, kafka, name, 4, 1357002000000, 0, **{"transactional.id": name})

    def read_all() -> None:
        consumer = Consumer(
            {
                "bootstrap.servers": kafka.bootstrap,
                "group.id": name,
                "enable.auto.commit": False,
                "auto.offset.reset": "earliest",
            }
        )
        consumer.commit(offsets=[ConfluentPartition(name, 0, 4)], asynchronous=False)
        consumer.close()

    await asyncio.to_thread(read_all)
    key = await here.apply("ConsumerGroup", name, {"topics": [name]})
    await here.settle(key)
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 0) == 0
    assert read_partition_metric(here, "sluice_consumer_group_lag_seconds", name, 0) == 0


async def test_a_group_waits_for_a_missing_topic(here: World) -> None:
    name = f"missing-{here.namespace}"
    key = await here.apply("ConsumerGroup", name, {"topics": [name]})
    await here.settle(key)
    assert await here.condition(key) == ("False", "TopicNotFound")
    await topic(here, name)
    await here.settle(key)
    assert await here.condition(key) == ("True", "Ready")


async def test_only_one_object_can_manage_a_group(here: World) -> None:
    name = f"twice-{here.namespace}"
    await topic(here, name)
    first = await here.apply("ConsumerGroup", "a", {"groupId": name, "topics": [name]})
    await asyncio.sleep(1.1)  # creation times have whole seconds
    second = await here.apply("ConsumerGroup", "b", {"groupId": name, "topics": [name]})
    result = (await here.reconcile(first, second))[second]
    assert isinstance(result, UserError)
    assert result.reason is Reason.CONFLICT


async def test_fifty_groups_need_only_a_few_requests(here: World) -> None:
    status = {"status": {"clusterId": (await here.admin.describe_cluster()).cluster_id}}
    await here.kube.patch(API_VERSION, "MessagingCluster", here.namespace, "demo", status, subresource="status")
    name = f"many-{here.namespace}"
    await topic(here, name, 4)
    keys = [await here.apply("ConsumerGroup", f"{name}-{i}", {"topics": [name]}) for i in range(50)]
    await here.settle(*keys)
    here.kafka_requests.clear()
    started = time.process_time()
    await here.settle(*keys)
    print(f"50 groups: {dict(here.kafka_requests)}, {(time.process_time() - started) * 1000:.0f} ms CPU")
    assert sum(here.kafka_requests.values()) <= 4
