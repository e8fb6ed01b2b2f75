"""Rotates the certificates and CAs of a cluster whose brokers reload them without a restart.

The rotation writes the Secrets, has the brokers load them, and records that in the audit log.

Each write relies only on earlier writes, so the operator may be killed after any of them.
"""

import asyncio
import logging
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Final

from sluice.api.body import MutableBody
from sluice.api.certificates import NOUNS, FirstExpiry, KeysStatus, KeyStatus, Subject
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.clients_ca import ClientsIssuer, describe_further_cas
from sluice.engine.cluster.keys.authority import (
    WantedAuthority,
    bundle_certificates,
    key_pair_data,
    life_of,
    unusable_ca_error,
    write_client_secret,
)
from sluice.engine.cluster.keys.broker_certificate_secrets import BrokerSecret, ListenerFiles, WantedFiles
from sluice.engine.cluster.keys.certificate_reload import describe_loading_brokers, files_view
from sluice.engine.cluster.keys.client_trust import listeners_roots
from sluice.engine.cluster.keys.company_authorities import CompanyAuthorities
from sluice.engine.cluster.keys.company_listener_certificates import ListenerCertificates, PresentedCertificates
from sluice.engine.cluster.keys.controller_quorum_ca import QuorumKeys
from sluice.engine.cluster.keys.expiry_metrics import export_key_expiry
from sluice.engine.cluster.keys.listeners_ca import ListenersAuthority
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import KeysView
from sluice.engine.runtime.errors import ClusterNotReadyError, UserError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kube import pki
from sluice.kube.errors import KubeError
from sluice.kube.pki import KeyPair
from sluice.kube.provided_pem import with_issuers
from sluice.manifests import labels, names, node_files
from sluice.manifests.node import Node
from sluice.plan.cluster.keys import certificates
from sluice.plan.cluster.keys.certificates import KeysInUse
from sluice.plan.cluster.keys.rotations import CertificateLife, KeyPolicy, Rotation
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.problem import Problem
from sluice.plan.times import format_time

_LOG = logging.getLogger(__name__)

_SECONDS: Final = 5.0
_AUDIT_AGAIN: Final = 10.0
_SHORTEST_PAUSE: Final = timedelta(seconds=2)
_NO_CHANGE: Final = {f"listener.name.{names.REPLICATION_LISTENER.lower()}.ssl.keystore.location": None}
"""Any change of one broker's configuration makes it reload all files. Removing a key that isn't set leaves no trace."""


class ReloadedKeys:
    """The keys of a cluster whose brokers reload them at runtime: three CAs, and nodes' and operator's certificates."""

    reloads = True

    def __init__(self, context: Context, objects: ClusterObjects, files: ListenerFiles) -> None:
        self._context = context
        self._objects = objects
        self._cluster = objects.cluster
        self._policy = KeyPolicy.of(objects.cluster.spec)
        self._files = files
        self._quorum = QuorumKeys(context, objects)
        self._company = CompanyAuthorities(objects, context.clock())
        self._presented = PresentedCertificates()
        self._ca = ListenersAuthority(
            context, objects, lambda trusted: "".join([self._company.above(trusted), *listeners_roots(objects)])
        )
        self._clients_ca = WantedAuthority(
            context, objects, names.clients_ca_secret(objects.cluster.name), Subject.CLIENTS_CA
        )
        self._trusted_clients = ""

    async def ensure_authorities(self) -> None:
        """Create the listeners', clients' and quorum's CAs, or take the next step in replacing each of them.

        A new CA signs only after handshakes have shown that the brokers trust it. The operator's certificates come
        last. Raises `UserError` if there is no CA that can sign.
        """
        await self._company.ensure()
        now = self._context.clock()
        ca = self._ca
        clients_issuer = ClientsIssuer(self._context, self._objects, pruning=True)
        is_ca_missing = ca.signing is None and not ca.wanted.secret.exists
        if is_ca_missing and self._files.all():
            raise UserError(
                Reason.IDENTITY_MISMATCH,
                f"Secret {ca.wanted.secret.name}, which contains the CA that brokers and clients trust, is missing, "
                f"and so is its copy in {ca.issuer.name}. Restore one of them from a backup, or create Secret "
                f"{ca.wanted.secret.name} with another CA",
            )
        listeners_ca = await ca.wanted.ensure(ca.signing)
        clients_ca = await self._clients_ca.ensure(clients_issuer.pair)
        await self._files.confirm(listeners_ca, clients_ca)

        broker_files = self._files.all()
        lives = [life_of(stored.pair.cert_pem) for stored in broker_files]
        earliest_expiry = min((life.last_moment for life in lives if life), default=None)
        await ca.hand_over(listeners_ca, [stored.keys(listeners_ca) for stored in broker_files], earliest_expiry)

        # Users' certificates end with their CA: one broker that is down must not lock them out of all the others.
        issuer_life = life_of(clients_issuer.pair.cert_pem) if clients_issuer.pair else None
        waits_for_all_brokers = issuer_life is None or now < issuer_life.last_moment
        in_use = [
            _among_clients(stored, clients_ca) for stored in broker_files if stored.loaded or waits_for_all_brokers
        ]
        self._trusted_clients = bundle_certificates(await clients_issuer.hand_over(clients_ca, in_use))

        # Record a requested rotation of the brokers' certificates, which `ensure_listeners` then carries out.
        history = ca.issuer.due_rotation(None, now)
        if history is not None and ca.signing is not None:
            await ca.issuer.write({}, history)
        await self._quorum.ensure()
        await self._ensure_operator()

    @property
    def settled(self) -> bool:
        """Whether a new node could join: all others would accept its certificates."""
        return self._quorum.settled and self._ca.signing is not None

    @property
    def node_expiry(self) -> dict[str, datetime]:
        """Expiry of the first certificate that each node is known to run with, by the node's name."""
        ends = self._quorum.node_expiry
        return ends | {name: min(end, ends.get(name, end)) for name, end in self._files.presented_expiry.items()}

    async def ensure_tls_secrets(
        self, nodes: Sequence[Node], _hosts: Mapping[int, frozenset[str]], kept: Collection[int]
    ) -> dict[int, MutableBody]:
        """Issue due quorum certificates, and return each node's Secret. Other nodes in ``kept`` keep theirs."""
        if self._quorum.error is not None:
            return self._quorum.present_secrets(nodes)
        now = self._context.clock()
        expired = {name: end for name, end in self._files.presented_expiry.items() if end <= now}
        pairs = await self._quorum.ensure_nodes(nodes, kept, expired)
        owner = self._cluster.owner_reference()
        trusted = self._quorum.trusted
        return {node.id: node_files.quorum_secret(node, pairs[node.id], trusted, owner) for node in nodes}

    async def ensure_presented(self, brokers: Sequence[Node], where: Addresses) -> PresentedCertificates:
        """Reconcile the listeners' company certificates, and return those that brokers are to present."""
        reloaded = all(stored.loaded for stored in self._files.all())
        own = ListenerCertificates(self._context, self._objects)
        self._presented = await own.ensure(brokers, where, reloaded=reloaded)
        return self._presented

    async def ensure_listeners(self, wants: Sequence[WantedFiles]) -> None:
        """Write the files that brokers reload."""

        def leaf(broker: int, stored: BrokerSecret | None, hosts: frozenset[str], changed: bool) -> KeyPair:
            return self._company.with_intermediates(self._leaf(broker, stored, hosts, changed), self._ca.trusted)

        trusted = node_files.truststores(self._ca.trusted, self._trusted_clients)
        await self._files.ensure(wants, trusted, leaf, self._ca.issuer.history.number)

    def view(self) -> KeysView:
        """The state of the keys after this reconciliation, for the status. Also exports their expiry as metrics."""
        now = self._context.clock()
        status = KeysStatus(
            certificates=self._certificates_status(),
            ca=self._ca.status(),
            clients_ca=self._clients_status(),
            quorum_ca=self._quorum.status(),
        )
        secrets = (self._ca.issuer, self._ca.wanted.secret, self._clients_ca.secret, self._quorum.secret)
        export_key_expiry(self._context, self._objects, status, self._files, self._presented.lives)
        notes = [*self._presented.notes, *self._company.notes()]
        for secret in secrets:
            notes += secret.warnings
        notes += describe_further_cas(self._clients_ca.secret.name, self._clients_ca.secret.pair)
        view = replace(files_view(self._files, now), awaited=notes, first_expiry=self._find_first_expiry(status))
        unaudited = {secret.subject: secret.history.unaudited(secret.before) for secret in secrets}

        problems = [*self._company.problems, *self._ca.wanted.problems, *self._clients_ca.problems]
        if self._quorum.error:
            problems.append(Problem(self._quorum.error.reason, self._quorum.error.message))
        else:
            problems += self._quorum.secret.lifetime_problems()
        return view.with_authorities(status, unaudited, problems, now)

    def _find_first_expiry(self, status: KeysStatus) -> FirstExpiry | None:
        ends = {NOUNS[subject]: status.of(subject).expires for subject in Subject}
        ends[certificates.NODE_CERTIFICATES] = min(self.node_expiry.values(), default=None)
        for secret, life in self._presented.lives.items():
            ends[f"the listener's certificate from Secret {secret}"] = life.ends
        return certificates.find_first_expiry(ends)

    async def _ensure_operator(self) -> None:
        """Write the Secret with the operator's certificates for brokers and controllers, and its trusted CAs.

        The certificate for brokers is also renewed if it is older than the last rotation of the brokers' certificates.
        It keeps the default lifetime, because each renewal makes the operator reconnect.
        """
        now = self._context.clock()
        signing = self._ca.signing
        name = names.operator_secret(self._cluster.name)
        stored = self._objects.read_secret(name)
        pair = before = KeyPair(stored.get("tls.crt", ""), stored.get("tls.key", ""))
        if signing is not None:
            issued_at = pki.certificate_start(pair.cert_pem)
            last_rotation = self._ca.issuer.history.latest
            why = certificates.why_renew(
                pki.inspect_certificate(pair, signing.cert_pem), names.OPERATOR_PRINCIPAL, (), now
            )
            if why or (issued_at and last_rotation and issued_at < last_rotation.replace(microsecond=0)):
                pair = pki.issue_certificate(signing, names.OPERATOR_PRINCIPAL, (), now)
        elif not pair.cert_pem:
            pair = next((broker.pair for broker in self._files.all()), pair)  # brokers accept each other's
        trusted = bundle_certificates(self._ca.chains, self._company.above(self._ca.trusted))
        data = {**stored, **key_pair_data(pair, "tls"), "ca.crt": trusted}
        if self._quorum.error is None:
            known = [KeyPair(stored.get("quorum.crt", ""), stored.get("quorum.key", "")), before]
            chains = with_issuers(
                self._quorum.trusted,
                bundle_certificates(self._quorum.secret.pair.cert_pem, stored.get("quorum-ca.crt", "")),
            )
            data |= {**key_pair_data(self._quorum.for_operator(known), "quorum"), "quorum-ca.crt": chains}
        if await write_client_secret(self._objects, name, data):
            self._context.clusters.invalidate(self._cluster.key)

    def _leaf(self, _broker: int, stored: BrokerSecret | None, hosts: frozenset[str], changed: bool) -> KeyPair:
        """Return a broker's certificate for these ``hosts``: the ``stored`` one if it still fits, or else a new one.

        ``changed`` forces a new one, because another of the broker's files changes or a rotation is due. If the signing
        CA is lost, the stored certificate is kept regardless.
        """
        now = self._context.clock()
        signing = self._ca.signing
        if signing is None:
            if stored is None:
                raise unusable_ca_error(
                    self._ca.issuer.name,
                    "the CA that brokers trust is missing, and it is needed to sign a broker's certificate",
                )
            return stored.pair
        if stored is not None and not changed:
            facts = pki.inspect_certificate(stored.pair, signing.cert_pem)
            renew_at = self._renew_at(stored)
            # This checks only the issuer and the names, as of the certificate's start. `renew_at` covers its age.
            fits = facts is not None and not certificates.why_renew(
                facts, names.NODE_PRINCIPAL, hosts, facts.not_before
            )
            if fits and renew_at is not None and now < renew_at:
                return stored.pair
        return pki.issue_certificate(
            signing, names.NODE_PRINCIPAL, hosts, now, self._policy.lifetime(Subject.CERTIFICATES)
        )

    def _renew_at(self, stored: BrokerSecret) -> datetime | None:
        life = life_of(stored.pair.cert_pem)
        signing = self._ca.signing
        if life is None:
            return None
        if signing is not None and life.ends == pki.certificate_expiry(signing.cert_pem):
            # It ends with its CA, and so would the next: renewals would come at ever shorter intervals.
            life = CertificateLife(life.since, life.since + self._policy.lifetime(Subject.CERTIFICATES))
        return self._policy.renew_at(Subject.CERTIFICATES, life, self._context.clock())

    def _certificates_status(self) -> KeyStatus:
        brokers = self._files.all()
        lives = filter(None, (life_of(stored.pair.cert_pem) for stored in brokers))
        renew_at = min(filter(None, map(self._renew_at, brokers)), default=None)
        oldest = min(lives, key=lambda life: life.ends, default=None)
        status = self._ca.issuer.status(oldest, renew_at, describe_loading_brokers(self._files))
        return status.model_copy(update={"signs_at": self._presented.switch_at})

    def _clients_status(self) -> KeyStatus:
        issuer = ClientsIssuer(self._context, self._objects)
        waits = issuer.pair != self._clients_ca.secret.pair and not self._clients_ca.problems
        status = self._clients_ca.status(
            "the new CA will start signing certificates as soon as every broker trusts it" if waits else None
        )
        return status.model_copy(update={"former_trusted_until": issuer.previous_until})


def _among_clients(stored: BrokerSecret, wanted: KeyPair) -> KeysInUse:
    """The clients' CAs that a broker trusts. The wanted one counts only once the broker has shown its files."""
    trusts = frozenset(pki.certificates_in(stored.files.get("clients-ca.pem", "")))
    keys = KeysInUse(trusts, None, datetime.max.replace(tzinfo=UTC))
    return keys if stored.loaded else replace(keys, trusts=trusts.difference(pki.certificates_in(wanted.cert_pem)[:1]))


async def load_keys(context: Context, objects: ClusterObjects, keys: KeysView) -> KeysView:
    """Ask brokers to reload new certificates, and audit rotations. A later reconciliation retries failures."""
    cluster = objects.cluster
    for node, since in keys.unloaded.items():
        await _hurry_kubelet(objects, node, since, context.clock())
    if not keys.reload and not any(keys.unaudited.values()):
        return keys
    try:
        admin = await context.clusters.admin_of(cluster.key)
    except ClusterNotReadyError:
        return keys
    await asyncio.gather(*(_reload(cluster, admin, broker) for broker in keys.reload))
    return await _audit(context, cluster, admin, keys)


async def _hurry_kubelet(objects: ClusterObjects, node: str, since: datetime, now: datetime) -> None:
    """Change an annotation of a node's pod, so that its kubelet updates the mounted Secret now.

    Otherwise that takes a minute or so. ``since`` is when the Secret got its new files. The change is repeated at
    growing intervals of half the time since then.
    """
    pod = objects.get("Pod", names.pod(node))
    if pod is None:
        return
    meta = pod["metadata"]
    last = (meta.get("annotations") or {}).get(labels.FILES_CHANGED_ANNOTATION, "")
    if last >= format_time(since) and last > format_time(now - max(_SHORTEST_PAUSE, (now - since) / 2)):
        return
    try:
        patch = {"metadata": {"annotations": {labels.FILES_CHANGED_ANNOTATION: format_time(now)}}}
        await objects.kube.patch("v1", "Pod", meta["namespace"], meta["name"], patch)
    except KubeError as error:
        _LOG.info("pod %s gets its new certificates within the kubelet's sync period: %s", meta["name"], error)


async def _reload(cluster: Cluster, admin: KafkaAdmin, broker: int) -> None:
    try:
        async with asyncio.timeout(_SECONDS):
            await admin.alter_broker_configs(_NO_CHANGE, broker=broker)
    except (KafkaError, TimeoutError) as error:
        _LOG.info("%s: broker %d didn't reload its certificates, will try again: %r", cluster.key, broker, error)


async def _audit(context: Context, cluster: Cluster, admin: KafkaAdmin, keys: KeysView) -> KeysView:
    """Write new rotations to the audit log, and return ``keys`` with these rotations counted in the status.

    If the write fails, they remain unaudited, and a later reconciliation tries again.
    """
    records = [_record(subject, item) for subject, rotations in keys.unaudited.items() for item in rotations]
    if not records or keys.status is None:
        return keys
    try:
        async with asyncio.timeout(_SECONDS):
            await context.audit.write(cluster, cluster, admin, records)
    except (KafkaError, TimeoutError) as error:
        _LOG.warning("%s: can't write a rotation to the audit log, will try again: %r", cluster.key, error)
        return replace(keys, again=min(keys.again, _AUDIT_AGAIN))
    for record in records:
        context.events.publish(cluster, "Normal", record.fact.value, record.detail["message"])
    audited = {
        subject.field: keys.status.of(subject).model_copy(update={"rotations": rotations[-1].number})
        for subject, rotations in keys.unaudited.items()
        if rotations
    }
    return replace(keys, status=keys.status.model_copy(update=audited), unaudited={})


def _record(subject: Subject, rotation: Rotation) -> AuditEntry:
    requested = f" at the request of {rotation.by}" if rotation.by else ""
    message = f"Sluice is replacing {NOUNS[subject]}{requested}: {rotation.why}"
    detail = {"keys": subject.value, "message": message}
    if rotation.by:
        detail["by"] = rotation.by
    return AuditEntry(
        fact=AuditFact.KEYS_ROTATED,
        detail=detail,
        distinct=f"{subject.value} {rotation.number}",
        at=format_time(rotation.at),
    )
