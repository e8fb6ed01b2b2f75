"""Kafka nodes on loopback that use exactly the files that Sluice has generated for their pods."""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from harness.integration.configured_kafka import RunningCluster, RunningNode
from harness.integration.waiting import eventually
from harness.integration.world import Body, World
from harness.processes.lifecycle import free_port
from harness.servers.kafka import image_folder
from harness.waiting import PATIENCE
from sluice.api.cluster import NodePool, Role, Storage
from sluice.kube.pki import KeyPair
from sluice.manifests.metadata import decode_secret
from sluice.manifests.node import Node
from sluice.manifests.statefulset import files_of
from sluice.versions import DEFAULT_KAFKA_VERSION

POOL: Final = NodePool(name="nodes", roles=[Role.BROKER, Role.CONTROLLER], replicas=3, storage=Storage(size="1Gi"))
_AMONG_NODES: Final = {"REPLICATION", "CONTROLLER"}


async def made_cluster(
    world: World, folder: Path, super_user: str, *, advertise_loopback: bool = False
) -> RunningCluster:
    """The nodes of a world's cluster, to be started: at other ports than in pods, and with a user who may do all.

    Listeners for clients advertise the addresses that Sluice has given them, unless ``advertise_loopback``.
    """
    made = await _list_stateful_sets(world)
    authorities = [await _read_secret(world, name) for name in ("demo-cluster-ca", "demo-clients-ca")]
    cluster_ca, clients_ca = (KeyPair(one["ca.crt"], one["ca.key"]) for one in authorities)
    cluster = RunningCluster(folder, DEFAULT_KAFKA_VERSION, cluster_ca, clients_ca)
    for node in made:
        home = folder / str(node)
        for name in ("tls", "listeners", "volume"):
            (home / name).mkdir(parents=True)
        ports = {"metrics": free_port(), "CONTROLLER": free_port()}
        of = Node(cluster="demo", namespace=world.namespace, pool=POOL, id=node)
        cluster.nodes[node] = RunningNode(of, home, image_folder(DEFAULT_KAFKA_VERSION), ports)

    identity = folder / "identity"
    identity.mkdir()
    for key, value in (await _read_secret(world, "demo-identity")).items():
        (identity / key).write_text(_move_controllers(world, cluster, value))
    # The Kafka that the operator has seen complete was a played one.
    (identity / "bootstrapped").write_text("false")
    for node, body in made.items():
        await _write_files(world, cluster, cluster.nodes[node], body, super_user, advertise_loopback=advertise_loopback)
    return cluster


async def restart_replaced_nodes(world: World, cluster: RunningCluster, pods_before: Mapping[str, str]) -> None:
    """Restart the nodes whose played pods were replaced, with their new files, and with addresses on loopback."""
    pods = world.nodes.revisions()
    for node_id, body in (await _list_stateful_sets(world)).items():
        pod, node = f"{body['metadata']['name']}-0", cluster.nodes[node_id]
        if pods[pod] == pods_before[pod]:
            continue
        await asyncio.to_thread(node.container.stop, PATIENCE)
        await _write_files(world, cluster, node, body, "nobody", advertise_loopback=True)
        starts = node.count_starts()
        node.start()
        await eventually(lambda node=node, starts=starts: node.count_starts() > starts, pod, pause=0.5)  # type: ignore[misc]


async def _list_stateful_sets(world: World) -> dict[int, Body]:
    stateful_sets = await world.list("StatefulSet", "apps/v1")
    return {int(body["metadata"]["labels"]["sluice.dev/node-id"]): body for body in stateful_sets}


async def _read_secret(world: World, name: str) -> dict[str, str]:
    return decode_secret(await world.as_user.get("v1", "Secret", world.namespace, name))


def _move_controllers(world: World, cluster: RunningCluster, text: str) -> str:
    for node_id, node in cluster.nodes.items():
        address = f"demo-nodes-{node_id}-0.demo-nodes.{world.namespace}.svc:9090"
        text = text.replace(address, f"127.0.0.1:{node.ports['CONTROLLER']}")
    return text


async def _write_files(
    world: World, cluster: RunningCluster, node: RunningNode, body: Body, super_user: str, *, advertise_loopback: bool
) -> None:
    home, ports = node.folder, node.ports
    properties: dict[str, str] = {}
    for name in files_of(body):
        if (config := await world.as_user.get("v1", "ConfigMap", world.namespace, name)) is not None:
            lines = _move_controllers(world, cluster, config["data"]["server.properties"]).splitlines()
            properties = dict(line.split("=", 1) for line in lines)
        for key, value in (await _read_secret(world, name)).items():
            (home / ("listeners" if name.endswith("-listeners") else "tls") / key).write_text(value)
    told = dict(entry.split("://") for entry in properties["advertised.listeners"].split(","))
    for listener in told:
        ports.setdefault(listener, free_port())
    own = {listener: f"127.0.0.1:{ports[listener]}" for listener in told}
    moved = own.keys() if advertise_loopback else own.keys() & _AMONG_NODES
    properties |= {
        "listeners": _joined(own),
        "advertised.listeners": _joined(told | {name: own[name] for name in moved}),
        "super.users": f"{properties['super.users']};User:{super_user}",
        "log.dirs": str(home / "volume" / "data"),
        "prometheus.metrics.reporter.listener": f"http://127.0.0.1:{ports['metrics']}",
        # Nodes find each other by address here, which their certificates don't have.
        "ssl.endpoint.identification.algorithm": "",
    }
    text = "".join(f"{key}={value}\n" for key, value in properties.items())
    (home / "server.properties").write_text(text.replace("/etc/kafka", str(home)))


def _joined(listeners: dict[str, str]) -> str:
    return ",".join(f"{name}://{address}" for name, address in listeners.items())
