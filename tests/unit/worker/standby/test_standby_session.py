"""The commits of a standby's session, its offset map, and the lost records that it notices."""

import asyncio
import time
from dataclasses import replace

import pytest

from sluice.journal.offset_map import MappedPartition, OffsetMap
from sluice.journal.replay_positions import read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.record_errors import DoubtError, MissingPermissionError
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.replay.position.restore_stall_reason import NO_NOTE, RestoreNote
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import ArchiveReading, StandbyCopy, WorkerLimits
from sluice.worker.errors import GaveUpError
from sluice.worker.standby import session
from sluice.worker.standby.session import StandbySession
from tests.unit.worker.copying import GROUP, SOURCE, TARGET
from tests.unit.worker.running_session import FedSource, RunningSession
from tests.unit.worker.target_kafka import SETTINGS, reach_target_kafka
from tests.unit.worker.virtual_time import in_virtual_time, let_tasks_run

FIRST, SECOND = TopicPartition(SOURCE, 0), TopicPartition(SOURCE, 1)
COPY = TopicPartition(TARGET, 0)


class FedArchive(FedSource):
    """A standby's source. ``notes`` wait for their delivery, and ``truncations`` lists the reported partitions."""

    def __init__(self):
        super().__init__()
        self.is_drained, self.is_waiting, self.notes, self.truncations = True, False, {}, []

    def resume(self, copies, _refusals):
        self.copies = copies

    def deliver_notes(self):
        for copy in self.copies:
            copy.note = self.notes.pop(copy.source, copy.note)

    def note_truncation(self, copy):
        self.truncations.append(copy.source)


class Standby:
    """Starts the sessions of one worker."""

    def __init__(self, target, monkeypatch):
        self.target, self._monkeypatch, self.refusals, self.truncated = target, monkeypatch, {}, set()
        target.keep_positions_in(TARGET)
        target.kafka.create_topic(OFFSET_MAP_TOPIC, 1)
        self.log, self.map = (target.kafka.topics[name].partitions[0] for name in (TARGET, OFFSET_MAP_TOPIC))

    async def start(self, **limits):
        standby = StandbyCopy(timeline=1, map_topic_id=self.map.topic.id, commits=(1, 1))
        plan = self.target.plan(standby=standby, archive=ArchiveReading("archive"), bookmarks=((0,), (0,)))
        source = FedArchive()
        self._monkeypatch.setattr(session, "StandbySource", lambda *_: source)

        def make_session(plan, shard, _source, *rest):
            return StandbySession(plan, shard, None, self.refusals, self.truncated, *rest)

        plan = replace(plan, limits=WorkerLimits(**limits))
        running = RunningSession(self.target, plan, source=source, make_session=make_session)
        await let_tasks_run()
        return running

    async def copy_three_records(self):
        """Their commit marker gets offset 3."""
        running = await self.start()
        await running.fetch(records=3)
        running.session.stop()
        await running.task
        self.target.requests.clear()

    async def translate(self, *offsets):
        mapped, admin = MappedPartition(self.target.route.target_id, 0, 1, 0), KafkaAdmin(SETTINGS)
        position = (await read_positions(admin, GROUP))[COPY]
        found = await OffsetMap().translate(admin, {mapped: offsets}, {mapped: position})
        await admin.close()
        return [found[mapped].get(offset) for offset in offsets]


@pytest.fixture
def standby(tmp_path, monkeypatch):
    with reach_target_kafka(tmp_path) as target:
        yield Standby(target, monkeypatch)


@pytest.mark.parametrize(("is_drained", "most_runs", "seconds"), [(True, 2, 0), (False, 1, 0), (False, 2, 1.8)])
@in_virtual_time
async def test_a_transaction_ends_early_if_nothing_more_is_read_or_many_runs_wait(
    standby, monkeypatch, is_drained, most_runs, seconds
):
    monkeypatch.setattr(session, "_MOST_RUNS", most_runs)
    running = await standby.start()
    running.source.is_drained = is_drained
    await running.fetch(records=3)
    await running.wait_until(5)
    assert running.commits == [(seconds, {0: 3})]
    assert [record.timestamp / 1000 for record in standby.map.records()] == [
        pytest.approx(time.time() - 5 + seconds, abs=0.01)
    ]
    assert running.session._feeder.queued_bytes == running.session._map.queued_bytes == 0


@in_virtual_time
async def test_the_note_of_an_idle_partition_waits_for_the_records_of_the_others(standby):
    running = await standby.start()
    running.source.is_drained = False
    await running.wait_until(4.5)
    running.source.notes[SECOND] = RestoreNote(commit=2)
    await running.wait_until(5.5)
    await running.fetch()
    await running.wait_until(20)
    assert running.commits == [(6.8, {0: 1, 1: 0})]
    assert standby.target.position(1).note.commit == 2


@in_virtual_time
async def test_a_note_that_changes_back_starts_no_transaction(standby):
    running = await standby.start()
    running.source.is_drained, running.source.notes[SECOND] = False, RestoreNote(commit=2)
    await running.wait_until(1.5)
    running.source.notes[SECOND] = NO_NOTE
    await running.wait_until(10)
    await running.fetch()
    await running.wait_until(20)
    assert running.commits == [(11.8, {0: 1})]


@in_virtual_time
async def test_an_idle_standby_commits_its_positions_again(standby):
    running = await standby.start()
    running.source.is_waiting = True
    await running.wait_until(602)
    assert running.commits == [(601, {0: 0, 1: 0})]


@pytest.mark.parametrize("is_waiting", [False, True])
@in_virtual_time
async def test_a_silent_archive_and_a_silent_target_are_stalls(standby, is_waiting):
    running = await standby.start(stall_seconds=5)
    running.source.is_waiting = is_waiting
    if is_waiting:
        standby.target.delay("Produce", 60)
        await running.fetch()
    with pytest.raises(GaveUpError):
        await running.task
    assert running.now < 12


@in_virtual_time
async def test_a_later_session_continues_the_map_and_checks_the_earlier_end_once(standby):
    await standby.copy_three_records()
    running = await standby.start()
    running.source.notes[FIRST] = RestoreNote(commit=2)
    await running.wait_until(2)
    assert (len(running.commits), standby.target.list_calls("Fetch")) == (1, [])
    running.source.is_drained = False
    for first in (5, 6):
        await running.fetch(first=first)
    await running.wait_until(5)
    await running.fetch(first=7)
    await running.wait_until(10)
    assert (len(standby.target.list_calls("Fetch")), running.source.truncations) == (1, [])
    assert await standby.translate(0, 2, 5, 6, 7) == [0, 2, 4, 5, 7]


@pytest.mark.parametrize("end", [0, 2, 3])
@in_virtual_time
async def test_a_batch_at_the_offset_of_an_earlier_record_or_its_marker_shows_a_loss(standby, end):
    await standby.copy_three_records()
    standby.log.elect_unclean(end)
    running = await standby.start()
    for first in (3, 9):
        await running.fetch(first=first, records=6)
    assert (running.source.truncations, standby.truncated) == ([FIRST], {COPY})
    assert (standby.target.position().offset, standby.target.position().bookmarks[-1]) == (15, 3)
    assert len(standby.map.records()) == 1
    running.session.stop()
    await running.task
    assert (await standby.start()).source.truncations == [FIRST]


@in_virtual_time
async def test_nothing_is_committed_behind_aborted_records_that_fill_the_place_of_lost_ones(standby):
    await standby.copy_three_records()
    standby.log.elect_unclean(0)
    standby.target.kafka.produce(TARGET, 0, *"aborted", transaction=standby.target.kafka.begin("job-0"))
    running = await standby.start()
    await running.fetch(first=3)
    with pytest.raises(DoubtError):
        await running.task
    assert (standby.truncated, standby.target.position().offset) == ({COPY}, 3)


@pytest.mark.parametrize(
    ("code", "error"), [("MESSAGE_TOO_LARGE", DoubtError), ("TOPIC_AUTHORIZATION_FAILED", MissingPermissionError)]
)
@in_virtual_time
async def test_only_a_rejection_of_records_pauses_their_partition(standby, code, error):
    running = await standby.start()
    standby.target.kafka.refuses["Produce"] = code
    await running.fetch(1)
    with pytest.raises(error):
        await running.task
    assert standby.refusals == ({SECOND: pytest.approx(time.monotonic(), abs=0.1)} if error is DoubtError else {})
    assert asyncio.all_tasks() == {asyncio.current_task()}
