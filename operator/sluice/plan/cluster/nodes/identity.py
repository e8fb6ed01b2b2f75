"""Identity of a cluster: its Kafka cluster id and first quorum, kept in a Secret that outlives the MessagingCluster.

The entrypoint of the broker image reads it too (``cluster-id``, ``format-version``, ``initial-controllers``,
``bootstrapped``): it decides how an empty disk is formatted. The Secret also carries the nodes' log levels, which
aren't part of the identity: see `sluice.plan.cluster.config.log_levels`.
"""

import dataclasses
import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from sluice.api.cluster import NodePool, Role
from sluice.manifests import names
from sluice.manifests.node import Node
from sluice.plan.kafka_types import FETCH_TIMEOUT_MS, QuorumDescription
from sluice.versions import KAFKA_VERSIONS, METADATA_LEVELS

FIRST_IDS_APART = 100
"""Node ids of a pool start at a multiple of it; a pool has at most so many nodes."""
_QUORUM = re.compile(r"^controller\.quorum\.bootstrap\.servers=[^.,\n]+\.[^.,\n]+\.([^.,\n]+)\.svc\b", re.MULTILINE)
_NEEDS_LOGINS = "Users have logins that this release of Sluice would break. Keep this Secret, and upgrade Sluice again"
"""A key among the directories, which stores that the cluster has logins. Its wording must never change."""


class IdentityError(Exception):
    """The identity can't be read or doesn't fit the volumes; its text says what to do."""


@dataclass(frozen=True, kw_only=True)
class ClusterIdentity:
    """The recorded identity of a cluster.

    Attributes:
        cluster_id: Kafka's cluster id.
        pools: first node id of each pool that ever existed; ids are never given to another pool.
        directories: directory ids of the first controllers, by node id.
        initial_controllers: value of the storage tool's ``--initial-controllers``; empty for a recovered identity.
        format_version: Kafka version whose features the cluster was formatted with.
        version: Kafka version that was decided on last.
        bootstrapped: the first quorum was complete once: from then on no new quorum is created.
        logins: all nodes have `LOGIN_CLASSES`, so Users may rely on them: from then on every node needs them.
    """

    cluster_id: str
    pools: Mapping[str, int]
    directories: Mapping[int, str]
    initial_controllers: str
    format_version: str
    version: str
    bootstrapped: bool = False
    logins: bool = False

    def data(self) -> dict[str, str]:
        """Serialize the identity as the data of its Secret."""
        directories = {str(node): self.directories[node] for node in sorted(self.directories)}
        if self.logins:
            directories[_NEEDS_LOGINS] = ""
        return {
            "cluster-id": self.cluster_id,
            "pools": json.dumps(dict(self.pools), sort_keys=True),
            "directories": json.dumps(directories),
            "initial-controllers": self.initial_controllers,
            "format-version": self.format_version,
            "version": self.version,
            "bootstrapped": "true" if self.bootstrapped else "false",
        }


def make_identity(
    cluster: str, namespace: str, pools: Sequence[NodePool], version: str, random_id: Callable[[], str]
) -> ClusterIdentity:
    """Create the identity of a new cluster: Kafka's cluster id, node ids and the initial controllers.

    Args:
        random_id: gives a random UUID in Kafka's notation at each call.
    """
    empty = ClusterIdentity(
        cluster_id="", pools={}, directories={}, initial_controllers="", format_version=version, version=version
    )
    return dataclasses.replace(
        with_first_controllers(empty, cluster, namespace, pools, version, random_id), cluster_id=random_id()
    )


def with_first_controllers(
    known: ClusterIdentity,
    cluster: str,
    namespace: str,
    pools: Sequence[NodePool],
    version: str,
    random_id: Callable[[], str],
) -> ClusterIdentity:
    """A copy of ``known`` with the pools' present controllers as the initial quorum. No node may have run before.

    ``random_id`` returns a random UUID at each call, which becomes the id of a controller's log directory.
    """
    first_ids = assign_first_ids(known.pools, pools)
    controllers = [node for node in nodes_of(cluster, namespace, pools, first_ids) if node.is_controller]
    directories = {node.id: random_id() for node in controllers}
    return dataclasses.replace(
        known,
        pools=first_ids,
        directories=directories,
        initial_controllers=",".join(
            f"{node.id}@{node.host}:{names.CONTROLLER_PORT}:{directories[node.id]}" for node in controllers
        ),
        format_version=_choose_format_version(version),
        version=version,
    )


def _choose_format_version(version: str) -> str:
    """The oldest version with the same metadata level, so that a cluster can return to an earlier patch release."""
    level = METADATA_LEVELS.get(version)
    return next((older for older, highest in METADATA_LEVELS.items() if highest == level), version)


def controllers_of(pools: Sequence[NodePool], firsts: Mapping[str, int]) -> set[int]:
    """Ids of the controllers that the pools ask for."""
    controllers = [pool for pool in pools if Role.CONTROLLER in pool.roles]
    return {id_ for pool in controllers for id_ in pool.node_ids(firsts[pool.name])}


def starts_as_specified(known: ClusterIdentity, pools: Sequence[NodePool], version: str) -> bool:
    """Whether the identity's initial controllers and format version still match the spec."""
    wanted = controllers_of(pools, assign_first_ids(known.pools, pools))
    return known.directories.keys() == wanted and known.format_version == _choose_format_version(version)


def first_controllers(known: ClusterIdentity) -> dict[int, str]:
    """Names of the controllers that a new cluster begins with, by id; none if they aren't recorded."""
    controllers = {}
    for entry in filter(None, known.initial_controllers.split(",")):
        node, _, address = entry.partition("@")
        controllers[int(node)] = address.partition(".")[0].removesuffix("-0")
    return controllers


def parse_identity(data: Mapping[str, str]) -> ClusterIdentity:
    """The identity in a Secret's values.

    Raises:
        IdentityError: a value is missing or damaged.
    """
    try:
        directories = json.loads(data["directories"])
        identity = ClusterIdentity(
            cluster_id=data["cluster-id"].strip(),
            pools={str(pool): int(first) for pool, first in json.loads(data["pools"]).items()},
            directories={int(node): str(name) for node, name in directories.items() if node != _NEEDS_LOGINS},
            initial_controllers=data["initial-controllers"].strip(),
            format_version=data["format-version"].strip(),
            version=data.get("version", data["format-version"]).strip(),
            bootstrapped=data["bootstrapped"].strip() == "true",
            logins=_NEEDS_LOGINS in directories,
        )
    except (KeyError, ValueError, TypeError, AttributeError) as error:
        raise IdentityError(
            f"the identity Secret is damaged ({type(error).__name__}: {error}). Restore it from a backup, or delete "
            "it, so that Sluice recreates it from the annotations of the PersistentVolumeClaims"
        ) from error
    if not identity.cluster_id:
        raise IdentityError("the identity Secret has an empty cluster-id: restore it from a backup, or delete it")
    return identity


@dataclass(frozen=True)
class VolumeRecord:
    """The cluster and pool that a node's volume belongs to, as recorded on the volume."""

    pool: str
    node_id: int
    cluster_id: str
    format_version: str


def recover_identity(volumes: Sequence[VolumeRecord], version: str | None) -> ClusterIdentity:
    """Identity of a cluster whose Secret is lost, from what is written on its volumes.

    The result counts as bootstrapped: data may exist, so an empty disk must never start a new quorum.

    Raises:
        IdentityError: the volumes are of different clusters.
    """
    ids = {volume.cluster_id for volume in volumes}
    if len(ids) != 1:
        raise IdentityError(
            "the identity Secret is missing, and the volumes belong to different Kafka clusters "
            f"({', '.join(sorted(ids))}): restore the Secret from a backup, or delete the volumes of the other "
            "clusters"
        )
    first_id_by_pool: dict[str, int] = {}
    for volume in volumes:
        first = first_id_of(volume.node_id)
        first_id_by_pool[volume.pool] = min(first, first_id_by_pool.get(volume.pool, first))
    formatted = max((volume.format_version for volume in volumes), key=version_key)
    return ClusterIdentity(
        cluster_id=ids.pop(),
        pools=first_id_by_pool,
        directories={},
        initial_controllers="",
        format_version=formatted,
        version=version or max(formatted, KAFKA_VERSIONS[-1], key=version_key),
        bootstrapped=True,
    )


def first_id_of(node_id: int) -> int:
    """The first id of the pool that a node id belongs to."""
    return node_id - node_id % FIRST_IDS_APART


def assign_first_ids(known: Mapping[str, int], pools: Iterable[NodePool]) -> dict[str, int]:
    """The first node id of each pool: as ``known``, and the next free hundred for each new pool.

    A new pool with ``removedIds`` gets the hundred of these ids if it is free. So a manifest also fits a new cluster if
    the pool's ids in the original cluster came from pools that no longer exist, or from another order of the pools.
    """
    new = [pool for pool in pools if pool.name not in known]
    claimed: dict[str, int] = {}
    for pool in new:
        if pool.removed_ids and (first := first_id_of(min(pool.removed_ids))) not in {**known, **claimed}.values():
            claimed[pool.name] = first
    first_ids, next_free = dict(known), max((first + FIRST_IDS_APART for first in known.values()), default=0)
    for pool in new:
        while next_free in {**first_ids, **claimed}.values():
            next_free += FIRST_IDS_APART
        first_ids[pool.name] = claimed.get(pool.name, next_free)
    return first_ids


def nodes_of(cluster: str, namespace: str, pools: Sequence[NodePool], firsts: Mapping[str, int]) -> list[Node]:
    """Every node that the pools ask for."""
    return [
        Node(cluster=cluster, namespace=namespace, pool=pool, id=id_)
        for pool in pools
        for id_ in pool.node_ids(firsts[pool.name])
    ]


def namespace_of(identity: ClusterIdentity) -> str | None:
    """Namespace of the addresses at which the first controllers know each other; None if they aren't recorded."""
    _, _, address = identity.initial_controllers.partition("@")
    parts = address.partition(":")[0].split(".")
    return parts[2] if len(parts) > 2 else None


def namespace_of_quorum(properties: str) -> str | None:
    """Namespace in which a node with this ``server.properties`` looks for the controllers; None if it names none."""
    match = _QUORUM.search(properties)
    return match[1] if match else None


def is_quorum_complete(identity: ClusterIdentity, quorum: QuorumDescription) -> bool:
    """Whether the first KRaft quorum is complete: it has a leader, and all initial controllers fetch from it.

    Being a voter proves nothing: all are voters from the first election on, which needs only a majority. A latecomer
    must still be formatted as an initial controller, with the directory id that the others know.
    """
    leader = quorum.leader
    if leader is None:
        return False
    fetching_directories = {
        voter.id: voter.directory_id
        for voter in quorum.voters
        if voter.id == leader.id or voter.last_fetch_ms >= leader.last_fetch_ms - FETCH_TIMEOUT_MS
    }
    return all(fetching_directories.get(node) == directory for node, directory in identity.directories.items())


def version_key(version: str) -> tuple[int, ...]:
    """Sort key of a Kafka version."""
    return tuple(int(part) for part in version.split("."))
