"""The audit log: who did what to records, offsets and keys, in a topic that is only ever appended to.

A fact may be written twice: after a crash, the next operator can't know whether it was written, and writes it again
under the same id. Readers take the first entry of each id.
"""

import json
import logging
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from contextlib import aclosing
from dataclasses import replace
from typing import Any, Final

from sluice.journal.audit_entries import AuditFact, AuditRecord
from sluice.journal.internal_topic import InternalTopic, InternalTopicCursor, InternalTopicState
from sluice.journal.ledger import Ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.text import format_count

logger = logging.getLogger(__name__)

TOPIC: Final = "sluice-replay-audit"
CONFIG: Final = (("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1"))


class AuditLog:
    """The audit topic of one cluster. Only the leading operator writes to it."""

    def __init__(
        self, admin: KafkaAdmin, fence: Callable[[], None], report_loss: Callable[[str], None] = logger.warning
    ) -> None:
        """``fence`` raises if this operator may not write. ``report_loss`` gets a message when entries were lost."""
        self._admin = admin
        self._report_loss = report_loss
        self._topic = InternalTopic(admin, fence, TOPIC, CONFIG)
        self._ledger = Ledger(admin, fence)

    async def write(self, records: Sequence[AuditRecord]) -> None:
        """Write entries and wait for the acknowledgement. If the topic's retention was changed, restore it first.

        Raises:
            KafkaUnreachableError: the entries may or may not have been written.
            KafkaRefusedError: the topic can't be created, or its retention can't be restored.
        """
        state = await self._topic.ensure()
        losses = await self._repair(state, records[0])
        first_offset = await self._append(state.topic_id, [*records, *losses])
        # Each replay is in the audit log before the ledger has it as begun.
        if first_offset == 0 and await self._ledger.has_begun():
            message = (
                f"topic {TOPIC} was empty, although replays have run on this cluster. The topic or its records were "
                "deleted, so the earlier audit entries are lost"
            )
            await self._append(state.topic_id, [self._note_loss(records[0], "", message)])

    async def check(self, about: AuditRecord, known_start: int) -> int:
        """Restore the audit topic's retention if it was changed, and write an audit entry if entries were lost.

        The new entry takes its object and time from ``about``. Returns the topic's first offset, or 0 if the topic
        doesn't exist. Pass that value as ``known_start`` to the next check, so that the same loss isn't examined again.
        """
        topics = await self._admin.describe_topics([TOPIC])
        if TOPIC not in topics:
            return 0
        state = await self._topic.ensure()
        place = TopicPartition(TOPIC, 0)
        if losses := await self._repair(state, about):
            await self._append(state.topic_id, losses)
        start = (await self._admin.earliest_offsets([place], topics))[place]
        if start not in (0, known_start):
            message = (
                f"topic {TOPIC} has lost its first {format_count(start, 'record')}: they were deleted manually or "
                "by retention"
            )
            if not any(fact.get("message") == message for fact in await self.read_kinds([AuditFact.FACTS_LOST])):
                await self._append(state.topic_id, [self._note_loss(about, f"{state.topic_id} {start}", message)])
        return start

    async def _repair(self, kept: InternalTopicState, about: AuditRecord) -> list[AuditRecord]:
        """Restore the topic's retention if somebody has changed it, and return the audit entry that reports this."""
        changed = [f"{key}={kept.config.get(key)}" for key, wanted in CONFIG if kept.config.get(key) != wanted]
        if not changed:
            return []
        problem = (await self._admin.alter_topic_configs({TOPIC: dict(CONFIG)})).get(TOPIC)
        if problem is not None:
            raise problem
        lost = (
            f"topic {TOPIC} was set to {', '.join(changed)}, so audit entries may be missing. Sluice has restored the "
            "topic's settings, so that it keeps all entries again"
        )
        return [self._note_loss(about, f"repaired {about.at}", lost)]

    def _note_loss(self, about: AuditRecord, distinct: str, message: str) -> AuditRecord:
        """Report a loss before its entry is written: that write may fail, and a repaired topic shows nothing."""
        self._report_loss(message)
        return replace(about, fact=AuditFact.FACTS_LOST, plan_hash="", distinct=distinct, detail={"message": message})

    async def _append(self, topic_id: str, records: Sequence[AuditRecord]) -> int:
        return await self._topic.append_many(topic_id, [(r.job.encode(), r.to_json().encode()) for r in records])

    async def read(self) -> list[dict[str, Any]]:
        """Read all audit entries in the order of writing, without duplicates and malformed records."""
        return [fact async for fact in self.stream()]

    async def stream(self, job: str | None = None) -> AsyncGenerator[dict[str, Any]]:
        """Yield the audit entries without duplicates; with ``job`` (namespace/name), only those about that object."""
        ids: set[str] = set()
        async with aclosing(self._topic.records()) as records:
            async for key, value in records:
                if job is not None and key != job.encode():
                    continue
                for fact in deduplicate_facts([value]):
                    if fact["id"] not in ids:
                        ids.add(fact["id"])
                        yield fact

    async def read_kinds(
        self, kinds: Iterable[AuditFact], cursor: InternalTopicCursor | None = None
    ) -> list[dict[str, Any]]:
        """Read the audit entries of these kinds, without duplicates. With a ``cursor``, read only the new entries."""
        marks = [f'"fact":"{kind.value}"'.encode() for kind in kinds]
        records = self._topic.records(cursor)
        return deduplicate_facts([value async for _, value in records if value and any(m in value for m in marks)])

    async def read_run(self, job: str, run: str) -> list[dict[str, Any]]:
        """Read the audit entries of one run of the ReplayJob ``job`` (namespace/name), without duplicates."""
        key = job.encode()
        named = run.encode()
        records = await self._topic.read(lambda of, value: of == key and named in (value or b""))
        return [fact for fact in deduplicate_facts(value for _, value in records) if fact["run"] == run]


def deduplicate_facts(values: Iterable[bytes | None]) -> list[dict[str, Any]]:
    """Parse values of the audit topic, and keep the first entry of each id."""
    facts_by_id: dict[str, dict[str, Any]] = {}
    for value in values:
        try:
            fact = json.loads(value or b"")
        except ValueError:
            logger.warning("topic %s contains a record that isn't an audit entry", TOPIC)
            continue
        if isinstance(fact, dict) and isinstance(fact.get("id"), str):
            facts_by_id.setdefault(fact["id"], fact)
    return list(facts_by_id.values())
