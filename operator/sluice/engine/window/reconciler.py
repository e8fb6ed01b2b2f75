"""The DeletedTopic reconciler. All due windows of a cluster share one observation of Kafka."""

import dataclasses
from collections.abc import Sequence
from datetime import datetime

from sluice.api.objects import DeletedTopic, Key, cluster_key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import call_each, cluster_key_of, get_readable
from sluice.engine.runtime.deletion import Errors, finalize_resources
from sluice.engine.runtime.errors import ClusterNotFoundError, NotLeaderError, WaitingError
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.holds import all_overrides
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.window.ledger_and_audit_entries import WindowJournal
from sluice.engine.window.namespace_copies import copy_key, ensure_copy, mirror_original
from sluice.engine.window.observation import observe_window_topics
from sluice.engine.window.restored_clusters import replace_after_restore, shows_restore
from sluice.engine.window.steps import (
    CHECK_SECONDS,
    WindowScan,
    WindowSteps,
    close_window,
    next_window_check,
    report_window,
    wake_topics,
)
from sluice.plan.read_only import describe_pending_changes, is_read_only
from sluice.plan.settings.deleted_cluster_messages import describe_waiting_window
from sluice.plan.window import messages
from sluice.plan.window.deleted_topic import KIND
from sluice.plan.window.lookup import is_catching_up, is_open, is_original
from sluice.plan.window.minimum_retention import minimum_retention_end


class DeletedTopicReconciler:
    """Keeps the topics of deleted Topics for their deletion windows, then deletes them unless they are restored."""

    kind = KIND

    def __init__(self, context: Context) -> None:
        self._context = context
        self._saved_at: dict[Key, datetime] = context.index.make_cache(KIND)

    def lane(self, key: Key) -> str:
        """The queue lane: one for all windows of a cluster, so a topic is never both restored and deleted."""
        body = self._context.index.get(key)
        return str(key if body is None else cluster_key_of(body))

    async def reconcile(self, keys: Sequence[Key]) -> Results:
        """Advance these DeletedTopics of one cluster, update their copies, and return outcomes or errors.

        The original of a DeletedTopic is in its cluster's namespace, and a copy may be in its Topic's namespace. An
        original without a deletion window only remembers minimum retentions.
        """
        readable = [get_readable(self._context, key) for key in keys]
        due: list[DeletedTopic] = [window for window in readable if window is not None]
        originals = [window for window in due if is_original(window)]
        staying = [window for window in originals if not window.deleting]
        to_finalize = [window for window in originals if window.deleting and finalizer_of(KIND) in window.finalizers]
        copies = [window for window in due if not is_original(window)]

        results: Results = {}
        if to_finalize:
            results |= await self._finalize(to_finalize)
        if staying:
            results |= await self._advance_originals(staying)
        if copies:
            results |= await self._mirror_originals(copies)
        return results

    async def _advance_originals(self, originals: Sequence[DeletedTopic]) -> Results:
        """Advance the originals that aren't being deleted, and then update their copies."""
        with_window = [original for original in originals if original.spec.window is not None]
        without_window = [original for original in originals if original.spec.window is None]
        results: Results = {}
        if with_window:
            results |= await self._advance_windows(with_window)
        if without_window:
            results |= await self._keep_minimum_retentions(without_window)
        results |= await self._ensure_copies(originals)  # after errors, too, which the copies show
        return results

    async def _finalize(self, going: Sequence[DeletedTopic]) -> Results:
        """Cancel the deletion windows of DeletedTopics that are being deleted, and remove their finalizers."""

        async def undo(windows: Sequence[DeletedTopic]) -> Errors:
            scan = await self._observe(windows)
            return _errors_of(windows, await call_each(windows, lambda window: WindowSteps(scan, window).cancel()))

        # These objects have the only record of their topics' previous settings.
        with_previous_settings = {
            item.key for item in going if (is_open(item) and item.status.settings) or is_catching_up(item)
        }
        errors = await finalize_resources(
            self._context, _cluster_of(going[0]), going, due=going, undo=undo, remembering=with_previous_settings
        )
        for window in going:
            if window.key not in errors:
                self._context.index.remove(window.key, window.uid)
                self._context.enqueue(copy_key(window))
                wake_topics(self._context, window)
        return dict(errors)

    async def _advance_windows(self, windows: Sequence[DeletedTopic]) -> Results:
        """Observe the topics in Kafka once, and take the next step of each deletion window."""
        try:
            scan = await self._observe(windows)
        except NotLeaderError:
            raise
        except ClusterNotFoundError as error:  # its usual advice, to delete the object, would strand the topic
            return {window.key: error.with_message(describe_waiting_window(window)) for window in windows}
        except Exception as error:  # noqa: BLE001 - the error is the outcome of each window
            return {window.key: error for window in windows}

        # A restore of the cluster gives its topics new ids. DeletedTopics that are replaced for that don't advance.
        with_other_id = [window for window in windows if scan.topics.has_other_id(window)]
        replaced = await replace_after_restore(self._context, with_other_id) if with_other_id else {}
        current = [window for window in windows if window.key not in replaced]
        answers = await call_each(current, lambda window: WindowSteps(scan, window).advance())
        return replaced | dict(zip((window.key for window in current), answers, strict=True))

    async def _keep_minimum_retentions(self, retained: Sequence[DeletedTopic]) -> Results:
        is_restored = shows_restore(self._context, _cluster_of(retained[0]))  # otherwise these need no Kafka
        replaced = await replace_after_restore(self._context, retained) if is_restored else {}
        current = [window for window in retained if window.key not in replaced]
        answers = await call_each(current, self._keep_minimum_retentions_of)
        return replaced | dict(zip((window.key for window in current), answers, strict=True))

    async def _ensure_copies(self, originals: Sequence[DeletedTopic]) -> Results:
        still = [window for window in originals if self._context.index.get(window.key) is not None]
        return dict(_errors_of(still, await call_each(still, lambda window: ensure_copy(self._context, window))))

    async def _mirror_originals(self, copies: Sequence[DeletedTopic]) -> Results:
        return dict(_errors_of(copies, await call_each(copies, lambda window: mirror_original(self._context, window))))

    async def _observe(self, windows: Sequence[DeletedTopic]) -> WindowScan:
        context = self._context
        cluster, admin = await context.clusters.connect_for_cleanup(_cluster_of(windows[0]))
        if is_read_only(cluster):
            message = describe_pending_changes(["keep, restore or delete the topic in its deletion window"])
            raise WaitingError(Reason.READ_ONLY, message, retry_after=CHECK_SECONDS)
        topics = await observe_window_topics(cluster, admin, {window.spec.topic_name for window in windows})
        journal = WindowJournal(context, cluster, admin)
        overrides = all_overrides(context.index)
        return WindowScan(
            context=context,
            cluster=cluster,
            admin=admin,
            topics=topics,
            journal=journal,
            overrides=overrides,
            saved_at=self._saved_at,
            now=self._now(),
        )

    async def _keep_minimum_retentions_of(self, retained: DeletedTopic) -> Outcome:
        """Keep a retained topic's DeletedTopic until its minimum retentions end, or a new Topic inherits them."""
        spec = retained.spec
        now = self._now()
        until = max((minimum_retention_end(minimum, spec.deleted_at) for minimum in spec.floors), default=now)
        if until <= now or self._is_inherited(retained):
            return await close_window(self._context, retained)
        dated = dataclasses.replace(retained, status=retained.status.model_copy(update={"until": until}))
        await report_window(
            self._context, dated, Reason.RETAINED, messages.describe_retained_topic(retained, until), now
        )
        return next_window_check(until, now)

    def _is_inherited(self, retained: DeletedTopic) -> bool:
        spec = retained.spec
        for body in self._context.index.claiming(_cluster_of(retained), "Topic", [spec.topic_name]):
            topic = get_readable(self._context, key_of(body))
            if topic is not None and not topic.deleting and topic.status.topic_id == spec.topic_id:
                has = {minimum.class_: minimum.left_at or self._now() for minimum in topic.status.floors}
                needs = ((minimum.class_, minimum.left_at or spec.deleted_at) for minimum in spec.floors)
                return all(name in has and has[name] >= until for name, until in needs)
        return False

    def _now(self) -> datetime:
        return self._context.clock().replace(microsecond=0)


def _cluster_of(window: DeletedTopic) -> Key:
    return cluster_key(window.spec.cluster_ref, window.namespace)


def _errors_of(windows: Sequence[DeletedTopic], answers: Sequence[object]) -> Errors:
    return {item.key: answer for item, answer in zip(windows, answers, strict=True) if isinstance(answer, Exception)}
