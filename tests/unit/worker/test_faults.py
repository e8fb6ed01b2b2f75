"""The worker against a Kafka that loses, refuses and moves on order: each record is written once, whatever happens."""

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

from harness.simulation.kafka.listeners import Lost
from sluice.kafka.record_errors import DeniedError, FencedError, PositionLostError, RefusedError
from sluice.plan.replay.position.offset_metadata import Counts, pause_of
from sluice.worker import copy_loop, credential_renewal, lifecycle
from sluice.worker.assignment import Slice, WorkerLimits
from sluice.worker.errors import RangeLostError
from sluice.worker.lifecycle import Retries
from sluice.worker.pace import pauses, rate
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.rate import Rates
from sluice.worker.process import Worker
from tests.unit.worker.copying import BATCHES, END, PER_BATCH, SMALL, SOURCE, VALUES, Brokers, assignment, run

TRANSACTIONAL = (
    InitProducerIdRequest,
    AddPartitionsToTxnRequest,
    AddOffsetsToTxnRequest,
    ProduceRequest,
    TxnOffsetCommitRequest,
    EndTxnRequest,
)
LONG = WorkerLimits(buffer_bytes=2000, fetch_bytes=500, request_bytes=100, stall_seconds=10)
"""One transaction for all."""


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize("request_type", [EndTxnRequest, ProduceRequest, TxnOffsetCommitRequest, InitProducerIdRequest])
@pytest.mark.parametrize("lost", [Lost.BEFORE, Lost.AFTER])
async def test_a_request_that_is_lost_before_or_after_it_was_done(version: int, request_type: Any, lost: Lost) -> None:
    async with Brokers(transaction_version=version) as brokers:
        # The first of a kind, one in the middle, and two in a row.
        brokers.script(request_type, lost, *([None] * 5), lost, lost)
        counts = await run(brokers)
        assert brokers.values == VALUES
        assert brokers.position.offset == END
        assert counts is not None
        assert counts.records == END
        assert brokers.count(InitProducerIdRequest) > 1


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize("seed", range(15))
async def test_any_number_of_losses_in_any_order(version: int, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lifecycle, "_FIRST_PAUSE", 0.001)
    monkeypatch.setattr(lifecycle, "_LONGEST_PAUSE", 0.01)
    chance = random.Random(seed)  # noqa: S311
    async with Brokers(transaction_version=version) as brokers:
        for request_type in TRANSACTIONAL:
            faults = chance.choices((None, Lost.BEFORE, Lost.AFTER), (8, 1, 1), k=60)
            brokers.script(request_type, *faults)
        await run(brokers, assignment(brokers, limits=replace(SMALL, stall_seconds=60)))
        assert brokers.values == VALUES


@pytest.mark.parametrize(
    ("version", "code"), [(2, "CONCURRENT_TRANSACTIONS"), (1, "CONCURRENT_TRANSACTIONS"), (1, "NOT_ENOUGH_REPLICAS")]
)
async def test_the_next_transactions_first_batch_waits_for_the_end_of_the_previous_one(version: int, code: str) -> None:
    async with Brokers(transaction_version=version) as brokers:
        refused: list[str] = []

        def busy(_request: Any) -> str | None:
            if brokers.target.stable_end < brokers.target.end or len(refused) % 4 == 3:
                return None
            refused.append(code)
            return code

        brokers.script(ProduceRequest, None, None, *([busy] * 12))
        await run(brokers)
        assert len(refused) >= 3
        assert brokers.values == VALUES
        assert brokers.count(InitProducerIdRequest) == 1, "that is no reason to give a session up"


@pytest.mark.parametrize("version", [1, 2])
async def test_a_coordinator_that_moves_is_found_again(version: int) -> None:
    async with Brokers(transaction_version=version) as brokers:

        def move(_request: Any) -> None:
            for name in ("__transaction_state", "__consumer_offsets"):
                for partition in brokers.kafka.topics[name].partitions:
                    brokers.kafka.reassign(name, partition.index, [1 - partition.leader])

        brokers.script(EndTxnRequest, None, None, move, None, None, move)
        brokers.script(TxnOffsetCommitRequest, None, None, None, None, None, move)
        await run(brokers)
        assert brokers.values == VALUES
        assert brokers.count(FindCoordinatorRequest) >= 5
        assert brokers.count(InitProducerIdRequest) == 1


@pytest.mark.parametrize("version", [1, 2])
async def test_a_session_that_failed_with_an_open_transaction_isnt_taken_for_another_worker(version: int) -> None:
    async with Brokers(transaction_version=version) as brokers:
        brokers.script(TxnOffsetCommitRequest, None, Lost.BEFORE)
        await run(brokers)
        assert brokers.values == VALUES
        assert brokers.aborts == 1


async def test_a_broken_connection_to_the_source_doesnt_let_a_record_come_after_the_end_of_its_transaction() -> None:
    async with Brokers(transaction_version=1, batches_per_fetch=1) as brokers:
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

        brokers.script(ProduceRequest, slowly)
        brokers.script(FetchRequest, None, breaks)
        brokers.script(EndTxnRequest, lambda _: order.append("ended"))
        await run(brokers)
        assert order == ["produced", "ended"]
        assert brokers.values == VALUES


async def test_a_request_that_a_broker_still_had_when_the_connection_broke_doesnt_count_in_the_next_transaction() -> (
    None
):
    """Before Kafka 3.6 the partition's leader asks nobody whether there is such a transaction."""
    async with Brokers(transaction_version=1, batches_per_fetch=1) as brokers:
        brokers.kafka.verifies_transactions = False
        begun, done = asyncio.Event(), asyncio.Event()

        async def late(_request: Any) -> None:
            brokers.disconnect()
            await begun.wait()
            asyncio.get_running_loop().call_soon(done.set)

        async def begins(_request: Any) -> None:
            begun.set()
            await done.wait()

        brokers.script(ProduceRequest, None, None, late)
        brokers.script(AddPartitionsToTxnRequest, None, begins)
        await run(brokers, assignment(brokers, limits=LONG))
        assert done.is_set()
        assert brokers.values == VALUES


@pytest.mark.parametrize("version", [1, 2])
async def test_another_worker_is_told_from_our_own_past(version: int) -> None:
    async with Brokers(transaction_version=version) as brokers:

        def take_over(_request: Any) -> None:
            brokers.kafka.begin(brokers.transaction.id)

        brokers.script(TxnOffsetCommitRequest, None, take_over)
        with pytest.raises(FencedError, match="another worker"):
            await run(brokers)


@pytest.mark.parametrize("committed", [4, 21])
async def test_a_position_outside_of_the_frozen_range_is_not_gone_on_from(committed: int) -> None:
    async with Brokers() as brokers:
        brokers.commit(committed, Counts().to_offset_metadata())
        with pytest.raises(PositionLostError, match=str(committed)):
            await run(brokers, assignment(brokers, start=5, end=20))
        assert brokers.values == []


@pytest.mark.parametrize("others", ["", "checkpoint of the backup"])
async def test_a_position_that_somebody_has_reset_is_not_gone_on_from(others: str) -> None:
    async with Brokers() as brokers:
        brokers.commit(12, others)
        with pytest.raises(
            PositionLostError, match=r"of this replay for source-0\. Either the position expired, or someone reset"
        ):
            await run(brokers, assignment(brokers, start=5, end=20))
        assert brokers.values == []


@pytest.mark.parametrize(("request_type", "error"), [(ProduceRequest, RefusedError), (FetchRequest, RangeLostError)])
async def test_a_worker_that_gives_up_leaves_no_transaction_open(request_type: Any, error: type[Exception]) -> None:
    async with Brokers(batches_per_fetch=1) as brokers:
        faults = {
            ProduceRequest: "INVALID_RECORD",
            FetchRequest: lambda _: brokers.kafka.delete_records(SOURCE, 0, END),
        }
        brokers.script(request_type, *([None] * 8), faults[request_type])
        with pytest.raises(error):
            await run(brokers, assignment(brokers, limits=LONG))
        assert not brokers.transaction.open


async def test_a_worker_with_a_pace_gives_up_if_the_target_denies_all_its_writes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lifecycle, "_DENIED_SECONDS", 0.0)
    pace = tmp_path / "pace.json"
    pace.write_text(Rates(records=1).to_json())
    async with Brokers() as brokers:
        brokers.write_source(end=1, per_batch=1)
        brokers.script(ProduceRequest, *(["TOPIC_AUTHORIZATION_FAILED"] * 3))
        with pytest.raises(DeniedError, match="a required ACL is missing"):
            await Worker(assignment(brokers, end=1), Path("/nowhere"), 0, pace).run()


async def test_a_target_whose_limit_was_lowered_has_whole_transactions_and_gets_the_rest_once_it_is_raised() -> None:
    async with Brokers(batches_per_fetch=1) as brokers:
        brokers.script(ProduceRequest, *([None] * 8), "MESSAGE_TOO_LARGE")
        with pytest.raises(RefusedError, match=r"source-0, offsets .* Increase max\.message\.bytes"):
            await run(brokers)
        there = brokers.position.offset
        assert 0 < there < len(VALUES)
        assert brokers.values == VALUES[:there]
        await run(brokers)
        assert brokers.values == VALUES


async def test_positions_are_committed_while_nothing_is_selected() -> None:
    async with Brokers(batches_per_fetch=1) as brokers:
        plan = assignment(brokers, from_ms=10**6, limits=WorkerLimits(transaction_ms=50))
        seen: list[int] = []

        def slowly(_request: Any) -> None:
            time.sleep(0.02)  # each fetch wakes the worker long before a second has passed
            seen.append(brokers.position.offset)

        brokers.script(FetchRequest, *([slowly] * BATCHES))
        await run(brokers, plan)
        assert brokers.values == []
        assert len(set(seen)) > 3


async def test_a_quota_slows_down_and_breaks_nothing() -> None:
    async with Brokers() as brokers:
        brokers.kafka.produced_bytes_per_second = quota = 100_000
        brokers.write_source(end=2000, per_batch=100)
        limits = WorkerLimits(transaction_bytes=10**6)
        started = time.monotonic()
        await run(
            brokers,
            assignment(brokers, limits=limits, slices=(Slice(topic=0, partition=0, start=0, end=2000, shard=0),)),
        )
        sent = sum(len(request.topic_data[0].partition_data[0].records) for request in brokers.asked[ProduceRequest])
        assert brokers.count(InitProducerIdRequest) == 1
        assert time.monotonic() - started > 0.8 * sent / quota
        assert len(brokers.values) == 2000


async def test_told_to_hold_while_brokers_throttle_it_rests_and_says_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pauses, "_LEAST_THROTTLE_SECONDS", 0.3)
    pace = tmp_path / "pace.json"
    pace.write_text(Rates(throttled=True).to_json())
    async with Brokers() as brokers:
        brokers.kafka.produced_bytes_per_second = 10_000
        told: list[str] = []
        brokers.write_source(end=2 * PER_BATCH)
        note = lambda request: told.append(request.topics[0].partitions[0].committed_metadata)  # noqa: E731
        brokers.script(TxnOffsetCommitRequest, *[note] * 10)
        limits = replace(SMALL, transaction_ms=50)
        async with asyncio.timeout(60):
            await Worker(assignment(brokers, end=2 * PER_BATCH, limits=limits), Path("/nowhere"), 0, pace).run()
        assert brokers.values == VALUES[: 2 * PER_BATCH]
        assert (pause_of(told[0]).partition(":")[0], pause_of(told[-1])) == ("throttled", "")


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
    monkeypatch.setattr(credential_renewal, "_REREAD_SECONDS", 0.001)
    async with Brokers(transaction_version=version) as brokers:
        (tmp_path / "password").write_text("0")
        async with asyncio.timeout(60):
            counts = await Worker(assignment(brokers), tmp_path, 0).run()
        assert brokers.values == VALUES
        assert counts is not None
        assert counts.records == END
        assert brokers.count(InitProducerIdRequest) > 1
        assert brokers.target.aborted == []


@pytest.mark.parametrize("version", [1, 2])
async def test_while_it_waits_for_the_time_of_its_next_records_no_transaction_is_open(
    version: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rate, "_REREAD_SECONDS", 0.0)
    monkeypatch.setattr(copy_loop, "_LONGEST_WAIT", 0.05)
    pace = tmp_path / "pace.json"
    pace.write_text(Rates(original=Rhythm()).to_json())
    async with Brokers(transaction_version=version) as brokers:
        brokers.write_source(end=3, per_batch=1, ms_apart=3_600_000)
        ended = asyncio.Event()
        brokers.script(EndTxnRequest, lambda _: ended.set())
        worker = Worker(assignment(brokers, end=3), Path("/nowhere"), 0, pace)
        running = asyncio.create_task(worker.run())
        async with asyncio.timeout(60):
            await ended.wait()
            await asyncio.sleep(0.2)  # in which nothing may happen
            assert brokers.count(AddPartitionsToTxnRequest) == (1 if version == 1 else 0)
            assert brokers.values == [b"0"]
            pace.write_text(Rates().to_json())
            await running
        assert brokers.values == [b"0", b"1", b"2"]
