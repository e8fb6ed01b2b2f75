"""Who counts as a live writer of a replay's target."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

import pytest

from harness.simulated_engine.world import World
from harness.simulation.kafka import NewRecord, Record
from harness.simulation.kafka.batches import Batch
from sluice.engine.replay.planning import active_producers as replay_writers
from sluice.engine.replay.planning.active_producers import has_new_writes, live_writers
from sluice.plan.replay.ledger_key import RUN_PREFIX

NOW = datetime(2026, 1, 1, 12, tzinfo=UTC)
YEARS, WEEK, SECONDS = timedelta(days=4000), timedelta(days=7), timedelta(seconds=3)


def ms(time: datetime) -> int:
    return round(time.timestamp() * 1000)


@dataclass
class Pauses:
    """The pauses in which a topic is watched: ``meanwhile`` has an act for each."""

    meanwhile: list[Callable[[], None]] = field(default_factory=list)
    count: int = 0

    async def sleep(self, _: float) -> None:
        if self.count < len(self.meanwhile):
            self.meanwhile[self.count]()
        self.count += 1


def write(world: World, producer: int | None, *times: datetime, partition: int = 0) -> None:
    """Somebody writes a batch with records of these ``times``; without an id he isn't known to brokers."""
    log = world.kafka.topics["orders"].partitions[partition]
    batch = Batch([Record(offset, None, b"v", (), ms(time), 0.0) for offset, time in enumerate(times)])
    if producer is not None:
        batch.producer_id, batch.producer_epoch = producer, 0
        batch.sequence = log.producers[producer].last_sequence + 1 if producer in log.producers else 0
    world.kafka.append(log, batch)


def write_as_replay(world: World) -> None:
    transaction = world.kafka.begin(f"{RUN_PREFIX}1234-0")
    world.kafka.produce("orders", 0, "v", transaction=transaction)
    world.kafka.commit(transaction)


async def find_writers(world: World, now: datetime = NOW) -> tuple[str, ...]:
    admin = await world.admin()
    return await live_writers(admin, (await admin.describe_topics())["orders"], now)


@pytest.fixture
def orders(monkeypatch: pytest.MonkeyPatch) -> World:
    """A world with the topic ``orders``, and ``pauses``."""
    made = World()
    made.now, made.pauses = NOW, Pauses()
    made.kafka.create_topic("orders", 2, {"message.timestamp.after.max.ms": 2**63 - 1})
    monkeypatch.setattr(replay_writers, "asyncio", made.pauses)
    return made


async def found(orders: World, now: datetime = NOW) -> str:
    return "; ".join(await find_writers(orders, now))


async def test_a_producer_of_old_times_that_writes_every_few_seconds_is_live(orders: World) -> None:
    write(orders, 7, NOW - YEARS)
    orders.pauses.meanwhile = [lambda: None] * 4 + [lambda: write(orders, 7, NOW - YEARS + SECONDS)]
    assert await found(orders) == "producer 7 wrote to partition 0 between 12:00:00 and 12:00:05 UTC"


async def test_a_producer_that_once_wrote_a_time_in_the_future_is_not_live_for_ever(orders: World) -> None:
    write(orders, 7, NOW + WEEK)
    assert await find_writers(orders) == ()


async def test_where_records_have_the_present_time_it_tells_who_wrote_and_when(orders: World) -> None:
    write(orders, 7, NOW - timedelta(seconds=95))
    assert await found(orders) == "producer 7 last wrote to partition 0 at 11:58:25 UTC"
    assert orders.pauses.count == 0


async def test_a_batch_that_begins_with_an_old_record_counts_by_its_newest(orders: World) -> None:
    write(orders, 7, NOW - YEARS, NOW - timedelta(seconds=95))
    assert await found(orders) == "producer 7 last wrote to partition 0 at 11:58:25 UTC"


async def test_a_present_time_among_others_does_not_say_when_it_was_written(orders: World) -> None:
    write(orders, 7, NOW)
    write(orders, 8, NOW - YEARS)
    assert await found(orders) == ""


async def test_an_idle_topic_is_looked_at_for_a_second(orders: World) -> None:
    assert await find_writers(orders) == ()
    assert orders.pauses.count == 1


@pytest.mark.parametrize("behind", [timedelta(minutes=6), timedelta(hours=3), YEARS])
async def test_a_producer_that_may_be_behind_is_watched_for_ten_seconds(orders: World, behind) -> None:
    write(orders, 7, NOW - behind)
    assert await find_writers(orders) == ()
    assert orders.pauses.count == 10


async def test_transactions_have_the_brokers_time(orders: World) -> None:
    orders.now, orders.kafka.next_producer_id = NOW - SECONDS, 7
    old, transaction = NewRecord(timestamp=ms(NOW - YEARS)), orders.kafka.begin("pay")
    orders.kafka.produce("orders", 0, old, transaction=transaction)
    orders.kafka.commit(transaction)
    write(orders, None, NOW - YEARS)
    assert "producer 7 last wrote to partition 0" in await found(orders)
    orders.kafka.produce("orders", 0, old, transaction=orders.kafka.begin("pay"))
    await orders.context.clusters.close()  # the next client knows of no earlier look
    assert await found(orders) == "producer 7 has an open transaction in partition 0"


@pytest.mark.parametrize("another", [False, True])
async def test_a_replay_is_no_live_writer_to_the_next_one_and_whoever_else_writes_is(
    orders: World, another: bool
) -> None:
    def both() -> None:
        write_as_replay(orders)
        if another:
            write(orders, None, NOW, partition=1)

    write(orders, 7, NOW - timedelta(hours=3))
    orders.pauses.meanwhile = [both]
    said = "records were appended to partition 1 between 12:00:00 and 12:00:01 UTC"
    assert await found(orders) == (said if another else "")


async def test_who_wrote_between_two_plans_counts_for_five_minutes(orders: World) -> None:
    write(orders, 7, NOW - YEARS)
    assert await found(orders) == ""
    assert not await has_new_writes(await orders.admin(), ["orders"])
    write(orders, 7, NOW - YEARS)
    assert await has_new_writes(await orders.admin(), ["orders"])
    assert await has_new_writes(await orders.admin(), ["never sampled"])
    said = "producer 7 wrote to partition 0 between 12:00:00 and 12:02:00 UTC"
    assert await found(orders, NOW + timedelta(minutes=2)) == said
    assert await found(orders, NOW + timedelta(minutes=4)) == said
    assert await found(orders, NOW + timedelta(minutes=8)) == ""


@pytest.mark.parametrize("told", [True, False])
async def test_what_a_replay_wrote_between_two_plans_is_no_live_writer_to_the_second(orders: World, told: bool) -> None:
    if not told:
        orders.kafka.refuses["DescribeProducers"] = "TOPIC_AUTHORIZATION_FAILED"
    assert await found(orders) == ""
    write_as_replay(orders)
    assert await found(orders, NOW + timedelta(minutes=2)) == ""


async def test_a_replay_whose_target_was_written_to_since_the_plan_is_planned_again(world: World) -> None:
    world.job.apply()
    await world.job.reconcile()
    assert world.job.phase == "Planned"

    world.kafka.produce("target", 0, "v")
    await world.job.reconcile()
    assert (world.job.phase, world.job.workers(), world.traces.positions) == ("Refused", [], {})
