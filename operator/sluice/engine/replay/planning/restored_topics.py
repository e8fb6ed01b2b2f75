"""The plan of a Copy or a Redrive whose topics were restored from an archive."""

from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import replace

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.identity import ledger_key_of
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import KnownReplay
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.replay.planning.earlier_replays import is_same_run, list_ranges, target_ids
from sluice.plan.replay.planning.frozen_plan import PlanResult
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.target import destination_cluster, is_cross_cluster
from sluice.plan.replay.recreated_topics import skips_by_provenance
from sluice.plan.restore import replays_with_old_offsets
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.warnings.stored_warnings import (
    add_warnings,
)


async def refuse_previous_offsets(context: Context, job: ReplayJob, observed: Sequence[PlanInput]) -> str | None:
    """The reason to refuse a range whose offsets were chosen before its topic was restored, or None."""
    parts = zip(job.spec.parts, observed, strict=True)
    sources = [found.source for part, found in parts if replays_with_old_offsets.has_offset_bound(part.source.range)]
    if not sources:
        return None
    restored = await context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))
    return replays_with_old_offsets.explain_previous_offsets(
        job, {source.name: source.id for source in sources}, restored
    )


async def add_previous_pointers(
    context: Context, job: ReplayJob, observed: PlanInput, planned: PlanResult
) -> PlanResult:
    """Have a Redrive leave out the pointers from before a restore, and warn of them."""
    if planned.plan is None or not observed.origins:
        return planned
    restored = await context.restores.read(cluster_key(destination_cluster(job.spec), job.namespace))
    oldest = (observed.partitions[p.partition].oldest_ms for p in planned.plan.partitions if p.start < p.end)
    plan, warnings = replays_with_old_offsets.mark_previous_pointers(planned.plan, oldest, restored)
    return replace(planned, plan=add_warnings(plan, warnings))


async def check_earlier_copies(
    context: Context, target: KafkaAdmin, job: ReplayJob, observed: Sequence[PlanInput], planned: PlanResult
) -> PlanResult:
    """Refuse, or warn, if replays have copied to the target in another Kafka before their source was restored.

    A restore updates the ledger of its own Kafka. The target's ledger still has the source's previous ids.
    """
    if planned.plan is None or not is_cross_cluster(job.spec):
        return planned
    restored = await context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))
    restored_sources = {
        found.source.id: found.source.name for found in observed if restored.previous_ids(found.source.id)
    }
    if not restored_sources:
        return planned
    warning = None
    async with aclosing(context.ledgers.open(target).find_replays(target_ids(planned.plan))) as entries:
        async for known in entries:
            if not isinstance(known, KnownReplay) or not known.begun:
                continue
            copied = _list_restored_sources(known.entry.plan, planned.plan, restored)
            names = sorted(restored_sources[topic_id] for topic_id in copied & restored_sources.keys())
            if not names:
                continue
            namespace_and_name = "/".join(known.entry.key.split("/")[:2])
            warning = replays_with_old_offsets.describe_earlier_copy(namespace_and_name, names)
            is_own = is_same_run(ledger_key_of(job), known.entry.key)
            if is_own or skips_by_provenance(job.spec):
                refusal = replays_with_old_offsets.refuse_after_earlier_copy(warning.text, is_same_run=is_own)
                return PlanResult(None, refusal)
    return replace(planned, plan=add_warnings(planned.plan, [warning])) if warning else planned


def _list_restored_sources(earlier: ReplayPlan, plan: ReplayPlan, restored: RestoredTopics) -> set[str]:
    """The new ids of the topics from which ``earlier`` copied to a target of ``plan`` before they were restored."""
    targets = target_ids(plan)
    spans = (span for span in list_ranges(earlier) if span.start < span.end and not span.targets.isdisjoint(targets))
    return {restored.current_id(span.source) for span in spans if restored.is_previous(span.source)}
