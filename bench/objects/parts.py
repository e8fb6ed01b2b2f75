"""The parts of the benchmark, which run one after the other on the same servers."""

import asyncio
import statistics
import time
from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial
from typing import Any, Final

from bench.earlier_release import ReleaseComparison, compare_with_release
from bench.objects.clients import Watch, side_by_side
from bench.objects.operator import PAUSE, RESUME
from bench.objects.results import Results
from bench.objects.silence import silent_servers
from bench.objects.stage import CLUSTER, NAMESPACE, OperatorProcess, Stage
from sluice.api.base import API_VERSION
from sluice.kube.client import Kube

SINGLES: Final = 30
CLUSTERS: Final = 100
SILENT: Final = 10
SHORT_IDLE_SECONDS: Final = 60
"""The interval of the operator's scans of Kafka. In a comparison, it lists its objects again at the same interval."""
_DAY: Final = 86_400_000
_TOPIC: Final[Mapping[str, Any]] = {
    "partitions": 1,
    "replicas": 1,
    "deletionPolicy": "Delete",
    "config": {"retention.ms": str(_DAY)},
}


class Bench:
    """Runs the parts. Each part deletes its objects, except for MessagingClusters."""

    def __init__(self, stage: Stage, kube: Kube, results: Results, say: Callable[[str], None]) -> None:
        self._stage = stage
        self._kube = kube
        self._results = results
        self._say = say

    async def topics(self, count: int, idle_seconds: float, *, changes: bool) -> None:
        """Create many Topics, optionally change them, leave the operator idle for a while, and delete them."""
        names = [f"t{number}" for number in range(count)]
        async with Watch(str(self._stage.kubeconfig), "Topic", NAMESPACE) as watch:
            with self._stage.operator() as operator:
                await self._steady(operator, "Topic", 0)
                before = await operator.writes()
                cpu, took = operator.cpu_seconds, await self._make(watch, "Topic", names, _TOPIC)
                self._note(f"{count} Topics", ready=took)
                cpu = operator.cpu_seconds - cpu
                self._results.add(**{f"ready_{count}_s": took, f"cpu_{count}_s": cpu})
                self._results.add(writes_per_create=(await operator.writes() - before) / count)
                if changes:
                    await self._single(watch)
                    self._results.add(**{f"alter_{count}_s": await self._alter(watch, names)})
                self._results.add(**{f"idle_{count}_core_percent": await self._idle(operator, idle_seconds)})
                self._results.add(**{f"rss_{count}_mb": operator.peak_mb})
                self._results.stalled(await operator.longest_stall())
            await self._restart(count, last=not changes)
            await self._compare_idling(count)
            with self._stage.operator() as operator:
                await self._steady(operator, "Topic", count)
                took = await self._delete(watch, "Topic", names)
                self._results.add(**{f"delete_{count}_s": took})
                self._results.stalled(await operator.longest_stall())

    async def compare_changes(self, count: int) -> None:
        """Create, change and delete many Topics, with the release and with the current code in turns."""
        names = [f"t{number}" for number in range(count)]

        async def run(code: str) -> dict[str, float]:
            async with Watch(str(self._stage.kubeconfig), "Topic", NAMESPACE) as watch:
                with self._stage.operator(code=code) as operator:
                    await self._steady(operator, "Topic", 0)
                    operator.process.send_signal(PAUSE)
                    started_mb, cpu = operator.peak_mb, operator.cpu_seconds
                    await self._make(watch, "Topic", names, _TOPIC)
                    await self._alter(watch, names)
                    await self._delete(watch, "Topic", names)
                    return {"cpu_s": operator.cpu_seconds - cpu, "started_mb": started_mb, "peak_mb": operator.peak_mb}

        comparison = await _compare(run)
        figures = {
            f"cpu_{count}_vs_release": comparison.ratio("cpu_s"),
            f"rss_{count}_vs_release": comparison.ratio("peak_mb"),
        }
        self._results.add_comparison(f"changes_{count}", comparison, **figures)

    async def _compare_idling(self, count: int) -> None:
        """Leave the release and the current code idle in turns, beside the Topics that exist."""

        async def run(code: str) -> dict[str, float]:
            with self._stage.operator(code=code, SLUICE_RESYNC_SECONDS=str(SHORT_IDLE_SECONDS)) as operator:
                await self._steady(operator, "Topic", count)
                return {"core_percent": await self._idle(operator, SHORT_IDLE_SECONDS)}

        comparison = await _compare(run)
        ratio = comparison.ratio("core_percent")
        self._results.add_comparison(f"idle_{count}", comparison, **{f"idle_{count}_vs_release": ratio})

    async def users(self, count: int) -> None:
        """Create and delete many Users, each with a password and two ACLs."""
        names = [f"u{number}" for number in range(count)]
        acls = [
            {"resource": "Topic", "name": "orders", "operations": ["Read"]},
            {"resource": "Group", "name": "orders", "operations": ["Read"]},
        ]
        spec = {"authentication": "SCRAM-SHA-512", "acls": acls}
        async with Watch(str(self._stage.kubeconfig), "User", NAMESPACE) as watch:
            with self._stage.operator() as operator:
                await self._steady(operator, "User", 0)
                self._results.add(**{f"users_{count}_s": await self._make(watch, "User", names, spec)})
                await self._delete(watch, "User", names)
                self._results.stalled(await operator.longest_stall())

    async def silence(self) -> None:
        """Create a Topic in a healthy cluster, while the operator first tries to reach ten unresponsive clusters."""
        kubeconfig, healthy = str(self._stage.kubeconfig), [f"healthy-{number}" for number in range(CLUSTERS - SILENT)]
        async with (
            Watch(kubeconfig, "Topic", NAMESPACE) as watch,
            Watch(kubeconfig, "MessagingCluster", NAMESPACE) as clusters,
        ):
            with silent_servers(SILENT) as silent, self._stage.operator() as operator:
                await self._steady(operator, "Topic", 0)
                expected = clusters.ready(healthy)
                for name in healthy:
                    await self._stage.connect(self._kube, name, self._stage.kafka.bootstrap)
                await clusters.last(expected)
                for number, server in enumerate(silent):
                    await self._stage.connect(self._kube, f"silent-{number}", server)
                    await self._create("Topic", f"of-silent-{number}", _TOPIC, f"silent-{number}")
                took = [await self._one(watch, f"of-{name}", name) for name in healthy[::SILENT]]
                self._results.add(healthy_beside_dead_s=max(took))
                self._results.stalled(await operator.longest_stall())

    async def _make(self, watch: Watch, kind: str, names: Sequence[str], spec: Mapping[str, Any]) -> float:
        expected = watch.ready(names)
        begun = await side_by_side(partial(self._create, kind, name, spec) for name in names)
        return await watch.last(expected) - begun

    async def _alter(self, watch: Watch, names: Sequence[str]) -> float:
        expected = watch.ready(names, generation=2)
        patch = {"spec": {"config": {"retention.ms": str(2 * _DAY)}}}
        begun = await side_by_side(
            partial(self._kube.patch, API_VERSION, "Topic", NAMESPACE, name, patch) for name in names
        )
        took = await watch.last(expected) - begun
        self._note("the same", altered=took)
        return took

    async def _delete(self, watch: Watch, kind: str, names: Sequence[str]) -> float:
        expected = watch.gone(names)
        begun = await side_by_side(partial(self._kube.delete, API_VERSION, kind, NAMESPACE, name) for name in names)
        took = await watch.last(expected) - begun
        self._note(f"{len(names)} {kind}s", deleted=took)
        return took

    async def _single(self, watch: Watch) -> None:
        """Create one Topic at a time, each when the previous one is ready."""
        took = [await self._one(watch, f"single-{number}", CLUSTER) for number in range(SINGLES)]
        self._results.add(single_p50_ms=1000 * statistics.median(took))
        await self._delete(watch, "Topic", [f"single-{number}" for number in range(SINGLES)])

    async def _one(self, watch: Watch, name: str, cluster: str) -> float:
        expected = watch.ready([name])
        begun = time.monotonic()
        await self._create("Topic", name, _TOPIC, cluster)
        return await watch.last(expected) - begun

    async def _idle(self, operator: OperatorProcess, seconds: float) -> float:
        """The operator's CPU usage while nothing changes, in percent of one core."""
        operator.process.send_signal(PAUSE)
        cpu = operator.cpu_seconds
        await asyncio.sleep(seconds)
        percent = 100 * (operator.cpu_seconds - cpu) / seconds
        operator.process.send_signal(RESUME)
        self._note("idle", core_percent=percent)
        return percent

    async def _restart(self, count: int, *, last: bool) -> None:
        """Measure the time until a restarted operator has checked every Topic."""
        with self._stage.operator() as operator:
            await self._steady(operator, "Topic", count)
            took, writes = time.monotonic() - operator.started, await operator.writes()
            self._note(f"restart with {count} Topics", steady=took, writes=writes)
            self._results.add(**{f"restart_{count}_steady_s": took})
            if last:
                self._results.add(restart_steady_s=took, restart_writes=writes)
            self._results.stalled(await operator.longest_stall())

    async def _steady(self, operator: OperatorProcess, kind: str, count: int) -> None:
        """Wait until the operator has reconciled the cluster and this many objects."""
        while await operator.reconciled("MessagingCluster") < 1 or await operator.reconciled(kind) < count:  # noqa: ASYNC110 - nothing tells
            await asyncio.sleep(0.1)

    async def _create(self, kind: str, name: str, spec: Mapping[str, Any], cluster: str = CLUSTER) -> None:
        body = {
            "apiVersion": API_VERSION,
            "kind": kind,
            "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {"clusterRef": {"name": cluster}, **spec},
        }
        await self._kube.create(body)

    def _note(self, what: str, **figures: float) -> None:
        self._say(f"{what}: " + ", ".join(f"{name} {value:.2f}" for name, value in figures.items()))


async def _compare(run: Callable[[str], Coroutine[Any, Any, Mapping[str, float]]]) -> ReleaseComparison:
    """Compare with the previous release. The runs use this event loop, to which the servers' clients belong."""
    loop = asyncio.get_running_loop()
    return await asyncio.to_thread(
        compare_with_release, lambda code: asyncio.run_coroutine_threadsafe(run(code), loop).result()
    )
