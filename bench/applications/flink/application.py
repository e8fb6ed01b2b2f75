"""A Flink job that numbers visits, with the guide's steps for each kind of recovery."""

import asyncio
import itertools
import json
import random
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Final

from confluent_kafka import Producer

from bench.applications.application import EXAMPLES, Application, Comparison, Recovery, read_user_secret
from bench.applications.flink.job import FlinkJob
from bench.applications.flink.numbers import compare_numbers
from harness.integration.regions import Region
from harness.integration.waiting import eventually
from harness.scenarios import kafka as clients
from harness.waiting import PATIENCE

_GROUP: Final = "number-visits"
_INPUT: Final = "visits"
_OUTPUT: Final = "numbered-visits"
_VISITORS: Final = 50
_VISITS_PER_SECOND: Final = 10
_MARGIN_SECONDS: Final = 2
"""A restore point's time is rounded down, and the groups' offsets are read just after it."""


def choose_checkpoint(written: Mapping[Path, float], groups_time: float) -> Path:
    """The checkpoint that the guide chooses for offsets from ``groups_time``. Raises LookupError if there is none."""
    old_enough = [checkpoint for checkpoint, time in written.items() if time <= groups_time + _MARGIN_SECONDS]
    if not old_enough:
        raise LookupError("all of Flink's checkpoints are newer than the groups' offsets")
    return max(old_enough, key=written.__getitem__)


class Flink(Application):
    """The job's checkpoints, and so its transactions, are a minute apart. Its checkpoints survive every recovery."""

    manifests = EXAMPLES / "flink.yaml"

    _job: FlinkJob
    _savepoint: Path

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self._jobs: list[FlinkJob] = []
        self._visit_ids = itertools.count()
        self._load: asyncio.Task[None] | None = None
        self._producer: Producer | None = None

    async def start(self, region: Region) -> None:
        """Return after two checkpoints, so that a disaster's steps can choose a wrong one."""
        await self._start(region, None)

        def has_checkpoints() -> bool:
            self._job.check()
            return len(self._job.list_checkpoints()) >= 2

        await eventually(has_checkpoints, "Flink has two checkpoints", pause=1)

    def check_running(self) -> None:
        """Raise RuntimeError if the job has ended."""
        self._job.check()

    async def prepare_switchover(self, region: Region) -> None:
        """Stop the input, wait for the group's offsets, and stop the job with a savepoint."""
        self._savepoint = await self._finish(region)

    async def stop(self) -> None:
        """Kill the job, and drop the visits that weren't sent."""
        await self._stop_load(flush=False)
        for job in self._jobs:
            await asyncio.to_thread(job.process.kill)

    async def resume(self, region: Region, recovery: Recovery) -> None:
        """Start from the savepoint, or from the checkpoint that matches the group's offsets."""
        if recovery is Recovery.SWITCHOVER:
            await self._start(region, self._savepoint)
            return
        restore = (await region.world.status(region.world.cluster))["restore"]
        groups_time = restore["standby"]["groupsTime"] if recovery is Recovery.FAILOVER else restore["pointTime"]
        checkpoint = choose_checkpoint(self._job.list_checkpoints(), datetime.fromisoformat(groups_time).timestamp())
        await self._start(region, checkpoint)

    async def compare(self, region: Region) -> Comparison:
        """Compare the committed output with the input that the cluster contains."""
        await self._finish(region)
        return compare_numbers(await _read_values(region, _INPUT), await _read_values(region, _OUTPUT))

    async def close(self) -> None:
        """End the job and the load."""
        await self.stop()

    async def _start(self, region: Region, state: Path | None) -> None:
        self._job = await asyncio.to_thread(FlinkJob, self.folder, await read_user_secret(region, _GROUP), state)
        self._jobs.append(self._job)
        config = json.loads((await read_user_secret(region, "visits-producer"))["librdkafka.json"])
        self._producer = Producer(clients.producer_config(config | {"log_level": 0}))
        self._load = asyncio.create_task(self._produce(self._producer))

    async def _produce(self, producer: Producer) -> None:
        while True:
            visitor = f"visitor-{random.randrange(_VISITORS)}"  # noqa: S311
            producer.produce(_INPUT, key=visitor, value=f"{visitor} {next(self._visit_ids)}")
            producer.poll(0)
            await asyncio.sleep(1 / _VISITS_PER_SECOND)

    async def _stop_load(self, *, flush: bool) -> None:
        load = self._load
        producer = self._producer
        self._load = None
        self._producer = None
        if load is None or producer is None:
            return
        if not load.cancel():
            load.result()  # raises the error that has ended it
        if not flush:
            producer.purge()
        elif await asyncio.to_thread(producer.flush, PATIENCE):
            raise RuntimeError("Kafka hasn't acknowledged all visits")

    async def _finish(self, region: Region) -> Path:
        await self._stop_load(flush=True)
        ends = await asyncio.to_thread(clients.end_offsets, region.super_user, _INPUT)
        expected = {(_INPUT, partition): end for partition, end in ends.items()}

        async def has_committed_all() -> bool:
            self._job.check()
            return await asyncio.to_thread(clients.committed_offsets, region.super_user, _GROUP) == expected

        await eventually(has_committed_all, "Flink's group is at the end of its input", pause=2)
        return await asyncio.to_thread(self._job.stop_with_savepoint)


async def _read_values(region: Region, topic: str) -> list[str]:
    return [(read.value or b"").decode() for read in await region.read(topic)]
