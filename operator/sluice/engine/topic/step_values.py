"""The values that the steps of the Topic reconciler pass on to each other."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from sluice.api.objects import Key, Topic
from sluice.api.topic import TopicSpec
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.first_steps import ClusterScan
from sluice.engine.runtime.steps import StepReport
from sluice.plan.kafka_types import ClusterDescription, Reassignment, TopicDescription
from sluice.plan.problem import Problem
from sluice.plan.settings.temporary_topic_overrides import Override
from sluice.plan.topic.changes import ObservedTopic, TopicChanges
from sluice.plan.topic.retention_check_findings import RetentionVerdict


@dataclass(kw_only=True)
class TopicScan(ClusterScan[Topic]):
    """One reconciliation of a batch of Topics of one cluster. Each attribute is set by one step, in this order.

    Attributes:
        declared: the specs as their users wrote them, without the settings of their classes.
        brokers: the cluster as Kafka describes it.
        moving: reassignments in the whole cluster, if any topic here may need one.
        observed: the topics before any change. Their settings are Kafka's, with the ``overrides`` that they have.
        restored: the Topics whose statuses are from before their topics were restored from an archive.
        plans: the changes that the topics need.
        failures: why plans weren't applied in full. Such a topic stays in the pass: its records are still checked.
        applied: the plans as far as Kafka has taken them.
        described: the topics that exist afterwards.
        full_scans_wanted: the Topics whose retained versions a full scan has to find.
        verdicts: findings about records, for their Events.
        schema_problems: why schemas aren't accepted.
    """

    declared: dict[Key, TopicSpec] = field(init=False)
    brokers: ClusterDescription = field(init=False)
    moving: Sequence[Reassignment] = field(init=False)
    observed: dict[Key, ObservedTopic] = field(default_factory=dict, init=False)
    overrides: dict[Key, list[Override]] = field(default_factory=dict, init=False)
    restored: set[Key] = field(default_factory=set, init=False)
    plans: dict[Key, TopicChanges] = field(default_factory=dict, init=False)
    failures: dict[Key, Exception] = field(init=False)
    applied: dict[Key, TopicChanges] = field(init=False)
    described: dict[Key, TopicDescription] = field(init=False)
    full_scans_wanted: set[Key] = field(default_factory=set, init=False)
    verdicts: dict[Key, list[RetentionVerdict]] = field(default_factory=dict, init=False)
    schema_problems: dict[Key, Problem] = field(default_factory=dict, init=False)

    def report_verdicts(
        self, key: Key, verdicts: Sequence[RetentionVerdict], fields: Mapping[str, object] | None = None
    ) -> StepReport:
        """A report with the verdicts as conditions. Their Events follow when the status is written."""
        self.verdicts.setdefault(key, []).extend(verdicts)
        conditions = [make_condition(v.type, v.is_true, v.reason, v.message) for v in verdicts]
        return StepReport(fields or {}, conditions)
