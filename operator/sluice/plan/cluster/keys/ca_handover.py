"""The handover from one listeners' CA to the next, without a restart or a refused connection.

1. Brokers and clients' Secrets get the new CA to trust. The present one still signs.
2. Clients have the overlap to read it.
3. The new CA signs, once every broker has shown that it trusts it.
4. The previous CA is dropped, once every broker has shown a certificate of the new one.

The step follows from one record and from what brokers have shown, so the operator may be killed anywhere. CAs are PEM.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from sluice.plan.text import name_items
from sluice.plan.times import format_time


@dataclass(frozen=True)
class BrokerKeys:
    """The certificate and truststore that were last written to a broker's Secret.

    Attributes:
        loaded: a TLS handshake proved that the broker uses these files, or it can only start with them.
        trusts: CAs that it accepts from brokers and the operator.
        issuer: the trusted CA that has signed its certificate.
    """

    name: str
    loaded: bool
    trusts: frozenset[str]
    issuer: str | None


@dataclass(frozen=True)
class Signer:
    """The stored state of a handover between listeners' CAs.

    Attributes:
        authority: the CA that signs; None if its key is lost, so that brokers keep their certificates.
        previous: CAs of which brokers may still have certificates.
        announced: the CA that clients' Secrets have had since ``announced_at``, and that doesn't sign yet.
    """

    authority: str | None
    previous: frozenset[str] = frozenset()
    announced: str | None = None
    announced_at: datetime | None = None


@dataclass(frozen=True)
class CaHandover:
    """One step of a CA handover: the state to store, the time from which the new CA signs, and a status message."""

    signer: Signer
    signs_at: datetime | None = None
    under_way: str | None = None


def recover_signer(wanted: str, brokers: Sequence[BrokerKeys]) -> Signer:
    """Derive the CA handover's state from brokers' certificates: when a cluster gets keys, or after a loss."""
    others = frozenset(broker.issuer for broker in brokers if broker.issuer is not None) - {wanted}
    return Signer(None if others else wanted, others)


def plan_ca_handover(
    wanted: str,
    present: Signer,
    brokers: Sequence[BrokerKeys],
    *,
    unaware: Sequence[str],
    overlap: timedelta,
    last_moment: datetime,
    now: datetime,
) -> CaHandover:
    """The next step in replacing the CA that signs brokers' certificates.

    The new CA is first announced to clients. It starts to sign after the ``overlap``, once every broker trusts it.
    The previous CAs are dropped when no broker presents a certificate from them any more.

    Args:
        wanted: the CA that should sign.
        present: the stored state of the handover.
        unaware: Secrets of clients that lack ``wanted``.
        overlap: time that clients get to read the new CA.
        last_moment: from then on nothing is waited for, since the present certificates are about to expire.
    """
    if present.authority == wanted:
        return _finish(wanted, present.previous, brokers)
    old_authorities = present.previous.union(filter(None, [present.authority])) - {wanted}
    if now >= last_moment:
        return _finish(wanted, old_authorities, brokers)
    # The overlap starts when all clients' Secrets contain the new CA.
    announced_at = present.announced_at if present.announced == wanted else None
    if announced_at is None and unaware:
        waiting = replace(present, announced=None, announced_at=None)
        return CaHandover(waiting, under_way=f"waiting for {name_items('Secret', unaware)} to receive the new CA")
    waiting = replace(present, announced=wanted, announced_at=announced_at or now)
    signs_at = min((announced_at or now) + overlap, last_moment)
    if now < signs_at:
        return CaHandover(
            waiting,
            signs_at,
            f"the new CA starts signing certificates at {format_time(signs_at)}. Clients must reload ca.crt before "
            "then",
        )
    if behind := [broker.name for broker in brokers if not broker.loaded or wanted not in broker.trusts]:
        return CaHandover(
            waiting,
            signs_at,
            f"the new CA starts signing certificates as soon as {name_items('broker', behind, 'trust')} it",
        )
    return _finish(wanted, old_authorities, brokers)


def _finish(authority: str, previous: frozenset[str], brokers: Sequence[BrokerKeys]) -> CaHandover:
    behind = [broker.name for broker in brokers if not broker.loaded or broker.issuer != authority]
    if not previous or not behind:
        return CaHandover(Signer(authority))
    waits = (
        f"the previous CA will be removed as soon as {name_items('broker', behind, 'present')} a certificate from "
        "the new CA"
    )
    return CaHandover(Signer(authority, previous), under_way=waits)
