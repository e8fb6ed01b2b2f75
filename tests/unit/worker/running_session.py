"""A session whose source answers with what a test gives it, and whose target is a `TargetKafka`."""

import asyncio
import time

from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import WorkerLimits
from sluice.worker.copy_loop import Session
from sluice.worker.source import FetchedBatches
from tests.unit.worker.copying import SOURCE
from tests.unit.worker.target_kafka import write_records
from tests.unit.worker.virtual_time import let_tasks_run


class FedSource:
    """A source that answers with what the test gives it."""

    def __init__(self):
        self.answers, self.state, self.reads = asyncio.Queue(), "new", 0

    async def connect(self):
        self.state = "connected"

    async def open(self, topics):
        assert self.state == "connected"
        self.state = "open"

    def group(self, places):
        return [list(places)]

    async def read(self, wanted, size, *, unopened=False):
        assert self.state == "open"
        self.reads += 1
        try:
            answer = await self.answers.get()
        finally:
            self.reads -= 1
        if isinstance(answer, Exception):
            raise answer
        yield answer

    def close(self):
        self.state = "closed"


class RunningSession:
    """A session that copies two partitions. Times are seconds since its start."""

    def __init__(self, target, plan=None, rates=None, limits=None, source=None, make_session=Session, **helpers):
        plan = plan or target.plan(limits=WorkerLimits(**limits or {}))
        self.target, self.source, self.began, self.progress = target, source or FedSource(), time.monotonic(), []
        self.sink = target.make_sink(plan, rates)
        self.session = make_session(plan, 0, self.source, self.sink, target.rate, self._note_progress, **helpers)
        self.task = asyncio.create_task(self.session.run())

    def _note_progress(self):
        self.progress.append(self.now)
        assert len(self.progress) < 1000, "the session doesn't wait"

    @property
    def now(self):
        return round(time.monotonic() - self.began, 1)

    async def wait_until(self, seconds):
        await asyncio.sleep(self.began + seconds - time.monotonic())

    async def answer(self, answer):
        self.source.answers.put_nowait(answer)
        await let_tasks_run()

    async def fetch(self, partition=0, first=0, records=1, **options):
        view = write_records(records, **options)
        view[:8] = first.to_bytes(8)
        await self.answer((TopicPartition(SOURCE, partition), FetchedBatches(view, ())))

    @property
    def commits(self):
        """The time of each commit of positions, and its offsets by partition."""
        return [
            (
                round(at - self.began, 1),
                {p.partition_index: p.committed_offset for p in call.request.topics[0].partitions},
            )
            for at, call in self.target.requests
            if call.api == "TxnOffsetCommit"
        ]
