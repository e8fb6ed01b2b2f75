"""The operator as users run it, which writes the CPU time of each cluster's reconciliation to ``BENCH_TIMES``.

No pod runs, so it reaches Kafka at the address in ``BENCH_KAFKA``, without TLS, and asks no pod anything else.
"""

import json
import os
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NoReturn

from bench.objects.operator import MeasuredOperator
from sluice.api.objects import Cluster, Key
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.reconciler import Outcome, Reconciler
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.handlers.process import run_until_signal
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tls_handshake import Handshake

KAFKA: Final = "BENCH_KAFKA"
TIMES: Final = "BENCH_TIMES"


class TimedOperator(MeasuredOperator):
    """The operator with timers around the reconcilers of clusters and Topics."""

    _topics_begun = 0
    _topics_ended = 0

    def reconcilers(self) -> list[Reconciler]:
        """The operator's reconcilers, of which two are timed."""
        self.context.supervisors = None
        clusters = ClusterReconciler(self.context, self.probing, _read_no_node, _shake_no_hands, _read_no_node)
        others = [one for one in super().reconcilers() if one.kind != clusters.kind]
        (topics,) = (one for one in others if isinstance(one, TopicReconciler))
        reconcile_cluster, reconcile_topics = clusters.reconcile, topics.reconcile

        async def time_cluster(keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
            began, cpu, ended = time.time(), time.process_time(), self._topics_ended
            results = await reconcile_cluster(keys)
            line = {"began": began, "cpu_s": time.process_time() - cpu, "beside_topics": self._topics_begun > ended}
            with Path(os.environ[TIMES]).open("a") as file:  # noqa: ASYNC230
                print(json.dumps(line), file=file)
            return results

        async def count_topics(keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
            self._topics_begun += 1
            try:
                return await reconcile_topics(keys)
            finally:
                self._topics_ended += 1

        vars(clusters)["reconcile"], vars(topics)["reconcile"] = time_cluster, count_topics
        return [clusters, *others]


async def _read_no_node(*_: Any, **__: Any) -> NoReturn:
    raise RuntimeError("the benchmark restarts no node, so no node's metrics are read")


async def _shake_no_hands(*_: Any) -> Handshake:
    return Handshake(None)


async def _connect_to_stand_in(_clients: KafkaClients, _cluster: Cluster) -> ConnectionSettings:
    return ConnectionSettings(bootstrap_servers=(os.environ[KAFKA],))


if __name__ == "__main__":
    KafkaClients.settings_of = _connect_to_stand_in  # type: ignore[method-assign, assignment]
    sys.exit(run_until_signal(TimedOperator))
