"""A Topic's plan under all constraints on its settings: overrides, class, minimum retentions, a read-only cluster."""

import dataclasses
from collections.abc import Sequence

from sluice.api.objects import Cluster, Topic
from sluice.api.reasons import Reason
from sluice.api.topic import RETENTION_MS, TopicSpec
from sluice.plan.kafka_types import Broker, ConfigValue
from sluice.plan.problem import Problem
from sluice.plan.read_only import is_read_only, withhold_topic_changes
from sluice.plan.settings.temporary_topic_overrides import Override, own_settings
from sluice.plan.topic.applied_retention_tracking import RetentionChange
from sluice.plan.topic.changes import ObservedTopic, TopicChanges, kafka_name, plan_topic
from sluice.plan.topic.config_changes import config_changes
from sluice.plan.topic.retention_classes import class_of, explain_ended_compaction, with_repairs
from sluice.plan.window.lookup import promised_ms
from sluice.plan.window.minimum_retention import explain_minimum_retentions, limit_to_minimum_retentions


def plan_with_constraints(
    topic: Topic,
    declared: TopicSpec,
    cluster: Cluster,
    in_kafka: ObservedTopic,
    overrides: Sequence[Override],
    brokers: Sequence[Broker],
    *,
    resizes: bool,
) -> TopicChanges:
    """Plan a Topic whose spec has the settings of its class; ``declared`` is the spec as its user wrote it."""
    name, retention_class = kafka_name(topic), class_of(topic.spec, cluster.spec)
    # Changes are judged against the topic's own settings, so an override takes no guard away.
    locked = tuple(prefix for override in overrides for prefix in override.locked)
    observed = dataclasses.replace(in_kafka, config=own_settings(in_kafka.config, overrides), locked=locked)
    has_maximum_retention = retention_class is not None and retention_class.at_most is not None
    why = explain_ended_compaction(
        name, declared, topic.status.retention, observed.config, has_maximum_retention=has_maximum_retention
    )
    if why:
        return TopicChanges(problem=Problem(Reason.INVALID_SPEC, why))
    observed = _while_catching_up(topic, observed, in_kafka, has_maximum_retention=has_maximum_retention)
    # A class adds cuts, and confirmations. Minimum retentions come after it, since they cancel confirmations.
    change = RetentionChange.of(topic, retention_class)
    observed = change.add_cuts(observed)
    spec = limit_to_minimum_retentions(change.spec, topic.status.floors)
    plan = plan_topic(name, spec, topic.status.config_keys, observed, brokers, resizes=resizes)
    plan = with_repairs(plan, topic.status.retention, observed)
    # The first problem is the one that is reported: one that the user has to solve comes before one that passes.
    plan = _explain_overrides(name, explain_minimum_retentions(topic, plan), overrides)
    return change.complete_plan(withhold_topic_changes(plan, observed) if is_read_only(cluster) else plan, observed)


def _while_catching_up(
    topic: Topic, observed: ObservedTopic, in_kafka: ObservedTopic, *, has_maximum_retention: bool
) -> ObservedTopic:
    """The observed topic with the ``retention.ms`` that the Topic's spec should be compared with.

    A topic that was restored from a deletion window keeps a longer retention while its consumers catch up. ``observed``
    has the topic's own value, and ``in_kafka`` has the longer one.

    If the spec requests the own value, or one between the two, the result has that value, so that nothing changes until
    the window sets it. With any other value, or a maximum retention, the result has the longer value. The plan then
    ends the longer retention now, which may need a confirmation.
    """
    own, longer = observed.config.get(RETENTION_MS), in_kafka.config.get(RETENTION_MS)
    if own is None or longer is None or own == longer:
        return observed
    asked = topic.spec.config.get(RETENTION_MS, "").strip()
    lowest = max(int(own.value or 0) + 1, promised_ms(topic))
    if asked.isdecimal() and lowest <= int(asked) <= int(longer.value or 0):
        own = ConfigValue(asked, overridden=True)
    if has_maximum_retention or RETENTION_MS in config_changes(
        topic.spec, topic.status.config_keys, {RETENTION_MS: own}
    ):
        own = longer
    return dataclasses.replace(observed, config={**observed.config, RETENTION_MS: own})


def _explain_overrides(name: str, plan: TopicChanges, overrides: Sequence[Override]) -> TopicChanges:
    """The plan with a problem that names the keys that wait. A hold that nobody knows of is named in any case."""
    for override in overrides:
        is_due = plan.problem is None and any(key.startswith(override.locked) for key in plan.deferred)
        if is_due or (override.owner is None and any(key.startswith(override.locked) for key in plan.refused)):
            keys = ", ".join(sorted(plan.deferred or plan.refused))
            message = f"{keys} of topic {name} can't be changed, because {override.why}"
            return dataclasses.replace(plan, problem=Problem(override.reason, message, waiting=True), shorter=None)
    return plan
