"""Listeners without TLS or authentication: the brokers' settings, who is sent to them, and what admission says."""

from datetime import UTC, datetime

import pytest

from sluice.api.cluster import ListenerStatus
from sluice.api.user import AuthenticationType
from sluice.manifests.node import Node
from sluice.plan.admission.crd_validation import find_broken_rules
from sluice.plan.admission.manifest_check import store_manifest
from sluice.plan.admission.review import review_spec
from sluice.plan.admission.rules import ClusterView
from sluice.plan.browse.cluster_view import describe_listener
from sluice.plan.cluster.config import broker_config
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.listeners.listener_choice import choose_worker_listener, find_listener_status, listener_for
from sluice.plan.cluster.listeners.listener_security import (
    ListenerSecurity,
    find_changing_listeners,
    read_listener_security,
)
from sluice.plan.cluster.listeners.removed_listeners import list_listener_statuses
from sluice.plan.cluster.listeners.token_listeners import broker_settings
from tests.unit.engine.cluster.clusters import make_cluster, make_cluster_body

SCRAM = AuthenticationType.SCRAM_SHA_512
TLS = {"name": "tls", "port": 9093}
PLAIN = {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": "legacy"}
ANONYMOUS = {"name": "anonymous", "port": 9094, "authentication": "None", "user": "legacy"}
PASSWORD = {"name": "password", "port": 9095, "tls": False, "authentication": "SCRAM-SHA-512"}
SECURE_PASSWORD = {"name": "secure", "port": 9096, "authentication": "SCRAM-SHA-512"}
PEERS = {"clientPeers": [{"podSelector": {}}]}


def build_properties(*listeners):
    cluster = make_cluster(listeners=list(listeners))
    node = Node(cluster="demo", namespace="ns", pool=cluster.spec.node_pools[0], id=0)
    advertised = {listener["name"]: f"host:{listener['port']}" for listener in listeners}
    endpoints = broker_config.endpoints(node, cluster.spec.listeners, advertised)
    shared = broker_config.ClusterConfig(controllers=["host:9090"], brokers=1, tokens=broker_settings(cluster, {}))
    return broker_config.server_properties(node, endpoints, shared)


def read_settings(properties, prefix=""):
    pairs = (line.split("=", 1) for line in properties.splitlines())
    return {key.removeprefix(prefix): value for key, value in pairs if key.startswith(prefix)}


def test_each_kind_of_listener_gets_its_protocol_and_only_the_settings_that_it_needs():
    properties = build_properties(PLAIN, ANONYMOUS, PASSWORD)
    assert read_settings(properties)["listener.security.protocol.map"] == (
        "REPLICATION:SSL,PLAIN:PLAINTEXT,ANONYMOUS:SSL,PASSWORD:SASL_PLAINTEXT,CONTROLLER:SSL"
    )
    builder = {"principal.builder.class": "dev.sluice.kafka.OpenPrincipalBuilder"}
    keystore = {"ssl.keystore.type": "PEM", "ssl.keystore.location": "/etc/kafka/tls/keystore.pem"}
    assert read_settings(properties, "listener.name.plain.") == builder
    assert read_settings(properties, "listener.name.anonymous.") == builder | keystore
    assert list(read_settings(properties, "listener.name.password.")) == [
        "sasl.enabled.mechanisms",
        "scram-sha-512.sasl.jaas.config",
    ]
    assert broker_config.tls_ports(properties) == {"REPLICATION": 9091, "ANONYMOUS": 9094}


def test_nodes_require_certificates_and_keep_the_authorizer_though_the_only_listener_is_plaintext():
    settings = read_settings(build_properties(PLAIN))
    assert settings["listener.name.replication.ssl.client.auth"] == "required"
    assert settings["listener.name.controller.ssl.client.auth"] == "required"
    assert settings["authorizer.class.name"] == "dev.sluice.kafka.LoginAuthorizer"
    assert settings["allow.everyone.if.no.acl.found"] == "false"


def test_the_security_of_every_kind_of_listener_is_read_back_from_the_settings():
    pods = {"name": "pods", "port": 9097, "authentication": "ServiceAccount"}
    issuer = {"issuer": "https://login.example.com", "audience": "kafka"}
    people = {"name": "people", "port": 9098, "authentication": "OIDC", "oidc": issuer}
    listeners = [TLS, PLAIN, ANONYMOUS, PASSWORD, SECURE_PASSWORD, pods, people]
    found = read_listener_security(build_properties(*listeners))
    for listener in make_cluster(listeners=listeners).spec.listeners:
        assert found[listener.name] == ListenerSecurity(listener.authentication, listener.uses_tls)


def test_the_status_describes_the_brokers_through_a_change_and_its_rollback():
    secured = {"name": "plain", "port": 9092}
    listeners = make_cluster(listeners=[secured]).spec.listeners
    addresses = Addresses(advertised={}, bootstrap={"plain": "host:9092"}, hosts={})
    entries = [ListenerStatus(name="plain", bootstrap_servers="host:9092", authentication="None", tls=False)]
    seen = []
    for brokers in ([PLAIN, PLAIN], [secured, PLAIN], [secured, secured], [secured, PLAIN], [PLAIN, PLAIN]):
        changing = find_changing_listeners(listeners, map(build_properties, brokers))
        entries = list_listener_statuses(listeners, entries, addresses, {"plain"} - changing.keys(), changing)
        seen.append((entries[0].authentication, entries[0].tls))
    assert seen == [("None", False), ("None", False), ("TLS", None), ("TLS", None), ("None", False)]


def serve(*listeners, on_brokers=None):
    """A cluster whose brokers have the listeners of its spec, or those ``on_brokers``."""
    entries = [
        {
            "name": listener["name"],
            "bootstrapServers": f"host:{listener['port']}",
            "authentication": listener.get("authentication", "TLS"),
            "tls": listener.get("tls"),
        }
        for listener in on_brokers or listeners
    ]
    return make_cluster(listeners=list(listeners), status={"listeners": entries})


def test_workers_use_no_listener_without_tls_or_authentication():
    assert choose_worker_listener(serve(PLAIN, ANONYMOUS, PASSWORD), None) is None
    assert choose_worker_listener(serve(PLAIN, PASSWORD, SECURE_PASSWORD), ("host:9095", SCRAM)).name == "secure"
    assert choose_worker_listener(serve(TLS, on_brokers=[PASSWORD]), None).name == "tls", "nor one that was removed"
    becoming_secure = serve(PASSWORD | {"tls": True}, SECURE_PASSWORD, on_brokers=[PASSWORD, SECURE_PASSWORD])
    assert choose_worker_listener(becoming_secure, ("host:9095", SCRAM)).name == "secure"


def test_a_new_user_with_a_password_gets_tls_if_there_is_a_choice_and_an_old_one_stays():
    cluster = serve(PASSWORD, SECURE_PASSWORD)
    assert listener_for(cluster, SCRAM) == "secure"
    assert listener_for(cluster, SCRAM, "password") == "password"
    assert listener_for(serve(PASSWORD), SCRAM) == "password"


def test_clients_keep_the_previous_encryption_and_wait_for_a_new_login_until_the_brokers_have_restarted():
    assert not find_listener_status(serve(PASSWORD | {"tls": True}, on_brokers=[PASSWORD]), "password").uses_tls
    assert find_listener_status(serve(PASSWORD | {"name": "plain"}, on_brokers=[PLAIN]), "plain") is None


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"authentication": "TLS"}, " (encrypted, client certificates)"),
        ({"authentication": "SCRAM-SHA-512", "tls": False}, " (not encrypted, SCRAM-SHA-512)"),
        ({"authentication": "None", "user": "legacy"}, " (encrypted, no authentication, as User legacy)"),
        ({}, ""),
    ],
)
def test_the_status_command_shows_encryption_and_login(fields, words):
    assert describe_listener(ListenerStatus(name="a", bootstrap_servers="host:1", **fields)) == f"a: host:1{words}"


def review(listeners, old_listeners=None, *, dry_run=False, spec=None, old_spec=None, **view):
    body = make_cluster_body(listeners=listeners, keys={}, **spec or {})
    old = old_listeners and make_cluster_body(listeners=old_listeners, keys={}, **old_spec or {})
    verdict = review_spec(body, old, ClusterView(**view), datetime.now(UTC), dry_run=dry_run)
    return list(verdict.refusals), [warning for warning in verdict.warnings if "listener" in warning]


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize(
    "before", [None, [TLS], [TLS, PLAIN | {"user": "other"}], [TLS, PLAIN | PEERS], [TLS, PASSWORD | {"name": "plain"}]]
)
def test_an_installation_that_forbids_open_listeners_refuses_new_and_changed_ones(before, dry_run):
    (refusal,), _ = review([TLS, PLAIN], before, dry_run=dry_run, allow_open_listeners=False)
    assert "listener plain has authentication: None" in refusal
    assert "allowOpenListeners" in refusal
    assert review([TLS, PLAIN], before)[0] == []


def test_a_cluster_with_a_forbidden_listener_can_still_be_changed_and_passwords_need_no_tls():
    refusals, (warning,) = review([TLS, PLAIN, PASSWORD], [TLS, PLAIN], allow_open_listeners=False)
    assert refusals == []
    assert warning.startswith("listener plain denies all requests")


def test_a_new_open_listener_gets_a_warning_unless_its_peers_are_limited():
    _, (warning,) = review([TLS, PLAIN])
    assert "anyone who can reach listener plain has the access of User legacy" in warning
    assert review([TLS, PLAIN | PEERS]) == review([TLS, PLAIN], spec={"networkPolicy": PEERS}) == ([], [])
    assert review([TLS, PLAIN, PASSWORD], [TLS, PLAIN]) == ([], [])


@pytest.mark.parametrize(
    ("policy", "advice"),
    [
        ({}, "set the listener's clientPeers"),
        ({"enabled": False}, "remove networkPolicy.enabled: false"),
        ({"enabled": False, **PEERS}, "remove networkPolicy.enabled: false"),
        ({"clientPeers": [{"podSelector": {}}, {"namespaceSelector": {}}]}, "networkPolicy.clientPeers match all"),
        ({"clientPeers": [{"namespaceSelector": {}, "podSelector": {}}]}, "networkPolicy.clientPeers match all"),
        ({"clientPeers": [{"ipBlock": {"cidr": "::/0"}}]}, "networkPolicy.clientPeers match all"),
    ],
)
def test_a_network_policy_that_lets_everybody_reach_an_open_listener_gets_a_warning_once(policy, advice):
    exposed = {"networkPolicy": policy}
    created = review([TLS, PLAIN], spec=exposed)
    refusals, (warning,) = review([TLS, PLAIN], [TLS, PLAIN], spec=exposed, old_spec={"networkPolicy": PEERS})
    assert created == (refusals, [warning]) == ([], [warning])
    assert warning.startswith("anyone who can reach listener plain has the access of User legacy")
    assert advice in warning
    assert review([TLS, PLAIN], [TLS, PLAIN], spec=exposed, old_spec=exposed) == ([], [])
    assert review([TLS], [TLS], spec=exposed, old_spec={"networkPolicy": PEERS}) == ([], [])


def test_a_listeners_own_peers_decide_whether_everybody_can_reach_it():
    limited = [TLS, PLAIN | PEERS]
    assert review(limited, limited, old_spec={"networkPolicy": PEERS}) == ([], [])
    everybody = {"clientPeers": [{"ipBlock": {"cidr": "0.0.0.0/0"}}]}
    _, (warning,) = review([TLS, PLAIN | everybody], limited, spec={"networkPolicy": PEERS})
    assert "narrow the listener's clientPeers" in warning


@pytest.mark.parametrize(
    "peer",
    [
        {"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "shop"}}},
        {"namespaceSelector": {"matchExpressions": [{"key": "team", "operator": "Exists"}]}},
        {"ipBlock": {"cidr": "10.0.0.0/20"}},
        {"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8"]}},
    ],
)
def test_peers_that_leave_somebody_out_get_no_warning(peer):
    assert review([TLS, PLAIN | {"clientPeers": [peer]}]) == ([], [])


def test_an_open_listener_gets_warnings_of_a_user_with_credentials_and_of_a_pinned_image():
    user = {"kind": "User", "metadata": {"namespace": "ns", "name": "legacy"}, "spec": {"authentication": "TLS"}}
    _, (warning,) = review([TLS, PLAIN | PEERS], dependents=[user])
    assert "while User legacy has authentication TLS" in warning
    assert review([TLS, PLAIN | PEERS], dependents=[user | {"spec": {"authentication": "None"}}]) == ([], [])
    _, (warning,) = review([TLS, PLAIN | PEERS], spec={"image": "example.com/broker:1"})
    assert "Check spec.image" in warning


def test_a_cluster_without_a_listener_for_workers_gets_one_warning():
    _, (warning,) = review([PASSWORD])
    assert warning.startswith("replays, archives, restores and standbys can't run")
    assert review([PASSWORD | {"port": 9099}], [PASSWORD]) == review([PASSWORD, SECURE_PASSWORD]) == ([], [])


@pytest.mark.parametrize(
    ("fields", "remedy"),
    [
        ({"authentication": "none"}, "authentication can't be none: set authentication: None"),
        ({"authentication": "PLAINTEXT"}, "set authentication: None and tls: false"),
        ({"authentication": "SASL_PLAINTEXT"}, "set authentication: SCRAM-SHA-512 and tls: false"),
        ({"authentication": {"type": "scram-sha-512"}}, "without type: set authentication: SCRAM-SHA-512"),
        ({"type": "internal"}, "spec.listeners[0].type can't be internal: set type: ClusterIP"),
        ({"networkPolicyPeers": []}, "rename it to clientPeers"),
        ({"tls": False}, "with tls: false, set authentication to SCRAM-SHA-512 or None"),
        ({"user": "legacy"}, "set authentication: None, or remove user"),
        (PLAIN | {"type": "LoadBalancer"}, "confirm this with allowExternalAccess: true"),
    ],
)
def test_a_listener_as_people_write_it_gets_the_remedy(fields, remedy):
    body = make_cluster_body(listeners=[TLS | fields], keys={})
    stored, findings = store_manifest({"apiVersion": "sluice.dev/v1alpha1", **body})
    (finding,) = findings or find_broken_rules(stored, None)
    assert remedy in finding.message
