"""The last records are found behind gaps, with memory for little more than those that are shown."""

import random
import sys

import pytest

from sluice.browse import tail
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange


@pytest.fixture
def find_last(monkeypatch):
    async def find(partitions, count, watch=lambda: None):
        async def read(_session, _topic, _within, spans, _warn):
            for number, start, end in spans:
                for record in partitions[number]:
                    if start <= record.offset < end:
                        yield [record]
                        watch()

        monkeypatch.setattr(tail, "read_spans", read)
        whole = ResolvedRange(
            topic_id="id", spans=tuple(PartitionSpan(number, 0, 100) for number in range(len(partitions)))
        )
        return await tail.last_records(None, "orders", count, whole, pytest.fail)

    return find


async def test_the_latest_of_each_partitions_last_records_are_found_whatever_the_gaps(find_last):
    draw = random.Random(1)  # noqa: S311
    for _ in range(100):
        count, times = draw.randrange(1, 20), iter(draw.sample(range(1000), 400))
        offsets = [sorted(draw.sample(range(100), draw.choice([0, 3, 50, 100]))) for _ in range(4)]
        partitions = [[RawRecord(n, at, next(times), None, None) for at in own] for n, own in enumerate(offsets)]
        due = sorted((one for own in partitions for one in own[-count:]), key=lambda one: one.timestamp)[-count:]
        assert sorted(await find_last(partitions, count), key=lambda one: one.timestamp) == due


async def test_many_partitions_do_not_each_keep_their_last_records(find_last):
    partitions = [[RawRecord(n, at, at, None, None) for at in range(90, 100)] for n in range(10)]

    def count_references():
        return sum(sys.getrefcount(one) for own in partitions for one in own)

    before, counts = count_references(), []
    await find_last(partitions, 10, lambda: counts.append(count_references()))
    assert max(counts) - before < 20
