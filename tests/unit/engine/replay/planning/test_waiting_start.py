"""Redrives from `Waiting`, week after week: each dead letter is sent once, whatever became of the earlier Redrives."""

import asyncio
from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW
from sluice.api.objects import Key
from sluice.engine.replay.identity import run_name_of
from sluice.engine.replay.planning import frozen_plan
from sluice.engine.runtime.errors import WaitingError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.planning.redrive import warn_of_sending_elsewhere
from sluice.plan.replay.planning.waiting_range import warn_of_left_out_dead_letters
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, warnings_of
from tests.unit.engine.replay.planning.failed_replays import delete, message
from tests.unit.engine.replay.replays import JOB, add_source, put_topic, write_records

WAITING = {"from": {"at": "Waiting"}}
DLQ = TopicPartition("source", 0)


class RedrivingTeam:
    """Its dead-letter topic has twelve records in partition 0 at first, and none in the others."""

    def __init__(self, world):
        self.world = world
        self._uid = 0
        put_topic(self.world, partitioner="Murmur2")
        self.create_topic()

    def create_topic(self):
        add_source(self.world, "source", 0)
        write_records(self.world, 12, NOW - timedelta(days=2), partitions=[0])

    def grow_to(self, end):
        write_records(self.world, end - self.world.kafka.topics["source"].partitions[0].end, NOW, partitions=[0])

    def create(self, name, chosen=WAITING, origins=("orders",), **spec):
        key = self.world.job.key = Key(JOB.kind, JOB.namespace, name)
        self._uid += 1
        redrive = {"format": "Connect", "topics": [{"origin": one, "target": "target"} for one in origins]}
        source = {"topic": "source", "range": chosen}
        self.world.job.apply(
            uid=str(self._uid), mode="Redrive", source=source, redrive=redrive, provenance="Headers", **spec
        )
        return key

    async def start(self, name, *args, **spec):
        """The offsets that a new Redrive is to send."""
        self._key = self.create(name, *args, **spec)
        await self.world.job.reconcile(3)
        first = self.world.job.status["plan"]["partitions"][0]
        return first["start"], first["end"]

    async def send(self, position, handled=None, **counts):
        """Its worker comes so far, and then the ReplayJob is deleted. ``handled`` are the offsets that it records."""
        run = run_name_of(self.world.context.index.resource(self._key))
        self.world.traces.positions_of(run)[DLQ] = CommittedPosition(
            offset=position,
            counts=Counts(**{"records": 1, **counts}),
            handled=None if handled is None else HandledOffsets(position, OffsetRanges.parse(handled)),
        )
        await self.world.job.reconcile(2)
        await delete(self.world)

    @property
    def warnings(self):
        return warnings_of(self.world.job.status)

    @property
    def codes(self):
        return codes_of(self.world.job.status)


@pytest.fixture
def team(world):
    return RedrivingTeam(world)


async def test_each_week_sends_only_the_new_dead_letters(team):
    assert await team.start("week-1") == (0, 12)
    await team.send(12)
    team.world.kafka.set_config("target", {"retention.ms": 86_400_000})  # too short only for those that were sent
    team.grow_to(15)
    assert await team.start("week-2") == (12, 15)
    assert not {WarningCode.COPIED_BEFORE, WarningCode.EMPTY_PARTITIONS, WarningCode.SHORT_RETENTION} & set(team.codes)
    await team.send(15)
    assert await team.start("week-3") == (15, 15)
    assert team.world.job.phase == "Completed"
    assert "all dead letters were already sent or given up" in message(team.world)
    assert all(f"ReplayJob ns/week-{n}, which sent 1 record to target" in message(team.world) for n in (1, 2))


async def test_a_trial_to_another_topic_says_that_it_uses_the_dead_letters_up(team):
    await team.start("back", origins=("target",), dryRun=True)
    assert WarningCode.SENT_ELSEWHERE not in team.codes
    await team.start("trial", dryRun=True)
    assert warn_of_sending_elsewhere({"orders": "target"}) in team.warnings


async def test_earliest_sends_all_again_only_if_that_is_accepted(team):
    await team.start("week-1", {})
    await team.send(12)
    team.grow_to(15)
    assert await team.start("rest", {}, dryRun=True) == (12, 15)
    assert warn_of_left_out_dead_letters(12) in team.warnings
    assert await team.start("all", {}, accept=["CopiedBefore"]) == (0, 15)
    assert WarningCode.COPIED_BEFORE in team.codes
    await team.send(15)
    team.grow_to(16)
    assert await team.start("week-2") == (15, 16)


@pytest.mark.parametrize(
    ("chosen", "counts", "start"),
    [
        ({}, {"exhausted": 2, "handled": "0-6,9-11"}, 7),
        ({}, {"filtered": 1, "handled": "1-11"}, 0),
        ({}, {"unroutable": 12, "records": 0, "handled": ""}, 0),
        ({"from": {"offset": 4}}, {"handled": "4-11"}, 0),
        ({"to": {"time": "2026-11-01T00:00:00Z"}}, {"records": 0, "handled": ""}, 0),
    ],
    ids=["can't be sent", "selection", "wrong format", "gap", "time"],
)
async def test_what_an_earlier_redrive_may_have_passed_over_still_waits(team, chosen, counts, start):
    await team.start("earlier", chosen)
    await team.send(12, **counts)
    team.grow_to(15)
    assert await team.start("later") == (start, 15)


@pytest.mark.parametrize("origins", [("orders",), ("orders", "payments"), ("payments",)])
async def test_unroutable_dead_letters_wait_for_every_redrive(team, origins):
    await team.start("week-1")
    await team.send(12, "0-9", unroutable=2)
    team.grow_to(15)
    assert await team.start("later", origins=origins) == (10, 15)


async def test_a_redrive_is_refused_if_an_earlier_release_may_have_sent_its_dead_letters_unrecorded(team):
    await team.start("earlier", select={"key": {"exact": ["a"]}})
    await team.send(12, filtered=3)
    team.create("all")
    await team.world.job.reconcile(2)
    assert team.world.job.phase == "Refused"
    assert "spec.accept: [CopiedBefore]" in message(team.world)
    assert await team.start("others", select={"key": {"exact": ["b"]}}) == (0, 12)


async def test_a_gap_closes_whichever_side_was_sent_first(team):
    await team.start("second-half", {"from": {"offset": 6}})
    await team.send(12)
    await team.start("first-half", {"to": {"offset": 6}})
    await team.send(6)
    assert await team.start("rest") == (12, 12)


async def test_dead_letters_that_retention_deleted_unsent_are_told(team):
    await team.start("week-1")
    await team.send(12)
    team.grow_to(20)
    team.world.kafka.delete_records("source", 0, 14)
    assert await team.start("week-2") == (14, 20)
    assert WarningCode.DELETED_START_SKIPPED in team.codes


async def test_all_dead_letters_of_a_topic_that_was_created_again_are_waiting(team):
    await team.start("week-1")
    await team.send(12)
    team.create_topic()
    assert await team.start("week-2") == (0, 12)


async def test_a_redrive_goes_on_behind_one_that_stopped_which_then_is_refused(team):
    await team.start("stopped")
    await team.send(7)
    assert await team.start("next") == (7, 12)
    await team.send(12)
    team.create("stopped")
    await team.world.job.reconcile(2)
    assert team.world.job.phase == "Refused"
    assert "another Redrive has picked up some of these dead letters" in message(team.world)
    assert not team.world.job.workers()


async def test_a_redrive_that_stopped_goes_on_when_it_is_applied_again(team):
    await team.start("stopped")
    await team.send(7)
    team.grow_to(15)
    assert await team.start("stopped") == (0, 12)
    assert team.world.job.phase == "Running"


async def test_of_two_redrives_that_are_created_together_one_waits_for_the_other(team, monkeypatch):
    read = frozen_plan.subtract_earlier_copies

    async def read_slowly(*args):
        await asyncio.sleep(0)
        return await read(*args)

    monkeypatch.setattr(frozen_plan, "subtract_earlier_copies", read_slowly)
    keys = [team.create("one"), team.create("two")]
    results = await team.world.reconciler.reconcile(keys)
    (waits,) = (result for result in results.values() if isinstance(result, WaitingError))
    assert "has some of the waiting dead letters in its plan" in waits.message
    assert len(team.world.traces.entries) == 1


async def test_a_copy_has_nothing_that_waits(team):
    team.world.job.apply(source={"topic": "source", "range": WAITING})
    await team.world.job.reconcile()
    assert "a range that starts at Waiting needs mode: Redrive" in message(team.world)
