"""The operator's CPU time, memory and requests for many groups, and the error of the lag that it reports.

The previous release and the current code take turns, each time on new servers. CPU figures are medians, and the other
figures are those of the current code's worst run.

Each group has one member, reads the ten partitions of one of 100 topics, and has a lag objective with an error budget.
Records arrive in bursts, at about 700 per second. The members use the classic group protocol, and commit offsets
without reading. They commit every 15 seconds, or as often as the computer allows, and stay up to two minutes behind.
One group in a hundred doesn't advance at all.

CPU time and requests are measured over six scans, during which the benchmark also reads ``/metrics`` six times. The
measurement starts at least two minutes after the first scan, when the groups have passed the records that arrived
before the operator was watching. Peak memory is measured from before the objects are created.

The cluster's probe is disabled, and DescribeCluster requests aren't counted, because the operator sends them even
without any groups. The scans after the operator's start or after a Rewind need more requests than the figure shows.
"""

import asyncio
import re
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from bench.earlier_release import CURRENT, compare_with_release
from bench.groups.results import GroupResults
from bench.groups.traffic import LONGEST_DELAY, TOPICS, Group, Traffic
from bench.objects.clients import PATIENCE, side_by_side
from bench.objects.operator import PAUSE
from bench.objects.stage import CLUSTER, NAMESPACE, OperatorProcess, stage
from sluice.api.base import API_VERSION
from sluice.engine.group.reconciler import REFRESH_SECONDS
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.client import Kube
from sluice.plan.kafka_types import TopicPartition

SCANS: Final = 6
"""The number of scans that are measured."""
_BROKER: Final = {"group.initial.rebalance.delay.ms": "0", "log.index.size.max.bytes": "65536"}
_OBJECTIVE: Final = {"maxRecords": 100_000, "maxSeconds": 600, "targetPercent": 99.9}
_AGE: Final = re.compile(
    r'^sluice_consumer_group_lag_seconds\{.*group="(\w+)".*partition="(\d+)",topic="(\w+)"\} (\S+)$', re.MULTILINE
)
_REQUESTS: Final = re.compile(r'^sluice_kafka_requests_total\{type="(\w+)"\} (\S+)$', re.MULTILINE)
_OF_THE_CLUSTER: Final = "DescribeCluster"
"""The request with which the operator checks an external cluster. It is sent even if there are no groups."""

Say = Callable[[str], None]


def scale(count: int, rounds: int, results: GroupResults, say: Say) -> None:
    """Measure with this many groups, with the previous release and with the current code in turns."""

    def run(code: str) -> dict[str, float]:
        with tempfile.TemporaryDirectory(prefix="sluice-bench-") as folder:
            return asyncio.run(_measure(count, code, Path(folder), say))

    comparison = compare_with_release(run, rounds)

    def highest(figure: str) -> float:
        return max(run[figure] for run in comparison.runs[CURRENT])

    figures = {
        f"cpu_{count}_vs_release": comparison.ratio("core_percent"),
        f"rss_{count}_vs_release": comparison.ratio("peak_mb"),
        f"core_percent_{count}": comparison.median("core_percent"),
        f"rss_mb_{count}": highest("peak_mb"),
    }
    results.add_comparison(f"groups_{count}", comparison, **figures)
    results.add_worst(count, requests_per_scan=highest("requests_per_scan"), lag_error_s=highest("lag_error_s"))


async def _measure(count: int, code: str, folder: Path, say: Say) -> dict[str, float]:
    """The figures of one run, on new servers."""
    with stage(folder, config=_BROKER) as here:
        kube = await Kube.connect(kubeconfig=str(here.kubeconfig), field_manager="bench")
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(here.kafka.bootstrap.split(","))))
        try:
            # The probe's requests can't be distinguished from those of scans.
            await here.prepare(kube, probe={"enabled": False})
            traffic, stop = Traffic(admin, count), asyncio.Event()
            await traffic.prepare()
            say(f"{count} groups have joined")
            with here.operator(code=code) as operator:
                async with asyncio.timeout(PATIENCE), asyncio.TaskGroup() as tasks:
                    producing = tasks.create_task(traffic.produce())
                    committing = tasks.create_task(traffic.commit(stop))
                    watched = await _create(kube, operator, traffic)
                    say(f"{count} ConsumerGroups are ready")
                    # Until then groups stand at records that arrived before the operator watched their partitions.
                    await asyncio.sleep(watched + LONGEST_DELAY - time.monotonic())
                    cost = await _cost(operator, traffic, say)
                    stop.set()
                    await committing
                    lag_error = await _error(operator, traffic)
                    producing.cancel()
                return {**cost, "lag_error_s": lag_error, "peak_mb": operator.peak_mb}
        finally:
            await admin.close()
            await kube.close()


async def _create(kube: Kube, operator: OperatorProcess, traffic: Traffic) -> float:
    """Create the objects, and wait until the operator has scanned them all; returns when it had seen every topic."""

    async def create(group: Group) -> None:
        spec = {"clusterRef": {"name": CLUSTER}, "topics": [group.topic], "lagObjective": _OBJECTIVE}
        metadata = {"name": group.name, "namespace": NAMESPACE}
        await kube.create({"apiVersion": API_VERSION, "kind": "ConsumerGroup", "metadata": metadata, "spec": spec})

    await _reconciled(operator, "MessagingCluster", 1)
    operator.process.send_signal(PAUSE)
    await side_by_side(partial(create, group) for group in traffic.groups[:TOPICS])
    await _reconciled(operator, "ConsumerGroup", TOPICS)
    watched = time.monotonic()
    await side_by_side(partial(create, group) for group in traffic.groups[TOPICS:])
    while (await operator.metrics("sluice_object_ready")).count('kind="ConsumerGroup"') < len(traffic.groups):  # noqa: ASYNC110 - nothing tells
        await asyncio.sleep(5)
    return watched


async def _cost(operator: OperatorProcess, traffic: Traffic, say: Say) -> dict[str, float]:
    """The CPU time and requests from the end of one scan to the end of a later one, while ``/metrics`` is scraped."""
    count = len(traffic.groups)
    for _ in range(2):
        await _next_scan(operator, count)
    scanned, writes = await operator.reconciled("ConsumerGroup"), await operator.writes()
    requests, commits = await _requests(operator), traffic.commits
    cpu, begun = operator.cpu_seconds, time.monotonic()
    for scan in range(1, SCANS + 1):
        await operator.metrics(None)
        await asyncio.sleep(begun + scan * REFRESH_SECONDS - 3 - time.monotonic())
    await _reconciled(operator, "ConsumerGroup", scanned + SCANS * count)
    cpu, took = operator.cpu_seconds - cpu, time.monotonic() - begun
    requests = await _requests(operator) - requests
    say(f"{SCANS} scans in {took:.0f} s: {cpu:.1f} s of CPU, requests {dict(requests)}")
    say(f"also {traffic.commits - commits} commits, and {await operator.writes() - writes} writes to Kubernetes")
    del requests[_OF_THE_CLUSTER]
    return {
        # Divide by the planned duration of the scans, so that a busy computer, where they take longer, gains nothing.
        "core_percent": 100 * cpu / (SCANS * REFRESH_SECONDS),
        "requests_per_scan": requests.total() / SCANS,
    }


async def _error(operator: OperatorProcess, traffic: Traffic) -> float:
    """The largest difference between reported and true lag in seconds, in the first scan after the last commits.

    Raises:
        RuntimeError: a lag isn't reported.
    """
    begun = await _next_scan(operator, len(traffic.groups))
    found = _AGE.findall(await operator.metrics("sluice_consumer_group_lag_seconds"))
    reported = {(group, TopicPartition(topic, int(number))): float(age) for group, number, topic, age in found}
    truth = {(group, place): age for group, place, age in traffic.ages(begun)}
    if missing := truth.keys() - reported.keys():
        raise RuntimeError(f"{len(missing)} of {len(truth)} lags aren't reported")
    return max(abs(reported[series] - age) for series, age in truth.items())


async def _next_scan(operator: OperatorProcess, count: int) -> float:
    """Wait for the end of a scan that begins from now on; returns the time at which it asked for committed offsets."""
    before = (await _requests(operator))["OffsetFetch"]
    scanned = await operator.reconciled("ConsumerGroup")
    while True:
        so_far, asked = await operator.reconciled("ConsumerGroup"), time.time()
        if (await _requests(operator))["OffsetFetch"] > before:
            break
        scanned = so_far
        await asyncio.sleep(0.1)
    await _reconciled(operator, "ConsumerGroup", scanned + count, pause=0.2)
    return asked


async def _reconciled(operator: OperatorProcess, kind: str, times: float, pause: float = 1.0) -> None:
    while await operator.reconciled(kind) < times:  # noqa: ASYNC110 - nothing tells
        await asyncio.sleep(pause)


async def _requests(operator: OperatorProcess) -> Counter[str]:
    found = _REQUESTS.findall(await operator.metrics("sluice_kafka_requests_total"))
    return Counter({name: int(float(number)) for name, number in found})
