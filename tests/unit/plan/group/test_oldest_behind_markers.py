"""A transaction marker can be the first waiting offset, so that the next batch is one that no longer waits."""

import pytest

from sluice.plan.group.dead_letters import measure_waiting
from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.group.oldest_dead_letter import OldestSearch
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.records.offset_at_time import RecordTimes

GAPS = OffsetRanges.parse("7")
SENT = BatchTime(7, 7, 1000, control=False)


def search_up_to(end, times):
    found = RecordTimes(6, end, list(times), list(times.values()))
    return OldestSearch(start=6, position=6, gaps=GAPS).add(found, end)


@pytest.mark.parametrize("end", [8, 9])
def test_a_sent_dead_letter_between_markers_is_neither_counted_nor_the_oldest(end):
    batch = search_up_to(end, {7: 1000}).date_batch(SENT)
    assert batch.control
    assert measure_waiting(PartitionEnds(6, end), batch, 60, GAPS).records == 0


@pytest.mark.parametrize("timestamp", [5000, -1])
def test_a_dead_letter_behind_the_sent_one_still_counts(timestamp):
    batch = search_up_to(9, {7: 1000, 8: timestamp}).date_batch(SENT)
    assert measure_waiting(PartitionEnds(6, 9), batch, 60, GAPS).records == 1
