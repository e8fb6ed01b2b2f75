"""CAs that come from outside: put into a Secret by hand, or brought back by a restore."""

from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import World
from harness.tls import company_pki
from harness.tls.company_pki import authority, leaf
from sluice.api.certificates import Subject
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.cluster.keys.untrusted_brokers import UntrustedBrokers
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import ClusterNotReadyError, UserError
from sluice.engine.runtime.kafka_clients import read_ca_certificates
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests import labels
from sluice.manifests.metadata import decode_secret, encode_secret_data
from tests.unit.engine.cluster.played_nodes import (
    CLUSTER,
    FixedKeyNodes,
    ReloadingNodes,
    edit_secret,
    read_secret,
    replace_authority,
)

CAS = {Subject.CA: "demo-cluster-ca", Subject.CLIENTS_CA: "demo-clients-ca", Subject.QUORUM_CA: "demo-quorum-ca"}
ROOT = authority("Company root")
HOUR = timedelta(hours=1)


def by_hand(issued, *more):
    return KeyPair("".join([*(one.pem for one in issued.chain), *more]), pki.key_pem_of(issued.key))


async def with_keys(world: World, overlap="10s"):
    cluster = ReloadingNodes(world, caOverlap=overlap)
    world.now = company_pki.NOW
    await cluster.settle()
    return cluster


async def without_keys(world: World):
    cluster = FixedKeyNodes(world)
    world.now = company_pki.NOW
    await cluster.settle()
    return cluster


def put(cluster, secret, pair):
    edit_secret(cluster.world, secret, ca_crt=pair.cert_pem, ca_key=pair.key_pem)


def truststores(cluster):
    files = [*cluster.loaded.values(), *map(decode_secret, cluster.started.values())]
    return "".join(text for one in files for name, text in one.items() if name.endswith("-ca.pem"))


@pytest.mark.parametrize("subject", CAS)
async def test_nodes_never_trust_the_root_above_a_ca_though_clients_and_the_operator_get_it(world, subject):
    cluster = await with_keys(world)
    first, second = authority("Kafka", ROOT), authority("Kafka 2", authority("Next root"))
    needs = {Subject.CA: ("demo-ca-cert", "ca.crt"), Subject.QUORUM_CA: ("demo-operator", "quorum-ca.crt")}
    for issued in (first, second):
        put(cluster, CAS[subject], by_hand(issued))
        for _ in range(8):
            world.now += timedelta(seconds=10)
            await cluster.reconcile()
            assert cluster.refusals() == []
            for one in (first, second):
                assert one.by.pem not in truststores(cluster)
                if subject in needs:
                    published = read_secret(world, needs[subject][0])[needs[subject][1]]
                    assert (one.pem in published) == (one.by.pem in published)
        assert issued.pem in truststores(cluster)
        assert (cluster.view.problems, cluster.view.notes()) == ([], [])


@pytest.mark.parametrize("secret", ["demo-cluster-ca", "demo-clients-ca"])
async def test_without_spec_keys_neither_the_root_reaches_nodes_nor_a_key_in_ca_crt_anybody(world, secret):
    cluster, issued = await without_keys(world), authority("Kafka", ROOT)
    replace_authority(world, by_hand(issued, pki.key_pem_of(issued.key)), secret)
    await cluster.settle()
    trusted = "".join(
        decode_secret(files)[name] for files in cluster.runs.values() for name in ("cluster-ca.pem", "clients-ca.pem")
    )
    published = read_secret(world, "demo-ca-cert")["ca.crt"]
    assert (issued.pem in trusted, ROOT.pem in trusted, "KEY-" in trusted + published) == (True, False, False)
    assert (ROOT.pem in published) == (secret == "demo-cluster-ca")


def test_of_an_external_clusters_file_of_cas_only_certificates_are_passed_on():
    key = pki.key_pem_of(ROOT.key)
    assert read_ca_certificates(CLUSTER, "trust", key + ROOT.pem[:100] + key + ROOT.pem + key) == ROOT.pem
    with pytest.raises(ClusterNotReadyError, match="Secret trust contains no CA certificate"):
        read_ca_certificates(CLUSTER, "trust", key)


async def test_a_further_ca_of_clients_is_trusted_and_named(world):
    cluster, other = await with_keys(world), authority("Partners")
    put(cluster, "demo-clients-ca", by_hand(authority("Kafka", ROOT), other.pem))
    await cluster.settle()
    assert other.pem in truststores(cluster)
    assert "brokers also accept client certificates signed by CA CN=Partners" in cluster.view.notes()[0]


@pytest.mark.parametrize("subject", CAS)
@pytest.mark.parametrize("defect", ["isn't a CA", "are the same"])
async def test_a_ca_that_keys_ca_would_refuse_is_refused_by_hand_too(world, subject, defect):
    cluster = await with_keys(world)
    other = read_secret(world, CAS[Subject.CA if subject is Subject.CLIENTS_CA else Subject.CLIENTS_CA])
    before = truststores(cluster)
    put(
        cluster,
        CAS[subject],
        by_hand(leaf(ROOT)) if defect == "isn't a CA" else KeyPair(other["ca.crt"], other["ca.key"]),
    )
    await cluster.settle()
    (problem,) = cluster.view.problems
    assert (problem.reason, defect in problem.message) == (Reason.CERTIFICATE_REFUSED, True)
    assert truststores(cluster) == before


@pytest.mark.parametrize("secret", ["demo-cluster-ca", "demo-clients-ca"])
async def test_without_spec_keys_it_is_refused_too(world, secret):
    cluster = await without_keys(world)
    replace_authority(world, by_hand(leaf(ROOT)), secret)
    with pytest.raises(UserError, match=f"Secret {secret}: certificate CN=kafka isn't a CA"):
        await cluster.make_files()


async def test_a_ca_that_signs_already_gets_a_warning(world):
    cluster, issued = await with_keys(world), authority("Kafka", ROOT)
    put(cluster, "demo-cluster-ca", by_hand(issued))
    await cluster.settle()
    edit_secret(world, "demo-cluster-ca", ca_crt=issued.pem)
    await cluster.settle()
    assert cluster.view.problems == []
    assert "demo-cluster-ca is in use, but the chain is incomplete" in cluster.view.notes()[0]


async def rotate(cluster, subject, request="1"):
    cluster.world.now += HOUR
    cluster.annotations[subject.annotation] = request
    await cluster.reconcile()
    audited = cluster.status.of(subject).model_copy(update={"rotations": cluster.view.unaudited[subject][-1].number})
    cluster.view = replace(cluster.view, status=cluster.status.model_copy(update={subject.field: audited}))


@pytest.mark.parametrize("subject", CAS)
@pytest.mark.parametrize("parts", [("data",), ("data", "metadata")], ids=["from Git", "from a backup"])
async def test_a_replaced_ca_that_comes_back_is_refused_until_there_is_a_new_one(world, subject, parts):
    cluster, key = await with_keys(world), Key("Secret", "ns", CAS[subject])
    backup = world.kubernetes.get(*key)
    await rotate(cluster, subject)
    await cluster.settle()
    before = truststores(cluster)
    world.kubernetes.put(world.kubernetes.get(*key) | {part: backup[part] for part in parts})
    for _ in range(2):
        await cluster.settle()
        assert (
            f"Secret {key.name} contains an old CA that Sluice has already replaced" in cluster.view.problems[0].message
        )
        assert truststores(cluster) == before
    if subject is Subject.QUORUM_CA:
        world.kubernetes.delete(*key)
    else:
        await rotate(cluster, subject, "2")
    await cluster.settle()
    assert cluster.view.problems == []


@pytest.mark.parametrize("parts", [("data",), ("data", "metadata")], ids=["from Git", "from a backup"])
async def test_a_rotation_that_is_undone_during_the_overlap_is_reported(world, parts):
    cluster, key = await with_keys(world, "7d"), Key("Secret", "ns", "demo-cluster-ca")
    backup = world.kubernetes.get(*key)
    await rotate(cluster, Subject.CA)
    world.kubernetes.put(world.kubernetes.get(*key) | {part: backup[part] for part in parts})
    for _ in range(2):
        await cluster.settle()
        assert "contains an old CA that Sluice has already replaced" in cluster.view.problems[0].message


async def test_brokers_with_a_ca_that_restored_secrets_lack_are_named_until_they_have_restarted(world):
    cluster = await with_keys(world)
    backup = world.kubernetes.snapshot()
    await rotate(cluster, Subject.CA)
    await cluster.settle()
    untrusted = UntrustedBrokers(world.context.index, cluster.shake_hands)

    async def problems(*, unreachable):
        objects = ClusterObjects(world.context.kube, cluster.cluster)
        await objects.load()
        return [problem.message for problem in await untrusted.find(objects, unreachable=unreachable)]

    assert await problems(unreachable=True) == []
    world.kubernetes.restore(backup)
    assert "delete pods demo-n-0-0, demo-n-1-0 at the same time" in (await problems(unreachable=True))[0]
    cluster.loaded[0] = read_secret(world, "demo-n-0-listeners")
    assert (await problems(unreachable=False))[0].startswith("broker demo-n-1 presents a certificate")
    cluster.loaded[1] = read_secret(world, "demo-n-1-listeners")
    assert await problems(unreachable=False) == []


@pytest.mark.parametrize(("paused", "ready"), [(True, "True"), (False, "False")])
async def test_a_user_whose_secret_nobody_updates_is_named_during_the_overlap_and_not_waited_for(world, paused, ready):
    cluster = await with_keys(world, "1h")
    meta = {"namespace": "shop", "name": "billing-kafka", "labels": {labels.CLUSTER: "demo"}}
    world.kubernetes.put(
        {"kind": "Secret", "metadata": meta, "data": encode_secret_data(read_secret(world, "demo-ca-cert"))}
    )
    notes = {"sluice.dev/paused": "true"} if paused else {}
    world.context.index.put(
        {
            "kind": "User",
            "metadata": {
                "namespace": "shop",
                "name": "billing",
                "uid": "b",
                "resourceVersion": "1",
                "annotations": notes,
            },
            "spec": {"clusterRef": {"name": "demo", "namespace": "ns"}},
            "status": {"secretName": "billing-kafka", "conditions": [{"type": "Ready", "status": ready}]},
        }
    )
    await rotate(cluster, Subject.CA)
    for _ in range(2):
        await cluster.reconcile()
        assert "Secret shop/billing-kafka is missing the new CA" in cluster.view.notes()[0]
    assert cluster.status.ca.signs_at == world.now + HOUR
    world.now += HOUR
    await cluster.settle()
