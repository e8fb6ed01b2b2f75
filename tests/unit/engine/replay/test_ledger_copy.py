"""The operator's copy of the ledger gives the answers that a read of the whole topic gives."""

import itertools
from dataclasses import replace

import pytest

from harness.simulated_engine.world import World
from sluice.journal.ledger import TOPIC, Ledger, LedgerState
from sluice.journal.ledger_copy import LedgerCopy
from tests.unit.engine.replay.ledger_entries import entry


class BothLedgers:
    """One ledger, read with a copy and without."""

    def __init__(self, world, admin):
        self.kafka = world.kafka
        self.with_copy = Ledger(admin, lambda: None, LedgerCopy(tuple(LedgerState)))
        self._without_copy = Ledger(admin, lambda: None)

    def write(self, key, state=LedgerState.COMPLETED):
        if TOPIC not in self.kafka.topics:
            self.kafka.create_topic(TOPIC)
        written = replace(entry(state), key=key)
        self.kafka.produce(TOPIC, 0, (written.record_key, written.to_json()))

    async def compare(self):
        """The keys of the replays that both find."""
        found = [one async for one in self.with_copy.find_replays(["b"])]
        assert found == [one async for one in self._without_copy.find_replays(["b"])]
        for key in ("one", "two"):
            assert await self.with_copy.read(key) == await self._without_copy.read(key)
        return [one.entry.key for one in found]


@pytest.fixture
async def both():
    world = World()
    return BothLedgers(world, await world.admin())


@pytest.mark.parametrize(
    "order", list(itertools.permutations((LedgerState.PLANNED, LedgerState.STARTED, LedgerState.COMPLETED)))
)
async def test_the_highest_stage_counts_in_whatever_order_the_stages_arrive(both, order):
    assert await both.compare() == []
    for state in order:
        both.write("one", state)
        assert await both.compare() == ["one"]


@pytest.mark.parametrize("loss", ["topic", "start", "end", "tombstone"])
async def test_a_lost_entry_is_forgotten_and_a_new_one_in_its_place_is_found(both, loss):
    both.write("one")
    assert await both.compare() == ["one"]
    version = await both.with_copy.read_versions(["b"])
    partition = both.kafka.topics[TOPIC].partitions[0]
    if loss == "topic":
        both.kafka.delete_topic(TOPIC)
    elif loss == "start":
        partition.move_start(partition.end, "DeleteRecords")
    elif loss == "end":
        partition.elect_unclean(0)
    else:
        both.kafka.produce(TOPIC, 0, ("completed:one", None))
    both.write("two")
    both.write("three")
    assert await both.compare() == ["two", "three"]
    assert await both.with_copy.read_versions(["b"]) != version
