"""Measurements of upgraded nodes while they soak: their own metrics, and answers of the user's Prometheus.

The operator reads the nodes' metrics itself, so that a canary is judged in clusters without a Prometheus, too.

Measurements end with the process, like those of the probe. The next one measures again, and the upgrade waits.
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import SecretKeyReference
from sluice.api.objects import Cluster, Key
from sluice.api.upgrade import Upgrade
from sluice.api.upgrade_analysis import Analysis, Prometheus
from sluice.engine.cluster.step_values import ObservedCluster
from sluice.engine.runtime.reconciler import Context
from sluice.manifests import names
from sluice.manifests.metadata import decode_secret
from sluice.manifests.node import Node
from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import read_node
from sluice.observability.promql import PrometheusClient
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState
from sluice.plan.cluster.upgrade.load_analysis import LoadCounters, NodeLoads, measure_load
from sluice.plan.cluster.upgrade.probe_analysis import MeasuredSince, SoakWindow, with_latest_failures
from sluice.plan.cluster.upgrade.prometheus_analysis import FilledQuery, QueryResults, build_questions
from sluice.plan.cluster.upgrade.soak import is_soak_running, soak_seconds, soaking_since, sort_upgraded

ReadNode = Callable[[str, bool, Callable[[], datetime]], Awaitable[LoadCounters]]
"""As `sluice.observability.node_metrics.read_node`."""

_READ_AGAIN: Final = timedelta(seconds=5)
"""Time between two scrapes of a node: each scrape makes the node collect all its metrics."""
_REMEMBERED: Final = 120
"""The number of latest scrapes that count: about ten minutes, so that a long soak doesn't hide a late decline."""


@dataclass(kw_only=True)
class _Watch:
    """Measurements of a cluster since all of its upgraded nodes are ready."""

    since: datetime
    readings: dict[int, deque[LoadCounters]] = field(default_factory=dict)
    """Of each node's present process, the oldest first."""
    trouble: dict[int, str] = field(default_factory=dict)
    read_at: datetime | None = None
    answers: dict[FilledQuery, QueryResults] = field(default_factory=dict)
    asked_at: datetime | None = None


class UpgradeWatches:
    """Collects node metrics and Prometheus results for clusters whose upgraded nodes are being watched."""

    def __init__(self, context: Context, read: ReadNode = read_node) -> None:
        self._context = context
        self._read = read
        self._watches: dict[Key, _Watch] = {}

    def reset(self, key: Key) -> None:
        """Drop the upgrade measurements of a cluster."""
        self._watches.pop(key, None)

    async def window(
        self, cluster: Cluster, observed: ObservedCluster, kafka: KafkaState | None, measured: MeasuredSince | None
    ) -> SoakWindow:
        """Collect all measurements of upgraded nodes and their peers since the soak began.

        ``measured``: measurements of the probe from a time on; None if it is turned off.
        """
        members = observed.view.members
        now = self._context.clock()
        policy = cluster.spec.upgrade or Upgrade()
        since = soaking_since(observed.view.upgrade, members, policy)
        if since is None:
            self.reset(cluster.key)
            return SoakWindow({}, kafka)
        upgraded = sort_upgraded(members)
        last_soak_start = now - timedelta(seconds=soak_seconds(upgraded, members, policy))
        # All results since the soak began count, but failures count only within the last soak period.
        probes = (
            None if measured is None else with_latest_failures(measured(since), measured(max(since, last_soak_start)))
        )
        ids = {member.node.id for member in upgraded}
        analysis = policy.analysis
        if not is_soak_running(observed.view.upgrade):
            # Measurements begin again with the soak, so a query before it would run twice within its interval.
            analysis = analysis.model_copy(update={"prometheus": None})
        loads, answers = await self.measure(cluster, observed.desired.nodes, ids, since, analysis)
        return SoakWindow(probes, kafka, loads, answers)

    async def measure(
        self, cluster: Cluster, nodes: Sequence[Node], upgraded: Collection[int], since: datetime, analysis: Analysis
    ) -> tuple[NodeLoads | None, Sequence[QueryResults]]:
        """Scrape nodes and query Prometheus if that is due; return the loads and results ``since`` the soak began."""
        watch = self._watches.get(cluster.key)
        if watch is None or watch.since != since:
            watch = self._watches[cluster.key] = _Watch(since=since)
        questions = self._questions(cluster, nodes, upgraded, analysis.prometheus)
        due: list[Awaitable[None]] = []
        if analysis.load.enabled and self._is_due(watch.read_at, _READ_AGAIN):
            watch.read_at = self._context.clock()
            due += [self._read_one(watch, node) for node in nodes]
        prometheus = analysis.prometheus
        if prometheus and questions and self._is_due(watch.asked_at, timedelta(seconds=prometheus.interval_seconds)):
            watch.asked_at = self._context.clock()
            due.append(self._ask(watch, cluster, prometheus, questions))
        await asyncio.gather(*due)
        loads = _loads(watch) if analysis.load.enabled else None
        return loads, [watch.answers.get(question, QueryResults(question)) for question in questions]

    def _is_due(self, last: datetime | None, interval: timedelta) -> bool:
        return last is None or self._context.clock() - last >= interval

    async def _read_one(self, watch: _Watch, node: Node) -> None:
        try:
            read = await self._read(f"{node.host}:{names.METRICS_PORT}", node.is_broker, self._context.clock)
        except FetchError as error:
            watch.trouble[node.id] = str(error)
            return
        watch.trouble.pop(node.id, None)
        readings = watch.readings.setdefault(node.id, deque(maxlen=_REMEMBERED))
        if readings and readings[-1].started != read.started:
            readings.clear()
        readings.append(read)

    @staticmethod
    def _questions(
        cluster: Cluster, nodes: Sequence[Node], upgraded: Collection[int], prometheus: Prometheus | None
    ) -> list[FilledQuery]:
        brokers = {node.id: node.pod for node in nodes if node.is_broker}
        return build_questions(
            prometheus.queries if prometheus else (),
            {broker: pod for broker, pod in brokers.items() if broker in upgraded},
            [pod for broker, pod in brokers.items() if broker not in upgraded],
            {"namespace": cluster.namespace, "cluster": cluster.name},
        )

    async def _ask(self, watch: _Watch, cluster: Cluster, prometheus: Prometheus, asked: Sequence[FilledQuery]) -> None:
        try:
            token = await self._secret(cluster, prometheus.token_secret_ref)
            trusted = await self._secret(cluster, prometheus.ca_secret_ref)
            async with PrometheusClient(prometheus.address, token, trusted) as client:
                await asyncio.gather(*(self._ask_one(watch, client, prometheus.address, query) for query in asked))
        except FetchError as error:
            for question in asked:
                watch.answers[question] = watch.answers.get(question, QueryResults(question)).with_failure(str(error))

    @staticmethod
    async def _ask_one(watch: _Watch, client: PrometheusClient, address: str, question: FilledQuery) -> None:
        before = watch.answers.get(question, QueryResults(question))
        try:
            watch.answers[question] = before.with_answer(await client.ask(question.text))
        except FetchError as error:
            watch.answers[question] = before.with_failure(f"Prometheus at {address}: {error}")

    async def _secret(self, cluster: Cluster, reference: SecretKeyReference | None) -> str | None:
        """A value out of a Secret beside the cluster.

        Raises:
            FetchError: it isn't there.
        """
        if reference is None:
            return None
        secret = await self._context.kube.get("v1", "Secret", cluster.namespace, reference.name)
        value = decode_secret(secret).get(reference.key, "").strip()
        if not value:
            raise FetchError(
                f"Secret {reference.name} has no key {reference.key}, which upgrade.analysis.prometheus refers to"
            )
        return value


def _loads(watch: _Watch) -> NodeLoads:
    load_by_node = {
        node: measure_load(readings[0], readings[-1])
        for node, readings in watch.readings.items()
        if node not in watch.trouble
    }
    return NodeLoads({node: known for node, known in load_by_node.items() if known is not None}, dict(watch.trouble))
