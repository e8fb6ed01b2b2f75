"""The reasons for which an erasure is refused, or stopped after its search."""

from datetime import UTC, datetime

import pytest

from sluice.api.erasure import ErasureMethod, ErasurePlan, ErasureSpec, ErasureStatus, KeyInPartition
from sluice.api.floor import Floor
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import KINDS, Key, Resource
from sluice.plan.erasure.compaction_settings import DIRTY_RATIO, MIN_LAG
from sluice.plan.erasure.refusal import ErasureTarget, explain_kept_in_archives, explain_refused_erasure
from sluice.plan.kafka_types import ConfigValue, TopicDescription

NOW = datetime(2026, 11, 24, tzinfo=UTC)
MINIMUMS = [Floor.model_validate({"class": "payments", "atLeast": "1d", "keep": "2d"})]
RATIO = [FormerSetting(name=DIRTY_RATIO, value="0.5", overridden=False)]


def make_resource(key, spec, status=None):
    return Resource(key=key, uid="uid", generation=1, resource_version="1", created=NOW, spec=spec, status=status)


def make_cluster(read_only=False, **spec):
    usual = {"external": {"bootstrapServers": ["a:1"], "readOnly": read_only}, "allowedNamespaces": ["ns"]}
    return make_resource(
        Key("MessagingCluster", "kafka", "demo"), KINDS["MessagingCluster"].spec.model_validate(usual | spec)
    )


def make_config(policy="compact", lag="0"):
    values = {"cleanup.policy": policy, MIN_LAG: lag, DIRTY_RATIO: "0.5"}
    return {name: ConfigValue(value, True) for name, value in values.items()}


def make_target(**fields):
    topic, owner = TopicDescription("customers", "id", ()), Key("Topic", "ns", "customers")
    usual = {"cluster": make_cluster(), "topic": topic, "config": make_config(), "owner": owner, "kafka": "east"}
    return ErasureTarget(**usual | fields)


def make_plan(**fields):
    return ErasurePlan.model_construct(
        **{"cluster_id": "east", "topic_id": "id", "method": ErasureMethod.COMPACTION} | fields
    )


def explain(*, name="customers", namespace="ns", plan=None, lowered=(), is_confirmed=False, **target):
    spec = ErasureSpec.model_construct(topic=name, allow_early_compaction=is_confirmed)
    status = ErasureStatus.model_construct(plan=plan, former_settings=lowered)
    return explain_refused_erasure(
        make_resource(Key("Erasure", namespace, "request"), spec, status), make_target(**target)
    )


ALLOWED = {
    "usual": {},
    "the cluster's namespace": {"namespace": "kafka", "owner": None},
    "the tenant's prefix": {
        "cluster": make_cluster(tenants=[{"namespace": "ns", "prefixes": ["shop."]}]),
        "name": "shop.a",
    },
    "minimum retention, no compaction": {"minimum_retentions": MINIMUMS, "config": make_config("delete")},
    "only archived": {"topic": None, "has_archives": True},
    "still only archived": {"topic": None, "plan": make_plan(topic_id="")},
    "unchanged": {"plan": make_plan(), "previous_ids": frozenset(["older"]), "lowered": RATIO},
    "plan without a cluster id": {"plan": make_plan(cluster_id=None)},
    "lag, no compaction": {"config": make_config("delete", "1")},
    "lag, confirmed": {"config": make_config(lag="1"), "is_confirmed": True, "plan": make_plan()},
}


@pytest.mark.parametrize("state", ALLOWED.values(), ids=ALLOWED)
def test_an_erasure_is_allowed(state):
    assert explain(**state) is None


REFUSED = {
    "reserved topic": {"name": "__consumer_offsets"},
    "namespace not allowed": {"cluster": make_cluster(allowedNamespaces=["other"])},
    "read-only": {"cluster": make_cluster(read_only=True)},
    "no Topic": {"owner": None},
    "another namespace's Topic": {"owner": Key("Topic", "other", "customers")},
    "minimum retention": {"minimum_retentions": MINIMUMS},
    "no topic": {"topic": None},
    "restored": {"plan": make_plan(), "previous_ids": frozenset(["id"])},
    "another Kafka": {"plan": make_plan(), "kafka": "west"},
    "created": {"plan": make_plan(topic_id="")},
    "deleted": {"plan": make_plan(), "topic": None},
    "created again": {"plan": make_plan(topic_id="older")},
    "another policy": {"plan": make_plan(), "config": make_config("delete")},
    "lag raised": {"plan": make_plan(), "lowered": RATIO, "config": make_config(lag="1"), "is_confirmed": True},
    "lag": {"config": make_config("compact,delete", "1")},
    "endless lag": {"config": make_config(lag=str(2**63 - 1))},
    "lag lowered by another erasure": {"previous": {MIN_LAG: ConfigValue("1", True)}},
}


@pytest.mark.parametrize("state", REFUSED.values(), ids=REFUSED)
def test_an_erasure_is_refused(state):
    assert explain(**state)


def test_the_settings_that_remain_lowered_in_another_kafka_are_reported():
    assert DIRTY_RATIO in explain(plan=make_plan(), kafka="west", lowered=RATIO)
    assert explain(plan=make_plan(), kafka="west") == make_target(kafka="west").explain_other_kafka(make_plan())


def test_a_topic_whose_lag_is_unknown_needs_no_confirmation():
    assert make_target(config=make_config(lag=None)).compaction_lag is None


def test_archives_keep_a_key_for_a_hold_and_for_a_minimum_retention_while_kafka_has_it():
    found = make_plan(partitions=[KeyInPartition(partition=0, records=1, first=0, last=0)])
    limited = make_target(minimum_retentions=MINIMUMS)
    assert explain_kept_in_archives("customers", make_plan(), make_target(), "RetentionHold ns/case")
    assert explain_kept_in_archives("customers", found, limited, None)
    assert explain_kept_in_archives("customers", make_plan(), limited, None) is None
    assert explain_kept_in_archives("customers", found, make_target(), None) is None
