"""Logs in memory that roll and are compacted by Kafka's rules, each replica by itself, and erasures around them."""

from __future__ import annotations

import base64
import json
import uuid
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from sluice.api.erasure import SECRET_TYPE
from sluice.api.objects import Key
from sluice.engine.erasure import copies, records
from sluice.engine.erasure.key import HMAC_SECRET
from sluice.engine.erasure.reconciler import ErasureReconciler
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.journal.audit_entries import AuditRecord, Fact
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.erasure.settings import DIRTY_RATIO, MAX_LAG, MIN_LAG, TOMBSTONES_KEPT
from sluice.plan.kafka_types import OffsetAndTime, TopicPartition
from sluice.worker.protocol.fetch_produce import FetchedPartition
from sluice.worker.records.batch import FRAME, FRAME_BYTES, split
from sluice.worker.records.records import Record, content_of, key_and_value, read_records, write_batch
from tests.unit.engine import kafka_fakes
from tests.unit.engine.audit_fakes import use_audit_log
from tests.unit.engine.engine_fakes import NOW

KEY = b"ann@example.com"
TOPIC = "customers"
COMPACTED = {"cleanup.policy": "compact", DIRTY_RATIO: "0.9"}
_DEFAULTS = {
    DIRTY_RATIO: "0.5",
    MIN_LAG: "0",
    MAX_LAG: str(2**63 - 1),
    TOMBSTONES_KEPT: "86400000",
    "segment.ms": "604800000",
    "file.delete.delay.ms": "60000",
    "message.timestamp.before.max.ms": str(2**63 - 1),
    "message.timestamp.after.max.ms": "3600000",
}


class Killed(BaseException):
    """The operator's process ends here."""


@dataclass
class Replica:
    """Records as offset → time, key, value; those from ``active`` on are in the segment that is being written."""

    records: dict[int, tuple[int, bytes, bytes | None]] = field(default_factory=dict)
    active: int = 0

    def compact(self, *, tombstones: bool) -> None:
        latest = {key: offset for offset, (_, key, _) in self.records.items() if offset < self.active}
        self.records = {
            offset: (time, key, value)
            for offset, (time, key, value) in self.records.items()
            if offset >= self.active or (latest[key] == offset and not (tombstones and value is None))
        }


class Scene(kafka_fakes.World):
    """Topic ``customers`` of namespace ``ns``, with three partitions on brokers 0 and 1."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, config: Mapping[str, str] = COMPACTED, **spec: Any) -> None:
        super().__init__(ErasureReconciler, allowed=["ns", "other"])
        self.now = NOW
        self.context.clock = lambda: self.now
        self.logs: dict[tuple[int, int], Replica] = defaultdict(Replica)
        self.audited: list[AuditRecord] = []
        self.replays: list[dict[str, Any]] = []
        self.cleaners = {0, 1}
        self.down: set[int] = set()
        self.stable: dict[int, int] = {}
        """Offsets at which transactions are open, by partition."""
        self.fetches = 0
        self.effect: Callable[[], None] = lambda: None
        """Called before and after each change of anything."""
        self.kafka.add_topic(TOPIC, 3, 2, **config)
        self.topic = self.put("Topic", TOPIC, {"config": dict(config), **spec})
        self.topics = TopicReconciler(self.context)
        self._secret(HMAC_SECRET, "ns", b"salt", "Opaque")
        self._patch(monkeypatch)

    def _patch(self, monkeypatch: pytest.MonkeyPatch) -> None:
        @asynccontextmanager
        async def opened(*_: Any) -> AsyncIterator[Any]:
            yield SimpleNamespace(leader=lambda _: 0)

        async def facts(_: Any) -> list[dict[str, Any]]:
            return self.replays

        async def entries(_):
            for known in ():
                yield known

        for name, value in _DEFAULTS.items():
            monkeypatch.setitem(kafka_fakes.DEFAULTS, name, value)
        monkeypatch.setattr(self.kafka, "each_offset", self._by_time, raising=False)
        monkeypatch.setattr(records, "opened", opened)
        monkeypatch.setattr(records, "fetch", self._fetch)
        monkeypatch.setattr(records, "produce", self._watched(self._produce))
        use_audit_log(monkeypatch, lambda _: SimpleNamespace(write=self._watched(self._record)))
        monkeypatch.setattr(copies, "Audit", lambda *_: SimpleNamespace(of_kinds=facts))
        monkeypatch.setattr(copies, "Ledger", lambda *_: SimpleNamespace(written_to=entries))
        for of, name in ((self.kafka, "alter_topic_configs"), (self.kube, "patch"), (self.kube, "delete")):
            setattr(of, name, self._watched(getattr(of, name)))

    def _watched(self, call: Callable[..., Any]) -> Callable[..., Any]:
        async def watched(*args: Any, **kwargs: Any) -> Any:
            self.effect()
            answer = await call(*args, **kwargs)
            self.effect()
            return answer

        return watched

    async def _by_time(self, times: Mapping[TopicPartition, int], **_: Any) -> Any:
        def first(place: TopicPartition) -> OffsetAndTime:
            there = self.logs[place.partition, 0].records.items()
            late = (OffsetAndTime(at, time) for at, (time, _, _) in there if time >= times[place])
            return next(late, OffsetAndTime(None, None))

        return SimpleNamespace(found={place: first(place) for place in times})

    async def _record(self, new: Sequence[AuditRecord]) -> None:
        self.audited += [one for one in new if one.id not in {known.id for known in self.audited}]

    async def _produce(self, _cluster: Any, place: TopicPartition, _id: str, data: memoryview, _fence: Any) -> int:
        (record,) = read_records(next(split(data, "")))
        key, value = key_and_value(record.content)
        return self.write(place.partition, key or b"", value, record.timestamp)

    async def _fetch(self, _: Any, broker: int, place: TopicPartition, _id: str, offset: int, _size: int) -> Any:
        self.fetches += 1
        if broker in self.down:
            raise KafkaUnreachableError(f"broker {broker} doesn't answer")
        data, error = bytearray(), int(offset < self.kafka.starts.get(place, 0))
        there = self.logs[place.partition, broker].records
        end = self.stable.get(place.partition, self.kafka.ends[place])
        for at in [at for at in there if offset <= at < end and not error][:2]:
            time, key, value = there[at]
            batch = write_batch([Record(0, time, content_of(key, value))])
            FRAME.pack_into(batch, 0, at, len(batch) - FRAME_BYTES)
            data += batch
        return FetchedPartition(uuid.uuid4(), place.partition, error, (), memoryview(data), 0)

    def write(self, partition: int, key: bytes, value: bytes | None = b"value", time_ms: int | None = None) -> int:
        """Append a record; a replica closes its segment first if the record is too much later than its first one."""
        place = TopicPartition(TOPIC, partition)
        offset, time = self.kafka.ends.get(place, 0), time_ms or int(self.now.timestamp() * 1000)
        lag = min(int(self.config.get(name, _DEFAULTS[name])) for name in (MAX_LAG, "segment.ms"))
        for broker in (0, 1):
            log = self.logs[partition, broker]
            if log.active in log.records and time - log.records[log.active][0] > lag:
                log.active = offset
            log.records[offset] = time, key, value
        self.kafka.ends[place] = offset + 1
        return offset

    def clean(self) -> None:
        """What the brokers' log cleaners do, which find nothing dirty enough by the topic's own ratio."""
        if "compact" in self.config.get("cleanup.policy", "") and float(self.config.get(DIRTY_RATIO, 1)) < 0.01:
            for (_, broker), log in self.logs.items():
                if broker in self.cleaners and self.config.get(MIN_LAG, "0") == "0":
                    log.compact(tombstones=False)

    @property
    def config(self) -> dict[str, str]:
        """The topic's own settings."""
        return dict(self.kafka.configs.get(TOPIC, {}))

    def values(self, key: bytes = KEY) -> int:
        """Records with the key and a value, on all replicas."""
        return sum(of == key and bool(value) for log in self.logs.values() for _, of, value in log.records.values())

    def tombstones(self) -> list[int]:
        """The partition of each tombstone that the leader has."""
        leaders = [(number, log) for (number, broker), log in sorted(self.logs.items()) if broker == 0]
        return [number for number, log in leaders for _, _, value in log.records.values() if value is None]

    async def filled(self) -> Scene:
        """With the Topic applied, and the key in two partitions, as two partitioners leave it."""
        await self.repair()
        for number in range(3):
            self.write(number, b"bob@example.com")
        for number in (0, 2, 0):
            self.write(number, KEY)
        return self

    async def repair(self) -> Outcome | Exception:
        """Reconcile the Topic."""
        return (await self.topics.reconcile([self.topic]))[self.topic]

    def _secret(self, name: str, namespace: str, value: bytes, type_: str = SECRET_TYPE) -> None:
        metadata = {"name": name, "namespace": namespace, "uid": name}
        data = {"key": base64.b64encode(value).decode()}
        self.kube.put({"kind": "Secret", "metadata": metadata, "type": type_, "data": data})

    def erase(self, name: str = "request", key: bytes = KEY, namespace: str = "ns", **spec: Any) -> Key:
        """An Erasure with its Secret."""
        self._secret(HMAC_SECRET, namespace, b"salt", "Opaque")
        self._secret(spec.get("secretName", name), namespace, key)
        annotations = {"sluice.dev/requested-by": "eve"}
        full = {"topic": TOPIC, "secretName": name, **spec}
        return self.put("Erasure", name, full, namespace=namespace, annotations=annotations)

    def has_secret(self, key: Key) -> bool:
        """Whether the Secret of an Erasure's name is there."""
        return Key("Secret", key.namespace, key.name) in self.kube.objects

    def phase(self, key: Key) -> str | None:
        """The phase of an Erasure."""
        return self.status(key).get("phase")

    async def look(self, *keys: Key) -> bool:
        """One look at erasures, then Kafka and the Topic's repair have their turn; whether any is under way."""
        answers = (await self.reconcile(*keys)).values()
        waits = []
        for answer in answers:
            if isinstance(answer, Outcome):
                waits.append(answer.requeue_after or 0)
            elif not isinstance(answer, (WaitingError, KafkaUnreachableError)):
                raise answer
        self.clean()
        effect, self.effect = self.effect, lambda: None
        if self.topic in self.kube.objects:
            await self.repair()
        self.effect = effect
        self.now += timedelta(seconds=min(8, max(waits, default=1)))
        return any(key in self.kube.objects and self.kube.objects[key]["metadata"].get("finalizers") for key in keys)

    async def run(self, *keys: Key, looks: int = 12) -> None:
        """Look until the erasures have ended, or so often."""
        for _ in range(looks):
            if not await self.look(*keys):
                return

    def certificates(self) -> list[dict[str, Any]]:
        """The certificates in the audit log."""
        return [json.loads(one.to_json()) for one in self.audited if one.fact is Fact.ERASURE_CERTIFICATE]

    def annotate(self, key: Key, name: str, value: Any) -> None:
        """As admission records something."""
        body = self.kube.objects[key]
        body["metadata"]["annotations"][name] = json.dumps(value)
        self.context.index.put(self.kube.put(body))
