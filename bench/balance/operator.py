"""The operator as users run it, for brokers that are processes and not pods.

It reaches Kafka at the addresses in its first argument, without TLS, and sends no other request to a pod.
"""

import sys
from typing import Any, NoReturn

from bench.objects.operator import serve_webhooks_at_localhost
from sluice.api.objects import Cluster
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.reconciler import Reconciler
from sluice.handlers.process import run_until_signal
from sluice.handlers.startup import Operator
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tls_handshake import Handshake


class LoopbackOperator(Operator):
    """The operator without its connections to supervisors, metrics and TLS listeners."""

    def reconcilers(self) -> list[Reconciler]:
        """The operator's reconcilers."""
        self.context.supervisors = None
        clusters = ClusterReconciler(self.context, self.probing, _read_no_node, _shake_no_hands, _read_no_node)
        return [clusters, *(one for one in super().reconcilers() if one.kind != clusters.kind)]


async def _read_no_node(*_: Any, **__: Any) -> NoReturn:
    raise RuntimeError("the benchmark restarts no node, so the operator reads no node's metrics")


async def _shake_no_hands(*_: Any) -> Handshake:
    return Handshake(None)


async def _connect_to_loopback(_clients: KafkaClients, _cluster: Cluster) -> ConnectionSettings:
    return ConnectionSettings(bootstrap_servers=tuple(sys.argv[1].split(",")))


if __name__ == "__main__":
    KafkaClients.settings_of = _connect_to_loopback  # type: ignore[method-assign, assignment]
    serve_webhooks_at_localhost()
    sys.exit(run_until_signal(LoopbackOperator))
