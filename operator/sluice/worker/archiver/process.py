"""The process of the archive writer, which runs sessions until it is stopped, fenced or refused.

Its exit codes and its termination message are those of a replay's worker.
"""

import asyncio
import gc
import logging
import os
import sys
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final, Literal, cast

from sluice.archive.errors import ArchiveError, ArchiveKeyError, BucketRefusedError, BucketUnreachableError
from sluice.archive.store.interface import BucketAddress, BucketLock, ObjectStore, open_store
from sluice.archive.transfer_window import TransferWindow
from sluice.kafka.record_errors import DeniedError, DoubtError, RefusedError, ReplayError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import as_session_errors
from sluice.plan.archive.commits import PartitionId
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics, read_file
from sluice.worker.archiver.fetch_and_commit_loop import WriterSession
from sluice.worker.archiver.kafka_metadata_polling import WriterAdmin
from sluice.worker.archiver.next_commit_state import RepairProgress
from sluice.worker.archiver.open_transaction_restore_points import PointHistory
from sluice.worker.archiver.pack_upload_and_fencing import PackUploads, WriterChain
from sluice.worker.credential_renewal import await_renewal
from sluice.worker.errors import ExitCode, find_exit_code
from sluice.worker.kafka_access import connection_settings
from sluice.worker.lifecycle import Retries, report_exit, run_until_signal

log = logging.getLogger(__name__)

_LATE: Final = (
    "the bucket or Kafka didn't respond in time. The next archive writer continues from the last archive commit"
)


def open_bucket(assignment: WriterAssignment, folder: Path | None) -> ObjectStore:
    """The assignment's store, with the credentials that ``folder`` has now, or else with the pod's identity."""
    url, endpoint, region, ca = assignment.url, assignment.endpoint, assignment.region, assignment.ca
    if folder is None:
        address = BucketAddress(url=url, endpoint=endpoint, region=region, ca=ca, ambient_identity=True)
    else:
        address = BucketAddress.from_folder(url, folder, endpoint=endpoint, region=region, ca=ca)
    address = replace(
        address, server_side_encryption=assignment.server_side_encryption, kms_key_id=assignment.kms_key_id
    )
    mode = cast('Literal["Compliance", "Governance"] | None', assignment.lock)
    seconds = assignment.lock_seconds or assignment.keep_seconds
    return open_store(address, None if mode is None else BucketLock(mode, seconds * 1000))


class ArchiveWriter:
    """Follows topics into a bucket. ``connect`` opens the store, for each session."""

    def __init__(
        self, assignment: WriterAssignment, credentials: Path, topics: Path, connect: Callable[[], ObjectStore]
    ) -> None:
        self._assignment = assignment
        self._credentials = credentials
        self._topics_file = topics
        self._connect = connect
        self._chain = WriterChain(assignment, os.urandom(8).hex())
        self._points = PointHistory()
        self._window = TransferWindow()
        self._repairs: Mapping[PartitionId, RepairProgress] = {}
        self._retries = Retries(assignment.stall_seconds)
        # The last content of the topics file, and its parsed form.
        self._topics = (b"", WriterTopics())
        self._session: WriterSession | None = None
        self._stopping = False

    def stop(self) -> None:
        """Commit and return soon."""
        self._stopping = True
        if self._session is not None:
            self._session.end()

    async def run(self) -> None:
        """Follow until `stop`. Raises `ReplayError` if it can't go on."""
        while not self._stopping:
            try:
                await self._run_session()
            except (DoubtError, DeniedError) as error:
                self._retries.check(error)
                log.warning("continuing from the last commit: %s", error)
            if not self._stopping:
                await self._retries.wait()

    async def _run_session(self) -> None:
        """Fence other writers, and follow the topics until the session ends.

        The bucket's errors are translated for `run`, which retries after a `DoubtError` or a `DeniedError`, but not
        after a `RefusedError`.
        """
        assignment, admin = self._assignment, WriterAdmin(self._read_settings())
        try:
            with as_session_errors():
                await admin.locate_brokers(assignment)  # a worker without its Kafka fences nobody
                store, chain = self._connect(), self._chain
                await chain.fence(store, self._read_topics().future_ms)
                self._points.resume(await chain.read_last_point())
                packs = PackUploads(store, assignment.archive_id, chain.list_erased, chain.clock, self._window)
                session = WriterSession(
                    assignment, chain, packs, self._points, self._repairs, admin, self._read_settings, self._read_topics
                )
                if not self._stopping:
                    await self._follow(session)
        except (BucketUnreachableError, ArchiveKeyError) as error:  # a new index key reaches the file late
            raise DoubtError(str(error)) from error
        except BucketRefusedError as error:
            raise DeniedError(str(error)) from error
        except ArchiveError as error:
            raise RefusedError(str(error)) from error
        finally:
            await admin.close()

    async def _follow(self, session: WriterSession) -> None:
        self._session = session
        renewal = asyncio.create_task(await_renewal(lambda: (self._read_settings(),)))
        renewal.add_done_callback(lambda _: session.end())
        try:
            await session.run(self._retries.progress)
        finally:
            self._session, self._repairs = None, session.committed_repairs
            renewal.cancel()
            await asyncio.gather(renewal, return_exceptions=True)

    def _read_settings(self) -> ConnectionSettings:
        return connection_settings(self._assignment.kafka, self._credentials)

    def _read_topics(self) -> WriterTopics:
        if (data := read_file(self._topics_file)) != self._topics[0] or not data:
            self._topics = data, WriterTopics.from_bytes(data)
            self._chain.use_keys(self._topics[1].index_keys)
        return self._topics[1]


def main(plan: Path, credentials: Path, topics: Path, bucket: Path | None, plan_digest: str | None = None) -> int:
    """Run the writer until it is stopped or fails; returns the exit code (``ExitCode``)."""
    logging.basicConfig(level=logging.INFO, stream=sys.stderr, format="%(asctime)s %(levelname)s %(message)s")
    gc.freeze()  # what is loaded stays, so the collector needn't look through it
    try:
        assignment = WriterAssignment.read(plan, plan_digest)
        writer = ArchiveWriter(assignment, credentials, topics, partial(open_bucket, assignment, bucket))
        asyncio.run(run_until_signal(writer, _LATE))
    except ReplayError as error:
        return report_exit(find_exit_code(error), {"result": "failed", "error": str(error)})
    return report_exit(ExitCode.STOPPED, {"result": "stopped"})
