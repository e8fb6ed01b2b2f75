"""Replays that may have to remember more keys than a worker can: their plans say so, and what to do."""

from dataclasses import replace
from typing import Any

import pytest

from sluice.plan.replay.planning.deduplication_memory_limit import warn_of_many_keys
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.plan_input import SourcePartition
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import texts_of, warnings_of
from tests.unit.plan.replay.planning.plan_inputs import NOW, make_input, spec

MANY = SourcePartition(earliest=0, stable=1_500_000, latest=1_500_000)
THERE = dict.fromkeys(range(2), 1_500_000)
BY_ID = {"by": "Header", "header": "id"}


@pytest.mark.parametrize(
    ("asked", "most"),
    [
        ({}, None),
        ({"select": {"latestPerKey": True}}, "3,000,000"),
        ({"select": {"latestPerKey": True}, "parallelism": 2}, None),
        ({"ordering": "SkipSuperseded"}, "3,000,000"),
        ({"skipPresent": BY_ID}, "3,000,000"),
        ({"skipPresent": {"by": "Provenance"}}, None),
        ({"select": {"latestPerKey": True}, "ordering": "SkipSuperseded", "parallelism": 2}, "3,000,000"),
    ],
)
def test_a_plan_says_if_a_worker_may_have_more_keys_than_it_can_remember(asked: dict[str, Any], most: str) -> None:
    plan = plan_replay(spec(**asked), [replace(make_input(MANY, MANY), scanned_offsets=THERE)], NOW).plan
    assert plan is not None
    said = texts_of(plan, WarningCode.TOO_MANY_KEYS)
    assert len(said) == (most is not None)
    assert all(f"{most} records" in warning and "spec.parallelism" in warning for warning in said)


def test_keys_of_several_topics_count_together() -> None:
    topics = {
        "source": {"topics": [{"topic": "a"}, {"topic": "b"}]},
        "target": {"topics": [{"source": "a", "topic": "c"}, {"source": "b", "topic": "d"}]},
    }
    seen = [make_input(MANY), make_input(MANY)]
    seen = [replace(one, source=replace(one.source, name=name)) for one, name in zip(seen, "ab", strict=True)]
    plan = plan_replay(spec(**topics, select={"latestPerKey": True}), seen, NOW).plan
    assert plan is not None
    assert warn_of_many_keys(3_000_000) in warnings_of(plan)
