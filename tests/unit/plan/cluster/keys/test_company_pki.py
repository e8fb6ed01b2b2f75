"""A listener's certificate is replaced only by one that works, and only when clients can trust it."""

from datetime import timedelta
from typing import Any

from harness.tls.company_pki import NOW, authority, chain, leaf
from sluice.plan.cluster.keys.certificate_checks import CertificateDefect
from sluice.plan.cluster.keys.company_pki import (
    CertificateWait,
    ListenerClients,
    ListenerHosts,
    TrustedRoot,
    choose_certificate,
    explain_pending,
    find_certificate_wait,
    is_renewal_overdue,
    next_roots,
)
from sluice.plan.times import format_time

ROOT = authority("Root")
HELD = chain(leaf(ROOT, ["a", "b"]))
ENDING = chain(leaf(ROOT, ["a", "b"], from_day=-90, days=0.1))
DAY = timedelta(days=1)


def test_a_certificate_that_lacks_a_name_is_refused() -> None:
    for held in (HELD, None):
        choice = choose_certificate(chain(leaf(ROOT, ["a"])), held, ["a", "b"], NOW)
        assert choice.taken is None
        assert choice.defect == CertificateDefect(
            "the certificate isn't valid for b. Use a certificate whose subjectAltName includes these names"
        )


def test_renewals_go_on_while_the_name_of_a_new_broker_is_missing() -> None:
    renewed = chain(leaf(ROOT, ["a", "b"]))
    choice = choose_certificate(renewed, HELD, ["a", "b", "c"], NOW)
    assert choice.taken is renewed
    assert choice.defect is not None
    assert ListenerHosts(frozenset("a"), {0: "b", 1: "c"}).uncovered_brokers(renewed) == {1}


def test_a_ca_that_ends_before_its_leaf_is_taken_only_instead_of_an_outage() -> None:
    offered = chain(leaf(authority("Short", ROOT, days=30), ["a"]))
    assert [choose_certificate(offered, held, ["a"], NOW).taken for held in (None, HELD)] == [None, None]
    for held in (ENDING, offered):
        choice = choose_certificate(offered, held, ["a"], NOW)
        assert choice.taken is offered
        assert choice.defect is not None
        assert "its CA CN=Short expires at" in choice.defect.message


def test_another_root_waits_for_the_cluster_then_for_users_then_for_clients() -> None:
    new = chain(leaf(authority("New"), ["a", "b"]))

    def wait(clients: ListenerClients, after: timedelta = DAY) -> str:
        found = find_certificate_wait(new, HELD, clients, after, NOW)
        return found.why if found else ""

    assert "is adding the root CA CN=New" in wait(ListenerClients(exists=False, published=False))
    assert "to Secret shop/cart" in wait(ListenerClients(True, True, lacking=("shop/cart",)), timedelta())
    assert f"at {format_time(NOW + DAY)}." in wait(ListenerClients(True, True, since=NOW))
    assert (
        find_certificate_wait(new, HELD, ListenerClients(True, True, since=NOW), DAY, NOW) or CertificateWait("")
    ).planned == NOW + DAY
    assert f"at {format_time(NOW + 90 * DAY - timedelta(hours=6))}." in wait(
        ListenerClients(True, True, since=NOW), 999 * DAY
    )
    assert not wait(ListenerClients(True, True, since=NOW - DAY))
    assert not wait(ListenerClients(exists=False, published=True))
    assert find_certificate_wait(new, ENDING, ListenerClients(True, True, lacking=("shop/cart",)), DAY, NOW) is None


def test_a_renewal_under_the_same_root_waits_for_nothing() -> None:
    renewed = chain(leaf(authority("Another intermediate", ROOT), ["a", "b"]))
    assert find_certificate_wait(renewed, HELD, ListenerClients(exists=True, published=False), DAY, NOW) is None


def test_a_previous_root_is_trusted_until_every_broker_has_reloaded() -> None:
    roots = next_roots({"old": TrustedRoot(since=NOW)}, ["new"], NOW, reloaded=True)
    assert roots == {"old": TrustedRoot(NOW, NOW), "new": TrustedRoot()}
    assert next_roots(roots, ["new"], NOW + DAY, reloaded=False) == roots
    assert next_roots(roots, ["new"], NOW + DAY, reloaded=True) == {"new": TrustedRoot()}
    assert next_roots(roots, ["old"], NOW + DAY, reloaded=False)["old"] == TrustedRoot(since=NOW)


def certificate(*conditions: dict[str, Any]) -> dict[str, Any]:
    meta = {"name": "c", "uid": "u", "generation": 2}
    return {"metadata": meta, "spec": {"issuerRef": {"name": "vault"}}, "status": {"conditions": conditions}}


READY = {"type": "Ready", "status": "True", "observedGeneration": 2}
ISSUING = {"type": "Issuing", "status": "True", "lastTransitionTime": format_time(NOW)}
FAILED = {"type": "Issuing", "status": "False", "message": "denied by\npolicy"}


def test_the_words_of_cert_manager_are_passed_on() -> None:
    def said(body: dict[str, Any], owner: str = "u") -> str:
        meta = {"ownerReferences": [{"uid": owner}], "creationTimestamp": format_time(NOW)}
        answer = {"type": "Ready", "status": "False", "message": "issuer not found"}
        defect = explain_pending(body, [{"metadata": meta, "status": {"conditions": [answer]}}])
        return defect.message if defect else ""

    assert not said(certificate(READY))
    assert "hasn't issued Certificate c yet" in said(certificate(READY | {"observedGeneration": 1}), owner="other")
    assert "is waiting for Issuer vault (issuer not found)" in said(certificate(READY, ISSUING))
    assert "failed to issue Certificate c (denied by policy)" in said(certificate(READY, FAILED))


def test_a_usual_renewal_is_not_reported_but_one_that_hangs_is() -> None:
    def secret(issuer: str) -> dict[str, Any]:
        return {"metadata": {"annotations": {"cert-manager.io/issuer-name": issuer, "cert-manager.io/issuer-kind": ""}}}

    assert not is_renewal_overdue(certificate(READY, ISSUING), secret("vault"), NOW)
    assert is_renewal_overdue(certificate(READY, ISSUING), secret("vault"), NOW + DAY)
    assert is_renewal_overdue(certificate(READY, FAILED), secret("vault"), NOW)
    assert is_renewal_overdue(certificate(READY), secret("former"), NOW)
