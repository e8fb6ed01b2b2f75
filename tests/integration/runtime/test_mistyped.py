"""Values that the schema refuses for their type: a real API server asks the operator first, which says what to set."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

from e2e.cluster.embedded import binaries
from sluice.api.base import API_VERSION
from sluice.kube.errors import InvalidError
from tests.integration.support.admission import admission
from tests.integration.support.replica import eventually, running_replica
from tests.integration.support.world import World
from tests.support.helm import Helm

OF_NONE = {"clusterRef": {"name": "none"}}
POOLS = {"nodePools": [{"name": "n", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}]}


def starting(time: str) -> dict[str, Any]:
    return {**OF_NONE, "topics": ["orders"], "startPosition": {"from": "Time", "time": time}}


MISTYPED = [
    ("Topic", {**OF_NONE, "config": {"preallocate": True}}, 'the value of preallocate needs quotes: set "true"'),
    ("Topic", {**OF_NONE, "config": {"min.cleanable.dirty.ratio": 0.1}}, 'needs quotes: set "0.1"'),
    ("Topic", {**OF_NONE, "allowShorterRetention": {"retention.ms": 0.5}}, "allowShorterRetention: the value of"),
    ("MessagingCluster", {**POOLS, "config": {"auto.create.topics.enable": False}}, 'needs quotes: set "false"'),
    ("ConsumerGroup", starting("2026-11-01 08:30"), "set 2026-11-01T08:30:00Z for UTC"),
]
RIGHT = [
    ("Topic", {**OF_NONE, "config": {"preallocate": "true", "retention.ms": 604_800_000}}),
    ("ConsumerGroup", starting("2026-11-01T08:30:00+01:00")),
]


async def test_a_refusal_names_the_value_to_set_and_without_an_operator_the_schema_still_refuses(
    outside: World, kubeconfig: Path, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    kube, namespace = outside.kube, outside.namespace
    chart = Helm(binaries.helm(), tmp_path_factory.mktemp("helm")).render()

    def body(kind: str, spec: dict[str, Any]) -> dict[str, Any]:
        return {
            "apiVersion": API_VERSION,
            "kind": kind,
            "metadata": {"name": "a", "namespace": namespace},
            "spec": spec,
        }

    async def explains() -> bool:
        with pytest.raises(InvalidError) as refused:
            await kube.create(body(*MISTYPED[0][:2]))
        return "needs quotes" in str(refused.value)

    with running_replica(kubeconfig, namespace, tmp_path) as replica:
        await eventually(replica.ready, "the replica is ready")
        async with admission(kube, namespace, replica, chart, tmp_path) as front:
            await eventually(explains, "the API server asks the webhook")
            for kind, spec in RIGHT:
                await kube.create(body(kind, spec))
            for kind, spec, sentence in MISTYPED:
                for write in (kube.create, kube.apply):
                    with pytest.raises(InvalidError, match=re.escape(sentence)):
                        await write(body(kind, spec))
            await front.close()
            assert not await explains()
