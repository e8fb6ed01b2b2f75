"""The part of a cluster's reconciliation that talks to Kafka: voters, settings, disks, elections and features."""

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.failover import Failover
from sluice.api.objects import Cluster, Key
from sluice.api.placement import Transfer
from sluice.api.reasons import Reason
from sluice.engine.archive.writer import ARCHIVE_WORKERS
from sluice.engine.cluster import disruption_budget
from sluice.engine.cluster.controllers import settle_votes
from sluice.engine.cluster.disk_metrics import DiskMonitor
from sluice.engine.cluster.dynamic_config import apply_dynamic_config
from sluice.engine.cluster.failover.unclean_elections import run_unclean_elections
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.objects import ClusterObjects, record_identity, stopped_node_ids
from sluice.engine.cluster.share_isolation import isolate_share_groups
from sluice.engine.cluster.step_values import KafkaView, ObservedCluster
from sluice.engine.cluster.upgrade.feature_levels import finalise_features
from sluice.engine.cluster.upgrade.restarts import kafka_state
from sluice.engine.probe.prober import ProbeTargets
from sluice.engine.replay.identity import REPLAY_WORKERS
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.open_listener_watch import OpenListenerWatch
from sluice.engine.user.orphaned_principals import OrphanedAccess
from sluice.engine.workers.orphaned_credentials import OrphanedCredentials
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import BrokerStartingError, KafkaError, KafkaRefusedError
from sluice.manifests import names
from sluice.plan.cluster.nodes import identity
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.pods.starting_brokers import find_starting_brokers
from sluice.plan.problem import Problem
from sluice.plan.replicas import broker_removal_and_transfers
from sluice.plan.times import format_time

BRIEF_OUTAGE: Final = timedelta(seconds=10)
"""Time without an answer of Kafka after which a cluster whose nodes all run is no longer ready: electing a controller
takes a moment."""
SILENCE: Final = timedelta(minutes=1)
"""Time without an answer of Kafka after which a node that still runs is restarted without asking it."""


class RunningKafka:
    """Reconciles the state inside Kafka for managed clusters, and remembers since when Kafka doesn't answer."""

    def __init__(self, context: Context, probing: ProbeTargets) -> None:
        self._context = context
        self._probing = probing
        self.disks = DiskMonitor(context)
        self._leftovers = [OrphanedCredentials(context, kind) for kind in (REPLAY_WORKERS, ARCHIVE_WORKERS)]
        self._orphans = OrphanedAccess(context)
        self._open_listeners = OpenListenerWatch(context)
        self._silent_since: dict[Key, datetime] = context.index.make_cluster_cache()

    async def sync(self, cluster: Cluster, objects: ClusterObjects, observed: ObservedCluster) -> KafkaView:
        """Read Kafka's state, update its voters, broker settings and feature levels, and return what was found.

        Each step adds its results to ``view``. If Kafka stops responding, the view so far is returned with the outage.
        A refusal inside ``objects.attempt()`` ends only that step, and is recorded in ``objects``.
        """
        self._note_starting_brokers(objects, observed)
        view = KafkaView(identity=observed.identity, away=observed.away, notes=self._orphans.recall_notes(cluster))
        view = replace(view, open_listeners=self._open_listeners.report_unchecked(cluster))
        if not any(node.broker and node.health is NodeHealth.READY for node in observed.view.nodes):
            self.disks.clear_metrics(cluster.key)
            return view
        began = self._context.clock()
        try:
            admin = await self._context.clusters.admin_of(cluster.key)
            description, quorum = await asyncio.gather(admin.describe_cluster(), admin.describe_quorum())
            serving = {broker.id for broker in description.active_brokers}
            away, gone = self._absences(cluster, objects, observed, serving)
            snapshot = KafkaSnapshot(admin)
            view = replace(view, description=description, snapshot=snapshot, away=away, gone=gone)

            # A request that Kafka or Kubernetes refuses ends only its own step.
            if not view.identity.bootstrapped and identity.is_quorum_complete(view.identity, quorum):
                with objects.attempt():
                    known = await record_identity(objects, replace(view.identity, bootstrapped=True))
                    view = replace(view, identity=known)
            if view.identity.bootstrapped:
                votes = await settle_votes(objects, admin, observed.desired, quorum)
                for change in votes.changes:
                    self._context.events.publish(cluster, "Normal", Reason.VOTERS_CHANGED, change)
                view = replace(view, votes=votes)
                quorum = votes.quorum

            with objects.attempt():
                view = replace(view, open_listeners=await self._open_listeners.check(cluster, admin))
            brokers = observed.desired.count_brokers_for_defaults(cluster.spec)
            config = await apply_dynamic_config(self._context, cluster, admin, brokers, serving)
            view = replace(view, rates=config.rates, problems=config.problems)
            view = replace(view, settings=config.settings, tightened=config.tightened)
            view = replace(view, misconfigured=config.unverified, warnings=config.warnings, cordons=config.cordons)
            view = replace(view, changed_settings=dict.fromkeys(config.changed, format_time(self._context.clock())))

            may_restart = _may_restart_node(cluster, observed, view)
            if may_restart or await disruption_budget.needs_restart_gate(objects, snapshot, quorum):
                view = replace(view, state=await kafka_state(snapshot, description, quorum))

            with objects.attempt() as measuring:
                storage = await self.disks.measure(
                    cluster, snapshot, serving, is_moving=bool(config.rates), claims=observed.claims
                )
                view = replace(view, storage=storage, gaining=self.disks.find_gaining(cluster.key))
            if measuring.failed:
                self.disks.clear_metrics(cluster.key)

            with objects.attempt():
                elections = await run_unclean_elections(self._context, cluster, admin, description)
                view = replace(view, elections=elections, problems=[*view.problems, *elections.problems])
            with objects.attempt():
                view = await self._finalise_features(cluster, objects, observed, admin, view)
            await self._clean_up(cluster, objects, admin)
            if observed.view.at_rest or observed.view.ready:  # a canary can be observed for hours
                with objects.attempt():
                    await isolate_share_groups(admin)
            with objects.attempt():
                view = replace(view, notes=await self._orphans.remove_due(cluster, admin))
            self._silent_since.pop(cluster.key, None)
        except (KafkaError, ClusterNotReadyError) as error:
            view = self._add_outage(cluster, view, error, began)
            self.disks.clear_metrics(cluster.key)
        self._probing.update(cluster)
        return view

    def _note_starting_brokers(self, objects: ClusterObjects, observed: ObservedCluster) -> None:
        stopped = stopped_node_ids(objects)
        brokers = {node.id: node.name for node in observed.view.nodes if node.broker and node.id not in stopped}
        pods = {id_: objects.get("Pod", names.pod(name)) for id_, name in brokers.items()}
        starting = find_starting_brokers(brokers, pods, self._context.clock())
        self._context.clusters.note_starting(objects.cluster.key, starting)

    async def _finalise_features(
        self, cluster: Cluster, objects: ClusterObjects, observed: ObservedCluster, admin: KafkaAdmin, view: KafkaView
    ) -> KafkaView:
        leftover = [node.name for node in observed.desired.leftover]
        unready = [node.name for node in observed.view.nodes if node.health is not NodeHealth.READY]
        return await finalise_features(
            self._context, cluster, objects, admin, view, leftover, at_rest=observed.view.at_rest, unready=unready
        )

    async def _clean_up(self, cluster: Cluster, objects: ClusterObjects, admin: KafkaAdmin) -> None:
        """Remove leftovers from Kafka, and check the audit log's topic."""
        for leftovers in self._leftovers:
            with objects.attempt():
                await leftovers.sweep(cluster, admin)
        with objects.attempt():
            await self._context.audit.check(cluster, admin)

    def _add_outage(
        self, cluster: Cluster, view: KafkaView, error: KafkaError | ClusterNotReadyError, began: datetime
    ) -> KafkaView:
        """Add to what was read so far that Kafka has stopped answering, in the attempt that ``began`` then."""
        silence = self._context.clock() - self._silent_since.setdefault(cluster.key, began)
        brief_outage = silence < BRIEF_OUTAGE and conditions.is_ready(cluster)
        view = replace(view, unreachable=error.message, brief_outage=brief_outage, may_answer=silence < SILENCE)
        view = replace(view, is_starting=isinstance(error, BrokerStartingError))
        if isinstance(error, KafkaRefusedError):
            view = replace(view, problems=[*view.problems, Problem(error.reason, error.message)])
        return view

    def _absences(
        self, cluster: Cluster, objects: ClusterObjects, observed: ObservedCluster, serving: set[int]
    ) -> tuple[Mapping[int, str], frozenset[int]]:
        """Return since when each broker that should run hasn't been serving, and the ids of those that count as gone.

        A broker is gone when Sluice has waited for it as long as ``spec.failover`` allows.
        """
        now = self._context.clock()
        patience = (cluster.spec.failover or Failover()).patience
        ready_times = [
            member.ready_since
            for member in observed.view.members
            if member.node.broker and member.node.health is NodeHealth.READY
        ]
        up_since = min((since for since in ready_times if since is not None), default=None)
        running = sorted(observed.desired.broker_ids - (stopped_node_ids(objects) & observed.desired.leaving))
        away = broker_removal_and_transfers.away_since(cluster.status.nodes, running, serving, now)
        # A broker that recovers its logs is coming back with its data. A replacement that has begun goes on.
        recovering = {
            node.id
            for node in cluster.status.nodes
            if node.transfer is not Transfer.REPLACED
            if node.name in objects.recoveries and objects.recoveries[node.name].is_worth_waiting_for(now)
        }
        gone = broker_removal_and_transfers.find_gone_brokers(away, up_since, patience, now)
        return away, gone - recovering


def _may_restart_node(cluster: Cluster, observed: ObservedCluster, view: KafkaView) -> bool:
    """Whether nodes are changing or a restart is requested, so that the restart gate needs Kafka's state."""
    if observed.view.stale or observed.settling or view.tightened:
        return True
    if view.votes is not None and view.votes.waits:
        return True
    return cluster.status.restart is not None and cluster.status.restart.is_open
