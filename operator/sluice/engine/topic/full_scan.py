"""The full scan over a topic's records and archives: a task beside the reconciler, whose step reports on it.

Its counts are in memory only. The status says that a pass was begun, so the next operator begins it again.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import aclosing
from datetime import datetime
from functools import partial
from typing import Any, Final

from sluice.api.archive import VERIFY_ANNOTATION
from sluice.api.choices import Framing
from sluice.api.objects import Archive, Key, Topic, is_paused
from sluice.api.reasons import Reason
from sluice.api.topic_verification import TopicVerification, VerificationResult
from sluice.archive.errors import ArchiveError
from sluice.engine.runtime.errors import NotLeaderError, WaitingError
from sluice.engine.runtime.loop import log_failure
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import Reports, StepReport
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.topic.full_scan import is_pass_due, reads_archives, sum_up_pass
from sluice.plan.topic.partitioners import choose_baseline

logger = logging.getLogger(__name__)

_AT_ONCE: Final = 2
_FETCH_BYTES: Final = 1024 * 1024
_FETCH_WAIT_MS: Final = 500
_REPORT_SECONDS: Final = 3.0
_WAITING_SECONDS: Final = 30.0
RETRY_SECONDS: Final = 5.0
_RETRIES: Final = 12
"""Failures in a row after which a partition is left unread. Until a fetch succeeds, the next ones get one try."""


class _AbandonedError(Exception):
    """The Topic is gone or paused."""


class TopicPass:
    """One pass over the records that a topic has when its reading begins."""

    def __init__(self, context: Context, cluster: Key, topic: Topic, found: TopicDescription) -> None:
        from sluice.engine.topic.record_batch_statistics import LogTally

        self._context = context
        self._cluster = cluster
        self._topic = topic
        self._found = found
        framed = topic.spec.schema_ is not None and topic.spec.schema_.framing is Framing.CONFLUENT
        self._tally = LogTally(
            choose_baseline(topic.spec.partitioner), len(found.partitions), whole=True, framed=framed
        )
        # Messages about the parts of the topic and its archives that couldn't be read.
        self._unread: list[str] = []
        # The number of consecutive failed fetches.
        self._failures = 0
        # If this value changes, the scan starts again.
        self.subject = _subject_of(topic, found)
        self.request = topic.annotations.get(VERIFY_ANNOTATION)
        self.generation = topic.generation
        self.start_time: datetime = context.clock().replace(microsecond=0)
        # None while the scan is waiting for its turn.
        self.percent: int | None = None

    async def run(self, turns: asyncio.Semaphore) -> VerificationResult | None:
        """Read the log, and then the archives, so that no record is missed on its way. None if it is abandoned.

        ``turns`` limits the number of scans that run at the same time.
        """
        spec = self._topic.spec
        archives = None
        async with turns:
            self.percent = 0
            try:
                searched = self._context.archives.of_cluster(self._cluster) if reads_archives(spec) else []
                # If there are archives, the log makes up the first half of the progress, and they share the second
                # half.
                await self._read_log(50 if searched else 100)
                for number, archive in enumerate(searched):
                    await self._read_archive(archive, 50 + 50 * number // len(searched), 50 // len(searched))
                archives = [archive.name for archive in searched] if reads_archives(spec) else None
            except NotLeaderError, _AbandonedError:
                return None
            except (KafkaError, WaitingError) as error:
                self._unread.append(error.message)
            except Exception as error:  # noqa: BLE001 - it becomes the result
                log_failure(logger, f"{self._topic.key}: the full scan failed", error)
                self._unread.append(
                    f"the scan stopped because of an internal error (see the operator's log): {error!r}"
                )
            await asyncio.to_thread(self._tally.finish)
            counts = self._tally.counts
            return await asyncio.to_thread(
                sum_up_pass, self._topic, len(self._found.partitions), counts, self._unread, archives
            )

    async def _read_log(self, share: int) -> None:
        """Count the records that the topic has in Kafka now. This makes up ``share`` percent of the scan's progress.

        A partition that can't be read is noted in ``_unread``, and the scan continues with the next one.
        """
        admin = await self._connect()
        topics = {self._found.name: self._found}
        places = [TopicPartition(self._found.name, partition.id) for partition in self._found.partitions]
        starts = await admin.each_earliest_offset(places)
        ends = await admin.each_latest_offset(places)
        errors = starts.errors | ends.errors
        self._unread += [f"partition {place.partition}: {error.message}" for place, error in sorted(errors.items())]
        ranges = {place: (starts.found[place], ends.found[place]) for place in places if place not in errors}
        done = 0
        total = sum(end - start for start, end in ranges.values())
        for place, (start, end) in ranges.items():
            position = start
            try:
                while position < end:
                    position = await self._read_patiently(place, position, end, topics)
                    self.percent = share * (done + min(position, end) - start) // total
            except (KafkaError, WaitingError, CorruptBatchError) as error:
                why = str(error) if isinstance(error, CorruptBatchError) else error.message
                self._unread.append(f"partition {place.partition} from offset {position} on: {why}")
            done += end - start

    async def _read_patiently(
        self, place: TopicPartition, position: int, end: int, topics: dict[str, TopicDescription]
    ) -> int:
        """Read the next batches, and return the position after them. It waits for leaders and transactions."""
        while True:
            self._check_wanted()
            try:
                following = await self._read_batches(place, position, end, topics)
            except KafkaUnreachableError, WaitingError:
                self._failures += 1
                if self._failures > _RETRIES:
                    raise
                topics.clear()  # leaders may have changed
                await asyncio.sleep(RETRY_SECONDS)
            else:
                self._failures = 0
                return following

    async def _read_batches(
        self, place: TopicPartition, position: int, end: int, topics: dict[str, TopicDescription]
    ) -> int:
        """Fetch once at ``position``, count the records before ``end``, and return the offset at which to continue.

        ``topics`` caches the topic's description with its leaders. If it is empty, it is filled in place.
        """
        admin = await self._connect()
        if not topics:
            described = await admin.each_topic([place.topic])
            topics.update(described.found)
        answer = await admin.each_sample({place: (position, _FETCH_BYTES)}, topics, wait_ms=_FETCH_WAIT_MS)
        error = answer.errors.get(place)
        if error is not None:
            if error.code == "OFFSET_OUT_OF_RANGE":
                starts = await admin.earliest_offsets([place])
                if starts[place] > position:
                    return starts[place]  # retention has deleted the records meanwhile
            raise error
        part = answer.found[place]
        following = await self._count(
            lambda: self._tally.add(memoryview(part.batches), part.aborted, place.partition, position, end)
        )
        if following == position:
            raise KafkaUnreachableError(
                "a transaction is open there" if part.stable <= position else "the broker returns no records"
            )
        return following

    async def _read_archive(self, archive: Archive, percent: int, share: int) -> None:
        """Count the schema versions of the topic's records in an archive, and note a failure in ``_unread``.

        Earlier topics with the same name are included, because a replay can read them all. The scan's progress starts
        at ``percent``, and grows by ``share``.
        """
        try:
            repository = await self._context.archives.open(archive)
            ranges = {
                PartitionId(topic.topic_id, number): (extent.start, extent.end)
                for topic in await repository.catalog.topics()
                if topic.name == self._found.name
                for number, extent in (await repository.catalog.extents(topic.topic_id)).items()
            }
            positions = {place: start for place, (start, _) in ranges.items()}
            done = 0
            total = sum(end - start for start, end in ranges.values())
            async with aclosing(repository.catalog.earliest_chunks(ranges)) as chunks:
                async for chunk in chunks:
                    self._check_wanted()
                    data = await repository.read_chunk(chunk)
                    start = positions[chunk.place]
                    await self._count(partial(self._tally.add, data, (), None, start, chunk.end))
                    positions[chunk.place] = chunk.end
                    done += chunk.end - start
                    self.percent = percent + share * done // max(1, total)
        except (ArchiveError, CorruptBatchError) as error:
            self._unread.append(f"{archive.key}: {error}")

    async def _count[T](self, count: Callable[[], T]) -> T:
        """Count in a thread, and then rest for as long, so that reconcilers keep their share of the processor."""
        loop = asyncio.get_running_loop()
        began = loop.time()
        counted = await asyncio.to_thread(count)
        await asyncio.sleep(loop.time() - began)
        return counted

    async def _connect(self) -> KafkaAdmin:
        """The cluster's client, which may have been replaced since the last fetch."""
        return await self._context.clusters.connect(self._topic.spec.cluster_ref, self._topic.namespace)

    def _check_wanted(self) -> None:
        self._context.fence()
        body = self._context.index.get(self._topic.key)
        if body is None or body["metadata"]["uid"] != self._topic.uid or is_paused(body):
            raise _AbandonedError


def _subject_of(topic: Topic, found: TopicDescription) -> object:
    """The facts whose change makes a pass begin again."""
    return topic.uid, topic.generation, found.id, len(found.partitions)


class TopicVerifier:
    """Runs the passes of all Topics, a few at a time."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._passes: dict[Key, tuple[TopicPass, asyncio.Task[VerificationResult | None]]] = {}
        self._turns = asyncio.Semaphore(_AT_ONCE)

    async def report_passes(self, scan: TopicScan) -> Reports:
        """Step: begin the passes that are due, and report ``status.verification``."""
        for key in [key for key in self._passes if self._context.index.get(key) is None]:
            self._passes.pop(key)[1].cancel()
        reports = {}
        now = self._context.clock()
        for topic in scan.resources:
            found = scan.described.get(topic.key)
            if found is not None and is_pass_due(topic, now, for_schema=topic.key in scan.full_scans_wanted):
                reports[topic.key] = self._advance(scan.cluster.key, topic, found, now)
                continue
            if topic.key in self._passes:  # only now: the write of its result may have failed
                self._passes.pop(topic.key)[1].cancel()
            if topic.status.verification is not None and topic.status.verification.result is not None:
                reports[topic.key] = StepReport({"verification": topic.status.verification})
        return reports

    def _advance(self, cluster: Key, topic: Topic, found: TopicDescription, now: datetime) -> StepReport:
        """Start the topic's full scan unless it is running, and report its progress or its result."""
        run, task = self._passes.get(topic.key, (None, None))
        if run is None or task is None or _is_spent(task, topic) or run.subject != _subject_of(topic, found):
            if task is not None:
                task.cancel()
            run = TopicPass(self._context, cluster, topic, found)
            task = asyncio.create_task(run.run(self._turns), name=f"full scan of {topic.key}")
            task.add_done_callback(lambda _: self._context.enqueue(topic.key))
            self._passes[topic.key] = run, task

        status = TopicVerification(
            request=run.request,
            topic_id=found.id,
            observed_generation=run.generation,
            start_time=run.start_time,
            percent=run.percent,
        )
        result = task.result() if task.done() else None
        if result is None:
            is_queued = run.percent is None and len(self._passes) > _AT_ONCE
            return StepReport({"verification": status}, again=_WAITING_SECONDS if is_queued else _REPORT_SECONDS)

        if problems := [*result.problems, *result.unread]:
            self._context.events.publish(topic, "Warning", Reason.VERIFICATION_FAILED, ". ".join(problems))
        ended = {"percent": 100, "completion_time": now.replace(microsecond=0), "result": result}
        return StepReport({"verification": status.model_copy(update=ended)}, again=0.1)  # for the steps that read it


def _is_spent(task: asyncio.Task[Any], topic: Topic) -> bool:
    """Whether a full scan has ended without a result, or its result is in the Topic's status already."""
    if not task.done():
        return False
    if task.cancelled() or task.exception() or not task.result():
        return True
    stored = topic.status.verification
    return stored is not None and stored.completion_time is not None
