"""The files that brokers reload while they run: one Secret for each broker, which the kubelet updates in its pod.

Every change comes with a new certificate of Sluice's own, so a handshake shows whether a broker has the latest files.
Until it has shown them, the Secret has `labels.UNLOADED_ANNOTATION`.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import MutableBody, labels_of
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.tls_handshake import Handshake
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests import labels, names, node_files, revision
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.manifests.node import Node
from sluice.manifests.statefulset import files_of
from sluice.plan.cluster.config import broker_config
from sluice.plan.cluster.config.broker_config import keystore_file
from sluice.plan.cluster.keys.ca_handover import BrokerKeys
from sluice.plan.cluster.nodes.kafka_container_status import is_serving
from sluice.plan.problem import Problem
from sluice.plan.times import format_time

OWN: Final = keystore_file(names.REPLICATION_LISTENER)
"""The keystore that always has a certificate of Sluice's own."""
_MOMENT: Final = timedelta(minutes=5)

ShakeHands = Callable[[str, int, str, str], Awaitable[Handshake]]


@dataclass(frozen=True)
class WantedFiles:
    """The inputs for a broker's reloadable keystores.

    Attributes:
        names: host names that its certificate needs.
        config_map: name of the ConfigMap that it should run with.
        keystores: key and chain by listener name, for listeners that don't present Sluice's own certificate.
    """

    node: Node
    names: frozenset[str]
    config_map: str
    keystores: Mapping[str, KeyPair] = field(default_factory=dict)


@dataclass(frozen=True)
class BrokerSecret:
    """The Secret with the keystores and truststores that one broker reloads at runtime."""

    body: MutableBody

    @property
    def id(self) -> int:
        """The broker's id."""
        return int(self.body["metadata"]["labels"][labels.NODE_ID])

    @property
    def node(self) -> str:
        """The broker's name."""
        marks = self.body["metadata"]["labels"]
        return names.node(marks[labels.CLUSTER], marks[labels.POOL], self.id)

    @property
    def files(self) -> dict[str, str]:
        """The Secret's decoded files, by name."""
        return decode_secret(self.body)

    @property
    def pair(self) -> KeyPair:
        """Sluice's own certificate; empty if it can't be read."""
        return pki.parse_keystore(self.files.get(OWN, "")) or KeyPair("", "")

    def annotation(self, name: str) -> str | None:
        """Value of an annotation."""
        value: str | None = (self.body["metadata"].get("annotations") or {}).get(name)
        return value

    @property
    def loaded(self) -> bool:
        """Whether a TLS handshake has proved that the broker uses these files, or it can only start with them."""
        return self.annotation(labels.UNLOADED_ANNOTATION) is None

    def keys(self, wanted: KeyPair) -> BrokerKeys:
        """The broker's issuer and trusted CAs, as input for the handover to the CA ``wanted``."""
        in_use = pki.find_keys_in_use(self.pair, self.files.get("cluster-ca.pem", ""), wanted.cert_pem)
        if in_use is None:
            return BrokerKeys(self.node, self.loaded, frozenset(), None)
        return BrokerKeys(self.node, self.loaded, in_use.trusts, in_use.issuer)


def read_listener_files(objects: ClusterObjects) -> list[BrokerSecret]:
    """The Secrets with the reloadable keystores of all brokers."""
    marked = [(body, labels_of(body)) for body in objects.all("Secret")]
    return [BrokerSecret(body) for body, marks in marked if marks.get(labels.PART) == node_files.LISTENERS_PART]


Leaf = Callable[[int, BrokerSecret | None, frozenset[str], bool], KeyPair]
"""Gives a broker's own certificate: by its id, its Secret, the names that it needs, and whether other files change."""


class ListenerFiles:
    """Writes the brokers' reloadable keystores, and checks by TLS handshakes that brokers have loaded them.

    Attributes:
        asked: ids of the serving brokers that hadn't confirmed their files when this reconciliation began.
        failures: the reason that a broker's files aren't confirmed, by the node's name.
        presented_expiry: expiry of the certificate that such a broker presents to other brokers, by the node's name.
        problems: files that weren't written.
    """

    def __init__(self, context: Context, objects: ClusterObjects, shake_hands: ShakeHands) -> None:
        self._context = context
        self._objects = objects
        self._cluster = objects.cluster
        self._shake_hands = shake_hands
        self.asked: list[int] = []
        self.failures: dict[str, str] = {}
        self.presented_expiry: dict[str, datetime] = {}
        self.problems: list[Problem] = []

    def all(self) -> list[BrokerSecret]:
        """The Secrets with the reloadable keystores of all brokers, as they are now."""
        return read_listener_files(self._objects)

    async def confirm(self, peers_ca: KeyPair, clients_ca: KeyPair) -> None:
        """Mark brokers' new files as loaded if handshakes with TLS listeners, as a client of these CAs, prove it."""
        unloaded = [stored for stored in self.all() if not stored.loaded]
        if not unloaded:
            return
        now = self._context.clock()
        peer, client = (
            pki.issue_certificate(ca, names.HANDSHAKE_PRINCIPAL, (), now, _MOMENT) for ca in (peers_ca, clients_ca)
        )
        failures = await asyncio.gather(*(self._failure(stored, peer, client) for stored in unloaded))
        for stored, failure in zip(unloaded, failures, strict=True):
            if failure is None:
                with self._objects.attempt(stored.node):
                    await self._objects.patch(
                        stored.body, {"metadata": {"annotations": {labels.UNLOADED_ANNOTATION: None}}}
                    )
            else:
                self.failures[stored.node] = failure

    async def ensure(self, wants: Sequence[WantedFiles], trusted: Mapping[str, str], leaf: Leaf, rotation: int) -> None:
        """Write the files of these brokers, and renew those of other brokers that still exist.

        Args:
            wants: the brokers that the spec asks for.
            trusted: the truststores, by file name.
            leaf: gives Sluice's own certificates.
            rotation: number of the latest request for new certificates.
        """
        present = {stored.id: stored for stored in self.all()}
        wanted = {want.node.id: want for want in wants}
        for broker in sorted(present.keys() | wanted.keys()):
            stored = present.get(broker)
            want = wanted.get(broker)
            with self._objects.attempt(stored.node if stored else wanted[broker].node.name):
                data = self._build_data(broker, stored, want, trusted, leaf, rotation)
                if stored is None or data != stored.files:
                    await self._write(stored, want, data, rotation)

    def _build_data(
        self,
        broker: int,
        stored: BrokerSecret | None,
        want: WantedFiles | None,
        trusted: Mapping[str, str],
        leaf: Leaf,
        rotation: int,
    ) -> dict[str, str]:
        """Return the files for a broker's Secret, by name.

        ``stored`` is None for a new broker, and ``want`` is None for a broker that isn't among the wanted ones.
        ``trusted`` are the truststores. ``leaf`` returns Sluice's own certificate, which is renewed for a new
        ``rotation`` and whenever another file changes, so that a handshake shows whether the broker has loaded the
        latest files.
        """
        before: Mapping[str, str] = {}
        is_rotation_due = False
        if stored is not None:
            self._objects.refuse_foreign(stored.body)
            before = stored.files
            is_rotation_due = (stored.annotation(labels.ROTATIONS_ANNOTATION) or "0") != str(rotation)

        files, hosts = self._files(stored, want)
        files |= trusted
        # None in `files` stands for Sluice's own keystore. Fill in the old one, to see whether anything else changes.
        with_old_keystore = {name: before.get(OWN) if text is None else text for name, text in files.items()}
        own_keystore = node_files.keystore(leaf(broker, stored, hosts, is_rotation_due or with_old_keystore != before))
        return {name: own_keystore if text is None else text for name, text in files.items()}

    def _files(
        self, stored: BrokerSecret | None, want: WantedFiles | None
    ) -> tuple[dict[str, str | None], frozenset[str]]:
        """Return a broker's keystores by file name, and the host names that Sluice's own certificate needs.

        A value of None stands for the keystore with Sluice's own certificate, which the caller fills in. A broker that
        runs with another configuration, or could be rolled back to one, also keeps its stored files and host names.
        """
        files: dict[str, str | None] = {OWN: None}
        hosts = want.names if want else frozenset()
        stored_files = stored.files if stored else {}
        own_keystore = stored_files.get(OWN)
        previous_files = {name: None if text == own_keystore else text for name, text in stored_files.items()}
        if stored is not None and self._may_use_other_configuration(stored, want):
            files = previous_files | files
            facts = pki.inspect_certificate(stored.pair, stored.pair.cert_pem)
            if facts:
                hosts |= facts.names
        if want is not None:
            for listener in self._cluster.spec.listeners:
                name = keystore_file(listener.name)
                files[name] = self._choose_keystore(listener.name, want, previous_files.get(name))
        return files, hosts

    def _may_use_other_configuration(self, stored: BrokerSecret, want: WantedFiles | None) -> bool:
        return want is None or not all(want.config_map in used for used in self._mounts(stored.node))

    def _choose_keystore(self, listener: str, want: WantedFiles, current: str | None) -> str | None:
        """A listener's keystore (None: Sluice's own). If the new one is unusable, the ``current`` one is kept."""
        given = want.keystores.get(listener)
        if given is None:
            return None
        why = pki.explain_bad_keystore(given, self._context.clock())
        if why is None:
            return node_files.keystore(given)
        message = f"listener {listener} of {want.node.name} keeps its current certificate, because the new one {why}"
        self.problems.append(Problem(Reason.INVALID_SPEC, message))
        return current

    async def _write(
        self, stored: BrokerSecret | None, want: WantedFiles | None, data: Mapping[str, str], rotation: int
    ) -> None:
        """Replace the files in a broker's ``stored`` Secret with ``data``, or create the Secret if there is none.

        If the broker may be reading the Secret, an annotation records since when it has had files that it hasn't
        loaded.
        """
        node = ""
        if stored:
            node = stored.node
        elif want:
            node = want.node.name
        annotations = {labels.ROTATIONS_ANNOTATION: str(rotation)}
        if self._may_read(node):
            since = stored and stored.annotation(labels.UNLOADED_ANNOTATION)
            annotations[labels.UNLOADED_ANNOTATION] = since or format_time(self._context.clock())
        if stored is not None:
            # In a merge patch, None deletes the stored files that ``data`` doesn't contain.
            patch = {
                "metadata": {"annotations": annotations},
                "data": {**dict.fromkeys(stored.files), **encode_secret_data(data)},
            }
            await self._objects.patch(stored.body, patch)
        elif want is not None:
            owner = self._cluster.owner_reference()
            await self._objects.create(node_files.listeners_secret(want.node, data, annotations, owner))

    def _mounts(self, node: str) -> list[set[str]]:
        """ConfigMaps and Secrets of a node's pod, of its template, and of the one that it could be rolled back to."""
        bodies = filter(None, [self._objects.get("Pod", names.pod(node)), self._objects.get("StatefulSet", node)])
        return [files_of(template) for body in bodies for template in revision.templates_of(body)]

    def _may_read(self, node: str) -> bool:
        """Whether a pod has the node's Secret, or is being created with it."""
        pod = self._objects.get("Pod", names.pod(node))
        stateful_set = self._objects.get("StatefulSet", node)
        wanted = stateful_set if stateful_set is not None and stateful_set["spec"].get("replicas") != 0 else None
        return any(names.listeners_secret(node) in files_of(body) for body in (pod, wanted) if body is not None)

    async def _failure(self, stored: BrokerSecret, peer: KeyPair, client: KeyPair) -> str | None:
        """Check by TLS handshakes that a broker has loaded the files in its Secret. Returns why not, or None if it has.

        ``peer`` is the client certificate for the replication listener, and ``client`` is that for all others. A broker
        without a pod that could read the Secret passes, because it can only start with these files. Also updates
        ``self.asked`` and ``self.presented_expiry``.
        """
        if not self._may_read(stored.node):
            return None
        pod = self._objects.get("Pod", names.pod(stored.node))
        if pod is None or not is_serving(pod) or names.listeners_secret(stored.node) not in files_of(pod):
            return "it isn't ready"
        self.asked.append(stored.id)

        host = names.node_host(self._cluster.name, self._cluster.namespace, stored.node)
        for listener, port in self._list_tls_ports(pod).items():
            among_peers = listener == names.REPLICATION_LISTENER
            pair = peer if among_peers else client
            shown = await self._shake_hands(host, port, pair.cert_pem, pair.key_pem)
            if shown.certificate is None:
                return f"listener {listener.lower()} can't be reached: {shown.failure}"
            if among_peers and (end := pki.certificate_expiry(shown.certificate)) is not None:
                self.presented_expiry[stored.node] = end
            expected = pki.certificates_in(stored.files.get(keystore_file(listener), ""))[:1]
            if pki.certificates_in(shown.certificate) != expected:
                return f"listener {listener.lower()} still presents an older certificate"
            if shown.failure:
                return f"listener {listener.lower()} rejects client certificates from the new CA: {shown.failure}"
        return None

    def _list_tls_ports(self, pod: MutableBody) -> dict[str, int]:
        """The ports of the TLS listeners in the configuration that a pod runs with, by listener."""
        configs = (self._objects.get("ConfigMap", name) for name in files_of(pod))
        properties = "".join(body["data"].get("server.properties", "") for body in configs if body is not None)
        return {names.REPLICATION_LISTENER: names.REPLICATION_PORT} | broker_config.tls_ports(properties)
