"""Facts about an operator, a cluster and their objects, as the input of a diagnosis."""

from datetime import UTC, datetime
from typing import Any

from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.plan.doctor.cluster_checks import ClusterFacts, OperatorFacts

NOW = datetime(2026, 11, 25, 12, tzinfo=UTC)
KEY = Key("MessagingCluster", "demo", "kafka")
OLD = "2026-11-25T10:00:00Z"
NEW = "2026-11-25T11:59:00Z"
Body = dict[str, Any]


def make_object(
    kind: str = "Topic", reason: str = "Ready", status: str = "False", since: str = OLD, **meta: Any
) -> Body:
    ready = {"type": "Ready", "status": status, "reason": reason, "message": "so it is", "lastTransitionTime": since}
    return {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {"name": "kafka", "namespace": "demo", "creationTimestamp": OLD, **meta},
        "status": {"conditions": [ready]},
    }


def pod(name: str = "kafka-nodes-0-0", ready: str = "False", since: str = OLD, **status: Any) -> Body:
    conditions = [{"type": "Ready", "status": ready, "lastTransitionTime": since}]
    return {
        "metadata": {"name": name, "namespace": "demo", "creationTimestamp": OLD},
        "spec": {"nodeName": "machine"},
        "status": {"phase": "Running", "conditions": conditions, **status},
    }


def operator(**changes: Any) -> OperatorFacts:
    meta = {"name": "sluice", "namespace": "sluice-system"}
    deployment = {"kind": "Deployment", "metadata": meta, "spec": {"replicas": 1}, "status": {"readyReplicas": 1}}
    lease = {"spec": {"holderIdentity": "sluice-1", "renewTime": "2026-11-25T11:59:58.1Z", "leaseDurationSeconds": 15}}
    hook = [{"clientConfig": {"caBundle": "x"}}]
    hooks = [
        {"kind": kind, "webhooks": hook} for kind in ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
    ]
    usual: dict[str, Any] = {
        "deployment": deployment,
        "lease_name": "sluice-operator",
        "lease": lease,
        "configuration": "sluice",
        "webhooks": hooks,
    }
    return OperatorFacts(**usual | changes)


def make_cluster_facts(**changes: Any) -> ClusterFacts:
    usual: dict[str, Any] = {
        "key": KEY,
        "cluster": make_object("MessagingCluster", status="True"),
        "pods": [pod(ready="True")],
        "operators": [operator()],
    }
    return ClusterFacts(**usual | changes)
