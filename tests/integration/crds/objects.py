"""Valid objects and modified copies of them, which a client sends with strict field validation."""

import copy
import json
from collections.abc import Mapping
from typing import Any

from kubernetes import client

from sluice.api.base import API_VERSION, GROUP, VERSION
from sluice.api.objects import KINDS

Spec = dict[str, Any]

POOL: Spec = {
    "name": "kafka",
    "roles": ["controller", "broker"],
    "replicas": 3,
    "storage": {"size": "10Gi"},
}
REF: Spec = {"name": "demo"}
NODE_PORT: Spec = {"name": "a", "port": 9093, "type": "NodePort", "advertisedHost": "192.0.2.1"}
EXTERNAL: Spec = {"external": {"bootstrapServers": ["kafka.example.com:9092"]}}
QUERY: Spec = {"name": "errors", "query": 'max(errors{pod=~"{{ pod }}|{{others}}"})', "max": 0.5}
ASKED: Spec = {"address": "http://prometheus.monitoring:9090", "queries": [QUERY]}
GOOD: dict[str, Spec] = {
    "MessagingCluster": {
        "nodePools": [POOL],
        "config": {"log.retention.ms": "-1"},
        "upgrade": {"analysis": {"prometheus": ASKED}},
    },
    "Topic": {"clusterRef": REF, "partitions": 6, "config": {"min.insync.replicas": "2"}},
    "DeletedTopic": {
        "clusterRef": REF,
        "topicName": "orders",
        "topicId": "t2Zq0bXKQeKx3m1c9yVf4w",
        "deletedAt": "2026-12-01T00:00:00Z",
        "window": "30d",
        "former": {"namespace": "shop", "name": "orders", "spec": {"clusterRef": REF}},
    },
    "ConsumerGroup": {"clusterRef": REF, "topics": ["orders"]},
    "ReplayJob": {
        "clusterRef": REF,
        "source": {
            "topic": "orders",
            "range": {"from": {"time": "2013-01-01T00:00:00Z"}, "to": {"time": "2013-02-01T00:00:00Z"}},
        },
        "target": {"topic": "orders-again"},
    },
    "User": {"clusterRef": REF, "acls": [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]},
    "Archive": {
        "clusterRef": REF,
        "topics": {"all": True},
        "storage": {"url": "s3://acme-kafka/main", "secretName": "bucket"},
        "encryption": {"secretName": "archive-root"},
        "keep": "400d",
    },
    "Erasure": {"clusterRef": REF, "topic": "customers", "secretName": "request-4711"},
    "RetentionHold": {"clusterRef": REF, "topics": ["orders"], "reason": "case 4711", "until": "2027-12-31"},
}


class RefusedError(Exception):
    """The API server refused a request; its text is the message."""


class Api:
    """Requests as a strict client (kubectl, a GitOps controller) sends them."""

    def __init__(self, api_client: client.ApiClient, namespace: str) -> None:
        self.namespace = namespace
        self._objects = client.CustomObjectsApi(api_client)

    def create(self, kind: str, name: str, spec: Any, *, dry_run: bool = True) -> dict[str, Any]:
        """Create an object; by default the API server only says what it would do."""
        body = {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}
        return self._call(
            self._objects.create_namespaced_custom_object,
            kind,
            body=body,
            field_validation="Strict",
            **({"dry_run": "All"} if dry_run else {}),
        )

    def update(self, body: Mapping[str, Any], spec: Mapping[str, Any], *, dry_run: bool = True) -> dict[str, Any]:
        """Replace the spec of an object that is there."""
        return self._call(
            self._objects.replace_namespaced_custom_object,
            body["kind"],
            name=body["metadata"]["name"],
            body={**body, "spec": spec},
            field_validation="Strict",
            **({"dry_run": "All"} if dry_run else {}),
        )

    def status(self, body: Mapping[str, Any], status: Mapping[str, Any]) -> dict[str, Any]:
        """Write an object's status."""
        return self._call(
            self._objects.replace_namespaced_custom_object_status,
            body["kind"],
            name=body["metadata"]["name"],
            body={**body, "status": status},
        )

    def delete(self, body: Mapping[str, Any]) -> None:
        """Delete an object."""
        self._call(self._objects.delete_namespaced_custom_object, body["kind"], name=body["metadata"]["name"])

    def _call(self, method: Any, kind: str, **arguments: Any) -> dict[str, Any]:
        try:
            answer: dict[str, Any] = method(GROUP, VERSION, self.namespace, KINDS[kind].plural, **arguments)
        except client.ApiException as error:
            raise RefusedError(json.loads(error.body)["message"]) from error
        return answer


def install(api_client: client.ApiClient, definition: Mapping[str, Any]) -> None:
    """Install a CRD, or bring it to what it is now; it holds a moment later."""
    client.ApiextensionsV1Api(api_client).patch_custom_resource_definition(
        definition["metadata"]["name"],
        definition,
        field_manager="test",
        force=True,
        _content_type="application/apply-patch+yaml",
    )


def replace_at_path(spec: Any, path: str, value: Any) -> Any:
    """A copy of ``spec`` with the value at a dotted path replaced; None removes it."""
    copied = copy.deepcopy(spec)
    *parents, last = [int(part) if part.isdigit() else part for part in path.replace("\\.", "\0").split(".")]
    node = copied
    for part in parents:
        node = node.setdefault(part, {}) if isinstance(node, dict) else node[part]
    if isinstance(last, str):
        last = last.replace("\0", ".")
    if value is None:
        del node[last]
    else:
        node[last] = value
    return copied
