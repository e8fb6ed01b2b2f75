"""What a long range costs, told from a short one: a worker at a limited pace, and the operator's looks at it.

Memory that grew with the range would be more in its second half than in the first, and so would the time that the
operator needs to see how far the worker is.
"""

from __future__ import annotations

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
"""Bytes. Memory goes up and down by some megabytes: a projection from a short range makes hundreds of them."""
_RATE: Final = 300_000_000
_LOOK_SECONDS: Final = 2.0
"""As often as the operator looks."""


@dataclass(frozen=True)
class Look:
    """One look: bytes copied until then, the worker's memory (the largest until then, and now) and CPU seconds, and the
    looker's CPU time."""

    bytes: int
    worker_rss_mb: float
    worker_rss_now_mb: float
    worker_cpu_seconds: float
    operator_cpu_ms: float


def measure(bootstrap: str, kind: Input) -> list[Look]:
    """Looks at a copy of many records of ``kind``. Raises RuntimeError if the worker fails."""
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
    admin = KafkaAdmin(ConnectionSettings((bootstrap,)))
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
    """The worker's largest memory in 50 GB, if it grows on as from one half of this range to the other; what a look
    costs the operator, and how many times as much in the second half as in the first.

    Medians of halves: the largest memory of what goes up and down grows with the number of looks.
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
