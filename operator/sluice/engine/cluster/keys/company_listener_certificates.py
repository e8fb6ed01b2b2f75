"""Certificates from the company's PKI that brokers present at listeners, instead of Sluice's own.

Once checked, they are copied into a Secret of the cluster, so they stay in force whatever happens to their source.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.company_pki import ListenerCertificate
from sluice.api.duration import milliseconds
from sluice.api.listener import ListenerType
from sluice.api.objects import Cluster
from sluice.engine.cluster.advertised_hosts import host_of, hosts_in_use, listeners_in_use
from sluice.engine.cluster.keys import client_trust
from sluice.engine.cluster.keys.client_trust import SecretsWithoutCa, find_users_lacking_ca
from sluice.engine.cluster.keys.company_certificate_sources import CertificateSources
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.kube.pki import KeyPair
from sluice.kube.provided_pem import stored_chain
from sluice.manifests import cert_manager, labels, names
from sluice.manifests.node import Node
from sluice.plan.cluster.keys import company_pki
from sluice.plan.cluster.keys.certificate_checks import CertificateChain, CertificateDefect, is_address
from sluice.plan.cluster.keys.certificates import service_name_forms
from sluice.plan.cluster.keys.company_pki import CertificateWait, ListenerClients, ListenerHosts, TrustedRoot
from sluice.plan.cluster.keys.rotations import CertificateLife, KeyPolicy
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.login_classes import explain_missing_keys
from sluice.plan.problem import Problem
from sluice.plan.times import format_time

_PART: Final = "presented"


@dataclass(frozen=True, kw_only=True)
class PresentedCertificates:
    """Certificates that brokers present instead of Sluice's own.

    Attributes:
        pairs: key and chain, by the name of the listener.
        postponed: brokers that are neither created nor changed, as a certificate lacks their names.
        lives: validity of each certificate, by the name of its source's Secret.
        notes: sentences on certificates that wait for clients.
        switch_at: the time at which brokers switch to the first waiting certificate.
    """

    pairs: Mapping[str, KeyPair] = field(default_factory=dict)
    postponed: frozenset[int] = frozenset()
    lives: Mapping[str, CertificateLife] = field(default_factory=dict)
    problems: Sequence[Problem] = ()
    notes: Sequence[str] = ()
    switch_at: datetime | None = None

    def unserved(self, cluster: Cluster) -> frozenset[str]:
        """Names of listeners whose own certificate isn't in use yet. Clients aren't sent to such a new listener."""
        return frozenset(
            item.name for item in cluster.spec.listeners if item.certificate and item.name not in self.pairs
        )


def presented_before_reload(cluster: Cluster) -> PresentedCertificates:
    """No company certificates, as brokers can't reload keys yet; with a problem if the spec asks for some."""
    if not company_pki.sources_of(cluster.spec):
        return PresentedCertificates()
    wait = CertificateDefect(f"your certificates aren't used yet: {explain_missing_keys(cluster)}", transient=True)
    return PresentedCertificates(
        problems=[wait.as_problem("keys", "Until then, brokers present Sluice's own certificates")]
    )


@dataclass(frozen=True, kw_only=True)
class _CheckedListener:
    """A listener's ``current`` certificate, the accepted offer (``taken``), and the defect to ``report``."""

    name: str
    asked: ListenerCertificate
    hosts: ListenerHosts
    current: CertificateChain | None
    taken: CertificateChain | None = None
    report: CertificateDefect | None = None

    def choose_chain(self, wait: CertificateWait | None) -> CertificateChain | None:
        """The certificate to present: the new one, unless it has to wait."""
        return self.taken if self.taken is not None and wait is None else self.current

    def list_defects(self, wait: CertificateWait | None) -> list[CertificateDefect]:
        """The defects to report. A wait counts as one unless its end is planned."""
        defects = []
        if self.report:
            defects.append(self.report)
        if wait and not wait.planned:
            defects.append(CertificateDefect(wait.why, transient=True))
        return defects


class ListenerCertificates:
    """Reconciles the company certificates of a cluster's listeners. A cluster without any costs no request."""

    def __init__(self, context: Context, objects: ClusterObjects) -> None:
        self._context = context
        self._objects = objects
        self._cluster = objects.cluster
        self._now = context.clock()
        self._name = names.listener_certificates_secret(objects.cluster.name)

    async def ensure(self, brokers: Sequence[Node], where: Addresses, *, reloaded: bool) -> PresentedCertificates:
        """Decide which of the user's certificates each listener presents, and store these in the cluster's Secret.

        A certificate with a new root CA waits until clients can trust that root, so the roots are published first.
        ``where`` has the brokers' addresses. ``reloaded`` means that every broker has loaded its latest files.
        """
        checked = [
            await self._check_certificate(listener.name, listener.certificate, where)
            for listener in self._cluster.spec.listeners
            if listener.certificate is not None
        ]
        of_removed_listeners = self._read_stored_chains(where.removed)
        roots, secrets_without_root, problems = await self._publish(
            checked, of_removed_listeners.values(), reloaded=reloaded
        )

        chains: dict[str, CertificateChain] = {}
        postponed: set[int] = set()
        notes = []
        switch_times = []
        for listener in checked:
            wait = self._why_wait(listener, roots, secrets_without_root)
            chain = listener.choose_chain(wait)
            if chain is not None:
                chains[listener.name] = chain
            uncovered_brokers = self._find_stopped_brokers(listener, chain, brokers)
            postponed |= uncovered_brokers
            if wait and wait.planned:
                notes += _describe_planned_switch(listener, wait, secrets_without_root)
                switch_times.append(wait.planned.replace(microsecond=0))
            for defect in listener.list_defects(wait):
                problems.append(_problem(listener.name, defect, chain, uncovered_brokers, self._now))

        await self._record(of_removed_listeners | chains)
        with self._objects.attempt():
            await CertificateSources(self._objects, self._now).delete_unused(where.removed)

        pairs = {
            name: KeyPair(chain.presented_pem, chain.key_pem)
            for name, chain in chains.items()
            if chain.valid_at(self._now)
        }
        lives = self._list_lives(checked, chains)
        return PresentedCertificates(
            pairs=pairs,
            postponed=frozenset(postponed),
            lives=lives,
            problems=problems,
            notes=notes,
            switch_at=min(switch_times, default=None),
        )

    def _find_stopped_brokers(
        self, listener: _CheckedListener, chain: CertificateChain | None, brokers: Sequence[Node]
    ) -> frozenset[int]:
        """The brokers whose host the certificate doesn't cover. Without a valid one, all brokers of a new cluster."""
        if chain is not None and chain.valid_at(self._now):
            return listener.hosts.uncovered_brokers(chain)
        is_new_cluster = all(self._objects.get("StatefulSet", node.name) is None for node in brokers)
        return frozenset(node.id for node in brokers) if is_new_cluster else frozenset()

    def _list_lives(
        self, checked: Sequence[_CheckedListener], chains: Mapping[str, CertificateChain]
    ) -> dict[str, CertificateLife]:
        """The period of validity of each listener's certificate, by the certificate's source."""
        lives = {}
        for listener in checked:
            chain = chains.get(listener.name)
            if chain is not None:
                source = self._source(listener.name, listener.asked)
                lives[source] = CertificateLife(chain.first.not_before, chain.not_after)
        return lives

    def _read_stored_chains(self, listeners: Collection[str]) -> dict[str, CertificateChain]:
        """The certificates that brokers present at these listeners, as far as they have their own."""
        files = self._objects.read_secret(self._name)
        chains = {}
        for listener in listeners:
            chain = stored_chain(files.get(f"{listener}.key", ""), files.get(f"{listener}.crt", ""), self._now)
            if chain is not None:
                chains[listener] = chain
        return chains

    def _source(self, listener: str, asked: ListenerCertificate) -> str:
        return asked.secret_name or names.issued_certificate(self._cluster.name, listener)

    def _hosts(self, listener: str, asked: ListenerCertificate, where: Addresses) -> ListenerHosts:
        """The host names for a listener's certificate: of its bootstrap address, of each broker, and further ones.

        The further ones are ``additionalNames``, and the hosts that brokers still advertise until their next restart.
        """
        addresses = {node: known[listener] for node, known in where.advertised.items() if listener in known}
        broker_hosts = {node: host_of(address) for node, address in addresses.items()}
        servers = where.bootstrap.get(listener, "")
        # If no single host leads to all brokers, the bootstrap address is just the list of the brokers' addresses.
        lists_brokers = servers == ",".join(addresses.values())
        in_use = hosts_in_use(self._objects)
        previous = (in_use.get(names.broker_service(self._cluster.name, listener, node)) for node in where.advertised)
        bootstrap = frozenset([host_of(servers)] if servers and not lists_brokers else [])
        return ListenerHosts(bootstrap, broker_hosts, frozenset([*asked.additional_names, *filter(None, previous)]))

    def _list_further_bootstrap_names(self, listener: str) -> list[str]:
        """The names of ``spec.bootstrapServices`` that lead to a listener. A certificate without them is still used."""
        spec = self._cluster.spec
        if not any(item.name == listener and item.type is ListenerType.CLUSTER_IP for item in spec.listeners):
            return []
        domain = self._context.settings.cluster_domain
        forms = (service_name_forms(entry.name, self._cluster.namespace, domain) for entry in spec.bootstrap_services)
        return sorted(set().union(*forms))

    async def _check_certificate(self, listener: str, asked: ListenerCertificate, where: Addresses) -> _CheckedListener:
        """Read the certificate that a listener's source offers, and decide whether it may replace the current one."""
        hosts = self._hosts(listener, asked, where)
        current = self._read_stored_chains([listener]).get(listener)
        checked = _CheckedListener(name=listener, asked=asked, hosts=hosts, current=current)
        if not hosts.brokers or (where.incomplete and checked.current is None):
            return checked  # the names aren't known yet, which is reported as a missing address
        needed = hosts.all
        requested = list(dict.fromkeys([*needed, *self._list_further_bootstrap_names(listener)]))
        fields = cert_manager.listener_certificate_fields(
            [name for name in requested if not is_address(name)], list(filter(is_address, requested)), asked.duration
        )
        offer = await CertificateSources(self._objects, self._now).read(asked, self._source(listener, asked), fields)
        choice = company_pki.choose_certificate(offer.chain, checked.current, needed, self._now)
        return replace(checked, taken=choice.taken, report=offer.to_report(choice.defect))

    async def _publish(
        self, checked: Sequence[_CheckedListener], previous: Collection[CertificateChain], *, reloaded: bool
    ) -> tuple[dict[str, TrustedRoot], dict[str, SecretsWithoutCa], list[Problem]]:
        """Record in the trust ConfigMap which root CAs clients need for the listeners' certificates.

        ``previous`` are the certificates of removed listeners, which brokers may still present. A root gets its
        ``since`` time once it is in the cluster's ``ca.crt`` and no User's Secret is waiting for it.

        Returns the roots by PEM, the Users' Secrets that don't contain each root, and the problem if the ConfigMap
        can't be written.
        """
        recorded = client_trust.recorded_roots(self._objects)
        published = client_trust.published_certificates(self._objects)
        in_use = {listener.current.root.pem for listener in checked if listener.current is not None}
        needed = in_use | {listener.taken.root.pem for listener in checked if listener.taken is not None}
        of_removed_listeners = {chain.root.pem for chain in previous}
        roots = company_pki.next_roots(recorded, needed | of_removed_listeners, self._now, reloaded=reloaded)

        secrets_without_root = dict.fromkeys(needed, SecretsWithoutCa())
        for pem in needed.intersection(published):
            is_awaited = roots[pem].since is None
            if pem not in in_use:  # a root that is in use already doesn't have to be followed into Users' Secrets
                secrets_without_root[pem] = await find_users_lacking_ca(
                    self._context, self._cluster, pem, set(published), waiting=is_awaited
                )
            if is_awaited and not secrets_without_root[pem].awaited:
                roots[pem] = TrustedRoot(since=self._now)

        try:
            await client_trust.publish_trust_bundle(self._objects, roots)
        except (UserError, WaitingError) as error:
            return {}, {}, [Problem(error.reason, error.message, waiting=isinstance(error, WaitingError))]
        if roots.keys() != recorded.keys():
            self._context.enqueue(self._cluster.key)  # the next reconciliation writes ca.crt
        return roots, secrets_without_root, []

    def _why_wait(
        self, listener: _CheckedListener, roots: Mapping[str, TrustedRoot], lacking: Mapping[str, SecretsWithoutCa]
    ) -> CertificateWait | None:
        """Return the reason why brokers can't switch to the listener's new certificate yet, or None.

        The decision depends on whether the listener may have clients, and on whether and since when their Secrets
        contain the new root certificate. ``lacking`` lists, by root certificate, the Secrets that don't contain it.
        """
        if listener.taken is None:
            return None
        pem = listener.taken.root.pem
        # A backup may lack the status, so a certificate that brokers present counts too.
        is_presented = listener.current is not None and listener.name in listeners_in_use(self._objects)
        clients = ListenerClients(
            exists=is_presented or any(served.name == listener.name for served in self._cluster.status.listeners),
            published=pem in roots and pem in client_trust.published_certificates(self._objects),
            since=roots.get(pem, TrustedRoot()).since,
            lacking=lacking.get(pem, SecretsWithoutCa()).awaited,
        )
        configured = listener.asked.switch_after
        wait = (
            timedelta(milliseconds=milliseconds(configured)) if configured else KeyPolicy.of(self._cluster.spec).overlap
        )
        return company_pki.find_certificate_wait(listener.taken, listener.current, clients, wait, self._now)

    async def _record(self, chains: Mapping[str, CertificateChain]) -> None:
        if chains:
            data = {f"{name}.crt": chain.pem for name, chain in chains.items()}
            data |= {f"{name}.key": chain.key_pem for name, chain in chains.items()}
            body = self._objects.owned_secret(self._name, data)
            body["metadata"]["labels"][labels.PART] = _PART
            await self._objects.ensure(body)
        elif (present := self._objects.get("Secret", self._name)) is not None:
            await self._objects.discard(present)


def _describe_planned_switch(
    listener: _CheckedListener, wait: CertificateWait, lacking: Mapping[str, SecretsWithoutCa]
) -> list[str]:
    notes = [f"listener {listener.name}: {wait.why}"]
    if listener.taken:
        notes += lacking.get(listener.taken.root.pem, SecretsWithoutCa()).notes("the new root CA")
    return notes


def _problem(
    listener: str, defect: CertificateDefect, chain: CertificateChain | None, stopped: frozenset[int], now: datetime
) -> Problem:
    """The problem for a listener's certificate defect, saying what brokers present meanwhile."""
    if chain is not None and chain.valid_at(now):
        meanwhile = f"Brokers keep their current certificate, which expires at {format_time(chain.not_after)}"
        if stopped:
            meanwhile += ". Brokers whose host names aren't in that certificate aren't created or changed"
    elif stopped:
        meanwhile = "Until then, Sluice creates no brokers"
    else:
        meanwhile = "Until then, brokers present Sluice's own certificates"
    return defect.as_problem(f"listener {listener}", meanwhile)
