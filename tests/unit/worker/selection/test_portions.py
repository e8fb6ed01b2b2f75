"""Batches that are split for a maximum rate: the same records and counts, in portions that can each be committed."""

from dataclasses import replace

from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.kafka.records.compression import ZSTD
from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import NO_RULES, BytesMatch, DeadLetterTopic, RecordRules, ValueRule
from sluice.worker.selection.target_partition_choice import KeyRouting
from tests.unit.worker.selection.routing import count_records, letters, rows_by_destination
from tests.unit.worker.selection.source_logs import LIMIT, SourceBatch, log_bytes
from tests.unit.worker.selection.validated_logs import SCHEMA, logs

RULES = (
    NO_RULES,
    RecordRules(key=BytesMatch(prefix=("a",)), mark="ns/job"),
    RecordRules(values=ValueRule(SCHEMA, "DeadLetter", dead_letters=DeadLetterTopic("dead", "id", LIMIT, "ns/job"))),
)
MAXIMUM_RATES = (MaximumRate(0.3, None), MaximumRate(7, None), MaximumRate(None, 600), MaximumRate(10, 1024))


def select(selection, log, position=0):
    return list(selection.output_batches(memoryview(bytearray(log_bytes(log))), position, ()))


def list_sets(batches):
    """The batches that have to be committed together."""
    ends = [number + 1 for number, batch in enumerate(batches) if batch.ends]
    return [batches[begin:end] for begin, end in zip([0, *ends], ends, strict=False)]


@given(
    logs,
    st.sampled_from(RULES),
    st.sampled_from([None, KeyRouting(KeyPlacement(3), 0)]),
    st.sampled_from(MAXIMUM_RATES),
    st.data(),
)
@settings(deadline=None)
def test_a_worker_that_restarts_after_any_portion_writes_and_counts_the_same(log, rules, routing, maximum_rate, data):
    unlimited = PartitionSelection(
        end=10**6,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="t-3",
        rules=rules,
        source="t/3",
        routing=routing,
    )
    limited = replace(unlimited, maximum_rate=maximum_rate)
    sets = list_sets(select(limited, log))
    for together in sets:
        records = sum(batch.records for batch in together) + len(letters(together))
        seconds = maximum_rate.count_seconds(records, sum(batch.size for batch in together))
        assert [batch.pace_seconds for batch in together] == [seconds, *[0] * (len(together) - 1)]
        assert seconds <= 0.5 or records == 1
    committed = [batch for together in sets[: data.draw(st.integers(1, len(sets)))] for batch in together]
    written, expected = committed + select(limited, log, committed[-1].next_offset), select(unlimited, log)
    assert rows_by_destination(written) == rows_by_destination(expected)
    assert (count_records(written), letters(written)) == (count_records(expected), letters(expected))
    assert written[-1].next_offset == expected[-1].next_offset


def test_a_large_compressed_batch_becomes_full_portions_and_small_ones_stay_as_they_are():
    large, small = (
        SourceBatch([(b"k", b"value", [], number) for number in range(count)], ZSTD) for count in (7000, 60)
    )
    selection = PartitionSelection(
        end=10**6, from_ms=None, to_ms=None, max_batch_bytes=LIMIT, where="t-3", maximum_rate=MaximumRate(200, None)
    )
    batches = select(selection, [large, small])
    assert [batch.records for batch in batches] == [100] * 70 + [60]
    assert log_bytes([large, small]).endswith(bytes(batches[-1].view))
    assert sum((batch.counts() for batch in batches), Counts()).records == 7060
