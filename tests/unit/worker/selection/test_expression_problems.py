"""Records for which an expression has no result are counted by cause, each once, with the position that passes them."""

import re
from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.choices import ExpressionProblem
from sluice.plan.replay.position.expression_problems import ProblemCount, describe_causes
from sluice.plan.replay.position.offset_metadata import Counts, invalid_sample, pause_of
from sluice.plan.replay.position.pause import WorkerPause
from sluice.schema.schema import Schema
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import ExpressionRule, RecordRules
from tests.unit.worker.selection.source_logs import pieces_of, write_log
from tests.unit.worker.selection.values import encode, in_front, order, with_versions

CAUSES = {
    b'{"n": 9}': None,
    b'{"n": 1}': None,
    b"secret": "NotJSON",
    b"": "NotJSON",
    None: "Tombstone",
    b'{"m": "secret"}': "MissingField",
    b'{"n": null}': "NullValue",
    b'{"n": "secret"}': "WrongType",
    b'{"n": 0}': "Other",
}
CEL = "90 / value.n < 20"
FIRST_RELEASE = re.compile(
    r"r=(?P<records>\d+);b=\d+(?:;f=(?P<filtered>\d+))?(?:;i=\d+)?(?:;c=\d+)?"
    r"(?:;h=(?P<pause>[^;]*))?(?:;t=-?\d+)?(?:;eg=(?P<samples>.*))?",
    re.DOTALL,
)
"""The fields of offset metadata that all releases know, as far as these tests use them."""


def count_causes(schema, cel, *values):
    rules = RecordRules(expression=ExpressionRule(cel, False, "Exclude"), read_by=schema)
    counts = sum((batch.counts() for batch in pieces_of(write_log(values), rules)), Counts())
    return {one.cause: (one.records, one.offset) for one in counts.problems}


@given(
    st.lists(st.lists(st.sampled_from(list(CAUSES)), min_size=1, max_size=12), min_size=1, max_size=4),
    st.sampled_from(["Exclude", "Include"]),
    st.sampled_from([None, MaximumRate(4, None)]),
    st.integers(1, 3),
)
def test_each_is_counted_once_however_often_workers_are_killed(batches, on_error, maximum_rate, batches_until_killed):
    values = [value for batch in batches for value in batch]
    rules = RecordRules(expression=ExpressionRule(CEL, False, on_error))
    position, metadata = 0, Counts().to_offset_metadata()
    while position < len(values):
        selection = PartitionSelection(
            end=len(values),
            from_ms=None,
            to_ms=None,
            max_batch_bytes=120,
            where="t-3",
            rules=rules,
            source="t/3",
            maximum_rate=maximum_rate,
        )
        outputs = list(selection.output_batches(memoryview(bytearray(write_log(*batches))), position, ()))
        committed, *others = outputs[:batches_until_killed]
        counts = sum((batch.counts() for batch in (committed, *others)), Counts.parse(metadata))
        position, metadata = (committed, *others)[-1].next_offset, counts.to_offset_metadata()
        passed = [CAUSES[value] for value in values[:position]]
        assert {one.cause: (one.records, one.offset) for one in Counts.parse(metadata).problems} == {
            cause: (records, passed.index(cause)) for cause, records in Counter(filter(None, passed)).items()
        }
    counts = Counts.parse(metadata)
    assert counts.records + counts.filtered == len(values)
    assert "secret" not in metadata


def test_values_of_a_schema_have_an_unknown_id_or_do_not_match():
    amounts = order(id="long", amount="long")
    payload = encode(amounts, {"id": 7, "amount": 1999})
    values = (in_front(1) + payload, in_front(9) + payload, in_front(1) + payload[:-1], b"no frame")
    assert count_causes(with_versions({1: amounts}), "value.id == 7", *values) == {
        "UnknownSchemaId": (1, 1),
        "SchemaMismatch": (2, 2),
    }


def test_a_cause_survives_the_operators_that_hold_errors_back():
    found = count_causes(None, "value.a > 1 || [1].all(x, value.b > x)", b"{}", b'{"a": "x", "b": 0}', None)
    assert found == {"MissingField": (1, 0), "WrongType": (1, 1), "Tombstone": (1, 2)}


def test_a_topic_with_a_json_schema_has_values_that_are_not_json():
    assert count_causes(Schema(format="JSONSchema", definition="{}", framing="None"), "value.n > 1", b"{") == {
        "NotJSON": (1, 0)
    }


@pytest.mark.parametrize("pause", ["", "lag:1234"])
@pytest.mark.parametrize("reason", ["n is missing", "a;b|c " * 100, "ü😀" * 300])
def test_released_versions_read_a_position_with_problems_and_lose_no_count(pause, reason):
    problems = tuple(ProblemCount(cause, 10**12, 10**15, reason) for cause in ExpressionProblem)
    samples = tuple(invalid_sample(offset, "x" * 300) for offset in range(10))
    metadata = Counts(records=5, bytes=6, filtered=7, samples=samples, problems=problems).to_offset_metadata(
        (), pause, 8
    )
    assert len(metadata.encode()) <= 4096
    earlier = FIRST_RELEASE.fullmatch(metadata)
    assert (earlier["records"], earlier["filtered"], earlier["samples"][:3]) == ("5", "7", "[[0")
    assert WorkerPause.read(earlier["pause"]) is None
    assert pause_of(metadata) == pause
    for stored, problem in zip(Counts.parse(metadata).problems, problems, strict=True):
        assert stored[:3] == problem[:3]
        assert reason.startswith(stored.reason.removesuffix("…"))


def test_a_cause_of_a_later_release_counts_as_another_cause():
    counts = Counts.parse('r=1;b=2;f=5;h=problems,[["Other",1,0,"a"],["Encrypted",3,1,"b"],["NotJSON",1,4,"c"]]|')
    assert describe_causes(counts.problems) == "4 have other causes (Other), 1 isn't JSON (NotJSON)"
