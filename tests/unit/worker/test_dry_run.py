"""What a dry run finds in a few batches, in a process of its own."""

import json
import subprocess
import sys
from dataclasses import replace

import pytest

from sluice.api.replay_estimate import SampleRecord
from sluice.cli.replay.plan_output import estimate_lines
from sluice.kafka.records.compression import ZSTD
from sluice.plan.replay.planning.estimate import SampledBatch, estimate_replay
from sluice.schema.schema import Schema
from sluice.worker.dry_run import DryRunBatch, DryRunInput, DryRunResult, run_trial
from sluice.worker.selection.record_rules import (
    NO_RULES,
    BytesMatch,
    ExpressionRule,
    RecordRules,
    RedriveRoute,
    RedriveRules,
    ValueRule,
)
from tests.unit.kafka.records.sample_batches import Row, build_batch
from tests.unit.plan.replay.planning.plan_inputs import spec

ROWS: list[Row] = [(b"k%d" % (n % 2), b'{"n": %d}' % n, [("trace", b"t")], 1_000 * n) for n in range(10)]


def specimen(rows: list[Row] = ROWS, **times: int) -> DryRunBatch:
    return DryRunBatch(topic="orders", partition=3, data=bytes(build_batch(rows, base_offset=70, codec=ZSTD)), **times)


def test_it_estimates_the_records_that_cannot_be_evaluated_by_cause() -> None:
    rules = RecordRules(expression=ExpressionRule("value.n > 4", False, "Exclude"))
    rows: list[Row] = [*ROWS[:7], (b"k", b"{}", [], 0), (b"k", b"<xml/>", [], 0), (b"k", b"", [], 0)]
    found = DryRunResult.from_json(run_trial(DryRunInput({"orders": rules}, (specimen(rows),))).to_json())
    estimate = estimate_replay(spec(), 1000, 1, found.batches)
    assert [(one.cause, one.records, one.partition, one.offset) for one in estimate.expression_problems or ()] == [
        ("NotJSON", 200, 3, 78),
        ("MissingField", 100, 3, 77),
    ]
    assert list(estimate_lines(estimate))[1] == (
        "about 300 records would be left out, because the expression can't be evaluated for them: 200 aren't JSON"
        " (NotJSON), 100 are missing a field (MissingField)"
    )


def test_it_counts_what_workers_would_take_and_shows_some() -> None:
    rules = RecordRules(key=BytesMatch(exact=("k1",)), expression=ExpressionRule("value.n > 4", False, "Fail"))
    found = run_trial(DryRunInput({"orders": rules}, (specimen(to_ms=9_000),)))
    size = len(specimen().data)
    assert found.batches == (SampledBatch(offsets=10, records=10, taken=2, invalid=0, bytes=size, time_ms=9_000),)
    assert found.problem is None
    first = SampleRecord.model_validate(found.samples[0])
    assert (first.topic, first.partition, first.offset) == ("orders", 3, 75)
    assert (first.key_bytes, first.value_bytes, first.headers) == (2, 8, ["trace"])
    assert (first.key, first.value) == (None, None), "whoever may read ReplayJobs reads it"
    assert first.timestamp is not None
    assert first.timestamp.timestamp() == 5
    told = run_trial(DryRunInput({"orders": rules}, (specimen(),), full=True)).samples[0]
    assert (told["key"], told["value"]) == ("k1", '{"n": 5}')


def test_what_of_a_batch_lies_outside_of_the_range_counts_for_nothing() -> None:
    """A range may begin and end in the middle of a batch, and a batch may have thousands of records."""
    data = specimen()
    found = run_trial(
        DryRunInput({"orders": NO_RULES}, (replace(data, start=74, end=76), replace(data, start=76, end=90)))
    )
    fifth = len(data.data) // 5
    assert found.batches == (
        SampledBatch(offsets=2, records=2, taken=2, invalid=0, bytes=fifth, time_ms=5_000),
        SampledBatch(offsets=4, records=4, taken=4, invalid=0, bytes=2 * fifth, time_ms=9_000),
    )
    assert [shown["offset"] for shown in found.samples] == [74, 75, 76, 77]
    (gap,) = run_trial(DryRunInput({"orders": NO_RULES}, (replace(data, start=60, end=65),))).batches
    assert (gap.records, gap.taken) == (0, 0), "what stood there was compacted away"


def test_invalid_records_are_counted_and_not_shown() -> None:
    schema = Schema(format="JSONSchema", definition=json.dumps({"properties": {"n": {"maximum": 6}}}), framing="None")
    (sampled,) = run_trial(
        DryRunInput({"orders": RecordRules(values=ValueRule(schema, "Skip"))}, (specimen(),))
    ).batches
    assert (sampled.taken, sampled.invalid) == (7, 3)


def test_dead_letters_are_counted_where_they_would_go() -> None:
    way = RedriveRoute(origin="orders", target="orders", target_id="id", partitions=1, max_batch_bytes=0)
    place = [("__connect.errors.topic", b"orders"), ("__connect.errors.partition", b"0")]
    rows: list[Row] = [(None, value, headers, 0) for value, headers in ((b"1", place), (b'"a"', place), (b"1", []))]
    values = ValueRule(
        None, "Skip", by_target=(("orders", Schema(format="JSONSchema", definition='{"type": "integer"}')),)
    )
    redrive = RedriveRules("Connect", (way,), 3, skip=True)
    trial = DryRunInput({"orders": RecordRules(values=values)}, (specimen(rows),), redrive=redrive)
    (sampled,) = run_trial(DryRunInput.from_json(trial.to_json())).batches
    assert (sampled.records, sampled.taken, sampled.invalid) == (3, 1, 1)
    problem = run_trial(replace(trial, redrive=replace(redrive, skip=False))).problem
    assert "offset 72: the record can't be sent back" in (problem or "")


def test_what_would_end_the_replay_is_told_and_the_rest_is_judged() -> None:
    rules = RecordRules(expression=ExpressionRule("value.n > 4", False, "Fail"))
    found = run_trial(DryRunInput({"orders": rules}, (specimen([(b"k", b"no json", [], 5)]), specimen())))
    assert found.problem is not None
    assert "orders-3, offset 70" in found.problem
    assert [sampled.taken for sampled in found.batches] == [5]


def test_a_timestamp_that_no_calendar_has_is_none() -> None:
    (shown,) = run_trial(DryRunInput({"orders": NO_RULES}, (specimen([(None, None, [], 10**18)]),))).samples
    assert SampleRecord.model_validate(shown).timestamp is None


@pytest.mark.parametrize("data", [b"", b"\0" * 80], ids=["none", "damaged"])
def test_as_a_process_it_answers_in_json(data: bytes) -> None:
    trial = DryRunInput(
        {"orders": RecordRules(key=BytesMatch(exact=("k1",)))},
        (specimen(), DryRunBatch(topic="orders", partition=4, data=data)),
    )
    command = [sys.executable, "-m", "sluice.worker.dry_run"]
    done = subprocess.run(command, input=trial.to_json(), capture_output=True, text=True, check=True)
    assert DryRunResult.from_json(done.stdout) == run_trial(trial)
