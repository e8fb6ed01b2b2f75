"""The benchmark's servers: an API server that calls the operator's webhooks, a Kafka cluster, and the operator."""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import aiohttp

from bench.common import JVM
from bench.earlier_release import CURRENT, select_code
from bench.objects.operator import STALL
from harness.chart.helm import Helm
from harness.integration.served_crds import serve_crds
from harness.integration.world import create_namespace
from harness.local_kubernetes.embedded import binaries, control_plane
from harness.processes.lifecycle import free_port
from harness.servers.kafka import KafkaCluster, start_cluster
from sluice.api.base import API_VERSION
from sluice.kube.client import Kube

NAMESPACE: Final = "bench"
CLUSTER: Final = "demo"
WEBHOOKS: Final = "sluice-bench"
_WRITE: Final = re.compile('verb="(POST|PATCH|DELETE)"')
_TICKS: Final = os.sysconf("SC_CLK_TCK")
_BROKER: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "log.cleaner.threads": "1",
    # Each of the 10,000 partitions maps its indexes into memory, so the indexes have to be small.
    "log.index.size.max.bytes": "4096",
}


class OperatorProcess:
    """One process of the operator, and its resource usage."""

    def __init__(self, process: subprocess.Popen[bytes], port: int) -> None:
        self.process = process
        self.started = time.monotonic()
        self._port = port

    @property
    def cpu_seconds(self) -> float:
        """CPU time so far."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / _TICKS

    @property
    def peak_mb(self) -> float:
        """The peak memory so far."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        found = re.search(r"VmHWM:\s+(\d+) kB", status)
        assert found is not None
        return int(found[1]) / 1024

    async def metrics(self, name: str | None) -> str:
        """The value of one metric, or all metrics for None. It is empty while the operator serves no metrics."""
        try:
            async with (
                aiohttp.ClientSession() as session,
                session.get(
                    f"http://127.0.0.1:{self._port}/metrics", params={"name[]": name} if name else {}
                ) as response,
            ):
                return await response.text()
        except aiohttp.ClientError:
            if self.process.poll() is not None:
                raise RuntimeError("the operator has ended") from None
            return ""

    async def reconciled(self, kind: str) -> float:
        """The number of successful reconciliations of objects of a kind."""
        text = await self.metrics("sluice_reconciles_total")
        return _sum(text, "sluice_reconciles_total", f'kind="{kind}"', 'outcome="success"')

    async def writes(self) -> int:
        """The number of writes to the API server, except for those of the Lease."""
        text = await self.metrics("sluice_kubernetes_requests_total")
        return int(
            sum(
                value
                for labels, value in _samples(text, "sluice_kubernetes_requests_total")
                if _WRITE.search(labels) and 'kind="Lease"' not in labels
            )
        )

    async def longest_stall(self) -> float:
        """The longest time for which the event loop was blocked, in seconds of CPU time."""
        return _sum(await self.metrics(STALL), STALL)


class Stage:
    """The API server, the Kafka cluster, and the operator that uses them."""

    def __init__(self, folder: Path, kubeconfig: Path, kafka: KafkaCluster) -> None:
        self.kubeconfig = kubeconfig
        self.kafka = kafka
        self.operator_log = folder / "operator.log"
        self._folder = folder
        self._webhook_port = free_port()

    async def prepare(self, kube: Kube, **spec: Any) -> None:
        """Install Sluice, and create the MessagingCluster with these additional fields in its ``spec``."""
        await self.install(kube)
        await self.connect(kube, CLUSTER, self.kafka.bootstrap, **spec)

    async def install(self, kube: Kube) -> None:
        """Install the CRDs, create the namespace, and register the webhooks."""
        await serve_crds(kube)
        await create_namespace(kube, NAMESPACE)
        (self._folder / "helm").mkdir()
        for body in Helm(binaries.helm(), self._folder / "helm").render():
            if body["kind"].endswith("WebhookConfiguration"):
                await kube.apply(self._direct(body))

    async def connect(self, kube: Kube, name: str, bootstrap: str, **spec: Any) -> None:
        """Create an external MessagingCluster."""
        body = {
            "apiVersion": API_VERSION,
            "kind": "MessagingCluster",
            "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {"external": {"bootstrapServers": bootstrap.split(",")}, **spec},
        }
        await kube.create(body)

    def _direct(self, body: dict[str, Any]) -> dict[str, Any]:
        """One of the chart's webhook configurations, changed to call the process instead of a Service."""
        url = f"https://localhost:{self._webhook_port}"
        webhooks = [
            {**webhook, "clientConfig": {"url": url + webhook["clientConfig"]["service"]["path"]}}
            for webhook in body["webhooks"]
        ]
        return {**body, "metadata": {"name": WEBHOOKS}, "webhooks": webhooks}

    @contextmanager
    def operator(
        self, module: str = "bench.objects.operator", *arguments: str, code: str = CURRENT, **variables: str
    ) -> Iterator[OperatorProcess]:
        """Run the operator that a module starts, with additional environment variables, and stop it with SIGTERM."""
        port = free_port()
        environment = os.environ | {
            **select_code(code),
            **variables,
            "KUBECONFIG": str(self.kubeconfig),
            "SLUICE_NAMESPACE": NAMESPACE,
            "SLUICE_POD_NAME": f"operator-{port}",
            "SLUICE_METRICS_PORT": str(port),
            "SLUICE_WEBHOOK_PORT": str(self._webhook_port),
            "SLUICE_WEBHOOK_CONFIGURATION": WEBHOOKS,
        }
        with self.operator_log.open("ab") as log:
            process = subprocess.Popen(
                [sys.executable, "-m", module, *arguments], env=environment, stdout=log, stderr=log
            )
        try:
            yield OperatorProcess(process, port)
        finally:
            if process.poll() is None:
                process.send_signal(signal.SIGTERM)
                process.wait(60)


@contextmanager
def stage(folder: Path, **kafka_options: Any) -> Iterator[Stage]:
    """Start API server and Kafka; the options are those of `start_cluster`."""
    options: dict[str, Any] = {"config": _BROKER, "jvm": JVM, **kafka_options}
    with (
        control_plane.start(folder / "control-plane") as running,
        start_cluster(folder / "kafka", **options) as kafka,
    ):
        yield Stage(folder, running.kubeconfig, kafka)


def _samples(text: str, name: str) -> list[tuple[str, float]]:
    found = re.findall(rf"^{name}(?:\{{(.*)\}})? (\S+)$", text, re.MULTILINE)
    return [(labels, float(value)) for labels, value in found]


def _sum(text: str, name: str, *labels: str) -> float:
    return sum(value for found, value in _samples(text, name) if all(label in found for label in labels))
