"""The names, labels and owner references of the objects that Strimzi creates, and the state of Strimzi's own kinds."""

import base64
import json
from collections.abc import Mapping, Sequence
from typing import Final

from harness.scenarios.kubectl import Body, Kubectl
from harness.strimzi.pods import render_pod_spec

CLUSTER: Final = "my-cluster"
GROUP: Final = "kafka.strimzi.io"
ENTITY_OPERATOR: Final = f"{CLUSTER}-entity-operator"
OF_CLUSTER: Final = {"strimzi.io/cluster": CLUSTER}
PAUSE: Final = "strimzi.io/pause-reconciliation"
_NODE_SELECTOR: Final = OF_CLUSTER | {"strimzi.io/kind": "Kafka", "strimzi.io/name": f"{CLUSTER}-kafka"}


def get_annotation(body: Body, name: str) -> str | None:
    """The value of an object's annotation."""
    value: str | None = body["metadata"].get("annotations", {}).get(name)
    return value


def is_paused(body: Body) -> bool:
    """Whether the operator of this object's kind leaves the object alone. A pause doesn't extend to other objects."""
    return get_annotation(body, PAUSE) == "true"


def report_condition(space: Kubectl, body: Body, type_: str) -> None:
    """Make this the only condition of one of Strimzi's objects."""
    status = {"conditions": [{"type": type_, "status": "True"}]}
    if body.get("status") != status:
        patch_object(space, body, {"status": status})


def patch_object(space: Kubectl, body: Body, patch: Body) -> None:
    """Merge fields into an object."""
    space.run("patch", body["kind"], body["metadata"]["name"], "--type=merge", "-p", json.dumps(patch))


def render_metadata(name: str, owner: Body) -> Body:
    """The labels and the owner reference of an object that belongs to a Kafka object or a KafkaUser."""
    owner_name = owner["metadata"]["name"]
    is_of_user = owner["kind"] == "KafkaUser"
    labels = OF_CLUSTER | {
        "strimzi.io/kind": owner["kind"],
        "app.kubernetes.io/name": "strimzi-user-operator" if is_of_user else "kafka",
        "app.kubernetes.io/instance": owner_name,
        "app.kubernetes.io/part-of": f"strimzi-{owner_name}",
        "app.kubernetes.io/managed-by": "strimzi-user-operator" if is_of_user else "strimzi-cluster-operator",
    }
    if not is_of_user:
        labels |= _NODE_SELECTOR
    reference = {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": owner_name,
        "uid": owner["metadata"]["uid"],
        "controller": False,
        "blockOwnerDeletion": True,
    }
    return {"name": name, "labels": labels, "ownerReferences": [reference]}


def render_secret(name: str, owner: Body, contents: Mapping[str, str | bytes]) -> Body:
    """A Secret that belongs to a Kafka object or a KafkaUser."""
    data = {}
    for key, value in contents.items():
        data[key] = base64.b64encode(value.encode() if isinstance(value, str) else value).decode()
    return {"apiVersion": "v1", "kind": "Secret", "metadata": render_metadata(name, owner), "data": data}


def name_port(number: int) -> str:
    """The name of a port of the node's container. Strimzi's Services refer to their target ports by name."""
    return f"tcp-{number}"


def render_service(name: str, kafka: Body, numbers: Sequence[int], **fields: object) -> Body:
    """A Service that leads to the node."""
    ports = [{"name": name_port(number), "port": number, "targetPort": name_port(number)} for number in numbers]
    spec = {"selector": _NODE_SELECTOR, "ports": ports, **fields}
    return {"apiVersion": "v1", "kind": "Service", "metadata": render_metadata(name, kafka), "spec": spec}


def render_entity_operator(kafka: Body) -> Body:
    """The Entity Operator's Deployment. Its pod is idle, and the stand-in does the work for as long as it exists."""
    metadata = render_metadata(ENTITY_OPERATOR, kafka)
    metadata["labels"]["strimzi.io/name"] = ENTITY_OPERATOR
    selector = _NODE_SELECTOR | {"strimzi.io/name": ENTITY_OPERATOR}
    template = {"metadata": {"labels": selector}, "spec": render_pod_spec("exec sleep 86400", {})}
    spec = {"replicas": 1, "selector": {"matchLabels": selector}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
