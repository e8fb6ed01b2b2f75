"""``sluice replay watch`` says how far a replay is, whoever reads it, and ends with 0 only for what was asked for."""

import shlex
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from sluice.api.objects import ReplayJob, parse
from sluice.cli.replay import watch as replay_watch
from sluice.cli.replay.expression_error_output import describe_unevaluated
from sluice.cli.replay.plan_output import print_plan
from sluice.cli.replay.watch import (
    describe_ending,
    describe_progress,
    has_succeeded,
    is_finished_dry_run,
    is_replay_over,
)
from sluice.plan.replay.suspend_resume_cancel import ControlAct, token_digest
from tests.unit.cli.pseudo_terminal import open_terminal

REWIND = {"mode": "Rewind", "rewind": {"group": "board", "to": {"at": "Earliest"}}}
NO_CLUSTER = "MessagingCluster n/demo doesn't exist: create it, or delete this object and apply it again"


def job(spec: dict[str, Any] | None = None, annotations: dict[str, str] | None = None, **status: Any) -> ReplayJob:
    metadata = {"name": "february", "namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
    copy = {"source": {"topic": "departures"}, "target": {"topic": "again"}}
    return parse(
        {
            "kind": "ReplayJob",
            "metadata": {**metadata, "annotations": annotations or {}},
            "spec": {"clusterRef": {"name": "demo"}, **(copy if spec is None else spec)},
            "status": status,
        }
    )


def ready(reason: str, message: str) -> dict[str, Any]:
    told = {"type": "Ready", "status": "False", "reason": reason, "message": message}
    return {"conditions": [{**told, "lastTransitionTime": "2026-01-01T00:00:00Z"}]}


def moved(percent: int, **more: Any) -> dict[str, Any]:
    measured = {"offsetsDone": 9, "percent": percent, "records": 1200, "bytes": 1, "recordsPerSecond": 400}
    return {"progress": measured | more}


def watch(monkeypatch: pytest.MonkeyPatch, *looks: ReplayJob) -> int:
    """Follow a replay that is found like this, one look after the other."""
    found: Iterator[ReplayJob] = iter(looks)

    @asynccontextmanager
    async def kubernetes(_: str | None) -> AsyncIterator[None]:
        yield

    async def one(*_: object) -> ReplayJob:
        return next(found)

    monkeypatch.setattr("sluice.cli.kubernetes.open_kubernetes", kubernetes)
    monkeypatch.setattr(replay_watch, "get_resource", one)
    monkeypatch.setattr(replay_watch, "_POLL_SECONDS", 0)
    return replay_watch.run_watch("february", "n", None)


def test_a_completed_replay_says_how_much_and_how_long() -> None:
    ended = job(
        phase="Completed",
        startTime="2026-11-01T10:00:00Z",
        completionTime="2026-11-01T10:00:07Z",
        progress={"offsetsDone": 9, "percent": 100, "records": 24951, "bytes": 1000000, "recordsPerSecond": 0},
    )
    assert describe_ending(ended) == "february: Completed, 24,951 records, 1,000,000 bytes in 7s"
    assert has_succeeded(ended)


def test_a_completed_replay_that_came_to_less_says_what_its_condition_says() -> None:
    told = "0 records were copied to again, each once; the range contains no records"
    ended = job(phase="Completed", **moved(100, records=0), **ready("Completed", told))
    assert told in describe_ending(ended)


@pytest.mark.parametrize(
    ("phase", "more", "expected"),
    [
        ("Running", {"secondsLeft": 9}, "1,200 records, 400/s, 9s left"),
        ("Running", {}, "1,200 records, 400/s"),
        ("Running", {"holding": "group billing is behind"}, "1,200 records, waiting: group billing is behind"),
        ("Suspended", {}, "1,200 records, suspended"),
    ],
)
def test_numbers_say_how_far_a_replay_is(phase: str, more: dict[str, Any], expected: str) -> None:
    assert describe_progress(job(phase=phase, **moved(40, **more))) == expected


def test_piped_output_has_a_line_for_each_change_of_phase_reason_or_tenth(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    waits = job(phase="Pending", **ready("ClusterNotFound", NO_CLUSTER))
    runs = [job(phase="Running", **moved(percent)) for percent in (11, 12, 19, 20)]
    assert watch(monkeypatch, waits, waits, *runs, job(phase="Completed", **moved(100))) == 0
    printed = capsys.readouterr()
    lines = printed.err.splitlines()
    assert lines[0] == f"february: Pending, ClusterNotFound: {NO_CLUSTER}"
    assert [line.split(",")[1] for line in lines[1:]] == [" 11%", " 20%"]
    assert printed.out == "february: Completed, 1,200 records, 1 byte\n"


def test_failing_workers_get_a_line_with_the_cause(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    fails = job(phase="Running", **moved(11), **ready("WorkersFailing", "out of memory"))
    watch(monkeypatch, job(phase="Running", **moved(11)), fails, job(phase="Cancelled"))
    assert "february: Running, 11%: out of memory" in capsys.readouterr().err


def test_a_long_message_of_the_end_is_not_printed_twice(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert watch(monkeypatch, job(phase="Refused", **ready("Refused", "the target is compacted"))) == 1
    assert "".join(capsys.readouterr()).count("the target is compacted") == 1


def test_a_suspended_replay_says_what_it_waits_for() -> None:
    rests = job(phase="Suspended", **moved(40), **ready("Suspended", "it waits for kubectl sluice replay resume it"))
    assert describe_progress(rests) == "1,200 records, suspended: it waits for kubectl sluice replay resume it"


def test_a_narrow_terminal_shows_each_whole_message_once(monkeypatch: pytest.MonkeyPatch) -> None:
    messages = (NO_CLUSTER, NO_CLUSTER, "another message")
    waits = [job(phase="Pending", **ready("ClusterNotFound", message)) for message in messages]
    with open_terminal(columns=40) as screen:
        watch(monkeypatch, *waits, job(phase="Cancelled"))
    assert screen.getvalue().count(f"ClusterNotFound: {NO_CLUSTER}") == 1
    assert "ClusterNotFound: another message" in screen.getvalue()


def test_a_terminal_gets_a_bar_instead_of_a_line_for_each_tenth(monkeypatch: pytest.MonkeyPatch) -> None:
    runs = [job(phase="Running", **moved(percent)) for percent in (10, 40)]
    with open_terminal() as screen:
        watch(monkeypatch, *runs, job(phase="Completed", **moved(100)))
    assert screen.getvalue().count("february: Running") == 1
    assert "\r[########............] 40%  0s  1,200 records, 400/s" in screen.getvalue()


def test_a_refused_replay_says_why_as_people_wrote_it_and_fails(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    words = "ann revoked the replay's credentials: [/b] [red] :bank: " + "and so on, " * 20
    assert watch(monkeypatch, job(phase="Refused", **ready("Refused", words))) == 1
    assert capsys.readouterr().out.splitlines()[-1] == f"february: Refused ({words})"


@pytest.mark.parametrize(("dry_run", "expected"), [(True, True), (False, False)])
def test_only_a_dry_run_is_over_when_it_is_planned(dry_run: bool, expected: bool) -> None:
    assert is_finished_dry_run(job({**REWIND, "dryRun": dry_run}, phase="Planned")) is expected


def test_a_rewind_that_is_to_be_undone_is_followed_until_it_is(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    asked = {ControlAct.UNDO.annotation: "now"}
    heeded = {"control": {"wanted": "Undo", "handled": [token_digest(ControlAct.UNDO, "now")]}}
    looks = [
        job(REWIND, asked, phase="Completed", **ready("Completed", "the positions were moved")),
        job(REWIND, asked, phase="Completed", **heeded, **ready("GroupActive", "it waits")),
        job(REWIND, asked, phase="Undone", **heeded, **ready("Undone", "they are back")),
    ]
    assert watch(monkeypatch, *looks) == 0
    assert capsys.readouterr().out.splitlines()[-1] == "february: Undone (they are back)"


def test_a_rewind_that_could_not_be_undone_fails() -> None:
    handled = {"control": {"wanted": "Run", "handled": [token_digest(ControlAct.UNDO, "now")]}}
    stays = job(REWIND, {ControlAct.UNDO.annotation: "now"}, phase="Completed", **handled)
    assert is_replay_over(stays)
    assert not has_succeeded(stays)


def test_a_rewind_that_was_undone_before_it_was_applied_again_fails() -> None:
    assert not has_succeeded(job(REWIND, phase="Undone"))


def test_how_a_rewind_ended_is_what_its_condition_says() -> None:
    assert describe_ending(job(REWIND, phase="Completed", **ready("Completed", "m"))) == "february: Completed (m)"


def test_a_reason_that_repeats_the_phase_is_left_out(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    waits = job(phase="AwaitingApproval", **ready("AwaitingApproval", "it needs 1 approval"))
    watch(monkeypatch, waits, job(phase="Cancelled"))
    assert capsys.readouterr().err == "february: AwaitingApproval, it needs 1 approval\n"
    print_plan(job(phase="Refused", **ready("Refused", "the target is compacted")))
    assert capsys.readouterr().out == "february has no plan and is Refused: the target is compacted\n"


def unevaluated(source: dict[str, Any], select: dict[str, Any], **plan: Any) -> ReplayJob:
    """A cancelled replay that has left out ten records, of which it couldn't evaluate six."""
    value = {"cel": "value.carrier == 'UA'", "onError": "Exclude"}
    spec = {
        "source": {"topic": "departures", **source},
        "target": {"topic": "again"},
        "select": {"value": value, **select},
    }
    ranges = [{"partition": n, "start": 10 + n, "end": 50 + n, "shard": 0} for n in (0, 1)]
    plan |= {"hash": "h", "plannedAt": "2026-11-24T00:00:00Z", "sourceTopicId": "s", "targetTopicId": "t"}
    problem = {"cause": "NotJSON", "records": 6, "partition": 1, "offset": 17, "reason": "it isn't JSON"}
    progress = moved(40, filtered=10, unevaluated=6, expressionProblems=[problem])
    return job(spec, phase="Cancelled", plan={**plan, "offsets": 80, "partitions": ranges}, **progress)


def test_records_that_were_not_evaluated_come_with_the_command_that_lists_them(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    select = {"key": {"prefix": ["-a"]}, "headers": [{"name": "app", "exact": ["web"]}]}
    times = {"fromTime": "2026-11-23T15:00:00Z", "toTime": "2026-11-23T19:00:00Z"}
    watch(monkeypatch, unevaluated({"range": {"from": {"ago": "9h"}, "to": {"ago": "5h"}}}, select, **times))
    count, cause, _, command, ending = capsys.readouterr().out.splitlines()
    assert count == "the expression can't be evaluated for 6 records:"
    assert cause == "  6 aren't JSON (NotJSON), such as offset 17 of partition 1: it isn't JSON"
    assert shlex.split(command) == shlex.split(
        "kubectl sluice topic search departures --cluster demo --from 2026-11-23T15:00:00Z --to 2026-11-23T19:00:00Z"
        """ --key-prefix=-a --header app=web --where "value.carrier == 'UA'" --unevaluated All -n n"""
    )
    assert "4 not selected, 6 not evaluated" in ending


def test_the_command_says_where_it_differs_from_the_replay() -> None:
    source = {"range": {"from": {"snapshot": "before"}}, "archive": {"name": "main"}}
    *_, command, more, less = describe_unevaluated(
        unevaluated(source, {"headers": [{"name": "a", "absent": True}]}), None
    )
    assert "--cluster demo --from offset:10 --to offset:51 --where" in command
    assert "may list more" in more
    assert "only records that are still in Kafka" in less
