"""How a cluster's nodes, and the operator, get from one certificate authority to another."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW, World
from sluice.engine.runtime.errors import UserError
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests.metadata import decode_secret
from tests.unit.engine.cluster.played_nodes import FixedKeyNodes, delete_secrets, read_secret, replace_authority


@pytest.fixture
async def nodes(world: World) -> FixedKeyNodes:
    made = FixedKeyNodes(world)
    await made.settle()
    assert made.refusals() == []
    return made


@pytest.mark.parametrize("deleted", [False, True])
async def test_nodes_get_to_another_authority_one_by_one_and_none_is_ever_a_stranger(
    world: World, nodes: FixedKeyNodes, deleted: bool
) -> None:
    previous = read_secret(world, "demo-cluster-ca")["ca.crt"]
    if deleted:
        delete_secrets(world, "demo-cluster-ca", "demo-node-certificates", "demo-operator", "demo-ca-cert")
    else:
        replace_authority(world, pki.make_authority("another", NOW))
    restarts = 0
    while await nodes.restart_one():
        restarts += 1
        assert nodes.refusals() == []
    assert restarts == 9, "trust both, have a new certificate, forget the former one"
    authority = read_secret(world, "demo-cluster-ca")["ca.crt"]
    assert authority != previous
    assert {decode_secret(files)["cluster-ca.pem"] for files in nodes.runs.values()} == {authority}
    assert read_secret(world, "demo-ca-cert")["ca.crt"] == authority


async def test_who_wants_to_give_clients_time_gives_them_both_first(world: World, nodes: FixedKeyNodes) -> None:
    previous, new = read_secret(world, "demo-cluster-ca"), pki.make_authority("another", NOW)
    replace_authority(world, KeyPair(previous["ca.crt"] + new.cert_pem, previous["ca.key"]))
    assert not await nodes.restart_one(), "nothing goes on by itself"
    assert read_secret(world, "demo-ca-cert")["ca.crt"] == previous["ca.crt"] + new.cert_pem
    replace_authority(world, KeyPair(new.cert_pem + previous["ca.crt"], new.key_pem))
    while await nodes.restart_one():
        assert nodes.refusals() == []
    own = (pki.parse_keystore(decode_secret(files)["keystore.pem"]) for files in nodes.runs.values())
    assert all(pair and (facts := pki.inspect_certificate(pair, new.cert_pem)) and facts.trusted for pair in own)


async def test_nodes_whose_certificates_have_ended_get_new_ones_at_once(world: World, nodes: FixedKeyNodes) -> None:
    world.now += timedelta(days=400)
    replace_authority(world, pki.make_authority("another", world.now))
    for _ in range(3):
        assert await nodes.restart_one()
    assert nodes.refusals() == []
    assert not await nodes.restart_one()


async def test_nothing_is_begun_with_an_authority_that_cannot_sign(world: World, nodes: FixedKeyNodes) -> None:
    one, other = (pki.make_authority("another", NOW) for _ in range(2))
    replace_authority(world, KeyPair(one.cert_pem, other.key_pem))
    before = read_secret(world, "demo-operator")
    with pytest.raises(UserError, match="isn't the RSA or elliptic-curve key of its certificate"):
        await nodes.make_files()
    assert read_secret(world, "demo-operator") == before
    ended = pki.make_authority("another", NOW - timedelta(days=4000))
    replace_authority(world, ended)
    with pytest.raises(UserError, match="the CA expired on"):
        await nodes.make_files()
