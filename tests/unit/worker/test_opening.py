"""The beginning of a session, where the source or the target is the slower one to answer."""

import time
from types import SimpleNamespace

import pytest

from sluice.kafka.record_errors import DeniedError, PositionLostError
from sluice.worker import copy_loop, lifecycle
from sluice.worker.kafka_sink import KafkaSink
from tests.unit.worker.copying import SMALL, SOURCE, VALUES, Brokers, assignment, run


async def test_a_deleted_source_is_reported_and_not_the_positions_that_kafka_deleted_with_it(monkeypatch) -> None:
    async def find_no_position(*_) -> None:
        raise PositionLostError("the position is gone")

    monkeypatch.setattr(KafkaSink, "open", find_no_position)  # which is known before the source has answered
    monkeypatch.setattr(lifecycle, "_DENIED_SECONDS", 0)
    async with Brokers() as brokers:
        plan = assignment(brokers)
        brokers.kafka.delete_topic(SOURCE)
        with pytest.raises(DeniedError, match="of the source cluster doesn't exist"):
            await run(brokers, plan)


async def test_a_target_that_was_slow_to_open_is_no_stall_of_the_copy(monkeypatch) -> None:
    waited, start = 0, KafkaSink.start

    async def start_slowly(*arguments) -> None:
        nonlocal waited
        await start(*arguments)
        waited += SMALL.stall_seconds + 1

    monkeypatch.setattr(KafkaSink, "start", start_slowly)
    monkeypatch.setattr(copy_loop, "time", SimpleNamespace(monotonic=lambda: time.monotonic() + waited))
    async with Brokers() as brokers:
        await run(brokers)
        assert brokers.values == VALUES
