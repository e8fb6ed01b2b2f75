"""Dead letters on a real Kafka: of old records, with inherited headers, in transactions, and of two groups."""

import asyncio
import time

import pytest

from harness.integration.groups import topic, visible
from harness.integration.replay import producer, read_back, records
from harness.integration.waiting import eventually
from harness.integration.world import open_world
from harness.servers.kafka import start_cluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.group_lag import REPORT_ANNOTATION
from tests.integration.support.dead_letters import run, scan_until, total

DAY_MS = 86_400_000


@pytest.fixture(scope="module")
def eager(tmp_path_factory):
    """A broker that checks the retention twice a second."""
    config = {"log.retention.check.interval.ms": "500", "log.initial.task.delay.ms": "100"}
    with start_cluster(tmp_path_factory.mktemp("eager") / "cluster", config=config) as cluster:
        yield cluster


@pytest.fixture
async def there(kubeconfig, eager):
    async with open_world(kubeconfig, eager) as made:
        yield made


def write(kafka, name, *letters, timestamp=0):
    client = producer(kafka)
    for value, headers in letters:
        client.produce(name, value, headers=headers, timestamp=timestamp)
    assert client.flush(PATIENCE) == 0


def fail_in(origin, prefix="kafka_dlt-"):
    return [(f"{prefix}original-topic", origin.encode()), (f"{prefix}original-partition", bytes(4))]


def fail_in_connect(origin):
    failure = {"topic": origin, "partition": "0", "exception.class.name": "Boom"}
    return {f"__connect.errors.{name}": value for name, value in failure.items()}


async def read_all(kafka, name):
    return records(await asyncio.to_thread(read_back, kafka, name)).get(0, [])


async def send_back(there, kafka, folder, group, *origins):
    """Run a Redrive whose manifest has only the required fields."""
    redrive = {"format": "Spring", "topics": [{"origin": origin} for origin in origins]}
    spec = {"mode": "Redrive", "source": {"deadLettersOf": group}, "redrive": redrive}
    job = await there.apply("ReplayJob", f"{group}-again", spec)
    await there.settle(job)
    return (await run(there, job, folder / group, kafka))["progress"]


async def test_the_dead_letter_of_an_old_record_survives_with_its_timestamp(there, eager):
    orders, dlq, control = (f"{there.namespace}-{name}" for name in ("orders", "dlq", "control"))
    for name, config in ((orders, {"retention.ms": "30d"}), (dlq, {}), (control, {})):
        key = await there.apply("Topic", name, {"partitions": 1, "replicas": 1, "config": config})

        async def is_ready(key=key):
            await there.settle(key)
            return await there.condition(key) == ("True", "Ready")

        await eventually(is_ready)
        await visible(there, name, 1)
    spec = {"topics": [orders], "deadLetters": {"topic": dlq, "format": "Connect"}}
    group = await there.apply("ConsumerGroup", there.namespace, spec)
    await there.settle(group)
    assert await there.condition(group, "DeadLettersKept") == ("True", "Kept")
    failed_ms = int(time.time() * 1000) - 10 * DAY_MS

    async def is_control_empty():
        return not await read_all(eager, control)

    write(eager, dlq, (b"order", fail_in_connect(orders)), timestamp=failed_ms)
    for _ in range(2):  # so that one whole check has run
        write(eager, control, (b"order", None), timestamp=failed_ms)
        await eventually(is_control_empty, "Kafka deletes an old record")

    assert [(value, timestamp) for _, value, timestamp, _ in await read_all(eager, dlq)] == [(b"order", failed_ms)]


async def test_a_shipment_with_the_failure_headers_of_its_order_goes_back_to_the_shipments(there, eager, tmp_path):
    orders, shipments, dlq = (f"{there.namespace}-{name}" for name in ("orders", "shipments", "dlq"))
    for name in (orders, shipments, dlq):
        await topic(there, name, 1)
    spec = {"topics": [orders, shipments], "deadLetters": {"topic": dlq, "format": "Spring"}}
    await there.settle(await there.apply("ConsumerGroup", there.namespace, spec))
    write(eager, dlq, (b"shipment", [*fail_in(orders, "kafka_"), *fail_in(shipments)]))

    await send_back(there, eager, tmp_path, there.namespace, orders, shipments)

    assert [value for _, value, *_ in await read_all(eager, shipments)] == [b"shipment"]
    assert await read_all(eager, orders) == []


async def test_dead_letters_in_transactions_are_counted_as_records(there, eager):
    orders, dlq = f"{there.namespace}-orders", f"{there.namespace}-dlq"
    for name in (orders, dlq):
        await topic(there, name, 1)
    spec = {"topics": [orders], "deadLetters": {"topic": dlq, "format": "Connect"}}
    group = await there.apply("ConsumerGroup", there.namespace, spec)
    client = producer(eager, **{"transactional.id": there.namespace})
    client.init_transactions(PATIENCE)
    for end in (client.commit_transaction, client.abort_transaction, *[client.commit_transaction] * 2):
        client.begin_transaction()
        client.produce(dlq, b"order", headers=fail_in_connect(orders))
        assert client.flush(PATIENCE) == 0
        end(PATIENCE)
    await scan_until(there, group, lambda _: total(there, "dead_letters") == 8)

    await there.kube.patch(API_VERSION, *group, {"metadata": {"annotations": {REPORT_ANNOTATION: "1"}}})
    status = await scan_until(there, group, lambda status: "report" in status["deadLetters"])

    assert status["deadLetters"]["report"]["records"] == 3
    assert status["deadLetters"]["report"]["reasonCounts"] == [{"reason": "Boom", "records": 3}]


async def test_two_groups_of_one_dead_letter_topic_each_get_their_own_dead_letters(there, eager, tmp_path):
    origins = {f"{there.namespace}-{name}": f"{there.namespace}-{name}s" for name in ("order", "refund")}
    dlq = f"{there.namespace}-dlq"
    await topic(there, dlq, 1)
    for group, origin in origins.items():
        await topic(there, origin, 1)
        spec = {"topics": [origin], "deadLetters": {"topic": dlq, "format": "Spring"}}
        await there.settle(await there.apply("ConsumerGroup", group, spec))
    write(eager, dlq, *[(origin.encode(), fail_in(origin)) for origin in origins.values()] * 3)

    for group, origin in origins.items():
        progress = await send_back(there, eager, tmp_path, group, origin)

        assert (progress["records"], progress["foreign"]) == (3, 3)
        assert [value for _, value, *_ in await read_all(eager, origin)] == [origin.encode()] * 3
