"""Audit log entries of replays. Each fact is written before its effects, so that nothing happens unrecorded."""

import logging
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime
from typing import Any, Final

from sluice.api.base import REQUESTED_BY
from sluice.api.objects import ReplayJob
from sluice.api.replay import ENDED, Mode, ReplayJobSpec, ReplayPhase, ReplayProgress
from sluice.api.replay_pace import in_words
from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.engine.replay.identity import ledger_key_of, run_name_of, twin_key_of
from sluice.engine.runtime.erasure_hmac import read_hmac_key
from sluice.engine.runtime.errors import ClusterRefusesNamespaceError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit import TOPIC as AUDIT
from sluice.journal.audit import AuditLog
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.approval.approvers import broken_glass, read_approvals
from sluice.plan.replay.hidden_filters import hide_filter
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.planning.target import destination_cluster, origin_prefix
from sluice.plan.replay.rewind.new_group_offsets import RewindPlan
from sluice.plan.replay.suspend_resume_cancel import ControlAct, find_control_entry, pace_digest

logger = logging.getLogger(__name__)

_REQUEST_FACTS: Final = {act: AuditFact[act.name] for act in ControlAct}
_AUDITED_FIELDS: Final = {
    "exclude_replayed",
    "headers",
    "provenance",
    "validation",
    "ordering",
    "skip_present",
    "pace",
    "allow_repeats_in",
    "accept",
}
_AUDITED_PLAN_FIELDS: Final = {
    "archive",
    "source_topic_id",
    "target_topic_id",
    "dead_letter_topic_id",
    "topics",
    "destinations",
    "gaps",
    "from_time",
    "to_time",
    "residency",
    "schema_hash",
    "source_schema_hash",
    "target_schema_hash",
    "schema_map",
    "target_partitions",
    "partitioners",
    "tombstone_targets",
    "sharing_groups",
    "owner_group",
}
"""With the offsets and times of the partitions, these are the fields that a plan's description is made from."""
_FINAL_FACTS: Final = {
    AuditFact.COMPLETED: "completed",
    AuditFact.CANCELLED: "was cancelled",
    AuditFact.STARTED: "started",
}
"""Facts that forbid starting the same replay again, in reverse order of occurrence."""
_END_FACTS: Final = {phase: AuditFact[phase.name] for phase in ENDED}


class ReplayAudit:
    """Writes a replay's events to the audit log of its target cluster; dry runs aren't recorded.

    Every method raises what `AuditService.write` raises.
    """

    def __init__(self, context: Context) -> None:
        self._context = context

    async def record_plan(self, job: ReplayJob, plan: ReplayPlan) -> None:
        """Record the frozen plan of a Copy, a Redrive or a dismissal.

        Also raises what `read_hmac_key` raises, because a filter is never recorded in clear text.
        """
        if job.spec.dry_run or not self._context.audit.is_unwritten(job, _entry(job, AuditFact.PLANNED, plan.hash, {})):
            return
        detail = {
            "requestedBy": job.annotations.get(REQUESTED_BY, ""),
            "source": job.spec.source.manifest(),
            **_dump_routing(job.spec),
            **job.spec.model_dump(mode="json", by_alias=True, exclude_defaults=True, include=_AUDITED_FIELDS),
        }
        if job.spec.select is not None:
            detail["select"] = hide_filter(job.spec.select, await read_hmac_key(self._context, job.namespace))
        if source_cluster := origin_prefix(job.spec, job.namespace).rstrip("/"):
            detail["sourceCluster"] = source_cluster
        detail |= {
            "clusterRef": job.spec.cluster_ref.manifest(),
            **_dump_plan_fields(plan),
            "offsets": plan.offsets,
            "partitions": [_dump_range(part) for part in plan.partitions],
        }
        await self._write(job, _entry(job, AuditFact.PLANNED, plan.hash, detail))

    async def record_rewind_plan(self, job: ReplayJob, plan: RewindPlan) -> None:
        """Record the frozen plan of a Rewind, or of its undo."""
        detail: dict[str, Any] = {
            "requestedBy": job.annotations.get(REQUESTED_BY, ""),
            "clusterRef": job.spec.cluster_ref.manifest(),
            "rewind": job.spec.rewind.manifest(),
            **job.spec.model_dump(
                mode="json", by_alias=True, exclude_defaults=True, include={"allow_repeats_in", "accept"}
            ),
            "topicIds": dict(plan.topic_ids),
            "positions": [[m.place.topic, m.place.partition, m.before, m.after] for m in plan.moved],
        }
        distinct = ""
        if plan.targets:  # the plan keeps its hash when its moves are planned again
            detail |= {"inAdvance": True, "targets": plan.list_targets()}
            distinct = plan.moves_hash
        await self._write(job, _entry(job, AuditFact.PLANNED, plan.hash, detail, distinct))

    async def record_approvals(self, job: ReplayJob, plan_hash: str) -> None:
        """Record the plan's approvals so far, and the break-glass if there is one."""
        records = [
            _entry(job, AuditFact.APPROVED, plan_hash, {"by": given.user, "approvedAt": given.at}, given.user)
            for given in read_approvals(job.annotations)
            if given.plan_hash == plan_hash
        ]
        glass = broken_glass(job.annotations, plan_hash, job.status.approval)
        if glass is not None:
            detail = {"by": glass.user, "reason": glass.reason, "brokenAt": glass.at}
            records.append(_entry(job, AuditFact.GLASS_BROKEN, plan_hash, detail, f"{glass.user} {glass.at}"))
        await self._write(job, *records)

    async def record_start(self, job: ReplayJob, plan_hash: str) -> None:
        """Record that records are about to be copied, or a group's offsets to be moved."""
        approval = job.status.approval.manifest() if job.status.approval else None
        detail = {"requestedBy": job.annotations.get(REQUESTED_BY, ""), "approval": approval}
        await self._write(job, _entry(job, AuditFact.STARTED, plan_hash, detail))

    async def record_requests(self, job: ReplayJob) -> None:
        """Record the control requests that were handled, each with its token and, if known, its user."""
        handled = job.status.control.handled if job.status.control else []
        acts = [(ControlAct(known.partition(":")[0]), known) for known in handled]
        entries = [_entry(job, _REQUEST_FACTS[act], "", _describe_request(job, known), known) for act, known in acts]
        await self._write(job, *entries)

    async def record_pace(self, job: ReplayJob, *, changed: bool) -> None:
        """Record a new pace before the workers get it, if admission saw the change or the caller did (``changed``)."""
        act = pace_digest(job.spec.pace)
        act_detail = _describe_request(job, act)
        if changed or "by" in act_detail:
            pace = job.spec.pace
            detail = {**act_detail, "pace": pace.manifest() if pace else None, "message": in_words(pace)}
            distinct = f"{act} {act_detail.get('askedAt', job.generation)}"
            await self._write(job, _entry(job, AuditFact.PACE_CHANGED, "", detail, distinct))

    async def record_pace_edit(self, job: ReplayJob, message: str, version: str) -> None:
        """Record a direct edit of the workers' pace ConfigMap; its resource ``version`` tells edits apart."""
        await self._write(job, _entry(job, AuditFact.PACE_CHANGED, "", {"message": message}, f"edited {version}"))

    async def record_end(
        self, job: ReplayJob, phase: ReplayPhase, message: str, plan_hash: str | None, measured: ReplayProgress | None
    ) -> None:
        """Record the end of a replay in ``phase``; ``plan_hash`` defaults to the one in the status."""
        counts = _list_counts(measured)
        if measured and measured.invalid:
            counts["invalid"] = measured.invalid
        plan_hash = plan_hash or job.status.plan_hash or ""
        await self._write(job, _entry(job, _END_FACTS[phase], plan_hash, {**counts, "message": message}))

    async def record_deletion(self, job: ReplayJob, measured: ReplayProgress | None) -> None:
        """Record that the object is deleted before its replay has ended. If the cluster refuses, only log that."""
        try:
            await self._write(job, _entry(job, AuditFact.DELETED, job.status.plan_hash or "", _list_counts(measured)))
        except (KafkaRefusedError, ClusterRefusesNamespaceError) as error:
            logger.warning("%s: its deletion isn't recorded in the audit log: %s", job.key, error.message)

    async def explain_lost_entry(self, job: ReplayJob, *, never_began: bool = False) -> str | None:
        """Return the reason not to start a replay that has no entry in the ledger, or None.

        The replay must not start if the audit log shows that it ran before, because the ledger has then lost its entry
        through a disk failure or a manual change. ``never_began`` means that the ledger proves that no worker ran. In
        that case, a start in the audit log is ignored, because it is recorded before the workers start.
        """
        times = {fact["fact"]: fact["at"] for fact in await self._read_run(job, run_name_of(job))}
        if never_began:
            times.pop(AuditFact.STARTED, None)
        times = await self._read_lost_twin(job) | times
        for fact, words in _FINAL_FACTS.items():
            if fact in times:
                return (
                    f"according to the audit log (topic {AUDIT}), a replay with this name and spec {words} at "
                    f"{times[fact]}, but its entry is missing from ledger topic {LEDGER}. Running it again could "
                    "duplicate records. To run it anyway, delete this ReplayJob and apply it with another spec.runId"
                )
        return None

    async def _read_lost_twin(self, job: ReplayJob) -> dict[str, str]:
        """The times of the facts about a replay's twin, if the ledger doesn't have that twin."""
        key = twin_key_of(job)
        facts = [] if key == ledger_key_of(job) else await self._read_run(job, run_name(key))
        if facts and await self._context.ledgers.open(await self._connect(job)).has_entry(key):
            return {}
        return {fact["fact"]: fact["at"] for fact in facts}

    async def find_first_time(self, job: ReplayJob) -> datetime | None:
        """The time of the first entry of any object with this name and spec; None if there is no entry."""
        facts = await self._read_run(job, run_name_of(job))
        return min((datetime.fromisoformat(fact["at"]) for fact in facts), default=None)

    async def _read_run(self, job: ReplayJob, run: str) -> list[dict[str, Any]]:
        return await AuditLog(await self._connect(job), self._context.fence).read_run(
            f"{job.namespace}/{job.name}", run
        )

    async def _connect(self, job: ReplayJob) -> KafkaAdmin:
        return await self._context.clusters.connect(destination_cluster(job.spec), job.namespace)

    async def _write(self, job: ReplayJob, *entries: AuditEntry) -> None:
        """Write entries to the audit log of the replay's target cluster, unless it is a dry run or all are written."""
        context = self._context
        if job.spec.dry_run or not any(context.audit.is_unwritten(job, entry) for entry in entries):
            return
        trace_id = context.traces.find_trace_id(job.uid)
        if trace_id is not None:
            entries = tuple(replace(entry, detail={**entry.detail, "traceId": trace_id}) for entry in entries)
        cluster = context.clusters.resolve(destination_cluster(job.spec), job.namespace)
        admin = await self._connect(job)
        await context.audit.write(
            job, cluster, admin, entries, "the replay can't continue until its next step is recorded"
        )


def _dump_range(part: PartitionRange) -> list[str | int]:
    if part.topic:
        return [part.topic, part.partition, part.start, part.end]
    return [part.partition, part.start, part.end]


def _dump_routing(spec: ReplayJobSpec) -> dict[str, Any]:
    """The fields that say where records go. Readers of earlier releases tell a Copy from a Redrive by them."""
    if spec.mode is Mode.DISMISS:
        return {"mode": spec.mode.value}
    if spec.mode is Mode.REDRIVE:
        return {"redrive": spec.redrive.manifest()}
    return {"target": spec.target.manifest()}


def _entry(job: ReplayJob, fact: AuditFact, plan: str, detail: Mapping[str, Any], distinct: str = "") -> AuditEntry:
    return AuditEntry(fact=fact, detail=detail, distinct=distinct, run=run_name_of(job), plan_hash=plan)


def _dump_plan_fields(plan: ReplayPlan) -> dict[str, Any]:
    """The fields of a plan that are set, and the times of its partitions if they have their own."""
    fields = plan.model_dump(mode="json", by_alias=True, exclude_none=True, include=_AUDITED_PLAN_FIELDS)
    times = [
        partition.model_dump(mode="json", by_alias=True, exclude_none=True, include={"from_time", "to_time"})
        for partition in plan.partitions
    ]
    if any(times):
        fields["partitionTimes"] = times
    return {name: value for name, value in fields.items() if value}


def _describe_request(job: ReplayJob, act: str) -> Mapping[str, str]:
    requester = find_control_entry(job.annotations, act)
    detail = {"token": act, "by": requester.user, "askedAt": requester.at, "reason": requester.reason}
    return {name: text for name, text in detail.items() if text}


def _list_counts(measured: ReplayProgress | None) -> dict[str, int]:
    if measured is None:
        return {}
    return {"records": measured.records, "bytes": measured.bytes, "checksum": measured.checksum}
