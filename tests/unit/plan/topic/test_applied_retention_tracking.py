"""The change from the retention that a topic has to the one that its class and its spec request."""

from dataclasses import replace

import pytest

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.api.retention import AppliedRetention, RetentionClass
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.problem import Problem
from sluice.plan.topic.applied_retention_tracking import (
    RetentionChange,
    applied_generation,
    applied_retention,
    is_confirmation_spent,
    may_continue_trimming,
    with_spent_confirmation,
)
from sluice.plan.topic.changes import ObservedTopic, TopicChanges
from sluice.plan.topic.shorter_retention_confirmation import RetentionCut, RetentionCuts
from tests.unit.plan.stored_objects import topic

DAY = 86_400_000
AGE, LAG = "retention.ms", "min.compaction.lag.ms"
RULE = {"groups": ["b", "a"], "atMost": "7d"}
WEEK = {"class": "standard", "keep": "7d"}
WAITING = WEEK | {"untilConsumedBy": RULE}
LOWERED = {"keep": "3d", "allowShorterKeep": "72h"}


def make_topic(had=None, rule=None, *, of="standard", status=None, **spec):
    retention = {"retention": {"class": of, "untilConsumedBy": rule}} if of else {}
    return parse(topic(**retention, **spec) | {"status": {"retention": had, **(status or {})}})


def change_of(found, **class_):
    return RetentionChange.of(found, RetentionClass.model_validate({"name": "standard", "keep": "7d", **class_}))


def test_the_wanted_retention_records_the_class_and_the_confirmations_in_their_shortest_form():
    found = make_topic(
        WEEK, RULE, config={"cleanup.policy": "compact"}, allowShorterRetention={"keep": "72h", AGE: "5"}
    )
    change = change_of(found, keep="72h", atLeast="48h", atMost="720h", lateRecords="Accept", allowShorterKeep="72h")
    assert change.wanted.manifest() == {
        "class": "standard",
        "keep": "3d",
        "atLeast": "2d",
        "atMost": "30d",
        "lateRecords": "Accept",
        "untilConsumedBy": RULE,
        "cleanupPolicy": "compact",
        "earlierConsents": {"keep": "3d", AGE: "5", "allowShorterKeep": "3d"},
    }
    assert change_of(make_topic(config={"cleanup.policy": "delete"})).wanted.manifest() == WEEK
    for without in (RetentionChange.of(found, None), change_of(make_topic(WEEK, of=None))):
        assert (without.had.manifest(), without.wanted) == (WEEK, None)


@pytest.mark.parametrize(
    ("had", "rule", "class_", "confirmed"),
    [
        (WEEK, None, LOWERED, {"keep": "3d", AGE: str(3 * DAY)}),
        (WAITING, RULE, LOWERED, {"keep": "3d", AGE: str(10 * DAY)}),
        (WAITING, RULE | {"atMost": "6d"}, LOWERED, {"keep": "3d"}),
        (WAITING, None, LOWERED, {"keep": "3d"}),
        (WEEK | {"untilConsumedBy": RULE | {"atMost": "1ms"}}, None, LOWERED, {"keep": "3d"}),
        (WEEK | {"earlierConsents": {"allowShorterKeep": "5d"}}, None, LOWERED, {"keep": "3d", AGE: str(3 * DAY)}),
        (WEEK | {"earlierConsents": {"allowShorterKeep": "3d"}}, None, LOWERED, {}),
        (WEEK, None, LOWERED | {"allowShorterKeep": "2d"}, {}),
        (WEEK | {"keep": "3d"}, None, LOWERED, {}),
        (WEEK | {"class": "other"}, None, LOWERED, {}),
        (None, None, LOWERED, {}),
    ],
)
def test_a_class_confirms_only_the_lowering_of_its_own_keep(had, rule, class_, confirmed):
    assert change_of(make_topic(had, rule), **class_).spec.allow_shorter_retention == confirmed


@pytest.mark.parametrize(
    ("had", "of", "status", "counting"),
    [
        (WEEK | {"earlierConsents": {AGE: "5", "groups": "b"}}, "standard", {}, {"groups": "a"}),
        (None, None, {"retentionGeneration": 1}, {}),
        (None, None, {"retentionGeneration": 7}, {AGE: "5", "groups": "a"}),
    ],
)
def test_a_topics_confirmation_counts_once(had, of, status, counting):
    found = make_topic(had, of=of, status=status, allowShorterRetention={AGE: "5", "groups": "a"})
    assert change_of(found).spec.allow_shorter_retention == counting


@pytest.mark.parametrize(
    ("had", "rule", "in_kafka", "cuts"),
    [
        (None, RULE, None, [("keep", "unlimited", "7d")]),
        (None, RULE, -1, [("keep", "unlimited", "7d")]),
        (None, RULE, 0, []),
        (None, RULE, 7 * DAY, []),
        (None, RULE, 14 * DAY, [("keep", "14d", "7d")]),
        (WEEK, RULE, 14 * DAY, []),
        (WEEK, RULE, 15 * DAY, [("keep", "15d", "7d")]),
        (WEEK | {"keep": "9d"}, RULE, 14 * DAY, [("keep", "9d", "7d")]),
        (WAITING, RULE, 99 * DAY, []),
        (WAITING, None, 99 * DAY, []),
        (WAITING, RULE | {"groups": ["a", "b", "c"]}, 14 * DAY, []),
        (WAITING, RULE | {"groups": ["c", "a"]}, 14 * DAY, [("groups", "a,b", "a,c")]),
        (WAITING, RULE | {"whileDiskBelow": "99%"}, 14 * DAY, [("whileDiskBelow", "100%", "99%")]),
        (WEEK | {"untilConsumedBy": RULE | {"whileDiskBelow": "80%"}}, RULE, 14 * DAY, []),
        (
            WEEK | {"untilConsumedBy": RULE | {"whileDiskBelow": "80%"}},
            RULE | {"whileDiskBelow": "79%"},
            14 * DAY,
            [("whileDiskBelow", "80%", "79%")],
        ),
    ],
)
def test_a_rule_that_lets_sluice_delete_earlier_is_a_cut(had, rule, in_kafka, cuts):
    config = {} if in_kafka is None else {AGE: ConfigValue(str(in_kafka), True)}
    observed = change_of(make_topic(had, rule)).add_cuts(ObservedTopic(config=config))
    assert observed == ObservedTopic(config=config, classed=True, trimming=tuple(RetentionCut(*cut) for cut in cuts))


@pytest.mark.parametrize(
    ("of", "policy", "had", "status", "is_classed", "is_cut"),
    [
        ("standard", "compact", None, {}, True, True),
        ("standard", "delete", WEEK, {}, True, False),
        (None, "compact", WEEK, {}, True, True),
        (None, "compact", None, {"floors": [WEEK | {"atLeast": "7d"}]}, True, True),
        (None, "compact", None, {}, False, False),
    ],
)
def test_a_lower_lag_is_a_cut_if_compaction_keeps_the_promise_of_a_class(of, policy, had, status, is_classed, is_cut):
    found = make_topic(had, of=of, status=status, config={"cleanup.policy": policy, LAG: str(DAY)})
    config = {"cleanup.policy": ConfigValue("compact", True), LAG: ConfigValue(str(9 * DAY), True)}
    observed = change_of(found).add_cuts(ObservedTopic(config=config))
    assert (observed.classed, observed.trimming) == (is_classed, (RetentionCut("keep", "9d", "1d"),) * is_cut)


LIMITS = RetentionCuts(refused=(RetentionCut("keep", "9d", "7d"),), limit_ms=5, limit_bytes=None, compacts=False)


@pytest.mark.parametrize(
    ("of", "rule", "keys", "added"),
    [
        ("standard", RULE, [], {}),
        ("standard", RULE, ["keep"], {"trim_ms": 7 * DAY, "kept_for": ("b", "a")}),
        ("standard", RULE, ["keep", "whileDiskBelow"], {"trim_ms": 7 * DAY}),
        ("standard", None, ["keep"], {"compacts": True}),
        (None, None, ["keep"], {"compacts": True}),
    ],
)
def test_the_plan_gets_the_limits_by_which_sluice_or_compaction_deletes(of, rule, keys, added):
    change = change_of(make_topic(WEEK, rule, of=of))
    observed = ObservedTopic(trimming=tuple(RetentionCut(key, "old", "new") for key in keys))
    plan = change.complete_plan(TopicChanges(shorter=LIMITS), observed)
    assert (plan.shorter, plan.retention) == (replace(LIMITS, **added), change.wanted)
    assert change.complete_plan(TopicChanges(), observed) == TopicChanges(retention=change.wanted)


@pytest.mark.parametrize(
    ("problem", "gets_advice"),
    [
        (Problem(Reason.SHORTER_RETENTION_REFUSED, "no"), True),
        (Problem(Reason.SHORTER_RETENTION_REFUSED, "no", waiting=True), False),
        (Problem(Reason.INVALID_SPEC, "no"), False),
    ],
)
def test_only_a_refusal_of_the_shorter_retention_gets_advice(problem, gets_advice):
    change = change_of(make_topic(WEEK), keep="3d")
    plan = change.complete_plan(TopicChanges(shorter=LIMITS, problem=problem), ObservedTopic())
    assert (plan.problem != problem) is gets_advice


def test_a_recalled_retention_has_used_up_the_confirmation_of_its_own_class():
    def spend(had, *classes):
        retention = {"retention": {"classes": list(classes)}} if classes else {}
        cluster = MessagingClusterSpec.model_validate({"external": {"bootstrapServers": ["a:1"]}, **retention})
        return with_spent_confirmation(had, cluster)

    had = AppliedRetention.model_validate(WEEK | {"earlierConsents": {AGE: "5"}})
    other, own = {"name": "other", "keep": "1d", "allowShorterKeep": "1d"}, {"name": "standard", **LOWERED}
    assert spend(had) == spend(had, other) == had
    assert spend(None, own) is None
    spent = spend(had, other, own).manifest()
    assert spent == WEEK | {"earlierConsents": {AGE: "5", "allowShorterKeep": "3d"}}
    assert is_confirmation_spent(spent, "72h")
    assert not is_confirmation_spent(spent, "2d")
    assert not is_confirmation_spent(WEEK, "3d")


@pytest.mark.parametrize(
    ("found", "generation", "may"),
    [
        (make_topic(None, RULE, status={"topicName": "orders"}), 1, True),
        (make_topic(None, RULE, status={"topicName": "orders"}), 2, False),
        (make_topic(None, RULE), 2, True),
        (make_topic(WEEK, RULE), 1, False),
        (make_topic(), 1, False),
        (make_topic(of=None), 1, False),
    ],
)
def test_only_a_topic_that_had_its_rule_from_the_start_continues_an_earlier_one(found, generation, may):
    assert may_continue_trimming(replace(found, generation=generation)) is may


@pytest.mark.parametrize("key", [AGE, "groups", LAG])
def test_a_refused_retention_leaves_the_previous_one_with_the_confirmations_that_are_still_set(key):
    had = WEEK | {"earlierConsents": {AGE: "5", "groups": "a"}}
    found, refused = make_topic(had, allowShorterRetention={AGE: "5", "groups": "b"}), frozenset({key})
    wanted = change_of(found, keep="3d").wanted
    assert applied_retention(found, wanted, frozenset({"segment.ms"})) == wanted
    assert applied_retention(found, wanted, refused).manifest() == WEEK | {"earlierConsents": {AGE: "5"}}
    assert applied_retention(make_topic(had), None, refused).earlier_consents is None
    assert applied_retention(make_topic(), wanted, refused) is None


def test_a_generation_is_used_up_when_the_confirmed_change_of_a_topic_without_a_class_is_applied():
    confirmed = {"allowShorterRetention": {AGE: "5"}, "status": {"retentionGeneration": 7}}
    assert applied_generation(make_topic(of=None, **confirmed), frozenset()) == 1
    assert applied_generation(make_topic(of=None, **confirmed), frozenset({AGE})) == 7
    assert applied_generation(make_topic(**confirmed), frozenset()) is None
    assert applied_generation(make_topic(of=None), frozenset()) is None
