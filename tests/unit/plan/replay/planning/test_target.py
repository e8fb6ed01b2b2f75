"""Which partitions of its target a replay writes to: what is refused, whose plan it is, what workers are told."""

from typing import Any

import pytest
from pydantic import ValidationError

from sluice.api.replay import ReplayJobSpec
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.target import warn_of_distribution_by_key
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, warnings_of
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, spec

BY_KEY = {"partitioning": "ByKey"}


def to(**target: Any) -> ReplayJobSpec:
    return spec(target={"topic": "target", **target})


def explicit(*pairs: tuple[int, int]) -> ReplayJobSpec:
    return to(partitioning="Explicit", partitions=[{"source": source, "target": target} for source, target in pairs])


def test_each_way_is_another_replay_with_another_plan() -> None:
    specs = [to(), to(**BY_KEY), to(partitioning="Explicit", partition=0), explicit((0, 0), (1, 1)), explicit((0, 0))]
    assert len({ledger_key("ns", "job", one) for one in specs}) == len(specs)
    plans = [plan_replay(one, [make_input(KEPT)], NOW).plan for one in specs]
    assert len({plan.hash for plan in plans if plan}) == len(specs)
    assert ledger_key("ns", "job", to(partitioning="Preserve")) == ledger_key("ns", "job", spec())
    assert ledger_key("ns", "job", explicit((0, 1), (1, 0))) == ledger_key("ns", "job", explicit((1, 0), (0, 1)))


def test_keys_choose_among_the_partitions_that_the_target_had_at_planning() -> None:
    three, seven = (
        plan_replay(to(**BY_KEY), [make_input(KEPT, target_partitions=count)], NOW).plan for count in (3, 7)
    )
    assert three is not None
    assert seven is not None
    assert (three.target_partitions, seven.target_partitions) == (3, 7)
    assert three.hash != seven.hash
    assert warnings_of(three) == [warn_of_distribution_by_key("target", 3)]


@pytest.mark.parametrize("target", [to(**BY_KEY), to(partitioning="Explicit", partition=0), explicit((0, 1), (1, 0))])
def test_a_target_of_another_size_is_fine_where_partitions_need_not_stay(target: ReplayJobSpec) -> None:
    assert plan_replay(target, [make_input(KEPT, KEPT, target_partitions=2)], NOW).refusal is None
    assert "needs at least 3 partitions (it has 1)" in (
        plan_replay(to(), [make_input(KEPT, KEPT, KEPT, target_partitions=1)], NOW).refusal or ""
    )


def test_a_partition_that_goes_nowhere_or_too_far_is_refused() -> None:
    nowhere = plan_replay(explicit((0, 0)), [make_input(KEPT, KEPT, KEPT)], NOW).refusal
    assert nowhere is not None
    assert "has no entry for partition 1, 2 of source" in nowhere
    too_far = plan_replay(explicit((0, 5), (1, 0)), [make_input(KEPT, KEPT)], NOW).refusal
    assert too_far is not None
    assert (
        "partition 0 of source would be copied to partition 5 of target, which doesn't exist: increase the target's "
        "partitions from 2 to at least 6"
    ) in too_far


@pytest.mark.parametrize("how", [{}, BY_KEY, {"partitioning": "Explicit", "partition": 0}])
def test_across_clusters_the_target_has_a_partition_for_each_position(how: dict[str, Any]) -> None:
    asked = to(clusterRef={"name": "other"}, **how)
    refusal = plan_replay(asked, [make_input(KEPT, KEPT, KEPT, target_partitions=2)], NOW).refusal
    assert (
        "topic target needs at least 3 partitions (it has 2): add partitions, or first copy to a topic in the target "
        "cluster that has enough partitions, and then copy from there. A replay between clusters saves its progress"
    ) in (refusal or "")
    assert plan_replay(asked, [make_input(KEPT, KEPT, target_partitions=2)], NOW).refusal is None


def test_another_cluster_is_another_plan() -> None:
    specs = [to(), *(to(clusterRef={"name": name}, **how) for name in ("b", "c") for how in ({}, BY_KEY))]
    plans = [plan_replay(one, [make_input(KEPT)], NOW).plan for one in specs]
    assert len({plan.hash for plan in plans if plan}) == 5


def test_several_into_one_is_said() -> None:
    plan = plan_replay(to(partitioning="Explicit", partition=1), [make_input(KEPT, KEPT)], NOW).plan
    assert plan is not None
    assert codes_of(plan) == [WarningCode.PARTITIONS_MERGED]


@pytest.mark.parametrize(
    "target",
    [
        {"partition": 1},
        {"partitioning": "ByKey", "partitions": [{"source": 0, "target": 0}]},
        {"partitioning": "Explicit"},
        {"partitioning": "Explicit", "partition": 1, "partitions": [{"source": 0, "target": 0}]},
    ],
)
def test_partitions_are_said_where_they_are_explicit_and_only_there(target: dict[str, Any]) -> None:
    with pytest.raises(ValidationError, match=r"target\.partitioning Explicit needs either target\.partition"):
        to(**target)


@pytest.mark.parametrize("looking", [{"ordering": "SkipSuperseded"}, {"skip_present": {"by": "Provenance"}}])
def test_what_looks_at_the_partition_of_the_same_number_is_refused_where_records_go_to_others(
    looking: dict[str, Any],
) -> None:
    with pytest.raises(ValidationError, match=r"can't be used with this target\.partitioning"):
        spec(target={"topic": "target", **BY_KEY}, **looking)
    spec(target={"topic": "target"}, **looking)
