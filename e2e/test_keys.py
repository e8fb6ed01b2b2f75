"""Certificates, CAs and a User's logins are replaced under a real kubelet: no node restarts, and no client notices."""

import ssl

import pytest

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import SYSTEM_NAMESPACE, Environment
from harness.scenarios.kubectl import Body, Kubectl
from harness.scenarios.traffic import Traffic, lost_or_disordered
from harness.tls.certificates import issuer_among
from harness.waiting import PATIENCE


@pytest.mark.alone
def test_certificates_and_credentials_are_replaced_under_traffic_without_a_restart(
    environment: Environment, space: Kubectl
) -> None:
    pools = [objects.pool("nodes", "controller", "broker"), objects.pool("more", "broker")]
    space.apply(
        [
            objects.cluster("vault", host=environment.node_address, nodePools=pools, keys={"caOverlap": "30s"}),
            objects.topic("entries", {"name": "vault"}, partitions=2, replicas=2),
            objects.user("clerk", {"name": "vault"}),
            objects.user("teller", {"name": "vault"}),
        ]
    )
    vault = KafkaCluster(space, "vault", "clerk")
    vault.wait_ready()
    for kind, name in (("topic", "entries"), ("user.sluice.dev", "clerk"), ("user.sluice.dev", "teller")):
        space.wait_ready(kind, name)
    pods, first, previous_ca = vault.pod_uids(), _presented(vault), _trusted(vault)

    with Traffic(vault.client(), "entries", rate=40) as traffic:
        told = _sluice(space, "rotate", "cluster", "vault", "--reason=drill")
        assert told == "vault: Sluice has replaced the brokers' certificates"
        assert _presented(vault).isdisjoint(first)

        assert "Clients must reload ca.crt" in _sluice(space, "rotate", "cluster", "vault", "--ca")
        assert _issuers(vault, _trusted(vault)) == {previous_ca}
        # A client that has read its Secret in the overlap connects before and after it.
        in_overlap = vault.client()
        system = environment.kubectl.within(SYSTEM_NAMESPACE)
        system.run("delete", "pod", *environment.operators(), "--grace-period=1")
        space.wait("messagingcluster", "vault", _at_rest)
        new_ca = _trusted(vault)
        assert _issuers(vault, new_ca) == {new_ca} != {previous_ca}

        _rotate_and_revoke_a_user(vault)

    assert traffic.failed == []
    assert lost_or_disordered(traffic.acknowledged, kafka.read_topic(in_overlap, "entries")) == []
    assert vault.pod_uids() == pods
    assert {pod["status"]["containerStatuses"][0]["restartCount"] for pod in vault.pods()} == {0}
    body = vault.body()
    assert [body["status"]["keys"][name]["rotations"] for name in ("certificates", "ca")] == [1, 1]
    assert body["metadata"]["annotations"]["sluice.dev/rotate-ca-by"]


def _rotate_and_revoke_a_user(vault: KafkaCluster) -> None:
    def reads(client: kafka.Config) -> bool:
        return bool(kafka.end_offsets(client, "entries"))

    ca = _trusted(vault)
    vault.space.wait("secret", "teller-kafka", lambda body: kafka.decoded(body or {})["ca.crt"] == ca)
    previous = vault.client("teller")
    _sluice(vault.space, "rotate", "user", "teller")
    rotated = vault.client("teller")
    assert rotated != previous
    assert reads(previous)
    assert reads(rotated)
    _sluice(vault.space, "revoke", "user", "teller")
    for client in (previous, rotated):
        with pytest.raises(kafka.ProduceError, match=r"(?i)authoriz"):
            kafka.produce(client, "entries", numbered(1))
    assert reads(vault.client("teller"))


def _sluice(space: Kubectl, *arguments: str) -> str:
    return space.run("sluice", *arguments, timeout=PATIENCE).strip()


def _at_rest(cluster: Body | None) -> bool:
    return cluster is not None and not any("underWay" in one for one in cluster["status"]["keys"].values())


def _trusted(cluster: KafkaCluster) -> str:
    return kafka.secret(cluster.space, f"{cluster.name}-ca-cert")["ca.crt"]


def _presented(cluster: KafkaCluster) -> set[str]:
    """The certificates that the brokers present to clients."""
    host = kafka.bootstrap_servers(cluster.body(), "password").partition(":")[0]
    services = (cluster.space.get("service", f"{cluster.name}-password-{broker}") or {} for broker in (0, 100))
    return {ssl.get_server_certificate((host, one["spec"]["ports"][0]["nodePort"]), timeout=30) for one in services}


def _issuers(cluster: KafkaCluster, trusted: str) -> set[str | None]:
    return {issuer_among(certificate, trusted) for certificate in _presented(cluster)}
