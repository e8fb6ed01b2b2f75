"""Labels and annotations of everything that Sluice makes; the only place that builds them."""

from collections.abc import Collection, Mapping
from typing import Final

from sluice.api.base import GROUP
from sluice.api.choices import Role

NAME: Final = "app.kubernetes.io/name"
INSTANCE: Final = "app.kubernetes.io/instance"
MANAGED_BY: Final = "app.kubernetes.io/managed-by"
CLUSTER: Final = f"{GROUP}/cluster"
POOL: Final = f"{GROUP}/pool"
NODE_ID: Final = f"{GROUP}/node-id"
BROKER: Final = f"{GROUP}/broker"
CONTROLLER: Final = f"{GROUP}/controller"
LISTENER: Final = f"{GROUP}/listener"
REPLAY_JOB: Final = f"{GROUP}/replayjob"
PART: Final = f"{GROUP}/part"
"""Label for the content of a node's ConfigMap or Secret: ``config``, ``tls`` or ``listeners`` (deleted when nothing
refers to them), or ``placements``. On a Service of ``spec.bootstrapServices``: ``bootstrap``.
"""

REVISION_ANNOTATION: Final = f"{GROUP}/revision"
"""On StatefulSets and their pods: hash of everything that a node is made of. A pod with another one isn't current."""
DESIGN_ANNOTATION: Final = f"{GROUP}/design"
"""On StatefulSets: the revision without the node's certificate. A change of it is an upgrade, with a canary."""
PREVIOUS_ANNOTATION: Final = f"{GROUP}/previous"
"""On StatefulSets, during an upgrade: the previous pod template, and the time of the change."""
RESTARTING_ANNOTATION: Final = f"{GROUP}/restarting"
"""On StatefulSets: Sluice has restarted the node while it worked, and it hasn't been ready since."""
ORIGIN_ANNOTATION: Final = f"{GROUP}/origin"
"""On StatefulSets: hashes of the user's spec, and of the release of Sluice that built the node from it."""
CLUSTER_ID_ANNOTATION: Final = f"{GROUP}/cluster-id"
"""On volumes: the Kafka cluster whose data is on them. On a further bootstrap Service: the one that it is for."""
RETIRED_ANNOTATION: Final = f"{GROUP}/retired"
"""On volumes: the time at which their broker was removed, which made their data obsolete."""
DISK_CHECKED_ANNOTATION: Final = f"{GROUP}/disk-checked"
"""On the StatefulSet of a removed node: its volume was known to have no stray folders when Sluice stopped the node."""
FORMAT_VERSION_ANNOTATION: Final = f"{GROUP}/format-version"
"""On volumes: the Kafka version that their cluster was formatted with."""
ZONE_ANNOTATION: Final = f"{GROUP}/zone"
"""On volumes of pools with ``zones``: the zone of their node."""
GROW_TO_ANNOTATION: Final = f"{GROUP}/grow-to"
"""On volumes: their pool's ``storage.growTo``, which still applies after the pool has left the spec."""
GROWN_TO_ANNOTATION: Final = f"{GROUP}/grown-to"
"""On volumes: the latest size that Sluice has requested because of ``storage.growTo``. On StatefulSets: the size of
their grown volume, for a replacement of that volume."""
GROWN_AT_ANNOTATION: Final = f"{GROUP}/grown-at"
"""On volumes: the time of the latest automatic expansion."""
SPEC_KEYS_ANNOTATION: Final = f"{GROUP}/spec-keys"
"""On volumes: the keys of the labels and annotations that come from the pool's spec, as JSON."""
SPREAD_ANNOTATION: Final = f"{GROUP}/spread"
"""On pods: the node was created with the default spread over zones and machines, and keeps it."""
FIRST_START_ANNOTATION: Final = f"{GROUP}/first-start"
"""On pods: the node had no volume yet, so the pod has the constraint of `sluice.manifests.first_start`."""
ROTATIONS_ANNOTATION: Final = f"{GROUP}/rotations"
"""On the Secret of a CA: its latest replacements. On a broker's: the number of the last requested renewal."""
UNLOADED_ANNOTATION: Final = f"{GROUP}/unloaded-since"
"""On a broker's Secret: since when it has had files that the broker hasn't shown in a handshake."""
FILES_CHANGED_ANNOTATION: Final = f"{GROUP}/files-changed"
"""On a broker's pod: a new value makes the kubelet update its mounted Secrets at once."""
ROUTED_ANNOTATION: Final = f"{GROUP}/tls-route"
"""On Services: there is, or was, a TLSRoute of the same name, which has to be deleted before the Service."""


def owner_label(kind: str) -> str:
    """The label that names an object's owner of this kind, such as `REPLAY_JOB`."""
    return f"{GROUP}/{kind.lower()}"


def cluster_labels(cluster: str) -> dict[str, str]:
    """Labels of anything that belongs to a MessagingCluster."""
    return {NAME: "kafka", INSTANCE: cluster, MANAGED_BY: "sluice", CLUSTER: cluster}


def node_labels(cluster: str, pool: str, node_id: int, roles: Collection[Role]) -> dict[str, str]:
    """Labels of a Kafka node: of its StatefulSet, pod and volume."""
    labels = {**cluster_labels(cluster), POOL: pool, NODE_ID: str(node_id)}
    if Role.BROKER in roles:
        labels[BROKER] = "true"
    if Role.CONTROLLER in roles:
        labels[CONTROLLER] = "true"
    return labels


def retained_labels(marks: Mapping[str, str]) -> dict[str, str]:
    """These labels without ``app.kubernetes.io/instance``, for an object that may outlive its cluster.

    An Argo CD that tracks by label counts an ownerless object with that label as part of the Application of that name.
    It isn't in Git, so Argo CD would prune it, or delete it with the Application.
    """
    return {key: value for key, value in marks.items() if key != INSTANCE}


def nodes_selector(cluster: str) -> dict[str, str]:
    """Selector of the pods of all nodes of a cluster."""
    return {NAME: "kafka", CLUSTER: cluster}


def brokers_selector(cluster: str) -> dict[str, str]:
    """Selector of the pods of a cluster's brokers."""
    return {**nodes_selector(cluster), BROKER: "true"}


def controllers_selector(cluster: str) -> dict[str, str]:
    """Selector of the pods of a cluster's controllers."""
    return {**nodes_selector(cluster), CONTROLLER: "true"}


def node_selector(cluster: str, node_id: int) -> dict[str, str]:
    """Selector of one node's pod."""
    return {**nodes_selector(cluster), NODE_ID: str(node_id)}


def operator_selector() -> dict[str, str]:
    """Selector of the operator's own pods."""
    return {NAME: "sluice"}
