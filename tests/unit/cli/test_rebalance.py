"""What ``kubectl sluice rebalance`` asks for follows from the cluster alone."""

from typing import Any

import pytest

from sluice.api.base import API_VERSION
from sluice.api.objects import Cluster, parse
from sluice.cli.cluster_rebalance import explain_needless_rebalance, is_requested_by_manifest


def cluster(spec: dict[str, Any], transfer: str | None = None) -> Cluster:
    meta = {"name": "demo", "namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
    node = {"id": 0, "name": "demo-nodes-0", "pool": "nodes", "ready": True, "current": True, "transfer": transfer}
    body = {"apiVersion": API_VERSION, "kind": "MessagingCluster", "metadata": meta, "spec": spec}
    found: Cluster = parse({**body, "status": {"nodes": [node]}})
    return found


OWN = {"nodePools": [{"name": "nodes", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}]}


@pytest.mark.parametrize(
    ("spec", "transfer", "why"),
    [
        ({"external": {"bootstrapServers": ["kafka:9092"]}}, None, "is external"),
        (OWN, "Balancing", "already"),
        (OWN, None, None),
        (OWN, "Filling", None),
    ],
)
def test_what_would_come_to_nothing_is_refused_with_the_reason(
    spec: dict[str, Any], transfer: str | None, why: str | None
) -> None:
    found = explain_needless_rebalance(cluster(spec, transfer))
    assert (found is None) if why is None else (why in (found or ""))


def test_an_annotation_that_a_gitops_tool_would_put_back_is_recognized() -> None:
    def owned_by(manager: str, operation: str) -> dict[str, Any]:
        fields: dict[str, Any] = {"f:metadata": {"f:annotations": {"f:sluice.dev/rebalance": {}}}}
        return {"metadata": {"managedFields": [{"manager": manager, "operation": operation, "fieldsV1": fields}]}}

    def last_applied(annotations: str) -> dict[str, Any]:
        manifest = f'{{"metadata":{{"annotations":{annotations}}}}}'
        return {"metadata": {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": manifest}}}

    assert is_requested_by_manifest(owned_by("kustomize-controller", "Apply"))
    assert is_requested_by_manifest(owned_by("helm", "Update"))
    assert is_requested_by_manifest(last_applied('{"sluice.dev/rebalance":"1"}'))
    assert not is_requested_by_manifest(owned_by("kubectl-annotate", "Update"))
    assert not is_requested_by_manifest(last_applied("{}"))
