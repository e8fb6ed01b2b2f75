"""A Kafka for unit tests of replays: it remembers what was committed, entered and taken back."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kafka.protocol.consumer import FetchRequest

from sluice.api.reasons import Reason
from sluice.journal.audit import once
from sluice.journal.audit_entries import AuditRecord
from sluice.journal.ledger import Known, LedgerEntry, LedgerState
from sluice.kafka.errors import Answers, KafkaError, KafkaRefusedError
from sluice.plan.kafka_types import (
    AclBinding,
    ClusterDescription,
    ConfigValue,
    OffsetAndTime,
    TopicDescription,
    TopicPartition,
)
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.counts import Counts
from sluice.plan.replay.progress import Committed


@dataclass(eq=False)
class ReplayKafka:
    """Source and target of three partitions with a hundred records each, and what became of a replay of them."""

    entries: dict[str, dict[LedgerState, LedgerEntry]] = field(default_factory=dict)
    """The ledger, by the keys of replays."""
    groups: dict[str, dict[TopicPartition, Committed]] = field(default_factory=dict)
    """Positions by run."""
    key: str = ""
    """Of the replay that was planned last."""
    did: list[str] = field(default_factory=list)
    audit: list[AuditRecord] = field(default_factory=list)
    audit_refusal: KafkaError | None = None
    acls: set[AclBinding] = field(default_factory=set)
    scram: dict[str, str] = field(default_factory=dict)
    """Mechanism by user."""
    quotas: dict[str, dict[str, float]] = field(default_factory=dict)
    quota_refusal: KafkaError | None = None
    fetch: int = 17
    """The newest version of that request that brokers know."""
    limit: int = 1_000
    batch: bytes | None = None
    """What is found wherever the source is looked at."""
    refusal: KafkaError | None = None
    """What is answered to whoever asks about or changes passwords and rights."""
    may_alter: bool = True
    """What Kafka tells beforehand of whether that is allowed."""
    everybody: bool = False
    """Whether it allows everything where there are no ACLs."""
    silent: Callable[[], Any] | None = None
    """Awaited before anything is taken back."""

    @property
    def ledger(self) -> dict[LedgerState, LedgerEntry]:
        """What the ledger has of the replay that was planned last."""
        return self.entries.setdefault(self.key, {})

    @property
    def positions(self) -> dict[TopicPartition, Committed]:
        """How far that one is."""
        return self.groups.setdefault(run_name(self.key), {})

    def at(self, *offsets: int) -> None:
        """Workers have come so far."""
        for number, offset in enumerate(offsets):
            place = TopicPartition("source", number)
            owner = known.owner if (known := self.positions.get(place)) else None
            self.positions[place] = Committed(offset, Counts(offset, 10 * offset), owner=owner)

    async def describe_cluster(self) -> ClusterDescription:
        return ClusterDescription("cluster", 0, (), self.may_alter)

    async def close(self) -> None:
        """Somebody who asked as another user has done so."""

    async def each_topic(self, names: Sequence[str]) -> Answers[str, TopicDescription]:
        """As a user without any rights is told."""
        denied = KafkaRefusedError(Reason.KAFKA_REFUSED, "not yours", code="TOPIC_AUTHORIZATION_FAILED")
        return Answers(errors={} if self.everybody else dict.fromkeys(names, denied))

    async def version_of(self, request: Any) -> int:
        return self.fetch if request is FetchRequest else int(request.max_version)

    async def describe_topics(self, _: Sequence[str]) -> dict[str, TopicDescription]:
        return {}

    async def each_offset(self, specs: Mapping[TopicPartition, int]) -> Answers[TopicPartition, OffsetAndTime]:
        """The ends of partitions, whose leaders have their numbers as epochs."""
        return Answers({place: OffsetAndTime(100, None, place.partition) for place in specs})

    async def describe_topic_configs(self, keys: Mapping[str, Any]) -> dict[str, dict[str, ConfigValue]]:
        return {name: {"max.message.bytes": ConfigValue(str(self.limit), overridden=True)} for name in keys}

    async def batches_at(self, places: Sequence[tuple[TopicPartition, int]]) -> list[bytes | None]:
        return [self.batch for _ in places]

    async def describe_acls(self, principal: str | None = None) -> set[AclBinding]:
        self._judge()
        return {acl for acl in self.acls if principal in (None, acl.principal)}

    async def create_acls(self, bindings: Sequence[AclBinding]) -> None:
        self._judge()
        self.acls |= set(bindings)

    async def delete_acls(self, bindings: Sequence[AclBinding]) -> None:
        self._judge()
        self.acls -= set(bindings)

    async def delete_acls_of(self, *principals: str) -> None:
        if self.silent:
            await self.silent()
        self._judge()
        self.did.append("rights taken")
        self.acls = {acl for acl in self.acls if acl.principal not in principals}

    async def describe_scram(self, users: Sequence[str]) -> dict[str, frozenset[str]]:
        self._judge()
        return {user: frozenset({self.scram[user]}) for user in users if user in self.scram}

    async def describe_scram_of(self, prefix: str) -> dict[str, frozenset[str]]:
        return await self.describe_scram([user for user in self.scram if user.startswith(prefix)])

    async def upsert_scram(self, user: str, _: str, mechanism: str) -> None:
        self._judge()
        self.scram[user] = mechanism

    async def delete_scram(self, user: str, _: Sequence[str]) -> None:
        self._judge()
        del self.scram[user]

    async def describe_user_quotas(self, users: Sequence[str]) -> dict[str, dict[str, float]]:
        if error := self.quota_refusal or self.refusal:
            raise error
        return {user: dict(self.quotas[user]) for user in users if self.quotas.get(user)}

    async def alter_user_quotas(self, user: str, changes: Mapping[str, float | None]) -> None:
        if error := self.quota_refusal or self.refusal:
            raise error
        kept = {**self.quotas.get(user, {}), **changes}
        self.quotas[user] = {key: value for key, value in kept.items() if value is not None}

    def _judge(self) -> None:
        if self.refusal:
            raise self.refusal


class FakeLedger:
    """The ledger as `ReplayKafka` has it."""

    def __init__(self, kafka: ReplayKafka, _: Callable[[], None]) -> None:
        self._kafka = kafka

    async def read(self, key: str) -> LedgerEntry | None:
        known = self._kafka.entries.get(key, {})
        return next((e for state in reversed(LedgerState) if (e := known.get(state))), None)

    async def written_to(self, topic_ids, wanted):
        for key in filter(wanted, list(self._kafka.entries)):
            entry = await self.read(key)
            if entry is not None and any(one in entry.to_json() for one in topic_ids):
                yield Known(entry, LedgerState.STARTED in self._kafka.entries[key])

    async def write(self, entry: LedgerEntry) -> None:
        self._kafka.did.append(f"entered {entry.state.value}")
        if entry.state is LedgerState.PLANNED:
            self._kafka.key = entry.key
        self._kafka.entries.setdefault(entry.key, {})[entry.state] = entry


class FakeAudit:
    """The audit as `ReplayKafka` has it."""

    def __init__(self, kafka: ReplayKafka, *_: Any) -> None:
        self._kafka = kafka

    async def write(self, records: Sequence[AuditRecord]) -> None:
        if self._kafka.audit_refusal:
            raise self._kafka.audit_refusal
        self._kafka.audit += records

    async def of_run(self, job: str, run: str) -> list[dict[str, Any]]:
        facts = once(record.to_json().encode() for record in self._kafka.audit)
        return [fact for fact in facts if (fact["job"], fact["run"]) == (job, run)]
