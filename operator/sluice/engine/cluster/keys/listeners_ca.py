"""The CA that signs brokers' certificates now, and its handover to the one that is wanted."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence, Set
from datetime import UTC, datetime
from typing import Any, Final

from sluice.api.certificates import KeyStatus, Subject
from sluice.api.objects import Cluster, is_paused, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.engine.cluster.keys.authority import KeySecret, WantedAuthority, as_data, bundle, life_of
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests import labels, names
from sluice.manifests.metadata import decode
from sluice.plan.cluster.keys.handover import BrokerKeys, Handover, Signer, hand_over, recovered
from sluice.plan.cluster.keys.schedule import Policy
from sluice.plan.times import stamp

_FORMER: Final = "former.crt"
_ANNOUNCED: Final = "announced.crt"
_ANNOUNCED_AT: Final = "announced-at"


class ListenersAuthority:
    """The listeners' CA.

    Attributes:
        wanted: the CA that should sign.
        issuer: the Secret with the record of the handover. It also has the history of the brokers' certificates.
        signing: the CA that signs now; None if its key is lost.
        trusted: the CAs that brokers, the operator and clients trust.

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
        facts = pki.inspect(self.issuer.pair, self.issuer.pair.cert_pem)
        self.signing = self.issuer.pair if facts is not None else None
        self.trusted = ""
        self._step = Handover(Signer(None))

    async def hand_over(
        self, wanted: KeyPair, brokers: Sequence[BrokerKeys], certificates_end: datetime | None
    ) -> None:
        """Take the next step towards ``wanted``. ``certificates_end``: when the brokers' are about to expire."""
        now, first = self._context.clock(), pki.certificates_in(wanted.cert_pem)[0]
        present = self._read(first, brokers)
        life = life_of(self.signing.cert_pem) if self.signing else None
        step = self._step = hand_over(
            first,
            present,
            brokers,
            unaware=await self._unaware(first, present) if first not in (present.authority, present.announced) else (),
            overlap=Policy.of(self._cluster.spec).overlap,
            last_moment=life.last_moment if life else certificates_end or now,
            now=now,
        )
        signer, before = step.signer, self.signing.cert_pem if self.signing else ""
        self.signing = wanted if signer.authority == first else self.signing
        # (With the rest of its chain, without which OpenSSL doesn't trust an intermediate CA.)
        former = bundle(*signer.former, before if signer.former and signer.authority != present.authority else "")
        record: dict[str, str | None] = {
            **(as_data(self.signing) if self.signing else {}),
            _FORMER: former or None,
            _ANNOUNCED: signer.announced,
            _ANNOUNCED_AT: stamp(signer.announced_at) if signer.announced_at else None,
        }
        await self.issuer.write(record)
        self.trusted = bundle(wanted.cert_pem, self.signing.cert_pem if self.signing else "", former)
        await self._publish()
        if signer.authority != present.authority:
            message = "the new listeners' CA signs the brokers' certificates from now on"
            self._context.events.publish(self._cluster, "Normal", Reason.AUTHORITY_REPLACED, message)

    def status(self) -> KeyStatus:
        """Its status."""
        return self.wanted.status(self._step.under_way).model_copy(update={"signs_at": self._step.signs_at})

    def _read(self, wanted: str, brokers: Sequence[BrokerKeys]) -> Signer:
        data = self.issuer.data
        if self.signing is None:
            known = recovered(wanted, brokers)
            authority, former = known.authority, known.former
        else:
            authority, former = next(iter(pki.certificates_in(self.signing.cert_pem)), None), frozenset()
        former = former.union(pki.certificates_in(data.get(_FORMER, "")))
        try:
            announced_at = datetime.fromisoformat(data.get(_ANNOUNCED_AT, "")).astimezone(UTC)
        except ValueError:
            return Signer(authority, former)
        return Signer(authority, former, data.get(_ANNOUNCED), announced_at)

    async def _publish(self) -> None:
        """Write the CAs that clients trust, and have the Secrets of Users and of replays' workers follow."""
        name = names.ca_cert_secret(self._cluster.name)
        before = decode(self._objects.get("Secret", name)).get("ca.crt")
        trusted = bundle(self.trusted, self._further(self.trusted))
        await self._objects.ensure(self._objects.owned_secret(name, {"ca.crt": trusted}))
        if before not in (None, trusted):
            for kind in ("User", "ReplayJob"):
                for body in self._context.index.of_cluster(self._cluster.key, kind):
                    self._context.enqueue(key_of(body))

    async def _unaware(self, wanted: str, present: Signer) -> list[str]:
        """Secrets for clients that have the CA in force, but not ``wanted``.

        Users that are paused or not ready aren't waited for: nobody updates their Secrets.
        """
        cluster, own = self._cluster, names.ca_cert_secret(self._cluster.name)
        if wanted not in pki.certificates_in(decode(self._objects.get("Secret", own)).get("ca.crt", "")):
            return [own]
        return await users_without(self._context, cluster, wanted, {present.authority, *present.former})


async def users_without(context: Context, cluster: Cluster, wanted: str, in_force: Set[str | None]) -> list[str]:
    """Secrets of Users that have a CA in force, but not ``wanted``. These Users are reconciled."""
    users = {
        (body["metadata"]["namespace"], body["status"].get("secretName")): key_of(body)
        for body in context.index.of_cluster(cluster.key, "User")
        if _follows(body)
    }
    unaware = []
    for namespace in sorted({namespace for namespace, _ in users}):
        for body in await context.kube.list("v1", "Secret", namespace, {labels.CLUSTER: cluster.name}):
            if (user := users.get((namespace, body["metadata"]["name"]))) is None:
                continue
            trusts = pki.certificates_in(decode(body).get("ca.crt", ""))
            if wanted not in trusts and not in_force.isdisjoint(trusts):
                unaware.append(f"{namespace}/{body['metadata']['name']}")
                context.enqueue(user)
    return unaware


def _follows(user: Mapping[str, Any]) -> bool:
    """Whether Sluice keeps this User's Secret up to date."""
    return not is_paused(user) and ready_condition(user).get("status") == "True"
