"""The last sentence of a replay: what was copied, what wasn't, and why."""

from dataclasses import replace
from typing import Any

import pytest

from sluice.api.replay_progress import ReplayProgress
from sluice.plan.replay.planning.duplicate_warnings import (
    SharedOffsets,
    warn_of_repeats,
    warn_of_repeats_unless_present,
)
from sluice.plan.replay.planning.range_warnings import NOTHING
from sluice.plan.replay.status_messages import describe_outcome
from sluice.plan.warnings.stored_warnings import (
    with_warnings,
)
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from tests.unit.plan.replay.finished_replays import plan, progress

WARNED = "the replay completed with warnings: "
ANOTHER = ReplayWarning(WarningCode.RECOMPRESSED, "the beginning of it is deleted: this replay copies them again")
"""Its words are those by which earlier releases recognized other warnings."""
SHARED = SharedOffsets(job="shop/first", target="orders", when="by 2026-11-24T12:00:00Z", copied=5)


@pytest.mark.parametrize(
    ("measured", "expected"),
    [
        (progress(1), "1 record was copied to again exactly once"),
        (progress(2000), "2,000 records were copied to again, each exactly once"),
        (progress(0, filtered=1), "0 records were copied to again; 1 record didn't match the filters"),
        (
            progress(3, expired=1),
            "1 offset is missing, because the source's retention deleted the records before they were copied",
        ),
        (
            progress(3, unroutable=2),
            "2 dead letters couldn't be routed to a target and weren't sent (see status.progress.invalidRecords)",
        ),
    ],
)
def test_numbers_and_their_words_agree(measured: ReplayProgress, expected: str) -> None:
    assert describe_outcome("again", plan(), measured).endswith(expected)


def test_a_replay_of_nothing_says_that_the_range_was_empty_and_why() -> None:
    warning = ReplayWarning(WarningCode.EMPTY_RANGE, "there is nothing")
    told = describe_outcome("again", with_warnings(plan(0), [ANOTHER, warning]), progress(0))
    assert told == "the replay completed: 0 records were copied to again; there is nothing"
    by_time = describe_outcome(
        "again", plan(from_time="2013-02-01T00:00:00Z", to_time="2013-03-01T00:00:00Z"), progress(0)
    )
    assert by_time.endswith(
        "none of the records that were read has a timestamp at or after 2013-02-01T00:00:00Z and before "
        "2013-03-01T00:00:00Z"
    )


def test_what_another_replay_had_copied_is_said_to_be_there_twice() -> None:
    text = "ReplayJob shop/first copied 5 of these offsets to orders by 2026-11-24T12:00:00Z"
    again = [warn_of_repeats(replace(SHARED, copied=count), has_own_filter=False) for count in (5, 6, 7)]
    told = describe_outcome("orders", with_warnings(plan(), [ANOTHER, again[0]]), progress(5))
    assert told == f"{WARNED}5 records were copied to orders; some records may be in the target twice, because {text}"
    assert describe_outcome("orders", with_warnings(plan(), again), progress(5)).endswith(
        " (and 2 more in status.plan.warnings)"
    )
    assert "twice" not in describe_outcome("orders", with_warnings(plan(), again), progress(0))


def test_skip_present_that_found_nothing_has_kept_nothing_out() -> None:
    text = "ReplayJob shop/first copied 5 of these offsets to orders by 2026-11-24T12:00:00Z"
    warned = with_warnings(plan(), [warn_of_repeats_unless_present(SHARED, has_own_filter=False)])
    assert describe_outcome("orders", warned, progress(5)).endswith(
        f"to orders; some records may be in the target twice, because {text}"
    )
    assert "twice" not in describe_outcome("orders", warned, progress(5, present=5))


def test_what_was_asked_for_and_is_not_in_the_plan_is_told_with_what_was_copied() -> None:
    warning = ReplayWarning(WarningCode.OPEN_TRANSACTION, "something is open")
    assert describe_outcome("orders", with_warnings(plan(), [warning]), progress(5)) == (
        "the replay completed with warnings: 5 records were copied to orders, each exactly once; records after a "
        "transaction that was still open when the plan was made weren't copied (see status.plan.warnings)"
    )


def test_records_that_the_target_soon_deletes_are_not_told_as_if_they_stayed() -> None:
    warned = with_warnings(plan(), [ANOTHER, ReplayWarning(WarningCode.SHORT_RETENTION, "it is 7 days")])
    assert describe_outcome("clicks", warned, progress(5)) == (
        f"{WARNED}5 records were copied to clicks, each exactly once; the target's retention is too short: it is 7 days"
    )
    assert "retention" not in describe_outcome("clicks", warned, progress(0, filtered=5))


def test_of_several_topics_those_that_had_nothing_in_the_range_are_named() -> None:
    warning = f"departures: {NOTHING}: every record is earlier than 2026-11-24T11:00:00Z"
    told = describe_outcome("orders-2, departures-2", plan(warnings=[warning]), progress(5))
    assert (
        told == f"the replay succeeded: 5 records were copied to orders-2, departures-2, each exactly once; {warning}"
    )


def test_an_end_that_rests_on_a_sample_is_mentioned_briefly() -> None:
    told = describe_outcome("again", plan(unread_from=10, to_time="2013-03-01T00:00:00Z"), progress(5))
    assert told == (
        "the replay succeeded: 5 records were copied to again, each exactly once; a sample from offset 10 of"
        " partition 0 onward had no late records"
    )


def problem(cause: str, records: int, reason: str = "") -> dict[str, Any]:
    return {"cause": cause, "records": records, "partition": 2, "offset": 17, "reason": reason}


def test_records_that_could_not_be_evaluated_are_counted_apart_from_those_that_do_not_match() -> None:
    problems = [problem("MissingField", 502), problem("NotJSON", 6)]
    measured = progress(1347, filtered=4187, unevaluated=508, expression_problems=problems)
    causes = (
        "the expression can't be evaluated for them: 502 are missing a field (MissingField), 6 aren't JSON (NotJSON)"
    )
    assert describe_outcome("again", plan(), measured).split("; ")[1:] == [
        f"508 records were left out, because {causes}",
        "3,679 records didn't match the filters",
    ]
    assert describe_outcome("again", plan(), measured, included=True).split("; ")[1:] == [
        f"508 records were selected, although {causes}",
        "4,187 records didn't match the filters",
    ]


def test_comparisons_of_different_types_are_counted_with_an_example() -> None:
    problems = [problem("DifferentTypes", 9, "value.id == '7' compared int with string")]
    assert describe_outcome("again", plan(), progress(0, filtered=9, expression_problems=problems)).endswith(
        "in 9 records, the expression compares values of different types, which are"
        " never equal, such as at offset 17 of partition 2: ‟value.id == '7' compared int with string”;"
        " 9 records didn't match the filters"
    )
