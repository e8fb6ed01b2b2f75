"""Whether a compacted source that knows less than was read of it has lost something."""

import struct
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from sluice.kafka.records.leader_epochs import EpochEnd, LeaderEpochs
from sluice.plan.kafka_types import TopicPartition
from sluice.worker import kafka_source
from sluice.worker.source import WantedBatches

ID = "AAAAAAAAAAAAAAAAAAAAAQ"
OUT_OF_RANGE = 1


def batch(offset: int) -> bytes:
    """One that begins there, as far as it is looked at."""
    return struct.pack(">q", offset) + bytes(100)


@pytest.mark.parametrize(
    ("error", "records", "only"),
    [
        (0, batch(110), True),
        (0, batch(105), False),
        (0, b"", True),
        (OUT_OF_RANGE, b"", True),  # retention has moved its beginning to where the replay is
    ],
)
@pytest.mark.parametrize("throttled", [0, 2])
async def test_only_other_records_at_the_offsets_that_were_read_are_a_loss(
    monkeypatch: pytest.MonkeyPatch, error: int, records: bytes, only: bool, throttled: int
) -> None:
    answers = [[]] * throttled + [[SimpleNamespace(error=error, records=records)]]
    monkeypatch.setattr(kafka_source, "fetch_partitions", AsyncMock(side_effect=answers))
    wanted = WantedBatches(ID, TopicPartition("t", 0), 110, 1, LeaderEpochs(110, 5))
    assert await kafka_source.is_only_compacted(None, wanted, EpochEnd(3, 120)) is only
