"""The ledger's entries are read as they were written, and found by their topics."""

import json
import weakref
from datetime import UTC, datetime
from typing import Any

import pytest

from sluice.api.replay_plan import PartitionRange, ReplayPlan, Sharing
from sluice.journal.internal_topic import InternalTopic
from sluice.journal.ledger import KnownReplay, Ledger, LedgerEntry, LedgerState
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.replay.planning.earlier_replays import ReplayHashes


def plan(target: str = "topic-b", **partition: Any) -> ReplayPlan:
    return ReplayPlan(
        hash="h",
        planned_at=datetime(2026, 1, 1, tzinfo=UTC),
        source_topic_id="topic-a",
        target_topic_id=target,
        offsets=20,
        partitions=[
            PartitionRange(partition=0, start=0, end=10, shard=0),
            PartitionRange(partition=1, start=0, end=10, shard=0, **partition),
        ],
        sharing=Sharing(epoch=1, parallelism=1, shards=[0, 0]),
        warnings=["one"],
    )


def entry(key: str, state: LedgerState, found: ReplayPlan, **values: Any) -> LedgerEntry:
    return LedgerEntry(key=key, state=state, uid="uid", plan=found, max_batch_bytes=5, at="2026", **values)


def test_a_cancelled_replay_is_read_as_it_was_written() -> None:
    kept = entry(
        "ns/job/v1/h",
        LedgerState.CANCELLED,
        plan(unread_from=10),
        likeness=ReplayHashes("records", "asked"),
        positions=(5, 10),
        lasting=("one",),
        refusal="since earlier specs left records out",
    )
    text = kept.to_json()
    assert LedgerEntry.from_json(kept.key, text) == kept


def test_an_entry_of_the_first_release_is_read_and_written_as_it_was() -> None:
    said = {
        "state": "started",
        "uid": "uid",
        "plan": plan().manifest(),
        "maxBatchBytes": 5,
        "at": "2026",
        "records": 0,
        "bytes": 0,
        "filtered": 0,
    }
    found = LedgerEntry.from_json("ns/job/v1/h", json.dumps(said))
    assert (found.likeness, found.positions, found.lasting) == (None, (), None)
    assert json.loads(found.to_json()) == said


class Admin:
    """A cluster that has a ledger."""

    async def describe_topics(self, names: list[str]) -> dict[str, Any]:
        return dict.fromkeys(names)


async def find_replays(monkeypatch: pytest.MonkeyPatch, topic: str, *records: tuple[str, str]) -> Any:
    """What is found when these stand in the ledger, in this order."""

    async def scan(self):
        there = [(key.encode(), text.encode()) for key, text in records]
        for one in there:
            yield one

    monkeypatch.setattr(InternalTopic, "records", scan)
    client: Any = Admin()
    found = [one async for one in Ledger(client, lambda: None).find_replays([topic])]
    return [one for one in found if isinstance(one, KnownReplay)], [
        one.key for one in found if not isinstance(one, KnownReplay)
    ]


async def test_replays_are_found_by_the_topics_that_they_wrote_to(monkeypatch: pytest.MonkeyPatch) -> None:
    entries = [
        entry("ns/one/v1/h", LedgerState.STARTED, plan()),
        entry("ns/one/v1/h", LedgerState.COMPLETED, plan()),
        entry("ns/two/v1/h", LedgerState.PLANNED, plan()),
        entry("ns/other/v1/h", LedgerState.COMPLETED, plan("topic-c")),
        entry("ns/moved/v1/h", LedgerState.PLANNED, plan()),
        entry("ns/moved/v1/h", LedgerState.PLANNED, plan("topic-c")),
    ]
    known, unreadable = await find_replays(monkeypatch, "topic-b", *((e.record_key, e.to_json()) for e in entries))
    found = [(one.entry.key, one.entry.state, one.begun) for one in known]
    assert found == [
        ("ns/one/v1/h", LedgerState.COMPLETED, True),
        ("ns/two/v1/h", LedgerState.PLANNED, False),
    ]
    assert unreadable == []


async def test_what_else_stands_in_the_ledger_is_left_alone_and_what_cannot_be_read_is_named(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    rewind = json.dumps({"state": "planned", "rewind": {"topics": {"b": "topic-b"}}})
    newer = json.dumps({"state": "completed", "plan": {**plan().manifest(), "yetToCome": 1}})
    known, unreadable = await find_replays(
        monkeypatch,
        "topic-b",
        ("snapshot:ns/x", '{"topics": {"b": "topic-b"}}'),
        ("planned:ns/rewind/v1/h", rewind),
        ("completed:ns/newer/v1/h", newer),
    )
    assert (known, unreadable) == ([], ["ns/newer/v1/h"])


async def test_of_many_replays_one_is_held_at_a_time_and_each_is_parsed_once(monkeypatch) -> None:
    states = (LedgerState.PLANNED, LedgerState.STARTED, LedgerState.COMPLETED)
    parsed, parse = [], LedgerEntry.from_json

    async def records(_):
        for number in range(100):
            for one in (entry(f"ns/job-{number}/v1/h", state, plan()) for state in states):
                yield one.record_key.encode(), one.to_json().encode()

    def from_json(key, text):
        parsed.append(weakref.ref(one := parse(key, text)))
        return one

    monkeypatch.setattr(InternalTopic, "records", records)
    monkeypatch.setattr(LedgerEntry, "from_json", from_json)
    ledger = Ledger(Admin(), lambda: None)
    assert {sum(one() is not None for one in parsed) async for _ in ledger.find_replays(["topic-b"])} == {1}
    assert len(parsed) == 100
    parsed.clear()
    assert len([one async for one in ledger.find_replays(["topic-b"], lambda key: "job-7/" in key)]) == len(parsed) == 1


async def test_an_entry_that_is_compacted_away_during_the_read_is_not_taken_for_none(monkeypatch) -> None:
    versions = [plan(), plan().model_copy(update={"warnings": ["written again"]})]

    async def records(_):
        one = entry("ns/one/v1/h", LedgerState.STARTED, versions.pop(0))
        yield one.record_key.encode(), one.to_json().encode()

    monkeypatch.setattr(InternalTopic, "records", records)
    with pytest.raises(KafkaUnreachableError, match="compacted while"):
        await anext(Ledger(Admin(), lambda: None).find_replays(["topic-b"]))
