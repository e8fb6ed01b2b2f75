"""Plans that Kubernetes can't store are refused in words."""

import bisect
from datetime import UTC, datetime

from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.plan.replay.planning.frozen_plan import explain_large_plan
from sluice.plan.warnings.stored_warnings import with_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode


def plan(partitions: int) -> ReplayPlan:
    """Of one topic after billions of records."""
    ranges = [PartitionRange(partition=n, start=10**9, end=2 * 10**9, shard=n % 100) for n in range(partitions)]
    return ReplayPlan(
        hash="h",
        planned_at=datetime(2026, 11, 24, tzinfo=UTC),
        source_topic_id="s",
        target_topic_id="t",
        offsets=partitions * 10**9,
        partitions=ranges,
    )


def test_a_topic_may_have_as_many_partitions_as_a_topic_object() -> None:
    assert explain_large_plan(plan(10_000)) is None


def test_the_documented_number_of_partitions_leaves_room_for_a_warning_of_every_kind() -> None:
    warnings = [ReplayWarning(code, f"{code} " * 15) for code in WarningCode]
    assert explain_large_plan(with_warnings(plan(14_000), warnings)) is None


def test_the_codes_of_warnings_count_towards_the_size() -> None:
    assert explain_large_plan(plan(14_000).model_copy(update={"warning_codes": ["StartDeleted"] * 50_000})) is not None


def test_more_than_an_object_can_hold_is_refused_with_a_way_out() -> None:
    why = explain_large_plan(plan(30_000))
    assert why is not None
    assert "30,000 partitions" in why
    assert "among several ReplayJobs" in why


def test_the_smallest_plan_that_is_refused_is_larger_than_the_limit_that_is_named() -> None:
    fitting = plan(10_000)
    room = bisect.bisect(
        range(10**6),
        False,
        key=lambda size: explain_large_plan(fitting.model_copy(update={"hash": "h" * size})) is not None,
    )
    why = explain_large_plan(fitting.model_copy(update={"hash": "h" * room}))
    assert "takes 1,409 KiB, but Kubernetes can store at most 1,408 KiB" in str(why)
