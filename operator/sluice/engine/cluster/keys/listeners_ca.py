"""The listeners' CA, which signs the brokers' certificates, and the steps that replace it with a new CA."""

from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from typing import Final

from sluice.api.certificates import KeyStatus, Subject
from sluice.api.objects import key_of
from sluice.api.reasons import Reason
from sluice.engine.cluster.keys.authority import (
    KeySecret,
    WantedAuthority,
    bundle_certificates,
    key_pair_data,
    life_of,
    write_client_secret,
)
from sluice.engine.cluster.keys.client_trust import SecretsWithoutCa, find_users_lacking_ca
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.kube.provided_pem import with_issuers
from sluice.manifests import names
from sluice.plan.cluster.keys.ca_handover import BrokerKeys, CaHandover, Signer, plan_ca_handover, recover_signer
from sluice.plan.cluster.keys.rotations import KeyPolicy
from sluice.plan.times import format_time

_PREVIOUS: Final = "former.crt"
_ANNOUNCED: Final = "announced.crt"
_ANNOUNCED_AT: Final = "announced-at"


class ListenersAuthority:
    """The CA that signs brokers' listener certificates, and its handover to a new CA.

    Attributes:
        wanted: the CA that should sign.
        issuer: the Secret with the record of the handover. It also has the history of the brokers' certificates.
        signing: the CA that signs now; None if its key is lost.
        trusted: the CAs that brokers trust: those that sign. With the company's root, anybody who has one of its
            certificates could log in.
        chains: the trusted CAs with the rest of their ``ca.crt``, for the operator and for clients.

    Args:
        further: gives the certificates that clients need besides these CAs.
    """

    def __init__(self, context: Context, objects: ClusterObjects, further: Callable[[str], str]) -> None:
        self._further = further
        self._context = context
        self._objects = objects
        self._cluster = objects.cluster
        name = objects.cluster.name
        self.wanted = WantedAuthority(context, objects, names.cluster_ca_secret(name), Subject.CA)
        self.issuer = KeySecret(objects, names.cluster_issuer_secret(name), Subject.CERTIFICATES)
        facts = pki.inspect_certificate(self.issuer.pair, self.issuer.pair.cert_pem)
        self.signing = self.issuer.pair if facts is not None else None
        self.trusted = self.chains = ""
        self._step = CaHandover(Signer(None))
        self._left_out: list[str] = []

    async def hand_over(
        self, wanted: KeyPair, brokers: Sequence[BrokerKeys], certificates_end: datetime | None
    ) -> None:
        """Take the next step in replacing the CA that signs the brokers' certificates with the CA ``wanted``.

        The step is recorded in the issuer's Secret, and the CAs that clients have to trust are published. This updates
        ``self.signing``, ``self.trusted`` and ``self.chains``. ``certificates_end`` is shortly before the first
        broker's certificate expires, and is the handover's deadline if the current CA is lost.
        """
        now = self._context.clock()
        new_ca = pki.certificates_in(wanted.cert_pem)[0]
        present = self._read(new_ca, brokers)
        life = life_of(self.signing.cert_pem) if self.signing else None
        lacking = SecretsWithoutCa()
        if new_ca != present.authority:
            lacking = await self._find_secrets_without(new_ca, present)
        self._step = plan_ca_handover(
            new_ca,
            present,
            brokers,
            unaware=lacking.awaited,
            overlap=KeyPolicy.of(self._cluster.spec).overlap,
            last_moment=life.last_moment if life else certificates_end or now,
            now=now,
        )
        self._left_out = lacking.notes("the new CA")

        signer = self._step.signer
        if signer.authority == new_ca:
            self.signing = wanted
        previous = bundle_certificates(*signer.previous)
        record: dict[str, str | None] = {}
        if self.signing:
            record.update(key_pair_data(self.signing))
        record[_PREVIOUS] = previous or None
        record[_ANNOUNCED] = signer.announced
        record[_ANNOUNCED_AT] = format_time(signer.announced_at) if signer.announced_at else None
        await self.issuer.write(record)

        self.trusted = bundle_certificates(new_ca, signer.authority or "", previous)
        signing_ca = self.signing.cert_pem if self.signing else ""
        await self._publish(bundle_certificates(wanted.cert_pem, signing_ca, previous))
        if signer.authority != present.authority:
            self._report_replacement()

    def _report_replacement(self) -> None:
        message = ". ".join(["the brokers' certificates are now signed by the new listeners' CA", *self._left_out])
        self._context.events.publish(
            self._cluster, "Warning" if self._left_out else "Normal", Reason.AUTHORITY_REPLACED, message
        )

    def status(self) -> KeyStatus:
        """The entry of the listeners' CA in ``status.keys``, with the progress of a handover."""
        under_way = self._step.under_way and ". ".join([self._step.under_way, *self._left_out])
        return self.wanted.status(under_way).model_copy(update={"signs_at": self._step.signs_at})

    def _read(self, wanted: str, brokers: Sequence[BrokerKeys]) -> Signer:
        """Read the state of the handover from the issuer's Secret: the signing, previous and announced CAs.

        If the signing CA is lost, it is inferred from the certificates and truststores that the ``brokers`` have.
        """
        data = self.issuer.data
        if self.signing is None:
            known = recover_signer(wanted, brokers)
            authority = known.authority
            previous = known.previous
        else:
            authority = next(iter(pki.certificates_in(self.signing.cert_pem)), None)
            previous = frozenset()
        previous = previous.union(pki.certificates_in(data.get(_PREVIOUS, "")))
        try:
            announced_at = datetime.fromisoformat(data.get(_ANNOUNCED_AT, "")).astimezone(UTC)
        except ValueError:
            return Signer(authority, previous)
        return Signer(authority, previous, data.get(_ANNOUNCED), announced_at)

    async def _publish(self, given: str) -> None:
        """Write the CAs that clients trust, and have the Secrets of Users and of replays' workers follow."""
        name = names.ca_cert_secret(self._cluster.name)
        before = self._objects.read_secret(name).get("ca.crt")
        self.chains = bundle_certificates(with_issuers(given, before or ""))
        trusted = bundle_certificates(self.chains, self._further(self.trusted))
        await write_client_secret(self._objects, name, {"ca.crt": trusted})
        if before not in (None, trusted):
            for kind in ("User", "ReplayJob", "Archive"):
                for body in self._context.index.of_cluster(self._cluster.key, kind):
                    self._context.enqueue(key_of(body))

    async def _find_secrets_without(self, wanted: str, present: Signer) -> SecretsWithoutCa:
        """Secrets for clients that have the CA in force, but not ``wanted``."""
        own = names.ca_cert_secret(self._cluster.name)
        in_force = {present.authority, *present.previous}
        announced = wanted == present.announced
        lacking = await find_users_lacking_ca(self._context, self._cluster, wanted, in_force, waiting=not announced)
        if announced or wanted in pki.certificates_in(self._objects.read_secret(own).get("ca.crt", "")):
            return lacking
        return SecretsWithoutCa([own], lacking.left_out)
