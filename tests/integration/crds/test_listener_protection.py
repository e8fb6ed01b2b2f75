"""The API server's validation of listeners without TLS or authentication, and of their Users."""

from typing import Any

import pytest

from tests.integration.crds.objects import GOOD, Api, RefusedError

PASSWORD: dict[str, Any] = {"name": "plain", "port": 9092, "tls": False, "authentication": "SCRAM-SHA-512"}
PLAIN = PASSWORD | {"authentication": "None", "user": "legacy"}
ROUTE = {
    "parentRefs": [{"name": "edge"}],
    "bootstrapHost": "kafka.example.com",
    "brokerHost": "broker-{nodeId}.example.com",
}
PEERS = {"clientPeers": [{"podSelector": {}}]}
CLUSTER = GOOD["MessagingCluster"]
USER = {"clusterRef": {"name": "demo"}, "authentication": "None"}


@pytest.mark.parametrize(
    "listener",
    [PASSWORD, PLAIN, PLAIN | {"tls": True} | PEERS, PLAIN | {"type": "LoadBalancer", "allowExternalAccess": True}],
)
def test_common_listener_configurations_are_accepted(api: Api, listener: dict[str, Any]) -> None:
    stored = api.create("MessagingCluster", "accepted", CLUSTER | {"listeners": [listener]})
    assert stored["spec"]["listeners"] == [{"type": "ClusterIP"} | listener]


@pytest.mark.parametrize(
    ("listener", "sentence"),
    [
        ({"name": "plain", "port": 9092, "tls": False}, "set authentication to SCRAM-SHA-512 or None"),
        (PASSWORD | {"authentication": "ServiceAccount"}, "tokens require TLS"),
        (PASSWORD | {"type": "TLSRoute", "tlsRoute": ROUTE}, "a Gateway routes by the host name"),
        (PASSWORD | {"certificate": {"secretName": "own"}}, "shows no certificate"),
        (PASSWORD | {"authentication": "None"}, "needs user"),
        (PASSWORD | {"user": "legacy"}, "or remove user"),
        (PLAIN | {"user": "User:legacy"}, "name of a User object"),
        (PLAIN | {"type": "NodePort", "advertisedHost": "nodes"}, "confirm this with allowExternalAccess"),
        (PLAIN | {"type": "LoadBalancer", "allowExternalAccess": False}, "confirm this with allowExternalAccess"),
        (PLAIN | {"allowExternalAccess": True}, "remove allowExternalAccess"),
        (PLAIN | {"clientPeers": []}, "at least 1 items"),
    ],
)
def test_an_invalid_listener_or_one_without_its_confirmation_is_rejected(
    api: Api, listener: dict[str, Any], sentence: str
) -> None:
    with pytest.raises(RefusedError, match=sentence):
        api.create("MessagingCluster", "refused", CLUSTER | {"listeners": [listener]})


@pytest.mark.parametrize(
    ("spec", "sentence"),
    [
        (CLUSTER | {"listeners": [PLAIN | PEERS], "networkPolicy": {"enabled": False}}, "without NetworkPolicies"),
        (
            {"external": {"bootstrapServers": ["a:1"]}, "listeners": [{"name": "tls", "port": 9093} | PEERS]},
            "an external cluster has its own listeners",
        ),
    ],
)
def test_a_listener_that_conflicts_with_its_clusters_spec_is_rejected(
    api: Api, spec: dict[str, Any], sentence: str
) -> None:
    with pytest.raises(RefusedError, match=sentence):
        api.create("MessagingCluster", "refused", spec)


@pytest.mark.parametrize(
    "fields", [{"keys": {}}, {"secretName": "own"}, {"secretMountPath": "/etc/kafka"}, {"listener": "plain"}]
)
def test_a_user_without_authentication_has_no_fields_for_credentials(api: Api, fields: dict[str, Any]) -> None:
    api.create("User", "accepted", USER)
    with pytest.raises(RefusedError, match="with authentication: None"):
        api.create("User", "refused", USER | fields)
