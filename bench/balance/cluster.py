"""A MessagingCluster with four brokers. Kafka, the API server and the operator are real, and pods are simulated."""

import asyncio
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from bench.balance.workload import BROKERS
from bench.objects.stage import CLUSTER, NAMESPACE, OperatorProcess, Stage, stage
from harness.integration.played_nodes import PlayedNodes
from harness.integration.waiting import eventually
from harness.local_kubernetes.embedded import binaries
from harness.scenarios.kubectl import Kubectl, is_ready, summary
from harness.scenarios.objects import CALM
from harness.servers.kafka import JAVA_OPTIONS, KafkaCluster
from sluice.api.base import API_VERSION
from sluice.kube.client import Kube
from sluice.manifests import labels
from sluice.manifests.metadata import metadata, secret
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.versions import DEFAULT_KAFKA_VERSION

_SPEC: Final = {
    "nodePools": [
        {"name": "first", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "10Gi"}},
        {"name": "more", "roles": ["broker"], "replicas": len(BROKERS) - 1, "storage": {"size": "10Gi"}},
    ],
    # All brokers use this computer's disk, which may be fuller than Sluice allows for a broker.
    "rebalance": {"diskLimitPercent": 99},
}


@contextmanager
def start_servers(folder: Path) -> Iterator[Stage]:
    """Start the brokers, and an API server with Sluice's CRDs and webhooks."""
    with stage(folder, brokers=len(BROKERS), voters=1, config=CALM, jvm=JAVA_OPTIONS, metrics=True) as here:
        asyncio.run(_install(here))
        yield here


@contextmanager
def start_operator(here: Stage) -> Iterator[Kubectl]:
    """Start the operator, and wait until the cluster is ready. After a failure, the end of its log is printed."""
    kubectl = Kubectl(binaries.kubectl(), here.kubeconfig, NAMESPACE)
    with here.operator("bench.balance.operator", here.kafka.bootstrap) as operator:
        try:
            asyncio.run(eventually(lambda: operator.metrics(None), "the operator has started", pause=0.5))
            kubectl.apply(_manifest())
            asyncio.run(_play_pods(here, operator))
            yield kubectl
        except BaseException:
            print(here.operator_log.read_text()[-5000:], file=sys.stderr)
            raise


async def _install(here: Stage) -> None:
    kube = await Kube.connect(kubeconfig=str(here.kubeconfig), field_manager="bench")
    try:
        await here.install(kube)
        await kube.create(_identity(here.kafka))
    finally:
        await kube.close()


async def _play_pods(here: Stage, operator: OperatorProcess) -> None:
    """Give each StatefulSet a ready pod, until the cluster is ready."""
    kube = await Kube.connect(kubeconfig=str(here.kubeconfig), field_manager="bench")
    nodes = PlayedNodes(kube, NAMESPACE, lambda: datetime.now(UTC), lambda: None)
    body: dict[str, Any] | None = None

    async def is_cluster_ready() -> bool:
        nonlocal body
        if operator.process.poll() is not None:
            raise RuntimeError("the operator has ended")
        await nodes.play_kubelet()
        body = await kube.get(API_VERSION, "MessagingCluster", NAMESPACE, CLUSTER)
        return is_ready(body)

    try:
        await eventually(is_cluster_ready, lambda: f"the cluster is ready: {summary(body)}", pause=1)
    finally:
        await kube.close()


def _identity(kafka: KafkaCluster) -> dict[str, Any]:
    """The Secret that makes this Kafka's cluster id and node ids those of the MessagingCluster."""
    identity = ClusterIdentity(
        cluster_id=kafka.cluster_id,
        pools={"first": 0, "more": 1},
        directories={0: kafka.nodes[0].directory_id},
        initial_controllers="",
        format_version=DEFAULT_KAFKA_VERSION,
        version=DEFAULT_KAFKA_VERSION,
        bootstrapped=True,
    )
    return secret(metadata(f"{CLUSTER}-identity", NAMESPACE, labels.cluster_labels(CLUSTER)), identity.data())


def _manifest() -> dict[str, Any]:
    return {"apiVersion": API_VERSION, "kind": "MessagingCluster", "metadata": {"name": CLUSTER}, "spec": _SPEC}
