"""Decisions about listener certificates from a company's own PKI.

This module decides which host names they need, when brokers present them, and which root CAs clients get.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import Body, status_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.company_pki import CertificateSource
from sluice.api.keys import ClusterKeys
from sluice.plan.cluster.keys.certificate_checks import (
    CertificateChain,
    CertificateDefect,
    missing_names,
    normalize_host,
    server_defect,
    short_ca_defect,
)
from sluice.plan.text import join_some, name_items
from sluice.plan.times import format_time

_LAST_SHARE: Final = 0.1
_LAST_HOURS: Final = timedelta(hours=6)
_LINGERS: Final = timedelta(hours=1)
"""A root stays in ``ca.crt`` for this long after the last certificate under that root was replaced."""

NOT_INSTALLED: Final = CertificateDefect(
    "cert-manager isn't installed, so no issuer can be used. Install it, or set secretName instead of issuerRef"
)
_USUAL: Final = timedelta(minutes=5)
"""A renewal that takes longer is reported, though the present certificate is good."""


def sources_of(spec: MessagingClusterSpec) -> dict[str, CertificateSource]:
    """The Secrets and issuers that a spec takes certificates from, by listener name, listeners-ca or clients-ca."""
    keys = spec.keys or ClusterKeys()
    sources = {
        "listeners-ca": keys.ca,
        "clients-ca": keys.clients_ca,
        **{listener.name: listener.certificate for listener in spec.listeners},
    }
    return {purpose: source for purpose, source in sources.items() if source is not None}


@dataclass(frozen=True)
class ListenerHosts:
    """Names by which clients reach a listener.

    Attributes:
        bootstrap: names at which any broker may answer.
        brokers: each broker's own name, by node id.
        further: names that the user has added, and previous ones that brokers advertise until they are restarted.
    """

    bootstrap: frozenset[str]
    brokers: Mapping[int, str]
    further: frozenset[str] = frozenset()

    @property
    def all(self) -> list[str]:
        """All host names, the bootstrap names first."""
        ordered = (*sorted(self.bootstrap), *sorted(self.brokers.values()), *sorted(self.further))
        return list(dict.fromkeys(map(normalize_host, ordered)))

    def uncovered_brokers(self, chain: CertificateChain) -> frozenset[int]:
        """Brokers that clients couldn't reach with this certificate."""
        return frozenset(
            node for node, host in self.brokers.items() if missing_names(chain.first, {host, *self.bootstrap})
        )


@dataclass(frozen=True)
class CertificateChoice:
    """The verdict on an offered certificate: ``taken`` is None if refused. Even a taken chain may have a defect."""

    taken: CertificateChain | None
    defect: CertificateDefect | None = None


def choose_certificate(
    offered: CertificateChain | CertificateDefect,
    current: CertificateChain | None,
    needed: Collection[str],
    now: datetime,
) -> CertificateChoice:
    """Decide whether a listener uses the ``offered`` certificate, and report the certificate's defect, if any.

    A certificate that misses some of the ``needed`` host names is only accepted if the ``current`` one misses them too.
    """
    if isinstance(offered, CertificateDefect):
        return CertificateChoice(None, offered)
    if defect := server_defect(offered, now):
        return CertificateChoice(None, defect)
    choice = choose_by_lifetime(offered, current, now)
    if choice.taken is None or not (missing := missing_names(offered.first, needed)):
        return choice
    defect = CertificateDefect(
        f"the certificate isn't valid for {join_some(missing)}. Use a certificate whose subjectAltName includes these "
        "names"
    )
    no_worse = current is not None and set(missing) <= set(missing_names(current.first, needed))
    return CertificateChoice(offered if no_worse else None, defect)


def choose_by_lifetime(offered: CertificateChain, current: CertificateChain | None, now: datetime) -> CertificateChoice:
    """Refuse a certificate whose CA expires before it, unless it is in use already or ``current`` expires soon."""
    short = short_ca_defect(offered)
    needed = current is not None and (offered.first.pem == current.first.pem or ends_soon(current, now))
    return CertificateChoice(offered if short is None or needed else None, short)


def ends_soon(chain: CertificateChain, now: datetime) -> bool:
    """Whether a certificate is so close to expiry that it must be replaced, even by a flawed successor."""
    return now >= _last_moment(chain)


def _last_moment(chain: CertificateChain) -> datetime:
    return chain.not_after - min((chain.not_after - chain.first.not_before) * _LAST_SHARE, _LAST_HOURS)


@dataclass(frozen=True)
class TrustedRoot:
    """A root in the clients' ``ca.crt``.

    Attributes:
        since: the time since which the Secrets of all Users have the root; None before that.
        left: the time since which no listener needs the root; None while a listener does.
    """

    since: datetime | None = None
    left: datetime | None = None


def next_roots(
    roots: Mapping[str, TrustedRoot], needed: Collection[str], now: datetime, *, reloaded: bool
) -> dict[str, TrustedRoot]:
    """Root CAs for clients' ``ca.crt``, by PEM. ``reloaded``: all brokers present their latest certificates."""
    kept = {pem: replace(roots.get(pem, TrustedRoot()), left=None) for pem in needed}
    for pem, root in roots.items():
        if pem not in needed and not (reloaded and root.left is not None and now >= root.left + _LINGERS):
            kept[pem] = replace(root, left=root.left or now)
    return kept


@dataclass(frozen=True)
class ListenerClients:
    """The clients of a listener, and how far the root of a new certificate has reached them.

    Attributes:
        exists: whether clients have been sent to the listener.
        published: whether the cluster's ``ca.crt`` has the root.
        since: the time since which the Secrets of all Users have the root.
        lacking: Secrets of Users that don't have the root yet.
    """

    exists: bool
    published: bool
    since: datetime | None = None
    lacking: Sequence[str] = ()


@dataclass(frozen=True)
class CertificateWait:
    """The reason that brokers don't present a valid certificate yet. ``planned``: the switch time, if known."""

    why: str
    planned: datetime | None = None


def find_certificate_wait(
    taken: CertificateChain, current: CertificateChain | None, clients: ListenerClients, wait: timedelta, now: datetime
) -> CertificateWait | None:
    """Return why brokers must wait before they switch to the accepted certificate ``taken``, or None.

    If its root CA differs from the ``current`` certificate's, clients have to trust that root first. So the root is
    added to the cluster's ``ca.crt`` and to all Users' Secrets, and then the time ``wait`` has to pass. Brokers don't
    wait for clients if the listener has none yet, or if the current certificate is about to expire.
    """
    root = taken.root
    if current is not None and (current.root.subject, current.root.public_key) == (root.subject, root.public_key):
        return None
    if not clients.published:
        return CertificateWait(f"Sluice is adding the root CA {root.subject} to the clients' ca.crt")
    if not clients.exists or (current is not None and ends_soon(current, now)):
        return None
    if clients.since is None:
        return CertificateWait(
            f"Sluice is adding the root CA {root.subject} to {name_items('Secret', clients.lacking)}"
        )
    if now >= (due := clients.since + wait):
        return None
    due = due if current is None else min(due, _last_moment(current))
    return CertificateWait(
        f"brokers will switch to the new certificate at {format_time(due)}. The switch is delayed because its root CA "
        f"{root.subject} is new, and clients must reload ca.crt first. If clients already trust this root CA, set "
        "certificate.switchAfter to 0s",
        planned=due,
    )


def is_renewal_overdue(certificate: Body, secret: Body, now: datetime) -> bool:
    """Whether cert-manager is late with a Certificate: the issuer has changed, or the renewal fails or hangs."""
    notes, issuer = secret["metadata"].get("annotations") or {}, certificate["spec"]["issuerRef"]
    signer = notes.get("cert-manager.io/issuer-name"), notes.get("cert-manager.io/issuer-kind") or "Issuer"
    if signer != (issuer["name"], issuer.get("kind") or "Issuer"):
        return True
    if not (issuing := _condition(certificate, "Issuing")):
        return False
    since = issuing.get("lastTransitionTime")
    return issuing["status"] == "False" or (since is not None and now - datetime.fromisoformat(since) > _USUAL)


def _find_latest_request(certificate_meta: Body, requests: Iterable[Body]) -> Body:
    """The newest CertificateRequest that a Certificate owns; empty if there is none."""
    own = []
    for request in requests:
        owners = request["metadata"].get("ownerReferences") or ()
        if any(owner["uid"] == certificate_meta["uid"] for owner in owners):
            own.append(request)
    return max(own, key=lambda request: request["metadata"]["creationTimestamp"], default={})


def explain_pending(certificate: Body, requests: Iterable[Body]) -> CertificateDefect | None:
    """The reason that cert-manager hasn't issued a Certificate as specified; None if it has."""
    meta = certificate["metadata"]
    issuer = certificate["spec"]["issuerRef"]
    ready = _condition(certificate, "Ready")
    issuing = _condition(certificate, "Issuing")
    if ready.get("status") == "True" and ready.get("observedGeneration") == meta["generation"] and not issuing:
        return None
    name = meta["name"]
    by = f"{issuer.get('kind') or 'Issuer'} {issuer['name']}"
    if issuing.get("status") == "False":
        return CertificateDefect(
            f"cert-manager failed to issue Certificate {name} ({_message_of(issuing)}). Correct {by} or issuerRef. "
            f"cert-manager retries within hours, or immediately if you run cmctl renew {name}"
        )
    answer = _condition(_find_latest_request(meta, requests), "Ready")
    if answer.get("status") == "False":
        return CertificateDefect(
            f"Certificate {name} is waiting for {by} ({_message_of(answer)}). Check that {by} is ready", transient=True
        )
    return CertificateDefect(
        f"cert-manager hasn't issued Certificate {name} yet. If this persists, check that cert-manager is running, "
        "and that the CertificateRequest is approved",
        transient=True,
    )


def _condition(body: Body, kind: str) -> Body:
    return next((cond for cond in status_of(body).get("conditions") or () if cond["type"] == kind), {})


def _message_of(condition: Body) -> str:
    return " ".join(str(condition.get("message") or condition.get("reason")).split())[:400]
