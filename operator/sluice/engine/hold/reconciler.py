"""The RetentionHold reconciler. All holds of a cluster are reconciled together: they share topics and ACLs."""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final

from sluice.api.body import MutableBody
from sluice.api.objects import Cluster, Key, RetentionHold, key_of
from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY
from sluice.engine.hold.audit import audit_hold_end, audit_hold_start
from sluice.engine.hold.deletion_guard import DeletionPolicyGuard
from sluice.engine.hold.observation import HoldObservation, first_offsets, observe_held_topics
from sluice.engine.hold.policy_resets import PolicyResetRecorder
from sluice.engine.hold.refusal import find_hold_refusal
from sluice.engine.hold.status import report_hold, report_hold_end, write_hold_memory
from sluice.engine.hold.strimzi import StrimziTopics
from sluice.engine.runtime.audited_holds import read_holds_in_force, read_previous_policies
from sluice.engine.runtime.bulk import call_each, cluster_key_of, collect_errors, get_readable
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.deletion import Errors, finalize_resources
from sluice.engine.runtime.errors import ChangedError, WaitingError
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.holds import hold_acls_in
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kube.errors import KubeError
from sluice.plan.external_kafka.capabilities import explain_ignored_acls
from sluice.plan.hold.deletion_guard import POLICY, protection_of
from sluice.plan.hold.held_topics import held_topic_names
from sluice.plan.hold.messages import describe_policy_resets
from sluice.plan.hold.release import explain_lost_hold, find_hold_end
from sluice.plan.hold.steps import HoldMemory, HoldState, HoldStep, has_empty_policy, next_hold_step
from sluice.plan.kafka_types import AclBinding
from sluice.plan.ownership import name_in_kafka
from sluice.plan.read_only import describe_pending_changes, is_read_only, says_read_only
from sluice.plan.stored_standby_status import get_standby_status
from sluice.plan.text import name_items

logger = logging.getLogger(__name__)

_RETRY_SECONDS: Final = 60.0
_ROUNDS: Final = 100
_PAUSE: Final = 0.1
"""Seconds between two rounds: brokers learn of ACLs and settings with a delay."""


class RetentionHoldReconciler:
    """Has Kafka keep the records of held topics, and frees topics after their last hold."""

    kind = "RetentionHold"

    def __init__(self, context: Context) -> None:
        self._context = context
        self._lanes: dict[Key, str] = {}
        self._policy_guard = DeletionPolicyGuard(context)
        self._resets = PolicyResetRecorder(context)
        self._strimzi = StrimziTopics(context)
        self._why_no_acls: dict[Key, str] = context.index.make_cluster_cache()
        """Clusters in which Deny ACLs for ``User:*`` would apply to Sluice, too, with the reason."""
        context.index.subscribe(self._on_index_change)

    def _on_index_change(
        self, key: Key, change: IndexChange, old: MutableBody | None, body: MutableBody | None
    ) -> None:
        """Wake a topic's holds when its Topic or DeletedTopic changes: their status depends on that object."""
        if key.kind == "MessagingCluster" and protection_of(old) != protection_of(body):
            self._context.enqueue(POLICY)
        if key.kind in ("Topic", "DeletedTopic") and body is not None and change is not IndexChange.NONE:
            for hold in self._context.index.of_cluster(cluster_key_of(body), self.kind):
                if name_in_kafka(body) in (hold["spec"].get("topics") or ()):
                    self._context.enqueue(key_of(hold))

    def lane(self, key: Key) -> str:
        """The queue lane: one for all holds of a cluster, whether or not they are being deleted."""
        body = self._context.index.get(key)
        if body is not None:
            self._lanes[key] = str(cluster_key_of(body))
        return self._lanes.get(key, str(key))

    async def reconcile(self, keys: Sequence[Key]) -> Results:
        """Enforce or end these RetentionHolds of one cluster, and return the outcome or error of each."""
        readable = [get_readable(self._context, key) for key in keys]
        holds: list[RetentionHold] = [hold for hold in readable if hold is not None]
        results = await self._forget([key for key in keys if self._context.index.get(key) is None])
        if not holds:
            return results
        cluster = cluster_key_of(self._context.index.get(holds[0].key) or {})
        cluster_body = self._context.index.get(cluster)
        # For a read-only cluster, the steps below fail before they update the admission policy that guards deletions.
        if says_read_only(cluster_body):
            error = await self._policy_guard.sync()
            if error:
                raise error

        # A hold that is being deleted remains in force until it has ended, unless its cluster goes too.
        is_cluster_deleted = cluster_body is None or "deletionTimestamp" in cluster_body["metadata"]
        now = self._context.clock()
        to_finalize = []
        to_enforce = []
        for hold in holds:
            if hold.deleting and (is_cluster_deleted or find_hold_end(hold, now)):
                to_finalize.append(hold)
            else:
                to_enforce.append(hold.key)
        results |= await self._finalize(cluster, to_finalize)
        return results | await self._enforce(cluster, to_enforce)

    async def _forget(self, gone: Sequence[Key]) -> Results:
        """Update the policy after holds have vanished: their cluster may be gone, or their finalizer was removed."""
        for key in gone:
            self._lanes.pop(key, None)
        error = await self._policy_guard.sync(reads_claims=POLICY in gone) if gone else None
        return {} if error is None else dict.fromkeys(gone, error)

    async def _finalize(self, cluster: Key, leaving: Sequence[RetentionHold]) -> Results:
        """Free the topics of holds that are being deleted. Without Sluice's finalizer there is nothing to undo."""

        async def free(holds: Sequence[RetentionHold]) -> Errors:
            synced = await self._sync(cluster)
            errors = synced.unrecorded | synced.failed
            return {hold.key: errors[hold.key] for hold in holds if hold.key in errors}

        going = [hold for hold in leaving if finalizer_of(self.kind) in hold.finalizers]
        if not going:
            return {}
        holding = [hold for hold in going if hold.status.topics]
        keys = {hold.key for hold in holding}
        return dict(await finalize_resources(self._context, cluster, going, due=holding, undo=free, remembering=keys))

    async def _enforce(self, cluster: Key, keys: Sequence[Key]) -> Results:
        if not keys:
            return {}
        synced = await self._sync(cluster)
        starts = await first_offsets(synced.admin, synced.observed.facts)
        return dict(zip(keys, await call_each(keys, lambda key: synced.report(key, starts)), strict=True))

    async def _sync(self, key: Key) -> HoldSync:
        cluster, admin = await self._context.clusters.connect_for_cleanup(key)
        if is_read_only(cluster):
            changes = ["apply, monitor and end the RetentionHolds of this cluster"]
            raise WaitingError(Reason.READ_ONLY, describe_pending_changes(changes), retry_after=_RETRY_SECONDS)
        sync = HoldSync(
            context=self._context,
            cluster=cluster,
            admin=admin,
            policy_guard=self._policy_guard,
            resets=self._resets,
            strimzi=self._strimzi,
            why_no_acls=self._why_no_acls,
        )
        await sync.run()
        return sync


@dataclass(kw_only=True)
class HoldSync:
    """Changes one Kafka's ACLs and cleanup policies, in rounds, until they match all its RetentionHolds.

    Attributes:
        holds: the cluster's holds as of ``now``. Later changes are left to the next round.
        checked: UIDs of the new holds that were checked.
        refused: new holds that are refused, and why.
        unrecorded: holds that are over, but stay, since the audit log can't be written, Kafka hides a topic, or a
            hold that has failed or has no object wants one of their topics.
        failed: holds that can't be checked, whose status can't be written, or one of whose topics can't be changed.
        unchangeable: the topics whose ``cleanup.policy`` Kafka has refused to change.
        policy_error: the reason why the admission policy isn't up to date.
        in_force: the topics of each active hold by the audit log; None until an ending hold needs them.
    """

    context: Context
    cluster: Cluster
    admin: KafkaAdmin
    policy_guard: DeletionPolicyGuard
    resets: PolicyResetRecorder
    strimzi: StrimziTopics
    why_no_acls: dict[Key, str]
    now: datetime = field(init=False)
    holds: Sequence[RetentionHold] = field(init=False)
    observed: HoldObservation = field(init=False)
    checked: set[str] = field(default_factory=set)
    refused: Errors = field(default_factory=dict)
    unrecorded: Errors = field(default_factory=dict)
    failed: Errors = field(default_factory=dict)
    unchangeable: set[str] = field(default_factory=set)
    policy_error: KubeError | None = None
    in_force: Mapping[str, Sequence[str]] | None = None

    async def run(self) -> None:
        """Repeat the steps until nothing is left to change. Each change is in a hold's status before it is in Kafka."""
        self.policy_error = await self.policy_guard.sync()
        for _ in range(_ROUNDS):
            self.holds = self._list_holds()
            self.now = self.context.clock()
            await self._observe()
            if self.observed.agreed and not await self._follow_restore():
                await self._record_resets()
                await self._refuse_new_holds()
                await self._inherit_policies()
                await self._audit_ends()
                changes = self._decide()
                if changes is None:
                    return
                await self._write_memories(changes.memories)
                await self._change_acls(changes.deny, changes.allow)
                await self._change_cleanup_policies(changes.config)
            await asyncio.sleep(_PAUSE)
        raise WaitingError(
            Reason.KAFKA_UNREACHABLE,
            "some brokers haven't received the hold's ACLs or topic settings yet. Sluice will check again soon",
        )

    async def report(self, key: Key, starts: Mapping[str, int]) -> Outcome:
        """Write a hold's status after `run`, or raise the error that `run` has recorded for the hold.

        ``starts`` has the sum of the first offsets of each topic's partitions.
        """
        hold = next((hold for hold in self.holds if hold.key == key), None)
        if hold is not None and find_hold_end(hold, self.now) is None:
            hold = await self.resets.confirm(hold, self.admin)
            self._raise_refused_repair(hold)
        error = self.refused.get(key) or self.unrecorded.get(key) or self.failed.get(key)
        if error is not None:
            raise error
        if hold is None:
            return Outcome()
        end = find_hold_end(hold, self.now)
        if end is not None:
            if self.policy_error is not None:
                raise self.policy_error
            others = {topic.name for other in self.holds for topic in other.status.topics}
            return await report_hold_end(self.context, hold, end, others)
        hidden = self.observed.error_of(hold.spec.topics)
        if hidden is not None:
            raise hidden
        if hold.status.held_since is None:
            await audit_hold_start(self.context, self.cluster, self.admin, hold)
        strimzi = await self.strimzi.check(hold, self.cluster, self.observed.facts.topics, self.now)
        return await report_hold(
            self.context, self.cluster.key, hold, self.observed, starts, self.policy_error, strimzi
        )

    def _raise_refused_repair(self, hold: RetentionHold) -> None:
        """Report a hold whose reset Kafka doesn't let Sluice repair as broken, so that its alert fires."""
        error = self.failed.get(hold.key)
        resets = describe_policy_resets(hold)
        if resets and isinstance(error, KafkaRefusedError):
            message = f"{resets}. Sluice can't empty the setting again: {error.message}"
            raise KafkaRefusedError(Reason.HOLD_BROKEN, message, code=error.code)

    async def _observe(self) -> None:
        """Read the held topics and their Deny ACLs into ``self.observed``, and note if ACLs can't be used.

        ``why_no_acls`` remembers the clusters in which a Deny ACL for all users would also apply to Sluice itself.
        """
        cluster = self.cluster
        names = {name for hold in self.holds for name in hold.spec.topics}
        ours = hold_acls_in(self.context.index, cluster.key)
        self.observed = await observe_held_topics(self.admin, names, ours, external=cluster.spec.external is not None)
        if ignored := explain_ignored_acls(cluster):
            self.observed = self.observed.without_acls(ignored)
        elif self.observed.binds_sluice:
            self.why_no_acls[cluster.key] = self.observed.why_watched
        elif (why := self.why_no_acls.get(cluster.key)) is not None:  # ACLs aren't tried again in each round
            self.observed = self.observed.without_acls(why, binds_sluice=True)

    async def _follow_restore(self) -> bool:
        """Give holds from before a restore the ids of the restored topics. Returns whether a status has changed."""
        in_kafka = self.observed.facts.topics
        present_ids = {topic.id for topic in in_kafka.values()}
        held_ids = {topic.topic_id for hold in self.holds for topic in hold.status.topics if topic.name in in_kafka}
        if held_ids <= present_ids:
            return False
        restored = await self.context.restores.read(self.cluster.key)
        if not restored.is_complete:  # held records may be missing, and the hold's status has to say so
            return False

        def has_previous_id(hold: RetentionHold) -> bool:
            return any(restored.is_previous(topic.topic_id or "") for topic in hold.status.topics)

        moved = [hold for hold in self.holds if has_previous_id(hold) and hold.key not in self.failed]

        async def write_ids(hold: RetentionHold) -> None:
            topics = [
                {**topic.manifest(), "topicId": topic.topic_id and restored.current_id(topic.topic_id)}
                for topic in hold.status.topics
            ]
            await write_fields(self.context, hold, {"topics": topics, "firstOffsets": None})

        self.failed |= await collect_errors(moved, write_ids)
        return bool(moved)

    async def _record_resets(self) -> None:
        for hold in self.holds:
            await self.resets.record(self.cluster.key, hold, self.observed.facts, self.now)

    async def _refuse_new_holds(self) -> None:
        """Check each new hold once, before anything is changed for it, and record it in ``refused`` or ``failed``.

        A hold is new while its status lists no topics. A new hold may appear between any two rounds of `run`.
        """
        for hold in self.holds:
            if hold.status.topics or hold.uid in self.checked or find_hold_end(hold, self.now) is not None:
                continue
            self.checked.add(hold.uid)
            try:
                error = await find_hold_refusal(self.context, hold, self.cluster, self.admin, self.observed)
            except (KafkaRefusedError, KubeError) as failure:
                self.failed[hold.key] = failure
                continue
            if error is not None:
                self.refused[hold.key] = error
            elif self.why_no_acls.pop(self.cluster.key, None) is not None:  # Sluice may have become a super user since
                await self._observe()

    async def _inherit_policies(self) -> None:
        """On a promoted standby, find the original ``cleanup.policy`` of topics that the previous primary held.

        A hold empties that setting, and the standby has copied the empty value. The original values are stored in
        ``self.observed``, so that a new hold can restore them when it ends.
        """
        facts = self.observed.facts
        recorded = {topic.name for hold in self.holds for topic in hold.status.topics}
        held = {name for hold in self.holds for name in self._state_of(hold).topics if name in facts.topics}
        newly_held = held - recorded
        emptied = {name for name in newly_held if has_empty_policy(facts.config[name])}
        if emptied and get_standby_status(self.cluster) is not None:
            policies = await read_previous_policies(self.context, self.admin)
            inherited = {name: policies[name] for name in emptied & policies.keys()}
            self.observed = replace(self.observed, facts=replace(facts, inherited=inherited))

    async def _audit_ends(self) -> None:
        """Write to the audit log which holds are over, before anything is undone.

        A hold whose end can't be recorded yet is added to ``unrecorded`` with the error, and keeps its topics.
        """
        for hold in self.holds:
            end = find_hold_end(hold, self.now)
            if end is None or not hold.status.topics or hold.key in self.unrecorded:
                continue
            hidden = self.observed.error_of(hold.spec.topics)
            if hidden is not None:
                self.unrecorded[hold.key] = hidden
                continue
            try:
                self._wait_for_failed_holds(hold)
                await self._wait_for_lost_holds(hold)
                await audit_hold_end(self.context, self.cluster, self.admin, hold, end)
            except (KafkaError, WaitingError) as error:
                self.unrecorded[hold.key] = error

    def _wait_for_failed_holds(self, ending: RetentionHold) -> None:
        """Keep an ending hold until the holds that follow it have copied its record of the topics' old policies."""
        remembered = {topic.name for topic in ending.status.topics}
        for hold in self.holds:
            if hold.key not in self.failed or find_hold_end(hold, self.now) is not None:
                continue
            lacking = set(hold.spec.topics) - {topic.name for topic in hold.status.topics}
            if shared := sorted(lacking & remembered):
                message = (
                    f"this hold is over, but its topics remain held, because {hold.key} hasn't been able to take over "
                    f"{name_items('topic', shared)} yet. Resolve the error of that hold, or release it"
                )
                raise WaitingError(Reason.HELD, message, retry_after=_RETRY_SECONDS)

    async def _wait_for_lost_holds(self, ending: RetentionHold) -> None:
        if self.in_force is None:
            self.in_force = await read_holds_in_force(self.context, self.admin)
        present = {f"{key.namespace}/{key.name}" for key in map(key_of, self._bodies())}
        why = explain_lost_hold(ending.spec.topics, self.in_force, present)
        if why is not None:
            raise WaitingError(Reason.HELD, why, retry_after=_RETRY_SECONDS)

    def _decide(self) -> HoldStep | None:
        """Decide the next changes. Unparsable holds keep their topics: a later release may have written them."""
        unreadable = (body for body in self._bodies() if get_readable(self.context, key_of(body)) is None)
        states = [self._state_of(hold) for hold in self.holds]
        facts = replace(self.observed.facts, unchangeable=frozenset(self.unchangeable))
        return next_hold_step(states, facts, held_topic_names(unreadable))

    def _state_of(self, hold: RetentionHold) -> HoldState:
        over = hold.key not in self.unrecorded and find_hold_end(hold, self.now) is not None
        topics = frozenset[str]() if over or hold.key in self.refused else frozenset(hold.spec.topics)
        memory = HoldMemory({topic.name: topic for topic in hold.status.topics}, frozenset(hold.status.cluster_denied))
        if hold.key in self.failed:
            return HoldState(hold.key, topics.intersection(memory.topics), memory, is_frozen=True)
        return HoldState(hold.key, topics, memory)

    async def _write_memories(self, memories: Mapping[Key, HoldMemory]) -> None:
        for key, memory in memories.items():
            hold = get_readable(self.context, key)
            if hold is not None:
                try:
                    await write_hold_memory(self.context, self.cluster.key, hold, memory)
                except (ChangedError, KubeError) as error:
                    self.failed[key] = error
        if memories:
            self.policy_error = await self.policy_guard.sync()

    async def _change_acls(self, deny: Sequence[AclBinding], allow: Sequence[AclBinding]) -> None:
        if deny:
            logger.info("%s: denied to all users: %s", self.cluster.key, _describe_acls(deny))
            await self.admin.create_acls(deny)
        if allow:
            logger.info("%s: no longer denied to all users: %s", self.cluster.key, _describe_acls(allow))
            await self.admin.delete_acls(allow)

    async def _change_cleanup_policies(self, policies: Mapping[str, str | None]) -> None:
        """Set the ``cleanup.policy`` of these topics. None removes a topic's own setting.

        If Kafka rejects a change, the error is recorded for each hold on that topic. Any other error is raised.
        """
        if not policies:
            return
        for name, value in policies.items():
            logger.info("%s: %s of topic %s becomes %r", self.cluster.key, CLEANUP_POLICY, name, value)
        self._warn_of_repairs({name for name, value in policies.items() if value == ""})
        changes = {name: {CLEANUP_POLICY: value} for name, value in policies.items()}
        errors = await self.admin.alter_topic_configs(changes)
        for name, error in errors.items():
            if isinstance(error, KafkaRefusedError):
                self.unchangeable.add(name)
                for hold in self.holds:
                    if any(topic.name == name for topic in hold.status.topics):
                        self.failed[hold.key] = error
            elif error is not None:
                raise error

    def _warn_of_repairs(self, names: AbstractSet[str]) -> None:
        """Publish a warning Event for each further reset of a broken hold, which shows that its cause remains."""
        for hold in self._list_holds():
            if all(condition.reason != Reason.HOLD_BROKEN for condition in hold.status.conditions):
                continue
            for name in sorted(hold.status.policy_reset_at.keys() & names):
                message = (
                    f"{CLEANUP_POLICY} of topic {name} was changed although the topic is held. Sluice is resetting the "
                    "policy to an empty value, which stops all deletion, but Kafka may have deleted records in the "
                    "meantime"
                )
                self.context.events.publish(hold, "Warning", Reason.HOLD_BROKEN, message)

    def _bodies(self) -> Sequence[MutableBody]:
        return self.context.index.of_cluster(self.cluster.key, "RetentionHold")

    def _list_holds(self) -> list[RetentionHold]:
        holds = (get_readable(self.context, key_of(body)) for body in self._bodies())
        return sorted((hold for hold in holds if hold is not None), key=lambda hold: (hold.created, hold.key))


def _describe_acls(acls: Sequence[AclBinding]) -> str:
    return ", ".join(f"{acl.operation} on {acl.resource} {acl.name}" for acl in acls)
