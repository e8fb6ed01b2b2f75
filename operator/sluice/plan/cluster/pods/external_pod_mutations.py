"""Changes that policies, LimitRanges and autoscalers make to the pods of nodes."""

import re
from collections.abc import Iterable
from typing import Final

from sluice.api.body import Body, labels_of
from sluice.api.containers import OWN_CONTAINER
from sluice.manifests import labels
from sluice.manifests.pods import container_of, pod_spec
from sluice.plan.cluster.spec_conflicts import heap_fits
from sluice.plan.text import join_some

_HEAP: Final = re.compile(r"-Xmx([0-9]+[kmgKMG])")


def is_same_image(asked: str, found: str) -> bool:
    """Whether ``found`` is the image that was asked for, perhaps from a mirror, or pinned to a digest by a policy."""
    (name, _, digest), (other_name, _, other_digest) = (
        image.rpartition("/")[2].partition("@") for image in (asked, found)
    )
    if digest:
        return digest == other_digest
    return name == other_name or (bool(other_digest) and name.partition(":")[0] == other_name)


def with_rewritten_images(desired: Body, actual: Body, manager: str) -> Body:
    """The ``desired`` StatefulSet with its images as admission policies rewrote them, to compare with ``actual``.

    Only images that ``manager`` still owns are taken over: admission keeps a field's manager, while a manual edit
    replaces it. A change of the desired image shows in the revision.
    """
    owned: Body = {}
    for entry in actual["metadata"].get("managedFields") or ():
        if (entry.get("manager"), entry.get("operation")) == (manager, "Apply") and not entry.get("subresource"):
            owned = (entry.get("fieldsV1") or {}).get("f:spec", {}).get("f:template", {}).get("f:spec", {})
    spec = dict(pod_spec(desired))
    for part in spec.keys() & {"containers", "initContainers"}:
        images = {
            container["name"]: {"image": container.get("image")}
            for container in pod_spec(actual).get(part) or ()
            if "f:image" in owned.get(f"f:{part}", {}).get(f'k:{{"name":"{container["name"]}"}}', {})
        }
        spec[part] = [container | images.get(container["name"], {}) for container in spec[part]]
    return {**desired, "spec": {**desired["spec"], "template": {**desired["spec"]["template"], "spec": spec}}}


def warn_of_small_limits(pods: Iterable[Body], stateful_sets: Iterable[Body]) -> list[str]:
    """Warnings on pods whose heap doesn't fit a memory limit that a LimitRange, policy or autoscaler has set."""
    asked = {_node_of(body): _limit_of(body) for body in stateful_sets}
    names: dict[tuple[str, str], list[str]] = {}
    for pod in pods:
        variables = {env["name"]: env.get("value", "") for env in container_of(pod, OWN_CONTAINER).get("env") or ()}
        heap, limit = _HEAP.search(variables.get("KAFKA_HEAP_OPTS", "")), _limit_of(pod)
        if heap and limit and limit != asked.get(_node_of(pod)) and not heap_fits(heap[1], limit):
            names.setdefault((limit, heap[1]), []).append(pod["metadata"]["name"])
    return [
        f"a LimitRange, policy or autoscaler has set a memory limit of {limit} for {join_some(found)}, which is too "
        f"low for a heap of {heap}. Kubernetes will kill Kafka when the heap fills up. Set resources.limits.memory in "
        "the node pool, or set jvm.heap to half of that limit"
        for (limit, heap), found in names.items()
    ]


def _node_of(body: Body) -> str | None:
    node: str | None = labels_of(body).get(labels.NODE_ID)
    return node


def _limit_of(body: Body) -> str:
    return str(((container_of(body, OWN_CONTAINER).get("resources") or {}).get("limits") or {}).get("memory", ""))
