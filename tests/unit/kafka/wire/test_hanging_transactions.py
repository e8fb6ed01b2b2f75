"""A Kafka that forgets to end a transaction in a partition: the worker does it, as the transaction ended."""

import logging
from typing import Any

import pytest
from kafka.protocol.admin import DescribeProducersRequest
from kafka.protocol.producer import EndTxnRequest, InitProducerIdRequest, ProduceRequest, TxnOffsetCommitRequest

from harness.simulation.kafka.listeners import Lost
from sluice.kafka.record_errors import RefusedError
from sluice.kafka.replay_positions import Position
from sluice.kafka.wire.transaction import ProducerIdentity
from tests.unit.worker.copying import VALUES, Brokers, run


def test_a_position_says_in_which_transaction_it_was_committed() -> None:
    position = Position.committed(7, "r=5;b=6;in=1001.13")
    assert position.committed_in == ProducerIdentity(1001, 13)
    assert position.metadata == "r=5;b=6;in=1001.13"


async def run_forgetful(brokers: Brokers, *, end: int, lost: Any, request: Any, by: type[Any] = EndTxnRequest) -> None:
    """A copy on a Kafka that never writes the ``end``th end of a transaction to the partition; ``request`` is lost.

    Transactions are ended ``by`` one request or the other.
    """

    def forget(_request: Any) -> None:
        brokers.kafka.lost_markers = 1

    brokers.script(by, *[None] * (end - 1), forget)
    brokers.script(request, None, lost)
    await run(brokers)
    assert brokers.kafka.lost_markers == 0


async def test_what_was_given_up_is_given_up_everywhere_before_anything_else_is_written() -> None:
    async with Brokers() as brokers:
        await run_forgetful(brokers, end=2, lost=Lost.BEFORE, request=TxnOffsetCommitRequest)
        assert brokers.aborts == 2
        assert brokers.values == VALUES


async def test_what_was_committed_is_committed_everywhere_before_anything_else_is_written() -> None:
    async with Brokers() as brokers:
        await run_forgetful(brokers, end=1, lost=Lost.BEFORE, request=ProduceRequest)
        assert brokers.values == VALUES


async def test_without_epochs_of_their_own_nobody_can_tell_and_nothing_more_is_written() -> None:
    async with Brokers(transaction_version=1) as brokers:
        with pytest.raises(RefusedError, match="KAFKA-20734"):
            await run_forgetful(
                brokers, end=2, lost=Lost.BEFORE, request=TxnOffsetCommitRequest, by=InitProducerIdRequest
            )
        assert brokers.values == VALUES[: brokers.position.offset]


async def test_where_it_may_not_be_looked_a_replay_goes_on(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    async with Brokers() as brokers:
        brokers.script(DescribeProducersRequest, "TOPIC_AUTHORIZATION_FAILED")
        await run(brokers)
        assert brokers.values == VALUES
        assert "(KAFKA-20734): transactions in target-0: a required ACL is missing" in caplog.text


async def test_where_brokers_dont_know_the_question_a_replay_goes_on(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    async with Brokers() as brokers:
        brokers.kafka.unsupported.add("DescribeProducers")
        await run(brokers)
        assert brokers.values == VALUES
        assert "this version of Kafka doesn't support the request" in caplog.text
