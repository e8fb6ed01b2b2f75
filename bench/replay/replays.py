"""Exactly-once copies by the replay worker, each in a process of its own, from a plan as the operator makes it."""

import asyncio
import json
import shutil
import subprocess
import sys
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

from bench.replay.inputs import FIRST_MS, MAX_BATCH
from bench.replay.listener import Listener
from bench.replay.measured import Run
from sluice.journal.replay_positions import commit_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.worker.assignment import Assignment, Slice, TopicRoute
from sluice.worker.pace.rate import Rates
from sluice.worker.selection.record_rules import NO_RULES, BytesMatch, RecordRules

PREFIXES: Final = tuple(f"key-{digit}" for digit in "12345")
"""More than half of the keys start with one of these prefixes."""
JOB: Final = "bench/opened"
_OPENED: Final = RecordRules(key=BytesMatch(prefix=PREFIXES), mark=JOB)


def whole(to: Listener, source: str, target: str, codec: str) -> Run:
    """Copy whole batches, and merge those that are too small."""
    return _copy(to, source, target, NO_RULES)


def opened(to: Listener, source: str, target: str, codec: str) -> Run:
    """Copy the records whose keys have certain prefixes, and add provenance headers."""
    return _copy(to, source, target, _OPENED)


def since(to: Listener, source: str, target: str, codec: str) -> Run:
    """Copy from a start time that includes all records, as a replay of a whole month would."""
    return _copy(to, source, target, NO_RULES, from_ms=0)


def until(to: Listener, source: str, target: str, codec: str) -> Run:
    """Copy the first five minutes, and read the rest of the topic for late records."""
    return _copy(to, source, target, NO_RULES, from_ms=0, to_ms=FIRST_MS + 300_000)


def _copy(
    to: Listener, source: str, target: str, rules: RecordRules, from_ms: int | None = None, to_ms: int | None = None
) -> Run:
    plan = replace(asyncio.run(planned(to, source, target, rules)), from_ms=from_ms, to_ms=to_ms)
    with running(plan, Rates(), to.credentials) as process:
        out, err = process.communicate()
    if process.returncode:
        raise RuntimeError(f"the worker failed:\n{err[-2000:]}")
    return Run(**json.loads(out.splitlines()[-1]))


@contextmanager
def running(plan: Assignment, rates: Rates, credentials: Path | None = None) -> Iterator[subprocess.Popen[str]]:
    """Run a worker with a rate limit."""
    with tempfile.TemporaryDirectory() as folder:
        if credentials is not None:
            shutil.copytree(credentials, folder, dirs_exist_ok=True)
        files = Path(folder) / "plan.json", Path(folder) / "pace.json"
        for file, text in zip(files, (plan.to_json(), rates.to_json()), strict=True):
            file.write_text(text)
        command = [sys.executable, "-m", "bench.replay.worker", *map(str, files)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            yield process


async def planned(to: Listener, source: str, target: str, rules: RecordRules = NO_RULES) -> Assignment:
    """A plan for all current records of ``source``, whose start positions are already committed."""
    admin = KafkaAdmin(to.settings)
    topics = await admin.describe_topics([source, target])
    places = [TopicPartition(source, partition.id) for partition in topics[source].partitions]
    ends = await admin.stable_offsets(places)
    name = f"bench-{uuid.uuid4().hex[:8]}"
    await commit_positions(admin, name, dict.fromkeys(places, 0))
    await admin.close()
    return Assignment(
        name=name,
        source=to.access,
        target=to.access,
        group=name,
        transactional_id_prefix=name,
        routes=(
            TopicRoute(
                source=source,
                source_id=topics[source].id,
                target=target,
                target_id=topics[target].id,
                positions=source,
                max_batch_bytes=MAX_BATCH,
            ),
        ),
        slices=tuple(Slice(topic=0, partition=place.partition, start=0, end=ends[place], shard=0) for place in places),
        rules=rules,
    )
