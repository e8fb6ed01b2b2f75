"""Whether what ``sluice replay`` asks for would come to something follows from the object alone."""

from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import pytest
from typer.testing import CliRunner

from sluice.api.objects import parse
from sluice.cli.main import app
from sluice.cli.plan_review import make_reason_unique
from sluice.cli.replay.control import explain_needless_act, explain_refused_approval
from sluice.cli.replay.create import replay_manifest
from sluice.plan.replay.suspend_resume_cancel import ControlAct
from tests.unit.cli.replay.flags import REQUEST, REWIND


def job(phase: str | None, *, dry_run: bool = False, **metadata: Any) -> Any:
    made = replay_manifest(replace(REQUEST, dry_run=dry_run))
    meta = {"namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z", **metadata}
    status = {"phase": phase} if phase else {}
    return parse({**made, "metadata": {**made["metadata"], **meta}, "status": status})


@pytest.mark.parametrize(
    ("found", "sentence"),
    [
        (job("Running"), None),
        (job("Suspended"), None),
        (job(None), None),
        (job("Completed"), "february has already finished (its phase is Completed), so there is nothing to cancel"),
        (job("Cancelled"), "february has already finished (its phase is Cancelled), so there is nothing to cancel"),
        (job("Planned", dry_run=True), "february is a dry run, which changes nothing, so there is nothing to cancel"),
        (
            job("Running", deletionTimestamp="2026-01-01T00:00:00Z"),
            "february is being deleted, so there is nothing to cancel",
        ),
    ],
)
def test_an_act_that_would_come_to_nothing_is_not_asked_for(found: Any, sentence: str | None) -> None:
    assert explain_needless_act(ControlAct.CANCEL, found) == sentence


def test_a_paused_replay_is_not_resumed_but_unpaused_and_can_be_stopped() -> None:
    paused = job("Suspended", annotations={"sluice.dev/paused": "true"})
    assert "annotate replayjob.sluice.dev february --namespace n sluice.dev/paused-" in str(
        explain_needless_act(ControlAct.RESUME, paused)
    )
    assert [
        explain_needless_act(act, paused) for act in (ControlAct.SUSPEND, ControlAct.CANCEL, ControlAct.REVOKE)
    ] == [None] * 3


def rewound(phase: str | None) -> Any:
    meta = {"name": "back", "namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
    return parse({**replay_manifest(REWIND), "metadata": meta, "status": {"phase": phase} if phase else {}})


@pytest.mark.parametrize(
    ("found", "sentence"),
    [
        (rewound("Completed"), None),
        (rewound("AlreadyCompleted"), None),
        (rewound("Undone"), "back was already undone, and a Rewind can be undone only once"),
        (rewound(None), "back hasn't completed (its phase is Pending), so there is nothing to undo"),
        (job("Completed"), "february copies records, and a copy can't be undone. Only a Rewind can be undone"),
    ],
)
def test_only_a_completed_rewind_can_be_undone(found: Any, sentence: str | None) -> None:
    assert explain_needless_act(ControlAct.UNDO, found) == sentence


def test_there_is_nothing_to_revoke_of_a_rewind() -> None:
    asked = {**replay_manifest(REWIND), "status": {"phase": "Pending"}}
    asked["metadata"] |= {"namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
    assert "kubectl sluice replay cancel february" in str(explain_needless_act(ControlAct.REVOKE, parse(asked)))
    assert explain_needless_act(ControlAct.REVOKE, job("Running")) is None


@pytest.mark.parametrize("reason", ["", "  "])
def test_who_revokes_says_why(reason: str) -> None:
    command = ["replay", "revoke", "february", "--reason", reason]
    result = CliRunner().invoke(app, command, env={"KUBECONFIG": "/nowhere"})
    assert result.exit_code == 1
    assert "why february was revoked" in result.stderr


PLANNED = {"hash": "abc", "plannedAt": "2026-01-01T00:00:00Z", "sourceTopicId": "s", "targetTopicId": "t", "offsets": 1}


@pytest.mark.parametrize(
    ("phase", "plan", "why"),
    [
        ("AwaitingApproval", None, None),
        ("AwaitingApproval", "abc", None),
        ("Suspended", "abc", None),
        ("AwaitingApproval", "abd", "you specified plan abd, but the plan of february is abc"),
        ("Running", None, "has already started"),
        ("Cancelled", None, "has already finished (its phase is Cancelled)"),
    ],
)
def test_only_a_plan_that_waits_can_be_approved_and_only_the_one_that_is_meant(
    phase: str, plan: str | None, why: str | None
) -> None:
    made = job(phase)
    found = explain_refused_approval(
        replace(made, status=made.status.model_validate({"phase": phase, "plan": PLANNED})), plan
    )
    assert found is None if why is None else why in (found or "")


def test_what_has_no_plan_yet_cannot_be_approved() -> None:
    assert "has no plan yet" in (explain_refused_approval(job(None), None) or "")
    assert "is a dry run" in (explain_refused_approval(job("Planned", dry_run=True), None) or "")


@pytest.mark.parametrize(
    ("before", "text"),
    [(None, "it burns"), ("other", "it burns"), ("it burns", "it burns (again, 2026-11-24T12:00:00Z)")],
)
def test_a_glass_can_be_broken_twice_for_the_same_reason(before: str | None, text: str) -> None:
    assert make_reason_unique("it burns", before, datetime(2026, 11, 24, 12, tzinfo=UTC)) == text
