"""How Users get from one certificate authority to another."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import NOW, World
from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests.metadata import decode_secret
from sluice.plan.cluster.keys.certificates import why_renew
from tests.unit.engine.cluster.played_nodes import (
    FixedKeyNodes,
    delete_secrets,
    read_secret,
    replace_authority,
    set_secret,
)

WANTED, ISSUER = "demo-clients-ca", "demo-clients-issuer"
RUBBISH = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


class Clients:
    """Two clients of one User: ``quick`` takes each new certificate at once, ``slow`` keeps the one it began with."""

    def __init__(self, nodes: FixedKeyNodes) -> None:
        self.nodes = nodes
        self.quick = self.slow = KeyPair("", "")
        self.renew()
        self.slow = self.quick

    def renew(self) -> None:
        """What the User's reconciler does."""
        held = read_secret(self.nodes.world, ISSUER)
        if held and why_renew(pki.inspect_certificate(self.quick, held["ca.crt"]), "alice", (), self.nodes.world.now):
            self.quick = pki.issue_certificate(
                KeyPair(held["ca.crt"], held["ca.key"]), "alice", (), self.nodes.world.now
            )

    def refused(self) -> list[str]:
        """Who is refused by which node, though its certificate hasn't ended."""
        trusted = {node: decode_secret(files)["clients-ca.pem"] for node, files in self.nodes.runs.items()}
        return [
            f"{node} refuses {name}"
            for name, pair in (("quick", self.quick), ("slow", self.slow))
            for node, pem in trusted.items()
            if (found := pki.find_keys_in_use(pair, pem))
            and found.issuer is None
            and self.nodes.world.now < found.not_after
        ]


@pytest.fixture
async def nodes(world: World) -> FixedKeyNodes:
    made = FixedKeyNodes(world)
    await made.settle()
    return made


@pytest.fixture
def clients(nodes: FixedKeyNodes) -> Clients:
    return Clients(nodes)


def trusted_by_all(nodes: FixedKeyNodes) -> set[str]:
    [found] = {decode_secret(files)["clients-ca.pem"] for files in nodes.runs.values()}
    return set(pki.certificates_in(found))


@pytest.mark.parametrize("deleted", [False, True])
async def test_users_get_to_another_authority_and_no_client_is_ever_refused(
    world: World, nodes: FixedKeyNodes, clients: Clients, deleted: bool
) -> None:
    previous = read_secret(world, WANTED)["ca.crt"]
    if deleted:
        delete_secrets(world, WANTED, ISSUER)
    else:
        replace_authority(world, pki.make_authority("another", NOW), WANTED)
    for _ in range(3):
        assert clients.quick == clients.slow, "some node would refuse a new certificate"
        assert await nodes.restart_one()
        clients.renew()
        assert clients.refused() == []
    assert not await nodes.restart_one()
    new = read_secret(world, WANTED)["ca.crt"]
    clients.renew()
    assert pki.find_keys_in_use(clients.quick, new).issuer == new != previous
    assert clients.refused() == []
    for days in (300, 364, 366):
        world.now = NOW + timedelta(days=days)
        clients.renew()
        while await nodes.restart_one():
            assert clients.refused() == []
        assert trusted_by_all(nodes) == ({new, previous} if days < 365 else {new})
    assert list(read_secret(world, ISSUER)) == ["ca.crt", "ca.key"]


async def test_users_are_looked_at_when_another_authority_signs_and_not_before(
    world: World, nodes: FixedKeyNodes
) -> None:
    woken: list[Key] = []
    world.context.enqueue = woken.append
    meta = {"namespace": "ns", "name": "alice", "uid": "a", "resourceVersion": "1"}
    world.context.index.put({"kind": "User", "metadata": meta, "spec": {"clusterRef": {"name": "demo"}}})
    replace_authority(world, pki.make_authority("another", NOW), WANTED)
    for _ in range(3):
        assert await nodes.restart_one()
        assert woken == []
    for _ in range(2):
        assert not await nodes.restart_one()
        assert woken == [Key("User", "ns", "alice")]
    [told] = await world.flush_events()
    assert told["reason"] == "AuthorityReplaced"
    assert "at the latest on 2027-11-24" in told["note"]


async def test_an_authority_whose_secret_somebody_deletes_comes_back(world: World, nodes: FixedKeyNodes) -> None:
    before = read_secret(world, WANTED)
    delete_secrets(world, WANTED)
    assert not await nodes.restart_one()
    assert read_secret(world, WANTED) == before


async def test_who_signs_is_found_again_if_its_secret_is_deleted(
    world: World, nodes: FixedKeyNodes, clients: Clients
) -> None:
    replace_authority(world, pki.make_authority("another", NOW), WANTED)
    while await nodes.restart_one():
        if read_secret(world, ISSUER):
            delete_secrets(world, ISSUER)
        clients.renew()
        assert clients.refused() == []
    clients.renew()
    assert clients.quick != clients.slow
    assert clients.refused() == []


async def test_an_authority_that_has_leaked_is_dropped_at_once(
    world: World, nodes: FixedKeyNodes, clients: Clients
) -> None:
    new = pki.make_authority("another", NOW)
    replace_authority(world, new, WANTED)
    assert await nodes.restart_one()
    set_secret(world, ISSUER, {})
    assert await nodes.settle() == 3, "one round is enough"
    assert trusted_by_all(nodes) == {new.cert_pem}
    clients.renew()
    assert clients.refused() == ["0 refuses slow", "1 refuses slow", "2 refuses slow"]


async def test_users_keep_their_authority_while_the_new_one_can_not_sign(world: World, nodes: FixedKeyNodes) -> None:
    one, other = (pki.make_authority("another", NOW) for _ in range(2))
    before = read_secret(world, ISSUER)
    for pair, why in (
        (KeyPair(one.cert_pem, other.key_pem), "isn't the RSA or elliptic-curve key of its certificate"),
        (KeyPair(one.cert_pem + RUBBISH, one.key_pem), "must contain certificates only"),
    ):
        replace_authority(world, pair, WANTED)
        with pytest.raises(UserError, match=why):
            await nodes.make_files()
    assert read_secret(world, ISSUER) == before
