"""Values of the wrong type, which the webhook can correct before a real API server validates them."""

from pathlib import Path
from typing import Any

import pytest

from harness.chart.helm import Helm
from harness.integration.admission import admission
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.local_kubernetes.embedded import binaries
from sluice.api.base import API_VERSION
from sluice.kube.errors import InvalidError

OF_NONE = {"clusterRef": {"name": "none"}}
POOLS = {"nodePools": [{"name": "n", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}]}


def starting(time: str) -> dict[str, Any]:
    return {**OF_NONE, "topics": ["orders"], "startPosition": {"from": "Time", "time": time}}


UNQUOTED = [
    ("Topic", {"preallocate": True, "retention.ms": 6.048e8}, {"preallocate": "true", "retention.ms": 604_800_000}),
    ("Topic", {"min.cleanable.dirty.ratio": 0.1}, {"min.cleanable.dirty.ratio": "0.1"}),
    ("Topic", {"cleanup.policy": ["compact", "delete"]}, {"cleanup.policy": "compact,delete"}),
    ("Topic", {"retention.ms": float(2**63)}, {"retention.ms": "9223372036854776000"}),
    ("MessagingCluster", {"auto.create.topics.enable": False}, {"auto.create.topics.enable": "false"}),
]
WITHOUT_ZONE = "ConsumerGroup", starting("2026-11-01 08:30")
RIGHT = [
    ("Topic", {**OF_NONE, "config": {"preallocate": "true", "retention.ms": 604_800_000}}),
    ("ConsumerGroup", starting("2026-11-01T08:30:00+01:00")),
]


async def test_the_webhook_quotes_settings_and_explains_invalid_times_and_the_schema_rejects_both_without_it(
    outside: World, kubeconfig: Path, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    kube, namespace = outside.kube, outside.namespace
    chart = Helm(binaries.helm(), tmp_path_factory.mktemp("helm")).render()

    def body(kind: str, spec: dict[str, Any], name: str = "a") -> dict[str, Any]:
        return {
            "apiVersion": API_VERSION,
            "kind": kind,
            "metadata": {"name": name, "namespace": namespace},
            "spec": spec,
        }

    async def explains() -> bool:
        with pytest.raises(InvalidError) as refused:
            await kube.create(body(*WITHOUT_ZONE))
        return "set 2026-11-01T08:30:00Z for UTC" in str(refused.value)

    with running_replica(kubeconfig, namespace, tmp_path) as replica:
        await eventually(replica.ready, "the replica is ready")
        async with admission(kube, namespace, replica, chart, tmp_path) as front:
            await eventually(explains, "the API server asks the webhook")
            for kind, spec in RIGHT:
                await kube.create(body(kind, spec))
            for number, (kind, typed, stored) in enumerate(UNQUOTED):
                spec = {**(OF_NONE if kind == "Topic" else POOLS), "config": typed}
                assert (await kube.create(body(kind, spec, f"b{number}")))["spec"]["config"] == stored
                for _ in range(2):
                    applied = await kube.apply(body(kind, spec, f"c{number}"))
                    assert (applied["spec"]["config"], applied["metadata"]["generation"]) == (stored, 1)
            in_kafkas_words = {"name": "plain", "port": 9092, "authentication": "PLAINTEXT"}
            with pytest.raises(InvalidError, match="set authentication: None and tls: false"):
                await kube.create(body("MessagingCluster", {**POOLS, "listeners": [in_kafkas_words]}))
            await front.close()
            assert not await explains()
