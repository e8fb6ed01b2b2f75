"""A deletion window's records in Kafka: its groups' offsets in the ledger, and its entries in the audit log."""

import asyncio
from collections.abc import Mapping
from typing import Any, Final

from sluice.api.objects import Cluster, DeletedTopic
from sluice.engine.group.deleted_topic_offset_ledger import SavedOffsets
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.journal.internal_topic import protect_internal_topics
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import snapshot_record
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import get_metadata, get_offsets
from sluice.kafka.admin.groups import Positions
from sluice.kafka.feature_support import find_support_error
from sluice.plan.external_kafka.required_requests import OWN_TOPICS
from sluice.plan.kafka_types import SHARE
from sluice.plan.replay.planning.waiting_groups import omit_waiting_groups
from sluice.plan.times import format_time
from sluice.plan.window.group_offsets import (
    expired_offsets,
    newer_snapshots,
    recent_snapshots,
)

_UNDOINGS: Final = (AuditFact.TOPIC_RESTORED, AuditFact.WINDOW_CANCELLED)


class WindowJournal:
    """Saves group offsets and audit entries for deletion windows. Reads are cached, and writes are idempotent."""

    def __init__(self, context: Context, cluster: Cluster, admin: KafkaAdmin) -> None:
        self._context = context
        self._cluster = cluster
        self._admin = admin
        self._unprotected = cluster.spec.external is None
        self._ledger = Ledger(admin, context.fence)
        self._reading = asyncio.Lock()
        self._saved = SavedOffsets(context, cluster, admin)
        self._committed: Mapping[str, Positions] | None = None
        self._undoings: list[dict[str, Any]] | None = None

    async def audit(self, window: DeletedTopic, fact: AuditFact, message: str, by: str | None = None) -> None:
        """Write an entry about a deletion window to the audit log; ``by`` is the user who caused it.

        Raises:
            KafkaError: the audit log can't be written now.
        """
        if await self._is_unrecordable(window):
            return
        spec = window.spec
        detail = {"topics": [spec.topic_name], "topicId": spec.topic_id, "message": message}
        if by:
            detail["by"] = by
        # A backup can bring a window back, which then starts and ends once more.
        start = format_time(window.status.stopped_at) if fact in _UNDOINGS and window.status.stopped_at else ""
        entry = AuditEntry(fact=fact, detail=detail, distinct=start, job=f"{spec.former.namespace}/{spec.former.name}")
        stays = f"topic {spec.topic_name} is left unchanged"
        await self._context.audit.write(window, self._cluster, self._admin, [entry], stays)

    async def read_undoings(self) -> list[dict[str, Any]]:
        """The audit log's entries on windows that were restored or cancelled.

        Raises:
            KafkaError: the audit log can't be read now.
        """
        async with self._reading:
            if self._undoings is None:
                self._undoings = await self._context.audit.read(self._admin, _UNDOINGS)
        return self._undoings

    async def keep_offsets(self, window: DeletedTopic) -> tuple[int, list[str]]:
        """Save the offsets of the topic's groups, and commit again those that have expired.

        Returns:
            The number of groups, and a sentence about each one that doesn't get its expired offsets back.

        Raises:
            KafkaError: the offsets can't be read or saved now.
        """
        if await self._is_unrecordable(window):
            return 0, []
        saved = recent_snapshots(window, await self._saved.read(window))
        commits = await self._read_group_offsets()
        committed = {group: get_offsets(own) for group, own in commits.items()}
        metadata = {group: get_metadata(own) for group, own in commits.items()}
        newer = newer_snapshots(window, saved, committed, metadata, format_time(self._context.clock()))
        for snapshot in newer.values():
            await self._protect_ledger()
            await self._ledger.put(*snapshot_record(window.spec.former.namespace, snapshot))
        snapshots = {**saved, **newer}
        missed = []
        for group, snapshot in sorted(snapshots.items()):
            if expired_offsets(snapshot, committed.get(group, {})):
                try:
                    missed += await self._saved.restore(window, snapshot)
                except UserError as error:
                    missed.append(error.message)
        return len(snapshots), missed

    async def forget_offsets(self, window: DeletedTopic) -> None:
        """Remove the saved group offsets of a topic that is gone. Raises as `keep_offsets`."""
        for snapshot in (await self._saved.read(window)).values():
            key, _ = snapshot_record(window.spec.former.namespace, snapshot)
            await self._ledger.put(key, "")

    async def _is_unrecordable(self, window: DeletedTopic) -> bool:
        """Whether the window never began, and this Kafka can't have Sluice's topics. Such a window ends unrecorded."""
        return window.status.until is None and await find_support_error(self._admin, OWN_TOPICS) is not None

    async def _protect_ledger(self) -> None:
        if self._unprotected:
            await protect_internal_topics(self._admin, [LEDGER])
            self._unprotected = False

    async def _read_group_offsets(self) -> Mapping[str, Positions]:
        """Offsets of all groups that Sluice may see. Share groups have none that expire."""
        async with self._reading:
            if self._committed is None:
                names = [name for name, type_ in (await self._admin.list_groups()).items() if type_ != SHARE]
                answers = await self._admin.each_group_position(dict.fromkeys(omit_waiting_groups(names)))
                for error in answers.errors.values():
                    if error.code != "GROUP_AUTHORIZATION_FAILED":
                        raise error
                self._committed = answers.found
        return self._committed
