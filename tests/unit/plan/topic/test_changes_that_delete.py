"""The parts of a topic's plan that delete records: when they are made, and when they wait."""

from dataclasses import replace

import pytest

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.plan.kafka_types import Broker, ConfigValue, PartitionDescription, TopicDescription
from sluice.plan.topic.changes import ObservedTopic, TopicChanges, depends_on_records, plan_topic
from sluice.plan.topic.default_retention import assess_default_change, find_retention_cuts
from sluice.plan.topic.shorter_retention_confirmation import RetentionCut
from tests.unit.plan.stored_objects import topic

POLICY, AGE, SIZE = "cleanup.policy", "retention.ms", "retention.bytes"
ORDERS = TopicDescription(
    "orders", "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)),)
)
CONFIG = {POLICY: ConfigValue("delete", False), AGE: ConfigValue("100", False), SIZE: ConfigValue("-1", False)}
WRITTEN = ObservedTopic(topic=ORDERS, config=CONFIG, written=True)
TRIMMING = RetentionCut("keep", "7d", "3d")
SHORTER = {"config": {AGE: "50"}, "allowShorterRetention": {AGE: "50"}}


def plan(observed, **spec):
    return plan_topic("orders", parse(topic(**spec)).spec, [], observed, [Broker(0, "a", 1), Broker(1, "b", 1)])


@pytest.mark.parametrize(
    ("spec", "is_irreversible"),
    [
        (SHORTER, True),
        ({"config": {AGE: "50"}}, False),
        ({"config": {AGE: "200"}}, False),
        ({"partitions": 2, "allowPartitions": 2}, True),
        ({"replicas": 2}, True),
    ],
)
def test_only_cuts_partitions_and_moves_that_are_really_made_are_irreversible(spec, is_irreversible):
    assert plan(WRITTEN, **spec).irreversible is is_irreversible


@pytest.mark.parametrize(
    ("spec", "options", "depends"),
    [
        ({}, {}, False),
        ({"partitions": 1}, {}, False),
        ({"partitions": 2}, {}, True),
        ({"partitions": 2, "allowPartitions": 2}, {}, False),
        ({"retention": {"class": "a"}}, {}, False),
        ({"retention": {"class": "a", "untilConsumedBy": {"groups": ["billing"], "atMost": "1d"}}}, {}, True),
        ({"config": {"min.compaction.lag.ms": "1"}}, {}, True),
        ({"config": {AGE: "50"}}, {}, True),
        (SHORTER, {}, False),
        (SHORTER, {"spent": True}, True),
    ],
)
def test_end_offsets_are_needed_only_for_changes_that_an_empty_topic_would_get_unconfirmed(spec, options, depends):
    assert depends_on_records(parse(topic(**spec)).spec, [], ORDERS, CONFIG, **options) is depends


@pytest.mark.parametrize(
    ("config", "allowed", "starts"),
    [
        ({}, {"keep": "3d"}, True),
        ({}, {}, False),
        ({AGE: "50"}, {"keep": "3d"}, False),
        ({"remote.storage.enable": "true"}, {"keep": "3d"}, False),
    ],
)
def test_trimming_starts_only_if_no_change_is_unconfirmed_or_waiting(config, allowed, starts):
    observed = replace(WRITTEN, classed=True, trimming=(TRIMMING,), locked=("remote.",))
    changes = plan(observed, config=config, allowShorterRetention=allowed)
    assert changes.cuts == changes.reasons == (str(TRIMMING),) * starts
    assert changes.shorter is not None


def test_locked_and_ignored_keys_are_left_out_and_the_others_are_applied():
    observed = replace(WRITTEN, locked=("remote.",), ignored=frozenset({"a", "unchanged"}))
    changes = plan(observed, config={"remote.storage.enable": "true", "a": "1", "b": "2"})
    assert (changes.config, changes.ignored, changes.shorter) == ({"b": "2"}, {"a"}, None)
    assert changes.deferred == changes.refused == {"remote.storage.enable"}
    assert changes.problem is not None


def test_the_problem_of_the_partitions_comes_first_and_that_of_the_replicas_last():
    shorter = {"config": {AGE: "50"}, "replicas": 9}
    assert plan(WRITTEN, **shorter).problem.reason is Reason.SHORTER_RETENTION_REFUSED
    assert plan(WRITTEN, partitions=2, **shorter).problem == plan(WRITTEN, partitions=2).problem
    assert plan(WRITTEN) == TopicChanges()


def test_one_topic_with_records_keeps_a_default_for_all_and_a_confirmed_default_is_applied():
    spec = MessagingClusterSpec.model_validate(
        {"external": {"bootstrapServers": ["a:1"]}, "allowShorterRetention": {"log.retention.bytes": "5"}}
    )
    topics = {"used": CONFIG, "unknown": CONFIG, "empty": CONFIG, "unreadable": {}}
    found = find_retention_cuts({"log.retention.ms": "50", "log.retention.bytes": "5"}, topics)
    verdict = assess_default_change(spec, found, {"used": True, "unknown": None, "empty": False})
    assert (verdict.kept, verdict.problem.waiting) == ({"log.retention.ms": "100"}, False)
    assert verdict.cuts == [str(RetentionCut("log.retention.bytes", "-1", "5"))]
