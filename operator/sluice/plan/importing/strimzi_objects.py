"""Find Strimzi's objects in parsed documents, and read their names, namespaces, labels and annotations."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from sluice.api.body import Body

SET_BY_KUBERNETES: Final = (
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generateName",
    "generation",
    "managedFields",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
)
STRIMZI_KINDS: Final = ("KafkaTopic", "KafkaUser")
STRIMZI_GROUPS: Final = ("kafka.strimzi.io", "eventstreams.ibm.com")
"""IBM Event Streams has Strimzi's kinds in a group of its own."""
CLUSTER_LABELS: Final = ("strimzi.io/cluster", "eventstreams.ibm.com/cluster")
_MEANINGLESS_DOMAINS: Final = ("strimzi.io", "eventstreams.ibm.com", "kubectl.kubernetes.io")
_OWNER_DOMAINS: Final = (
    "meta.helm.sh",
    "config.kubernetes.io",
    "config.k8s.io",
    "kapp.k14s.io",
    "objectset.rio.cattle.io",
)
_OWNER_MARKS: Final = frozenset(
    {
        "app.kubernetes.io/instance",
        "app.kubernetes.io/managed-by",
        "applyset.kubernetes.io/part-of",
        "argocd.argoproj.io/installation-id",
        "argocd.argoproj.io/instance",
        "argocd.argoproj.io/tracking-id",
        "helm.sh/chart",
        "helm.toolkit.fluxcd.io/name",
        "helm.toolkit.fluxcd.io/namespace",
        "kustomize.toolkit.fluxcd.io/name",
        "kustomize.toolkit.fluxcd.io/namespace",
    }
)


def list_namespaces(bodies: Iterable[Body]) -> list[str]:
    """The namespaces that objects name."""
    return sorted({str(name) for body in bodies if (name := get_part(body, "metadata").get("namespace"))})


def name_object(body: Body) -> str:
    """An object's kind and name, for the report."""
    return f"{body.get('kind') or 'object'} {get_part(body, 'metadata').get('name') or 'without a name'}"


def get_part(body: Body, name: str) -> Body:
    """The value of a field if it is a mapping; otherwise empty."""
    part = body.get(name)
    return part if isinstance(part, Mapping) else {}


def is_strimzi_mark(mark: str) -> bool:
    """Whether a label or annotation has a meaning only for Strimzi or kubectl."""
    return _is_in(mark, _MEANINGLESS_DOMAINS)


def is_owner_mark(mark: str) -> bool:
    """Whether Helm, Argo CD or the like track their objects by this label or annotation, and would prune a copy."""
    return mark in _OWNER_MARKS or _is_in(mark, _OWNER_DOMAINS)


def _is_in(mark: str, domains: Iterable[str]) -> bool:
    return "/" in mark and any(f".{mark.partition('/')[0]}".endswith(f".{domain}") for domain in domains)


def find_cluster_label(body: Body) -> str | None:
    """The name of the Kafka that an object's label assigns it to."""
    labels = get_part(get_part(body, "metadata"), "labels")
    return next((str(labels[label]) for label in CLUSTER_LABELS if labels.get(label)), None)


def list_objects(documents: Iterable[Any]) -> Iterator[Body]:
    """The objects in parsed documents, including those in lists."""
    for document in documents:
        if isinstance(document, list):
            yield from list_objects(document)
        elif not isinstance(document, Mapping):
            continue
        elif isinstance(items := document.get("items"), list) and str(document.get("kind", "List")).endswith("List"):
            yield from list_objects(items)
        else:
            yield document
