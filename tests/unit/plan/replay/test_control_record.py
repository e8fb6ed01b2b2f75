"""Who steered a replay: what admission recorded, and what is left to say where it didn't."""

import json
from typing import Any

import pytest

from sluice.api.replay_pace import Pace
from sluice.plan.replay.suspend_resume_cancel import (
    REMEMBERED,
    STEERED_BY,
    ControlAct,
    RecordedAct,
    describe_revocation,
    find_control_entry,
    pace_digest,
    read_control_record,
    token_digest,
    update_control_record,
)

LEAKED = {"sluice.dev/revoke": "its key\n has leaked"}
REVOKED = token_digest(ControlAct.REVOKE, LEAKED["sluice.dev/revoke"])


def body(annotations: dict[str, str], *handled: str) -> dict[str, Any]:
    """A ReplayJob; ``handled`` are the tokens that were acted on."""
    return {"metadata": {"annotations": annotations}, "status": {"control": {"handled": list(handled)}}}


def after(old: dict[str, Any] | None, user: str, **asked: str) -> dict[str, str]:
    """The annotations when ``user`` has asked for something."""
    before = old["metadata"]["annotations"] if old else {}
    changed = {**before, **{f"sluice.dev/{act}": token for act, token in asked.items()}}
    return {**changed, STEERED_BY: str(update_control_record(body(changed), old, user, "noon"))}


@pytest.mark.parametrize("act", list(ControlAct))
def test_the_one_who_writes_a_token_is_recorded(act: ControlAct) -> None:
    for old in (None, body({})):
        found = after(old, "bob", **{act: "one"})
        assert [(one.act, one.user, one.at) for one in read_control_record(found)] == [
            (token_digest(act, "one"), "bob", "noon")
        ]


def test_each_is_known_by_their_own_token() -> None:
    found = after(body(after(None, "ann", suspend="one")), "bob", suspend="two")
    users = [
        find_control_entry(found, token_digest(ControlAct.SUSPEND, token)).user for token in ("one", "two", "three")
    ]
    assert users == ["ann", "bob", ""]


def test_a_tool_that_puts_back_what_was_acted_on_has_not_asked_for_it() -> None:
    before = after(None, "ann", suspend="one")
    gone = body({STEERED_BY: before[STEERED_BY]}, token_digest(ControlAct.SUSPEND, "one"))
    assert after(gone, "gitops", suspend="one") == before


def test_whoever_changes_something_else_or_forges_the_record_changes_nothing() -> None:
    before = {**LEAKED, STEERED_BY: after(None, "bob", revoke=LEAKED["sluice.dev/revoke"])[STEERED_BY]}
    changes: list[dict[str, str]] = [before, {}, {STEERED_BY: "forged"}, {**before, "sluice.dev/revoke": ""}]
    for changed in changes:
        assert update_control_record(body(changed), body(before), "eve", "later") == before[STEERED_BY]
    assert update_control_record(body({STEERED_BY: "forged"}), None, "eve", "later") is None


def paced(pace: dict[str, Any] | None, annotations: dict[str, str] | None = None) -> dict[str, Any]:
    """A ReplayJob of this pace."""
    return {**body(annotations or {}), "spec": {"pace": pace}}


def test_who_changes_the_pace_is_known_until_somebody_does_whom_nobody_saw() -> None:
    slow, slower = {"recordsPerSecond": 5}, {"recordsPerSecond": 1}
    assert update_control_record(paced(slow), None, "ann", "noon") is None  # it is made with it
    found: dict[str, str] = {}
    for user, before, after in (("ann", slow, slower), ("bob", slower, None), ("cem", None, slower)):
        found = {STEERED_BY: str(update_control_record(paced(after, found), paced(before, found), user, "noon"))}
        assert find_control_entry(found, pace_digest(Pace.model_validate(after) if after else None)).user == user
    assert find_control_entry(found, pace_digest(None)).user == ""
    assert (
        update_control_record(paced({**slower, "bytesPerSecond": None}, found), paced(slower, found), "eve", "x")
        == found[STEERED_BY]
    )


def test_the_latest_are_kept() -> None:
    found: dict[str, str] = {}
    for number in range(REMEMBERED + 5):
        found = after(body(found), "ann", suspend=str(number))
    assert len(read_control_record(found)) == REMEMBERED
    assert find_control_entry(found, token_digest(ControlAct.SUSPEND, str(REMEMBERED + 4))).user == "ann"


def test_who_revoked_first_counts() -> None:
    found = after(None, "bob", revoke="its key\n has leaked")
    assert json.loads(found[STEERED_BY])[0]["reason"] == "its key has leaked"
    assert describe_revocation(found) == "by bob: its key has leaked"
    assert describe_revocation(after(body(found), "eve", revoke="me, too")) == "by bob: its key has leaked"


def test_without_admission_the_reason_is_known_and_by_whom_is_not() -> None:
    assert find_control_entry(LEAKED, REVOKED) == RecordedAct(act=REVOKED, reason="its key has leaked")
    assert describe_revocation(LEAKED) == "by an unknown user: its key has leaked"
    assert describe_revocation({}) == "by an unknown user: no reason was recorded"


def test_a_reason_that_is_too_long_is_cut_rather_than_not_heeded() -> None:
    (found,) = read_control_record(after(None, "bob", revoke="x" * 5000))
    assert len(found.reason) == 1000
