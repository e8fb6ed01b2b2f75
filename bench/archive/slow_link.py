"""The part ``slow-link``: a writer with a backlog of 375 MB reaches its bucket through a slow relay.

The relay passes 10 Mbit/s in each direction, adds no latency and loses no packets. ``slow_link_share`` compares the
bytes that are committed within 150 seconds of the writer's start with the bytes that the relay could have passed.
Uploads that are unfinished or uncommitted at the end don't count.
"""

import asyncio
import math
import signal
import time
from dataclasses import dataclass
from itertools import pairwise
from typing import Final
from urllib.parse import urlsplit

from bench.archive.programs import MeasuredProgram
from bench.archive.scene import ArchiveServers, BenchArchive
from bench.replay.inputs import INPUTS, PARTITIONS, fill
from harness.processes.lifecycle import free_port
from harness.servers.slow_relay import SlowRelay
from sluice.worker.errors import ExitCode

_BYTES_A_SECOND: Final = 10_000_000 // 8
_SECONDS: Final = 150
_BACKLOG_FACTOR: Final = 2
"""The backlog is so many times as large as what the link can carry during the measurement."""
_RECORDS: Final = INPUTS["100 kB"]
_LOOK_SECONDS: Final = 0.5


@dataclass(frozen=True)
class SlowLinkResult:
    """``committed_bytes`` are those of the chunks that were committed within ``seconds`` of the writer's start.

    ``longest_pause_s`` is the longest time in which no records were committed.
    """

    link_bytes_per_second: int
    seconds: float
    committed_bytes: int
    commits: int
    longest_pause_s: float
    rss_mb: float


async def measure_slow_link(servers: ArchiveServers, scale: float) -> SlowLinkResult:
    """Archive for a fixed time, and then stop the writer."""
    seconds = _SECONDS * scale
    records = math.ceil(_BACKLOG_FACTOR * seconds * _BYTES_A_SECOND / _RECORDS.record_bytes)
    if (s3_port := urlsplit(servers.s3.endpoint).port) is None:
        raise ValueError(f"{servers.s3.endpoint} has no port")
    async with servers.make_topics(PARTITIONS) as (topic,):
        fill(servers.plain.bootstrap, _RECORDS, records, topic.name)
        with servers.make_bucket() as bucket, SlowRelay(free_port(), s3_port, _BYTES_A_SECOND) as relay:
            archive = await BenchArchive.create(servers, bucket, [topic], endpoint=f"http://127.0.0.1:{relay.port}")
            with archive.start_writer() as writer:
                times = await _watch_commits(archive, writer, seconds)
                writer.send_signal(signal.SIGTERM)
                cost = await writer.finish(ExitCode.STOPPED)
    return SlowLinkResult(
        link_bytes_per_second=_BYTES_A_SECOND,
        seconds=round(times[-1] - times[0], 1),
        committed_bytes=sum(chunk.size for commit in archive.commits for chunk in commit.chunks),
        commits=len(archive.commits),
        longest_pause_s=round(max(after - before for before, after in pairwise(times)), 1),
        rss_mb=cost.rss_mb,
    )


async def _watch_commits(archive: BenchArchive, writer: MeasuredProgram, seconds: float) -> list[float]:
    """Return the times of the writer's start, of each commit with records, and of the last look at the bucket."""
    times = [writer.started]
    while time.monotonic() < writer.started + seconds:
        await asyncio.sleep(_LOOK_SECONDS)
        if writer.poll() is not None:
            raise RuntimeError(writer.explain_exit())
        if any(commit.chunks for commit in await archive.read_new_commits()):
            times.append(time.monotonic())
    return [*times, time.monotonic()]
