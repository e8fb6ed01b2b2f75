"""Several topics in one replay: one plan, in which each is judged as if it were the only one."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pytest
from pydantic import ValidationError

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.deleted_start import warn_of_incomplete_copy
from sluice.plan.replay.planning.frozen_plan import plan_replay, topic_plans, with_schemas_of
from sluice.plan.replay.planning.plan_input import PlanInput, SourcePartition
from sluice.plan.replay.planning.residency import RegionBoundary
from sluice.plan.replay.planning.target import position_topics
from sluice.plan.warnings.start_warnings import warn_of_deleted_start
from sluice.schema.schema import Schema, Schemas
from tests.support.plan_warnings import warnings_of
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, spec, topic

PAIRS = [{"source": "orders", "topic": "orders-copy"}, {"source": "payments", "topic": "payments-copy"}]


def several(
    *topics: Mapping[str, Any], range_: Mapping[str, Any] | None = None, target: Any = PAIRS, **values: Any
) -> ReplayJobSpec:
    read = topics or ({"topic": "payments"}, {"topic": "orders"})
    return spec(source={"topics": list(read), "range": range_ or {}}, target={"topics": target}, **values)


def seen(name: str, *partitions: SourcePartition, **config: str) -> PlanInput:
    found = make_input(*partitions, **config)
    count = len(partitions)
    return replace(found, source=topic(name, count), target=topic(f"{name}-copy", count))


def test_the_plan_counts_each_topic_and_shares_all_partitions_out_by_size() -> None:
    small, large = (
        SourcePartition(earliest=0, stable=10, latest=10),
        SourcePartition(earliest=0, stable=100, latest=100),
    )
    plan = plan_replay(several(parallelism=2), [seen("orders", large, small), seen("payments", small, small)], NOW).plan
    assert plan is not None
    assert plan.topics is not None
    assert [(t.source, t.target, t.offsets) for t in plan.topics] == [
        ("orders", "orders-copy", 110),
        ("payments", "payments-copy", 20),
    ]
    assert plan.offsets == 130
    shards = {p.place: p.shard for p in plan.partitions}
    assert shards == {("orders", 0): 0, ("orders", 1): 1, ("payments", 0): 1, ("payments", 1): 1}


def test_a_topic_may_have_a_range_of_its_own() -> None:
    asked = several(
        {"topic": "orders", "from": {"offset": 200}, "partitions": [0]},
        {"topic": "payments", "to": {"time": "2013-02-01T00:00:00Z"}},
        range_={"to": {"offset": 400}},
    )
    plan = plan_replay(asked, [seen("orders", KEPT), seen("payments", KEPT)], NOW).plan
    assert plan is not None
    assert [(p.place, p.start, p.end) for p in plan.partitions] == [
        (("orders", 0), 200, 400),
        (("payments", 0), 100, 900),
    ]
    # Only one of them is judged by time, so that it is said of partitions and not of all.
    assert plan.to_time is None
    assert [p.to_time is None for p in plan.partitions] == [True, False]


def test_what_is_refused_or_to_be_known_of_one_topic_is_so_of_the_replay() -> None:
    fine, live = seen("orders", KEPT), replace(seen("payments", KEPT), target_writers=("producer 7",))
    assert "topic payments-copy is being written to" in (plan_replay(several(), [fine, live], NOW).refusal or "")
    leaving = replace(fine, boundary=RegionBoundary(("eu",), "it would leave"))
    assert plan_replay(several(), [leaving, seen("payments", KEPT)], NOW).refusal == "it would leave"
    behind = several(range_={"from": {"offset": 5}})
    plan = plan_replay(behind, [fine, seen("payments", replace(KEPT, earliest=0))], NOW).plan
    assert plan is not None
    deleted = warn_of_incomplete_copy(warn_of_deleted_start(5, "partition 0").text, "offset 100")
    assert warnings_of(plan) == [deleted.about_topic("orders")]


def test_by_a_later_schema_of_one_topic_it_is_another_plan_and_by_the_same_ones_it_stays() -> None:
    def planned(*definitions: str) -> ReplayPlan:
        schemas = [Schemas(Schema(format="JSONSchema", definition=one)) for one in definitions]
        looks = [replace(seen(n, KEPT), schemas=s) for n, s in zip(("orders", "payments"), schemas, strict=True)]
        plan = plan_replay(asked, looks, NOW).plan
        assert plan is not None
        return plan

    asked = several(validation={})
    before, later = planned("{}", "{}"), planned("{}", "true")
    assert with_schemas_of(asked, before, planned("{}", "{}")) is before
    found = with_schemas_of(asked, before, later)
    assert (found.hash, found.topics, found.partitions) == (later.hash, later.topics, before.partitions)


def test_a_list_of_one_topic_is_that_topic() -> None:
    one = several({"topic": "source"}, target=[{"source": "source", "topic": "target"}])
    assert ledger_key("ns", "job", one) == ledger_key("ns", "job", spec())
    assert plan_replay(one, [make_input(KEPT)], NOW) == plan_replay(spec(), [make_input(KEPT)], NOW)


def test_the_ledger_knows_it_by_its_topics_in_whatever_order() -> None:
    key = ledger_key("ns", "job", several())
    assert key == ledger_key("ns", "job", several({"topic": "orders"}, {"topic": "payments"}, target=PAIRS[::-1]))
    assert key != ledger_key("ns", "job", several({"topic": "orders"}, {"topic": "payments", "partitions": [0]}))
    other = [PAIRS[0], {"source": "payments", "topic": "elsewhere"}]
    assert key != ledger_key("ns", "job", several(target=other))


def test_positions_are_committed_under_the_names_that_their_cluster_has() -> None:
    assert position_topics(spec()) == {"": "source"}
    assert position_topics(several()) == {"orders": "orders", "payments": "payments"}
    across = spec(
        source={"topics": [{"topic": "orders"}, {"topic": "payments"}]},
        target={"topics": PAIRS, "clusterRef": {"name": "other"}},
    )
    assert position_topics(across) == {"orders": "orders-copy", "payments": "payments-copy"}


def test_each_target_has_its_own_number_of_partitions_to_choose_among() -> None:
    by_key = spec(
        source={"topics": [{"topic": "orders"}, {"topic": "payments"}]},
        target={"topics": PAIRS, "partitioning": "ByKey"},
    )
    wide = replace(seen("payments", KEPT), target=topic("payments-copy", 7))
    plan = plan_replay(by_key, [seen("orders", KEPT), wide], NOW).plan
    assert plan is not None
    assert [one.target_partitions for one in topic_plans(by_key, plan)] == [1, 7]


@pytest.mark.parametrize(
    ("source", "target", "problem"),
    [
        ({"topics": [{"topic": "a"}]}, {"topic": "b"}, "needs an entry in target.topics"),
        ({"topics": [{"topic": "a"}]}, {"topics": [{"source": "b", "topic": "c"}]}, "needs an entry in target.topics"),
        ({"topic": "a", "topics": [{"topic": "a"}]}, {"topic": "b"}, "source needs exactly one"),
        ({}, {"topic": "b"}, "source needs exactly one"),
        ({"topic": "a"}, {}, "target needs exactly one"),
        (
            {"topics": [{"topic": "a"}, {"topic": "b"}]},
            {"topics": [{"source": "a", "topic": "c"}, {"source": "b", "topic": "c"}]},
            "can't go to one target",
        ),
        (
            {"topics": [{"topic": "a"}], "range": {"overrides": [{"partition": 0, "from": {"offset": 1}}]}},
            {"topics": [{"source": "a", "topic": "c"}]},
            "overrides can't be used with source.topics",
        ),
    ],
)
def test_topics_that_dont_fit_together_are_refused(source: Any, target: Any, problem: str) -> None:
    with pytest.raises(ValidationError, match=problem):
        spec(source=source, target=target)
