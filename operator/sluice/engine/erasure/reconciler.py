"""The Erasure reconciler. Erasures of one topic are reconciled in turn, since they share the topic's settings.

A result is stored in the status first. Then the key's Secret is deleted, the settings are restored and the result is
written to the audit log (the certificate). Only then does ``status.phase`` show the result.
"""

import logging
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final

from sluice.api.body import MutableBody, status_of
from sluice.api.erasure import ErasurePhase, ErasurePlan, ErasureResult
from sluice.api.objects import Cluster, Erasure, Key, cluster_key, clusters_of, key_of, ready_condition
from sluice.engine.erasure import compaction_settings
from sluice.engine.erasure.archives import ErasureArchives
from sluice.engine.erasure.audit import audit_erasure_result
from sluice.engine.erasure.certificate_times import CertificateTimes
from sluice.engine.erasure.find_key_copies import find_copies, has_new_copies
from sluice.engine.erasure.key import delete_key, read_key
from sluice.engine.erasure.observation import observe_erasure
from sluice.engine.erasure.search_and_tombstones import ErasureReader, UnfinishedError
from sluice.engine.erasure.shared_key_searches import ErasureProgress, OtherErasures
from sluice.engine.erasure.status import report_erasure_result, save_erasure_status
from sluice.engine.erasure.steps import KEEP_READING, ErasureRun
from sluice.engine.runtime.bulk import call_each, cluster_key_of, get_readable
from sluice.engine.runtime.deletion import Errors, finalize_resources
from sluice.engine.runtime.errors import ClusterNotFoundError
from sluice.engine.runtime.finalizers import add_finalizer, finalizer_of, read_fresh, remove_finalizer
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.retention import read_brokers
from sluice.kube.errors import KubeError
from sluice.plan.erasure import expiry, results
from sluice.plan.erasure.archives import await_archives, is_awaiting_archives, list_hidden, list_readable
from sluice.plan.erasure.key_copy_locations import merge_copies
from sluice.plan.erasure.key_search import single_offset_spans
from sluice.plan.erasure.refusal import ErasureTarget
from sluice.plan.erasure.steps import poll_interval
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.ownership import allows_namespace, name_in_kafka
from sluice.plan.read_only import is_read_only
from sluice.plan.settings.deleted_cluster_messages import describe_waiting_erasure

logger = logging.getLogger(__name__)

READ_SECONDS: Final = 10.0
"""Time for reading that the erasures of one topic share in one reconciliation."""
_FOLLOW_SECONDS: Final = 3600.0
"""Longest time between two checks of the records that a finished erasure has left for Kafka to remove."""
_RELATED_KINDS: Final = ("MessagingCluster", "Topic", "DeletedTopic", "RetentionHold", "ConsumerGroup", "ReplayJob")


class ErasureReconciler:
    """Erases all records of a key from a topic, and verifies that they are gone."""

    kind = "Erasure"

    def __init__(self, context: Context) -> None:
        self._context = context
        self._progress: dict[Key, ErasureProgress] = {}
        """Each Erasure's UID and unfinished searches."""
        self._certificates = CertificateTimes(context)
        context.index.subscribe(self._on_index_change)

    def lane(self, key: Key) -> str:
        """The queue lane: one for each Kafka topic, whichever MessagingCluster an Erasure reaches it through."""
        body = self._context.index.get(key)
        if body is None:
            return str(key)
        cluster = cluster_key_of(body)
        kafka = status_of(self._context.index.get(cluster) or {}).get("clusterId")
        return f"{kafka or cluster} {body['spec'].get('topic')}"

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """Advance these Erasures of one topic in turn, and return the outcome or error of each."""
        answers = await call_each(keys, lambda key: self._run_steps(key, READ_SECONDS / len(keys)), limit=1)
        return dict(zip(keys, answers, strict=True))

    async def _run_steps(self, key: Key, seconds: float) -> Outcome:
        """Advance the Erasure. If it is deleted, drop its progress, and finalize it if it still has the finalizer."""
        erasure: Erasure | None = get_readable(self._context, key)
        if erasure is not None and not erasure.deleting:
            try:
                return await ErasureLifecycle(
                    context=self._context,
                    erasure=erasure,
                    progress=self._progress,
                    certificates=self._certificates,
                    seconds=seconds,
                ).advance()
            except ClusterNotFoundError as error:
                # The message is extended if the Erasure still has to restore topic settings.
                if not erasure.status.former_settings:
                    raise
                raise error.with_message(describe_waiting_erasure(erasure)) from error
        self._progress.pop(key, None)
        if erasure is not None and finalizer_of(self.kind) in erasure.finalizers:
            await ErasureLifecycle(
                context=self._context,
                erasure=erasure,
                progress=self._progress,
                certificates=self._certificates,
                seconds=seconds,
            ).finalize()
        return Outcome()

    def _on_index_change(self, key: Key, _: IndexChange, before: MutableBody | None, after: MutableBody | None) -> None:
        """Wake expiring Erasures when another object's change may affect their date or their list of copies."""
        body = after or before
        if body is None or key.kind not in _RELATED_KINDS or _applied_state(before) == _applied_state(after):
            return
        # A change of a Topic or DeletedTopic affects only that topic's Erasures. Other changes affect all of them.
        topic = name_in_kafka(body) if key.kind in ("Topic", "DeletedTopic") else None
        clusters = [key] if key.kind == "MessagingCluster" else clusters_of(body)
        for cluster in clusters:
            for erasure in self._context.index.of_cluster(cluster, self.kind):
                result = status_of(erasure).get("result") or {}
                is_expiring = result.get("phase") == ErasurePhase.EXPIRING
                if is_expiring and topic in (None, erasure["spec"].get("topic")):
                    self._context.enqueue(key_of(erasure))


@dataclass(kw_only=True)
class ErasureLifecycle:
    """The steps of one Erasure in one reconciliation, which may read records for ``seconds``.

    ``erasure`` is the object as last written; ``progress`` has the unfinished searches of all Erasures.
    """

    context: Context
    erasure: Erasure
    progress: dict[Key, ErasureProgress]
    certificates: CertificateTimes
    seconds: float
    result: ErasureResult = field(init=False)

    async def advance(self) -> Outcome:
        """Run the steps in order, until one returns an `Outcome`."""
        for step in (
            self._add_finalizer,
            self._reach_result,
            self._load_result,
            self._publish_result,
            self._remove_finalizer,
            self._follow_archives,
            self._follow_records,
            self._report_result,
        ):
            outcome = await step()
            if outcome is not None:
                return outcome
        return Outcome(_FOLLOW_SECONDS if list_readable(self.erasure.status) else None)

    async def finalize(self) -> None:
        """Delete the key's Secret, and restore the topic's settings, for an Erasure that is being deleted."""
        if self.erasure.status.result is None:
            await self._stop("its object was deleted")
        erasure = self.erasure
        await self._delete_key()

        async def undo(_: Sequence[Erasure]) -> Errors:
            result = erasure.status.result
            if result is not None:
                await self._conclude(result)
            return {}

        # Only an erasure that has started to compact the topic or to hide the key in an archive needs a cleanup.
        begun = [erasure] if erasure.status.compaction is not None or list_hidden(erasure.status) else []
        cluster = cluster_key(erasure.spec.cluster_ref, erasure.namespace)
        # Its status may be the only record of the topic's previous settings.
        lowered = [erasure.key] if erasure.status.former_settings else []
        errors = await finalize_resources(self.context, cluster, [erasure], due=begun, undo=undo, remembering=lowered)
        for error in errors.values():
            raise error

    async def _add_finalizer(self) -> None:
        if self.erasure.status.result is None:
            await add_finalizer(self.context, self.erasure)
            self.erasure = await read_fresh(self.context, self.erasure)  # a previous leader may be ahead of the index

    async def _reach_result(self) -> Outcome | None:
        """Continue an erasure that has no result yet. Return an `Outcome` if it has to wait, and None otherwise."""
        erasure = self.erasure
        if erasure.status.result is not None:
            return None
        key = await read_key(self.context, erasure)
        if key is None:
            await self._stop(f"Secret {erasure.spec.secret_name}, which contained the key, was deleted")
            return None
        if erasure.status.plan is None:  # later, a namespace that is no longer allowed ends the erasure
            await self.context.clusters.connect(erasure.spec.cluster_ref, erasure.namespace)
        cluster, admin = await self._connect()
        return await ErasureRun(
            context=self.context, erasure=erasure, cluster=cluster, admin=admin, reader=self._reader(admin), key=key
        ).run()

    async def _load_result(self) -> Outcome | None:
        erasure: Erasure | None = get_readable(self.context, self.erasure.key)
        if erasure is None or erasure.status.result is None:
            return Outcome()
        self.erasure = erasure
        self.result = erasure.status.result
        return None

    async def _publish_result(self) -> None:
        if self.erasure.status.phase is not self.result.phase:
            self.progress.pop(self.erasure.key, None)
            await self._delete_key()
            await self._conclude(self.result)
            await self._report_result()

    async def _remove_finalizer(self) -> None:
        await remove_finalizer(self.context, self.erasure)

    async def _follow_archives(self) -> Outcome | None:
        """Update the erasure's progress in the archives that hide the key, but can still decrypt its records.

        A date may have to be corrected, or the encryption keys may have been destroyed. After such a change, the phase
        is cleared, so that the next reconciliation writes a new certificate. Return None if nothing has changed.
        """
        status = self.erasure.status
        now = self.context.clock().replace(microsecond=0)
        readable = list_readable(status)
        if not readable:
            return None
        cluster, admin = await self._connect()
        archives = ErasureArchives(self.context, self.erasure, cluster)
        updated = [
            await archives.follow(entry, admin, now) if entry in readable else entry for entry in status.archives
        ]
        if updated == status.archives:
            return None
        result = await_archives(self.result, status.model_copy(update={"archives": updated}), now)
        await self._save(archives=updated, result=result, phase=None)
        return KEEP_READING

    async def _follow_records(self) -> Outcome | None:
        """Check whether the records that the erasure has left for Kafka to remove (tombstones, expiring values) are
        gone.

        If they are gone, write the final result to the audit log. Otherwise, report any delay, and return when to check
        again. None means that the reconciliation continues with its next step.
        """
        result = self.result
        plan = self.erasure.status.plan
        if result.phase not in results.FOLLOWED or plan is None or is_awaiting_archives(result):
            return None
        cluster, admin = await self._connect()
        target = await observe_erasure(self.context, self.erasure, cluster, admin)
        topic = _find_planned_topic(target, plan)
        try:
            is_readable = await self._is_any_record_readable(admin, topic, result)
        except UnfinishedError:
            return KEEP_READING

        now = self.context.clock().replace(microsecond=0)
        why_other_kafka = target.explain_other_kafka(plan)
        remaining_files = None
        if result.phase is ErasurePhase.EXPIRING and topic is not None and why_other_kafka is None:
            # Files may still contain records that can no longer be read.
            remaining_files = None if is_readable else expiry.explain_remaining_files(result, target, now)
            if (is_readable or remaining_files) and await self._correct_result(plan, target, cluster, admin, now):
                return KEEP_READING

        delay = why_other_kafka or (
            expiry.explain_expiry_delay(result, target, now) if is_readable else remaining_files
        )
        if is_readable or delay is not None:
            await self._report_result(delay)
            return Outcome(_choose_follow_interval(result, now))

        await self._add_later_copies(plan, target, cluster)
        gone = results.all_gone_result(self.erasure.spec.topic, plan, result, now, topic_deleted=topic is None)
        self.result = await_archives(gone, self.erasure.status, now)
        await self._conclude(self.result)
        return None

    async def _is_any_record_readable(
        self, admin: KafkaAdmin, topic: TopicDescription | None, result: ErasureResult
    ) -> bool:
        """Read the offsets of the records that the erasure has left in the topic.

        Raises:
            UnfinishedError: the reading continues in the next reconciliation.
        """
        reader = self._reader(admin)
        searches = await reader.read("left", topic, single_offset_spans(topic, result.left), None) if topic else []
        reader.discard_progress()
        return any(search.records for search in searches)

    async def _add_later_copies(self, plan: ErasurePlan, target: ErasureTarget, cluster: Cluster) -> None:
        """Add to the status the copies that were made since the search, for example by replays."""
        copies = await find_copies(self.context, self.erasure, plan.topic_id, None)
        copies += await ErasureArchives(self.context, self.erasure, cluster).list_unreached(target)
        await self._save(copies=merge_copies(self.erasure.status.copies, copies))

    async def _report_result(self, delay: str | None = None) -> None:
        self.erasure = await report_erasure_result(self.context, self.erasure, self.result, delay)

    async def _correct_result(
        self, plan: ErasurePlan, target: ErasureTarget, cluster: Cluster, admin: KafkaAdmin, now: datetime
    ) -> bool:
        """Replace a result whose date or copies are no longer true; return whether it was replaced.

        The phase is cleared until the correction has its certificate in the audit log, as for any result.
        """
        erasure = self.erasure
        result = self.result
        name = erasure.spec.topic
        copies = erasure.status.copies
        later = expiry.corrected_expiry(plan, result, target, await read_brokers(admin), now)
        if later is not None:
            result = results.with_expiry(name, plan, result, target, later, now)
        elif expiry.is_erasure_overdue(result, now) and not expiry.is_erasure_overdue(result, result.at):
            result = results.overdue_result(name, plan, result, now)
        elif await self.certificates.has_later(cluster, admin, erasure, result):
            # After a restore of Kubernetes, the last certificate may have a date that this status doesn't know.
            result = result.model_copy(update={"at": now})
        if has_new_copies(self.context, erasure):
            copies = merge_copies(copies, await find_copies(self.context, erasure, plan.topic_id, None))
        if (result, copies) == (erasure.status.result, erasure.status.copies):
            return False
        await self._save(result=result, copies=copies, phase=None)
        return True

    async def _delete_key(self) -> None:
        """The certificate waits for the deletion of the key's Secret, but the topic's settings don't."""
        try:
            await delete_key(self.context, self.erasure)
        except KubeError:
            await self._restore_settings()
            raise

    async def _restore_settings(self) -> None:
        erasure = self.erasure
        if not erasure.status.former_settings:
            return
        cluster, admin = await self._connect()
        await compaction_settings.restore_topic_settings(self.context, erasure, admin)
        await self._save(former_settings=[])
        for body in self.context.index.claiming(cluster.key, "Topic", [erasure.spec.topic]):
            self.context.enqueue(key_of(body))  # its changes may have waited for the erasure

    async def _conclude(self, result: ErasureResult) -> None:
        """Restore the topic's settings, and write the result to the audit log as the erasure's certificate.

        If the cluster is read-only or doesn't allow the namespace, only an erasure that has begun gets a certificate.
        """
        erasure = self.erasure
        await self._restore_settings()
        cluster, admin = await self._connect()
        may_write = allows_namespace(cluster, erasure.namespace) and not is_read_only(cluster)
        if may_write or erasure.status.compaction is not None or list_hidden(erasure.status):
            self.certificates.note(cluster, erasure, result)
            try:
                await audit_erasure_result(self.context, cluster, admin, self.erasure, result)
            except KafkaRefusedError as error:
                if not erasure.deleting:
                    raise
                logger.warning("%s is deleted without a certificate: %s", erasure.key, error.message)

    def _reader(self, admin: KafkaAdmin) -> ErasureReader:
        key = self.erasure.key
        uid = self.erasure.uid
        if key not in self.progress or self.progress[key].uid != uid:
            self.progress[key] = ErasureProgress(uid)
        searching = [progress for other, progress in self.progress.items() if other != key and progress.searches]
        others = OtherErasures(searching, self._wake_others)
        return ErasureReader(self.context, admin, self.progress[key], others, time.monotonic() + self.seconds)

    def _wake_others(self) -> bool:
        """Queue the topic's other Erasures that may be about to read it; return whether there are any."""
        erasure = self.erasure
        bodies = self.context.index.of_cluster(cluster_key(erasure.spec.cluster_ref, erasure.namespace), "Erasure")
        others = [
            key_of(body)
            for body in bodies
            if body["spec"].get("topic") == erasure.spec.topic and "result" not in status_of(body)
            if key_of(body) != erasure.key
        ]
        for key in others:
            self.context.enqueue(key)
        return bool(others)

    async def _connect(self) -> tuple[Cluster, KafkaAdmin]:
        erasure = self.erasure
        cluster = cluster_key(erasure.spec.cluster_ref, erasure.namespace)
        return await self.context.clusters.connect_for_cleanup(cluster)

    async def _stop(self, why: str) -> None:
        now = self.context.clock().replace(microsecond=0)
        await self._save(result=results.stopped_result(self.erasure.status, why, now))

    async def _save(self, **fields: Any) -> None:
        self.erasure = await save_erasure_status(self.context, self.erasure, **fields)


def _find_planned_topic(target: ErasureTarget, plan: ErasurePlan) -> TopicDescription | None:
    """The topic in Kafka, unless it was deleted or created again since the plan was made."""
    if target.topic is not None and target.topic.id == plan.topic_id:
        return target.topic
    return None


def _choose_follow_interval(result: ErasureResult, now: datetime) -> float:
    """Seconds until the next check of the remaining records. One check comes just after they are due to be gone."""
    seconds = poll_interval(result.at, now, _FOLLOW_SECONDS, least=_FOLLOW_SECONDS / 60)
    if result.gone_by is None or result.gone_by < now:
        return seconds
    return min(seconds, (result.gone_by - now).total_seconds() + 1)


def _applied_state(body: MutableBody | None) -> object:
    """The parts of a status that change when Sluice has applied something."""
    status = status_of(body or {})
    ready = ready_condition(body or {}).get("reason")
    return body is None, status.get("observedGeneration"), status.get("retention"), status.get("topics"), ready
