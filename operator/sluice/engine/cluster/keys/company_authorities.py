"""CAs from the company's PKI, for ``keys.ca`` and ``keys.clientsCa``.

Once checked, they are copied into the cluster's Secrets, so they stay in force whatever happens to their source.
A new CA begins a handover.

Only the CA that signs is copied to ``ca.crt``. Clients need the CAs above it, which are kept beside it.
"""

from datetime import datetime
from typing import Final

from sluice.api.certificates import Subject
from sluice.api.company_pki import CertificateSource
from sluice.api.keys import ClusterKeys
from sluice.engine.cluster.keys.authority import (
    COPIED,
    ISSUERS,
    SOURCE,
    KeySecret,
    authority_defect,
    chain_in,
    key_digest,
    key_pair_data,
    new_authority,
)
from sluice.engine.cluster.keys.company_certificate_sources import CertificateSources, SourceContents
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.kube.provided_pem import issuers_of
from sluice.manifests import cert_manager, names
from sluice.plan.cluster.keys.certificate_checks import CertificateChain, CertificateDefect
from sluice.plan.cluster.keys.company_pki import CertificateChoice, choose_by_lifetime
from sluice.plan.cluster.keys.rotations import KeyPolicy
from sluice.plan.problem import Problem
from sluice.plan.text import join_sentences

_KEPT: Final = "kept-"
"""Prefix of the files of a CA that somebody had put into the Secret. They may be the only copy of its key."""


class CompanyAuthorities:
    """Copies the CAs of ``keys.ca`` and ``keys.clientsCa`` into the cluster's Secrets, or reports ``problems``."""

    def __init__(self, objects: ClusterObjects, now: datetime) -> None:
        self._objects = objects
        self._cluster = objects.cluster
        self._now = now
        self._listeners = KeySecret(objects, names.cluster_ca_secret(objects.cluster.name), Subject.CA)
        self._clients = KeySecret(objects, names.clients_ca_secret(objects.cluster.name), Subject.CLIENTS_CA)
        self.problems: list[Problem] = []

    async def ensure(self) -> None:
        """Copy company CAs that pass the checks. If the spec no longer names a source, create Sluice's own CA.

        Raises:
            UserError, WaitingError: a new cluster lacks a CA, and isn't begun with another one.
        """
        keys = self._cluster.spec.keys or ClusterKeys()
        for secret, source in ((self._listeners, keys.ca), (self._clients, keys.clients_ca)):
            if source is not None:
                await self._adopt(secret, source)
            elif SOURCE in secret.data:
                await self._drop_source(secret)

        lacking = (keys.ca and not self._listeners.exists) or (keys.clients_ca and not self._clients.exists)
        if lacking and not self._objects.all("StatefulSet"):
            # A problem that needs a person comes first.
            first = min(self.problems, key=lambda problem: problem.waiting)
            message = join_sentences(problem.message for problem in self.problems)
            if first.waiting:
                raise WaitingError(first.reason, message)
            raise UserError(first.reason, message)

    async def _drop_source(self, secret: KeySecret) -> None:
        """Replace a copied CA with one of Sluice's own. A CA that somebody else has put into the Secret is kept."""
        if _has_foreign_key(secret):
            await secret.write({SOURCE: None, COPIED: None})
            return
        lifetime = KeyPolicy.of(self._cluster.spec).lifetime(secret.subject)
        own = new_authority(self._cluster.name, secret.subject, self._now, lifetime)
        await secret.write({**key_pair_data(own), SOURCE: None, COPIED: None})

    def notes(self) -> list[str]:
        """Warnings on hand-placed CAs that were moved aside in their Secret for a CA of ``spec.keys``."""
        return [
            "spec.keys specifies another CA, so Sluice doesn't use the CA that was added manually to Secret "
            f"{secret.name}. That CA is kept in the Secret as {stem}.crt and {stem}.key. Save both files, and remove "
            "them from the Secret"
            for secret in (self._listeners, self._clients)
            for stem in sorted({key.partition(".")[0] for key in secret.data if key.startswith(_KEPT)})
        ]

    def above(self, authorities: str) -> str:
        """The CAs above these listeners' CAs. OpenSSL trusts an intermediate CA only with them."""
        known = self._listeners.data.get(ISSUERS, "")
        return "".join(issuer for ca in pki.certificates_in(authorities) for issuer in issuers_of(ca, known))

    def with_intermediates(self, pair: KeyPair, authorities: str) -> KeyPair:
        """A broker's certificate with the intermediate CAs above it, for clients that trust only the company's root."""
        known = self._listeners.data.get(ISSUERS)
        if not known:
            return pair
        return KeyPair("".join([pair.cert_pem, *issuers_of(pair.cert_pem, authorities + known)[:-1]]), pair.key_pem)

    async def _adopt(self, secret: KeySecret, source: CertificateSource) -> None:
        """Copy the CA that ``source`` offers into the cluster's ``secret`` if it is usable, and report any defect.

        If somebody has put a CA into that Secret by hand, it is kept under another name, because this may be the only
        copy of its key.
        """
        cluster = self._cluster
        for_listeners = secret is self._listeners
        purpose = "listeners" if for_listeners else "clients"
        common_name = f"Kafka {purpose} CA of {cluster.namespace}/{cluster.name}"
        fields = cert_manager.ca_certificate_fields(common_name, source.duration)
        name = names.issued_certificate(cluster.name, f"{purpose}-ca")
        offer = await CertificateSources(self._objects, self._now).read(source, name, fields)

        choice = self._choose(secret, offer)
        taken = choice.taken
        if taken is not None:
            values = {
                "ca.crt": taken.first.pem,
                "ca.key": taken.key_pem,
                SOURCE: offer.secret_name,
                COPIED: key_digest(taken.key_pem),
            }
            if _has_foreign_key(secret) and secret.pair.key_pem != taken.key_pem:
                values |= key_pair_data(secret.pair, f"{_KEPT}{key_digest(secret.pair.key_pem)[:8]}")
            if for_listeners:
                values |= self._issuers(taken)
            await secret.write(values)

        defect = offer.to_report(choice.defect)
        if defect is not None:
            field_name = "keys.ca" if for_listeners else "keys.clientsCa"
            consequence = "The current CA remains in use" if secret.exists else "Until then, Sluice creates no nodes"
            self.problems.append(defect.as_problem(field_name, consequence))

    def _choose(self, secret: KeySecret, offer: SourceContents) -> CertificateChoice:
        """Decide whether the offered CA is copied to ``secret``. Returns the chain to copy, a defect, or both."""
        chain = offer.chain
        for_listeners = secret is self._listeners
        if isinstance(chain, CertificateDefect):
            return CertificateChoice(None, chain)
        if defect := self._find_obstacle(secret, offer) or authority_defect(
            self._objects, secret.subject, chain, self._now
        ):
            return CertificateChoice(None, defect)
        stored = chain_in(self._objects, secret.name, self._now)
        return choose_by_lifetime(chain, stored, self._now) if for_listeners else CertificateChoice(chain)

    def _find_obstacle(self, secret: KeySecret, offer: SourceContents) -> CertificateDefect | None:
        """Return the reason why the offered CA can't be copied to Sluice's own ``secret``, or None if it can."""
        if offer.secret_name in (self._listeners.name, self._clients.name):
            return CertificateDefect(
                "Sluice uses this Secret for its own copy of the CA. Provide your CA in a Secret with another name"
            )
        existing = self._objects.get("Secret", secret.name) or {}
        for owner in existing.get("metadata", {}).get("ownerReferences") or ():
            if owner.get("controller") and owner["kind"] != self._cluster.key.kind:
                return CertificateDefect(
                    f"the CA can't be copied to Secret {secret.name}, because {owner['kind']} {owner['name']} "
                    "controls that Secret. Configure that controller to write to another Secret"
                )
        return None

    def _issuers(self, chain: CertificateChain) -> dict[str, str]:
        """The CAs above a new listeners' CA, and above those that are still trusted."""
        signer = self._objects.read_secret(names.cluster_issuer_secret(self._cluster.name))
        previous = self.above("".join(text for key, text in sorted(signer.items()) if key.endswith(".crt")))
        issuers = [*(cert.pem for cert in chain.certificates[1:]), *pki.certificates_in(previous)]
        return {ISSUERS: "".join(dict.fromkeys(issuers))}


def _has_foreign_key(secret: KeySecret) -> bool:
    """Whether the Secret has a key that Sluice has neither created nor copied."""
    return bool(secret.pair.key_pem) and not secret.has_own_name and not secret.is_copy
