"""Tries tightened limits on one broker, as `sluice.plan.cluster.upgrade.settings_trial` decides.

The record is stored before a broker gets the limits, and ends only after it has lost them. So the operator may be
killed anywhere. If the record is lost, the limits are found by their markers.
"""

import logging
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime

from sluice.api.objects import Cluster, Key
from sluice.api.settings_trial import SettingsTrial
from sluice.api.upgrade import ACCEPT_ANNOTATION, RETRY_ANNOTATION, Upgrade, UpgradePhase
from sluice.engine.cluster.broker_overrides import remove_overrides
from sluice.engine.cluster.node_restarts import export_progress, restart_single_node
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.status import PHASES
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, ObservedCluster
from sluice.engine.cluster.upgrade.client_sampler import ClientSampler
from sluice.engine.cluster.upgrade.measurements import ReadNode
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.manifests import names
from sluice.plan.cluster.config.client_limits import MARKERS
from sluice.plan.cluster.upgrade.baseline import recall_steady_offsets
from sluice.plan.cluster.upgrade.client_samples import ClientSample, seconds_of_client_baseline
from sluice.plan.cluster.upgrade.node_revisions import is_upgrading
from sluice.plan.cluster.upgrade.settings_trial import (
    ObservedTrial,
    TrialStep,
    end_trial,
    list_trial_disturbances,
    plan_trial_step,
)
from sluice.plan.times import format_time

_LOG = logging.getLogger(__name__)


class SettingsTrials:
    """Advances the trial of each cluster, and keeps its samples."""

    def __init__(self, context: Context, read: ReadNode) -> None:
        self._context = context
        self._sampler = ClientSampler(context, read)
        self._unseen_since: dict[Key, datetime] = context.index.make_cluster_cache()

    async def advance(
        self, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView, decided: NodeDecision
    ) -> tuple[KafkaView, NodeDecision]:
        """Take the next step. Return ``kafka`` with the trial, and ``decided`` with its restart, if there is one."""
        cluster = objects.cluster
        policy = cluster.spec.upgrade or Upgrade()
        state = await self._observe(objects, observed, kafka, decided)
        step = plan_trial_step(cluster.status.settings_trial, state, policy, self._context.clock())
        has_acted = await objects.attempt_step(self._carry_out(cluster, step), False)
        record = self._read_record(cluster)
        kafka = replace(kafka, trial=TrialStep(record, step.message if has_acted else ""))
        if record is not None and record.is_open and record.soak_since is not None:
            export_progress(self._context, cluster)
        if has_acted and step.applies:
            changed = dict.fromkeys(kafka.tightened, format_time(self._context.clock()))
            kafka = replace(kafka, tightened={}, changed_settings={**kafka.changed_settings, **changed})
        if step.restarts and record is not None and record.broker is not None:
            why = f"its clients have to connect again to test {record.what}"
            decided, waits = await restart_single_node(
                self._context, objects, observed, kafka, decided, record.broker, why
            )
            kafka = replace(kafka, trial=TrialStep(record, "; ".join(filter(None, [step.message, waits]))))
        await objects.attempt_step(self._remove_leftovers(cluster, kafka), None)
        return kafka, decided

    async def interrupt(self, cluster: Cluster) -> bool:
        """End the trial of a cluster that isn't reconciled, so that nobody judges it. Return whether none is left."""
        self._sampler.drop_samples(cluster.key)
        record = self._read_record(cluster)
        if record is None or not record.is_open:
            return True
        step = end_trial(record, UpgradePhase.REVERTED, "Sluice isn't reconciling the cluster", self._context.clock())
        try:
            return await self._carry_out(cluster, TrialStep(record) if record.evidence else step)
        except (KafkaError, ClusterNotReadyError) as error:
            _LOG.warning("%s: can't remove %s from its broker yet: %s", cluster.key, record.what, error.message)
            return False

    async def _observe(
        self, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView, decided: NodeDecision
    ) -> ObservedTrial:
        cluster, now = objects.cluster, self._context.clock()
        record = cluster.status.settings_trial
        state = ObservedTrial(
            members=observed.view.members,
            kafka=kafka.state,
            settings=kafka.settings,
            tightened=kafka.tightened,
            is_upgrading=is_upgrading(decided.view.upgrade),
            retry=cluster.annotations.get(RETRY_ANNOTATION) or None,
            accept=cluster.annotations.get(ACCEPT_ANNOTATION),
        )
        unseen_since = self._unseen_since.pop(cluster.key, now)
        if record is None or record.phase is not UpgradePhase.PROGRESSING or list_trial_disturbances(record, state):
            self._sampler.drop_samples(cluster.key)
            return state
        canary = next((member for member in state.members if member.node.id == record.broker), None)
        if canary is not None and canary.ready_since is None:
            return state
        samples = await self._sample(cluster, observed, kafka, record, str(canary and canary.ready_since))
        state = replace(state, samples=samples)
        if canary is None:
            return state
        if kafka.settings is None or record.broker not in kafka.settings.brokers or (samples and samples[-1].error):
            self._unseen_since[cluster.key] = unseen_since
            state = replace(state, unseen_seconds=(now - unseen_since).total_seconds())
        pod = objects.get("Pod", names.pod(canary.node.name))
        return replace(state, pod_uid=pod["metadata"]["uid"] if pod else None)

    async def _sample(
        self, cluster: Cluster, observed: ObservedCluster, kafka: KafkaView, record: SettingsTrial, since: str
    ) -> Sequence[ClientSample]:
        """The samples before a broker is chosen, or those with the limits, ``since`` it has last become ready."""
        key, policy = cluster.key, cluster.spec.upgrade or Upgrade()
        brokers = [node for node in observed.desired.nodes if node.is_broker]
        if kafka.snapshot is None or (record.broker is not None and record.pod_uid is None):
            return ()
        if record.broker is None:
            seconds = seconds_of_client_baseline(policy)
            return await self._sampler.sample_baseline(key, brokers, kafka.snapshot, record.started_at, seconds)
        offsets, seconds = recall_steady_offsets(record.baseline), policy.canary.soak_seconds
        return await self._sampler.sample_soak(key, brokers, kafka.snapshot, since, offsets, seconds)

    async def _carry_out(self, cluster: Cluster, step: TrialStep) -> bool:
        """Store the step's record, and give its broker the limits that go with it. Returns True, unless it raises."""
        before, record = self._read_record(cluster), step.record
        if record is None or (record == before and not record.is_open):
            return True
        if record.is_open:
            await self._store(cluster, step)
        if record.phase is UpgradePhase.PROGRESSING:
            if record.broker is not None and record.pod_uid is None:
                admin = await self._context.clusters.admin_of(cluster.key)
                markers = {MARKERS[key]: "true" for key in record.values}
                await admin.alter_broker_configs(record.values | markers, broker=record.broker)
            return True
        if step.applies:
            admin = await self._context.clusters.admin_of(cluster.key)
            await admin.alter_broker_configs({key: cluster.spec.config.get(key) for key in record.values})
        if before is not None and before.is_open and record.broker is not None:
            await self._remove(cluster, record.broker, record.values)
        if record.phase is UpgradePhase.ROLLING_BACK:
            step = end_trial(record, UpgradePhase.ROLLED_BACK, "the limits were rolled back", self._context.clock())
        await self._store(cluster, step)
        return True

    async def _remove_leftovers(self, cluster: Cluster, kafka: KafkaView) -> None:
        """Remove the limits of a trial whose record is lost, as in a restore from a backup."""
        record = cluster.status.settings_trial
        on_trial = {record.broker: record.values} if record and record.is_open else {}
        for broker, keys in kafka.settings.tried.items() if kafka.settings else ():
            if leftovers := keys.difference(on_trial.get(broker, ())):
                await self._remove(cluster, broker, leftovers)

    async def _remove(self, cluster: Cluster, broker: int, keys: Iterable[str]) -> None:
        await remove_overrides(self._context, cluster, broker, [one for key in keys for one in (key, MARKERS[key])])

    def _read_record(self, cluster: Cluster) -> SettingsTrial | None:
        """The record as it is stored now."""
        stored: Cluster = get_readable(self._context, cluster.key) or cluster
        return stored.status.settings_trial

    async def _store(self, cluster: Cluster, step: TrialStep) -> None:
        before, record = self._read_record(cluster), step.record
        if record is None or record == before:
            return
        patch = conditions.merge_patch(before.manifest() if before else {}, record.manifest())
        await conditions.write_fields(self._context, cluster, {"settingsTrial": patch})
        if before is None or before.phase is not record.phase:
            is_bad = record.phase in (UpgradePhase.ROLLING_BACK, UpgradePhase.ROLLED_BACK)
            self._context.events.publish(cluster, "Warning" if is_bad else "Normal", PHASES[record.phase], step.message)
