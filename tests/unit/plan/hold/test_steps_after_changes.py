"""The next step of holds when Kafka and the holds' statuses have changed independently."""

from dataclasses import replace

import pytest

from sluice.api.objects import Key
from sluice.api.retention_hold import HeldTopic
from sluice.plan.hold.deny_acls import ON_CLUSTER, ON_TOPIC, cluster_deny_acls, topic_deny_acls
from sluice.plan.hold.steps import HoldFacts, HoldMemory, HoldState, HoldStep, has_empty_policy, next_hold_step
from sluice.plan.kafka_types import ConfigValue, TopicDescription

CASE, OTHER = Key("RetentionHold", "legal", "case"), Key("RetentionHold", "legal", "other")
ACLS = frozenset(topic_deny_acls("a") | cluster_deny_acls())
DELETE_ACL = topic_deny_acls("a", ["Delete"])


def kafka(acls=ACLS, topic_id="id", **policies):
    """Topics with their own cleanup policies; None is the default."""
    return HoldFacts(
        topics={name: TopicDescription(name, topic_id, ()) for name in policies},
        config={
            name: {"cleanup.policy": ConfigValue("delete" if own is None else own, own is not None)}
            for name, own in policies.items()
        },
        denied=frozenset(acls),
        known=frozenset(acls),
    )


def entry(policy="compact", name="a", topic_id="id", denied=ON_TOPIC):
    own = {"cleanup_policy": "delete" if policy is None else policy, "overridden": policy is not None}
    return HeldTopic(name=name, topic_id=topic_id, denied=list(denied), **own)


def memory(*entries, on_cluster=ON_CLUSTER):
    return HoldMemory({one.name: one for one in entries}, frozenset(on_cluster if entries else ()))


def hold(*entries, key=CASE, topics="a", on_cluster=ON_CLUSTER):
    return HoldState(key, frozenset(topics), memory(*entries, on_cluster=on_cluster))


def records(*entries, **more):
    return HoldStep(memories={CASE: memory(*entries, **more)})


def test_only_an_empty_value_on_the_topic_itself_is_the_empty_policy():
    values = [ConfigValue("", True), ConfigValue("", False), ConfigValue("delete", True)]
    assert [has_empty_policy({"cleanup.policy": value}) for value in values] == [True, False, False]
    assert not has_empty_policy({})


def test_one_acl_is_tried_first_and_the_policy_waits_until_all_brokers_have_all_acls():
    holds, trial, facts = [hold(entry())], cluster_deny_acls(["AlterConfigs"]), kafka(a="compact")
    assert next_hold_step(holds, replace(facts, denied=frozenset())) == HoldStep(deny=sorted(trial))
    assert next_hold_step(holds, replace(facts, denied=frozenset(trial))) == HoldStep(deny=sorted(ACLS - trial))
    assert next_hold_step(holds, facts) == HoldStep(config={"a": ""})
    assert next_hold_step(holds, replace(facts, unchangeable=frozenset("a"))) is None


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        (kafka((), a=None), records(entry(None))),
        (kafka((), "", a="compact"), records(entry(topic_id=None))),
        (kafka(a="compact"), records(entry(denied=()), on_cluster=())),
        (kafka(a=""), records(entry(""))),
        (kafka(DELETE_ACL | cluster_deny_acls(), a=""), records(entry("", denied=["AlterConfigs"]), on_cluster=())),
        (kafka(topic_deny_acls("a"), a=""), records(entry("", denied=()))),
        (replace(kafka((), a="compact"), rules_allowed=False), records(entry(denied=()), on_cluster=())),
        (replace(kafka(a=""), unruled=frozenset("a")), records(entry("", denied=()), on_cluster=())),
        (replace(kafka((), a=""), inherited={"a": "compact"}), records(entry())),
        (replace(kafka(()), inherited={"a": "compact"}), records(entry(topic_id=None))),
    ],
)
def test_a_new_hold_records_the_policy_and_the_acls_that_are_not_somebody_elses(facts, expected):
    assert next_hold_step([hold()], facts) == expected


def test_a_second_hold_copies_the_first_ones_record_and_claims_no_further_acls():
    first = hold(entry(denied=["Delete"]), key=OTHER, on_cluster=["Alter"])
    unrelated = hold(key=Key("RetentionHold", "legal", "ended"), topics="")
    facts = replace(kafka(a=""), inherited={"a": "delete"})
    assert next_hold_step([unrelated, first, hold()], facts) == records(entry(denied=["Delete"]), on_cluster=["Alter"])


def test_a_topic_that_was_created_again_has_its_new_id_only_in_a_new_hold():
    step = next_hold_step([hold(entry(), key=OTHER), hold()], kafka(topic_id="new", a="delete"))
    assert step.memories == {OTHER: memory(entry("delete")), CASE: memory(entry("delete", topic_id="new"))}


@pytest.mark.parametrize(
    ("recorded", "facts", "expected"),
    [
        (entry(), kafka(a="delete"), entry()),
        (entry(), kafka(DELETE_ACL, a="delete"), entry()),
        (entry(), kafka((), a="delete"), entry("delete")),
        (entry(), kafka((), a=""), entry()),
        (entry(), kafka(topic_id="new", a=""), entry()),
        (entry(), kafka(), entry()),
        (entry(denied=()), kafka(a=""), entry(denied=())),
        (entry(denied=()), kafka((), a="compact,delete"), entry()),
        (entry(denied=()), kafka(a="delete"), entry("", denied=())),
        (entry(None, denied=()), kafka(a="compact"), entry("", denied=())),
    ],
)
def test_the_recorded_policy_is_replaced_only_if_the_acls_did_not_protect_it(recorded, facts, expected):
    step = next_hold_step([hold(recorded)], facts) or HoldStep()
    assert step.memories.get(CASE, memory(recorded)) == memory(expected)


def test_a_hold_on_a_missing_topic_records_only_the_topics_that_exist():
    assert next_hold_step([hold(topics="ab")], kafka((), a="compact")) == records(entry())


def test_each_freed_topic_gets_its_policy_back_unless_it_is_gone_or_has_a_new_one():
    policies = {"a": "compact", "b": "compact", "c": "", "d": None, "e": "compact"}
    ended = hold(*(entry(policy, name) for name, policy in policies.items()), topics="")
    assert next_hold_step([ended], kafka(b="delete", c="", d="", e="")) == HoldStep(config={"d": None, "e": "compact"})


def test_an_ended_hold_removes_its_acls_that_any_broker_has_and_then_its_record():
    ended = [hold(entry(), topics="")]
    lagging = replace(kafka((), a="compact"), known=frozenset(DELETE_ACL | topic_deny_acls("theirs")))
    assert next_hold_step(ended, lagging) == HoldStep(allow=sorted(DELETE_ACL))
    assert next_hold_step(ended, kafka((), a="compact")) == records()


def test_a_topic_remains_held_for_an_unreadable_hold_or_if_kafka_refuses_to_free_it():
    ended = [hold(entry(), topics="")]
    assert next_hold_step(ended, kafka(a=""), kept=["a"]) == records()
    assert next_hold_step(ended, replace(kafka(a=""), unchangeable=frozenset("a"))) == records()


@pytest.mark.parametrize("topics", ["a", ""])
def test_the_record_of_a_frozen_hold_never_changes(topics):
    frozen = replace(hold(entry(), entry(name="b"), topics=topics), is_frozen=True)
    step = next_hold_step([frozen], kafka((), a="delete")) or HoldStep()
    assert not step.memories


def test_a_hold_forgets_acls_only_after_they_are_removed():
    both, unruled = hold(entry(), entry(name="b"), topics="ab"), frozenset("b")
    assert next_hold_step([both], replace(kafka(ACLS | topic_deny_acls("b"), a="", b=""), unruled=unruled)) == HoldStep(
        allow=sorted(topic_deny_acls("b"))
    )
    assert next_hold_step([both], replace(kafka(a="", b=""), unruled=unruled)) == records(
        entry(), entry(name="b", denied=())
    )
    watched = replace(kafka((), a=""), rules_allowed=False)
    assert next_hold_step([hold(entry(), entry(name="b"))], watched) == records(entry(denied=()), on_cluster=())
