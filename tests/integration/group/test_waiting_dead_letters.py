"""On a real Kafka, no dead letter is sent twice or forgotten by Redrives from the smallest manifest."""

import asyncio

from harness.integration.groups import topic
from harness.integration.replay import producer, read_back
from harness.waiting import PATIENCE
from tests.integration.support.dead_letters import run, scan_until, total


class Billing:
    """A group that allows no waiting dead letter. A record's value is its number."""

    def __init__(self, here, kafka, folder):
        self._here, self._kafka, self._folder = here, kafka, folder
        self._orders, self._dlq = f"{here.namespace}.orders", f"{here.namespace}.dlq"

    async def create(self):
        for name in (self._orders, self._dlq):
            await topic(self._here, name, 1)
        letters = {"topic": self._dlq, "format": "Connect", "maxRecords": 0}
        spec = {"topics": [self._orders], "deadLetters": letters}
        return await self._here.apply("ConsumerGroup", self._here.namespace, spec)

    def fail(self, records):
        """Write a dead letter for each value with its headers, as Kafka Connect does."""
        client = producer(self._kafka)
        origin = [("__connect.errors.topic", self._orders), ("__connect.errors.partition", "0")]
        for value, headers in records:
            client.produce(self._dlq, value, headers=[*headers, *origin])
        assert client.flush(PATIENCE) == 0

    async def redrive(self, name):
        redrive = {"format": "Connect", "topics": [{"origin": self._orders}]}
        spec = {"mode": "Redrive", "source": {"deadLettersOf": self._here.namespace}, "redrive": redrive}
        job = await self._here.apply("ReplayJob", name, spec)
        await self._here.settle(job)
        return (await run(self._here, job, self._folder / name, self._kafka))["progress"]

    async def read_orders(self):
        found = await asyncio.to_thread(read_back, self._kafka, self._orders)
        return [(value, headers) for _, (_, value, _, headers) in found[0]]


def number_orders(numbers):
    return [(b"%d" % number, ()) for number in numbers]


async def test_two_redrives_deliver_ten_records_for_ten_dead_letters(here, guarded, tmp_path):
    billing = Billing(here, guarded, tmp_path)
    await billing.create()
    billing.fail(number_orders(range(5)))
    await billing.redrive("first")
    billing.fail(number_orders(range(5, 10)))

    await billing.redrive("second")

    assert [int(value) for value, _ in await billing.read_orders()] == list(range(10))


async def test_orders_that_have_failed_after_three_redrives_still_wait_after_the_fourth(here, guarded, tmp_path):
    billing = Billing(here, guarded, tmp_path)
    group = await billing.create()
    billing.fail(number_orders(range(4)))
    for hour in range(3):
        await billing.redrive(f"hour-{hour}")
        billing.fail((await billing.read_orders())[-4:])

    progress = await billing.redrive("hour-3")

    assert (progress["records"], progress["exhausted"]) == (0, 4)
    await scan_until(here, group, lambda status: status["deadLetters"].get("redriven") == {"0": 12})
    assert total(here, "dead_letters") == 4
    assert await here.condition(group, "DeadLettersWithinLimit") == ("False", "TooManyDeadLetters")
