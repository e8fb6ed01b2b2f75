"""When a worker holds, and what is told of it."""

import asyncio

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.replay_pace import Pace
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts, InvalidSample, pause_of
from sluice.plan.replay.position.pause import PauseReason, WorkerPause, describe_pauses
from sluice.worker.pace.group_lag import LagWatch, count_lag
from sluice.worker.pace.pauses import STALE_SECONDS, LagRule, PauseGate

RULE = LagRule("billing", ("orders",), above=1000, resume=400)


def gate(rule: LagRule | None = RULE, *, throttled: bool = False, part: float = 1.0) -> PauseGate:
    made = PauseGate(part)
    made.change(rule, throttled=throttled)
    return made


def test_nothing_is_written_before_the_lag_is_known() -> None:
    made = gate()
    assert made.wait(0) > 0
    assert made.pause(0) is None, "that is no news"
    made.note_lag(0, 4, 0, 0)
    assert made.wait(0) == 0


def test_between_the_two_limits_it_stays_as_it_was() -> None:
    made = gate()
    for lag, holds in ((1000, False), (1001, True), (700, True), (401, True), (400, False), (999, False)):
        made.note_lag(lag, 4, 0, 0)
        assert (made.pause(0) == WorkerPause(PauseReason.LAG, str(lag))) is holds
        assert (made.wait(0) > 0) is holds


def test_a_marker_in_each_partition_is_no_lag() -> None:
    made = gate(LagRule("billing", ("orders",), above=1, resume=0))
    made.note_lag(50, 50, 0, 0)
    assert made.wait(0) == 0
    made.note_lag(51, 50, 0, 0)
    assert made.wait(0) > 0
    made.note_lag(50, 50, 0, 0)
    assert made.wait(0) == 0


def test_who_has_written_as_much_as_fits_measures_again_first() -> None:
    made = gate()
    made.note_lag(600, 4, 0, 0)
    made.note_sent(400)
    assert (made.wait(0), made.wanted.is_set()) == (0, False)
    made.note_sent(1)
    assert made.wait(0) > 0
    assert made.wanted.is_set()
    made.note_lag(0, 4, made.taken, 0)
    assert (made.wait(0), made.wanted.is_set()) == (0, False)


def test_all_workers_together_write_what_fits_and_each_finds_out_by_one_batch() -> None:
    workers = [gate(part=part) for part in (0.5, 0.499, 0.001)]
    for lag, fits in ((200, 800), (1000, 0)):
        for made in workers:
            made.note_lag(lag, 4, made.taken, 0)
        before = sum(made.taken for made in workers)
        for made in workers:
            while made.wait(0) == 0:
                made.note_sent(1)
        assert fits < sum(made.taken for made in workers) - before <= fits + len(workers)


def test_what_is_written_during_a_measurement_counts_after_it() -> None:
    made = gate()
    made.note_lag(0, 4, 0, 0)
    taken = made.taken
    made.note_sent(900)
    made.note_lag(200, 4, taken, 0)
    assert made.wait(0) > 0


def test_what_is_on_its_way_while_it_is_measured_is_not_taken_for_read() -> None:
    made = gate()
    made.note_lag(0, 4, 0, 0)
    made.note_sent(1500)
    made.in_flight = lambda: 600
    made.note_lag(900, 4, made.arrived, 0)
    assert made.wait(0) > 0
    assert made.wanted.is_set(), "it is measured again at once"
    made.in_flight = lambda: 0
    made.note_lag(1500, 4, made.arrived, 0)
    assert made.pause(0) == WorkerPause(PauseReason.LAG, "1500")
    assert not made.wanted.is_set()


def test_a_lag_that_cannot_be_read_or_is_old_is_a_reason_to_hold() -> None:
    made = gate()
    made.note_lag(0, 4, 0, 0)
    assert made.wait(STALE_SECONDS) == 0
    assert made.wait(STALE_SECONDS + 1) > 0
    made.note_lag(0, 4, 0, 0)
    made.note_failure("no right")
    assert made.pause(0) == WorkerPause(PauseReason.UNREAD, "no right")
    made.note_lag(0, 4, 0, 0)
    assert made.pause(0) is None


def test_another_rule_begins_anew_and_none_lets_go() -> None:
    made = gate()
    made.note_lag(5000, 4, 0, 0)
    made.change(LagRule("other", ("orders",), 10**6, 0), throttled=False)
    assert made.pause(0) is None
    assert made.wait(0) > 0
    made.change(None, throttled=False)
    assert made.wait(0) == 0


def test_a_throttle_is_heeded_only_if_asked_and_for_a_moment_at_least() -> None:
    made = gate(None)
    made.throttled(50, 100)
    assert made.wait(100) == 0
    made.change(None, throttled=True)
    assert made.pause(101.9) == WorkerPause(PauseReason.THROTTLED, "50")
    assert made.wait(102.1) == 0
    made.throttled(7000, 110)
    assert made.wait(116.9) > 0
    assert made.wait(117.1) == 0


@pytest.mark.parametrize(
    "bad",
    [
        {"group": "", "topics": ["a"], "above": 1, "resume": 0},
        {"group": "g", "topics": [], "above": 1, "resume": 0},
        {"group": "g", "topics": ["a"], "above": 1, "resume": 2},
    ],
)
def test_a_rule_that_says_nothing_is_none(bad: dict[str, object]) -> None:
    with pytest.raises(ValueError, match="invalid rule for a group's lag"):
        LagRule.read(bad)


@given(why=st.sampled_from(list(PauseReason)), detail=st.text(max_size=2000), samples=st.booleans())
def test_what_is_told_comes_back_with_all_else(why: PauseReason, detail: str, samples: bool) -> None:
    some = (InvalidSample(7, "it; is=not;h=lag:3", "k", "v"),) if samples else ()
    counts = Counts(records=3, bytes=4, superseded=1, samples=some)
    pause = WorkerPause(why, detail)
    metadata = counts.to_offset_metadata({5, 6}, pause.note)
    assert Counts.parse(metadata) == counts
    told = WorkerPause.read(pause_of(metadata))
    assert told == WorkerPause(why, detail.replace(";", ",")[:300])
    assert len(metadata) < 4096


def test_of_several_workers_the_most_serious_reason_is_told() -> None:
    pace = Pace.model_validate(
        {"holdWhile": {"consumerGroup": {"group": "billing", "lagAbove": 100}, "throttled": True}}
    )
    throttled, near, far = (
        WorkerPause(PauseReason.THROTTLED, "1500"),
        WorkerPause(PauseReason.LAG, "120"),
        WorkerPause(PauseReason.LAG, "12345"),
    )
    assert describe_pauses(pace, [None, throttled]) == "the target's brokers are throttling the replay by 1,500 ms"
    assert describe_pauses(pace, [throttled, near, far]) == (
        "group billing is 12,345 offsets behind; the replay continues when the lag is 50 or less"
    )
    said = describe_pauses(
        pace, [far, WorkerPause(PauseReason.UNREAD, "topic orders of the target cluster doesn't exist (any more)")]
    )
    assert said is not None
    assert "can't be read, so the replay waits: topic orders" in said
    assert describe_pauses(pace, [None, WorkerPause.read("news:1")]) is None


def test_a_group_that_has_committed_nothing_may_have_another_name() -> None:
    made = gate()
    made.note_lag(1500, 4, 0, 0, committed=False)
    held = made.pause(0)
    pace = Pace.model_validate({"holdWhile": {"consumerGroup": {"group": "biling", "lagAbove": 100}}})
    said = describe_pauses(pace, [held and WorkerPause.read(held.note)])
    assert said is not None
    assert said.startswith("group biling is 1,500 offsets behind; the replay continues when the lag is 50 or less")
    assert "hasn't committed any offsets in these topics yet: start its consumers, or correct its name" in said


def test_what_nobody_asks_for_any_more_is_not_told() -> None:
    lag, throttled = WorkerPause(PauseReason.LAG, "120"), WorkerPause(PauseReason.THROTTLED, "1500")
    assert describe_pauses(None, [lag]) is None
    assert describe_pauses(Pace(records_per_second=1), [lag, throttled]) is None
    assert describe_pauses(Pace.model_validate({"holdWhile": {"throttled": True}}), [lag]) is None


async def test_whatever_keeps_the_lag_from_being_read_is_told() -> None:
    asked = asyncio.Event()

    def broken() -> ConnectionSettings:
        asked.set()
        raise RuntimeError("nobody thought of that")

    made = gate()
    watching = asyncio.create_task(LagWatch(made, broken).run())
    async with asyncio.timeout(60):
        await asked.wait()
    watching.cancel()
    await asyncio.wait({watching})
    assert made.pause(0) == WorkerPause(PauseReason.UNREAD, "nobody thought of that")
    assert made.wait(0) > 0


def test_old_records_of_a_partition_without_a_commit_hold_no_replay_up_if_the_group_commits_elsewhere() -> None:
    busy, quiet = TopicPartition("a", 0), TopicPartition("a", 1)
    first, ends = {busy: 100, quiet: 5000}, {busy: 130, quiet: 5007}
    assert count_lag({busy: 120}, {quiet: 1000}, first, ends) == 10 + 7
    assert count_lag({}, {busy: 0, quiet: 1000}, first, ends) == 130 + 4007
