"""Which partitions and topics a replay takes over from an earlier spec, and from where each goes on."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Any

import pytest

from sluice.engine.replay.planning import continuation
from sluice.journal import positions as group_positions
from sluice.journal.ledger import LedgerState
from sluice.kafka.admin.group_offsets import OffsetAndMetadata
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.counts import Counts
from sluice.plan.replay.progress import Committed
from sluice.worker.assignment import Partitioning
from sluice.worker.protocol.transaction import Position
from tests.unit.engine.replay.planning.test_continuation import FAILS, SAID, SKIPS, delete, key, ranges, stopped
from tests.unit.engine.replay.replay_fakes import Stage, seen_as, stage
from tests.unit.engine.replay.test_several import SHOP


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    made = stage(monkeypatch)
    made.topic(schema=SAID)
    return made


async def test_partitions_that_had_changed_hands_are_taken_from_who_has_them(here: Stage) -> None:
    here.apply(uid="0", **FAILS)
    await here.reconcile(2)
    here.kafka.at(10, 20, 30)
    here.apply(uid="0", status=here.status, **FAILS, parallelism=3)
    await here.reconcile()
    here.kafka.at(50, 60, 70)
    await delete(here)
    here.apply(uid="1", **SKIPS, parallelism=2)
    here.kafka.did.clear()
    await here.reconcile(2)
    assert sorted(act for act in here.kafka.did if "gave" in act) == [f"worker {n} gave [{n}]" for n in range(3)]
    assert ranges(here) == [(50, 100), (60, 100), (70, 100)]
    assert "sharing" not in here.status["plan"]
    assert [s.shard for s in here.plan_of_workers().slices] == [0, 1, 1]


async def test_transactions_of_lost_workers_are_ended_in_the_dead_letter_topic_too(
    here: Stage, monkeypatch: pytest.MonkeyPatch
) -> None:
    dead = TopicDescription("dead", "id-dead", tuple(PartitionDescription(n, 0, 0, (0,), (0,)) for n in range(3)))
    seen_as(monkeypatch, lambda found: replace(found, dead_letters=dead))
    await stopped(here, 60, 100, 10, validation={"onInvalid": "DeadLetter", "deadLetterTopic": "dead"})
    seen_as(monkeypatch, lambda found: found)
    written: list[list[str]] = []

    async def describe_topics(_names: Any = None) -> dict[str, TopicDescription]:
        return {"dead": dead}

    async def hand_over(*args: Any) -> None:
        written.append(args[-1])

    monkeypatch.setattr(here.kafka, "describe_topics", describe_topics, raising=False)
    monkeypatch.setattr(continuation, "hand_over", hand_over)
    here.apply(uid="1", **SKIPS)
    await here.reconcile(2)
    assert written == [["dead", "target"]]


async def test_of_several_topics_each_goes_on_where_it_was(here: Stage) -> None:
    for topic in ("orders-2", "payments-2"):
        here.topic(topicName=topic, schema=SAID)
    here.apply(uid="0", **SHOP, **FAILS)
    await here.reconcile(2)
    positions = here.kafka.positions
    positions[TopicPartition("orders", 1)] = Committed(40)
    positions[TopicPartition("payments", 2)] = Committed(90)
    await delete(here)
    here.apply(uid="1", **SHOP, **SKIPS)
    await here.reconcile(2)
    assert ranges(here) == [(0, 100), (40, 100), (0, 100), (0, 100), (0, 100), (90, 100)]
    assert [topic["offsets"] for topic in here.status["plan"]["topics"]] == [260, 210]
    assert here.status["phase"] == "Running"


async def test_keys_stay_with_their_partitions_though_the_target_has_more_by_now(
    here: Stage, monkeypatch: pytest.MonkeyPatch
) -> None:
    by_key = {"target": {"topic": "target", "partitioning": "ByKey"}}
    await stopped(here, 60, 100, 10, **by_key)
    more = [PartitionDescription(number, 0, 0, (0,), (0,)) for number in range(12)]
    seen_as(monkeypatch, lambda found: replace(found, target=replace(found.target, partitions=tuple(more))))
    here.apply(uid="1", **SKIPS, **by_key)
    await here.reconcile(2)
    assert here.status["plan"]["targetPartitions"] == 3
    assert here.plan_of_workers().partitioning == Partitioning(by_key=3)


async def test_start_positions_of_an_earlier_plan_are_moved_to_what_is_left(here: Stage) -> None:
    """An operator died before it could enter that the second one has begun, and then the first one ran."""
    here.apply(uid="a", **SKIPS)
    await here.reconcile(2)
    del here.kafka.ledger[LedgerState.STARTED]
    await delete(here)
    await stopped(here, 60, 100, 10)
    here.apply(uid="1", **SKIPS)
    await here.reconcile(3)
    assert (here.status["phase"], ranges(here)) == ("Running", [(60, 100), (100, 100), (10, 100)])
    assert [at.offset for _, at in sorted(here.kafka.groups[run_name(key(here))].items())] == [60, 100, 10]


@pytest.mark.parametrize(("start", "producers"), [(60, {7}), (10, set())], ids=["behind them", "before them"])
async def test_start_positions_say_who_has_written_before_and_never_go_back(monkeypatch, start, producers) -> None:
    committed: dict[TopicPartition, Position] = {}
    first, second, third = (TopicPartition("source", number) for number in range(3))

    class Producer:
        async def commit_positions(self, positions: Mapping[TopicPartition, Position]) -> None:
            committed.update(positions)

        async def end(self) -> None:
            pass

        async def positions(self, _: Any) -> None:
            pass

    @asynccontextmanager
    async def as_worker(*_: Any) -> AsyncIterator[Any]:
        async def become(_: int) -> Producer:
            return Producer()

        yield become

    async def read_positions(*_: Any) -> dict[TopicPartition, Committed]:
        return {first: Committed(0), second: Committed(80)}

    async def read_places(*_: Any, require_stable: bool = False) -> dict[TopicPartition, OffsetAndMetadata]:
        known = OffsetAndMetadata(60, Counts(60, 600).metadata({7}))
        return dict.fromkeys((first, second, third), known) if require_stable else {}

    for fake in (read_positions, read_places):
        monkeypatch.setattr(group_positions, fake.__name__, fake)
    monkeypatch.setattr(group_positions, "_as_worker", as_worker)
    starts = {0: dict.fromkeys((first, second, third), start)}
    await group_positions.commit_starts(None, lambda: None, "run", starts, ["before"])  # type: ignore[arg-type]
    assert committed == dict.fromkeys((first, third), Position(start, Counts(), frozenset(producers)))
