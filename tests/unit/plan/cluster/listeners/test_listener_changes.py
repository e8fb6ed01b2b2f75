"""Changes of listeners that cut off clients need a confirmation."""

import pytest

from sluice.plan.cluster.listeners.listener_changes import check_listener_changes

POOL = {"name": "a", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
INSIDE = {"name": "old", "port": 9093}
PASSWORD = INSIDE | {"authentication": "SCRAM-SHA-512"}
NODE_PORTS = INSIDE | {"type": "NodePort", "advertisedHost": "nodes.example.com"}
FIXED = NODE_PORTS | {"nodePorts": {"0": 30100}}
ROUTE = {"parentRefs": [{"name": "edge"}], "bootstrapHost": "k.example.com", "brokerHost": "k-{nodeId}.example.com"}
ROUTED = INSIDE | {"type": "TLSRoute", "tlsRoute": ROUTE}
OIDC = {"issuer": "https://id.example.com", "audience": "kafka", "subjectClaim": "sub"}
TOKENS = INSIDE | {"authentication": "OIDC", "oidc": OIDC}
SERVED = {"nodes": [{"id": 0}], "listeners": [{"name": "old", "bootstrapServers": "nodes.example.com:30000"}]}

OUTAGES = [
    (INSIDE, INSIDE | {"name": "new"}, "listener old is no longer in the spec"),
    (FIXED, FIXED | {"name": "new", "port": 9094}, "must keep port 9093"),
    (INSIDE, INSIDE | {"port": 9094}, "changing port of listener old"),
    (INSIDE, PASSWORD, "changing authentication of"),
    (PASSWORD, PASSWORD | {"tls": False}, "changing tls of"),
    (TOKENS, TOKENS | {"oidc": OIDC | {"audience": "other"}}, "changing oidc.audience of"),
    (NODE_PORTS, INSIDE, "changing type of"),
    (NODE_PORTS, NODE_PORTS | {"advertisedHost": "other.example.com"}, "changing advertisedHost of"),
    (FIXED, FIXED | {"nodePorts": {"0": 30200}}, "changing nodePorts of"),
    (NODE_PORTS, FIXED, "changing nodePorts of"),
    (NODE_PORTS, NODE_PORTS | {"nodePorts": {"bootstrap": 30001}}, "changing nodePorts of"),
    (ROUTED, ROUTED | {"tlsRoute": ROUTE | {"bootstrapHost": "b.example.com"}}, "changing tlsRoute.bootstrapHost of"),
    (ROUTED, ROUTED | {"tlsRoute": ROUTE | {"port": 8443}}, "changing tlsRoute.port of"),
]


def change(old, new, *, confirmed=(), confirmed_before=(), status=SERVED):
    def build(listener, names):
        spec = {"nodePools": [POOL], "listeners": [listener], "allowListenerOutage": list(names)}
        return {"spec": spec, "status": status}

    return check_listener_changes(build(new, confirmed), build(old, confirmed_before))


@pytest.mark.parametrize(("old", "new", "words"), OUTAGES)
def test_a_change_that_cuts_off_clients_is_refused(old, new, words):
    [refusal], _ = change(old, new, confirmed=["another"])
    assert words in refusal
    assert refusal.endswith("add old to spec.allowListenerOutage")


@pytest.mark.parametrize(("old", "new"), [outage[:2] for outage in OUTAGES])
def test_a_confirmed_change_is_admitted_without_a_warning(old, new):
    assert change(old, new, confirmed=["old"]) == ([], [])


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (INSIDE, NODE_PORTS),
        (FIXED, FIXED | {"port": 9094}),
        (FIXED, NODE_PORTS),
        (FIXED, FIXED | {"nodePorts": {"0": 30100, "1": 30101, "bootstrap": 30000}}),
    ],
)
def test_a_change_that_keeps_the_addresses_working_needs_no_confirmation(old, new):
    assert change(old, new) == ([], [])


def test_a_confirmed_change_can_be_reverted_together_with_its_confirmation():
    assert change(PASSWORD, INSIDE, confirmed_before=["old"]) == ([], [])


@pytest.mark.parametrize("status", [{}, {"listeners": [{"name": "another", "bootstrapServers": "kafka:9094"}]}])
def test_a_listener_that_brokers_have_never_served_can_be_corrected(status):
    assert change(INSIDE, PASSWORD, status=status) == ([], [])


def test_a_confirmation_that_is_left_over_gets_a_warning():
    _, [warning] = change(INSIDE, INSIDE, confirmed=["old"], confirmed_before=["old"])
    assert "remove the entry" in warning
