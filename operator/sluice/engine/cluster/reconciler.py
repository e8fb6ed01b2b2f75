"""Reconciler of MessagingClusters. `ClusterReconciler._reconcile_managed` is its table of contents."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial

from sluice.api.body import MutableBody
from sluice.api.objects import Cluster, Key
from sluice.api.placement import Transfer
from sluice.engine.cluster.awaited_users import AwaitedUsers
from sluice.engine.cluster.bootstrap_services import BootstrapServices
from sluice.engine.cluster.closure_step import check_closure, find_closing_archive
from sluice.engine.cluster.deletion_policy import ClusterData
from sluice.engine.cluster.disruption_budget import (
    allow_evictions,
    protect_existing_nodes,
    restrict_evictions,
    tighten_disruption_budget,
)
from sluice.engine.cluster.drained_machines import PausesForDrains
from sluice.engine.cluster.eviction_lock import read_budget
from sluice.engine.cluster.external import KafkaSurveyor, report_external
from sluice.engine.cluster.failover.lost_kubernetes_nodes import recover_lost_nodes
from sluice.engine.cluster.failover.sick_leader_stops import (
    announce_eviction,
    report_sick_leaders,
    start_needed_broker,
    track_stops,
)
from sluice.engine.cluster.failover.sick_leaders import SickLeaderWatch
from sluice.engine.cluster.image_check import ask_for_login_classes
from sluice.engine.cluster.kafka_admin_steps import RunningKafka
from sluice.engine.cluster.keys.broker_certificate_secrets import ShakeHands
from sluice.engine.cluster.keys.expiry_metrics import export_stored_expiry
from sluice.engine.cluster.keys.rotation import load_keys
from sluice.engine.cluster.keys.untrusted_brokers import UntrustedBrokers
from sluice.engine.cluster.log_levels import ReadLogLevels, check_log_levels
from sluice.engine.cluster.log_recovery import ReadRecovery, RecoveryWatches
from sluice.engine.cluster.node_requests import (
    record_node_requests,
    report_node_requests,
)
from sluice.engine.cluster.node_restarts import restart_next_node
from sluice.engine.cluster.nodes import keep_running_order
from sluice.engine.cluster.objects import ClusterObjects, stopped_node_ids
from sluice.engine.cluster.observation import ensure_nodes, observe_cluster
from sluice.engine.cluster.open_listener_support import check_open_listener_support
from sluice.engine.cluster.replicas.cordons import UncordonStopped, uncordon_through_controllers
from sluice.engine.cluster.replicas.leadership import LeaderBalancer
from sluice.engine.cluster.replicas.reassignment import ReplicaMover
from sluice.engine.cluster.replicas.rebalance_advisor import RebalanceAdvisor
from sluice.engine.cluster.replicas.rebalance_previews import RebalancePreviews
from sluice.engine.cluster.replicas.rebalance_runs import warn_of_malformed_request
from sluice.engine.cluster.restart_gate_nodes import add_leftover_nodes, mark_idle_nodes
from sluice.engine.cluster.restore_readiness import assess_restore_readiness
from sluice.engine.cluster.restore_step import ClusterRestores
from sluice.engine.cluster.restored_nodes import stop_restored_nodes
from sluice.engine.cluster.settings_trial import SettingsTrials
from sluice.engine.cluster.stale_request_annotations import record_past_requests
from sluice.engine.cluster.status import (
    MOVES_AGAIN,
    READY_AGAIN,
    ClusterReport,
    build_cluster_status,
    build_observed_status,
)
from sluice.engine.cluster.step_values import (
    KafkaView,
    NodeDecision,
    ObservedCluster,
    ReplicaProgress,
    StrayFoldersView,
)
from sluice.engine.cluster.stray_deletion import delete_requested_strays
from sluice.engine.cluster.stray_folders import StrayFolderCleaner
from sluice.engine.cluster.token_keys import TokenKeys
from sluice.engine.cluster.upgrade.client_sampler import ClientSampler
from sluice.engine.cluster.upgrade.decision import decide_upgrade_step
from sluice.engine.cluster.upgrade.measurements import ReadNode, UpgradeWatches
from sluice.engine.cluster.upgrade.restarts import readiness_times
from sluice.engine.cluster.volume_growth import grow_volumes
from sluice.engine.cluster.zone_spread_conditions import SpreadMonitor
from sluice.engine.cluster.zones import end_first_starts
from sluice.engine.probe.prober import ProbeTargets
from sluice.engine.runtime import conditions
from sluice.engine.runtime.broker_volumes import add_broker_volumes
from sluice.engine.runtime.deletion_wait import RECHECK_SECONDS
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.import_requests import InventoryRequests
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.standby.metrics import measure_stored_standby
from sluice.engine.topic.retention_classes import warn_of_longer_retention
from sluice.kafka.errors import KafkaError
from sluice.kafka.log_levels import read_log_levels
from sluice.kafka.tls_handshake import shake_hands
from sluice.observability.node_metrics import read_log_recovery, read_node
from sluice.plan.cluster.listeners.closed_listeners import warn_of_closed_listeners
from sluice.plan.cluster.nodes.unknown_brokers import warn_of_unknown_brokers
from sluice.plan.cluster.nodes.zones import warn_of_uneven_pools, warn_of_uneven_racks
from sluice.plan.cluster.pods.external_pod_mutations import warn_of_small_limits
from sluice.plan.read_only import is_read_only, says_read_only
from sluice.plan.restore.result import RestoreResult


class ClusterReconciler:
    """Brings up clusters, keeps them as their specs say, and reports on external ones."""

    kind = "MessagingCluster"

    def __init__(
        self,
        context: Context,
        probing: ProbeTargets,
        read: ReadNode = read_node,
        shake: ShakeHands = shake_hands,
        read_recovery: ReadRecovery = read_log_recovery,
        uncordon_stopped: UncordonStopped = uncordon_through_controllers,
        read_levels: ReadLogLevels = read_log_levels,
    ) -> None:
        self._context = context
        self._probing = probing
        self._shake = shake
        self._read_levels = read_levels
        self._untrusted = UntrustedBrokers(context.index, shake)
        self._data = ClusterData(context)
        self._kafka = RunningKafka(context, probing)
        self._watches = UpgradeWatches(context, read)
        self._sick_leaders = SickLeaderWatch(context, probing)
        self._sampler = ClientSampler(context, read)
        self._trials = SettingsTrials(context, read)
        self._pauses = PausesForDrains(context)
        self._recoveries = RecoveryWatches(context.index, context.clock, read_recovery)
        self._strays = StrayFolderCleaner(context)
        self._reassignments = ReplicaMover(context, uncordon_stopped)
        self._previews = RebalancePreviews(context, self._reassignments.meter)
        self._advisor = RebalanceAdvisor(context, self._reassignments.meter)
        self._leaderships = LeaderBalancer(context)
        self._spread = SpreadMonitor(context)
        self._token_keys = TokenKeys(context)
        self._inventories = InventoryRequests(context)
        self._surveys = KafkaSurveyor(context)
        self._users = AwaitedUsers(context)
        self._restores = ClusterRestores(context)
        context.index.subscribe(self._on_index_change)
        probing.report_failing_writes(self._on_failing_writes)

    def _on_failing_writes(self, key: Key) -> None:
        """Look for a sick leader now, instead of at the next reconciliation of a cluster that seems ready."""
        cluster: Cluster | None = self._context.index.resource(key)
        if cluster is not None and cluster.spec.external is None:
            self._context.enqueue(key)

    def _on_index_change(self, key: Key, _: IndexChange, before: MutableBody | None, after: MutableBody | None) -> None:
        """Stop all writes to a cluster that turns read-only: with a spec that can't be read, it isn't reconciled."""
        if key.kind == self.kind and says_read_only(after) and not says_read_only(before):
            self._probing.stop_probe(key)
            self._context.clusters.stop_writing(key)

    def lane(self, key: Key) -> str:
        """The work queue's lane for a cluster: each has its own, so clusters don't wait for each other."""
        return f"{key.namespace}/{key.name}"

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """Reconcile the clusters of one lane, which is a single cluster."""
        return {key: await self._reconcile_one(key) for key in keys}

    async def _reconcile_one(self, key: Key) -> Outcome:
        """Reconcile one cluster according to its state: deleted, being deleted, paused, managed or external.

        If an error in the spec stops that, commands that are waiting for a report or a preview get the error.
        """
        cluster: Cluster | None = self._context.index.resource(key)
        measure_stored_standby(self._context, key)
        if cluster is None:
            await self._forget(key)
            return Outcome()
        if is_read_only(cluster):  # also if it is paused, or can't be reached
            self._probing.stop_probe(key)
        if cluster.deleting:
            if self._users.delays_deletion(cluster):
                return Outcome(requeue_after=RECHECK_SECONDS)
            await self._forget(key)

        try:
            if cluster.deleting:
                await self._data.finalize(cluster)
                return Outcome()
            await self._users.update_finalizer(cluster)
            if cluster.paused:
                self._sampler.drop_samples(key)
                await self._data.pause(cluster)
                return Outcome(requeue_after=None if await self._trials.interrupt(cluster) else MOVES_AGAIN)
            # A cached cluster whose deletion was missed would create nodes without an owner.
            cluster = await read_fresh(self._context, cluster)
            if cluster.spec.external is None:
                outcome = await self._reconcile_managed(cluster)
            else:
                outcome = await self._reconcile_external(cluster)
            await self._inventories.answer(cluster)
            return self._restores.hasten(key, outcome)
        except ChangedError as changed:
            # A concurrent write says nothing about the cluster's health, so its conditions stay.
            return Outcome(requeue_after=changed.retry_after)
        except UserError as error:
            error.retry_after = READY_AGAIN  # nodes that run must be protected meanwhile
            await self._trials.interrupt(cluster)
            await self._inventories.refuse(cluster, error.message)
            await self._previews.refuse(cluster, error.message)
            await self._restores.withdraw_unused_key(cluster)
            raise
        except WaitingError:
            await self._trials.interrupt(cluster)
            await self._restores.withdraw_unused_key(cluster)
            raise

    async def _forget(self, key: Key) -> None:
        await self._restores.leave_agreement(key)
        self._probing.stop_probe(key)
        self._kafka.disks.forget(key)
        self._watches.reset(key)
        self._restores.forget(key)
        self._token_keys.cancel_requests(key)
        self._spread.reset(key)
        self._strays.reset(key)
        self._leaderships.clear_metrics(key)
        self._reassignments.clear_metrics(key)
        await self._context.clusters.forget(key)

    async def _reconcile_external(self, cluster: Cluster) -> Outcome:
        try:
            await report_external(self._context, cluster, self._surveys, self._restores)
        except ChangedError:
            raise
        except (KafkaError, WaitingError) as error:
            await self._inventories.refuse(cluster, error.message)
            raise
        if find_closing_archive(self._context, cluster) is None:
            self._probing.update(cluster)
        else:  # the Deny ACLs may apply to the probe too
            self._probing.stop_probe(cluster.key)
        return Outcome(requeue_after=READY_AGAIN)

    async def _reconcile_managed(self, cluster: Cluster) -> Outcome:
        """Observe, decide, act, report. Steps pass on the frozen values of `sluice.engine.cluster.step_values`.

        The operator can die after any write, and the next reconciliation continues. So the order matters: a step relies
        on what earlier steps have written. A refused write ends only its `ClusterObjects.attempt`, and is reported.

        Where another step belongs: Services, volumes and files in `nodes`; Kafka's settings and its controllers in
        `kafka_admin_steps`; replicas in `replicas`.
        """
        context = self._context
        # Write the Kubernetes objects that the nodes consist of.
        objects = await self._load_objects(cluster)
        observed = await self._build_nodes(objects)
        cluster = await self._record_new_nodes(objects.cluster, observed)
        with objects.attempt():
            await tighten_disruption_budget(objects, observed.view.nodes)
        observed = replace(observed, keys=await load_keys(context, objects, observed.keys))
        bootstrap_services = BootstrapServices(context, objects, observed.identity.cluster_id, observed.desired.nodes)
        bootstrap = await bootstrap_services.ensure()
        # Update Kafka's own state, and restart at most one node.
        kafka = await self._kafka.sync(cluster, objects, observed)
        view = mark_idle_nodes(objects, observed.view, kafka.state, kafka.away, context.clock())
        observed, kafka = await self._sick_leaders.observe(objects, replace(observed, view=view), kafka)

        decide = partial(self._decide_restart, cluster, objects)
        decided = await restart_next_node(context, objects, observed, kafka, decide)
        kafka, decided = await self._trials.advance(objects, observed, kafka, decided)
        await start_needed_broker(context, objects, observed.view.nodes, kafka)
        # Repair and move data.
        async with _update_budget(context, objects, observed, kafka, decided):
            lost = await objects.attempt_step(recover_lost_nodes(context, cluster, objects, observed, kafka), [])
            cluster = await delete_requested_strays(context, cluster, kafka, self._strays.reset)
            strays = await self._clean_strays(cluster, objects, observed, kafka, decided)
            kafka = replace(kafka, clearing=strays.clearing, may_have_strays=strays.may_have_strays)
            replicas = await self._move_replicas(cluster, objects, observed, kafka, decided)
        ready_since = readiness_times(objects, observed.desired.nodes)
        misplaced = await objects.attempt_step(self._leaderships.advance(cluster, ready_since, decided, kafka), True)
        samples = self._kafka.disks.recall(cluster.key)
        growth = await grow_volumes(context, objects, observed.desired, samples, replicas.short)

        # Build the report, advance a restore or a standby, and write the status.
        requests = await report_node_requests(context, objects, kafka, decided)
        cluster = requests.store_in(cluster)
        cluster = await add_broker_volumes(context.kube, cluster, objects.all("PersistentVolumeClaim"))
        report = ClusterReport(
            observed=observed,
            kafka=kafka,
            decided=decided,
            replicas=replicas,
            lost=lost,
            guarded=not read_budget(objects).is_open,
            leaders_misplaced=misplaced,
            notes=[*self._list_notes(objects, observed, kafka), *requests.notes, *strays.notes],
            strays=strays,
            sick=report_sick_leaders(context, objects, kafka, decided),
            growth=growth,
            bootstrap=bootstrap,
            checked_image=await ask_for_login_classes(context, objects, decided.view),
        )
        report = await self._run_checks(cluster, objects, report)
        report = replace(report, restore=await self._advance_restore(cluster, objects, report))
        report = replace(report, closure=await check_closure(context, cluster, has_kafka=report.has_kafka))
        await self._write(cluster, report)
        is_measuring = await self._answer_previews(cluster, objects, report)
        again = min(report.requeue_after(), observed.keys.again, requests.again, report.sick.again)
        return Outcome(requeue_after=min(again, MOVES_AGAIN) if is_measuring else again)

    async def _load_objects(self, cluster: Cluster) -> ClusterObjects:
        """Read the cluster's objects, and store users' requests in the status before any step acts on them."""
        cluster = await record_past_requests(self._context, cluster)
        objects = ClusterObjects(self._context.kube, cluster)
        await objects.load()
        objects.recoveries = await self._recoveries.observe(objects)
        export_stored_expiry(self._context, objects)
        cluster = await record_node_requests(self._context, cluster, objects)
        objects.cluster = keep_running_order(cluster, objects)
        await track_stops(self._context, objects)
        with objects.attempt():
            await self._data.protect(objects.cluster, objects)
        return objects

    async def _build_nodes(self, objects: ClusterObjects) -> ObservedCluster:
        """Write everything that nodes are made of, without restarting any.

        Raises:
            UserError, WaitingError: no node can be built, as with a damaged identity. Only the budget is updated then.
        """
        try:
            with objects.attempt():
                objects.refuse_strimzi_secrets()
            await stop_restored_nodes(objects)
            token_keys = await self._token_keys.ensure(objects)
            observed = await observe_cluster(self._context, objects, self._shake)
            observed = await ensure_nodes(objects, observed)
            await end_first_starts(objects, self._context.clock())
        except ChangedError:
            raise
        except UserError, WaitingError:
            with objects.attempt():
                await protect_existing_nodes(self._context, objects)
            raise
        return replace(
            observed,
            view=add_leftover_nodes(objects, observed.view, self._context.clock()),
            problems=[*observed.problems, *token_keys.problems],
            notes=token_keys.notes,
        )

    async def _record_new_nodes(self, cluster: Cluster, observed: ObservedCluster) -> Cluster:
        """Write new nodes into the status, where clients of the operator look for addresses.

        Nothing else: the cluster's status depends on the steps that follow.
        """
        nodes = ClusterReport.before_kafka(observed).nodes
        if [node.name for node in cluster.status.nodes] == [node.name for node in nodes]:
            return cluster
        self._reassignments.publish_events(cluster, nodes, observed.desired.leaving)
        await conditions.write_fields(self._context, cluster, {"nodes": [node.manifest() for node in nodes]})
        return replace(cluster, status=cluster.status.model_copy(update={"nodes": nodes}))

    async def _decide_restart(
        self, cluster: Cluster, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView
    ) -> NodeDecision:
        decided = await decide_upgrade_step(
            self._context, self._watches, self._sampler, self._probing, cluster, objects, observed, kafka
        )
        return await self._pauses.delay_restart(objects, kafka, decided)

    async def _clean_strays(
        self,
        cluster: Cluster,
        objects: ClusterObjects,
        observed: ObservedCluster,
        kafka: KafkaView,
        decided: NodeDecision,
    ) -> StrayFoldersView:
        brokers = observed.desired.broker_ids
        unchecked = StrayFoldersView(cluster.status.stray_folders, clearing=brokers, may_have_strays=brokers)
        return await objects.attempt_step(self._strays.advance(cluster, observed, kafka, decided), unchecked)

    async def _move_replicas(
        self,
        cluster: Cluster,
        objects: ClusterObjects,
        observed: ObservedCluster,
        kafka: KafkaView,
        decided: NodeDecision,
    ) -> ReplicaProgress:
        unchanged = ReplicaProgress(transfers=observed.transfers, drains=observed.drains.statuses)
        step = self._reassignments.advance(cluster, objects, observed, kafka, decided)
        return await objects.attempt_step(step, unchanged)

    def _list_notes(self, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView) -> list[str]:
        """Warnings for the message of the Ready condition."""
        desired = observed.desired
        return [
            *warn_of_longer_retention(self._context, objects.cluster),
            *kafka.notes,
            *kafka.warnings,
            *warn_of_closed_listeners(kafka.open_listeners),
            *observed.notes,
            *warn_of_small_limits(objects.all("Pod"), objects.all("StatefulSet")),
            *warn_of_uneven_pools(desired.nodes, desired.leaving),
            *warn_of_uneven_racks(desired.nodes, desired.leaving, kafka.brokers),
            *warn_of_unknown_brokers(desired.broker_ids, kafka.brokers, kafka.state),
            *warn_of_malformed_request(objects.cluster),
        ]

    async def _run_checks(self, cluster: Cluster, objects: ClusterObjects, report: ClusterReport) -> ClusterReport:
        """Add the results of the checks that change nothing to the report, and the problems of all attempts."""
        observed = report.observed
        kafka = report.kafka
        observe_replicas = partial(self._reassignments.observe_replicas, objects, observed, kafka)
        untrusted = await self._untrusted.find(objects, unreachable=bool(kafka.unreachable))
        log_levels = await check_log_levels(self._context, cluster, observed, self._read_levels)
        support = await check_open_listener_support(self._context, cluster, observed, self._read_levels)
        spread = await objects.attempt_step(self._spread.check(objects, observed.desired, kafka, report.replicas), [])
        advising = self._advisor.advise(cluster, kafka, report.decided, _list_transfers(report), observe_replicas)
        advice = await objects.attempt_step(advising, None)
        for problem in objects.problems:
            if not problem.waiting:
                self._context.events.publish(cluster, "Warning", problem.reason, problem.message)
        problems = [*objects.problems, *report.lost, *untrusted]
        return replace(
            report, lost=problems, log_levels=log_levels, open_listener_support=support, spread=spread, advice=advice
        )

    async def _advance_restore(self, cluster: Cluster, objects: ClusterObjects, report: ClusterReport) -> RestoreResult:
        """Take the next step of a restore or a standby, which includes its promotion."""
        status = build_observed_status(cluster, report)
        assess = partial(assess_restore_readiness, replace(cluster, status=status), objects, report)
        return await self._restores.advance(cluster, status, has_kafka=report.has_kafka, assess_readiness=assess)

    async def _answer_previews(self, cluster: Cluster, objects: ClusterObjects, report: ClusterReport) -> bool:
        """Answer a request for the preview of a rebalance. Return whether traffic is still being measured for it."""
        observe_replicas = partial(self._reassignments.observe_replicas, objects, report.observed, report.kafka)
        return await self._previews.answer(cluster, report.kafka, _list_transfers(report), observe_replicas)

    async def _write(self, cluster: Cluster, report: ClusterReport) -> None:
        self._reassignments.publish_events(cluster, report.nodes, report.observed.desired.leaving)
        status = build_cluster_status(cluster, report, self._context.clock())
        await conditions.write_status(self._context, cluster, status)


@asynccontextmanager
async def _update_budget(
    context: Context, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView, decided: NodeDecision
) -> AsyncIterator[None]:
    """Refuse the evictions that aren't safe before the block, and allow those that have become safe after it.

    Stopping a removed node in the block needs a closed budget, which stays closed until that node's pod is gone.
    """
    looser = None
    stopped = stopped_node_ids(objects)
    if not decided.restarts:
        with objects.attempt():
            busy = decided.delays_evictions(kafka)
            looser = await restrict_evictions(objects, observed.view.nodes, kafka.state, context.clock(), busy=busy)
    yield
    if looser is not None and stopped_node_ids(objects) == stopped:
        with objects.attempt():
            if await announce_eviction(context, objects, observed.view.nodes, kafka, looser):
                await allow_evictions(objects, looser)


def _list_transfers(report: ClusterReport) -> dict[int, Transfer]:
    """The transfers from before and after this reconciliation, since a short rebalance begins and ends within one."""
    return {**report.observed.transfers, **report.replicas.transfers}
