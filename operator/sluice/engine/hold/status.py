"""Writes the status of RetentionHolds."""

from collections.abc import Collection, Mapping
from typing import Final

from sluice.api.base import Condition
from sluice.api.objects import Key, RetentionHold, key_of
from sluice.api.reasons import Reason
from sluice.engine.hold.observation import HoldObservation
from sluice.engine.hold.strimzi import StrimziFinding
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.finalizers import add_finalizer, remove_finalizer
from sluice.engine.runtime.loop import explain_error
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.tenants import find_tenant_error
from sluice.kube.errors import KubeError
from sluice.plan.hold.messages import describe_active_hold, describe_hold_damage, describe_hold_end
from sluice.plan.hold.refusal import NOTHING_HELD, explain_refused_hold
from sluice.plan.hold.release import HoldEnd, hold_time_left
from sluice.plan.hold.steps import HoldFacts, HoldMemory
from sluice.plan.hold.strimzi import UNCHECKED, describe_strimzi_topics
from sluice.plan.text import join_sentences, name_items
from sluice.plan.window.lookup import window_ends

CHECK_SECONDS: Final = 30.0
"""Interval between checks that the hold is still in place."""


async def write_hold_memory(context: Context, cluster: Key, hold: RetentionHold, memory: HoldMemory) -> None:
    """Record in a hold's status what it changes in Kafka, and wake the objects of the topics that it has freed."""
    if memory.topics and not hold.deleting:
        await add_finalizer(context, hold)
    fields = {
        "topics": [topic.manifest() for topic in memory.topics.values()] or None,
        "clusterDenied": sorted(memory.on_cluster) or None,
    }
    await conditions.write_fields(context, hold, fields)
    free = {topic.name for topic in hold.status.topics} - memory.topics.keys()
    for kind in ("Topic", "DeletedTopic"):
        for body in context.index.claiming(cluster, kind, free):
            context.enqueue(key_of(body))


async def report_hold(
    context: Context,
    cluster: Key,
    hold: RetentionHold,
    observed: HoldObservation,
    first_offsets: Mapping[str, int],
    policy_error: KubeError | None,
    strimzi: StrimziFinding,
) -> Outcome:
    """Write the status of an active hold: how it is enforced, any records lost, and what its end will delete.

    ``first_offsets`` has the sum of each topic's first offsets, which grows if Kafka deletes records. ``policy_error``
    is the reason why the admission policy isn't up to date, or None.
    """
    now = context.clock()
    facts = observed.facts
    if not hold.deleting:
        await add_finalizer(context, hold)  # uninstalling the chart removes finalizers

    effect_of_end = _describe_end(context, cluster, hold, facts)
    message = f"{describe_active_hold(hold, facts, CHECK_SECONDS, observed.why_watched)}. {effect_of_end}"
    if outside := find_tenant_error(context, hold, "The hold was already in force, and remains in force"):
        message += f". Also: {outside.message}"
    if strimzi.is_forbidden and not strimzi.is_in_doubt:
        message += f". {UNCHECKED}"
    managed = describe_strimzi_topics(strimzi.managing) if strimzi.managing else None
    lost = describe_hold_damage(hold, facts, first_offsets)
    if lost is not None:
        new_conditions = _stall(context, hold, Reason.HOLD_BROKEN, f"{lost}. {managed}" if managed else lost, message)
    elif managed is not None:
        new_conditions = _stall(context, hold, Reason.MANAGED_BY_STRIMZI, managed, f"In the meantime, {message}")
    elif strimzi.is_in_doubt:
        new_conditions = _stall(context, hold, Reason.STRIMZI_UNCHECKED, UNCHECKED, f"In the meantime, {message}")
    elif strimzi.error is not None:
        reason, why = explain_error(strimzi.error)
        unchecked = f"Sluice hasn't checked yet whether Strimzi manages a held topic, because {why}"
        new_conditions = conditions.reconciling_conditions(hold, now, reason, join_sentences([unchecked, message]))
    elif policy_error is not None:
        reason, why = explain_error(policy_error)
        unprotected = f"the cluster and its namespace may not be protected against deletion, because {why}"
        new_conditions = conditions.reconciling_conditions(hold, now, reason, join_sentences([unprotected, message]))
    else:
        reason = Reason.ENFORCED if all(map(facts.enforces, hold.spec.topics)) else Reason.WATCHED
        new_conditions = conditions.ready_conditions(hold, now, message, reason=reason)

    # The time and the offsets of the hold's start are recorded once, and then kept.
    since = hold.status.held_since or now.replace(microsecond=0)
    offsets_at_start = {name: first_offsets[name] for name in hold.spec.topics if name in first_offsets}
    offsets_at_start |= hold.status.first_offsets
    fields = {
        "conditions": new_conditions,
        "held_since": since,
        "first_offsets": offsets_at_start,
        "effect_of_end": effect_of_end,
    }
    await conditions.write_status(context, hold, hold.status.model_copy(update=fields))

    remaining = hold_time_left(hold, now)
    if remaining is None:
        return Outcome(CHECK_SECONDS)
    just_after_end = max(0.0, remaining.total_seconds()) + 1
    return Outcome(min(CHECK_SECONDS, just_after_end))


def _stall(context: Context, hold: RetentionHold, reason: Reason, problem: str, message: str) -> list[Condition]:
    """The conditions of a hold with a problem that a person has to solve. A new problem also gets an Event."""
    if all(condition.reason != reason.value for condition in hold.status.conditions):
        context.events.publish(hold, "Warning", reason, problem)
    return conditions.stalled_conditions(hold, context.clock(), reason, f"{problem}. {message}")


def _describe_end(context: Context, cluster: Key, hold: RetentionHold, facts: HoldFacts) -> str:
    """The message about the records that are deleted when the hold ends."""
    bodies = context.index.claiming(cluster, "Topic", hold.spec.topics)
    topics = [get_readable(context, key_of(body)) for body in bodies]
    windows = window_ends(context.index.claiming(cluster, "DeletedTopic", hold.spec.topics))
    return describe_hold_end(hold.status.topics, facts, [topic for topic in topics if topic is not None], windows)


async def report_hold_end(context: Context, hold: RetentionHold, end: HoldEnd, held: Collection[str]) -> Outcome:
    """Remove an ended hold's finalizer, and write its status; ``held``: topics that other holds still keep.

    Raises:
        UserError: the hold's time was over before it began.
    """
    now = context.clock()
    if hold.status.held_since is None and end.released is None and (why := explain_refused_hold(hold.spec, now)):
        raise UserError(Reason.INVALID_SPEC, f"{NOTHING_HELD}: {why}")
    await remove_finalizer(context, hold)
    message = end.message
    if still := sorted(set(hold.spec.topics).intersection(held)):
        message += f". {name_items('topic', still, 'are')} still held by another RetentionHold"
    new_conditions = conditions.ready_conditions(hold, now, message, reason=end.reason)
    await conditions.write_status(context, hold, hold.status.model_copy(update={"conditions": new_conditions}))
    return Outcome()
