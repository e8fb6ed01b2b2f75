"""Certificates and CAs of a cluster with ``spec.keys``: who trusts whom after every write, and who is restarted."""

import asyncio
from contextlib import suppress
from datetime import timedelta
from itertools import count

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from hypothesis import given, settings
from hypothesis import strategies as st

from harness.simulated_engine.world import NOW, KilledError, World
from sluice.api.certificates import FirstExpiry, Subject
from sluice.api.cluster import MessagingClusterStatus
from sluice.engine.cluster.keys.broker_certificate_secrets import OWN
from sluice.engine.cluster.keys.company_listener_certificates import PresentedCertificates
from sluice.engine.cluster.keys.node_certificate_modes import node_keys
from sluice.engine.cluster.step_values import KeysView
from sluice.engine.runtime.errors import UserError
from sluice.kafka.tls_handshake import shake_hands
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.plan.browse.cluster_view import summarise_cluster
from sluice.plan.cluster.keys.rotations import CertificateLife, describe_ignored_requests
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from tests.unit.engine.cluster.clusters import load_objects, make_cluster
from tests.unit.engine.cluster.played_nodes import ReloadingNodes, edit_secret, read_secret

MINUTE = timedelta(minutes=1)
CAS = ("demo-cluster-ca", "demo-clients-ca", "demo-quorum-ca")


async def running(world: World, **keys: str) -> ReloadingNodes:
    nodes = ReloadingNodes(world, caOverlap="10s", **keys)
    await nodes.settle()
    return nodes


async def test_everything_is_replaced_once_though_the_operator_dies_after_each_write(world: World) -> None:
    nodes = await running(world)
    before = {name: read_secret(world, name)["ca.crt"] for name in CAS}
    nodes.annotations = {subject.annotation: "1" for subject in Subject}
    for looks in count():
        assert looks < 80, nodes.status
        nodes.writes_left, world.now = 1, world.now + timedelta(seconds=1)
        with suppress(KilledError):
            if await nodes.reconcile():
                break
        assert nodes.refusals() == []
    assert all(read_secret(world, name)["ca.crt"] != before[name] for name in CAS)
    assert {files["cluster-ca.pem"] for files in nodes.loaded.values()} == {read_secret(world, CAS[0])["ca.crt"]}
    assert [len(nodes.view.unaudited[subject]) for subject in Subject] == [1] * 4
    assert nodes.restarts == 2


@settings(max_examples=5, derandomize=True)
@given(
    story=st.lists(
        st.tuples(st.sets(st.sampled_from(Subject), min_size=1), st.lists(st.integers(0, 5), min_size=1, max_size=3)),
        min_size=2,
        max_size=3,
    )
)
def test_any_requests_with_any_deaths_refuse_nobody_and_only_the_quorums_ca_restarts_each_node_once(
    story: list[tuple[set[Subject], list[int]]],
) -> None:
    """Requests come with the writes after which the operator dies. The next ones don't wait for them to be done."""

    async def play() -> None:
        world = World.empty()
        nodes = await running(world)
        for number, (subjects, deaths) in enumerate(story):
            nodes.annotations |= {subject.annotation: str(number) for subject in subjects}
            for nodes.writes_left in deaths:
                world.now += timedelta(seconds=6)
                with suppress(KilledError):
                    await nodes.reconcile()
                assert nodes.refusals() == []
        nodes.writes_left = None
        await nodes.settle()
        assert all(nodes.status.of(one).request == nodes.annotations.get(one.annotation) for one in Subject)
        for subject in Subject:
            asked = sum(subject in subjects for subjects, _ in story)
            assert min(asked, 1) <= len(nodes.view.unaudited[subject]) <= asked
        assert nodes.restarts == len(nodes.nodes) * len(nodes.view.unaudited[Subject.QUORUM_CA])

    asyncio.run(play())


async def test_certificates_of_minutes_and_cas_of_half_an_hour_are_renewed_by_themselves_without_a_restart(
    world: World,
) -> None:
    nodes = await running(world, certificateLifetime="6m", caLifetime="30m", clientsCaLifetime="30m")
    end = world.now + 45 * MINUTE
    while world.now < end:
        world.now += timedelta(seconds=nodes.view.again)
        assert nodes.refusals() == []
        await nodes.reconcile()
    assert [len(nodes.view.unaudited[one]) for one in (Subject.CA, Subject.CLIENTS_CA)] == [2, 2]
    assert len(pki.certificates_in(nodes.loaded[0]["clients-ca.pem"])) == 2
    assert nodes.restarts == 0


async def test_a_cluster_at_rest_is_not_written_to(world: World) -> None:
    nodes = await running(world)
    nodes.writes_left = 0
    assert await nodes.reconcile()


async def test_brokers_whose_certificates_expired_while_the_operator_was_away_are_restarted_once(world: World) -> None:
    nodes = await running(world, certificateLifetime="5m", caLifetime="30m", clientsCaLifetime="30m")
    world.now += 60 * MINUTE
    await nodes.settle(checked=False)
    assert (nodes.refusals(), nodes.restarts) == ([], 2)


async def test_a_broker_that_does_not_load_holds_the_new_ca_up_and_is_named(world: World) -> None:
    nodes = await running(world)
    nodes.deaf, nodes.annotations = {1}, {Subject.CA.annotation: "1"}
    for _ in range(6):
        world.now += MINUTE
        await nodes.reconcile()
        assert nodes.refusals() == []
    assert nodes.status.ca.under_way == "the new CA starts signing certificates as soon as broker demo-n-1 trusts it"
    assert [problem.message[:47] for problem in nodes.view.problems] == [
        "demo-n-1 hasn't loaded its new certificates: li"
    ]
    nodes.deaf = set()
    await nodes.settle()


@pytest.mark.parametrize(("secret", "restarts"), list(zip(CAS, (0, 0, 4), strict=True)))
async def test_a_ca_of_your_own_takes_over(world: World, secret: str, restarts: int) -> None:
    nodes = await running(world)
    own = pki.make_authority("company", world.now)
    edit_secret(world, secret, ca_crt=own.cert_pem, ca_key=own.key_pem)
    await nodes.settle()
    assert nodes.restarts == restarts
    assert own.cert_pem in "".join([*nodes.loaded[0].values(), read_secret(world, "demo-operator")["quorum-ca.crt"]])


async def test_a_ca_of_your_own_is_never_overwritten(world: World) -> None:
    nodes = await running(world, caLifetime="1h")
    own = pki.make_authority("company", world.now)
    edit_secret(world, CAS[0], ca_crt=own.cert_pem, ca_key=own.key_pem)
    nodes.annotations = {Subject.CA.annotation: "1"}
    await nodes.settle()
    await nodes.settle()
    assert read_secret(world, CAS[0])["ca.key"] == own.key_pem
    assert "you provided" in (nodes.status.ca.refused or "")
    assert "remove spec.keys.caLifetime" in nodes.view.problems[0].message


async def test_a_quorum_ca_of_your_own_is_overwritten_neither_on_request_nor_when_it_is_due(world: World) -> None:
    nodes = await running(world, quorumCaLifetime="3d")
    own = pki.make_authority("company", world.now)
    edit_secret(world, CAS[2], ca_crt=own.cert_pem, ca_key=own.key_pem)
    await nodes.settle()
    nodes.annotations, world.now = {Subject.QUORUM_CA.annotation: "1"}, world.now + timedelta(days=2.5)
    await nodes.settle()
    await nodes.settle()
    assert (read_secret(world, CAS[2])["ca.key"], nodes.restarts, nodes.status.quorum_ca.renew_at) == (
        own.key_pem,
        4,
        None,
    )
    assert "you provided" in describe_ignored_requests(nodes.annotations, nodes.status)[0]
    assert "remove spec.keys.quorumCaLifetime" in nodes.view.problems[0].message


async def test_a_ca_from_a_source_is_not_replaced_though_sluice_once_created_it(world: World) -> None:
    nodes = await running(world)
    exported = read_secret(world, CAS[0])
    world.kubernetes.put(
        {"kind": "Secret", "metadata": {"namespace": "ns", "name": "vault"}, "data": encode_secret_data(exported)}
    )
    nodes.keys["ca"] = {"secretName": "vault"}
    nodes.annotations = {Subject.CA.annotation: "1"}
    await nodes.settle()
    assert nodes.view.unaudited[Subject.CA] == []
    assert "you provided the listeners' CA in Secret vault" in (nodes.status.ca.refused or "")
    (note,) = describe_ignored_requests(nodes.annotations, nodes.status)
    assert note.endswith("remove the cluster's annotation sluice.dev/rotate-ca")
    assert not nodes.view.problems, "the cluster stays ready"
    assert describe_ignored_requests({}, nodes.status) == []


def provide(nodes: ReloadingNodes, name: str) -> KeyPair:
    company = pki.make_authority(name, nodes.world.now)
    data = encode_secret_data({"tls.crt": company.cert_pem, "tls.key": company.key_pem})
    nodes.world.kubernetes.put({"kind": "Secret", "metadata": {"namespace": "ns", "name": "vault"}, "data": data})
    return company


@pytest.mark.parametrize(("secret", "field"), list(zip(CAS, ("ca", "clientsCa"), strict=False)))
async def test_a_ca_from_a_source_keeps_and_names_every_ca_that_was_put_there_by_hand(
    world: World, secret: str, field: str
) -> None:
    nodes = await running(world)
    before, over_the_copy, last = (pki.make_authority(name, world.now) for name in ("before", "over the copy", "last"))
    nodes.keys[field] = {"secretName": "vault"}
    provide(nodes, "company")
    for by_hand in (before, over_the_copy):
        edit_secret(world, secret, ca_crt=by_hand.cert_pem, ca_key=by_hand.key_pem)
        await nodes.settle()
    renewed = provide(nodes, "company 2")
    await nodes.settle()
    keys = {name: text for name, text in read_secret(world, secret).items() if name.endswith(".key")}
    assert keys.pop("ca.key") == renewed.key_pem
    assert set(keys.values()) == {before.key_pem, over_the_copy.key_pem}
    assert all(name in " ".join(nodes.view.notes()) for name in keys)

    del nodes.keys[field]
    edit_secret(world, secret, ca_crt=last.cert_pem, ca_key=last.key_pem)
    await nodes.settle()
    assert read_secret(world, secret)["ca.key"] == last.key_pem


async def test_the_age_of_a_companys_ca_counts_from_the_start_of_its_validity(world: World) -> None:
    nodes = await running(world)
    assert nodes.status.ca.since == NOW
    company, nodes.keys["ca"] = provide(nodes, "company"), {"secretName": "vault"}
    await nodes.settle()
    assert nodes.status.ca.since == x509.load_pem_x509_certificate(company.cert_pem.encode()).not_valid_before_utc


async def test_requests_from_before_the_cluster_had_keys_are_named_and_never_carried_out(world: World) -> None:
    nodes = ReloadingNodes(world, caOverlap="10s")
    nodes.annotations = {subject.annotation: "last year" for subject in Subject}
    assert "can't reload certificates yet" in describe_ignored_requests(nodes.annotations, None)[0]
    assert "an external cluster" in describe_ignored_requests(nodes.annotations, None, external=True)[0]
    await nodes.settle()
    await nodes.settle()
    assert (nodes.restarts, any(nodes.view.unaudited.values())) == (0, False)
    assert len(describe_ignored_requests(nodes.annotations, nodes.status)) == 4
    nodes.annotations = {subject.annotation: "now" for subject in Subject}
    await nodes.settle()
    assert (all(nodes.view.unaudited.values()), describe_ignored_requests(nodes.annotations, nodes.status)) == (
        True,
        [],
    )
    nodes.view = KeysView()
    await nodes.settle()
    assert describe_ignored_requests(nodes.annotations, nodes.status) == [], (
        "a status that is lost refuses nothing that was done"
    )


@pytest.mark.parametrize("secret", CAS)
async def test_a_ca_with_a_wrong_key_is_reported_and_certificates_are_still_renewed(world: World, secret: str) -> None:
    nodes = await running(world, certificateLifetime="3m")
    edit_secret(world, secret, ca_key=pki.make_authority("another", world.now).key_pem)
    for _ in range(3):
        world.now += 2 * MINUTE
        await nodes.settle()
    assert f"Secret {secret}: the CA's key" in nodes.view.problems[0].message
    assert nodes.restarts == 0


@pytest.mark.parametrize("lost", ["cluster-ca", "cluster-issuer", "clients-ca", "operator", "ca-cert", "n-0-listeners"])
async def test_a_secret_that_is_deleted_in_the_middle_of_a_handover_comes_back(world: World, lost: str) -> None:
    nodes = await running(world)
    nodes.annotations = {Subject.CA.annotation: "1"}
    await nodes.reconcile()
    world.kubernetes.delete("Secret", "ns", f"demo-{lost}")
    await nodes.settle()
    assert nodes.restarts == 0


async def test_a_new_ca_signs_before_certificates_expire_whose_own_ca_is_lost(world: World) -> None:
    nodes = ReloadingNodes(world, certificateLifetime="1h")
    await nodes.settle()
    nodes.annotations, end = {Subject.CA.annotation: "1"}, world.now + 70 * MINUTE
    await nodes.reconcile()
    world.kubernetes.delete("Secret", "ns", "demo-cluster-issuer")
    while world.now < end:
        await nodes.reconcile()
        world.now += min(timedelta(seconds=nodes.view.again), 10 * MINUTE)
        assert nodes.refusals() == []
    assert nodes.restarts == 0


async def test_nothing_is_changed_while_the_listeners_ca_and_its_copy_are_both_missing(world: World) -> None:
    nodes = await running(world)
    for name in ("demo-cluster-ca", "demo-cluster-issuer"):
        world.kubernetes.delete("Secret", "ns", name)
    with pytest.raises(UserError, match="demo-cluster-ca"):
        await nodes.reconcile()


async def test_the_previous_quorum_ca_is_dropped_by_one_more_restart_when_somebody_removes_it(world: World) -> None:
    nodes = await running(world)
    previous = read_secret(world, CAS[2])["ca.crt"]
    nodes.annotations = {Subject.QUORUM_CA.annotation: "1"}
    await nodes.settle()
    assert (nodes.restarts, nodes.status.quorum_ca.former_trusted_until) == (2, pki.certificate_expiry(previous))
    edit_secret(world, CAS[2], former_crt=None)
    await nodes.settle()
    assert (nodes.restarts, previous in read_secret(world, "demo-operator")["quorum-ca.crt"]) == (4, False)


async def test_a_listener_presents_a_given_certificate_and_keeps_it_if_the_next_does_not_match_its_key(
    world: World,
) -> None:
    nodes = await running(world)
    good = pki.issue_certificate(pki.make_authority("company", world.now), "kafka.example.org", (), world.now)
    nodes.keystores = {"tls": good}
    await nodes.settle()
    nodes.keystores = {"tls": KeyPair(good.cert_pem, pki.make_authority("another", world.now).key_pem)}
    await nodes.settle()
    assert pki.parse_keystore(nodes.loaded[0]["keystore-tls.pem"]) == good != pki.parse_keystore(nodes.loaded[0][OWN])
    assert "doesn't match its key" in nodes.view.problems[0].message


async def test_a_broker_that_does_not_load_holds_the_clients_ca_up_only_until_the_previous_one_is_about_to_expire(
    world: World,
) -> None:
    nodes = await running(world, clientsCaLifetime="30m")
    nodes.deaf, first = {1}, read_secret(world, "demo-clients-issuer")["ca.crt"]
    world.now += 25 * MINUTE
    for _ in range(4):
        await nodes.reconcile()
    assert read_secret(world, "demo-clients-issuer")["ca.crt"] == first
    world.now += 4 * MINUTE
    await nodes.reconcile()
    assert read_secret(world, "demo-clients-issuer")["ca.crt"] != first
    assert nodes.refusals() == ["1 refuses user"]


@pytest.mark.parametrize("secret", CAS)
@pytest.mark.parametrize("reverse", [False, True], ids=["last in the bundle", "first in the bundle"])
async def test_a_ca_that_is_renewed_with_the_same_key_takes_over(world: World, secret: str, reverse: bool) -> None:
    nodes = await running(world)
    own = pki.make_authority("company", world.now)
    for version in sorted((signed_again(own, serial) for serial in (1, 2)), reverse=reverse):
        edit_secret(world, secret, ca_crt=version, ca_key=own.key_pem)
        await nodes.settle()
        of_nodes = {
            CAS[0]: [files["cluster-ca.pem"] for files in nodes.loaded.values()],
            CAS[1]: [files["clients-ca.pem"] for files in nodes.loaded.values()],
            CAS[2]: [decode_secret(body)["cluster-ca.pem"] for body in nodes.started.values()],
        }
        assert [version in trusted for trusted in of_nodes[secret]] == [True, True]
        if issuer := {CAS[0]: "demo-cluster-issuer", CAS[1]: "demo-clients-issuer"}.get(secret):
            assert read_secret(world, issuer)["ca.crt"] == version


def signed_again(authority: KeyPair, serial: int) -> str:
    old = x509.load_pem_x509_certificate(authority.cert_pem.encode())
    key = serialization.load_pem_private_key(authority.key_pem.encode(), password=None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    times = old.not_valid_before_utc, old.not_valid_after_utc
    builder = x509.CertificateBuilder(old.issuer, old.subject, key.public_key(), serial, *times, list(old.extensions))
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


async def test_a_secret_of_somebody_else_does_not_make_a_cluster_without_keys_reload(world: World) -> None:
    world.kubernetes.put({"kind": "Secret", "metadata": {"namespace": "ns", "name": "demo-cluster-issuer"}})
    objects = await load_objects(world, make_cluster(image="example.com/kafka:unchecked"))
    assert not node_keys(
        world.context,
        objects,
        ClusterIdentity(
            cluster_id="id", pools={}, directories={}, initial_controllers="", format_version="4.4.0", version="4.4.0"
        ),
        shake_hands,
    ).reloads


async def test_a_provided_certificate_is_listed_if_it_expires_before_those_that_sluice_issues(world: World) -> None:
    nodes = await running(world)

    def list_shown(first: FirstExpiry | None) -> list[str]:
        status = MessagingClusterStatus(keys=nodes.status, first_expiry=first).manifest()
        body = {"kind": "MessagingCluster", "metadata": {"namespace": "ns", "name": "demo"}, "status": status}
        return [one.what for one in summarise_cluster(body, world.now).certificates]

    assert nodes.view.first_expiry.expires <= nodes.status.certificates.expires
    assert list_shown(nodes.view.first_expiry) == list_shown(None)

    keys = node_keys(
        world.context,
        await load_objects(world, nodes.cluster),
        ClusterIdentity(
            cluster_id="id", pools={}, directories={}, initial_controllers="", format_version="4.4.0", version="4.4.0"
        ),
        nodes.shake_hands,
    )
    await keys.ensure_authorities()
    keys._presented = PresentedCertificates(
        lives={"shop-tls": CertificateLife(world.now, world.now + timedelta(days=2))}
    )
    assert list_shown(keys.view().first_expiry)[0] == "the listener's certificate from Secret shop-tls"
