"""A namespace with every kind of object, for the scenario and the benchmark that delete it."""

from typing import Final

from harness.local_kubernetes.marks import RETAINS_VOLUMES
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl
from harness.waiting import wait_until

POOLS: Final = {
    # Nodes that go side by side, though a broker that shuts down wants to tell a controller.
    "alive": [objects.pool("controllers", "controller"), objects.pool("brokers", "broker")],
    "dead": [objects.pool("nodes", "controller", "broker")],
}
"""By the state in which Kafka is when its namespace is deleted."""
_OWN: Final = {"name": "doomed"}


def fill_namespace(environment: Environment, space: Kubectl, state: str) -> None:
    """Create a cluster with topics, a user, a group and a replay that has begun; its Kafka is then in ``state``."""
    space.apply(
        [
            objects.cluster("doomed", host=environment.node_address, nodePools=POOLS[state]),
            objects.topic("here", _OWN),
            objects.topic("there", _OWN, deletionPolicy="Delete"),
            objects.user("someone", _OWN),
            objects.group("readers", _OWN, ["here"]),
        ]
    )
    space.wait_ready("messagingcluster", "doomed")
    for kind, name in (("topic", "here"), ("topic", "there"), ("user.sluice.dev", "someone")):
        space.wait_ready(kind, name)
    KafkaCluster(space, "doomed", "someone").produce("here", numbered(100_000))
    space.apply(objects.replay("copy", _OWN, "here", "there"))
    space.wait("replayjob", "copy", _moves)
    if state == "dead":
        _kill_kafka_for_good(space)


def give_up_volumes(space: Kubectl) -> None:
    """Do what the refusal of the namespace's deletion says, and wait until Kubernetes would delete the namespace."""
    dry_run = ("delete", "namespace", space.namespace, "--dry-run=server")
    wait_until(lambda: RETAINS_VOLUMES in space.attempt(*dry_run).stderr, "the volumes protect their namespace")
    space.run("patch", "messagingcluster", "doomed", "--type=merge", '--patch={"spec":{"deletionPolicy":"Delete"}}')
    wait_until(lambda: space.attempt(*dry_run).returncode == 0, "the namespace can be deleted")


def _moves(body: Body | None) -> bool:
    return body is not None and (body.get("status") or {}).get("phase") in ("Running", "Completed")


def _kill_kafka_for_good(space: Kubectl) -> None:
    """Stop the broker in a way that the operator doesn't undo."""
    space.run("annotate", "messagingcluster", "doomed", "sluice.dev/paused=true")
    space.run("scale", "statefulset", "--all", "--replicas=0")
    for pod in space.list("pods", labels={"sluice.dev/cluster": "doomed"}):
        space.run("delete", "pod", pod["metadata"]["name"], "--grace-period=0", "--force", "--ignore-not-found")
