"""The ledger: what stands in it isn't taken back by who comes late, and isn't kept where it may get lost."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any
from uuid import UUID

import pytest
from kafka.protocol.consumer import FetchResponse

from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.engine.runtime.errors import NotLeaderError
from sluice.journal import single_requests
from sluice.journal.internal_topic import InternalTopic
from sluice.journal.ledger import TOPIC, Ledger, LedgerEntry, LedgerState
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.kafka_types import (
    Broker,
    ClusterDescription,
    ConfigValue,
    NewTopic,
    PartitionDescription,
    TopicDescription,
    TopicPartition,
)
from sluice.worker.records.records import Record, content_of, write_batch

KEY = "ns/job/v1/h/planned:run"
TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAQ"


def entry(state: LedgerState, uid: str = "uid") -> LedgerEntry:
    plan = ReplayPlan(
        hash="h",
        planned_at=datetime(2026, 1, 1, tzinfo=UTC),
        source_topic_id="a",
        target_topic_id="b",
        offsets=10,
        partitions=[PartitionRange(partition=0, start=0, end=10, shard=0)],
    )
    return LedgerEntry(KEY, state, uid, plan, 5, "2026")


class Admin:
    """A cluster whose ledger topic has some configuration, or isn't there (None)."""

    settings = None

    def __init__(self, config: dict[str, str] | None, brokers: int = 3, end: int = 0, copies: int = 3) -> None:
        self.config = config
        self.end = end
        self.brokers = brokers
        self.replicas = tuple(range(copies))
        self.made: list[NewTopic] = []

    async def version_of(self, _: Any) -> int:
        return 17

    async def describe_topics(self, names: list[str]) -> dict[str, TopicDescription]:
        if self.config is None:
            return {}
        partition = PartitionDescription(0, 0, 0, self.replicas, self.replicas)
        return {TOPIC: TopicDescription(TOPIC, TOPIC_ID, (partition,))}

    async def describe_topic_configs(self, keys: dict[str, Any]) -> dict[str, dict[str, ConfigValue]]:
        return {TOPIC: {key: ConfigValue(value, overridden=True) for key, value in (self.config or {}).items()}}

    async def describe_cluster(self) -> Any:
        return ClusterDescription("c", 0, tuple(Broker(number, "host", 9092) for number in range(self.brokers)))

    async def reassign(self, moves: dict[TopicPartition, Sequence[int]]) -> dict[TopicPartition, None]:
        (self.replicas,) = map(tuple, moves.values())
        return dict.fromkeys(moves)

    async def alter_topic_configs(self, changes: dict[str, dict[str, str]]) -> dict[str, None]:
        self.config = {**(self.config or {}), **changes[TOPIC]}
        return {TOPIC: None}

    async def earliest_offsets(self, places: Sequence[TopicPartition], topics: Any) -> dict[TopicPartition, int]:
        return dict.fromkeys(places, 0)

    async def stable_offsets(self, places: Sequence[TopicPartition], topics: Any) -> dict[TopicPartition, int]:
        return dict.fromkeys(places, self.end)

    async def create_topics(self, topics: list[NewTopic]) -> dict[str, None]:
        self.made += topics
        self.config = dict(topics[0].config)
        return {TOPIC: None}


def ledger(admin: Admin, fence: Any = lambda: None) -> Ledger:
    client: Any = admin
    return Ledger(client, fence)


async def read_of(monkeypatch: pytest.MonkeyPatch, *entries: LedgerEntry) -> LedgerEntry | None:
    """What is read when the entries stand in the topic in this order."""

    async def scan(self):
        for one in entries:
            yield one.record_key.encode(), one.to_json().encode()

    monkeypatch.setattr(InternalTopic, "records", scan)
    return await ledger(Admin({})).read(KEY)


@pytest.mark.parametrize("order", list(itertools.permutations(LedgerState)))
async def test_an_entry_that_comes_late_takes_nothing_back(
    monkeypatch: pytest.MonkeyPatch, order: tuple[LedgerState, ...]
) -> None:
    written: list[LedgerEntry] = []
    for state in order:
        written.append(entry(state))
        found = await read_of(monkeypatch, *written)
        assert found is not None
        assert found.state is max((e.state for e in written), key=list(LedgerState).index)


async def test_each_state_stands_under_a_key_of_its_own_so_that_compaction_keeps_it() -> None:
    assert len({entry(state).record_key for state in LedgerState}) == len(LedgerState)


async def test_others_entries_are_none_of_ours(monkeypatch: pytest.MonkeyPatch) -> None:
    assert await read_of(monkeypatch) is None
    other = LedgerEntry("run", LedgerState.COMPLETED, "uid", entry(LedgerState.PLANNED).plan, 5, "2026")
    assert await read_of(monkeypatch, other) is None


async def test_what_somebody_else_wrote_hides_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    kept = entry(LedgerState.PLANNED)

    async def scan(self):
        there = [(b"\xff", b"\xff"), (None, b"x"), (kept.record_key.encode(), kept.to_json().encode())]
        for one in there:
            yield one

    monkeypatch.setattr(InternalTopic, "records", scan)
    assert await ledger(Admin({})).read(KEY) == kept
    assert kept.record_key in await ledger(Admin({})).values(lambda *_: True)


async def test_the_last_of_a_state_counts(monkeypatch: pytest.MonkeyPatch) -> None:
    found = await read_of(monkeypatch, entry(LedgerState.PLANNED, "one"), entry(LedgerState.PLANNED, "two"))
    assert found is not None
    assert found.uid == "two"


def connect(monkeypatch: pytest.MonkeyPatch, send: Any, did: list[str]) -> None:
    """Have the topic's leader answer by ``send``; ``did`` is told what becomes of the connection."""

    async def broker(*_: Any) -> Any:
        did.append("connected")
        return SimpleNamespace(throttled=0.0, throttle=lambda _: None, api_versions={0: (0, 13), 1: (0, 17)}, send=send)

    async def nothing(*_: Any) -> None:
        pass

    cluster = SimpleNamespace(
        start=nothing, load=nothing, leader=lambda _: 0, broker=broker, close=lambda: did.append("closed")
    )
    monkeypatch.setattr(single_requests, "ReplayCluster", lambda *_: cluster)


async def test_a_new_leader_that_has_not_caught_up_hides_no_entry(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its high watermark lags behind at first: it answers as if the topic ended before what was acknowledged."""
    done = entry(LedgerState.COMPLETED)
    written = write_batch([Record(0, 0, content_of(done.record_key.encode(), done.to_json().encode()))])
    answers = iter([b"", bytes(written)])

    async def send(_api: int, version: int, *_: Any) -> memoryview:
        topic = FetchResponse.FetchableTopicResponse
        part = topic.PartitionData(partition_index=0, high_watermark=0, records=next(answers))
        response = FetchResponse(responses=[topic(topic_id=UUID(int=1), partitions=[part])])
        return memoryview(bytearray(response.encode(version=version)))

    connect(monkeypatch, send, [])
    assert await ledger(Admin({"cleanup.policy": "compact"}, end=1)).read(KEY) == done


async def test_nothing_is_sent_once_another_operator_leads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Connecting takes its time; the Lease may be lost in it."""
    did: list[str] = []

    def send(*_: Any) -> Any:
        did.append("sent")
        raise AssertionError("it must not be sent")

    def fence() -> None:
        if "connected" in did:
            raise NotLeaderError

    connect(monkeypatch, send, did)
    with pytest.raises(NotLeaderError):
        await ledger(Admin({"cleanup.policy": "compact"}), fence).write(entry(LedgerState.PLANNED))
    assert did == ["connected", "closed"]


@pytest.mark.parametrize("policy", ["delete", "compact,delete", ""])
async def test_a_topic_that_forgets_is_no_ledger(policy: str) -> None:
    with pytest.raises(KafkaRefusedError, match=r"cleanup\.policy"):
        await ledger(Admin({"cleanup.policy": policy})).write(entry(LedgerState.PLANNED))


@pytest.mark.parametrize(("brokers", "copies", "in_sync"), [(1, 1, "1"), (2, 2, "1"), (3, 3, "2"), (9, 3, "2")])
async def test_what_was_acknowledged_survives_a_broker_and_needs_not_all(
    brokers: int, copies: int, in_sync: str
) -> None:
    admin = Admin(None, brokers)
    await ledger(admin)._topic.ensure()
    (made,) = admin.made
    config = dict(made.config)
    assert (made.partitions, made.replicas, config["min.insync.replicas"]) == (1, copies, in_sync)
    assert (config["cleanup.policy"], config["unclean.leader.election.enable"]) == ("compact", "false")


async def test_what_one_broker_kept_alone_is_copied_when_there_are_more() -> None:
    admin = Admin({"min.insync.replicas": "1"}, brokers=1, copies=1)
    kept = ledger(admin)._topic
    await kept.ensure()
    assert admin.replicas == (0,)
    admin.brokers = 5
    await kept.ensure()
    assert (len(admin.replicas), admin.config) == (3, {"min.insync.replicas": "1"}), "first they catch up"
    await kept.ensure()
    assert admin.config == {"min.insync.replicas": "2"}
