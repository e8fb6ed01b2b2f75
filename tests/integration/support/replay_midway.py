"""A running replay that a test interrupts midway."""

import asyncio
import subprocess
from pathlib import Path
from typing import Any, Final

from harness.integration.replay import Replay, fill, moved, read_back, records, smaller, until_moved
from harness.integration.replay_world import apply, job_of, pod, started, topics
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.worker.pace.rate import Rates

COUNT: Final = 60_000
"""Records of the only partition of its source."""


async def begun(here: World, guarded: KafkaCluster, folder: Path) -> tuple[Key, Replay, str, str]:
    """A replay that runs, and what its worker's pod sees: it takes transactions of a few records.

    It would take a minute, however long the machine does for what a test does meanwhile, unless the limit is lifted.
    """
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, COUNT)
    key = await apply(here, source, target)
    await started(here, key)
    replay = await pod(here, key, folder, guarded)
    smaller(replay, transaction_bytes=20_000, buffer_bytes=30_000, fetch_bytes=20_000)
    replay.limit(Rates(records=COUNT // 60))
    return key, replay, source, target


async def in_the_middle(replay: Replay) -> subprocess.Popen[str]:
    """A worker that has committed something."""
    before = await asyncio.to_thread(moved, replay)
    worker = replay.start()
    await asyncio.to_thread(until_moved, replay, before)
    return worker


async def whole(guarded: KafkaCluster, topic: str) -> list[Any]:
    """Records of the only partition of a topic."""
    return records(await asyncio.to_thread(read_back, guarded, topic)).get(0, [])


async def annotate(here: World, key: Key, act: str, token: str) -> None:
    """As kubectl does."""
    patch = {"metadata": {"annotations": {f"sluice.dev/{act}": token}}}
    await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)


async def stopped(here: World, key: Key) -> bool:
    """Whether Kubernetes would have no worker run."""
    _, job = await job_of(here, key)
    return job is None or bool(job["spec"].get("suspend"))
