"""The Topic reconciler. All due topics of a cluster pass its steps together, and share a handful of requests."""

from collections.abc import Mapping, Sequence
from typing import Final

from sluice.api.body import metadata_of
from sluice.api.objects import Key, Topic, cluster_key
from sluice.engine.runtime.first_steps import DueObjects, NameClaims, connect_to_cluster, resolve_cluster
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.runtime.steps import (
    AnyStep,
    DepartureReason,
    for_each,
    notify_leaving,
    run_steps,
)
from sluice.engine.topic.apply import apply_topic_plans, count_shortenings, plan_topics
from sluice.engine.topic.archives import list_reported_by_archives, report_left_out
from sluice.engine.topic.deletion import finalize_topics
from sluice.engine.topic.deletion_window_minimum_retention import (
    add_minimum_retentions_and_windows,
    add_restored_status,
    find_restored_topics,
)
from sluice.engine.topic.delivery import LogSampler, ReplicationCheck
from sluice.engine.topic.drift_scan import DriftScan
from sluice.engine.topic.full_scan import TopicVerifier
from sluice.engine.topic.observation import observe_topics
from sluice.engine.topic.ownership import check_tenant, claim_names
from sluice.engine.topic.retention_checks import RetentionWatcher, check_maximum_retentions
from sluice.engine.topic.retention_classes import TopicClasses
from sluice.engine.topic.schemas import SchemaCheck
from sluice.engine.topic.status import record_expiry, refuse_invalid_specs, report_expiry, write_topic_status
from sluice.engine.topic.step_values import TopicScan
from sluice.engine.topic.trimming_rules import TrimmingRules
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.topic.changes import kafka_name

_OPENING: Final = (resolve_cluster, connect_to_cluster)


def topic_steps(context: Context, watcher: RetentionWatcher) -> list[AnyStep[TopicScan]]:
    """The steps that reconcile Topics which aren't being deleted, in the order in which they run."""
    trimming_rules = TrimmingRules(context)
    return [
        resolve_cluster,  # again: its spec may have changed during the connection or the drift scan
        check_tenant,  # early: a Topic outside of its tenant's names takes no name from another
        claim_names,  # from here on, each topic in Kafka has one Topic
        resolve_cluster,  # again: claiming a name may wait for writes
        add_restored_status,  # later steps need a restored topic's previous keys and minimum retentions
        TopicClasses(context).add_settings,  # before the observation, which reads the keys that a class sets
        observe_topics,
        find_restored_topics,
        add_minimum_retentions_and_windows,  # after the observation: they go by the topic's id
        trimming_rules.recall,  # likewise
        plan_topics,
        count_shortenings,  # before the changes, while the records are still there
        for_each(record_expiry),  # likewise, while Kafka still has the shorter retention
        apply_topic_plans,
        for_each(report_expiry),
        watcher.check_records,  # after the changes: only a retention that Kafka has taken lets Sluice delete records
        check_maximum_retentions,
        report_left_out,
        refuse_invalid_specs,
        trimming_rules.record,
        SchemaCheck(),
        ReplicationCheck(),
        LogSampler(context),
        # A check that no other step needs is a `ReportingStep`, and goes here.
        TopicVerifier(context).report_passes,  # after the steps that ask for a pass
        for_each(write_topic_status),  # last: it has the reports of all steps, and gives each Topic its result
    ]


class TopicReconciler:
    """Brings topics in Kafka to their specs, and keeps them there (`sluice.engine.topic.drift_scan`)."""

    kind = "Topic"

    def __init__(self, context: Context) -> None:
        self._context = context
        self._scans: dict[Key, DriftScan] = context.index.make_cluster_cache()
        self._claims = NameClaims(context, self.kind)
        self._watcher = RetentionWatcher(context)
        self._steps = topic_steps(context, self._watcher)
        self._matching: dict[Key, str] = {}
        """Resource version of each object whose topic was last found to match the spec."""

    def lane(self, key: Key) -> str:
        """The Topic's work queue lane: one per cluster, and a second for deletions."""
        return self._claims.lane(key)

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """Reconcile the Topics of one cluster, and return an outcome or error for each key."""
        due = DueObjects[Topic](self._context, keys)
        results: Results = {**dict.fromkeys(keys, Outcome()), **await self._leave(due)}
        scan = TopicScan(context=self._context, resources=due.live)
        results |= await run_steps(_OPENING, scan)
        if scan.resources:
            for key, result in (await self._apply_with_drift_scan(scan)).items():
                if key in results:
                    results[key] = result
                elif result != Outcome():  # found by the drift scan, so the loop expects no result for it
                    self._context.enqueue(key)
        return results

    async def _leave(self, due: DueObjects[Topic]) -> Results:
        """Finalize the Topics that are being deleted, and forget those that are gone; returns the errors."""
        for topic in due.deleting:
            self._claims.release(topic.key)
        for key in (*due.gone, *due.unreadable):
            self._claims.release(key)
            self._matching.pop(key, None)
            self._watcher.forget(key)
            await notify_leaving(self._steps, key, None, DepartureReason.GONE)
        going = due.finalizing
        if not going:
            return {}
        cluster = cluster_key(going[0].spec.cluster_ref, going[0].namespace)
        return {**await finalize_topics(self._context, cluster, going)}

    async def _apply_with_drift_scan(self, scan: TopicScan) -> Results:
        """Apply the due Topics, and all others of the cluster too if a drift scan is due and finds a difference.

        A drift scan compares a fingerprint of all topics in Kafka with the fingerprints under which all topics matched
        their specs. ``fingerprint`` is None if no scan is due, or if the scan finds a known one.
        """
        cluster = scan.cluster.key
        due = {topic.key for topic in scan.resources}
        drift = self._scans.setdefault(cluster, DriftScan(self._context, cluster))
        drift.schedule()
        drift.note_cluster_spec(self._context.index.get(cluster))
        drift.note_leftover_data(scan.cluster)
        fingerprint = await drift.find_difference(scan.admin) if drift.due else None
        # Kafka hasn't drifted, so skip the Topics that matched before, unless they have changed or an Archive reports
        # them.
        if drift.verified:
            reported_by_archives = list_reported_by_archives(scan)
            scan.resources = [
                t
                for t in scan.resources
                if self._matching.get(t.key) != t.resource_version or kafka_name(t) in reported_by_archives
            ]
        results = await self._apply(scan)
        settled = _is_settled(scan)
        if fingerprint is not None:
            async for topics in drift.read_topics(except_for=due):
                others = TopicScan(context=self._context, resources=topics)
                await run_steps(_OPENING, others)  # errors are reported by each Topic's own reconciliation
                results |= await self._apply(others)
                settled = settled and _is_settled(others)
            if settled:
                drift.trust(fingerprint)
        return results

    async def _apply(self, scan: TopicScan) -> Results:
        """Run the steps, and remember the versions of Topics that match, unless their specs have changed meanwhile."""
        topics = scan.resources
        results = await run_steps(self._steps, scan)
        for topic in topics:
            metadata = metadata_of(self._context.index.get(topic.key) or {})
            if results.get(topic.key) == Outcome() and metadata.get("generation") == topic.generation:
                self._matching[topic.key] = metadata["resourceVersion"]
        return results


def _is_settled(scan: TopicScan) -> bool:
    """Whether the next drift scan can ignore the topics. A change that Kafka refuses doesn't count."""
    return not any(
        plan.reassigning or (plan.due and not isinstance(scan.failures.get(key), KafkaRefusedError))
        for key, plan in scan.plans.items()
    )
