"""The plan of a Redrive: whose it is, what it freezes, and what is refused of each of its targets."""

import json
from dataclasses import replace
from typing import Any

import pytest
from pydantic import ValidationError

from sluice.api.replay import ReplayJobSpec
from sluice.plan.replay.confirmations import hash_confirmations
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import PlanResult, plan_replay
from sluice.plan.replay.planning.plan_input import PlanInput, TargetTopic
from sluice.plan.replay.planning.redrive import describe_targets, origin_topics
from sluice.schema.schema import Schema, Schemas
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, spec, topic

TOPICS = [{"origin": "orders"}, {"origin": "payments", "target": "again"}]


def redrive(
    topics: Any = TOPICS, format_: str = "Connect", ordering: str = "Refuse", validation: Any = None, **said: Any
) -> ReplayJobSpec:
    values = {"mode": "Redrive", "target": None, "provenance": "Headers", "ordering": ordering}
    return spec(**{**values, "redrive": {"format": format_, "topics": topics, **said}, "validation": validation})


def seen(config: dict[str, str] | None = None, writers: tuple[str, ...] = ()) -> PlanInput:
    again, orders = topic("again", 2), topic("orders", 3)
    found = replace(make_input(KEPT), target=again, origins={name: topic(name, 3) for name in ("orders", "payments")})
    return replace(found, others=(TargetTopic(orders, config or {}, writers),))


def test_what_is_sent_where_is_the_replay_and_what_ends_it_is_not() -> None:
    asked = [redrive(), redrive(TOPICS[:1]), redrive(maxReplays=5), redrive(format_="Spring")]
    assert len({ledger_key("ns", "job", one) for one in asked}) == len(asked)
    said = [{"origin": "payments", "target": "again"}, {"origin": "orders", "target": "orders"}]
    assert ledger_key("ns", "job", redrive(said)) == ledger_key("ns", "job", redrive())
    assert ledger_key("ns", "job", redrive(onUnroutable="Skip")) == ledger_key("ns", "job", redrive())
    plans = [plan_replay(one, [seen()], NOW).plan for one in (redrive(), redrive(onUnroutable="Skip"))]
    assert plans[0] is not None
    assert plans[1] is not None
    assert plans[0].hash != plans[1].hash, "who approves has to know"


def test_a_plan_that_keeps_partition_numbers_has_the_hash_that_it_had_in_earlier_releases() -> None:
    plan = plan_replay(redrive(TOPICS[:1]), [seen()], NOW).plan
    assert plan is not None
    assert plan.hash == "b565f1ccd0"


def test_the_plan_freezes_each_target_and_reads_origins_only_for_pointers() -> None:
    plan = plan_replay(redrive(), [seen()], NOW).plan
    assert plan is not None
    assert plan.destinations is not None
    assert plan.target_topic_id == ""
    assert [(to.origin, to.target, to.partitions, to.origin_id) for to in plan.destinations] == [
        ("orders", "orders", 3, None),
        ("payments", "again", 2, None),
    ]
    assert describe_targets(redrive()) == "again, orders"
    assert origin_topics(redrive()) == []
    pointing = plan_replay(redrive(format_="ShareGroup"), [seen()], NOW).plan
    assert pointing is not None
    assert pointing.destinations is not None
    assert [to.origin_id for to in pointing.destinations] == [topic("orders", 3).id, topic("payments", 3).id]
    assert origin_topics(redrive(format_="ShareGroup")) == ["orders", "payments"]


@pytest.mark.parametrize(
    ("config", "writers", "why"),
    [
        ({"cleanup.policy": "compact"}, (), "topic orders is compacted"),
        (None, ("producer 7 in partition 0",), "topic orders is being written to"),
    ],
)
def test_the_order_rule_holds_for_each_target(
    config: dict[str, str] | None, writers: tuple[str, ...], why: str
) -> None:
    refusal = plan_replay(redrive(), [seen(config, writers)], NOW).refusal or ""
    assert why in refusal
    assert "SkipSuperseded" not in refusal, "which it can't say"
    assert plan_replay(redrive(ordering="AcceptReordering"), [seen(config, writers)], NOW).refusal is None


def test_values_are_held_to_the_schema_of_each_target_and_all_of_them_are_frozen() -> None:
    asked, texts, numbers = (
        redrive(validation={}),
        Schema(format="JSONSchema", definition="{}"),
        Schema(format="JSONSchema", definition="true"),
    )

    def planned(**schemas: Schema) -> PlanResult:
        return plan_replay(asked, [replace(seen(), schemas=Schemas(by_target=tuple(sorted(schemas.items()))))], NOW)

    assert "spec.validation needs the schema of topic orders" in (planned(again=texts).refusal or "")
    assert "spec.validation needs the schema of topic again" in (planned(orders=texts).refusal or "")
    wrong = planned(again=texts, orders=replace(texts, definition="{"))
    assert "values can't be validated with the schema of topic orders" in (wrong.refusal or "")
    plans = [planned(again=texts, orders=one).plan for one in (texts, numbers)]
    assert plans[0] is not None
    assert plans[1] is not None
    assert plans[0].schema_hash is not None
    assert plans[0].schema_hash != plans[1].schema_hash
    assert plans[0].hash != plans[1].hash
    long = Schema(format="JSONSchema", definition=json.dumps({"description": "ж" * 99_000}, ensure_ascii=False))
    assert "together too large for one replay" in (planned(again=long, orders=long).refusal or "")


@pytest.mark.parametrize(
    "values",
    [
        {"redrive": None},
        {"target": {"topic": "t"}},
        {"ordering": "SkipSuperseded"},
        {"skipPresent": {"by": "Provenance"}},
    ],
)
def test_what_a_redrive_cannot_be_is_said(values: dict[str, Any]) -> None:
    said = {"mode": "Redrive", "target": None, "provenance": "Headers"}
    with pytest.raises(ValidationError, match="mode Redrive needs source and redrive"):
        spec(**{**said, "redrive": {"format": "Connect", "topics": TOPICS}, **values})


def test_dead_letters_never_go_to_the_topic_that_they_are_in() -> None:
    with pytest.raises(ValidationError, match="dead letters can't be sent to the topic that they are read from"):
        redrive([{"origin": "source"}])
    redrive([{"origin": "source", "target": "elsewhere"}])


def test_a_topic_of_kafkas_or_sluices_own_is_no_source_where_admission_was_not_asked() -> None:
    for source in ("__consumer_offsets", "sluice-replay-audit"):
        planned = plan_replay(spec(source={"topic": source}), [make_input(KEPT)], NOW)
        assert f"{source} is an internal topic" in str(planned.refusal)


@pytest.mark.parametrize("stored", [{}, {"provenance": "None"}])
def test_a_redrive_is_the_same_whether_or_not_it_asks_for_provenance_headers(stored: dict[str, str]) -> None:
    written = redrive().manifest()
    without = {name: value for name, value in written.items() if name != "provenance"} | stored

    parsed = ReplayJobSpec.model_validate(without)

    assert parsed.provenance.value == written["provenance"] == "Headers"
    assert ledger_key("ns", "job", parsed) == ledger_key("ns", "job", redrive())
    assert hash_confirmations(parsed) == hash_confirmations(redrive())
