"""The process of a worker, which copies one shard of a replay in repeated sessions until it is done or fails.

It needs Kafka and two folders of files, and no permission in Kubernetes. The last line on stdout, also written to the
container's termination log, is JSON: ``{"result": "done", "records": …, "bytes": …,
"filtered": …, "superseded": …, "present": …, "invalid": …, "seconds": …}``, or ``"result": "failed"`` with
``"code"`` and the sentence in ``"error"``. If that ends with advice for a ReplayJob, ``"advice"`` repeats the advice.
A worker that is stopped while it imports writes none.
"""

import asyncio
import gc
import logging
import os
import sys
import time
from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from sluice.kafka.record_errors import DeniedError, DoubtError, MetadataTooLargeError, ReplayError
from sluice.kafka.records.zero_copy import Pipes
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.transaction import NOBODY
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Assignment
from sluice.worker.copy_loop import Session
from sluice.worker.credential_renewal import await_renewal
from sluice.worker.errors import (
    BadPlanError,
    DamagedError,
    ExitCode,
    GaveUpError,
    find_exit_code,
)
from sluice.worker.kafka_access import connection_settings
from sluice.worker.kafka_sink import KafkaSink
from sluice.worker.kafka_source import KafkaSource
from sluice.worker.lifecycle import STOP_SECONDS, Retries, report_exit, run_until_signal
from sluice.worker.pace.group_lag import LagWatch
from sluice.worker.pace.rate import RateLimit
from sluice.worker.transaction_spans import TransactionSpans

if TYPE_CHECKING:
    from sluice.archive.store.interface import SignedReader
    from sluice.worker.archive_chunks import PackReader
    from sluice.worker.archive_source import ArchiveSource
    from sluice.worker.deduplication_state import SeenKeys
    from sluice.worker.fetch_dead_letter_originals import PointerScans
    from sluice.worker.restore.mounted_archive import MountedArchive
    from sluice.worker.source import BatchSource

log = logging.getLogger(__name__)

_RESTORE_GC_THRESHOLD: Final = 100_000
"""Each commit has thousands of rows, which make no cycles. Collecting as often as usual takes a quarter of the time."""
_LATE: Final = (
    f"Kafka didn't respond within {STOP_SECONDS:.0f} s. If a transaction is open, consumers of the target wait until "
    "the next worker aborts it or it times out"
)


class Worker:
    """Copies one shard to its end."""

    def __init__(
        self,
        assignment: Assignment,
        credentials: Path,
        shard: int,
        pace: Path | None = None,
        grant: Path | None = None,
        reader: SignedReader | None = None,
        restored: MountedArchive | None = None,
    ) -> None:
        """Check that the arguments fit the kind of plan: a standby, a restore, or a replay from an archive or Kafka.

        ``pace`` is the file with the entire replay's `Rates`, and ``grant`` is the file with its `ArchiveGrant`.
        ``reader`` replaces HTTP for reading the archive's packs. A restore or a standby reads ``restored`` instead, and
        needs no grant.
        """
        self._has_slices = any(s.shard == shard for s in assignment.slices)
        if not self._has_slices and assignment.standby is None:
            raise BadPlanError(f"the plan has no shard {shard}")
        # At most one of the `_open_*` factories is set below. A replay that only reads Kafka needs none.
        self._packs: PackReader | None = None
        self._open_archive: Callable[[KafkaSource], ArchiveSource] | None = None
        self._restored = restored
        self._open_restored: Callable[[], BatchSource] | None = None
        self._open_standby: Callable[[KafkaSink, RateLimit, Callable[[], None]], Session] | None = None
        if assignment.standby is not None:
            if restored is None:
                raise BadPlanError("the plan belongs to a standby, so the worker needs --archive")
            from sluice.worker.standby.session import StandbySession

            self._open_standby = partial(StandbySession, assignment, shard, restored, {}, set())
        elif assignment.archive is not None and assignment.archive.commits:
            if restored is None:
                raise BadPlanError("the plan belongs to a restore, so the worker needs --archive")
            from sluice.worker.restore.source import RestoreSource

            self._open_restored = partial(RestoreSource, assignment, assignment.archive, shard, restored)
        elif assignment.archive is not None:
            if grant is None:
                raise BadPlanError("the plan reads an archive, so the worker needs --grant")
            from sluice.worker.archive_chunks import PackReader  # late: other replays don't need its libraries
            from sluice.worker.archive_source import ArchiveSource

            self._packs = PackReader(reader)
            self._open_archive = partial(ArchiveSource, assignment.archive, grant, self._packs)
        self._assignment = assignment
        self._credentials = credentials
        self._shard = shard
        self._rate = RateLimit(pace, assignment.part(shard))
        self._spans = TransactionSpans(
            credentials / assignment.target.credentials,
            {
                "messaging.system": "kafka",
                "sluice.replay": assignment.name,
                "sluice.shard": shard,
                "sluice.transactional_id": assignment.transactional_id(shard),
            },
        )
        self._session: Session | None = None
        self._stopping = asyncio.Event()
        self._rejections = 0
        self._retries = Retries(assignment.limits.stall_seconds)
        self._pipes = None if assignment.source.tls or assignment.target.tls else Pipes()
        self._seen_keys: SeenKeys | None = None
        if assignment.rules.remembers or assignment.tombstone_targets:
            from sluice.worker.deduplication_state import SeenKeys  # late: it loads numpy

            self._seen_keys = SeenKeys(assignment.limits)
        self._pointers: PointerScans | None = None
        if assignment.redrive is not None:
            from sluice.worker.fetch_dead_letter_originals import PointerScans

            self._pointers = PointerScans(assignment.limits)

    def stop(self) -> None:
        """Commit and return soon."""
        self._stopping.set()
        if self._session is not None:
            self._session.stop()

    async def run(self) -> Counts | None:
        """Copy to the end; returns what was written in all, or None if stopped before.

        Raises:
            ReplayError: it can't go on.
        """
        gc.freeze()  # what is loaded stays: looking through it again and again takes a tenth of the time
        watching = asyncio.create_task(LagWatch(self._rate.gate, self._target_settings).run())
        try:
            return await self._copy()
        finally:
            watching.cancel()
            await asyncio.gather(watching, return_exceptions=True)
            if self._packs is not None:
                await self._packs.close()
            self._spans.close()

    async def _copy(self) -> Counts | None:
        """Run one session after another, and return the counts when the copy is complete, or None if it is stopped.

        Each session gets the producer identity of the previous one, to detect whether another worker has taken over.
        """
        identity = NOBODY
        if not self._has_slices:  # a standby keeps its number of workers, however few partitions it has
            await self._stopping.wait()
        while not self._stopping.is_set():
            live = KafkaSource(BrokerConnections(self._source_settings, "source"), self._pipes)
            archive = None if self._open_archive is None else self._open_archive(live)
            target = BrokerConnections(self._target_settings, "target")
            sink = KafkaSink(target, self._assignment, self._shard, self._rate, identity)
            self._session = self._make_session(archive or live, sink)
            counts = await self._run_session(self._session, archive)
            if counts is not None:
                return counts
            identity = sink.identity
            if not self._stopping.is_set():
                await self._retries.wait()
        return None

    async def _run_session(self, session: Session, archive: ArchiveSource | None) -> Counts | None:
        """Run a session. Returns its counts if the copy is complete, and None if another session has to continue."""
        renewal = asyncio.create_task(self._renew(session))
        try:
            if await session.run():
                return session.counts
        except (DoubtError, DeniedError) as error:
            self._retries.check(error)
            if isinstance(error, MetadataTooLargeError):
                self._rejections += 1
            if isinstance(error, DamagedError) and self._pipes is not None:
                self._pipes.usable = False  # batches in memory get a CRC check, which locates the damage
            log.warning("continuing from the committed position: %s", error)
        except GaveUpError as error:
            if archive is not None and archive.waits_for:
                stalled = self._assignment.limits.stall_seconds
                raise GaveUpError(f"no progress for {stalled} s: {archive.waits_for}") from error
            raise
        finally:
            renewal.cancel()
            await asyncio.gather(renewal, return_exceptions=True)
        return None

    def _make_session(self, source: BatchSource, sink: KafkaSink) -> Session:
        if self._open_standby is not None:
            return self._open_standby(sink, self._rate, self._retries.progress)
        return Session(
            self._assignment,
            self._shard,
            source if self._open_restored is None else self._open_restored(),
            sink,
            self._rate,
            self._retries.progress,
            self._seen_keys,
            self._pointers,
            self._spans,
            self._rejections,
        )

    def _source_settings(self) -> ConnectionSettings:
        return connection_settings(self._assignment.source, self._credentials)

    def _target_settings(self) -> ConnectionSettings:
        return connection_settings(self._assignment.target, self._credentials)

    async def _renew(self, session: Session) -> None:
        """Let the session end between two transactions when its credentials are renewed; the old ones go soon."""
        restored = self._restored
        await await_renewal(
            lambda: (self._source_settings(), self._target_settings()), lambda: bool(restored and restored.has_changed)
        )
        log.info("the credentials were renewed: the next session uses them")
        session.renew()


def main(
    plan: Path,
    credentials: Path,
    shard: int,
    pace: Path | None = None,
    plan_digest: str | None = None,
    grant: Path | None = None,
    archive: Path | None = None,
) -> int:
    """Run a worker to its end; returns the exit code (``ExitCode``).

    ``plan_digest``: SHA-256 that the plan has to have; None: any plan will do. ``archive``: a restore's folder.
    """
    logging.basicConfig(level=logging.INFO, stream=sys.stderr, format="%(asctime)s %(levelname)s %(message)s")
    # numpy's linear algebra, which nothing here uses, would start a thread for each core.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    started = time.monotonic()
    restored = None
    if archive is not None:
        from sluice.malloc_tuning import keep_heap_small
        from sluice.worker.restore.mounted_archive import MountedArchive  # with libraries that replays do without

        keep_heap_small()
        restored = MountedArchive(archive)
        gc.set_threshold(_RESTORE_GC_THRESHOLD)
    try:
        worker = Worker(Assignment.read(plan, plan_digest), credentials, shard, pace, grant, restored=restored)
        counts = asyncio.run(run_until_signal(worker, _LATE))
    except ReplayError as error:
        return report_exit(find_exit_code(error), {"result": "failed", "error": str(error), "advice": error.advice})
    if counts is None:
        return report_exit(ExitCode.STOPPED, {"result": "stopped"})
    seconds = round(time.monotonic() - started, 3)
    done = {name: count for name, count in asdict(counts).items() if name not in ("samples", "problems")}
    return report_exit(ExitCode.DONE, {"result": "done", **done, "seconds": seconds})
