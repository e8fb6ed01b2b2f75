"""The quorum's CA and certificates, which are valid for a long time because Kafka reads them only at startup.

Nodes trust the CA, its successor and its predecessor. So one restart of each node replaces the CA.
"""

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import MutableBody
from sluice.api.certificates import KeyStatus, Subject
from sluice.engine.cluster.certificates import running_keys
from sluice.engine.cluster.keys.authority import (
    KeySecret,
    bundle_certificates,
    key_pair_data,
    new_authority,
    unusable_ca_error,
    why_unusable,
)
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests import names, revision
from sluice.manifests.node import Node
from sluice.plan.cluster.keys import certificates
from sluice.plan.cluster.keys.certificates import ExtraTrust
from sluice.plan.cluster.keys.rotations import CertificateLife, KeyPolicy
from sluice.plan.text import name_items

_PREVIOUS: Final = "former.crt"
_AS_ITS_CA: Final = timedelta(days=36_500)
"""No certificate outlives its CA: those of the quorum end with it."""


class QuorumKeys:
    """The quorum's CA, and the certificates with which nodes start."""

    def __init__(self, context: Context, objects: ClusterObjects) -> None:
        self._context = context
        self._objects = objects
        self._cluster = objects.cluster
        self._policy = KeyPolicy.of(objects.cluster.spec)
        self._trust = ExtraTrust()
        self.error: UserError | None = None
        """Set if the CA is refused."""
        self.secret = KeySecret(objects, names.quorum_ca_secret(objects.cluster.name), Subject.QUORUM_CA)
        self._running = running_keys(objects, self.secret.pair.cert_pem)

    async def prepare(self) -> str:
        """Create the CA and its successor, if they are missing. Returns both certificates."""
        now = self._context.clock()
        secret = self.secret
        secret.report_deletion()
        if not secret.exists:
            await secret.write(
                key_pair_data(self._create_authority(now, 1)) | key_pair_data(self._create_authority(now, 2), "next")
            )
        elif why_unusable(self._next_authority, now) is not None:
            await secret.write(key_pair_data(self._create_authority(now, 2), "next"))
        return bundle_certificates(self._authority, self._next_authority.cert_pem)

    async def ensure(self) -> None:
        """Rotate to the quorum's next CA if that is requested or due, and the last rotation is complete.

        If the CA can't sign, nodes keep their files, and brokers' certificates are still renewed.
        """
        await self.prepare()
        now = self._context.clock()
        secret = self.secret
        is_rotating = self._nodes_of_other_ca(now)
        history = None if is_rotating else secret.due_rotation(self._renew_at(), now)
        if history is not None:
            successors = key_pair_data(self._next_authority) | key_pair_data(self._create_authority(now, 2), "next")
            await secret.write({**successors, _PREVIOUS: self._authority}, history)

        in_use = [keys.among_peers for keys in self._running.values()]
        unexpired = [keys for keys in in_use if keys.not_after > now]
        trusted = {ca for keys in unexpired for ca in keys.trusts}
        in_force = {keys.issuer for keys in unexpired if keys.issuer}
        self.error = secret.refusal(trusted, now) or secret.replaced_ca_error(in_force)
        if self.error is not None:
            return

        self._trust = certificates.plan_node_trust(self._authority, in_use, now)
        recorded = pki.certificates_in(secret.data.get(_PREVIOUS, ""))
        if not set(self._trust.previous) <= set(recorded):
            # Written down, because dropping it with the last certificate would restart every node again.
            await secret.write({_PREVIOUS: bundle_certificates(*self._trust.previous)})

    @property
    def settled(self) -> bool:
        """Whether every node trusts the CA, so that a new node could join."""
        return self._trust.settled and self.error is None

    @property
    def trusted(self) -> str:
        """The CAs that nodes trust: those that sign, and none above them."""
        return bundle_certificates(self._authority, self._next_authority.cert_pem, self.secret.data.get(_PREVIOUS, ""))

    @property
    def node_expiry(self) -> dict[str, datetime]:
        """Expiry of the certificate that each node runs with, by the node's name."""
        return {name: keys.among_peers.not_after for name, keys in self._running.items()}

    def for_operator(self, stored: Sequence[KeyPair]) -> KeyPair:
        """The operator's certificate for controllers. Until nodes trust the CA, a node's can replace a lost one."""
        known = [*stored, *(keys.pair for keys in self._running.values())]
        return self._leaf(known, names.OPERATOR_PRINCIPAL, frozenset())

    async def ensure_nodes(
        self, nodes: Sequence[Node], kept: Collection[int], expired: Mapping[str, datetime]
    ) -> dict[int, KeyPair]:
        """Issue or reuse a quorum certificate for each node, store them in a Secret, and return them by node id.

        Args:
            kept: ids of other nodes, whose certificates stay as they are.
            expired: when the certificate that a broker's listeners present has expired, by the node's name. Kafka
                doesn't reload then. Another certificate for the quorum has the gate restart that broker.
        """
        name = names.node_tls_secret(self._cluster.name)
        stored = self._objects.read_secret(name)
        kept_ids = {str(node_id) for node_id in kept}
        data = {key: value for key, value in stored.items() if key.partition(".")[0] in kept_ids}
        pairs = {}
        for node in nodes:
            known = [KeyPair(stored.get(f"{node.id}.crt", ""), stored.get(f"{node.id}.key", ""))]
            if node.name in self._running:
                known.append(self._running[node.name].pair)
            since = pki.certificate_start(known[0].cert_pem)
            if self.settled and since is not None and node.name in expired and since < expired[node.name]:
                # Force a new certificate, whose change restarts this broker.
                known = []
            pairs[node.id] = self._leaf(known, names.NODE_PRINCIPAL, certificates.node_names(node, (), ()))
            data |= key_pair_data(pairs[node.id], str(node.id))
        await self._objects.ensure(self._objects.owned_secret(name, data))
        return pairs

    def present_secrets(self, nodes: Sequence[Node]) -> dict[int, MutableBody]:
        """The TLS Secrets that nodes have now, by id, to keep using while the quorum's CA can't sign.

        Raises:
            UserError: a node has none.
        """
        secrets = {}
        for node in nodes:
            stateful_set = self._objects.get("StatefulSet", node.name)
            name = revision.tls_secret_of(stateful_set["spec"]["template"]) if stateful_set else None
            body = self._objects.get("Secret", name or "")
            if body is None:
                raise self.error or unusable_ca_error(self.secret.name, "it can't sign")
            secrets[node.id] = body
        return secrets

    def status(self) -> KeyStatus:
        """The entry of the quorum's CA in ``status.keys``, with the progress of a rotation."""
        behind = self._nodes_of_other_ca(self._context.clock())
        under_way = None
        if self.error is None and not self.settled:
            under_way = "each node restarts twice, first to trust the new CA and then to use it"
        elif self.error is None and behind:
            under_way = f"{name_items('node', behind)} must still restart with a certificate from the new CA"
        ends = [pki.certificate_expiry(ca) for ca in pki.certificates_in(self.secret.data.get(_PREVIOUS, ""))]
        status = self.secret.status(self._life(), self._renew_at(), under_way)
        return status.model_copy(update={"former_trusted_until": max(filter(None, ends), default=None)})

    @property
    def _next_authority(self) -> KeyPair:
        return KeyPair(self.secret.data.get("next.crt", ""), self.secret.data.get("next.key", ""))

    @property
    def _authority(self) -> str:
        return pki.first_certificate(self.secret.pair.cert_pem)

    def _nodes_of_other_ca(self, now: datetime) -> list[str]:
        """Nodes that run with a valid certificate of another CA."""
        in_use = {name: keys.among_peers for name, keys in self._running.items()}
        return [name for name, keys in in_use.items() if keys.issuer != self._authority and keys.not_after > now]

    def _life(self) -> CertificateLife | None:
        """A successor's age counts from when it took over."""
        life = self.secret.life
        return life and CertificateLife(max(life.since, self.secret.history.latest or life.since), life.ends)

    def _renew_at(self) -> datetime | None:
        life = self._life()
        return self._policy.renew_at(Subject.QUORUM_CA, life, self._context.clock()) if life else None

    def _create_authority(self, now: datetime, lifetimes: int) -> KeyPair:
        lifetime = self._policy.lifetime(Subject.QUORUM_CA) * lifetimes
        return new_authority(self._cluster.name, Subject.QUORUM_CA, now, lifetime)

    def _leaf(self, known: Sequence[KeyPair], common_name: str, wanted: frozenset[str]) -> KeyPair:
        """Return a certificate for ``common_name`` and the host names ``wanted``, from the quorum's CA.

        The first of the ``known`` certificates is reused unless it has to be renewed. While some nodes don't trust the
        current CA yet, any known certificate from a previous CA is preferred, as long as it hasn't expired.
        """
        now = self._context.clock()
        authority = self.secret.pair
        if not self.settled:
            for pair in known:
                keys = pki.find_keys_in_use(pair, bundle_certificates(*self._trust.previous))
                if keys and keys.issuer and keys.not_after > now:
                    return pair
        if known:
            facts = pki.inspect_certificate(known[0], authority.cert_pem)
            if not certificates.why_renew(facts, common_name, wanted, now):
                return known[0]
        return pki.issue_certificate(authority, common_name, wanted, now, _AS_ITS_CA)
