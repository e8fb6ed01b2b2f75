"""One round: applications under load on a new primary, a recovery by the manual, and the comparison of results."""

import asyncio
import random
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

from confluent_kafka import Producer

from bench.applications.application import Application, Recovery
from bench.applications.debezium.application import Debezium
from bench.applications.flink.application import Flink
from bench.applications.recoveries import RECOVERIES, open_regions_for, wait_for_objects, wait_until_protected
from bench.applications.results import count_gaps
from bench.applications.streams import KafkaStreams
from bench.standby.contestants import SharedServers
from harness.integration.regions import USER, Region, begin_transaction
from harness.waiting import PATIENCE


@dataclass(frozen=True)
class Participant:
    """An application, and the rounds of each recovery in which it runs."""

    make: Callable[[Path], Application]
    rounds: Collection[int]


ROUNDS: Final = (1, 2, 3)
APPLICATIONS: Final = {
    "streams": Participant(KafkaStreams, rounds=(1, 3)),
    "streams-protocol": Participant(partial(KafkaStreams, protocol="streams"), rounds=(2,)),
    "debezium": Participant(Debezium, rounds=ROUNDS),
    "flink": Participant(Flink, rounds=(2,)),
}
_WITH_OPEN_TRANSACTION: Final = 3
_UNRELATED: Final = f"{USER}-unrelated"
_LOAD_SECONDS: Final = (30.0, 40.0)
"""The range is as long as the interval between archive commits, so that a recovery may start at any phase of it."""
_LATER_LOAD_SECONDS: Final = 10.0


async def run_round(
    servers: SharedServers, folder: Path, recovery: Recovery, number: int, names: Sequence[str]
) -> dict[str, Any]:
    """Run these applications side by side, and return the round's entry for the file of results."""
    started = time.monotonic()
    load_seconds = random.uniform(*_LOAD_SECONDS)  # noqa: S311 - the moment of the recovery
    applications: list[Application] = []
    for name in names:
        (folder / name).mkdir()
        applications.append(APPLICATIONS[name].make(folder / name))

    async with AsyncExitStack() as stack:
        opening = open_regions_for(applications, servers.kubeconfig, servers.s3, folder, quick=False)
        regions = await stack.enter_async_context(opening)
        for application in applications:
            stack.push_async_callback(application.close)
        await regions.primary.create_topic(_UNRELATED)
        await _run_all(application.start(regions.primary) for application in applications)
        if recovery is not Recovery.RESTORE:
            await regions.start_standby()
        await wait_until_protected(regions, recovery)

        if number == _WITH_OPEN_TRANSACTION:
            producer = await _leave_transaction_open(regions.primary, applications)
            stack.callback(producer.purge)
        await asyncio.sleep(load_seconds)
        for application in applications:
            application.check_running()
        if recovery is Recovery.SWITCHOVER:
            await _run_all(application.prepare_switchover(regions.primary) for application in applications)

        reports = await RECOVERIES[recovery](regions, lambda: _run_all(one.stop() for one in applications))
        await wait_for_objects(regions)
        await _run_all(application.resume(regions.primary, recovery) for application in applications)
        await asyncio.sleep(_LATER_LOAD_SECONDS)
        comparisons = await _run_all(application.compare(regions.primary) for application in applications)

    results: Mapping[str, Any] = dict(zip(names, map(asdict, comparisons), strict=True))
    return {
        "round": number,
        "open_transaction": number == _WITH_OPEN_TRANSACTION,
        "load_s": round(load_seconds, 1),
        "round_s": round(time.monotonic() - started),
        "gaps": count_gaps(reports),
        "reports": asdict(reports),
        "applications": results,
    }


async def _run_all(steps: Iterable[Awaitable[Any]]) -> list[Any]:
    """Run steps at the same time. A failure cancels the other steps, so that none continues during the cleanup."""

    async def run(step: Awaitable[Any]) -> Any:
        return await step

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(run(step)) for step in steps]
    return [task.result() for task in tasks]


async def _leave_transaction_open(region: Region, applications: Sequence[Application]) -> Producer:
    """Begin a transaction in an unrelated topic and in the applications' topics, and write records behind it."""
    producer = await asyncio.to_thread(begin_transaction, region.super_user, _UNRELATED, _UNRELATED)
    for application in applications:
        for topic, partition in application.shared_partitions:
            producer.produce(topic, key=b"uncommitted", value=b"uncommitted", partition=partition)
    assert await asyncio.to_thread(producer.flush, PATIENCE) == 0
    await region.write(_UNRELATED, range(100))
    return producer
