"""The keys benchmark counts what went wrong, and has no figure for what it didn't measure."""

from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from bench.keys.results import Named, Results, judge

ENDED = {"event": "ended"}


def closed(sent: int, *unacknowledged: int) -> dict[str, Any]:
    counts = {"read": 0, "connections": 0, "disconnects": 0}
    return {"event": "closed", "sent": [0, sent], "unacknowledged": unacknowledged, **counts}


def test_only_an_acknowledged_record_can_be_lost() -> None:
    load = judge({"pod": [closed(4, 3), ENDED]}, {}, Counter(["pod 0", "pod 0", "pod 2", "other 1"]))
    assert (load.acknowledged, load.lost, load.doubled) == (3, 1, 1)


def test_a_log_without_its_end_is_an_error() -> None:
    assert judge({"pod": [closed(0)]}, {}, Counter()).errors == {"pod: its log is incomplete": 1}


@pytest.mark.parametrize(
    ("named", "refused_at", "excused"),
    [
        ({"a": Named(1, 60)}, 61, True),
        ({"a": Named(1, 60)}, 59, False),
        ({"a": Named(62, 60)}, 63, False),
        ({}, 61, False),
    ],
)
def test_a_refusal_is_an_error_unless_the_client_was_named_and_its_overlap_is_over(
    named: dict[str, Named], refused_at: float, excused: bool
) -> None:
    error = {"event": "error", "at": refused_at, "login": "a", "text": "refused"}
    load = judge({"pod": [error, ENDED]}, {"pod": named}, Counter())
    assert (load.cut_off, len(load.errors)) == ((1, 0) if excused else (0, 1))


def test_parts_of_two_runs_add_up_and_a_refusal_needs_its_control(tmp_path: Path) -> None:
    file = tmp_path / "keys.json"
    first, second = Results(file), Results(file)
    first.add("quorum", {"seconds": 90, "broker_restarts": {"a": 1, "b": 2}})
    answers = {"a tenant": {"admission": 3, "control refused": 1}, "a revoked user": {"allowed": 1, "_SSL": 2}}
    second.add("attempts", {"answers": answers, "revocations": [{"refused_s": 1.5, "requested_s": 1.0}]})
    assert second.figures() == {
        "restarts_per_quorum_ca_rotation": 2,
        "revoke_s": 1.5,
        "revoke_after_request_s": 0.5,
        "attempts_refused": 5,
        "attempts_allowed": 1,
        "controls_refused": 1,
    }
