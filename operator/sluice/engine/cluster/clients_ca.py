"""The CA of Users' certificates. A new CA takes over only when every node trusts it, so no client is refused."""

import json
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

from sluice.api.objects import key_of
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests import names
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.plan.cluster.keys.certificates import Issuer, KeysInUse, plan_clients_issuer
from sluice.plan.text import name_items

_PREVIOUS: Final = "former"


class ClientsIssuer:
    """The Secret with the CA that signs Users' certificates now, and with previous CAs that are still trusted.

    Attributes:
        pair: the signing CA; None if it is missing, or can't be read.

    Args:
        pruning: drop previous CAs when they expire. Use it only where that restarts no node.
    """

    def __init__(self, context: Context, objects: ClusterObjects, *, pruning: bool = False) -> None:
        self._pruning = pruning
        self._context = context
        self._objects = objects
        self._name = names.clients_issuer_secret(objects.cluster.name)
        self.pair: KeyPair | None = None
        self._present = self._read()

    @property
    def previous_until(self) -> datetime | None:
        """The time until which a previous authority is trusted."""
        return max(self._present.previous.values(), default=None) if self._present else None

    async def hand_over(self, wanted: KeyPair, in_use: Sequence[KeysInUse]) -> str:
        """Make ``wanted`` the CA that signs Users' certificates, once ``in_use`` shows that all nodes trust it.

        Returns the CAs that the nodes should trust for client certificates, as PEM. The CAs above ``wanted`` are left
        out, because anybody with a certificate from the company's root CA could otherwise log in, even as a super user.
        """
        given = list(pki.leaf_certificates(wanted.cert_pem))
        wanted_ca = given[0]
        issuer = plan_clients_issuer(wanted_ca, self._present, in_use, self._context.clock())
        if self._pruning:
            # A previous CA isn't trusted beyond its own expiry.
            ends = {ca: min(end, pki.certificate_expiry(ca) or end) for ca, end in issuer.previous.items()}
            issuer = Issuer(issuer.authority, ends)
        if issuer.authority is not None:
            # The current CA continues to sign until the plan switches to the wanted one.
            signing = wanted if self.pair is None or issuer.authority == wanted_ca else self.pair
            await self._record(issuer, signing)
            if signing != self.pair:
                self._announce_issuer(issuer)
        others = {issuer.authority or wanted_ca, *issuer.previous}.difference(given)
        return "\n".join(["".join(given), *sorted(others)])

    def _read(self) -> Issuer | None:
        """Read the signing CA and the previous CAs from the Secret, and set ``self.pair`` to the signing CA.

        Returns None if the Secret is missing or damaged.
        """
        body = self._objects.get("Secret", self._name)
        if body is not None and not body.get("data"):
            return Issuer(None)  # somebody has emptied it, so that no previous authority is trusted any longer
        data = decode_secret(body)
        pair = KeyPair(data.get("ca.crt", ""), data.get("ca.key", ""))
        certificates = pki.certificates_in(pair.cert_pem)
        if not certificates or pki.inspect_certificate(pair, pair.cert_pem) is None:
            return None
        try:
            ends = json.loads(data.get(_PREVIOUS, "{}")).items()
            previous = {authority: datetime.fromisoformat(end).astimezone(UTC) for authority, end in ends}
        except ValueError, TypeError, AttributeError:
            return None  # as if the Secret were gone: nodes' truststores have the same information
        self.pair = pair
        return Issuer(certificates[0], previous)

    async def _record(self, issuer: Issuer, signing: KeyPair) -> None:
        """Store the ``signing`` CA, and the previous CAs with the times until which they are trusted, in the Secret."""
        data = {"ca.crt": signing.cert_pem, "ca.key": signing.key_pem}
        if issuer.previous:
            data[_PREVIOUS] = json.dumps(
                {authority: end.isoformat() for authority, end in sorted(issuer.previous.items())}
            )
        body = self._objects.get("Secret", self._name)
        if body is None:
            await self._objects.create(self._objects.retained_secret(self._name, data))
            return
        self._objects.refuse_foreign(body)
        stored = decode_secret(body)
        if stored != data:
            # A guarded patch, not an apply: a user may be emptying the Secret at this moment.
            await self._objects.patch(
                body, {"data": {**dict.fromkeys(stored.keys() - data.keys()), **encode_secret_data(data)}}
            )

    def _announce_issuer(self, issuer: Issuer) -> None:
        cluster = self._objects.cluster
        for body in self._context.index.of_cluster(cluster.key, "User"):
            self._context.enqueue(key_of(body))
        if issuer.previous:
            message = (
                "the new clients' CA now signs the certificates of Users. Existing certificates remain valid until "
                f"they expire, at the latest on {max(issuer.previous.values()):%Y-%m-%d}. To make Kafka reject them "
                f"now, empty Secret {self._name}"
            )
            self._context.events.publish(cluster, "Normal", Reason.AUTHORITY_REPLACED, message)


def describe_further_cas(secret: str, wanted: KeyPair) -> list[str]:
    """A warning if ``ca.crt`` of the clients' CA has further CAs, whose certificates brokers accept too."""
    subjects = list(pki.leaf_certificates(wanted.cert_pem).values())[1:]
    if not subjects:
        return []
    return [
        f"brokers also accept client certificates signed by {name_items('CA', subjects)}, even if they contain the "
        f"name of a super user. Unless you intend that, remove the additional CAs from ca.crt in Secret {secret}"
    ]
