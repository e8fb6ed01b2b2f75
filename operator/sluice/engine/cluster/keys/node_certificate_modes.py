"""Chooses how a cluster's nodes get their certificates and private keys. There are three modes.

- Without the login classes, a node has one certificate for listeners and quorum, and reads it when it starts.
- Getting keys is an upgrade. Until no broker can be rolled back, that certificate stays, brokers get copies
  to reload, and nodes trust the quorum's CA beforehand.
- From then on, `ReloadedKeys` has them. It restarts each node once more, with a certificate of the quorum's CA.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from sluice.api.body import MutableBody, labels_of
from sluice.engine.cluster.certificates import ClusterCertificates
from sluice.engine.cluster.keys.broker_certificate_secrets import BrokerSecret, ListenerFiles, ShakeHands, WantedFiles
from sluice.engine.cluster.keys.certificate_reload import files_view
from sluice.engine.cluster.keys.company_listener_certificates import PresentedCertificates, presented_before_reload
from sluice.engine.cluster.keys.controller_quorum_ca import QuorumKeys
from sluice.engine.cluster.keys.rotation import ReloadedKeys
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import KeysView
from sluice.engine.runtime.reconciler import Context
from sluice.kube.pki import KeyPair
from sluice.manifests import labels, names, node_files, revision
from sluice.manifests.node import Node
from sluice.manifests.statefulset import has_reloadable_files
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.login_classes import wants_keys


class KeysAtStart:
    """Keys that nodes read when they start. With ``files``, brokers are being upgraded to reload theirs."""

    def __init__(self, context: Context, objects: ClusterObjects, files: ListenerFiles | None) -> None:
        self._context = context
        self._objects = objects
        self._keys = ClusterCertificates(context, objects)
        self._files = files
        self._quorum_pem = ""
        self._pairs: dict[int, KeyPair] = {}
        self.reloads = files is not None
        """Whether brokers are to have files that they reload."""

    async def ensure_authorities(self) -> None:
        """Ensure the CAs and the operator's certificate; with ``files``, prepare the quorum's CA too."""
        await self._keys.ensure_authorities()
        if self._files is not None:
            self._quorum_pem = await QuorumKeys(self._context, self._objects).prepare()
            await self._files.confirm(self._keys.cluster_ca, self._keys.clients_ca)

    @property
    def settled(self) -> bool:
        """Whether all nodes trust the present CA, so that a new node could join."""
        return self._keys.settled

    @property
    def node_expiry(self) -> dict[str, datetime]:
        """Expiry of the certificate that each node runs with, by the node's name."""
        return self._keys.node_expiry

    async def ensure_tls_secrets(
        self, nodes: Sequence[Node], hosts: Mapping[int, frozenset[str]], kept: Collection[int]
    ) -> dict[int, MutableBody]:
        """Build each node's TLS Secret, by id. ``kept``: ids of other nodes, whose certificates stay stored."""
        self._pairs = await self._keys.ensure_nodes(nodes, hosts, kept)
        return {
            node.id: node_files.tls_secret(
                node,
                cert_pem=self._pairs[node.id].cert_pem,
                key_pem=self._pairs[node.id].key_pem,
                cluster_ca_pem=self._keys.trusted_pem,
                clients_ca_pem=self._keys.trusted_clients_pem,
                owner=self._objects.cluster.owner_reference(),
                quorum_ca_pem=self._quorum_pem,
            )
            for node in nodes
        }

    async def ensure_presented(self, _brokers: Sequence[Node], _where: Addresses) -> PresentedCertificates:
        """Return no company certificates: listeners get them only once brokers reload their keys."""
        return presented_before_reload(self._objects.cluster)

    async def ensure_listeners(self, wants: Sequence[WantedFiles]) -> None:
        """Write the files that brokers reload."""

        def leaf(broker: int, stored: BrokerSecret | None, _names: frozenset[str], _changed: bool) -> KeyPair:
            return stored.pair if stored is not None and broker not in self._pairs else self._pairs[broker]

        if self._files is not None:
            trusted = node_files.truststores(self._keys.trusted_pem, self._keys.trusted_clients_pem)
            await self._files.ensure([want for want in wants if want.node.id in self._pairs], trusted, leaf, 0)

    def view(self) -> KeysView:
        """The state of the keys after this reconciliation, for the status."""
        view = KeysView() if self._files is None else files_view(self._files, self._context.clock())
        return replace(view, awaited=self._keys.notes, first_expiry=self._keys.find_first_expiry())


NodeKeys = KeysAtStart | ReloadedKeys


def node_keys(context: Context, objects: ClusterObjects, known: ClusterIdentity, shake: ShakeHands) -> NodeKeys:
    """Choose whether brokers read their certificates only at start, or reload them while they run.

    Reloading depends on the image at first, and remains enabled once it has begun. Until all brokers' pods
    and templates have reloadable files, the result is `KeysAtStart` with those files in addition.
    """
    cluster = objects.cluster
    record = objects.get("Secret", names.cluster_issuer_secret(cluster.name))
    begun = record is not None and objects.is_ours(record)
    if not (wants_keys(cluster) or begun or known.logins):
        return KeysAtStart(context, objects, None)
    files = ListenerFiles(context, objects, shake)
    nodes = [*objects.all("StatefulSet"), *objects.all("Pod")]
    brokers = [body for body in nodes if labels.BROKER in labels_of(body)]
    if all(has_reloadable_files(template) for body in brokers for template in revision.templates_of(body)):
        return ReloadedKeys(context, objects, files)
    return KeysAtStart(context, objects, files)
