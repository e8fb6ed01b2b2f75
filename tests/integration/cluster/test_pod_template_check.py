"""Admission validates a pod template by a dry run on the API server, and reports errors for the cluster's fields."""

from typing import Any

import pytest

from harness.integration.world import World
from sluice.engine.cluster.pod_templates import list_template_trials, run_template_trials
from sluice.kube.client import Kube
from tests.integration.crds.objects import GOOD, replace_at_path
from tests.support.pod_templates import FULL


def cluster(template: Any) -> dict[str, Any]:
    return {
        "kind": "MessagingCluster",
        "metadata": {"name": "demo", "namespace": "default"},
        "spec": {**GOOD["MessagingCluster"], "template": template},
    }


async def list_refusals(kube: Kube, body: Any, old: Any) -> list[str]:
    return await run_template_trials(kube, list_template_trials(body, old))


async def test_pod_templates_are_validated_by_a_dry_run_on_the_api_server(world: World) -> None:
    kube = world.kube
    good = cluster(FULL)
    cases: list[tuple[str, Any, str]] = [
        (
            "env.1.valueFrom",
            {"secretKeyRef": {"nam": "x", "key": "k"}},
            "env[1].valueFrom.secretKeyRef.nam: Kubernetes has",
        ),
        ("env.1.valueFrom", {"secretKeyRef": {"name": "x"}}, "env[1].valueFrom.secretKeyRef.key: "),
        ("volumes.0.configMap", {"nme": "x"}, "volumes[0].configMap.nme: Kubernetes has no such field"),
        ("volumes.2.emptyDir", {"sizeLimit": "-1"}, "volumes[2].emptyDir.sizeLimit: "),
        ("sidecars.0.livenessProbe", {"httpGet": {"path": "/"}}, "sidecars[0].livenessProbe.httpGet.port: "),
        ("initContainers.0.imagePullPolicy", "Often", "initContainers[0].imagePullPolicy: "),
        ("securityContext.seccompProfile", {"type": "None"}, "securityContext.seccompProfile.type: "),
        ("containerSecurityContext.procMount", "All", "containerSecurityContext.procMount: "),
    ]
    assert await list_refusals(kube, good, None) == []
    for path, value, words in cases:
        found = await list_refusals(kube, cluster(replace_at_path(FULL, path, value)), good)
        assert any(one.startswith(f"spec.template.{words}") for one in found), (path, found)
    in_pool = replace_at_path(
        good, "spec.nodePools.0.template", replace_at_path(FULL, "sidecars.0.imagePullPolicy", "Often")
    )
    [sentence] = await list_refusals(kube, in_pool, good)
    assert sentence.startswith("spec.nodePools[0].template.sidecars[0].imagePullPolicy: ")
    broken = cluster(replace_at_path(FULL, "sidecars.0.imagePullPolicy", "Often"))
    assert await list_refusals(kube, broken, broken) == [], "who changes something else isn't held up"
    assert await kube.list("apps/v1", "StatefulSet", "default") == []


@pytest.mark.parametrize(
    "spec", [{"external": {"bootstrapServers": ["a:1"]}}, GOOD["MessagingCluster"], {"nodePools": 1}]
)
def test_a_cluster_without_a_pod_template_needs_no_dry_run(spec: Any) -> None:
    assert list_template_trials({"metadata": {"name": "demo", "namespace": "ns"}, "spec": spec}, None) == []
