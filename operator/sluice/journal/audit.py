"""The audit log: the facts about each replay, and about unclean elections, in a topic that is only ever appended to.

A fact may be written more than once: whoever comes after an operator that died can't know whether it was written, and
writes it again under the same id. Readers take the first of each id.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any, Final

from sluice.journal.audit_entries import AuditRecord, Fact
from sluice.journal.internal_topic import InternalTopic, keep_others_out
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.journal.ledger import Ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError

logger = logging.getLogger(__name__)

TOPIC: Final = "sluice-replay-audit"
_CONFIG: Final = (("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1"))


class Audit:
    """The audit of one cluster. Only the leading operator writes to it."""

    def __init__(self, admin: KafkaAdmin, fence: Callable[[], None]) -> None:
        """``fence`` raises if we may not write (any more)."""
        self._admin = admin
        self._topic = InternalTopic(admin, fence, TOPIC, _CONFIG)
        self._ledger = Ledger(admin, fence)

    async def write(self, records: Sequence[AuditRecord]) -> str | None:
        """Write facts; they are there when this returns. What somebody did to the topic's retention is undone first.

        Returns:
            A sentence about facts that may be missing, since somebody changed, emptied or deleted the topic; or None.

        Raises:
            KafkaUnreachableError: whether they were written isn't known.
            KafkaRefusedError: the topic can't be made or kept as it has to be.
        """
        kept = await self._topic.ensure()
        undone = {key: kept.config.get(key) for key, wanted in _CONFIG if kept.config.get(key) != wanted}
        if undone:
            problem = (await self._admin.alter_topic_configs({TOPIC: dict(_CONFIG)})).get(TOPIC)
            if problem is not None:
                raise problem
        first = await self._append(kept.topic_id, records)
        # Each replay is told of before the ledger has it as begun.
        if first == 0 and await self._ledger.has_begun():
            lost = (
                f"topic {TOPIC} was empty, though replays have run on this cluster: it or its records were "
                "deleted, and those entries are lost"
            )
            logger.warning(lost)
            fact = replace(records[0], fact=Fact.FACTS_LOST, plan_hash="", distinct="", detail={"message": lost})
            await self._append(kept.topic_id, [fact])
            return lost
        if not undone:
            return None
        settings = ", ".join(f"{key}={value}" for key, value in undone.items())
        return (
            f"topic {TOPIC} had {settings}, so entries may be missing from it. Sluice has restored its settings, and it"
            " keeps all entries again"
        )

    async def _append(self, topic_id: str, records: Sequence[AuditRecord]) -> int:
        return await self._topic.append(topic_id, [(r.job.encode(), r.to_json().encode()) for r in records])

    async def read(self) -> list[dict[str, Any]]:
        """All facts, in the order in which they were first written, each once; what isn't one is left out.

        Raises:
            KafkaUnreachableError: it can't be read now.
        """
        return once(value for _, value in await self._topic.read())

    async def of_kinds(self, kinds: Iterable[Fact]) -> list[dict[str, Any]]:
        """Facts of some kinds. Raises as `read`."""
        marks = [f'"fact":"{kind.value}"'.encode() for kind in kinds]
        records = await self._topic.read(lambda _, value: any(mark in (value or b"") for mark in marks))
        return once(value for _, value in records)

    async def of_run(self, job: str, run: str) -> list[dict[str, Any]]:
        """Facts of one run of a job (namespace/name). Raises as `read`."""
        key, named = job.encode(), run.encode()
        records = await self._topic.read(lambda of, value: of == key and named in (value or b""))
        return [fact for fact in once(value for _, value in records) if fact["run"] == run]


async def record(
    admin: KafkaAdmin, fence: Callable[[], None], records: Sequence[AuditRecord], consequence: str, *, own: bool
) -> None:
    """Write facts; in a cluster that is Sluice's ``own``, nobody else may write to the audit log afterwards.

    Raises:
        KafkaError: as `Audit.write`; a refusal begins with its ``consequence``.
    """
    try:
        if own:
            await keep_others_out(admin, (TOPIC, LEDGER))
        await Audit(admin, fence).write(records)
    except KafkaRefusedError as error:
        message = f"{consequence}: Sluice can't write to the audit log: {error.message}"
        raise KafkaRefusedError(error.reason, message, code=error.code) from error


def once(values: Iterable[bytes | None]) -> list[dict[str, Any]]:
    """Facts out of the topic's values: the first of each id."""
    facts_by_id: dict[str, dict[str, Any]] = {}
    for value in values:
        try:
            fact = json.loads(value or b"")
        except ValueError:
            logger.warning("topic %s has a record that is no fact", TOPIC)
            continue
        if isinstance(fact, dict) and isinstance(fact.get("id"), str):
            facts_by_id.setdefault(fact["id"], fact)
    return list(facts_by_id.values())
