"""The steps of one deletion window.

Each change is recorded in the status before it is made in Kafka, so that the operator can crash at any time.
"""

import dataclasses
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.body import status_of
from sluice.api.capabilities import Capability
from sluice.api.deleted_topic import AWAITS_NAMESPACE, BEFORE_WINDOW, DeletedTopicStatus, Restoration
from sluice.api.objects import Cluster, DeletedTopic, Key, Topic, key_of
from sluice.api.reasons import Reason
from sluice.api.topic import RETENTION_MS
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.deletion_grace import read_namespace_uid
from sluice.engine.runtime.errors import ChangedError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, read_fresh, remove_finalizer
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.topic.config_changes import apply_config_changes
from sluice.engine.window.ledger_and_audit_entries import WindowJournal
from sluice.engine.window.namespace_copies import copy_key, delete_deleted_topic
from sluice.engine.window.observation import WindowTopics, read_config_of_each_broker
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import SETTING_REFUSED, KafkaError, KafkaRefusedError
from sluice.kafka.feature_support import find_support_error
from sluice.plan.hold.held_topics import undeletable_topics
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.ownership import allows_namespace
from sluice.plan.settings.temporary_topic_overrides import Overrides
from sluice.plan.times import format_time
from sluice.plan.topic.requesters import NOT_RECORDED
from sluice.plan.topic.retention_check_findings import topics_named_by_holds
from sluice.plan.window import messages, status_recovery, write_block_and_settings
from sluice.plan.window.countdown import update_countdown
from sluice.plan.window.lookup import find_open_window, is_open, may_restore, own_retention
from sluice.plan.window.restore import plan_restore, raised_retention_ms, restored_settings

logger = logging.getLogger(__name__)

CHECK_SECONDS: Final = 60.0
"""Interval between checks that the window is still in place."""
_OFFSETS_EVERY: Final = timedelta(minutes=10)
"""Interval for saving group offsets, which reads the offsets of all groups of the cluster and the whole ledger."""


@dataclass(frozen=True, kw_only=True)
class WindowScan:
    """Shared state of one reconciliation of a cluster's windows. ``saved_at`` is when each last saved its offsets."""

    context: Context
    cluster: Cluster
    admin: KafkaAdmin
    topics: WindowTopics
    journal: WindowJournal
    overrides: Overrides
    saved_at: dict[Key, datetime]
    now: datetime


class WindowSteps:
    """The steps of one deletion window in one reconciliation. A step that returns an `Outcome` is the last."""

    def __init__(self, scan: WindowScan, window: DeletedTopic) -> None:
        self._scan = scan
        self._context = scan.context
        self._admin = scan.admin
        self._journal = scan.journal
        self._now = scan.now
        self._window = window
        """The object with its status as the steps have it so far."""
        self._name = window.spec.topic_name
        self._topic = scan.topics.topic(window)
        """The window's topic; None if Kafka no longer has it."""
        self._is_new = False
        """Whether the countdown begins in this scan, or begins again."""
        self._why_unstopped: str | None = None
        """The reason that producers can still write; None if Kafka refuses them."""

    async def advance(self) -> Outcome:
        """Keep, restore or delete the window's topic, whichever is due."""
        was_open = is_open(self._window)
        await self._write(self._recovered_status())
        restored = self._window.status.restored
        if restored is not None and restored.complete:
            if was_open:  # the DeletedTopic is from a backup
                wake_topics(self._context, self._window)
            return await self._wait_for_consumers(restored)
        self._wait_for_previous_window()
        if self._topic is None:
            return await self._clean_up()
        for step in (
            self._record_reset,
            self._decide_on_restore,
            self._complete_restore,
            self._add_finalizer,
            self._require_support,
            self._restart_if_undone,
            self._keep_records,
            self._stop_producers,
        ):
            outcome = await step(self._topic)
            if outcome is not None:
                return outcome
        return await self._count_down(self._topic)

    async def cancel(self) -> None:
        """Undo a window whose DeletedTopic is being deleted: the topic stays, as if it had been retained."""
        self._window = window = dataclasses.replace(self._window, status=self._recovered_status())
        if not is_open(window):
            await self._end_longer_retention()
            return
        message = f"{window.key} was deleted, so topic {self._name} is kept, with its previous settings"
        try:
            await self._journal.audit(window, AuditFact.WINDOW_CANCELLED, message)
        except KafkaRefusedError as error:
            if window.status.until is not None or error.code not in SETTING_REFUSED:
                raise
            logger.warning("%s never started, and is removed without an entry in the audit log: %s", window.key, error)
        if self._topic is not None:
            await self._configure(restored_settings(window.status.settings))
        await self._allow_producers()

    def _recovered_status(self) -> DeletedTopicStatus:
        """The status, with the fields that a restore from a backup has lost."""
        topics = self._scan.topics
        config = topics.config(self._name) if self._topic else {}
        return status_recovery.recover_window_status(self._window, config, topics.rules)

    def _wait_for_previous_window(self) -> None:
        first = self._first_open_window()
        if first is not None and first.key != self._window.key:  # deleted again while it was being restored
            raise WaitingError(
                Reason.PROGRESSING, f"the topic's previous deletion window, {first.key}, is still being closed"
            )

    async def _record_reset(self, found: TopicDescription) -> None:
        """Record that somebody has let Kafka remove records, before a repair or a restore destroys the evidence."""
        window = self._window
        if window.status.settings_reset_at is not None or window.status.restored is not None:
            return
        if not write_block_and_settings.may_lose_records(window, self._scan.topics.config(found.name)):
            return
        configs = await read_config_of_each_broker(self._admin, found.name)  # the first one may have been lagging
        if not all(write_block_and_settings.may_lose_records(window, config) for config in configs):
            return
        if not await self._was_undone_by_sluice():
            await self._write(window.status.model_copy(update={"settings_reset_at": self._now}))

    async def _was_undone_by_sluice(self) -> bool:
        """Whether the DeletedTopic is from a backup that is older than a restore or a cancellation."""
        try:
            undoings = await self._journal.read_undoings()
        except KafkaError as error:
            logger.warning("%s: the reset counts, because the audit log can't be read: %s", self._window.key, error)
            return False
        return any(entry["uid"] == self._window.uid for entry in undoings)

    # A restore

    async def _decide_on_restore(self, found: TopicDescription) -> None:
        """Record in the status that a Topic asks for a restore. From then on, the restore is always completed."""
        if self._window.status.restored is not None or (topic := self._find_restoring_topic()) is None:
            return
        awaited = self._window.annotations.get(AWAITS_NAMESPACE)
        if awaited and awaited != await read_namespace_uid(self._context, self._window.spec.former.namespace):
            # A new namespace of the same name may have another owner, who has to ask for these records explicitly.
            await self._annotate(AWAITS_NAMESPACE, None)
            wake_topics(self._context, self._window)
            raise ChangedError(str(self._window.key))
        await add_finalizer(self._context, topic)  # so that its deletion opens a window again
        starts = self._scan.topics.first_offsets(found)
        first = (await self._admin.each_batch_time(starts, {found.name: found})).all()
        # Records that a broker doesn't return, as from slow tiered storage, may be of any age.
        oldest_ms = min((first[place].timestamp_ms if place in first else 0 for place in starts), default=None)
        restored = plan_restore(self._window, topic, self._now, oldest_ms)
        await self._write_for_backups(self._window.status.model_copy(update={"restored": restored}))

    async def _complete_restore(self, _: TopicDescription) -> Outcome | None:
        """Restore offsets and settings, and allow producers last: a client that sees new records finds all in place."""
        window = self._window
        restored = window.status.restored
        if restored is None:
            return None
        if window.status.until is None:
            await self._audit_opening(" for its deletion window")
        message = f"{restored.by or NOT_RECORDED} restores topic {self._name} as Topic {restored.name}"
        await self._journal.audit(window, AuditFact.TOPIC_RESTORED, message, restored.by)
        groups, missed = await self._journal.keep_offsets(window)
        await self._configure(restored_settings(window.status.settings, restored.retention_ms))
        await self._allow_producers()
        restored = restored.model_copy(update={"complete": True, "missed": missed})
        changes = {"restored": restored, "groups": groups, "denies_writes": False, "until": None}
        self._window = dataclasses.replace(window, status=window.status.model_copy(update=changes))
        await self._annotate_for_backups(self._window.status)
        await self._report(Reason.RESTORED, messages.describe_restored_topic(self._window, restored))
        wake_topics(self._context, window)
        return next_window_check(restored.until, self._now)

    async def _wait_for_consumers(self, restored: Restoration) -> Outcome:
        """Close the window of a restored topic once its consumers have had time to catch up."""
        is_early = self._now < restored.until
        if self._topic is not None and (is_early or self._is_needed(restored)):
            await self._report(Reason.RESTORED, messages.describe_restored_topic(self._window, restored))
            return next_window_check(restored.until, self._now) if is_early else Outcome(CHECK_SECONDS)
        await self._end_longer_retention()
        return await close_window(self._context, self._window)

    def _is_needed(self, restored: Restoration) -> bool:
        """Whether the restoring Topic, or a later window of the topic, has yet to take over this window's state."""
        later = self._first_open_window()
        topic = get_readable(self._context, Key("Topic", self._window.spec.former.namespace, restored.name))
        unaware = topic is not None and topic.uid == restored.uid and topic.status.topic_name is None
        return unaware or (later is not None and later.status.until is None)

    async def _end_longer_retention(self) -> None:
        """Reset the ``retention.ms`` that a restore has raised, unless somebody has changed it since."""
        longer = self._scan.topics.config(self._name).get(RETENTION_MS) if self._topic else None
        if longer is not None and (own := own_retention(self._window, longer)):
            topic = self._find_restoring_topic()
            spec = self._scan.cluster.spec
            raised = raised_retention_ms(own, int(longer.value or 0), topic, spec) if topic else None
            await self._configure(restored_settings([own], raised))

    # In the window

    async def _add_finalizer(self, _: TopicDescription) -> None:
        await add_finalizer(self._context, self._window)

    async def _require_support(self, found: TopicDescription) -> None:
        lack = await find_support_error(self._admin, Capability.DELETION_WINDOWS, [found])
        if lack is not None:
            message = (
                f"topic {self._name} is left unchanged, and Sluice won't delete it: {lack.message}. To delete the "
                "topic without a deletion window, delete this DeletedTopic, and then delete the topic with Kafka's "
                "own tools"
            )
            raise KafkaRefusedError(lack.reason, message, code=lack.code)

    async def _restart_if_undone(self, found: TopicDescription) -> None:
        """Restart the countdown if Kafka lacks the window's ACL or settings. This runs before they are repaired."""
        self._is_new = self._window.status.until is None
        topics = self._scan.topics
        if write_block_and_settings.is_undone(self._window, topics.config(found.name), topics.rules, self._now):
            await self._restart("the window's ACL or topic settings were missing in Kafka")

    async def _keep_records(self, found: TopicDescription) -> None:
        scan = self._scan
        config = self._scan.topics.config(found.name)
        own = scan.overrides.own(scan.cluster.key, found, config)
        await self._write_for_backups(
            write_block_and_settings.remember_settings(self._window, config, own, scan.topics.rules, scan.now)
        )
        await self._configure(write_block_and_settings.keep_all_settings(self._window, config, own))

    async def _stop_producers(self, found: TopicDescription) -> None:
        """Create the ACL that denies writes to the topic. If producers can still write, set ``_why_unstopped``."""
        status = self._window.status
        deny_acl = write_block_and_settings.deny_write_acl(found.name)
        cluster_acls = self._scan.topics.rules
        stopped = deny_acl in cluster_acls.acls
        why_not = write_block_and_settings.explain_unstopped_producers(found.name, cluster_acls)
        # Once the condition has reported the ACL as enforced, the brokers don't have to be checked again.
        is_settled = stopped and any(condition.reason == Reason.ENFORCED for condition in status.conditions)
        if status.denies_writes and not stopped and not why_not:
            await self._admin.create_acls([deny_acl])
            stopped = True
        if stopped and not is_settled and (late := await self._admin.explain_late_brokers([deny_acl.principal])):
            stopped = False
            why_not = late
        self._why_unstopped = None if stopped else why_not

    async def _count_down(self, found: TopicDescription) -> Outcome:
        """Report the time that is left, and delete the topic when it is over.

        This also saves the offsets of the topic's groups periodically, and writes the window's start to the audit log.
        A RetentionHold postpones the deletion.
        """
        window = self._window
        now = self._now
        saved_at = self._scan.saved_at
        start, end = self._scan.topics.offsets(found)
        status = update_countdown(window, end, now, empty=start == end)
        until = status.until or now
        saves_offsets = window.key not in saved_at or now - saved_at[window.key] >= _OFFSETS_EVERY
        if saves_offsets:
            groups, _ = await self._journal.keep_offsets(window)  # a restore tries again, and names what is missing
            status = status.model_copy(update={"groups": groups})
        if window.status.until is None:
            await self._audit_opening(f" until {format_time(until)}")
        window = dataclasses.replace(window, status=status)
        self._window = window

        # The topic is never deleted in the reconciliation that begins the countdown, because producers may have written
        # between the observation and the ACL that stops them.
        is_due = until <= now and not self._is_new
        hold = self._find_hold() if is_due else None
        is_held = hold is not None or (is_due and self._name in undeletable_topics(self._scan.topics.rules.acls))
        if is_held:
            await self._report(Reason.HELD, messages.describe_held_window(window, hold))
        else:
            reason = Reason.ENFORCED if self._why_unstopped is None else Reason.WATCHED
            await self._report(reason, messages.describe_open_window(window, until, self._why_unstopped or ""))
            if is_due:
                return await self._delete_topic()
        if saves_offsets:
            saved_at[window.key] = now
        return Outcome(CHECK_SECONDS) if is_due else next_window_check(until, now)

    async def _restart(self, why: str) -> None:
        await self._write(self._window.status.model_copy(update={"stopped_at": self._now}))
        self._is_new = True
        message = messages.describe_restarted_window(self._window, why)
        self._context.events.publish(self._window, "Warning", "WindowRestarted", message)

    async def _audit_opening(self, until: str) -> None:
        spec = self._window.spec
        deleted = f"{spec.deleted_by or NOT_RECORDED} deleted the Topic at {format_time(spec.deleted_at)}"
        message = f"{deleted}; topic {self._name} is kept{until}"
        await self._journal.audit(self._window, AuditFact.WINDOW_OPENED, message, spec.deleted_by)

    # Its end

    async def _delete_topic(self) -> Outcome:
        """Delete the topic at the end of its deletion window, unless a last check finds a restore or a hold."""
        window = self._window
        name = self._name
        topic_id = self._window.spec.topic_id
        if status_recovery.was_undone(window, await self._journal.read_undoings()):
            await self._restart("the audit log shows that the deletion was undone")
            return Outcome(1.0)
        await read_fresh(self._context, window)
        if self._find_restoring_topic() is not None or self._find_hold() is not None:
            return Outcome(0.0)  # a restore or a hold has come during this scan
        logger.warning("%s: topic %s (id %s) is deleted: its deletion window is over", window.key, name, topic_id)
        # Kafka gives a topic that is created again a new id, so deleting by id spares a newer topic of this name.
        error = (await self._admin.delete_topics({name: topic_id})).get(name)
        if error is not None:
            raise error
        return await self._clean_up()

    async def _clean_up(self) -> Outcome:
        """Clean up after a topic that no longer exists: its ACL would stop the producers of the next one."""
        window = self._window
        if window.status.until is not None and window.status.until <= self._now:
            message = f"topic {self._name} was deleted after its deletion window"
            await self._journal.audit(window, AuditFact.TOPIC_DELETED, message, window.spec.deleted_by)
        else:
            message = (
                f"topic {self._name} (id {window.spec.topic_id}) can't be restored, because somebody deleted it in"
                " Kafka before the end of its deletion window"
            )
            await self._journal.audit(window, AuditFact.TOPIC_LOST, message)
            logger.warning("%s: %s", window.key, message)
            self._context.events.publish(window, "Warning", "TopicLost", message)
        await self._allow_producers()
        await self._journal.forget_offsets(window)
        return await close_window(self._context, window)

    # Other objects

    def _find_restoring_topic(self) -> Topic | None:
        """The Topic that restores the topic, or has it already: a backup may bring back a window that was closed."""
        window = self._window
        cluster = self._scan.cluster
        for body in self._context.index.claiming(cluster.key, "Topic", [self._name]):
            topic = get_readable(self._context, key_of(body))
            if topic is None or topic.deleting or not allows_namespace(cluster, topic.namespace):
                continue
            if topic.status.topic_id == window.spec.topic_id or may_restore(window, topic.namespace, topic.annotations):
                return topic
        return None

    def _find_hold(self) -> Key | None:
        """A RetentionHold that keeps the topic, or that names it and isn't in place yet."""
        index = self._context.index
        cluster = self._scan.cluster.key
        held = all_held_topics(index).find(cluster, self._name, self._window.spec.topic_id)
        if held is not None:
            return held.by
        bodies = index.of_cluster(cluster, "RetentionHold")
        new = (body for body in bodies if "heldSince" not in status_of(body))
        return next((key_of(body) for body in new if self._name in topics_named_by_holds([body])), None)

    def _first_open_window(self) -> DeletedTopic | None:
        topic_id = self._window.spec.topic_id
        windows = self._scan.overrides.windows.of(self._scan.cluster.key, self._name, topic_id)
        return find_open_window([window for window in windows if window.spec.topic_id == topic_id])

    # Writes

    async def _configure(self, changes: Mapping[str, str | None]) -> None:
        if changes:
            logger.info("%s: changing the settings of topic %s to %s", self._window.key, self._name, dict(changes))
            for error in (await apply_config_changes(self._admin, {self._name: changes})).values():
                raise error

    async def _allow_producers(self) -> None:
        if self._window.status.denies_writes:
            await self._admin.delete_acls([write_block_and_settings.deny_write_acl(self._name)])

    async def _write(self, status: DeletedTopicStatus) -> None:
        """Write the status fields that have changed.

        Raises:
            ChangedError: the object is gone.
        """
        if changes := conditions.merge_patch(self._window.status.manifest(), status.manifest()):
            await conditions.write_fields(self._context, self._window, changes)
        self._window = dataclasses.replace(self._window, status=status)

    async def _write_for_backups(self, status: DeletedTopicStatus) -> None:
        """Write the status, and first the annotation that keeps it in backups without a status."""
        await self._annotate_for_backups(status)
        await self._write(status)

    async def _annotate_for_backups(self, status: DeletedTopicStatus) -> None:
        note = status_recovery.backup_annotation(status)
        if note != self._window.annotations.get(BEFORE_WINDOW):
            await self._annotate(BEFORE_WINDOW, note)

    async def _annotate(self, name: str, value: str | None) -> None:
        key = self._window.key
        patch = {"metadata": {"uid": self._window.uid, "annotations": {name: value}}}
        written = await self._context.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
        self._context.index.put(written, quietly=True)

    async def _report(self, reason: Reason, message: str) -> None:
        self._window = await report_window(self._context, self._window, reason, message, self._now)


async def report_window(
    context: Context, window: DeletedTopic, reason: Reason, message: str, now: datetime
) -> DeletedTopic:
    """Write a DeletedTopic's status with its condition Ready and the remaining time; return the updated object."""
    until = window.status.until
    new_conditions = conditions.ready_conditions(window, now, message, reason=reason)
    status = window.status.model_copy(
        update={"conditions": new_conditions, "remaining": until and messages.describe_countdown(until, now)}
    )
    await conditions.write_status(context, window, status)
    return dataclasses.replace(window, status=status)


def next_window_check(until: datetime, now: datetime) -> Outcome:
    """Schedule the next reconciliation: after `CHECK_SECONDS`, or just after ``until`` if that is earlier."""
    return Outcome(min(CHECK_SECONDS, max(0.0, (until - now).total_seconds()) + 1))


async def close_window(context: Context, window: DeletedTopic) -> Outcome:
    """Delete a DeletedTopic that has nothing left to undo in Kafka, and wake its copy and waiting Topics."""
    await remove_finalizer(context, window)
    await delete_deleted_topic(context, window.key, window.uid)
    context.enqueue(copy_key(window))
    wake_topics(context, window)
    return Outcome()


def wake_topics(context: Context, window: DeletedTopic) -> None:
    """Wake the Topics that may have waited for the window's end."""
    cluster = Key("MessagingCluster", window.namespace, window.spec.cluster_ref.name)
    for body in context.index.claiming(cluster, "Topic", [window.spec.topic_name]):
        context.enqueue(key_of(body))
