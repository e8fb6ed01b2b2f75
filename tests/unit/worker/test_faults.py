"""The worker against a Kafka that loses, refuses and moves on order: each record is written once, whatever happens."""

from __future__ import annotations

import asyncio
import random
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.metadata import FindCoordinatorRequest
from kafka.protocol.producer import (
    AddOffsetsToTxnRequest,
    AddPartitionsToTxnRequest,
    EndTxnRequest,
    InitProducerIdRequest,
    ProduceRequest,
    TxnOffsetCommitRequest,
)

from sluice.plan.replay.position.counts import Counts, hold_of
from sluice.worker import credential_renewal, retries, session
from sluice.worker.assignment import Access, Assignment, Limits, Slice, TopicRoute
from sluice.worker.errors import FencedError, PositionLostError, RangeLostError, RefusedError
from sluice.worker.pace import lag_limit, rate
from sluice.worker.pace.original_rhythm import Rhythm
from sluice.worker.pace.rate import Rates
from sluice.worker.process import Worker
from sluice.worker.retries import Retries
from tests.support.fake_kafka import SOURCE, TARGET, FakeKafka, Lost, kafka_id
from tests.unit.worker.selection.test_fetched_batches import batch

SMALL = Limits(transaction_bytes=150, buffer_bytes=2000, fetch_bytes=500, request_bytes=100, stall_seconds=10)
TRANSACTIONAL = (
    InitProducerIdRequest,
    AddPartitionsToTxnRequest,
    AddOffsetsToTxnRequest,
    ProduceRequest,
    TxnOffsetCommitRequest,
    EndTxnRequest,
)
LONG = Limits(buffer_bytes=2000, fetch_bytes=500, request_bytes=100, stall_seconds=10)
"""One transaction for all."""
MESSAGE_TOO_LARGE = 10
BATCHES = 30
PER_BATCH = 4
VALUES = [str(number).encode() for number in range(BATCHES * PER_BATCH)]


def assignment(kafka: FakeKafka, *, start: int = 0, end: int = BATCHES * PER_BATCH, **changes: Any) -> Assignment:
    """A copy of the source's partition, in transactions of a few batches."""
    access = Access((f"127.0.0.1:{kafka.port()}",))
    route = TopicRoute(SOURCE, kafka_id(SOURCE), TARGET, kafka_id(TARGET), SOURCE, 10**6)
    values = {"limits": SMALL, "routes": (route,), "slices": (Slice(0, 0, start, end, 0),)} | changes
    return Assignment(name="job", source=access, target=access, group="group", transactional_id_prefix="job", **values)


async def run(kafka: FakeKafka, plan: Assignment | None = None, seconds: float = 60) -> Counts | None:
    """A worker to its end."""
    kafka.source = kafka.source or [batch(number * PER_BATCH, PER_BATCH) for number in range(BATCHES)]
    async with asyncio.timeout(seconds):
        return await Worker(plan or assignment(kafka), Path("/nowhere"), 0).run()


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize("request_type", [EndTxnRequest, ProduceRequest, TxnOffsetCommitRequest, InitProducerIdRequest])
@pytest.mark.parametrize("lost", [Lost.BEFORE, Lost.AFTER])
async def test_a_request_that_is_lost_before_or_after_it_was_done(version: int, request_type: Any, lost: Lost) -> None:
    async with FakeKafka(transaction_version=version) as kafka:
        # The first of a kind, one in the middle, and two in a row.
        kafka.script(request_type, lost, *([0] * 5), lost, lost)
        counts = await run(kafka)
        assert kafka.values == VALUES
        assert kafka.transactions.committed[0] == BATCHES * PER_BATCH
        assert counts is not None
        assert counts.records == BATCHES * PER_BATCH
        assert kafka.count(InitProducerIdRequest) > 1


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize("seed", range(15))
async def test_any_number_of_losses_in_any_order(version: int, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retries, "_FIRST_PAUSE", 0.001)
    monkeypatch.setattr(retries, "_LONGEST_PAUSE", 0.01)
    chance = random.Random(seed)  # noqa: S311
    async with FakeKafka(transaction_version=version) as kafka:
        for request_type in TRANSACTIONAL:
            faults = chance.choices((0, Lost.BEFORE, Lost.AFTER), (8, 1, 1), k=60)
            kafka.script(request_type, *faults)
        await run(kafka, assignment(kafka, limits=replace(SMALL, stall_seconds=60)))
        assert kafka.values == VALUES


@pytest.mark.parametrize(("version", "code"), [(2, 51), (1, 51), (1, 19)])
async def test_the_next_transactions_first_batch_waits_for_the_end_of_the_former(version: int, code: int) -> None:
    async with FakeKafka(transaction_version=version) as kafka:
        refused: list[int] = []

        def busy(_request: Any) -> int | None:
            if kafka.transactions.begun or len(refused) % 4 == 3:
                return None
            refused.append(code)
            return code

        kafka.script(ProduceRequest, 0, 0, *([busy] * 12))
        await run(kafka)
        assert len(refused) >= 3
        assert kafka.values == VALUES
        assert kafka.count(InitProducerIdRequest) == 1, "that is no reason to give a session up"


@pytest.mark.parametrize("version", [1, 2])
async def test_a_coordinator_that_moves_is_found_again(version: int) -> None:
    async with FakeKafka(transaction_version=version) as kafka:

        def move(_request: Any) -> None:
            kafka.coordinator = 1 - kafka.coordinator

        kafka.script(EndTxnRequest, 0, 0, move, 0, 0, move)
        kafka.script(TxnOffsetCommitRequest, 0, 0, 0, 0, 0, move)
        await run(kafka)
        assert kafka.values == VALUES
        assert kafka.count(FindCoordinatorRequest) >= 5
        assert kafka.count(InitProducerIdRequest) == 1


@pytest.mark.parametrize("version", [1, 2])
async def test_a_session_that_failed_with_an_open_transaction_isnt_taken_for_another_worker(version: int) -> None:
    async with FakeKafka(transaction_version=version) as kafka:
        kafka.script(TxnOffsetCommitRequest, 0, Lost.BEFORE)
        await run(kafka)
        assert kafka.values == VALUES
        assert kafka.transactions.aborts == 1


async def test_a_broken_connection_to_the_source_doesnt_let_a_record_come_after_the_end_of_its_transaction() -> None:
    async with FakeKafka(transaction_version=1, batches_per_fetch=1) as kafka:
        arrived, broken = asyncio.Event(), asyncio.Event()
        order: list[str] = []

        async def slowly(_request: Any) -> None:
            arrived.set()
            await broken.wait()
            await asyncio.sleep(0.2)  # in which the next session would have ended the transaction
            order.append("produced")

        async def breaks(_request: Any) -> Lost:
            await arrived.wait()
            broken.set()
            return Lost.BEFORE

        kafka.script(ProduceRequest, slowly)
        kafka.script(FetchRequest, 0, breaks)
        kafka.script(EndTxnRequest, lambda _: order.append("ended"))
        await run(kafka)
        assert order == ["produced", "ended"]
        assert kafka.values == VALUES


async def test_a_request_that_a_broker_still_had_when_the_connection_broke_doesnt_count_in_the_next_transaction() -> (
    None
):
    """Before Kafka 3.6 the partition's leader asks nobody whether there is such a transaction."""
    async with FakeKafka(transaction_version=1, batches_per_fetch=1) as kafka:
        kafka.transactions.verifies = False
        begun, done = asyncio.Event(), asyncio.Event()

        async def late(_request: Any) -> None:
            kafka.disconnect()
            await begun.wait()
            asyncio.get_running_loop().call_soon(done.set)

        async def begins(_request: Any) -> None:
            begun.set()
            await done.wait()

        kafka.script(ProduceRequest, 0, 0, late)
        kafka.script(AddPartitionsToTxnRequest, 0, begins)
        await run(kafka, assignment(kafka, limits=LONG))
        assert done.is_set()
        assert kafka.values == VALUES


@pytest.mark.parametrize("version", [1, 2])
async def test_another_worker_is_told_from_our_own_past(version: int) -> None:
    async with FakeKafka(transaction_version=version) as kafka:

        def take_over(_request: Any) -> None:
            while kafka.transactions.init(-1):
                pass

        kafka.script(TxnOffsetCommitRequest, 0, take_over)
        with pytest.raises(FencedError, match="another worker"):
            await run(kafka)


@pytest.mark.parametrize("committed", [4, 21])
async def test_a_position_outside_of_the_frozen_range_is_not_gone_on_from(committed: int) -> None:
    async with FakeKafka() as kafka:
        kafka.transactions.committed = (committed, Counts().metadata())
        with pytest.raises(PositionLostError, match=str(committed)):
            await run(kafka, assignment(kafka, start=5, end=20))
        assert kafka.values == []


@pytest.mark.parametrize("others", ["", "checkpoint of the backup"])
async def test_a_position_that_somebody_has_reset_is_not_gone_on_from(others: str) -> None:
    async with FakeKafka() as kafka:
        kafka.transactions.committed = (12, others)
        with pytest.raises(PositionLostError, match="of this replay for source-0: it expired, or somebody reset"):
            await run(kafka, assignment(kafka, start=5, end=20))
        assert kafka.values == []


@pytest.mark.parametrize(
    ("request_type", "code", "error"), [(ProduceRequest, 87, RefusedError), (FetchRequest, 1, RangeLostError)]
)
async def test_a_worker_that_gives_up_leaves_no_transaction_open(
    request_type: Any, code: int, error: type[Exception]
) -> None:
    async with FakeKafka(batches_per_fetch=1) as kafka:
        kafka.script(request_type, *([0] * 8), code)
        with pytest.raises(error):
            await run(kafka, assignment(kafka, limits=LONG))
        assert not kafka.transactions.open


async def test_a_target_whose_limit_was_lowered_has_whole_transactions_and_gets_the_rest_once_it_is_raised() -> None:
    async with FakeKafka(batches_per_fetch=1) as kafka:
        kafka.script(ProduceRequest, *([0] * 8), MESSAGE_TOO_LARGE)
        with pytest.raises(RefusedError, match=r"source-0, offsets .* Raise max\.message\.bytes"):
            await run(kafka)
        there, _ = kafka.transactions.committed
        assert 0 < there < len(VALUES)
        assert kafka.values == VALUES[:there]
        await run(kafka)
        assert kafka.values == VALUES


async def test_positions_are_committed_while_nothing_is_selected() -> None:
    async with FakeKafka(batches_per_fetch=1) as kafka:
        plan = assignment(kafka, from_ms=10**6, limits=Limits(transaction_ms=50))
        seen: list[int] = []

        def slowly(_request: Any) -> None:
            time.sleep(0.02)  # each fetch wakes the worker long before a second has passed
            seen.append(kafka.transactions.committed[0])

        kafka.script(FetchRequest, *([slowly] * BATCHES))
        await run(kafka, plan)
        assert kafka.values == []
        assert len(set(seen)) > 3


async def test_a_quota_slows_down_and_breaks_nothing() -> None:
    async with FakeKafka(quota=100_000) as kafka:
        kafka.source = [batch(number * 100, 100) for number in range(20)]
        limits = Limits(transaction_bytes=10**6)
        started = time.monotonic()
        await run(kafka, assignment(kafka, limits=limits, slices=(Slice(0, 0, 0, 2000, 0),)))
        sent = sum(
            len(request.topic_data[0].partition_data[0].records)
            for name, request in kafka.asked
            if name == "ProduceRequest"
        )
        assert kafka.count(InitProducerIdRequest) == 1
        assert time.monotonic() - started > 0.8 * sent / kafka.quota
        assert len(kafka.values) == 2000


async def test_told_to_hold_while_brokers_throttle_it_rests_and_says_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lag_limit, "_LEAST_THROTTLE_SECONDS", 0.3)
    pace = tmp_path / "pace.json"
    pace.write_text(Rates(throttled=True).to_json())
    async with FakeKafka(quota=10_000) as kafka:
        told: list[str] = []
        kafka.source = [batch(number * PER_BATCH, PER_BATCH) for number in range(2)]
        note = lambda request: told.append(request.topics[0].partitions[0].committed_metadata)  # noqa: E731
        kafka.script(TxnOffsetCommitRequest, *[note] * 10)
        limits = replace(SMALL, transaction_ms=50)
        async with asyncio.timeout(60):
            await Worker(assignment(kafka, end=2 * PER_BATCH, limits=limits), Path("/nowhere"), 0, pace).run()
        assert kafka.values == VALUES[: 2 * PER_BATCH]
        assert (hold_of(told[0]).partition(":")[0], hold_of(told[-1])) == ("throttled", "")


@pytest.mark.parametrize("version", [1, 2])
async def test_credentials_that_are_renewed_are_shown_after_a_whole_transaction(
    version: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    real, commits = Retries.progress, 0

    def progress(retries: Retries) -> None:
        """What a kubelet does, from time to time."""
        nonlocal commits
        real(retries)
        commits += 1
        if commits in (1, 6, 11):
            (tmp_path / "password").write_text(str(commits))

    monkeypatch.setattr(Retries, "progress", progress)
    monkeypatch.setattr(credential_renewal, "_LOOK_SECONDS", 0.001)
    async with FakeKafka(transaction_version=version) as kafka:
        kafka.source = [batch(number * PER_BATCH, PER_BATCH) for number in range(BATCHES)]
        (tmp_path / "password").write_text("0")
        async with asyncio.timeout(60):
            counts = await Worker(assignment(kafka), tmp_path, 0).run()
        assert kafka.values == VALUES
        assert counts is not None
        assert counts.records == BATCHES * PER_BATCH
        assert kafka.count(InitProducerIdRequest) > 1
        assert kafka.transactions.aborts == 0


@pytest.mark.parametrize("version", [1, 2])
async def test_while_it_waits_for_the_time_of_its_next_records_no_transaction_is_open(
    version: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rate, "_LOOK_SECONDS", 0.0)
    monkeypatch.setattr(session, "_LONGEST_WAIT", 0.05)
    pace = tmp_path / "pace.json"
    pace.write_text(Rates(original=Rhythm()).to_json())
    async with FakeKafka(transaction_version=version) as kafka:
        kafka.source = [batch(number, 1, times=[3_600_000 * number]) for number in range(3)]
        ended = asyncio.Event()
        kafka.script(EndTxnRequest, lambda _: ended.set())
        worker = Worker(assignment(kafka, end=3), Path("/nowhere"), 0, pace)
        running = asyncio.create_task(worker.run())
        async with asyncio.timeout(60):
            await ended.wait()
            await asyncio.sleep(0.2)  # in which nothing may happen
            assert kafka.count(AddPartitionsToTxnRequest) == (1 if version == 1 else 0)
            assert kafka.values == [b"0"]
            pace.write_text(Rates().to_json())
            await running
        assert kafka.values == [b"0", b"1", b"2"]
