"""A ReplayJob that is applied with another spec: what it has copied already isn't copied again."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import PartitionRange, ReplayPlan, TopicPlan
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.changed_spec import (
    AlreadyCopied,
    find_overlapping_replays,
    plan_remainder,
    warn_of_continuation,
    warn_of_continuation_after_skips,
)
from sluice.plan.replay.planning.duplicate_warnings import RepeatFinder, is_new_rival
from sluice.plan.replay.planning.earlier_replays import (
    CopiedRange,
    EarlierReplay,
    ReplayHashes,
    count_common_offsets,
    index_ranges,
    is_same_run,
    list_ranges,
    list_replay_variants,
)
from sluice.plan.replay.planning.frozen_plan import PlanResult
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.warnings.stored_warnings import (
    with_warnings,
)
from sluice.plan.warnings.warning_codes import WarningCode, list_texts
from tests.support.plan_warnings import warnings_of

NOW = datetime(2026, 11, 24, 12, tzinfo=UTC)
AMOUNT = {"value": {"cel": "value.amount > 100"}}


def spec(**values: Any) -> ReplayJobSpec:
    return ReplayJobSpec.model_validate(
        {"clusterRef": {"name": "demo"}, "source": {"topic": "source"}, "target": {"topic": "target"}, **values}
    )


def hour(number: int | None) -> datetime | None:
    return None if number is None else NOW + timedelta(hours=number)


def plan(
    *ranges: tuple[int, int], since: int | None = None, until: int | None = None, source: str = "s", target: str = "t"
) -> ReplayPlan:
    return ReplayPlan(
        hash="",
        planned_at=NOW,
        source_topic_id=source,
        target_topic_id=target,
        offsets=sum(end - start for start, end in ranges),
        partitions=[PartitionRange(partition=n, start=a, end=b, shard=0) for n, (a, b) in enumerate(ranges)],
        from_time=hour(since),
        to_time=hour(until),
    )


def earlier(asked: ReplayJobSpec, planned: ReplayPlan, *copied: int, **values: Any) -> EarlierReplay:
    """A replay of ReplayJob ns/job that came so far: to its end, unless said."""
    ends = {p.place: p.end for p in planned.partitions}
    return EarlierReplay(
        key=ledger_key("ns", "job", asked),
        plan=planned,
        at="2026-11-24T12:00:00Z",
        copied=dict(zip(ends, copied, strict=True)) if copied else ends,
        open=bool(copied),
        ended=not copied,
        finished=not copied,
        likeness=ReplayHashes.of("ns", "job", asked),
        **values,
    )


def applied(asked: ReplayJobSpec, planned: ReplayPlan, *others: EarlierReplay) -> PlanResult:
    return plan_remainder(asked, ReplayHashes.of("ns", "job", asked), PlanResult(planned, None), others)


def warnings(asked: ReplayJobSpec, planned: ReplayPlan, others: Sequence[EarlierReplay]) -> list[str]:
    repeats = RepeatFinder(asked, planned)
    for one in others:
        repeats.add(one)
    return list_texts(repeats.warnings())


def ranges(planned: PlanResult) -> list[tuple[int, int]]:
    assert planned.plan is not None, planned.refusal
    return [(p.start, p.end) for p in planned.plan.partitions]


def refusal(planned: PlanResult) -> str:
    assert planned.plan is None
    assert not isinstance(planned, AlreadyCopied) or planned.incomplete
    return planned.refusal or ""


# -- who is compared ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ({"validation": {}}, {"validation": {"onInvalid": "Skip"}}),
        ({"validation": {}}, {}),
        ({"select": AMOUNT}, {"select": {"value": {**AMOUNT["value"], "onError": "Exclude"}}}),
    ],
)
def test_specs_that_judge_single_records_otherwise_are_alike(one: Mapping[str, Any], other: Mapping[str, Any]) -> None:
    assert ReplayHashes.of("ns", "job", spec(**one)) == ReplayHashes.of("ns", "job", spec(**other))
    assert ledger_key("ns", "job", spec(**other)) in list_replay_variants("ns", "job", spec(**one))


def test_specs_of_another_range_copy_the_same_records_and_were_not_asked_for_the_same() -> None:
    whole, part = spec(), spec(source={"topic": "source", "range": {"to": {"offset": 5}}})
    one, other = ReplayHashes.of("ns", "job", whole), ReplayHashes.of("ns", "job", part)
    assert one.records == other.records
    assert one.asked != other.asked


def test_specs_that_select_otherwise_are_not_alike() -> None:
    one, other = ReplayHashes.of("ns", "job", spec()), ReplayHashes.of("ns", "job", spec(select=AMOUNT))
    assert one.records != other.records


def test_another_run_is_asked_for_by_run_id_and_is_compared_with_none() -> None:
    key, again = ledger_key("ns", "job", spec()), ledger_key("ns", "job", spec(runId="a/b"))
    assert not is_same_run(key, again)
    assert not is_same_run(key, key)
    assert is_same_run(key, ledger_key("ns", "job", spec(select=AMOUNT)))
    assert is_same_run(again, ledger_key("ns", "job", spec(select=AMOUNT, runId="a/b")))


def test_what_the_ledger_has_of_a_likeness_is_read_back() -> None:
    found = ReplayHashes.of("ns", "job", spec(select={"value": {**AMOUNT["value"], "onError": "Include"}}))
    assert ReplayHashes.read(found.as_json()).as_json() == found.as_json()


# -- each record once --------------------------------------------------------------------------------------------------

Bound = st.integers(0, 12)
Records = st.lists(st.integers(0, 4), min_size=12, max_size=12)
"""Times of a partition's records, by offset."""


def copy(planned: ReplayPlan, times: Sequence[int], until: int | None = None) -> Counter[int]:
    """Offsets of the records that a replay copies, if it comes so far."""
    (p,) = planned.partitions
    taken = range(p.start, p.end if until is None else min(p.end, until))
    since, to = planned.from_time, planned.to_time
    times_of = {offset: NOW + timedelta(hours=times[offset]) for offset in taken}
    return Counter(o for o, at in times_of.items() if (since is None or since <= at) and (to is None or at < to))


@st.composite
def one_plan(draw: st.DrawFn) -> ReplayPlan:
    start, end = sorted((draw(Bound), draw(Bound)))
    since, until = draw(st.none() | st.integers(0, 4)), draw(st.none() | st.integers(0, 5))
    return plan((start, end), since=since, until=until)


@given(times=Records, plans=st.lists(one_plan(), min_size=2, max_size=4), stops=st.lists(Bound, min_size=4, max_size=4))
def test_whatever_range_follows_another_each_record_comes_once_or_it_is_refused(
    times: Sequence[int], plans: Sequence[ReplayPlan], stops: Sequence[int]
) -> None:
    target: Counter[int] = Counter()
    before: list[EarlierReplay] = []
    for number, (wanted, stop) in enumerate(zip(plans, stops, strict=False)):
        asked = spec(source={"topic": "source", "range": {"from": {"offset": number}}})
        planned = applied(asked, wanted, *before)
        if planned.plan is None:
            if isinstance(planned, AlreadyCopied):
                assert not copy(wanted, times) - target, "it isn't all there"
            continue
        (p,) = planned.plan.partitions
        at = max(p.start, min(p.end, stop))
        target += copy(planned.plan, times, at)
        assert not target or max(target.values()) == 1
        if at == p.end:
            assert not copy(wanted, times) - target, "a record is missing"
        before.append(earlier(asked, planned.plan, *([] if at == p.end else [at])))


def test_a_nightly_replay_runs_though_the_hour_for_late_records_reaches_into_the_next_day() -> None:
    monday, tuesday = plan((0, 110), since=0, until=24), plan((100, 210), since=24, until=48)
    nightly = spec(source={"topic": "source", "range": {"to": {"offset": 1}}})
    assert ranges(applied(spec(), tuesday, earlier(nightly, monday))) == [(100, 210)]


def test_a_larger_range_goes_on_behind_the_finished_one() -> None:
    part = spec(source={"topic": "source", "range": {"to": {"offset": 60}}})
    found = applied(spec(), plan((0, 100), (0, 100)), earlier(part, plan((0, 60), (0, 30))))
    assert ranges(found) == [(60, 100), (30, 100)]
    assert found.plan is not None
    assert warnings_of(found.plan) == [warn_of_continuation(90, 200)]


@pytest.mark.parametrize("copied", [[], [60]])
def test_a_range_whose_end_by_time_was_moved_gets_no_time_to_begin_at(copied: list[int]) -> None:
    """Records of the first day may have come after its plan was made."""
    day = spec(source={"topic": "source", "range": {"to": {"offset": 1}}})
    found = applied(spec(), plan((0, 200), since=0, until=48), earlier(day, plan((0, 110), since=0, until=24), *copied))
    assert refusal(found).endswith(
        "can't determine exactly which records remain to be copied. To copy the whole range again, delete this "
        "ReplayJob and apply it with another spec.runId. Make sure that the new range ends no earlier than the "
        "previous range, so that the newest values are written last"
    )


@pytest.mark.parametrize(
    ("first", "second", "left"),
    [
        (plan((50, 100)), plan((0, 100)), (0, 50)),
        (plan((50, 100)), plan((0, 40)), (0, 40)),
        (plan((50, 100), since=8), plan((0, 60), until=8), (0, 60)),
        (plan((0, 100), since=8), plan((0, 60), until=8), (0, 60)),
    ],
    ids=["widened", "before it", "before it by time", "behind a record that is dated ahead"],
)
def test_what_lies_before_the_copied_records_needs_a_confirmation(first, second, left) -> None:
    later = {"source": {"topic": "source", "range": {"from": {"offset": 50}}}}
    told = refusal(applied(spec(), second, earlier(spec(**later), first)))
    assert "copied later records of partition 0, so old values would come after newer ones" in told
    for ordering in ("AcceptReordering", "SkipSuperseded"):
        before = earlier(spec(**later, ordering=ordering), first)
        assert ranges(applied(spec(ordering=ordering), second, before)) == [left]


def test_a_spec_that_wrote_no_record_is_in_the_way_of_no_other_selection() -> None:
    before = earlier(spec(select=AMOUNT), plan((50, 100)), counts=Counts(filtered=50))
    assert ranges(applied(spec(), plan((0, 100)), before)) == [(0, 100)]


def test_each_partition_is_compared_with_its_own_past_alone(monkeypatch) -> None:
    compared, meets = [], CopiedRange.overlaps
    monkeypatch.setattr(CopiedRange, "overlaps", lambda one, other: compared.append(one) or meets(one, other))
    part = spec(source={"topic": "source", "range": {"to": {"offset": 60}}})
    before, whole = earlier(part, plan(*[(0, 60)] * 500)), plan(*[(0, 100)] * 500)
    assert ranges(applied(spec(), whole, before)) == [(60, 100)] * 500
    assert "started earlier with a different spec" in refusal(
        applied(spec(select=AMOUNT), whole, replace(before, finished=False))
    )
    assert warnings(spec(), whole, [before])
    assert len(compared) <= 20 * 500


def test_a_longer_lateness_after_a_finished_replay_reads_only_what_was_not_read() -> None:
    month = {"from": {"time": "2013-02-01T00:00:00Z"}, "to": {"time": "2013-03-01T00:00:00Z"}}
    before = spec(source={"topic": "source", "range": month})
    whole = spec(source={"topic": "source", "range": {**month, "latenessSeconds": 86_400}})
    found = applied(whole, plan((0, 200), since=0, until=24), earlier(before, plan((0, 110), since=0, until=24)))
    assert ranges(found) == [(110, 200)]


def test_the_latest_of_each_key_are_not_put_together_from_two_ranges() -> None:
    latest = spec(select={"latestPerKey": True})
    part = spec(select={"latestPerKey": True}, source={"topic": "source", "range": {"to": {"offset": 60}}})
    assert "can't determine exactly which records remain" in refusal(
        applied(latest, plan((0, 100)), earlier(part, plan((0, 60))))
    )


# -- people have to choose ---------------------------------------------------------------------------------------------


def test_another_selection_after_a_part_was_copied_is_refused_with_all_ways_on() -> None:
    before = earlier(spec(), plan((0, 100), (0, 100), (5, 9)), 60, 100, 5)
    assert refusal(applied(spec(select=AMOUNT), plan((0, 100), (50, 100)), before)) == (
        "this ReplayJob started earlier with a different spec, and copied 160 of 204 offsets: partition 0 up to 60, "
        "partition 1 up to 100. The new spec would copy 110 of those offsets again, so nothing was copied. Delete "
        "this ReplayJob, and then apply the earlier spec again to continue where it stopped, or start the range at "
        "the offsets where the earlier spec stopped, or set another spec.runId to copy the whole range"
    )
    begins_there = plan((60, 100), (100, 100))
    assert ranges(applied(spec(select=AMOUNT), begins_there, before)) == [(60, 100), (100, 100)]


def test_another_selection_after_all_was_copied_needs_another_run() -> None:
    assert refusal(applied(spec(select=AMOUNT), plan((90, 200)), earlier(spec(), plan((0, 100))))) == (
        "this ReplayJob already copied 100 offsets with a different spec by 2026-11-24T12:00:00Z. The new spec would "
        "copy 10 of those offsets again, so nothing was copied. To copy the whole range again, delete this ReplayJob "
        "and apply it with another spec.runId"
    )


def test_another_selection_after_nothing_was_copied_runs() -> None:
    assert ranges(applied(spec(select=AMOUNT), plan((0, 100)), earlier(spec(), plan((0, 100)), 0))) == [(0, 100)]


def test_what_finds_present_records_by_itself_runs_and_says_so() -> None:
    looks = spec(skipPresent={"by": "Provenance"}, provenance="Headers")
    before = earlier(spec(), plan((0, 100)), 60)
    found = applied(looks, plan((0, 100)), before)
    assert ranges(found) == [(0, 100)]
    stopped = replace(before, open=False)
    assert "except those that spec.skipPresent finds there" in warnings(looks, plan((0, 100)), [stopped])[0]


def test_what_was_completed_under_an_earlier_release_is_told_and_not_refused() -> None:
    before = replace(earlier(spec(), plan((0, 100))), likeness=None)
    assert ranges(applied(spec(select=AMOUNT), plan((0, 100)), before)) == [(0, 100)]
    stopped = replace(earlier(spec(), plan((0, 100)), 60), likeness=None)
    assert "started earlier with a different spec" in refusal(applied(spec(select=AMOUNT), plan((0, 100)), stopped))


def test_what_was_left_out_before_is_told_if_it_stays_left_out() -> None:
    before = earlier(spec(validation={"onInvalid": "Skip"}), plan((0, 100)), 60, counts=Counts(invalid=5))
    told = "records that the earlier spec skipped aren't copied by this run (5 invalid)"
    found = applied(spec(), plan((0, 100)), before)
    assert found.plan is not None
    assert warnings_of(found.plan) == [warn_of_continuation_after_skips(60, 100, 0, told)]
    done = replace(before, copied={("", 0): 100}, finished=True, open=False)
    assert told in refusal(applied(spec(), plan((0, 100)), done))


def test_a_continued_plan_names_the_expired_offsets_that_the_earlier_spec_skipped() -> None:
    before = earlier(spec(validation={"onInvalid": "Fail"}), plan((0, 100)), 60, counts=Counts(expired=5))
    found = applied(spec(), plan((0, 100)), before)
    assert found.plan is not None
    assert warnings_of(found.plan) == [warn_of_continuation_after_skips(60, 100, 5, "")]


def test_what_was_copied_as_a_whole_is_done_and_not_wrong() -> None:
    found = applied(spec(), plan((0, 100)), earlier(spec(validation={}), plan((0, 100))))
    assert isinstance(found, AlreadyCopied)
    assert "copied the whole range by 2026-11-24T12:00:00Z, so nothing was copied again" in str(found.refusal)


def test_a_plan_is_held_up_by_what_was_copied_since_it_was_made() -> None:
    own = ReplayHashes.of("ns", "job", spec())
    before = earlier(spec(validation={}), plan((0, 100)), 60)
    assert not find_overlapping_replays(spec(), own, plan((60, 100)), [before])
    assert find_overlapping_replays(spec(), own, plan((60, 100)), [replace(before, copied={("", 0): 61})])
    assert find_overlapping_replays(spec(), own, plan((60, 100)), [replace(before, copied={})]), (
        "nobody knows how far it came"
    )


# -- what others have copied -------------------------------------------------------------------------------------------


def other(name: str, *copied: int, **values: Any) -> EarlierReplay:
    key = f"shop/{name}/v1/0123"
    return replace(earlier(spec(), plan((0, 100), (0, 100)), *copied), key=key, likeness=None, **values)


@pytest.mark.parametrize(
    ("before", "told"),
    [
        (other("rf"), "ReplayJob shop/rf copied 150 of these offsets to target by 2026-11-24T12:00:00Z"),
        (
            other("rf", 60, 0),
            "ReplayJob shop/rf copied 10 of these offsets to target since 2026-11-24T12:00:00Z and is copying 140 more",
        ),
        (other("rf", 0, 0), "ReplayJob shop/rf will also copy 150 of these offsets to target"),
        (
            other("rf", copied={}, ended=False),
            "ReplayJob shop/rf may have copied 150 of these offsets to target since 2026-11-24T12:00:00Z",
        ),
    ],
)
def test_the_plan_says_what_another_replay_has_copied(before: EarlierReplay, told: str) -> None:
    assert warnings(spec(), plan((50, 200), (0, 100)), [before]) == [f"{told}: this replay copies them again"]


@pytest.mark.parametrize(
    ("positions", "told"),
    [
        ((0, 0), "will also read 150 of these offsets, and copy the records that match its filter to target: "),
        ((60, 0), "and is copying the records that match its filter from 140 more: "),
    ],
)
def test_a_replay_with_a_filter_is_not_said_to_copy_all_of_its_offsets(positions: tuple[int, int], told: str) -> None:
    repeats = RepeatFinder(spec(), plan((50, 200), (0, 100)))
    repeats.add(other("rf", *positions), spec(select=AMOUNT))
    (warning,) = repeats.warnings()
    assert (warning.code, warning.values["shared"].has_filter) == (WarningCode.COPIED_BEFORE, True)
    assert told in warning.text


def test_a_replay_with_a_filter_repeats_only_the_records_that_it_selects() -> None:
    (text,) = warnings(spec(select=AMOUNT), plan((0, 100)), [other("rf")])
    assert text.endswith(", including any records that this replay selects: this replay copies them again")


@pytest.mark.parametrize(
    ("counts", "told"),
    [
        (Counts(records=200), ["ReplayJob shop/rf copied 150 of these"]),
        (Counts(records=20, filtered=180), ["ReplayJob shop/rf copied at most 20 of these"]),
        (Counts(filtered=200), []),
    ],
    ids=["it copied all", "it selected some", "it selected none"],
)
def test_the_plan_names_no_replay_that_has_written_nothing(counts: Counts, told: list[str]) -> None:
    found = warnings(spec(), plan((50, 200), (0, 100)), [other("rf", counts=counts)])
    assert [text.partition(" offsets")[0] for text in found] == told


def test_of_several_topics_the_one_that_another_replay_wrote_to_is_named() -> None:
    topics = {"topics": [{"topic": "orders"}, {"topic": "payments"}]}
    targets = {"topics": [{"source": "orders", "topic": "orders-2"}, {"source": "payments", "topic": "payments-2"}]}
    several = plan((0, 100), (0, 100)).model_copy(
        update={
            "topics": [
                TopicPlan(source=name, source_id=source, target=f"{name}-2", target_id=target, offsets=100)
                for name, source, target in [("orders", "s", "t"), ("payments", "p", "u")]
            ],
            "partitions": [
                PartitionRange(topic=name, partition=0, start=0, end=100, shard=0) for name in ("orders", "payments")
            ],
        }
    )
    [told] = warnings(spec(source=topics, target=targets), several, [other("rf")])
    assert told.startswith("ReplayJob shop/rf copied 100 of these offsets to orders-2 by")


def test_of_many_replays_the_latest_are_named() -> None:
    many = [replace(other(f"rf-{number}"), at=f"2026-11-2{number}") for number in range(8)]
    told = warnings(spec(), plan((0, 100)), many)
    assert [text.split()[1] for text in told] == [*(f"shop/rf-{n}" for n in (7, 6, 5, 4, 3)), "more"]
    assert told[-1] == "3 more ReplayJobs copied some of these offsets to target"
    assert warnings(spec(), plan((0, 100)), many[:6])[-1].startswith("1 more ReplayJob copied")


def test_a_replay_that_refuses_the_plan_is_named_before_later_ones_that_do_not() -> None:
    repeats = RepeatFinder(spec(), plan((0, 100)), "shop/own/v1/0123/last")
    repeats.add(replace(other("rf"), at="2026-01-01"))
    for number in range(8):
        repeats.add(replace(other("own"), key=f"shop/own/v1/0123/run-{number}"))

    assert repeats.warnings()[0].code is WarningCode.COPIED_BEFORE


@pytest.mark.parametrize(("since", "is_repeat"), [(None, True), (-1, True), (1, False)])
def test_after_a_restore_a_range_that_starts_after_an_earlier_plan_is_no_repeat(
    since: int | None, is_repeat: bool
) -> None:
    before = other("rf", copied={}, restored=True)

    assert bool(warnings(spec(), plan((0, 100), since=since), [before])) == is_repeat


@pytest.mark.parametrize(("hours", "is_rival"), [(-1, True), (1, False)])
def test_of_two_plans_that_wait_for_their_start_the_older_one_runs(hours: int, is_rival: bool) -> None:
    waiting = other("rf", 0, 0, begun=False, plan=plan((0, 100)).model_copy(update={"planned_at": hour(hours)}))

    assert is_new_rival("shop/own/v1/0123", plan((0, 100)), waiting, takes_over=False) == is_rival


def test_a_plan_that_an_earlier_release_has_warned_of_a_repeat_may_start() -> None:
    repeats = RepeatFinder(spec(), plan((0, 100)))
    repeats.add(running := other("rf", 60, 0))
    warned = with_warnings(plan((0, 100)), repeats.warnings())

    assert not is_new_rival("shop/own/v1/0123", warned, running, takes_over=False)


@pytest.mark.parametrize("ids", [{"source": "other"}, {"target": "other"}, {"source": "", "target": ""}])
def test_topics_that_were_made_again_have_nothing_in_common(ids: dict[str, str]) -> None:
    assert count_common_offsets(index_ranges(list_ranges(plan((0, 100), **ids))), list_ranges(plan((0, 100)))) == 0
    assert count_common_offsets(
        index_ranges(list_ranges(plan((0, 100), **ids))), list_ranges(plan((0, 100), **ids))
    ) == (0 if ids.get("source") == "" else 100)
