"""Who counts as a live writer of a replay's target."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from sluice.api.reasons import Reason
from sluice.engine.replay.planning import live_writers as replay_writers
from sluice.engine.replay.planning.live_writers import live_writers, written_since_plan
from sluice.kafka.errors import Answers, KafkaRefusedError
from sluice.plan.group.lag import BatchTime
from sluice.plan.kafka_types import (
    PartitionDescription,
    ProducerState,
    TopicDescription,
    TopicPartition,
    TransactionListing,
)
from sluice.plan.replay.ledger_key import RUN_PREFIX
from tests.unit.engine.replay.replay_stage import stage

TOPIC = TopicDescription("orders", "id", tuple(PartitionDescription(n, 0, 0, (0,), (0,)) for n in range(2)))
NOW = datetime(2026, 1, 1, 12, tzinfo=UTC)
YEARS, WEEK, SECONDS = timedelta(days=4000), timedelta(days=7), timedelta(seconds=3)


def ms(time: datetime) -> int:
    return round(time.timestamp() * 1000)


@dataclass(eq=False)
class Topic:
    """The topic, and what happens to it while it is looked at: ``meanwhile`` has an act for each pause."""

    ends: dict[int, int] = field(default_factory=lambda: {0: 900, 1: 900})
    producers: dict[int, dict[int, ProducerState]] = field(default_factory=lambda: {0: {}, 1: {}})
    newest: dict[int, int] = field(default_factory=dict)
    replays: set[int] = field(default_factory=set)
    others: set[int] = field(default_factory=set)
    """Producers with transactions."""
    meanwhile: list[Callable[[], None]] = field(default_factory=list)
    pauses: int = 0
    refuses: bool = False
    """Whether Sluice may not describe producers."""

    def write(self, producer: int | None, time: datetime, partition: int = 0) -> None:
        """Somebody writes a record of this ``time``; without an id he isn't known to brokers."""
        self.ends[partition] += 1
        self.newest[partition] = ms(time)
        if producer is not None:
            before = self.producers[partition].get(producer) or ProducerState(producer, 0, 0, 0, None)
            self.producers[partition][producer] = replace(
                before, last_timestamp_ms=ms(time), last_sequence=before.last_sequence + 1
            )

    async def pause(self, _: float) -> None:
        if self.pauses < len(self.meanwhile):
            self.meanwhile[self.pauses]()
        self.pauses += 1

    async def latest_offsets(self, places: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        return {place: self.ends[place.partition] for place in places}

    async def describe_producers(self, places: Sequence[TopicPartition]) -> dict[TopicPartition, list[ProducerState]]:
        if self.refuses:
            raise KafkaRefusedError(Reason.KAFKA_REFUSED, "no")
        return {place: list(self.producers[place.partition].values()) for place in places}

    async def each_batch_time(self, positions: dict[TopicPartition, int]) -> Answers[TopicPartition, BatchTime]:
        return Answers({p: BatchTime(at, at, self.newest[p.partition], False) for p, at in positions.items()})

    async def list_transactions(self) -> list[TransactionListing]:
        ids = [(f"{RUN_PREFIX}1234-{n}", n) for n in self.replays] + [(f"pay-{n}", n) for n in self.others]
        return [TransactionListing(name, producer, "Ongoing", 0) for name, producer in ids]


@pytest.fixture
def topic(monkeypatch: pytest.MonkeyPatch) -> Any:
    made = Topic()
    monkeypatch.setattr("sluice.engine.replay.planning.live_writers.asyncio.sleep", made.pause)
    return made


async def found(topic: Any, now: datetime = NOW) -> str:
    return "; ".join((await live_writers(topic, TOPIC, now)).live)


async def test_a_producer_of_old_times_that_writes_every_few_seconds_is_live(topic: Any) -> None:
    topic.write(7, NOW - YEARS)
    topic.meanwhile = [lambda: None] * 4 + [lambda: topic.write(7, NOW - YEARS + SECONDS)]
    assert await found(topic) == "producer 7 wrote to partition 0 between 12:00:00 and 12:00:05 UTC"


async def test_a_producer_that_once_wrote_a_time_in_the_future_is_not_live_for_ever(topic: Any) -> None:
    topic.write(7, NOW + WEEK)
    seen = await live_writers(topic, TOPIC, NOW)
    assert seen.live == ()
    assert seen.warning is not None
    assert "producer 7 may still write to orders-0" in seen.warning
    assert "it wrote nothing within 10 seconds" in seen.warning


async def test_where_records_have_the_present_time_it_tells_who_wrote_and_when(topic: Any) -> None:
    topic.write(7, NOW - timedelta(seconds=95))
    assert await found(topic) == "producer 7 last wrote to partition 0 at 11:58:25 UTC"
    assert topic.pauses == 0


async def test_a_present_time_among_others_does_not_say_when_it_was_written(topic: Any) -> None:
    topic.write(7, NOW)
    topic.write(8, NOW - YEARS)
    assert await found(topic) == ""


async def test_an_idle_topic_is_looked_at_for_a_second(topic: Any) -> None:
    assert await live_writers(topic, TOPIC, NOW) == replay_writers.Writers()
    assert topic.pauses == 1


@pytest.mark.parametrize("behind", [timedelta(minutes=6), timedelta(hours=3), YEARS])
async def test_a_producer_that_may_be_behind_is_watched_for_ten_seconds_and_named(topic: Any, behind) -> None:
    topic.write(7, NOW - behind)
    assert "producer 7 may still write to orders-0" in (await live_writers(topic, TOPIC, NOW)).warning
    assert topic.pauses == 10


async def test_transactions_have_the_brokers_time(topic: Any) -> None:
    topic.others = {7}
    topic.write(7, NOW - SECONDS)
    topic.newest[0] = ms(NOW - YEARS)
    assert "producer 7 last wrote to partition 0" in await found(topic)
    topic.producers[0][7] = replace(topic.producers[0][7], transaction_start=3)
    assert await found(topic) == "producer 7 has an open transaction in partition 0"


@pytest.mark.parametrize("another", [False, True])
async def test_a_replay_is_no_live_writer_to_the_next_one_and_whoever_else_writes_is(topic: Any, another: bool) -> None:
    def both() -> None:
        topic.write(9, NOW)
        if another:
            topic.write(None, NOW, 1)

    topic.replays = {9}
    topic.write(7, NOW - timedelta(hours=3))
    topic.meanwhile = [both]
    said = "the end of partition 1 moved between 12:00:00 and 12:00:01 UTC"
    assert await found(topic) == (said if another else "")


async def test_who_wrote_between_two_plans_counts_for_five_minutes(topic: Any) -> None:
    topic.write(7, NOW - YEARS)
    assert await found(topic) == ""
    assert not await written_since_plan(topic, ["orders"])
    topic.write(7, NOW - YEARS)
    assert await written_since_plan(topic, ["orders"])
    assert not await written_since_plan(topic, ["others"])
    said = "producer 7 wrote to partition 0 between 12:00:00 and 12:02:00 UTC"
    assert await found(topic, NOW + timedelta(minutes=2)) == said
    assert await found(topic, NOW + timedelta(minutes=4)) == said
    assert await found(topic, NOW + timedelta(minutes=8)) == ""


@pytest.mark.parametrize("told", [True, False])
async def test_what_a_replay_wrote_between_two_plans_is_no_live_writer_to_the_second(topic: Any, told: bool) -> None:
    topic.refuses = not told
    assert await found(topic) == ""
    topic.replays = {9}
    topic.write(9, NOW)
    assert await found(topic, NOW + timedelta(minutes=2)) == ""


async def test_a_replay_whose_target_was_written_to_since_the_plan_is_planned_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    here = stage(monkeypatch)
    here.apply()
    await here.reconcile()
    assert here.status["phase"] == "Planned"

    here.kafka.produce("target", 0, "v")
    await here.reconcile()
    assert (here.status["phase"], here.workers(), here.traces.positions) == ("Refused", [], {})
