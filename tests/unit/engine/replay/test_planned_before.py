"""A plan that was made by an earlier release, and begins with this one, perhaps hours later: its range stands."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from tests.unit.engine.replay.planning.test_continuation import ranges, stopped
from tests.unit.engine.replay.replay_stage import stage

SAID = {"format": "JSONSchema", "definition": '{"type": "object"}'}


def more_than(amount: int) -> dict[str, Any]:
    return {"select": {"value": {"cel": f"value.amount > {amount}"}}}


@pytest.mark.parametrize("waited", [timedelta(minutes=1), timedelta(hours=5)])
async def test_what_it_copies_again_was_accepted_when_it_was_planned(
    monkeypatch: pytest.MonkeyPatch, waited: timedelta
) -> None:
    here = stage(monkeypatch)
    here.topic(schema=SAID)
    await stopped(here, 50, 50, 50, **more_than(100))
    # The first release planned each spec by itself, and stored nothing to compare specs by.
    known = dict(here.traces.texts)
    here.traces.texts.clear()
    here.apply(uid="1", **more_than(5))
    await here.reconcile()
    here.traces.texts.update(known)
    for entries in here.traces.entries.values():
        for state, entry in entries.items():
            entries[state] = replace(entry, likeness=None, lasting=None, consents=None)
    here.restart()
    here.now += waited
    await here.reconcile()
    assert here.status["phase"] == "Running", here.status["conditions"]
    assert ranges(here) == [(0, 100), (0, 100), (0, 100)]
