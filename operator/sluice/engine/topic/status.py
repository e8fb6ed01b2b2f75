"""The status of a Topic, and its Events."""

import math
from collections.abc import Sequence
from datetime import datetime
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.body import status_of
from sluice.api.objects import Topic, find_condition
from sluice.api.reading import read_what_is_known
from sluice.api.reasons import Reason
from sluice.api.topic import RETENTION_MS, DeletionPolicy, DeletionRequest, TopicOrigin, TopicStatus
from sluice.engine.runtime import conditions
from sluice.engine.runtime.deletion_grace import keeps_policy_in_grace
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, remove_finalizer
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.steps import Reports, StepReport
from sluice.engine.topic.archives import describe_archived_copy
from sluice.engine.topic.config_changes import ConfigRefusedError
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.problem import Problem
from sluice.plan.topic.adoption import describe_needed_confirmation, explain_protected_topic, topic_origin
from sluice.plan.topic.applied_retention_tracking import (
    applied_generation,
    applied_retention,
    describe_lowered_minimum_retention,
    describe_raised_maximum_retention,
)
from sluice.plan.topic.changes import TopicChanges, kafka_name
from sluice.plan.topic.config_changes import managed_keys
from sluice.plan.topic.config_validation import find_doubtful_limits
from sluice.plan.topic.earlier_retention import find_expiry_before_raise
from sluice.plan.topic.partitioners import find_initial_partitions
from sluice.plan.topic.retention_check_findings import RetentionVerdict

REASSIGNMENT_SECONDS: Final = 5.0
"""Interval between checks of a running reassignment."""
CALM_SECONDS: Final = 60.0
"""Interval between retries of a problem that waits for something."""
WATCH_SECONDS: Final = 60.0
"""Interval between checks of a topic for which a step reports a condition: records change without any event."""


async def refuse_invalid_specs(scan: TopicScan) -> Reports:
    """Step: end the pass of Topics that don't own their topic. No later step may read it, or describe it."""
    problems = {key: plan.problem for key, plan in scan.applied.items() if plan.problem is not None}
    return {
        key: problem_to_error(problem) for key, problem in problems.items() if problem.reason is Reason.INVALID_SPEC
    }


async def record_expiry(scan: TopicScan, topic: Topic) -> None:
    """Step: before a retention is raised, record how far it has reached, so that replays can tell what is missing.

    A change that Kafka keeps refusing would cause a write every minute, so retries leave this to `report_expiry`.
    """
    ready = find_condition(topic, ConditionType.READY)
    is_retry = ready is not None and ready.status == "False" and ready.observed_generation == topic.generation
    if not is_retry and (expired := _find_new_expiry(scan, topic)):
        await conditions.write_fields(scan.context, topic, {"expiredBefore": conditions.format_time(expired)})


async def report_expiry(scan: TopicScan, topic: Topic) -> StepReport | None:
    """Step: after a retention was raised, put how far it had reached into the status."""
    expired = None if RETENTION_MS in scan.applied[topic.key].refused else _find_new_expiry(scan, topic)
    return StepReport({"expired_before": expired}) if expired else None


def _find_new_expiry(scan: TopicScan, topic: Topic) -> datetime | None:
    expired = find_expiry_before_raise(scan.observed[topic.key], scan.plans[topic.key], scan.context.clock())
    recorded = topic.status.expired_before
    return expired if expired and (recorded is None or recorded < expired) else None


async def write_topic_status(scan: TopicScan, topic: Topic) -> Outcome:
    """Step: write the status with the reports of all steps, if it says anything new, and publish the Events.

    Raises:
        ConfigRefusedError: a part of the configuration isn't as the spec says.
        UserError, WaitingError: the plan's problem.
        KafkaUnreachableError: a topic that was made can't be seen.
        Exception: any other failure of the plan; the status stays as it is then.
    """
    context = scan.context
    plan = scan.applied[topic.key]
    found = scan.described.get(topic.key)
    refusal, problem = _find_refusal_and_problem(scan, topic)
    if plan.create is not None and found is None:
        raise KafkaUnreachableError(f"topic {kafka_name(topic)} was created, but no broker reports it yet")
    await _update_finalizer(context, topic, plan)

    now = context.clock()
    reports = scan.reports.get(topic.key, ())
    reported = [condition for report in reports for condition in report.conditions]
    all_conditions = _build_ready_conditions(topic, plan, found, problem, now)
    all_conditions += conditions.stamp_conditions(topic, now, reported)
    status = _build_status(topic, plan, found, all_conditions)
    status = status.model_copy(update=_collect_reported_fields(context, topic, reports))
    await conditions.write_status(context, topic, status)

    _publish_changes(context, topic, plan, problem)
    _publish_new_id(scan, topic, status)
    _publish_verdicts(context, topic, scan.verdicts.get(topic.key, ()), status)
    if refusal is not None:
        raise refusal
    again = _find_next_check(reports)
    if problem is not None:
        failure = problem_to_error(problem, again)
        failure.keeps_measurements = True
        raise failure
    return Outcome(requeue_after=REASSIGNMENT_SECONDS if _is_moving(plan) else again)


def _find_refusal_and_problem(scan: TopicScan, topic: Topic) -> tuple[ConfigRefusedError | None, Problem | None]:
    """Kafka's refusal of some settings, and the problem to report. Any other failure of the plan is raised."""
    error = scan.failures.get(topic.key)
    problem = scan.applied[topic.key].problem or scan.schema_problems.get(topic.key)
    if error is None:
        return None, problem
    if not isinstance(error, ConfigRefusedError):
        raise error
    planned_problem = scan.plans[topic.key].problem
    if planned_problem is None:
        return error, problem
    combined = error.add_problem(planned_problem.message)
    return combined, Problem(combined.reason, combined.message)


async def _update_finalizer(context: Context, topic: Topic, plan: TopicChanges) -> None:
    """Keep a finalizer on the Topic only while its deletion needs work from the operator."""
    deletes_topic = topic.spec.deletion_policy is DeletionPolicy.DELETE and not plan.due
    if topic.status.floors or deletes_topic or keeps_policy_in_grace(context, topic):
        await add_finalizer(context, topic)
    elif topic.spec.deletion_policy is DeletionPolicy.RETAIN:
        await remove_finalizer(context, topic)


def _is_moving(plan: TopicChanges) -> bool:
    return bool(plan.reassigning or plan.placements)


def _build_ready_conditions(
    topic: Topic, plan: TopicChanges, found: TopicDescription | None, problem: Problem | None, now: datetime
) -> list[Condition]:
    if problem is not None and problem.waiting:
        return conditions.reconciling_conditions(topic, now, problem.reason, problem.message)
    if problem is not None:
        return conditions.stalled_conditions(topic, now, problem.reason, problem.message)
    if _is_moving(plan):
        message = f"Sluice is changing the number of replicas of each partition to {topic.spec.replicas}"
        return conditions.reconciling_conditions(topic, now, Reason.REASSIGNING, message)
    adopted = None if plan.create else found
    return conditions.ready_conditions(topic, now, _list_warnings(topic, adopted))


def _build_status(
    topic: Topic, plan: TopicChanges, found: TopicDescription | None, all_conditions: list[Condition]
) -> TopicStatus:
    """The status without the fields that steps report. If the topic isn't in Kafka, only the conditions change."""
    if found is None:
        return topic.status.model_copy(update={"conditions": all_conditions})
    return TopicStatus(
        conditions=all_conditions,
        topic_name=found.name,
        topic_id=found.id or None,
        origin=TopicOrigin.CREATED if plan.create else topic_origin(topic, found),
        partitions=plan.partitions or len(found.partitions),
        initial_partitions=len(found.partitions) if plan.create else find_initial_partitions(topic, found.id),
        expired_before=topic.status.expired_before if topic.status.topic_id == found.id else None,
        replicas=found.replication_factor,
        retention=applied_retention(topic, plan.retention, plan.refused),
        retention_generation=applied_generation(topic, plan.refused | plan.ignored),
        shortening=plan.shortening,
        deletion_window=topic.status.deletion_window,
        floors=topic.status.floors,
        config_keys=managed_keys(topic.spec, topic.status.config_keys, plan.refused),
        ignored_config=sorted(plan.ignored),
    )


def _collect_reported_fields(context: Context, topic: Topic, reports: Sequence[StepReport]) -> dict[str, object]:
    fields: dict[str, object] = {}
    for report in reports:
        fields.update(report.fields)
    # Admission may have recorded a deletion since the Topic was read.
    newest_status = status_of(context.index.get(topic.key) or {})
    deletion = newest_status.get("deletion")
    fields["deletion"] = deletion and read_what_is_known(DeletionRequest, deletion)
    return fields


def _find_next_check(reports: Sequence[StepReport]) -> float | None:
    """Seconds until the first step wants to run again. A step that reports a condition does so by default."""
    intervals = []
    for report in reports:
        if report.again == math.inf:
            continue
        if report.again:
            intervals.append(report.again)
        elif report.conditions:
            intervals.append(WATCH_SECONDS)
    return min(intervals, default=None)


def _list_warnings(topic: Topic, adopted: TopicDescription | None) -> str:
    """Warnings about a topic that matches its spec; ``adopted`` is None if the topic was just created."""
    warnings = [] if topic.spec.retention else list(find_doubtful_limits(topic.spec.config))
    if topic.spec.allow_partition_increase:
        warnings.append(
            "spec.allowPartitionIncrease allows every future increase of partitions, even an accidental one: remove "
            "it, and set spec.allowPartitions to the new number when you raise partitions"
        )
    why = None if adopted is None else explain_protected_topic(topic, adopted)
    if adopted is not None and why is not None and topic.spec.deletion_policy is DeletionPolicy.DELETE:
        warnings.append(
            f"topic {adopted.name} won't be deleted with this object, though deletionPolicy is Delete, "
            f"because {why}. To have it deleted, {describe_needed_confirmation(adopted)}"
        )
    return ". ".join(warnings)


def problem_to_error(problem: Problem, again: float | None = None) -> UserError | WaitingError:
    """The exception that reports a plan's problem; ``again``: seconds until a retry that is due in any case."""
    if problem.waiting:
        return WaitingError(problem.reason, problem.message, retry_after=min(CALM_SECONDS, again or CALM_SECONDS))
    return UserError(problem.reason, problem.message, again)


def _publish_verdicts(
    context: Context, topic: Topic, verdicts: Sequence[RetentionVerdict], written: TopicStatus
) -> None:
    before = {(condition.type, condition.reason) for condition in topic.status.conditions}
    for verdict in verdicts:
        if verdict.news or (verdict.reason is not Reason.KEPT and (verdict.type, verdict.reason) not in before):
            context.events.publish(topic, "Warning", verdict.reason, verdict.message)
    lowered = describe_lowered_minimum_retention(topic.status.retention, written.retention)
    if lowered is not None:
        context.events.publish(topic, "Warning", "FloorLowered", lowered)
    raised = describe_raised_maximum_retention(topic.status.retention, written.retention)
    if raised is not None:
        context.events.publish(topic, "Warning", "CeilingRaised", raised)


def _publish_changes(context: Context, topic: Topic, plan: TopicChanges, problem: Problem | None) -> None:
    before = topic.status
    if plan.cuts:
        message = (
            "the retention was shortened with your confirmation, so Kafka will remove the records that exceed the "
            f"new limits: {', '.join(plan.cuts)}"
        )
        context.events.publish(topic, "Warning", "RetentionShortened", ". ".join(filter(None, (message, plan.effect))))
    reported = {condition.reason for condition in before.conditions}
    if problem is not None and not problem.waiting and problem.reason.value not in reported:
        context.events.publish(topic, "Warning", problem.reason, problem.message)


def _publish_new_id(scan: TopicScan, topic: Topic, written: TopicStatus) -> None:
    context = scan.context
    before = topic.status
    if topic.key in scan.restored:
        message = (
            f"topic {written.topic_name} was restored from an archive (its id changed from {before.topic_id} to "
            f"{written.topic_id}). See status.restore of the MessagingCluster for the result"
        )
        context.events.publish(topic, "Normal", Reason.RESTORED, message)
    elif before.topic_id and written.topic_id and before.topic_id != written.topic_id:
        records = describe_archived_copy(scan, topic, before.topic_id) or "Its previous records are gone"
        context.events.publish(
            topic,
            "Warning",
            "TopicRecreated",
            f"topic {written.topic_name} was deleted and created again (its id changed from {before.topic_id} to "
            f"{written.topic_id}). The committed offsets of consumer groups may not match the new topic. {records}",
        )
