"""Applies the Services, volumes and files of a cluster's nodes, and builds their StatefulSets. It restarts no node."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any, Final

from sluice import __version__
from sluice.api.body import MutableBody, labels_of, status_of
from sluice.api.cluster import MessagingClusterSpec, NodePool
from sluice.api.listener import Listener
from sluice.api.objects import Cluster
from sluice.engine.cluster.advertised_hosts import hosts_in_use, listeners_in_use
from sluice.engine.cluster.bootstrap_services import list_kept_bootstrap_services
from sluice.engine.cluster.controllers import old_controllers
from sluice.engine.cluster.encryption import PoolEncryption
from sluice.engine.cluster.keys.broker_certificate_secrets import WantedFiles
from sluice.engine.cluster.keys.company_listener_certificates import PresentedCertificates
from sluice.engine.cluster.keys.node_certificate_modes import NodeKeys
from sluice.engine.cluster.network_policy import ensure_network_policy
from sluice.engine.cluster.node_properties import (
    build_properties,
    count_configured_brokers,
    ensure_properties,
    list_broker_properties,
)
from sluice.engine.cluster.objects import Attempt, ClusterObjects
from sluice.engine.cluster.pod_templates import note_missing_needs
from sluice.engine.cluster.removed_listeners import RemovedListeners
from sluice.engine.cluster.step_values import DesiredNodes
from sluice.engine.cluster.tls_routes import GatewayRoutes, RoutesResult
from sluice.engine.cluster.token_keys import read_token_keys
from sluice.engine.cluster.volume_claims import ensure_claims
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.settings import Settings
from sluice.manifests import labels, names, node_files, revision, services, statefulset
from sluice.manifests.node import Node
from sluice.manifests.pods import add_pull_secrets
from sluice.plan.cluster.config import broker_config
from sluice.plan.cluster.failover.sick_leader_stops import find_kept_stop
from sluice.plan.cluster.keys.certificates import node_names
from sluice.plan.cluster.listeners.addresses import (
    Addresses,
    ServiceAddress,
    address_problem,
    find_blocking_services,
    listener_addresses,
    previous_ports,
)
from sluice.plan.cluster.listeners.listener_choice import served_listeners
from sluice.plan.cluster.listeners.listener_security import find_changing_listeners
from sluice.plan.cluster.listeners.open_listener_admission import find_forbidden_listener_problems
from sluice.plan.cluster.listeners.token_listeners import broker_settings, listener_for_nodes
from sluice.plan.cluster.nodes.desired_kafka_nodes import (
    LeftoverNode,
    NodesToRun,
    first_controllers_problem,
    orphaned_volumes_problem,
)
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.nodes.kafka_container_status import has_sidecars
from sluice.plan.cluster.storage import volumes
from sluice.plan.cluster.upgrade import node_revisions
from sluice.plan.login_classes import check_image, wants_keys
from sluice.plan.problem import Problem

_FILE_PARTS: Final = (node_files.CONFIG_PART, node_files.TLS_PART, node_files.LISTENERS_PART)
_OF_SERVICES: Final = frozenset(
    {"annotations", "externalTrafficPolicy", "loadBalancerClass", "loadBalancerSourceRanges", "certificate"}
)
"""Fields of a listener that its Services have, or that brokers reload."""
_OF_ACCESS: Final = frozenset({"user", "clientPeers", "allowExternalAccess"})
"""Fields of a listener that only ACLs, the NetworkPolicy or admission follow."""


@dataclass(frozen=True)
class _Prerequisites:
    """The result of applying the Services, routes, company certificates, volumes and NetworkPolicy of the nodes.

    Attributes:
        addresses: the brokers' addresses. A broker that a company certificate doesn't cover counts as ``incomplete``.
        unrouted_listeners: the names of the listeners whose TLSRoutes clients can't use yet.
        company_certificates: the certificates that the user has provided for listeners.
        are_certificates_known: ``company_certificates`` were read and stored. Otherwise they are empty.
    """

    addresses: Addresses
    unrouted_listeners: frozenset[str]
    company_certificates: PresentedCertificates
    are_certificates_known: bool
    problems: Sequence[Problem]


class NodeBuilder:
    """Applies the Services, volumes and files that a cluster's nodes need, and builds their StatefulSets."""

    def __init__(
        self,
        context: Context,
        objects: ClusterObjects,
        identity: ClusterIdentity,
        keys: NodeKeys,
        encryption: PoolEncryption,
    ) -> None:
        self._context = context
        self._objects = objects
        self._identity = identity
        self._keys = keys
        self._encryption = encryption
        self._cluster: Cluster = objects.cluster
        self._routes = GatewayRoutes(objects)
        self._tokens = broker_settings(self._cluster, read_token_keys(objects))
        self._unprepared: set[int] = set()
        """Nodes that get no new configuration, because an object that they share with others couldn't be written."""
        self._unapplied_network: list[str] = []
        running = [*objects.all("StatefulSet"), *objects.all("Pod")]
        # While listeners change, running brokers can have other ports and listeners than the spec.
        self._previous_ports = previous_ports(self._cluster.spec.listeners, running)
        self._removed_listeners = RemovedListeners(objects)
        self._changing = find_changing_listeners(self._cluster.spec.listeners, list_broker_properties(objects))
        self._served = served_listeners(self._cluster.spec.listeners, running).difference(self._changing)

    async def build(self, planned: NodesToRun, version: str, *, has_authorities: bool = True) -> DesiredNodes:
        """Apply Services, routes, volumes and files, and return the desired StatefulSets without applying them.

        A node's configuration is written last, and only if all that it refers to was written. No node is created or
        restarted with a missing file or claim, so a refusal delays only the changes that rely on the refused object.

        Args:
            has_authorities: the CAs are in order. Otherwise nodes keep their certificates.
        """
        leftover, orphaned = self._split_leftover(planned.leftover)
        prepared = await self._ensure_prerequisites(planned.nodes, leftover, orphaned, has_authorities=has_authorities)

        # Nodes whose addresses or certificates aren't available yet keep their present files and StatefulSet. So do
        # the leftover nodes, which the spec no longer has.
        incomplete_ids = prepared.addresses.incomplete
        kept_ids = {*incomplete_ids, *(node.id for node in leftover)}
        to_update = [node for node in planned.nodes if node.id not in incomplete_ids]
        tls_secrets = await self._ensure_tls_secrets(
            to_update, prepared.addresses, kept_ids, has_authorities=has_authorities
        )

        desired = self._describe_nodes(planned, leftover, prepared)
        configs = {node.id: self._build_config(node, desired) for node in to_update}
        if has_authorities:
            # Without the company's certificates, brokers would get Sluice's own instead. So they keep what they have.
            keystore_nodes = to_update if prepared.are_certificates_known else []
            await self._ensure_keystores(keystore_nodes, desired.addresses, configs, prepared.company_certificates)

        stateful_sets = await self._configure_nodes(planned.nodes, configs, tls_secrets, version)
        await note_missing_needs(self._objects, stateful_sets.values())
        return replace(desired, stateful_sets=stateful_sets)

    async def _ensure_prerequisites(
        self,
        nodes: Sequence[Node],
        leftover: Sequence[LeftoverNode],
        orphaned: Sequence[LeftoverNode],
        *,
        has_authorities: bool,
    ) -> _Prerequisites:
        """Apply the Services, routes, company certificates, volumes and NetworkPolicy, and collect their problems.

        ``leftover`` are the removed nodes that still have a StatefulSet, and ``orphaned`` are the other removed nodes.
        """
        listeners = self._cluster.spec.listeners
        brokers = [node for node in nodes if node.is_broker]
        addresses = await self._services(brokers, leftover)
        routes = await self._ensure_routes(brokers)
        possible_problems = [
            address_problem(addresses.missing, listeners, addresses.removed),
            orphaned_volumes_problem(orphaned),
            first_controllers_problem(self._identity, self._cluster.spec.node_pools or []),
        ]

        presented = None
        if has_authorities:
            with self._attempt_for(brokers):
                presented = await self._keys.ensure_presented(brokers, addresses)
        certificates = presented or PresentedCertificates()

        claim_problems = await ensure_claims(self._objects, nodes, self._identity, self._encryption)
        problems = [*claim_problems, *filter(None, possible_problems), *routes.problems, *certificates.problems]
        settings = self._context.settings
        problems += find_forbidden_listener_problems(listeners, allow_open_listeners=settings.allow_open_listeners)
        await self._ensure_network_policy(nodes)
        return _Prerequisites(
            addresses=replace(addresses, incomplete=addresses.incomplete | certificates.postponed),
            unrouted_listeners=routes.unserved,
            company_certificates=certificates,
            are_certificates_known=presented is not None,
            problems=problems,
        )

    async def _ensure_routes(self, brokers: Sequence[Node]) -> RoutesResult:
        """Apply the TLSRoutes. If that is refused, every listener with a route counts as not served."""
        with self._objects.attempt():
            return await self._routes.ensure(brokers)
        return RoutesResult(unserved=frozenset(item.name for item in self._cluster.spec.listeners if item.tls_route))

    def _describe_nodes(
        self, planned: NodesToRun, leftover: Sequence[LeftoverNode], prepared: _Prerequisites
    ) -> DesiredNodes:
        """The desired nodes, still without StatefulSets: those need the configuration that is built from the result."""
        missing_addresses = [*prepared.addresses.missing, *sorted(prepared.unrouted_listeners)]
        awaiting_certificate = prepared.company_certificates.unserved(self._cluster)
        return DesiredNodes(
            nodes=planned.nodes,
            stateful_sets={},
            addresses=replace(prepared.addresses, missing=missing_addresses),
            leaving=planned.leaving | {node.id for node in leftover},
            leftover=leftover,
            problems=prepared.problems,
            served=self._served - prepared.unrouted_listeners - awaiting_certificate,
            configured_brokers=count_configured_brokers(self._objects),
            changing_listeners=self._changing,
            unapplied_network=self._unapplied_network,
        )

    async def _configure_nodes(
        self, nodes: Sequence[Node], configs: Mapping[int, MutableBody], tls_secrets: Mapping[int, str], version: str
    ) -> dict[int, MutableBody]:
        """Write the nodes' ConfigMaps, and return their desired StatefulSets by node id.

        A node without an entry in ``configs`` or in ``tls_secrets`` keeps its present StatefulSet, if it has one.
        """
        stateful_sets: dict[int, MutableBody] = {}
        for node in nodes:
            if node.id in configs and node.id in tls_secrets:
                await self._ensure_config(node, configs[node.id])
                files = self._list_files(node, configs[node.id], tls_secrets[node.id])
                stateful_sets[node.id] = self._stateful_set(node, files, version)
            elif (present := self._objects.get("StatefulSet", node.name)) is not None:
                stateful_sets[node.id] = present
        return stateful_sets

    def _split_leftover(self, nodes: Sequence[LeftoverNode]) -> tuple[list[LeftoverNode], list[LeftoverNode]]:
        """The removed nodes that still have a StatefulSet, with their roles from its labels, and the other ones."""
        running = []
        for node in nodes:
            stateful_set = self._objects.get("StatefulSet", node.name)
            if stateful_set is not None:
                roles = labels_of(stateful_set)
                running.append(replace(node, broker=labels.BROKER in roles, controller=labels.CONTROLLER in roles))
        running_ids = {node.id for node in running}
        return running, [node for node in nodes if node.id not in running_ids]

    async def _ensure_network_policy(self, nodes: Sequence[Node]) -> None:
        settings = self._context.settings
        with self._attempt_for(nodes) as policy:
            await ensure_network_policy(self._objects, settings, self._previous_ports, self._removed_listeners.ports)
        if policy.failed:
            self._unapplied_network.append(f"NetworkPolicy {names.network_policy(self._cluster.name)}")

    @contextmanager
    def _attempt_for(self, nodes: Iterable[Node]) -> Iterator[Attempt]:
        """Attempt writes that the configuration of several nodes refers to."""
        with self._objects.attempt() as outcome:
            yield outcome
        if outcome.failed:
            self._unprepared.update(node.id for node in nodes)

    async def _ensure_tls_secrets(
        self, nodes: Sequence[Node], where: Addresses, kept: Collection[int], *, has_authorities: bool
    ) -> dict[int, str]:
        """The name of each node's TLS Secret, by id. A node whose new Secret can't be written keeps its present one."""
        wanted: dict[int, MutableBody] = {}
        if has_authorities:
            with self._objects.attempt():
                wanted = await self._keys.ensure_tls_secrets(nodes, where.hosts, kept)
        secrets = {}
        for node in nodes:
            if node.id in wanted:
                with self._objects.attempt(node.name):
                    secrets[node.id] = (await self._objects.ensure(wanted[node.id]))["metadata"]["name"]
            if node.id not in secrets:
                self._unprepared.add(node.id)
                present = self._objects.get("StatefulSet", node.name)
                if present is not None and (name := revision.tls_secret_of(present["spec"]["template"])):
                    secrets[node.id] = name
        return secrets

    async def _ensure_keystores(
        self, nodes: Sequence[Node], where: Addresses, configs: Mapping[int, MutableBody], own: PresentedCertificates
    ) -> None:
        """Write the keystores that brokers reload. ``configs`` has each node's ConfigMap, by id.

        ``own`` are the certificates that the user has provided for listeners.
        """
        listeners = self._cluster.spec.listeners
        domain = self._context.settings.cluster_domain
        wants = [
            WantedFiles(
                node,
                node_names(
                    node, listeners, where.hosts.get(node.id, ()), domain, self._cluster.spec.bootstrap_services
                ),
                configs[node.id]["metadata"]["name"],
                own.pairs,
            )
            for node in nodes
            if node.is_broker
        ]
        await self._keys.ensure_listeners(wants)

    async def _ensure_config(self, node: Node, config: MutableBody) -> None:
        """Write a node's ConfigMap. A new one is left out if an object that it refers to couldn't be written.

        The node can't restart with a ConfigMap that doesn't exist, so it keeps its present configuration until then.
        """
        is_new = self._objects.get("ConfigMap", config["metadata"]["name"]) is None
        is_unprepared = node.id in self._unprepared or self._objects.has_failed(node.name)
        if is_new and is_unprepared and not self._is_mounted(node, config):
            return
        with self._objects.attempt(node.name):
            await ensure_properties(self._objects, node, config)

    def _is_mounted(self, node: Node, config: MutableBody) -> bool:
        present = self._objects.get("StatefulSet", node.name)
        return present is not None and config["metadata"]["name"] in statefulset.files_of(present)

    def _stateful_set(self, node: Node, files: statefulset.NodeFileSources, version: str) -> MutableBody:
        spec = self._cluster.spec
        body = statefulset.node_stateful_set(
            node,
            image=spec.image or self._context.settings.broker_image_for(version),
            files=files,
            template=add_pull_secrets(node.pool.template or spec.template, self._context.settings.broker_pull_secrets),
            client_ports={listener.name: listener.port for listener in spec.listeners},
            memory_limit=memory_limit(node.pool),
            owner=self._owner,
        )
        kept = find_kept_stop(self._cluster.status.sick_leader_stops)
        if kept is not None and kept.broker == node.id:
            body = {**body, "spec": {**body["spec"], "replicas": 0}}
        release = hash_release(self._context.settings)
        present = self._objects.get("StatefulSet", node.name)
        if check_image(self._cluster) is None and present is not None and revision.has_same_design(present, body):
            # If the image turns out to have the classes, keys are part of the new release, and wait with it.
            release = revision.release_of(present) or release
        return revision.stamp_origin(body, asked=hash_pool_spec(spec, node.pool), release=release)

    def _has_sidecars(self, brokers: Sequence[Node]) -> bool:
        """Whether a broker has, or is to have, a container that goes on running beside Kafka."""
        templates = [node.pool.template or self._cluster.spec.template for node in brokers]
        declared = any(pod.sidecars or any(c.restart_policy for c in pod.init_containers) for pod in templates)
        return declared or any(has_sidecars(self._objects.get("Pod", node.pod)) for node in brokers)

    @property
    def _owner(self) -> dict[str, Any]:
        return self._cluster.owner_reference()

    async def _services(self, brokers: Sequence[Node], leftover: Sequence[LeftoverNode]) -> Addresses:
        """Apply the cluster's Services, delete unused Services and routes, and return the brokers' addresses."""
        name = self._cluster.name
        namespace = self._cluster.namespace
        listeners = self._cluster.spec.listeners
        sidecars = self._has_sidecars(brokers)
        desired = [
            services.nodes_service(name, namespace, self._owner),
            *services.listener_services(
                name,
                namespace,
                listeners,
                brokers,
                self._owner,
                self._previous_ports,
                sidecars=sidecars,
                successors=self._removed_listeners.list_successors(brokers),
            ),
        ]

        leftover_ids = {str(node.id) for node in leftover}
        with self._objects.attempt() as unrouting:
            await self._routes.load()
            await self._routes.delete_unused(
                [*desired, *self._removed_listeners.list_routed_services(brokers)], leftover_ids
            )
        if unrouting.failed:
            self._unapplied_network.append("the TLSRoutes")
        for body in find_blocking_services(desired, self._objects.all("Service")):
            await self._objects.discard(body)

        advertised_hosts = hosts_in_use(self._objects)
        observed = {}
        for body in desired:
            service = body["metadata"]["name"]
            await self._ensure_service(body, brokers)
            if self._objects.is_outdated("Service", service):
                self._unapplied_network.append(f"Service {service}")
            observed[service] = _address(self._objects.get("Service", service), advertised_hosts.get(service))

        used = observed.keys() | {body["metadata"]["name"] for body in self._removed_listeners.list_services(brokers)}
        used |= list_kept_bootstrap_services(self._objects, self._identity.cluster_id)
        if not unrouting.failed:  # routes are found only through their Services
            await self._delete_unused_services(used, leftover_ids)
        return self._removed_listeners.add_to(listener_addresses(name, namespace, brokers, listeners, observed))

    async def _delete_unused_services(self, used: Collection[str], spared_node_ids: Collection[str]) -> None:
        for body in self._objects.all("Service"):
            meta = body["metadata"]
            node_id = (meta.get("labels") or {}).get(labels.NODE_ID)
            if meta["name"] not in used and node_id not in spared_node_ids:
                await self._objects.discard(body)

    async def _ensure_service(self, body: MutableBody, brokers: Sequence[Node]) -> None:
        """Apply a Service of one broker, or of all brokers."""
        node_id = body["metadata"]["labels"].get(labels.NODE_ID)
        broker = next((node for node in brokers if str(node.id) == node_id), None)
        with self._attempt_for(brokers) if broker is None else self._objects.attempt(broker.name):
            await self._objects.ensure(body)

    def _controllers(self, desired: DesiredNodes) -> list[str]:
        """Bootstrap addresses of the controllers, including all old controllers while any of them runs.

        A node that knew only removed controllers would never find the quorum again. Old controllers leave the list
        together, since each change of the list restarts the nodes.
        """
        known = {node.id: node.name for node in desired.nodes if node.is_controller}
        known |= {node.id: node.name for node in desired.leftover if node.controller}
        staying = {id_: name for id_, name in known.items() if id_ not in desired.leaving}
        if any(not is_stopped for is_stopped in old_controllers(self._objects, staying).values()):
            staying = known
        cluster = self._cluster
        return [
            f"{names.node_host(cluster.name, cluster.namespace, name)}:{names.CONTROLLER_PORT}"
            for _, name in sorted(staying.items())
        ]

    def _build_config(self, node: Node, desired: DesiredNodes) -> MutableBody:
        shared = broker_config.ClusterConfig(
            controllers=self._controllers(desired),
            brokers=desired.count_brokers_for_defaults(self._cluster.spec),
            config=self._cluster.spec.config,
            logins=self._identity.logins or wants_keys(self._cluster),
            tokens=self._tokens,
            reloads=self._keys.reloads,
        )
        advertised = desired.addresses.advertised.get(node.id, {})
        endpoints = broker_config.endpoints(node, self._cluster.spec.listeners, advertised)
        return build_properties(self._objects, node, broker_config.server_properties(node, endpoints, shared))

    def _list_files(self, node: Node, config: MutableBody, tls_secret: str) -> statefulset.NodeFileSources:
        return statefulset.NodeFileSources(
            config["metadata"]["name"],
            tls_secret,
            names.identity_secret(self._cluster.name),
            token_keys=names.token_keys(self._cluster.name) if self._tokens and node.is_broker else None,
            listeners_secret=names.listeners_secret(node.name) if self._keys.reloads and node.is_broker else None,
        )


def nodes_present(objects: ClusterObjects) -> dict[int, str]:
    """Pool by node id of every node with a StatefulSet or a volume that is neither retired nor being deleted."""
    pool_by_node = {}
    for kind in ("StatefulSet", "PersistentVolumeClaim"):
        for body in objects.all(kind):
            marks = labels_of(body)
            ends = "deletionTimestamp" in body["metadata"]
            ends |= labels.RETIRED_ANNOTATION in (body["metadata"].get("annotations") or {})
            if not ends and str(marks.get(labels.NODE_ID, "")).isdigit():
                pool_by_node[int(marks[labels.NODE_ID])] = str(marks.get(labels.POOL, ""))
    return pool_by_node


async def delete_unused_files(objects: ClusterObjects, desired: Iterable[MutableBody]) -> None:
    """Delete configurations and keys of revisions that neither a StatefulSet, nor a pod, nor the spec refers to."""
    used: set[str] = set()
    for body in (*desired, *objects.all("StatefulSet"), *objects.all("Pod")):
        used |= revision.all_files_of(body)
    for kind in ("ConfigMap", "Secret"):
        for body in objects.all(kind):
            part = labels_of(body).get(labels.PART)
            if part in _FILE_PARTS and body["metadata"]["name"] not in used:
                await objects.discard(body)


def memory_limit(pool: NodePool) -> int | None:
    """Bytes that a node's container may use; None if it isn't limited, or Kubernetes will refuse the limit."""
    limit = ((pool.resources and pool.resources.limits) or {}).get("memory")
    try:
        return None if limit is None else volumes.quantity_bytes(str(limit))
    except ValueError:
        return None


def _address(service: MutableBody | None, in_use: str | None) -> ServiceAddress:
    """A Service's port and host. Of several hosts, the one in use stays: another one would restart every broker.

    It also stays until a deleted Service is replaced, so that the broker's certificate can be renewed in the meantime.
    """
    if service is None:
        return ServiceAddress(host=in_use)
    ports = service.get("spec", {}).get("ports") or [{}]
    node_port = ports[0].get("nodePort")
    hosts = _list_load_balancer_hosts(service)
    if hosts:
        return ServiceAddress(node_port, in_use if in_use in hosts else hosts[0])
    is_deleted = "deletionTimestamp" in service.get("metadata", {})
    return ServiceAddress(node_port, in_use if is_deleted else None)


def _list_load_balancer_hosts(service: MutableBody) -> list[str]:
    load_balancer = status_of(service).get("loadBalancer") or {}
    hosts = [entry.get("hostname") or entry.get("ip") for entry in load_balancer.get("ingress") or []]
    return [host for host in hosts if host]


def hash_upgrade_target(spec: MessagingClusterSpec, version: str, settings: Settings) -> str:
    """Identify an upgrade's target by two hashes: of the spec's fields that restart nodes, and of the release."""
    pools = [_hashed_pool_fields(pool) for pool in spec.node_pools or ()]
    spec_hash = names.content_hash(
        {"version": version, "image": spec.image, **_hashed_cluster_fields(spec), "pools": pools}
    )
    return node_revisions.format_target(spec_hash, hash_release(settings))


def hash_pool_spec(spec: MessagingClusterSpec, pool: NodePool) -> str:
    """Hash of the spec's fields whose change restarts a pool's nodes, independent of the Sluice release."""
    versions = {"version": spec.version, "image": spec.image}
    fields = _hashed_pool_fields(pool)
    if pool.zones:
        # Nodes stay in their zones when the list changes, so that is no request to restart them.
        fields["zones"] = True
    return names.content_hash({**versions, **_hashed_cluster_fields(spec), "pool": fields})


def _hashed_cluster_fields(spec: MessagingClusterSpec) -> dict[str, Any]:
    unhashed = _OF_SERVICES | _OF_ACCESS
    listeners = []
    for listener in spec.listeners:
        hashed = {key: value for key, value in listener_for_nodes(listener).items() if key not in unhashed}
        listeners.append(hashed)
    fields: dict[str, Any] = {
        "config": broker_config.static_config(spec.config),
        "template": spec.template.dump_non_defaults(),
        "listeners": listeners,
    }
    if spec.keys is not None:
        fields["logins"] = True
    return fields


def _hashed_pool_fields(pool: NodePool) -> dict[str, Any]:
    unhashed = ("replicas", "removedIds", "storage")
    fields = {key: value for key, value in pool.dump_non_defaults().items() if key not in unhashed}
    if pool.zones:
        fields["zones"] = sorted(pool.zones)
    return fields


def hash_release(settings: Settings) -> str:
    """Hash of the Sluice version and its configured broker image, with that image's pull Secrets."""
    release: dict[str, Any] = {"version": __version__, "image": settings.broker_image}
    if settings.broker_pull_secrets:
        release["pullSecrets"] = list(settings.broker_pull_secrets)
    return names.content_hash(release)


def keep_running_order(cluster: Cluster, objects: ClusterObjects) -> Cluster:
    """The cluster with its listeners and node pools in the order in which the nodes have them; new entries come last.

    Kubernetes treats both lists as maps, so a new order must restart no node.
    """
    spec = cluster.spec
    listeners = _in_order(spec.listeners, listeners_in_use(objects))
    pools = _in_order(spec.node_pools or [], [pool for _, pool in sorted(nodes_present(objects).items())])
    return replace(cluster, spec=spec.model_copy(update={"listeners": listeners, "node_pools": pools}))


def _in_order[ItemT: (Listener, NodePool)](items: Sequence[ItemT], names: Iterable[str]) -> list[ItemT]:
    places = {name: place for place, name in enumerate(dict.fromkeys(names))}
    return sorted(items, key=lambda item: places.get(item.name, len(places)))
