"""``kubectl sluice hold release``: the effect comes first."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from sluice.api.objects import parse
from sluice.cli import hold_list_and_release as hold_command
from sluice.cli.hold_list_and_release import run_release

PRESENT = "topic orders keeps all records until this hold is released"
LOSS = "Within minutes after a topic's last hold ends, Kafka deletes records older than 7 days"
EFFECT = f"{PRESENT}. {LOSS}"
UNHEARD = "no webhook answers"


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[dict[str, str]]:
    """Annotations that were written to a hold that is in place."""
    written: list[dict[str, str]] = []
    metadata: dict[str, Any] = {
        "name": "case",
        "namespace": "legal",
        "uid": "u",
        "creationTimestamp": "2026-01-01T00:00:00Z",
    }
    topic = {"name": "orders", "cleanupPolicy": "delete", "overridden": False}
    ready = {"type": "Ready", "status": "True", "reason": "Enforced", "message": EFFECT, "lastTransitionTime": "x"}
    spec = {"clusterRef": {"name": "main"}, "topics": ["orders"], "reason": "case 4711"}
    body = {
        "kind": "RetentionHold",
        "metadata": metadata,
        "spec": spec,
        "status": {"topics": [topic], "conditions": [ready], "effectOfEnd": LOSS},
    }

    @asynccontextmanager
    async def kubernetes(_: Any) -> AsyncIterator[None]:
        yield

    async def one(*_: Any) -> Any:
        return parse(body)

    async def annotate(_: Any, __: Any, annotations: dict[str, str]) -> None:
        written.append(annotations)
        if annotations["sluice.dev/release"] != UNHEARD:
            record = '{"user":"ann","reason":"closed","at":"2026"}'
            metadata["annotations"] = {"sluice.dev/released-by": record}

    monkeypatch.setattr("sluice.cli.kubernetes.open_kubernetes", kubernetes)
    monkeypatch.setattr(hold_command, "get_resource", one)
    monkeypatch.setattr(hold_command, "annotate_resource", annotate)
    return written


def test_a_release_shows_its_effect_and_does_nothing_until_it_is_confirmed(
    asked: list[dict[str, str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_release("case", "closed", False, "legal", None) == 1
    assert capsys.readouterr().out == f"case: {LOSS}.\nAt present, {PRESENT}.\n"
    assert run_release("case", None, False, "legal", None) == 1
    assert "add --yes --reason TEXT" in capsys.readouterr().err
    assert asked == []
    assert run_release("case", "closed", True, "legal", None) == 0
    assert asked == [{"sluice.dev/release": "closed"}]


def test_a_release_that_no_webhook_recorded_is_not_called_one(
    asked: list[dict[str, str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_release("case", UNHEARD, True, "legal", None) == 1
    assert "isn't released" in capsys.readouterr().err


def test_a_release_needs_a_reason(asked: list[dict[str, str]], capsys: pytest.CaptureFixture[str]) -> None:
    assert run_release("case", " ", True, "legal", None) == 1
    assert "needs a reason" in capsys.readouterr().err
    assert asked == []
