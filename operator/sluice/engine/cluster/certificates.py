"""CAs and node certificates of a cluster: created once, and adopted if they exist."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from sluice.api.certificates import NOUNS, FirstExpiry, Subject
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.clients_ca import ClientsIssuer, describe_further_cas
from sluice.engine.cluster.keys.authority import KeySecret, unusable_ca_error, write_client_secret
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.kube.provided_pem import with_issuers
from sluice.manifests import names, revision
from sluice.manifests.metadata import decode_secret
from sluice.manifests.node import Node
from sluice.plan.cluster.keys import certificates
from sluice.plan.cluster.keys.certificates import CertificateFacts, ExtraTrust, KeysInUse


class ClusterCertificates:
    """CAs and node certificates of a cluster whose brokers don't reload keys. Valid certificates are reused."""

    def __init__(self, context: Context, objects: ClusterObjects) -> None:
        self._context = context
        self._objects = objects
        self._cluster: Cluster = objects.cluster
        self.cluster_ca = KeyPair("", "")
        self.clients_ca = KeyPair("", "")
        self.trusted_pem = ""
        """Authorities that nodes trust in certificates of nodes and operator: those that sign, and none above them."""
        self.notes: list[str] = []
        """Sentences on authorities that somebody has put into their Secrets."""
        self.trusted_clients_pem = ""
        """Authorities that nodes trust in certificates of clients."""
        self._trust = ExtraTrust()
        self._running = running_keys(objects)
        self._ends: dict[str, datetime] = {}
        """Expiry of the first certificate in each Secret, by the Secret's name."""

    async def ensure_authorities(self) -> None:
        """Ensure the cluster CA, the clients' CA, the ``ca.crt`` for clients, and the operator's certificate.

        Raises:
            UserError: an authority that nodes rely on is gone or can't be used.
        """
        name = self._cluster.name
        cluster_ca_secret = names.cluster_ca_secret(name)
        clients_ca_secret = names.clients_ca_secret(name)
        self._refuse_lost(cluster_ca_secret, names.node_tls_secret(name))
        self.cluster_ca = await self._authority(cluster_ca_secret, f"{name} cluster CA")
        issuer = ClientsIssuer(self._context, self._objects)
        self.clients_ca = await self._authority(clients_ca_secret, f"{name} clients CA", issuer.pair)
        self._decide_trust()

        trusted_by_nodes = {ca for keys in self._running.values() for ca in keys.among_peers.trusts}
        known_to_all = self._trust.settled and pki.first_certificate(self.cluster_ca.cert_pem) in trusted_by_nodes
        # Users can put their own CA into either Secret, so a CA that isn't in use yet has to pass the checks.
        self._check(cluster_ca_secret, Subject.CA, trusted_by_nodes, known=known_to_all)
        signing_clients_cas = [pki.first_certificate(issuer.pair.cert_pem)] if issuer.pair else []
        self._check(clients_ca_secret, Subject.CLIENTS_CA, signing_clients_cas, known=self.clients_ca == issuer.pair)
        self.notes += describe_further_cas(clients_ca_secret, self.clients_ca)

        clients_in_use = [keys.among_clients for keys in self._running.values()]
        self.trusted_clients_pem = await issuer.hand_over(self.clients_ca, clients_in_use)
        before = self._objects.read_secret(names.ca_cert_secret(name)).get("ca.crt", "")
        published = with_issuers("\n".join([self.cluster_ca.cert_pem, *self._trust.previous]), before)
        await write_client_secret(self._objects, names.ca_cert_secret(name), {"ca.crt": published})
        await self._ensure_operator_certificate(published)

    async def _ensure_operator_certificate(self, published: str) -> None:
        """Write the Secret with which the operator connects. ``published`` are the CAs that it has to trust."""
        name = self._cluster.name
        stored = self._objects.read_secret(names.operator_secret(name))
        # If this Secret was deleted with the CA, the operator can use a node's certificate, which nodes accept.
        known = [KeyPair(stored.get("tls.crt", ""), stored.get("tls.key", ""))]
        known += [keys.pair for keys in self._running.values()]
        pair = self._leaf(names.operator_secret(name), known, names.OPERATOR_PRINCIPAL, frozenset())
        data = {"tls.crt": pair.cert_pem, "tls.key": pair.key_pem, "ca.crt": published}
        if await write_client_secret(self._objects, names.operator_secret(name), data):
            self._context.clusters.invalidate(self._cluster.key)

    @property
    def settled(self) -> bool:
        """Whether all nodes trust the present CA, so that a new node could join."""
        return self._trust.settled

    @property
    def node_expiry(self) -> dict[str, datetime]:
        """Expiry of the certificate that each node runs with, by the node's name."""
        return {name: keys.among_peers.not_after for name, keys in self._running.items()}

    def find_first_expiry(self) -> FirstExpiry | None:
        """The first to expire of the CAs and the nodes' certificates. A renewal counts once the nodes run with it."""
        name = self._cluster.name
        of_nodes = [*self.node_expiry.values(), self._ends.get(names.node_tls_secret(name))]
        return certificates.find_first_expiry(
            {
                NOUNS[Subject.CA]: self._ends.get(names.cluster_ca_secret(name)),
                NOUNS[Subject.CLIENTS_CA]: self._ends.get(names.clients_ca_secret(name)),
                certificates.NODE_CERTIFICATES: min(filter(None, of_nodes), default=None),
            }
        )

    def _check(self, name: str, subject: Subject, in_force: Collection[str], *, known: bool) -> None:
        """Raise if the CA in a Secret is refused, unless nodes trust it already (``known``); collect warnings."""
        secret = KeySecret(self._objects, name, subject)
        error = secret.refusal(in_force, self._context.clock())
        if error is not None and not known:
            raise error
        self.notes += secret.warnings

    def _decide_trust(self) -> None:
        present = pki.first_certificate(self.cluster_ca.cert_pem)
        peers = (keys.among_peers for keys in self._running.values())
        self._trust = certificates.plan_node_trust(present, peers, self._context.clock())
        self.trusted_pem = "\n".join([present, *self._trust.previous])

    async def ensure_nodes(
        self, nodes: Sequence[Node], hosts: Mapping[int, frozenset[str]], kept: Collection[int]
    ) -> dict[int, KeyPair]:
        """Issue or reuse a certificate for each node, store them in a Secret, and return them by node id.

        Args:
            hosts: external host names of each broker, by node id.
            kept: ids of other nodes, whose certificates stay as they are.
        """
        secret_name = names.node_tls_secret(self._cluster.name)
        stored = self._objects.read_secret(secret_name)
        spec = self._cluster.spec
        domain = self._context.settings.cluster_domain
        pairs: dict[int, KeyPair] = {}
        for node in nodes:
            external_hosts = hosts.get(node.id, frozenset())
            wanted = certificates.node_names(node, spec.listeners, external_hosts, domain, spec.bootstrap_services)
            known = [KeyPair(stored.get(f"{node.id}.crt", ""), stored.get(f"{node.id}.key", ""))]
            if node.name in self._running:
                known.append(self._running[node.name].pair)
            pairs[node.id] = self._leaf(secret_name, known, names.NODE_PRINCIPAL, wanted)

        kept_ids = {str(node_id) for node_id in kept}
        data = {key: value for key, value in stored.items() if key.partition(".")[0] in kept_ids}
        for node_id in kept:
            pair = KeyPair(stored.get(f"{node_id}.crt", ""), stored.get(f"{node_id}.key", ""))
            self._record_expiry(secret_name, pki.inspect_certificate(pair, self.cluster_ca.cert_pem))
        data |= {f"{node_id}.crt": pair.cert_pem for node_id, pair in pairs.items()}
        data |= {f"{node_id}.key": pair.key_pem for node_id, pair in pairs.items()}
        await self._objects.ensure(self._objects.owned_secret(secret_name, data))
        self._measure()
        return pairs

    def _measure(self) -> None:
        cluster = self._cluster
        metrics = self._context.metrics
        labels = (cluster.key.kind, cluster.namespace, cluster.name)
        ends: dict[tuple[str, ...], float] = {(*labels, name): end.timestamp() for name, end in self._ends.items()}
        metrics.replace(cluster.key, metrics.certificate_end, ends)

    def _record_expiry(self, secret_name: str, facts: CertificateFacts | None) -> None:
        if facts is not None:
            self._ends[secret_name] = min(facts.not_after, self._ends.get(secret_name, facts.not_after))

    def _leaf(self, secret_name: str, known: Sequence[KeyPair], common_name: str, wanted: frozenset[str]) -> KeyPair:
        """Return a certificate for ``common_name`` and the host names ``wanted``, and record its expiry for the metric.

        The first of the ``known`` certificates is reused unless it has to be renewed. While some nodes don't trust the
        current CA yet, any known certificate from a previous CA is preferred, as long as it hasn't expired.
        """
        now = self._context.clock()
        authority = self.cluster_ca.cert_pem
        if not self._trust.settled:
            # Some nodes would refuse a new one.
            for pair in known:
                for previous in self._trust.previous:
                    facts = pki.inspect_certificate(pair, previous)
                    if facts is not None and facts.trusted and facts.not_after > now:
                        self._record_expiry(secret_name, facts)
                        return pair
        facts = pki.inspect_certificate(known[0], authority)
        if certificates.why_renew(facts, common_name, wanted, now) is None:
            self._record_expiry(secret_name, facts)
            return known[0]
        new_pair = self._issue(common_name, wanted)
        self._record_expiry(secret_name, pki.inspect_certificate(new_pair, authority))
        return new_pair

    def _issue(self, common_name: str, wanted: frozenset[str]) -> KeyPair:
        try:
            return pki.issue_certificate(self.cluster_ca, common_name, wanted, self._context.clock())
        except pki.AuthorityError as error:
            raise unusable_ca_error(names.cluster_ca_secret(self._cluster.name), str(error)) from error

    def _refuse_lost(self, name: str, certificates_name: str) -> None:
        if self._objects.get("Secret", name) is None and self._objects.get("Secret", certificates_name) is not None:
            raise UserError(
                Reason.IDENTITY_MISMATCH,
                f"Secret {name}, which contains the CA that nodes and clients trust, is missing: restore it from a "
                "backup. Until then Sluice issues no certificates, because clients wouldn't trust a new CA. To get a "
                f"new CA anyway, delete Secret {certificates_name} too",
            )

    async def _authority(self, name: str, common_name: str, copy: KeyPair | None = None) -> KeyPair:
        """Read the CA in a Secret. A missing Secret is created with ``copy``, or else with a new CA."""
        body = self._objects.get("Secret", name)
        if body is None:
            if copy is not None:
                message = f"Secret {name} was missing, so Sluice recreated it with the same CA for Users' certificates"
                self._context.events.publish(self._cluster, "Warning", Reason.IDENTITY_MISMATCH, message)
            pair = copy or pki.make_authority(common_name, self._context.clock())
            data = {"ca.crt": pair.cert_pem, "ca.key": pair.key_pem}
            body = await self._objects.create(self._objects.retained_secret(name, data))
        else:
            self._objects.refuse_foreign(body)
        data = decode_secret(body)
        missing = [key for key in ("ca.crt", "ca.key") if not data.get(key)]
        if missing:
            raise UserError(Reason.IDENTITY_MISMATCH, f"Secret {name} has no {' and no '.join(missing)}: restore it")
        pair = KeyPair(data["ca.crt"], data["ca.key"])
        self._record_expiry(name, pki.inspect_certificate(pair, pair.cert_pem))
        return pair


@dataclass(frozen=True)
class RunningKeys:
    """The certificate and truststores that one node runs with.

    Attributes:
        among_peers: the certificate's issuer and expiry, and the CAs trusted for nodes and operator.
        among_clients: the expiry, and the CAs trusted for clients.
    """

    pair: KeyPair
    among_peers: KeysInUse
    among_clients: KeysInUse


def running_keys(objects: ClusterObjects, wanted_pem: str = "") -> dict[str, RunningKeys]:
    """The certificate and trusted CAs with which each node runs, by the node's name.

    They are read from the TLS Secret that the node's pod mounts, or else its template. Nodes whose files can't be read
    are left out. ``wanted_pem`` is passed to `pki.find_keys_in_use`.
    """
    keys_by_node = {}
    for body in objects.all("StatefulSet"):
        name = body["metadata"]["name"]
        pod = objects.get("Pod", names.pod(name)) or body["spec"]["template"]
        files = objects.read_secret(revision.tls_secret_of(pod) or "")
        pair = pki.parse_keystore(files.get("keystore.pem", ""))
        if pair is None or (peers := pki.find_keys_in_use(pair, files.get("cluster-ca.pem", ""), wanted_pem)) is None:
            continue
        trusted = frozenset(pki.certificates_in(files.get("clients-ca.pem", "")))
        keys_by_node[name] = RunningKeys(pair, peers, replace(peers, trusts=trusted, issuer=None))
    return keys_by_node
