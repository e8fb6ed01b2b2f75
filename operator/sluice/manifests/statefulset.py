"""StatefulSet of one Kafka node. Its pod template is all that a restart applies; a hash over it is the revision."""

import copy
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.containers import OWN_CONTAINER, OWN_PREFIX, OWN_VOLUMES
from sluice.api.node_pool import HEAP_UNITS
from sluice.api.pods import PodTemplate
from sluice.manifests import labels, names
from sluice.manifests.first_start import set_machine_spread
from sluice.manifests.metadata import metadata
from sluice.manifests.node import Node
from sluice.manifests.pods import (
    apply_security_contexts,
    container_of,
    env_variables,
    extend_pod,
    pod_spec,
    pod_template_fields,
)
from sluice.manifests.tokens import mount_keys

USER_ID: Final = 1001
"""User and group of the broker image."""
GRACE_SECONDS: Final = 45
"""A node's termination grace period: enough to hand over leaderships and to close logs.

An unclosed log is recovered at the start, without loss. A longer period would delay the deletion of a namespace:
Kubernetes checks it again only after half of its pods' longest grace period.
"""
CONTROLLER_STAYS_SECONDS: Final = 10
"""Time that a controller keeps running after it is told to stop.

If all nodes are stopped, as when their namespace is deleted, brokers leave first. A broker that finds no controller to
hand its leaderships over to waits for five minutes (Kafka has no setting for that), is killed at the end of its grace
period, and reads its logs again when it is back. A combined node's controller outlives its broker anyway.
"""
STARTUP_SECONDS: Final = 7200
"""After a crash a broker reads its logs again before it opens its listeners; large disks take long."""
PROBE_SECONDS: Final = 2
_LISTENERS_VOLUME: Final = f"{OWN_PREFIX}listeners"
_HOST: Final = "kubernetes.io/hostname"
_DEFAULT_HEAP: Final = 512 * 2**20
_LARGEST_HEAP: Final = 6 * 2**30
_REQUESTED_BESIDE_HEAP: Final = 512 * 2**20


@dataclass(frozen=True)
class NodeFileSources:
    """Names of the ConfigMaps and Secrets that a node mounts."""

    config_map: str
    tls_secret: str
    identity_secret: str
    token_keys: str | None = None
    listeners_secret: str | None = None
    """Only of brokers that reload their keys."""


def node_stateful_set(
    node: Node,
    *,
    image: str,
    files: NodeFileSources,
    template: PodTemplate,
    client_ports: Mapping[str, int],
    memory_limit: int | None,
    owner: Mapping[str, Any],
) -> MutableBody:
    """Build the StatefulSet of one Kafka node.

    ``template`` has the user's additions to the pod, ``client_ports`` each listener's port by name, and
    ``memory_limit`` the container's limit in bytes, if any.
    """
    pod = _pod(node, image=image, files=files, template=template, client_ports=client_ports, memory_limit=memory_limit)
    revision, design = names.content_hash(pod), _design(pod)
    pod["metadata"]["annotations"][labels.REVISION_ANNOTATION] = revision
    # A nodeAffinity only selects machines, like a nodeSelector, and the constraint counts only those.
    is_placed_by_user = template.affinity is not None and set(template.affinity) != {"nodeAffinity"}
    if node.awaits_volume and not is_placed_by_user and not template.topology_spread_constraints:
        # Machines with taints that the pod doesn't tolerate mustn't count as empty ones.
        set_machine_spread(pod, _spread(node, _HOST, "DoNotSchedule") | {"nodeTaintsPolicy": "Honor"})
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": metadata(
            node.name,
            node.namespace,
            node.labels,
            owner=owner,
            annotations={labels.REVISION_ANNOTATION: revision, labels.DESIGN_ANNOTATION: design},
        ),
        "spec": {
            "replicas": 1,
            "serviceName": names.nodes_service(node.cluster),
            "selector": {"matchLabels": labels.node_selector(node.cluster, node.id)},
            # The operator decides when a node goes down: it writes the template and then deletes the pod.
            "updateStrategy": {"type": "OnDelete"},
            "podManagementPolicy": "Parallel",
            "template": pod,
        },
    }


def _design(pod: MutableBody) -> str:
    """Hash of a pod template without its certificate."""
    volumes = [volume for volume in pod["spec"]["volumes"] if volume["name"] != "tls"]
    return names.content_hash({**pod, "spec": {**pod["spec"], "volumes": volumes}})


def revision_of(body: Mapping[str, Any] | None) -> str | None:
    """The revision annotation of a node's StatefulSet or pod: the hash of its pod template."""
    revision = ((body or {}).get("metadata", {}).get("annotations") or {}).get(labels.REVISION_ANNOTATION)
    return None if revision is None else str(revision)


def ports_of(body: Mapping[str, Any]) -> list[MutableBody]:
    """Ports of Kafka in a StatefulSet or a pod."""
    return list(container_of(body, OWN_CONTAINER).get("ports") or ())


def files_of(body: Mapping[str, Any]) -> set[str]:
    """Names of the ConfigMaps and Secrets that Sluice mounts for Kafka in a StatefulSet or a pod."""
    files: set[str] = set()
    for volume in pod_spec(body).get("volumes") or ():
        if volume["name"] not in (*OWN_VOLUMES, _LISTENERS_VOLUME):
            continue
        if name := (volume.get("configMap") or {}).get("name"):
            files.add(name)
        if name := (volume.get("secret") or {}).get("secretName"):
            files.add(name)
    return files


def has_reloadable_files(body: Mapping[str, Any]) -> bool:
    """Whether a StatefulSet or a pod has files that Kafka reloads while it runs."""
    return any(volume["name"] == _LISTENERS_VOLUME for volume in pod_spec(body).get("volumes") or ())


def heap_size(node: Node, memory_limit: int | None) -> str:
    """A node's JVM heap: the pool's setting, or half of its memory up to 6 GiB. The rest is for the page cache."""
    if node.pool.jvm.heap:
        return node.pool.jvm.heap
    chosen = _DEFAULT_HEAP if memory_limit is None else min(_LARGEST_HEAP, memory_limit // 2)
    return f"{max(64, chosen // 2**20)}m"


def _pod(
    node: Node,
    *,
    image: str,
    files: NodeFileSources,
    template: PodTemplate,
    client_ports: Mapping[str, int],
    memory_limit: int | None,
) -> MutableBody:
    """Build the pod template of a Kafka node. ``template`` contains the user's additions, which are applied last."""
    container = _kafka_container(node, image, template, client_ports, memory_limit)
    spec: MutableBody = {
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": node.pool.termination_grace_period_seconds or GRACE_SECONDS,
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": USER_ID,
            "runAsGroup": USER_ID,
            "fsGroup": USER_ID,
            # Volumes of terabytes aren't walked through at each start.
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "affinity": _affinity(node, template),
        "containers": [container],
        "volumes": [
            {"name": "data", "persistentVolumeClaim": {"claimName": node.volume_claim}},
            {"name": "config", "configMap": {"name": files.config_map}},
            {"name": "tls", "secret": {"secretName": files.tls_secret, "defaultMode": 0o440}},
            {"name": "identity", "secret": {"secretName": files.identity_secret, "defaultMode": 0o440}},
            {"name": "tmp", "emptyDir": {"sizeLimit": "256Mi"}},
        ],
    }
    if files.token_keys is not None:
        mount_keys(spec, container, files.token_keys)
    if files.listeners_secret is not None:
        source = {"secretName": files.listeners_secret, "defaultMode": 0o440}
        spec["volumes"].append({"name": _LISTENERS_VOLUME, "secret": source})
        container["volumeMounts"].append(
            {"name": _LISTENERS_VOLUME, "mountPath": "/etc/kafka/listeners", "readOnly": True}
        )
    if node.spreads and node.rack is None:
        # A requirement would leave the pod pending on machines without the label, or while one zone has no room.
        spec["topologySpreadConstraints"] = [_spread(node, node.pool.rack_topology_key, "ScheduleAnyway")]
    spec |= pod_template_fields(template)
    apply_security_contexts(spec, container, template)
    extend_pod(spec, container, template)
    annotations = dict(template.annotations)
    if node.spreads:
        annotations[labels.SPREAD_ANNOTATION] = "true"
    return {"metadata": {"labels": {**template.labels, **node.labels}, "annotations": annotations}, "spec": spec}


def _kafka_container(
    node: Node, image: str, template: PodTemplate, client_ports: Mapping[str, int], memory_limit: int | None
) -> MutableBody:
    """Build the container that runs Kafka, with its ports, its probes and the mounts that every node has."""
    heap = heap_size(node, memory_limit)
    ports = {"metrics": names.METRICS_PORT}
    if node.is_controller:
        ports["controller"] = names.CONTROLLER_PORT
    if node.is_broker:
        ports["replication"] = names.REPLICATION_PORT
        ports |= {names.client_port(name): port for name, port in client_ports.items()}
    # A broker opens its listeners when it has recovered its logs and caught up with the metadata.
    check = {"tcpSocket": {"port": "replication" if node.is_broker else "controller"}}
    container: MutableBody = {
        "name": OWN_CONTAINER,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "env": [
            {"name": "NODE_ID", "value": str(node.id)},
            {"name": "PROCESS_ROLES", "value": ",".join(sorted(role.value for role in node.pool.roles))},
            {"name": "KAFKA_HEAP_OPTS", "value": f"-Xms{heap} -Xmx{heap}"},
            # Before the options of java, which may refer to them.
            *env_variables(template),
        ],
        "ports": [
            {"name": name, "containerPort": port, "protocol": "TCP"}
            for name, port in sorted(ports.items(), key=lambda item: item[1])
        ],
        "startupProbe": {
            **check,
            "periodSeconds": PROBE_SECONDS,
            "timeoutSeconds": 2,
            "failureThreshold": (node.pool.startup_timeout_seconds or STARTUP_SECONDS) // PROBE_SECONDS,
        },
        "readinessProbe": {**check, "periodSeconds": 5, "timeoutSeconds": 3, "failureThreshold": 2},
        # Only a process that no longer accepts connections at all is ended: being behind is no reason.
        "livenessProbe": {**check, "periodSeconds": 15, "timeoutSeconds": 10, "failureThreshold": 6},
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        },
        "volumeMounts": [
            {"name": "data", "mountPath": "/var/lib/kafka"},
            {"name": "config", "mountPath": "/etc/kafka/config", "readOnly": True},
            {"name": "tls", "mountPath": "/etc/kafka/tls", "readOnly": True},
            {"name": "identity", "mountPath": "/etc/kafka/identity", "readOnly": True},
            {"name": "tmp", "mountPath": "/tmp"},  # noqa: S108 - a path in the container
        ],
    }
    # If all nodes stop together, brokers need a running controller to hand over their leaderships.
    if not node.is_broker:
        container["lifecycle"] = {"preStop": {"exec": {"command": ["sleep", str(CONTROLLER_STAYS_SECONDS)]}}}
    if node.pool.jvm.options:
        container["env"].append({"name": "KAFKA_JVM_OPTS", "value": " ".join(node.pool.jvm.options)})
    if node.is_broker and node.rack is None:
        # Kubernetes 1.35 and newer copy the machine's zone label to the pod. Without the label, the value is empty.
        zone = {"apiVersion": "v1", "fieldPath": f"metadata.labels['{node.pool.rack_topology_key}']"}
        container["env"].append({"name": "SLUICE_RACK", "valueFrom": {"fieldRef": zone}})
    container["resources"] = _resources(node, heap)
    return container


def _resources(node: Node, heap: str) -> MutableBody:
    """The pool's resources, with a request for memory if they don't mention it. A limit implies a request."""
    resources = node.pool.resources.given() if node.pool.resources else {}
    requests = resources.get("requests") or {}
    if "memory" in requests or "memory" in (resources.get("limits") or {}):
        return resources
    memory = int(heap[:-1]) * HEAP_UNITS[heap[-1].lower()] + _REQUESTED_BESIDE_HEAP
    return {**resources, "requests": {**requests, "memory": f"{memory // 2**20}Mi"}}


def _spread(node: Node, topology_key: str, when_unsatisfiable: str) -> MutableBody:
    """A constraint for the zone or machine with the fewest controllers, or brokers.

    Kubernetes' own default counts only the pods of one StatefulSet, and each node has its own.
    """
    peers = labels.controllers_selector if node.is_controller else labels.brokers_selector
    return {
        "maxSkew": 1,
        "topologyKey": topology_key,
        "whenUnsatisfiable": when_unsatisfiable,
        "labelSelector": {"matchLabels": peers(node.cluster)},
    }


def _affinity(node: Node, template: PodTemplate) -> MutableBody:
    """Build a pod's affinity: the user's, or by default a preference for hosts without another node of the cluster.

    If the Kafka node has a rack, the pod is also required to run in that rack.
    """
    if template.affinity is not None:
        affinity: MutableBody = copy.deepcopy(dict(template.affinity))
    else:
        # Pairs of a topology key and the labels of the pods to keep away from.
        avoided = [(_HOST, labels.nodes_selector(node.cluster))]
        if node.spreads and node.is_controller:
            # Otherwise a machine with a controller would be as good as a machine with a broker.
            controllers = labels.controllers_selector(node.cluster)
            avoided += [(key, controllers) for key in dict.fromkeys((_HOST, node.pool.rack_topology_key))]
        preferred = [
            {"weight": 100, "podAffinityTerm": {"topologyKey": key, "labelSelector": {"matchLabels": selector}}}
            for key, selector in avoided
        ]
        affinity = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
    if node.rack is not None:
        in_rack = {"key": node.pool.rack_topology_key, "operator": "In", "values": [node.rack]}
        required = affinity.setdefault("nodeAffinity", {}).setdefault(
            "requiredDuringSchedulingIgnoredDuringExecution", {}
        )
        # Terms are alternatives: the rack goes into each.
        terms: Sequence[MutableBody] = required.get("nodeSelectorTerms") or [{}]
        required["nodeSelectorTerms"] = [
            {**term, "matchExpressions": [*(term.get("matchExpressions") or ()), in_rack]} for term in terms
        ]
    return affinity


def volume_claim(node: Node, *, cluster_id: str, format_version: str) -> MutableBody:
    """A node's PersistentVolumeClaim, which the operator creates, so that it can grow and outlive the StatefulSet.

    It has no owner, since its data may outlive the MessagingCluster. Its annotations can restore the identity Secret.
    """
    storage = node.pool.storage
    spec: MutableBody = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": storage.size}}}
    if storage.storage_class_name is not None:
        spec["storageClassName"] = storage.storage_class_name
    annotations = {labels.CLUSTER_ID_ANNOTATION: cluster_id, labels.FORMAT_VERSION_ANNOTATION: format_version}
    if node.zone:
        annotations[labels.ZONE_ANNOTATION] = node.zone
    meta = metadata(node.volume_claim, node.namespace, labels.retained_labels(node.labels), annotations=annotations)
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": spec}
