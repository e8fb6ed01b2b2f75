"""Restore points of a Kafka, taken by the archive's own writer in this process."""

import asyncio
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from harness.simulation.bucket import make_root_key
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import ObjectStore
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.archiver.process import ArchiveWriter
from sluice.worker.assignment import KafkaAccess

_DAY_MS = 86_400_000


async def take_point(
    connect: Callable[[], ObjectStore],
    address: str,
    kafka_id: str,
    names: Mapping[str, str],
    folder: Path,
    connect_offsets: frozenset[str] = frozenset(),
    residency: Mapping[str, tuple[str, ...]] | None = None,
) -> ArchiveCommit:
    """Archive the topics with these ``names`` by id up to a new restore point, and return its commit."""
    repository, now_ms = await ArchiveRepository.create(connect(), make_root_key()), int(time.time() * 1000)
    catalog, keyrings = repository.catalog, repository.keyrings
    timeline = (catalog.amendments.timelines or [NewTimeline(1, kafka_id)])[-1]
    await catalog.amend(timeline)
    keys = await keyrings.ensure(names, [format_key_day(now_ms + day * _DAY_MS) for day in range(2)])
    topics = WriterTopics(
        names=names,
        keys=keys,
        index_keys=await keyrings.index_keys(),
        connect_offsets=connect_offsets,
        residency=residency or {},
    )
    (folder / "topics").write_bytes(topics.to_bytes())
    archive_id, url = repository.identity.archive_id, repository.store.url
    group = f"sluice-archive.{archive_id}"
    assignment = WriterAssignment(
        name="main",
        kafka=KafkaAccess((address,)),
        kafka_id=kafka_id,
        group=group,
        archive_id=archive_id,
        timeline=timeline.number,
        url=url,
        keep_seconds=400 * 86_400,
        commit_seconds=1.0,
    )
    writer = ArchiveWriter(assignment, folder, folder / "topics", connect)
    running = asyncio.create_task(writer.run())
    try:
        async with asyncio.timeout(120):
            while (found := await catalog.find_point()) is None or found.point is None or found.point.time_ms < now_ms:
                if (await asyncio.wait([running], timeout=0.2))[0]:
                    running.result()
                await catalog.refresh()
    finally:
        writer.stop()
        await running
    await catalog.refresh()
    newest = await catalog.find_point()
    assert newest is not None
    return newest
