"""``python -m bench.archive.year_plan <task as JSON>``: plan one hour's replay from an archive, with an empty cache.

The last line of output is a `PlanningCost` as JSON. The previous release runs this module too, so it imports little of
the package.
"""

import asyncio
import base64
import gc
import json
import sys
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final, cast

from bench.simulation.scale import ReplayOperator
from harness.simulation.bucket import make_root_key
from sluice.archive.reading.replay_read_grants import ArchiveGrant
from sluice.archive.store.interface import HOUR_MS, BucketAddress, ObjectStore, open_store
from sluice.engine.runtime.python_gc import freeze_heap

PARTITIONS: Final = 10
"""The number of partitions of each topic."""


@dataclass(frozen=True, kw_only=True)
class PlanningTask:
    """The archive's address, and the hour to replay with its first offset."""

    url: str
    endpoint: str | None
    region: str | None
    credentials: Mapping[str, str]
    since_ms: int
    first_offset: int
    added_latency_s: float = 0.0
    reads_to_end: bool = False
    """Whether the range is read to the archive's end, as it is by default. The previous release can't do that."""
    announces_reads: bool = False
    """Whether to print each object's name before it is read, and to wait for a line of input."""


@dataclass(frozen=True)
class PlanningCost:
    """From a ReplayJob's creation until its plan is stored, and until its workers have their grant."""

    planned_s: float
    planned_cpu_seconds: float
    granted_s: float
    cpu_seconds: float
    requests: int


class WatchedStore:
    """A store that counts its reads and listings, and calls ``before`` with the name of each."""

    def __init__(self, store: ObjectStore, before: Callable[[str], Awaitable[object]]) -> None:
        self._store, self._before = store, before
        self.requests = 0

    def __getattr__(self, attribute: str) -> Any:
        found = getattr(self._store, attribute)

        async def request(name: str, *arguments: Any, **options: Any) -> Any:
            self.requests += 1
            await self._before(name)
            return await found(name, *arguments, **options)

        return request if attribute in ("get", "get_range", "get_oldest", "list") else found


@contextmanager
def _collect_as_operator() -> Iterator[None]:
    """Let the garbage collector skip all that was there before, as it does in the operator."""
    freeze_heap()
    try:
        yield
    finally:
        gc.unfreeze()


async def _plan_hour(store: WatchedStore, task: PlanningTask) -> tuple[float, float, float, float]:
    """The times of a `PlanningCost`, for a new operator and a topic that Kafka has lost."""
    operator, since_ms, first = ReplayOperator(), task.since_ms, task.first_offset
    operator.context.archives.open_store = lambda *_: cast("ObjectStore", store)
    operator.context.archives.make_root_key = lambda _: make_root_key()
    operator.kafka.create_topic("target", PARTITIONS, {"retention.ms": "-1"})
    operator.server.put({"kind": "Secret", "metadata": {"namespace": "shop", "name": "unused"}, "data": {}})
    places = {"storage": {"url": "s3://year/main", "secretName": "unused"}, "encryption": {"secretName": "unused"}}
    operator.put("Archive", "main", {"clusterRef": {"name": "demo"}, "topics": {"all": True}, "keep": "400d", **places})
    since, until = (
        {"time": datetime.fromtimestamp(ms / 1000, UTC).isoformat()} for ms in (since_ms, since_ms + HOUR_MS)
    )
    bounds = {"from": since, "to": until} | ({} if task.reads_to_end else {"readToEnd": False})
    source = {"topic": "topic-0", "archive": {"name": "main"}, "range": bounds}
    with operator.network.installed(), _collect_as_operator():
        began, began_cpu = time.monotonic(), time.process_time()

        def read_times() -> tuple[float, float]:
            return round(time.monotonic() - began, 3), round(time.process_time() - began_cpu, 3)

        key = operator.apply("hour", {"source": source, "target": {"topic": "target"}})
        status = await operator.reconcile_until(key, "Planned")
        until_planned = read_times()
        await operator.reconcile_until(key, "Running")
        cost = *until_planned, *read_times()
    (secret,) = (one for one in operator.server.peek_all("Secret", "shop") if "grant" in (one.get("data") or {}))
    windows = ArchiveGrant.from_bytes(base64.b64decode(secret["data"]["grant"])).windows.values()
    planned = {(partition["start"], partition["end"]) for partition in status["plan"]["partitions"]}
    granted = [(window.start, window.end) for window in windows]
    start, end = granted[0]  # the end is later than the hour's, for records that came late
    is_as_planned = task.reads_to_end or planned == {(start, end)}  # a grant covers only the start of a long range
    if not is_as_planned or granted != [(start, end)] * PARTITIONS or not start == first <= end - 3600:
        raise RuntimeError(f"the hour begins at offset {first}, but the plan has {planned}, and the grant {granted}")
    return cost


async def _announce_read(name: str) -> None:
    """Block the event loop on purpose, so that each answer belongs to the last name."""
    print(name, flush=True)
    sys.stdin.readline()


async def _measure(task: PlanningTask) -> PlanningCost:
    before = _announce_read if task.announces_reads else partial(asyncio.sleep, task.added_latency_s)
    store = WatchedStore(
        open_store(
            BucketAddress(url=task.url, endpoint=task.endpoint, region=task.region, credentials=task.credentials)
        ),
        before,
    )
    return PlanningCost(*await _plan_hour(store, task), store.requests)


if __name__ == "__main__":
    print(json.dumps(asdict(asyncio.run(_measure(PlanningTask(**json.loads(sys.argv[1])))))))
