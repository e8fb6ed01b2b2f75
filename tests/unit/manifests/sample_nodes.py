"""Sample nodes and listeners, and the StatefulSets that Sluice builds for them."""

from sluice.api.body import MutableBody
from sluice.api.cluster import Jvm, NodePool, PodTemplate, Role, Storage
from sluice.api.listener import Listener, ListenerType
from sluice.api.user import AuthenticationType
from sluice.manifests import statefulset
from sluice.manifests.node import Node
from sluice.manifests.statefulset import NodeFileSources

OWNER = {"apiVersion": "sluice.dev/v1alpha1", "kind": "MessagingCluster", "name": "demo", "uid": "u-1"}
LISTENERS = [
    Listener(name="tls", port=9093),
    Listener(name="scram", port=9094, authentication=AuthenticationType.SCRAM_SHA_512),
    Listener(
        name="outside",
        port=9095,
        type=ListenerType.NODE_PORT,
        advertised_host="host.example",
        node_ports={"bootstrap": 31000, "0": 31001},
        annotations={"example.com/zone": "public"},
    ),
]
COMBINED = Node(
    cluster="demo",
    namespace="here",
    pool=NodePool(
        name="nodes",
        roles=[Role.CONTROLLER, Role.BROKER],
        replicas=3,
        storage=Storage(size="10Gi", storage_class_name="fast"),
        rack="zone-a",
        resources={"requests": {"cpu": "500m", "memory": "2Gi"}, "limits": {"memory": "2Gi"}},
        jvm=Jvm(options=["-XX:+AlwaysPreTouch"]),
    ),
    id=0,
)
CONTROLLER = Node(
    cluster="demo",
    namespace="here",
    pool=NodePool(
        name="c",
        roles=[Role.CONTROLLER],
        replicas=3,
        storage=Storage(size="1Gi"),
        jvm=Jvm(heap="400m"),
        termination_grace_period_seconds=600,
    ),
    id=100,
)


def stateful_set(node: Node, template: PodTemplate) -> MutableBody:
    return statefulset.node_stateful_set(
        node,
        image="localhost/sluice/broker:1-kafka-4.4.0",
        files=NodeFileSources(f"{node.name}-config-0", f"{node.name}-tls-0", "demo-identity"),
        template=template,
        client_ports={listener.name: listener.port for listener in LISTENERS},
        memory_limit=2 * 2**30 if node is COMBINED else None,
        owner=OWNER,
    )
