"""The ConfigMaps with a node's ``server.properties``. Only their thread counts change, and that restarts no node."""

from sluice.api.body import MutableBody, labels_of
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import labels, node_files
from sluice.manifests.node import Node
from sluice.manifests.node_files import CONFIG_PART, PROPERTIES
from sluice.manifests.statefulset import files_of
from sluice.plan.cluster.config.broker_config import read_broker_count
from sluice.plan.cluster.config.thread_counts import with_thread_counts


def build_properties(objects: ClusterObjects, node: Node, properties: str) -> MutableBody:
    """The ConfigMap with the configuration that the spec asks for."""
    owner = objects.cluster.owner_reference()
    return node_files.config_map(node, properties, owner, named_after=with_thread_counts(properties, {}))


async def ensure_properties(objects: ClusterObjects, node: Node, wanted: MutableBody) -> None:
    """Apply a ConfigMap of `build_properties`.

    The node's other ConfigMaps get the same thread counts, since it starts with one of them until it is upgraded, and
    after a rollback.
    """
    present = objects.get("ConfigMap", wanted["metadata"]["name"])
    if present is None or not present.get("immutable"):
        await objects.ensure(wanted)
    elif present.get("data") == wanted["data"]:
        objects.refuse_foreign(present)
    else:  # releases up to 0.3.0 created it as immutable
        await objects.delete(present)
        await objects.ensure(wanted)
    for other in objects.all("ConfigMap"):
        # An immutable one can't be replaced safely: its content would be lost if the operator died in between.
        if _is_config_of(other, node) and not other.get("immutable"):
            text = other["data"][PROPERTIES]
            updated = with_thread_counts(text, objects.cluster.spec.config)
            if updated != text:
                await objects.patch(other, {"data": {PROPERTIES: updated}})


def count_configured_brokers(objects: ClusterObjects) -> int:
    """The number of brokers that the nodes' present defaults are for; 0 if unknown. While nodes differ, the lowest."""
    counts = []
    for stateful_set in objects.all("StatefulSet"):
        for name in files_of(stateful_set):
            config_map = objects.get("ConfigMap", name)
            if config_map is not None:
                properties = (config_map.get("data") or {}).get(PROPERTIES, "")
                counts.append(read_broker_count(properties, objects.cluster.spec.config))
    return min(filter(None, counts), default=0)


def list_broker_properties(objects: ClusterObjects) -> list[str]:
    """The ``server.properties`` with which brokers run, or are about to start."""
    nodes = [*objects.all("StatefulSet"), *objects.all("Pod")]
    brokers = [body for body in nodes if labels_of(body).get(labels.BROKER) == "true"]
    config_maps = [objects.get("ConfigMap", name) for name in {name for body in brokers for name in files_of(body)}]
    return [(body.get("data") or {}).get(PROPERTIES, "") for body in config_maps if body is not None]


def _is_config_of(config_map: MutableBody, node: Node) -> bool:
    marks = labels_of(config_map)
    is_own = marks.get(labels.PART) == CONFIG_PART and marks.get(labels.NODE_ID) == str(node.id)
    return is_own and PROPERTIES in (config_map.get("data") or {})
