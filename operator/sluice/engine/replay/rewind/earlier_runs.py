"""A Rewind's entries in the ledger, also from before its cluster was renamed or restored."""

from collections.abc import Mapping, Sequence
from contextlib import aclosing

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay import Wanted
from sluice.api.replay_rewind import Rewind
from sluice.engine.replay.identity import ledger_key_of, twin_key_of
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit import AuditLog
from sluice.journal.audit_entries import AuditFact
from sluice.journal.rewind_ledger import RewindEntries, RewindEntry, RewindLedger, RewindState
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.replay.ledger_key import hash_rewind, make_twin, run_name
from sluice.plan.restore import replays_with_old_offsets


async def read_own_entries(context: Context, admin: KafkaAdmin, ledger: RewindLedger, job: ReplayJob) -> RewindEntries:
    """Read the entries of Rewinds with this name, ``runId`` and ``spec.rewind``, whichever name their cluster had.

    The ledger key has the cluster's name, but the ledger belongs to the Kafka. The entries of the Rewind's twin count
    too. Raises as `RewindLedger.read`.
    """
    key = ledger_key_of(job)
    wanted = {key: hash_rewind(job.spec.rewind), twin_key_of(job): hash_rewind(make_twin(job.spec).rewind)}
    entries = await ledger.read_all_specs(key)
    hashes = {entry.key: entry.spec_hash for entry in entries if entry.spec_hash} | wanted
    # Entries of earlier releases have no hash of their spec.
    if older := [entry for entry in entries if entry.key not in hashes]:
        hashes |= await _read_audited_hashes(context, admin, job, older)

    def is_own(entry: RewindEntry) -> bool:
        if entry.key in hashes:
            return hashes[entry.key] in wanted.values()
        # A plan for the same group whose spec isn't recorded anywhere may be this Rewind's, so it counts.
        return entry.plan is not None and entry.plan.group == job.spec.rewind.group

    # The entry with the present key is sorted last, so that it takes precedence.
    in_order = sorted(entries, key=lambda entry: entry.key == key)
    return RewindEntries.of(entry for entry in in_order if is_own(entry))


async def _read_audited_hashes(
    context: Context, admin: KafkaAdmin, job: ReplayJob, entries: Sequence[RewindEntry]
) -> dict[str, str]:
    """The hashes of the specs of entries that earlier releases wrote, by ledger key. Only the audit log has them."""
    keys = {run_name(entry.key): entry.key for entry in entries}
    hashes = {}
    async with aclosing(AuditLog(admin, context.fence).stream(f"{job.namespace}/{job.name}")) as facts:
        async for fact in facts:
            if fact["fact"] == AuditFact.PLANNED and fact["run"] in keys and "rewind" in fact:
                hashes[keys[fact["run"]]] = hash_rewind(Rewind.model_validate(fact["rewind"]))
    return hashes


async def explain_restored_rewind(
    context: Context, admin: KafkaAdmin, job: ReplayJob, entries: RewindEntries, wish: Wanted
) -> str | None:
    """The reason to refuse a Rewind, or its undo, because its topics were restored since its plan; or None."""
    entry = entries.done or entries.last
    if entry is None or entry.plan is None:
        return None
    restored = await context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))
    moved = {move.place.topic for move in entry.plan.moved}
    topic_ids = {name: topic_id for name, topic_id in entry.plan.topic_ids.items() if name in moved}
    names = replays_with_old_offsets.list_restored(topic_ids, restored)
    if not names:
        return None
    if entry.state is RewindState.COMPLETED:
        if wish is Wanted.UNDO:
            return replays_with_old_offsets.describe_impossible_undo(names)
        return replays_with_old_offsets.explain_lost_rewind(entry.at, names, restored)
    if entry.state is not RewindState.PLANNED or wish is not Wanted.RUN:
        return None
    # The mark that proves a commit is part of the group's offsets, and a restore doesn't keep it.
    facts = await AuditLog(admin, context.fence).read_run(f"{job.namespace}/{job.name}", run_name(entry.key))
    has_started = any(fact["fact"] == AuditFact.STARTED for fact in facts)
    return replays_with_old_offsets.describe_unfinished_rewind(names) if has_started else None


async def explain_previous_goal(context: Context, job: ReplayJob, topic_ids: Mapping[str, str]) -> str | None:
    """The reason to refuse a Rewind to an offset that was chosen before these topics were restored, or None."""
    if not job.spec.rewind.to.offset:
        return None
    restored = await context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))
    return replays_with_old_offsets.explain_previous_offsets(job, topic_ids, restored)
