"""The chain of agreements between two operators."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.archive.errors import DamagedArchiveError, NameTakenError
from sluice.archive.format.handovers import handover_name
from sluice.archive.repository import ArchiveRepository
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.standby.handover import FinalState, Handover, LossReport, StrandedOffsets


@pytest.fixture
async def sides():
    bucket = MemoryBucket()
    return [await ArchiveRepository.create(bucket.open(), make_root_key()) for _ in range(2)]


async def test_only_one_of_two_changes_is_stored_and_the_other_side_reads_it(sides):
    east, west = sides
    assert await west.handovers.read(1) == Handover()
    await east.keyrings.replace_index_key(1)
    loss = LossReport(True, (StrandedOffsets("orders", 0, 1, 2),))
    first = Handover(final=FinalState(7, {"billing": {"id": {0: 5}}}), loss=loss, denied=(DENY_WRITE,))
    await east.handovers.write(1, first)
    with pytest.raises(NameTakenError):
        await west.handovers.write(1, Handover())
    assert await west.handovers.read(1) == replace(first, number=1)
    assert await west.handovers.read(2) == Handover()


async def test_an_unchanged_agreement_takes_one_request(sides):
    east, _ = sides
    await east.handovers.read(1)
    east.store.get, east.store.list = AsyncMock(wraps=east.store.get), None
    await east.handovers.read(1)
    assert east.store.get.await_count == 1


async def test_a_damaged_version_is_never_replaced_by_an_earlier_one(sides):
    east, _ = sides
    await east.handovers.write(1, Handover())
    await east.store.create(handover_name(1, 2), b"garbage")
    with pytest.raises(DamagedArchiveError, match="delete all versions of the object"):
        await east.handovers.read(1)


async def test_a_failover_can_be_stored_in_an_archive_that_is_read_without_damaged_objects(sides):
    east, west = sides
    written = await west.without(f"commits/{1:020}").handovers.write(1, Handover())
    assert await east.handovers.read(1) == written
