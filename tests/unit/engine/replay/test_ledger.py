"""The ledger: what stands in it isn't taken back by who comes late, and isn't kept where it may get lost."""

import itertools
from typing import Any

import pytest

from harness.simulated_engine.world import ADDRESS, World, edit_replies
from sluice.engine.runtime.errors import NotLeaderError
from sluice.journal.ledger import TOPIC, Ledger, LedgerEntry, LedgerState
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.wire.brokers import BrokerConnections
from tests.unit.engine.replay.ledger_entries import KEY, entry

COMPACTED = {"cleanup.policy": "compact"}


@pytest.fixture
def world() -> World:
    return World()


async def open_ledger(world: World, fence: Any = lambda: None) -> Ledger:
    return Ledger(await world.admin(), fence)


async def read_after(world: World, *entries: LedgerEntry) -> LedgerEntry | None:
    """What is read when the entries have been added to the topic in this order."""
    if TOPIC not in world.kafka.topics:
        world.kafka.create_topic(TOPIC)
    for one in entries:
        world.kafka.produce(TOPIC, 0, (one.record_key, one.to_json()))
    return await (await open_ledger(world)).read(KEY)


@pytest.mark.parametrize("order", list(itertools.permutations(LedgerState)))
async def test_an_entry_that_comes_late_takes_nothing_back(world: World, order: tuple[LedgerState, ...]) -> None:
    written: list[LedgerEntry] = []
    for state in order:
        written.append(entry(state))
        found = await read_after(world, written[-1])
        assert found is not None
        assert found.state is max((e.state for e in written), key=list(LedgerState).index)


async def test_each_state_stands_under_a_key_of_its_own_so_that_compaction_keeps_it() -> None:
    assert len({entry(state).record_key for state in LedgerState}) == len(LedgerState)


async def test_others_entries_are_none_of_ours(world: World) -> None:
    assert await read_after(world) is None
    other = LedgerEntry(
        key="run",
        state=LedgerState.COMPLETED,
        uid="uid",
        plan=entry(LedgerState.PLANNED).plan,
        max_batch_bytes=5,
        at="2026",
    )
    assert await read_after(world, other) is None


async def test_what_somebody_else_wrote_hides_nothing(world: World) -> None:
    kept = entry(LedgerState.PLANNED)

    world.kafka.create_topic(TOPIC)
    world.kafka.produce(TOPIC, 0, (b"\xff", b"\xff"), (None, b"x"))
    assert await read_after(world, kept) == kept
    assert kept.record_key in await (await open_ledger(world)).values(lambda *_: True)


async def test_the_last_of_a_state_counts(world: World) -> None:
    found = await read_after(world, entry(LedgerState.PLANNED, "one"), entry(LedgerState.PLANNED, "two"))
    assert found is not None
    assert found.uid == "two"


async def test_a_new_leader_that_has_not_caught_up_hides_no_entry(world: World) -> None:
    """Its high watermark lags behind at first: it answers as if the topic ended before what was acknowledged."""

    def lag_once(reply: Any, _: int) -> None:
        vars(reply.responses[0].partitions[0]).update(high_watermark=0, last_stable_offset=0, records=b"")
        del world.kafka.answer

    done = entry(LedgerState.COMPLETED)
    edit_replies(world.kafka, "Fetch", lag_once)
    assert await read_after(world, done) == done
    assert "answer" not in vars(world.kafka)


async def test_nothing_is_sent_once_another_operator_leads(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    """Connecting takes its time; the Lease may be lost in it."""
    connections, connect = [], BrokerConnections.broker

    async def note_connection(*said: Any) -> Any:
        connections.append(await connect(*said))
        return connections[-1]

    def fence() -> None:
        if connections:
            raise NotLeaderError

    monkeypatch.setattr(BrokerConnections, "broker", note_connection)
    (partition,) = world.kafka.create_topic(TOPIC, config=COMPACTED | {"min.insync.replicas": 2}).partitions
    with pytest.raises(NotLeaderError):
        await (await open_ledger(world, fence)).write(entry(LedgerState.PLANNED))
    assert ([one.closed for one in connections], partition.end) == ([True], 0)


@pytest.mark.parametrize("policy", ["delete", "compact,delete", ""])
async def test_a_topic_that_forgets_is_no_ledger(world: World, policy: str) -> None:
    world.kafka.create_topic(TOPIC, config={"cleanup.policy": policy})
    with pytest.raises(KafkaRefusedError, match=r"cleanup\.policy"):
        await (await open_ledger(world)).write(entry(LedgerState.PLANNED))


@pytest.mark.parametrize(("brokers", "copies", "in_sync"), [(1, 1, "1"), (2, 2, "1"), (3, 3, "2"), (9, 3, "2")])
async def test_what_was_acknowledged_survives_a_broker_and_needs_not_all(
    world: World, brokers: int, copies: int, in_sync: str
) -> None:
    kafka = world.add_kafka(ADDRESS, brokers=brokers)
    await (await open_ledger(world))._topic.ensure()
    (partition,), config = kafka.topics[TOPIC].partitions, kafka.topics[TOPIC].config
    assert (len(partition.replicas), config["min.insync.replicas"]) == (copies, in_sync)
    assert (config["cleanup.policy"], config["unclean.leader.election.enable"]) == ("compact", "false")


async def test_what_one_broker_kept_alone_is_copied_when_there_are_more(world: World) -> None:
    kafka = world.add_kafka(ADDRESS, brokers=1)
    kafka.copies_slowly = True
    topic = kafka.create_topic(TOPIC, config={"min.insync.replicas": "1"})
    (partition,), kept = topic.partitions, (await open_ledger(world))._topic
    await kept.ensure()
    assert partition.replicas == [0]
    for node in range(1, 5):
        kafka.start_broker(node)
    for _ in range(2):
        await kept.ensure()
        assert (len(partition.replicas), topic.config) == (3, {"min.insync.replicas": "1"}), "first they catch up"
    kafka.finish_reassignments()
    await kept.ensure()
    assert topic.config == {"min.insync.replicas": "2"}
