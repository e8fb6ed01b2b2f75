"""The Secret of a CA: created, checked, and given a new CA when that is requested or due."""

import hashlib
import secrets
from collections.abc import Collection, Mapping
from contextlib import nullcontext
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import metadata_of
from sluice.api.certificates import NOUNS, KeyStatus, Subject
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.kube.provided_pem import stored_chain
from sluice.manifests import labels, names
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.plan.cluster.keys import certificate_checks as checks
from sluice.plan.cluster.keys.certificate_checks import CertificateChain, CertificateDefect
from sluice.plan.cluster.keys.rotations import (
    CertificateLife,
    KeyPolicy,
    RotationHistory,
    open_rotation_request,
    plan_key_rotation,
    status_before,
)
from sluice.plan.problem import Problem

_KINDS: Final = {Subject.CA: "cluster", Subject.CLIENTS_CA: "clients", Subject.QUORUM_CA: "quorum"}
"""The word in a CA's common name."""
_FIELDS: Final = {
    Subject.CA: "caLifetime",
    Subject.CLIENTS_CA: "clientsCaLifetime",
    Subject.QUORUM_CA: "quorumCaLifetime",
}
SOURCE: Final = "source"
"""The Secret from which a CA was copied. It tells a copy from a CA that somebody has put there."""
COPIED: Final = "source-digest"
"""Digest of the key that was copied. It tells the copy from a CA that somebody has put over it."""
_LONGEST_NAME: Final = 64
ISSUERS = "issuers.crt"
"""The CAs above a listeners' CA that was copied from a source."""


class KeySecret:
    """A Secret with a CA and its rotation history, which one write changes together. It outlives its cluster."""

    def __init__(self, objects: ClusterObjects, name: str, subject: Subject) -> None:
        self._objects = objects
        self.name = name
        self.subject = subject
        self.before = status_before(subject, objects.cluster.annotations, objects.cluster.status.keys)
        """The subject's status before this reconciliation."""
        self.warnings: list[str] = []
        """Sentences on a CA that signs though it has a defect."""
        self._outdated = False

    @property
    def exists(self) -> bool:
        """Whether there is such a Secret."""
        return self._objects.get("Secret", self.name) is not None

    @property
    def data(self) -> dict[str, str]:
        """The Secret's decoded values."""
        return self._objects.read_secret(self.name)

    @property
    def pair(self) -> KeyPair:
        """The CA's certificate and key in the Secret, which may be unusable."""
        return KeyPair(self.data.get("ca.crt", ""), self.data.get("ca.key", ""))

    @property
    def history(self) -> RotationHistory:
        """The rotation history in the Secret's annotation."""
        meta = metadata_of(self._objects.get("Secret", self.name) or {})
        return RotationHistory.read((meta.get("annotations") or {}).get(labels.ROTATIONS_ANNOTATION))

    @property
    def has_own_name(self) -> bool:
        """Whether the CA's common name shows that Sluice has created it."""
        return self._is_own(self.pair.cert_pem)

    @property
    def is_copy(self) -> bool:
        """Whether its CA was checked and copied from a source in ``spec.keys``."""
        return self.data.get(COPIED) == key_digest(self.pair.key_pem)

    def _is_own(self, pem: str) -> bool:
        subject = next(iter(pki.leaf_certificates(pem).values()), "")
        return subject.startswith(f"CN={_common_name(self._objects.cluster.name, self.subject)}")

    def refusal(self, in_force: Collection[str], now: datetime) -> UserError | None:
        """The error if the Secret's CA must not replace the CAs that sign now (``in_force``); else None.

        A CA with a defect gets a warning instead if it signs already, or if there is no other.
        """
        why = why_unusable(self.pair, now)
        if why is not None:
            return unusable_ca_error(self.name, why)
        if self.has_own_name or self.is_copy:
            return None

        why = self._explain_defect(now)
        if why is not None and in_force and pki.first_certificate(self.pair.cert_pem) not in in_force:
            return UserError(Reason.CERTIFICATE_REFUSED, f"Secret {self.name}: {why}")
        self.warnings = [f"the CA in Secret {self.name} is in use, but {why}"] if why else []
        return None

    def _explain_defect(self, now: datetime) -> str | None:
        chain = chain_in(self._objects, self.name, now)
        if not chain:
            return "ca.key or ca.crt is malformed. Replace them with valid files"
        defect = authority_defect(self._objects, self.subject, chain, now)
        return defect.message if defect else None

    def replaced_ca_error(self, in_force: Collection[str]) -> UserError | None:
        """Return an error if the Secret contains a CA that Sluice has already replaced, as after a restore of a backup.

        ``in_force`` are the CAs that sign now, as PEM. A CA that the user provided is never reported. The result is
        also stored in ``self._outdated``, for `status`.
        """
        if self.why_kept is not None:
            return None
        created = pki.certificate_start(self.pair.cert_pem)
        if created is None:
            return None

        # The CA is outdated if its successor already signs, or if it was created before any of `later_times`.
        history = self.history
        successor = pki.first_certificate(self.data.get("next.crt", ""))
        later_times = [pki.certificate_start(ca) for ca in in_force if self._is_own(ca)]
        # The status has counted more rotations than this Secret knows of.
        if history.number < (self.before.rotations or 0):
            later_times.append(self.before.since)
        elif history.latest and not successor:  # (A successor is older than the rotation with which it takes over.)
            later_times.append(history.latest.replace(microsecond=0))
        self._outdated = successor in in_force or any(time is not None and created < time for time in later_times)
        if not self._outdated:
            return None

        remedy = f"run kubectl sluice rotate cluster {self._objects.cluster.name} --{self.subject.value}"
        if self.subject is Subject.QUORUM_CA:
            remedy = "delete the Secret"
        return UserError(
            Reason.IDENTITY_MISMATCH,
            f"Secret {self.name} contains an old CA that Sluice has already replaced, and that may have leaked. If a "
            "tool overwrites this Secret, stop the tool. Then restore the Secret's latest version or, to get a new "
            f"CA, {remedy}",
        )

    @property
    def life(self) -> CertificateLife | None:
        """The CA's validity period. For Sluice's own CAs, the start is corrected for their backdating."""
        if self.has_own_name or (facts := pki.inspect_certificate(self.pair, self.pair.cert_pem)) is None:
            return life_of(self.pair.cert_pem)
        return CertificateLife(facts.not_before, facts.not_after)

    @property
    def why_kept(self) -> str | None:
        """The reason not to replace a CA that Sluice hasn't created: the Secret may have the only copy of its key."""
        if self.subject not in _KINDS:
            return None
        source = self.data.get(SOURCE)
        if source is None and self.has_own_name:
            return None
        return (
            f"you provided {NOUNS[self.subject]} in Secret {source or self.name}, so Sluice doesn't replace it: "
            "provide the next CA yourself"
        )

    def lifetime_problems(self) -> list[Problem]:
        """The problem of a lifetime in the spec for a CA that Sluice doesn't replace."""
        lifetime = KeyPolicy.of(self._objects.cluster.spec).configured_lifetime(self.subject)
        if lifetime is None or (why := self.why_kept) is None:
            return []
        return [Problem(Reason.INVALID_SPEC, f"{why}, and remove spec.keys.{_FIELDS[self.subject]}")]

    def due_rotation(self, renew_at: datetime | None, now: datetime) -> RotationHistory | None:
        """The history to write with a new key if a rotation is requested or due; else None."""
        if self.why_kept is not None:
            return None
        return plan_key_rotation(
            self.subject, self._objects.cluster.annotations, self.history, self.before, renew_at, now
        )

    def report_deletion(self) -> None:
        """Add a problem to the cluster if only a finalizer keeps the Secret. No write would notice that for years."""
        body = self._objects.get("Secret", self.name)
        if body is not None and self._objects.is_ours(body) and "deletionTimestamp" in body["metadata"]:
            self._objects.refuse_foreign(body)

    async def write(self, changes: Mapping[str, str | None], history: RotationHistory | None = None) -> None:
        """Set or remove (None) values, if the Secret is still as it was seen. Other values stay."""
        values = {key: value for key, value in changes.items() if value is not None}
        body = self._objects.get("Secret", self.name)
        if body is None:
            body = await self._objects.create(self._objects.retained_secret(self.name, values))
        self._objects.refuse_foreign(body)
        stored = decode_secret(body)
        if history is not None or any(stored.get(key) != value for key, value in changes.items()):
            notes = {} if history is None else {labels.ROTATIONS_ANNOTATION: history.model_dump_json()}
            data = {**dict.fromkeys(changes), **encode_secret_data(values)}
            await self._objects.patch(body, {"metadata": {"annotations": notes}, "data": data})

    def status(
        self, life: CertificateLife | None, renew_at: datetime | None, under_way: str | None = None
    ) -> KeyStatus:
        """Build this CA's entry in ``status.keys``. ``under_way`` describes a handover that is in progress.

        ``request`` is the last value of the rotation annotation that was handled, by a rotation or by a refusal. The
        number of rotations is copied from the previous status, because it increases only after the audit entry.
        """
        annotations = self._objects.cluster.annotations
        why_kept = self.why_kept
        request = self.before.request
        refused = self.before.refused
        annotation = annotations.get(self.subject.annotation)
        if annotation and annotation == self.history.request:
            request = annotation
            refused = None
        elif why_kept and open_rotation_request(self.subject, annotations, self.history, self.before):
            request = annotation
            refused = f"{why_kept}. To clear this message, remove the cluster's annotation {self.subject.annotation}"
        if self._outdated and self.before.since and self.before.expires:
            life = CertificateLife(self.before.since, self.before.expires)  # these dates expose the old CA
        return KeyStatus(
            since=life and life.since.replace(microsecond=0),
            expires=life and life.ends,
            renew_at=renew_at.replace(microsecond=0) if renew_at and not why_kept else None,
            under_way=under_way,
            rotations=self.before.rotations,
            request=request,
            refused=refused,
        )


class WantedAuthority:
    """The CA that should sign brokers' or Users' certificates. Putting a new CA into its Secret begins a handover.

    Attributes:
        problems: reasons that the Secret's CA, or its lifetime in the spec, isn't used.
    """

    def __init__(self, context: Context, objects: ClusterObjects, name: str, subject: Subject) -> None:
        self._context = context
        self._cluster = objects.cluster
        self._policy = KeyPolicy.of(objects.cluster.spec)
        self._subject = subject
        self.secret = KeySecret(objects, name, subject)
        self.problems: list[Problem] = []

    async def ensure(self, signing: KeyPair | None) -> KeyPair:
        """Create or rotate the wanted CA and return it; if it is refused, return ``signing``, the CA in force.

        Raises:
            UserError: neither can sign.
        """
        now = self._context.clock()
        secret = self.secret
        secret.report_deletion()
        if not secret.exists:
            if signing is not None:
                message = (
                    f"Secret {secret.name} was missing, so Sluice recreated it with the CA that is currently in use"
                )
                self._context.events.publish(self._cluster, "Warning", Reason.IDENTITY_MISMATCH, message)
            await secret.write(key_pair_data(signing or self._create_authority(now)))
        elif (history := secret.due_rotation(self._renew_at(), now)) is not None:
            new = self._create_authority(now)
            others = pki.certificates_in(secret.pair.cert_pem)[1:]
            await secret.write({"ca.crt": "".join([new.cert_pem, *others]), "ca.key": new.key_pem}, history)
        in_force = [pki.first_certificate(signing.cert_pem)] if signing and why_unusable(signing, now) is None else []
        error = secret.refusal(in_force, now) or secret.replaced_ca_error(in_force)
        if error is not None:
            if signing is None or not in_force:
                raise error
            self.problems.append(Problem(error.reason, f"{error.message}. Until then, the current CA remains in use"))
            return signing
        self.problems += secret.lifetime_problems()
        return secret.pair

    def status(self, under_way: str | None) -> KeyStatus:
        """The CA's entry in ``status.keys``. ``under_way``: the present step of its handover, in words."""
        return self.secret.status(self.secret.life, self._renew_at(), under_way)

    def _renew_at(self) -> datetime | None:
        life = self.secret.life
        return self._policy.renew_at(self._subject, life, self._context.clock()) if life else None

    def _create_authority(self, now: datetime) -> KeyPair:
        return new_authority(self._cluster.name, self._subject, now, self._policy.lifetime(self._subject))


async def write_client_secret(objects: ClusterObjects, name: str, data: Mapping[str, str]) -> bool:
    """Write a Secret with the ``ca.crt`` that clients or the operator trust, and return whether it has changed.

    Nodes may present another CA only after their clients have it. Otherwise, nodes' certificates are renewed even if
    Kubernetes refuses this Secret.

    Raises:
        UserError, WaitingError: the Secret can't be written, and has other CAs.
    """
    before = objects.read_secret(name)
    has_other_cas = before.get("ca.crt") not in (None, data["ca.crt"])
    with nullcontext() if has_other_cas else objects.attempt():
        await objects.ensure(objects.owned_secret(name, data))
    return objects.read_secret(name) != before


def new_authority(cluster: str, subject: Subject, now: datetime, lifetime: timedelta) -> KeyPair:
    """Create a CA with a unique common name: some clients tell the CAs of a bundle apart by name only."""
    return pki.make_authority(f"{_common_name(cluster, subject)} {secrets.token_hex(4)}"[:_LONGEST_NAME], now, lifetime)


def _common_name(cluster: str, subject: Subject) -> str:
    return f"{cluster} {_KINDS[subject]} CA"


def key_pair_data(pair: KeyPair, stem: str = "ca") -> dict[str, str]:
    """A certificate and its key as values of a Secret."""
    return {f"{stem}.crt": pair.cert_pem, f"{stem}.key": pair.key_pem}


def key_digest(key_pem: str) -> str:
    """A digest by which a key is recognised."""
    return hashlib.sha256(key_pem.encode()).hexdigest()


def life_of(pem: str) -> CertificateLife | None:
    """The validity period of the first certificate in a PEM text; None if there is no readable certificate."""
    since = pki.certificate_start(pem)
    ends = pki.certificate_expiry(pem)
    return None if since is None or ends is None else CertificateLife(since, ends)


def why_unusable(authority: KeyPair, now: datetime) -> str | None:
    """The reason that a CA can't sign."""
    try:
        pki.issue_certificate(authority, names.HANDSHAKE_PRINCIPAL, (), now)
    except pki.AuthorityError as error:
        return str(error)
    return None if pki.certificates_in(authority.cert_pem) else "ca.crt must contain certificates only"


def unusable_ca_error(secret: str, why: str) -> UserError:
    """The error for a CA that can't sign."""
    return UserError(Reason.IDENTITY_MISMATCH, f"Secret {secret}: {why}. Restore ca.crt and ca.key, or replace both")


def bundle_certificates(*texts: str) -> str:
    """The certificates of several texts, each once, in an order that doesn't change when another CA signs."""
    return "".join(sorted({pem for text in texts for pem in pki.certificates_in(text)}))


def authority_defect(
    objects: ClusterObjects, subject: Subject, chain: CertificateChain, now: datetime
) -> CertificateDefect | None:
    """Return the reason not to use ``chain`` as the CA for ``subject``, or None if it can be used.

    Besides its own defects, the clients' CA must not be related to a CA of the nodes, and the other way round.
    """
    name = objects.cluster.name
    of_clients = subject is Subject.CLIENTS_CA
    check = checks.clients_authority_defect if of_clients else checks.listeners_authority_defect
    of_nodes = (names.cluster_ca_secret(name), names.cluster_issuer_secret(name), names.quorum_ca_secret(name))
    others = of_nodes if of_clients else (names.clients_ca_secret(name), names.clients_issuer_secret(name))
    # (With this chain's certificates, so that it is seen if one of them has signed the other.)
    chains = filter(None, (chain_in(objects, secret, now, chain.pem) for secret in others))
    return check(chain, now) or next(filter(None, (checks.shared_ca_defect(chain, other) for other in chains)), None)


def chain_in(objects: ClusterObjects, secret: str, now: datetime, further: str = "") -> CertificateChain | None:
    """The CA in one of the cluster's Secrets, with the CAs above it; None if it is missing or damaged."""
    data = objects.read_secret(secret)
    issuers = objects.read_secret(names.cluster_ca_secret(objects.cluster.name)).get(ISSUERS, "")
    return stored_chain(data.get("ca.key", ""), "\n".join([data.get("ca.crt", ""), issuers, further]), now)
