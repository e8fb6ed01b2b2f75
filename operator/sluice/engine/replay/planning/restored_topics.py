"""The plan of a Copy or a Redrive whose topics were restored from an archive."""

from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import replace

from sluice.api.objects import ReplayJob, cluster_key
from sluice.engine.replay.identity import ledger_key_of
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import KnownReplay
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.replay.planning.duplicate_warnings import describe_earlier_copy
from sluice.plan.replay.planning.earlier_replays import is_same_run, target_ids
from sluice.plan.replay.planning.frozen_plan import PlanResult
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.target import destination_cluster, is_cross_cluster
from sluice.plan.replay.recreated_topics import skips_by_provenance
from sluice.plan.restore import replays_with_old_offsets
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
    """Refuse a replay that relies on the offsets of earlier copies to another Kafka, if its source was restored since.

    A restore updates the ledger of its own Kafka. The target's ledger still has the source's previous ids.
    """
    if planned.plan is None or not is_cross_cluster(job.spec):
        return planned
    restored = await context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))
    if not any(restored.previous_ids(found.source.id) for found in observed):
        return planned
    async with aclosing(context.ledgers.open(target).find_replays(target_ids(planned.plan))) as entries:
        async for known in entries:
            if not isinstance(known, KnownReplay) or not known.begun:
                continue
            names = replays_with_old_offsets.list_restored_sources(job.spec, known.entry.plan, planned.plan, restored)
            is_own = is_same_run(ledger_key_of(job), known.entry.key)
            if names and (is_own or skips_by_provenance(job.spec)):
                why = describe_earlier_copy("/".join(known.entry.key.split("/")[:2]), names).text
                return PlanResult(None, replays_with_old_offsets.refuse_after_earlier_copy(why, is_same_run=is_own))
    return planned
