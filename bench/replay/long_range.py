"""The cost of a long range, extrapolated from a rate-limited replay of a shorter range.

If the worker's memory grew with the range, it would be higher in the second half than in the first. The same applies to
the time that the operator needs to check the worker's progress.
"""

import asyncio
import statistics
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Final

from bench.replay.inputs import Input, delete_topics, filled, make_topics
from bench.replay.listener import Listener
from bench.replay.measured import Watch
from bench.replay.replays import planned, running
from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.journal.replay_positions import read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.replay.progress import ProgressSample, measure_progress
from sluice.worker.assignment import Assignment
from sluice.worker.pace.rate import Rates

_LONG: Final = 50_000_000_000
_MEASURED: Final = 10_000_000_000
"""The size of the measured range in bytes. A projection from a short range would magnify fluctuations."""
_RATE: Final = 300_000_000
_LOOK_SECONDS: Final = 2.0
"""The same interval as that of the operator's progress checks."""


@dataclass(frozen=True)
class Look:
    """One progress check.

    It contains the bytes copied so far, the worker's peak memory, current memory and CPU time, and the CPU time of the
    check itself.
    """

    bytes: int
    worker_rss_mb: float
    worker_rss_now_mb: float
    worker_cpu_seconds: float
    operator_cpu_ms: float


def measure(bootstrap: str, kind: Input) -> list[Look]:
    """Check the progress of a long copy of ``kind`` repeatedly. Raises RuntimeError if the worker fails."""
    source = replace(kind, name=f"much of {kind.name}")
    target = f"paced.{source.topic}"
    make_topics(bootstrap, target)
    try:
        with filled(bootstrap, source, _MEASURED // kind.record_bytes):
            return asyncio.run(_measure(bootstrap, source.topic, target))
    finally:
        delete_topics(bootstrap, target)


async def _measure(bootstrap: str, source: str, target: str) -> list[Look]:
    assignment = await planned(Listener(bootstrap), source, target)
    plan = _frozen(assignment)
    before: ProgressSample | None = None
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(bootstrap,)))
    looks: list[Look] = []
    with running(assignment, Rates(bytes=_RATE)) as process:
        watch = Watch(process.pid)
        while process.poll() is None:
            await asyncio.sleep(_LOOK_SECONDS)
            begun = time.process_time()
            found = await read_positions(admin, assignment.group)
            positions = {("", place.partition): position for place, position in found.items()}
            measured, before = measure_progress(plan, positions, before, datetime.now(UTC))
            spent = time.process_time() - begun
            if 0 < measured.offsets_done < plan.offsets:  # while it starts, its memory grows
                worker = watch.read()
                looks.append(Look(measured.bytes, worker.rss_mb, watch.rss_now_mb, worker.cpu_seconds, spent * 1000))
        if process.returncode:
            raise RuntimeError(f"the worker failed:\n{process.stderr.read()[-2000:] if process.stderr else ''}")
    await admin.close()
    return looks


def _frozen(assignment: Assignment) -> ReplayPlan:
    route = assignment.routes[0]
    return ReplayPlan(
        hash="",
        planned_at=datetime.now(UTC),
        source_topic_id=route.source_id,
        target_topic_id=route.target_id,
        offsets=sum(s.end - s.start for s in assignment.slices),
        partitions=[
            PartitionRange(partition=s.partition, start=s.start, end=s.end, shard=s.shard) for s in assignment.slices
        ],
    )


def projected(looks: Sequence[Look]) -> dict[str, float]:
    """Project the worker's peak memory for 50 GB, and compute the operator's cost of a progress check.

    The projection assumes that memory keeps growing as it does from the first half of the range to the second. It uses
    the medians of the halves, because the maximum of a fluctuating value grows with the number of checks.
    """
    last = looks[-1]
    half = len(looks) // 2
    first, second = looks[:half], looks[half:]
    more = _median(second, "worker_rss_now_mb") - _median(first, "worker_rss_now_mb")
    growth = more / (_median(second, "bytes") - _median(first, "bytes"))
    return {
        "rss_mb_of_50_gb": last.worker_rss_mb + max(0.0, growth) * (_LONG - last.bytes),
        "operator_ms_per_look": _median(looks, "operator_cpu_ms"),
        "operator_later_vs_earlier": _median(second, "operator_cpu_ms") / _median(first, "operator_cpu_ms"),
    }


def _median(looks: Sequence[Look], figure: str) -> float:
    figures: list[float] = [getattr(look, figure) for look in looks]
    return statistics.median(figures)
