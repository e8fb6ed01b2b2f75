"""Stories of a cluster that takes over the name, the CAs and the clients of a Kafka that Strimzi runs beside it."""

import copy
import json
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import cache

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa

from harness.simulation.kubernetes.values import matches_labels
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.endpoints.certificates import DAY, find_fault, issue
from harness.simulation.subjects.endpoints.cluster import PublishedCluster
from harness.simulation.subjects.endpoints.company import put_secret
from harness.simulation.subjects.own_cluster.nodes import PLAIN_IMAGE
from harness.simulation.subjects.standby import STANDBY
from harness.tls.company_pki import Issued
from sluice.api.objects import Key
from sluice.kube.pki import key_pem_of
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.plan.doctor.object_advice import diagnose_object

NAME = "my-cluster-kafka-bootstrap"
SERVICE = Key("Service", CLUSTER.namespace, NAME)
FORMS = (NAME, f"{NAME}.kafka", f"{NAME}.kafka.svc", f"{NAME}.kafka.svc.cluster.local")
SCRAM = "SCRAM-SHA-512"
MANAGED_STANDBY = 3
"""The seed of the standby theme whose clusters Sluice runs."""
SPEC = {
    "version": "4.4.0",
    "upgrade": {"canary": {"soakSeconds": 0}, "soakSeconds": 0},
    "probe": {"enabled": False},
    "nodePools": [{"name": "nodes", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "10Gi"}}],
    "listeners": [
        {"name": "tls", "port": 9093},
        {"name": "plain", "port": 9092, "authentication": SCRAM, "tls": False},
        {"name": "outside", "port": 9094, "type": "LoadBalancer"},
    ],
    "bootstrapServices": [{"name": NAME}],
}
OLD_CAS = {
    field: {"secretName": f"my-cluster-{role}", "caSecretRef": {"name": f"my-cluster-{role}-cert", "key": "ca.crt"}}
    for field, role in (("ca", "cluster-ca"), ("clientsCa", "clients-ca"))
}


@contextmanager
def one_broker_story():
    """The routes and the broker of the endpoints theme, for a cluster that the test applies itself."""
    with Simulation((PublishedCluster,), 1) as simulation:
        yield simulation
        simulation.finish()


def put_strimzi_object(simulation, kind, name, cluster="my-cluster", **fields):
    marks = {
        "app.kubernetes.io/name": "kafka",
        "app.kubernetes.io/instance": cluster,
        "app.kubernetes.io/managed-by": "strimzi-cluster-operator",
        "strimzi.io/cluster": cluster,
        "strimzi.io/kind": "Kafka",
        "strimzi.io/name": f"{cluster}-kafka",
    }
    metadata = {"namespace": CLUSTER.namespace, "name": name, "labels": marks}
    simulation.kubernetes.put({"kind": kind, "metadata": metadata, **fields})
    return Key(kind, CLUSTER.namespace, name)


def put_strimzi_service(simulation):
    spec = {"type": "ClusterIP", "selector": {"strimzi.io/name": "my-cluster-kafka"}}
    spec["ports"] = [{"name": "tcp-clients", "port": 9092, "targetPort": 9092, "protocol": "TCP"}]
    return put_strimzi_object(simulation, "Service", NAME, spec=spec)


@cache
def create_rsa_key(role):
    return rsa.generate_private_key(65537, 4096)


def put_strimzi_ca(simulation, role, cluster="my-cluster"):
    """A CA as Strimzi creates it, with its key and its certificate in two Secrets."""
    key = create_rsa_key(role)
    subject = x509.Name.from_rfc4514_string(f"CN={role} v0,O=io.strimzi")
    start = datetime.fromtimestamp(int(simulation.now), UTC) - timedelta(days=20)
    end = start + timedelta(days=365)
    builder = x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number(), start, end)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    usage = x509.KeyUsage(False, False, False, False, False, True, True, False, False)
    builder = builder.add_extension(usage, critical=True)
    authority = Issued(builder.sign(key, hashes.SHA512()), key, None)
    for name, data in ((role, {"ca.key": key_pem_of(key)}), (f"{role}-cert", {"ca.crt": authority.pem})):
        put_strimzi_object(simulation, "Secret", f"{cluster}-{name}", cluster, data=encode_secret_data(data))
    return authority


def create_cluster(simulation, **fields):
    spec = {name: value for name, value in (SPEC | fields).items() if value is not None}
    assert simulation.apply(*CLUSTER, spec), simulation.notices[-1]
    wait_until(simulation, lambda: simulation.is_ready(CLUSTER))


def wait_until(simulation, is_done):
    for _ in range(60):
        if is_done():
            return
        simulation.wait(3)
    raise AssertionError(simulation.get_status(CLUSTER).get("conditions"))


def read_condition(region):
    return region.get_condition(CLUSTER, "BootstrapServicesReady")


def confirm(region, kafka_id=None):
    entry = {"name": NAME, "clientsStoppedFor": kafka_id or region.get_status(CLUSTER)["clusterId"]}
    return region.edit(CLUSTER, {"bootstrapServices": [entry]})


def list_pod_ids(region):
    pods = region.kubernetes.peek_all("Pod", CLUSTER.namespace)
    return {pod["metadata"]["uid"] for pod in pods if "sluice.dev/broker" in pod["metadata"]["labels"]}


def copy_objects(simulation, keys):
    return [copy.deepcopy(simulation.get(key)) for key in keys]


def read_secret(simulation, name):
    return decode_secret(simulation.get(Key("Secret", CLUSTER.namespace, name)))


def reach_listener(simulation, port):
    _, target = simulation.cluster.routing.reach(f"{NAME}.kafka.svc", port, from_inside=True)
    return simulation.cluster.nodes.find_listener(target)


def test_the_name_changes_hands_only_when_the_clients_are_stopped_and_strimzi_has_let_go():
    with one_broker_story() as simulation:
        old = copy_objects(simulation, [put_strimzi_service(simulation)])
        create_cluster(simulation)
        pods = list_pod_ids(simulation)
        assert read_condition(simulation)["reason"] == "ConfirmationRequired"
        findings = diagnose_object(simulation.get(CLUSTER), datetime.fromtimestamp(simulation.now, UTC))
        assert any("clientsStoppedFor" in finding.what for finding in findings)

        confirm(simulation)
        simulation.wait(30)
        assert "strimzi.io/pause-reconciliation" in read_condition(simulation)["message"]
        assert "remove clientsStoppedFor" in read_condition(simulation)["message"]
        assert copy_objects(simulation, [SERVICE]) == old
        assert simulation.is_ready(CLUSTER)

        simulation.delete(SERVICE)
        simulation.wait(15)
        assert read_condition(simulation)["status"] == "True"
        spec = simulation.get(SERVICE)["spec"]
        assert [port["port"] for port in spec["ports"]] == [9092, 9093]
        assert "publishNotReadyAddresses" not in spec
        assert reach_listener(simulation, 9092).protocol == "SASL_PLAINTEXT"
        trusted = read_secret(simulation, "demo-ca-cert")["ca.crt"]
        for form in FORMS:
            assert find_fault(reach_listener(simulation, 9093).keystore, trusted, simulation.now, form) is None
        assert list_pod_ids(simulation) == pods

        simulation.edit(CLUSTER, {"bootstrapServices": [{"name": NAME}]})  # Git doesn't have the confirmation
        simulation.wait(5)
        assert read_condition(simulation)["status"] == "True"
        simulation.edit(CLUSTER, {"bootstrapServices": None})
        simulation.wait(5)
        assert simulation.get(SERVICE) is None
        assert read_condition(simulation) == {}


def test_a_name_that_becomes_free_is_not_taken_with_no_confirmation_or_that_of_another_cluster():
    with one_broker_story() as simulation:
        put_strimzi_service(simulation)
        create_cluster(simulation)
        simulation.delete(SERVICE)
        simulation.wait(70)
        assert simulation.get(SERVICE) is None
        confirm(simulation, "the-previous-cluster")
        simulation.wait(70)
        assert simulation.get(SERVICE) is None
        assert "the-previous-cluster isn't the id of this cluster" in read_condition(simulation)["message"]


def test_a_service_that_an_earlier_cluster_of_the_same_name_has_left_is_gone_before_a_broker_starts():
    with one_broker_story() as simulation:
        marks = {"app.kubernetes.io/name": "kafka", "app.kubernetes.io/managed-by": "sluice"}
        marks |= {"sluice.dev/cluster": "demo", "sluice.dev/part": "bootstrap"}
        metadata = {"namespace": "kafka", "name": NAME, "labels": marks, "annotations": {"sluice.dev/cluster-id": "x"}}
        spec = {"type": "ClusterIP", "selector": {"sluice.dev/cluster": "demo"}, "ports": [{"name": "a", "port": 9093}]}
        simulation.kubernetes.put({"kind": "Service", "metadata": metadata, "spec": spec})
        seen = []
        simulation.kubernetes.watch(lambda *_: seen.append(simulation.get(SERVICE)), {"StatefulSet"})
        create_cluster(simulation)
        assert seen
        assert not any(seen)


@pytest.mark.parametrize("image", [None, PLAIN_IMAGE], ids=["reloaded", "restarted"])
def test_a_name_that_is_listed_and_confirmed_together_waits_for_the_certificates(image):
    with one_broker_story() as simulation:
        create_cluster(simulation, image=image, bootstrapServices=None)
        pods = list_pod_ids(simulation)
        trusted = read_secret(simulation, "demo-ca-cert")["ca.crt"]
        faults = []

        def check_certificate(*_):
            nodes = simulation.cluster.nodes
            if simulation.get(SERVICE) is not None and nodes.pod is not None:
                faults.append(find_fault(nodes.find_listener(9093).keystore, trusted, simulation.now, NAME))

        simulation.kubernetes.watch(check_certificate, {"Service", "Pod", "MessagingCluster"})
        confirm(simulation)
        wait_until(simulation, lambda: simulation.is_ready(CLUSTER) and simulation.get(SERVICE))
        assert set(faults) == {None}
        assert (list_pod_ids(simulation) == pods) == (image is None)


def test_a_service_that_strimzi_takes_back_is_neither_changed_nor_deleted():
    with one_broker_story() as simulation:
        create_cluster(simulation)
        confirm(simulation)
        wait_until(simulation, lambda: simulation.get(SERVICE))
        patch = {"metadata": {"labels": {"strimzi.io/cluster": "my-cluster"}}}
        patch["spec"] = {"selector": {"strimzi.io/name": "my-cluster-kafka"}}
        simulation.kubernetes.merge(*SERVICE, patch)
        taken = copy_objects(simulation, [SERVICE])
        simulation.wait(70)
        assert read_condition(simulation)["reason"] == "Conflict"
        simulation.edit(CLUSTER, {"bootstrapServices": None})
        simulation.wait(5)
        assert copy_objects(simulation, [SERVICE]) == taken


@pytest.mark.parametrize("others", [[], [{"name": "listed-in-advance"}]], ids=["alone", "second"])
def test_a_name_that_strimzi_takes_back_is_a_conflict_even_if_the_confirmation_is_reverted_too(others):
    with one_broker_story() as simulation:
        create_cluster(simulation)
        confirm(simulation)
        wait_until(simulation, lambda: simulation.get(SERVICE))
        simulation.edit(CLUSTER, {"bootstrapServices": [*others, {"name": NAME}]})
        marks = {"strimzi.io/cluster": "my-cluster", "app.kubernetes.io/managed-by": "strimzi-cluster-operator"}
        simulation.kubernetes.merge(*SERVICE, {"metadata": {"labels": marks}})
        simulation.wait(70)
        assert read_condition(simulation)["reason"] == "Conflict"
        assert f"Strimzi has taken Service {NAME} back" in read_condition(simulation)["message"]


def test_the_name_of_a_listeners_own_service_is_reported():
    with one_broker_story() as simulation:
        create_cluster(simulation, bootstrapServices=[{"name": "demo-tls-bootstrap"}])
        assert "for another purpose" in read_condition(simulation)["message"]


@pytest.mark.parametrize(("covered", "status"), [((), "False"), (FORMS[2:], "True")])
def test_a_company_certificate_without_the_name_is_used_and_reported(covered, status):
    with one_broker_story() as simulation:
        root = issue("Company", simulation.now - DAY, 900)
        hosts = ["demo-tls-bootstrap.kafka.svc", "demo-tls-0.kafka.svc", *covered]
        put_secret(simulation, "company", issue("kafka", simulation.now, 400, root, hosts=hosts).files())
        create_cluster(simulation, listeners=[{"name": "tls", "port": 9093, "certificate": {"secretName": "company"}}])
        confirm(simulation)
        wait_until(simulation, lambda: simulation.get(SERVICE))
        simulation.wait(3)
        assert read_condition(simulation)["status"] == status
        assert f"listener tls isn't valid for {NAME}, {NAME}.kafka," in read_condition(simulation)["message"]


def test_cert_manager_is_asked_for_the_name():
    with one_broker_story() as simulation:
        certificate = {"issuerRef": {"name": "company"}}
        listeners = [{"name": "tls", "port": 9093, "certificate": certificate}]
        simulation.apply(*CLUSTER, SPEC | {"listeners": listeners})
        simulation.wait(10)
        [request] = simulation.kubernetes.peek_all("Certificate", CLUSTER.namespace)
        assert set(FORMS) <= set(request["spec"]["dnsNames"])


def test_a_standby_has_the_name_in_its_certificates_and_takes_it_only_on_request_after_a_failover():
    with Simulation(STANDBY, MANAGED_STANDBY) as simulation:
        simulation.following.catch_up()
        site = simulation.sites.standby
        region = site.region
        assert site.kind == "managed"
        region.edit(CLUSTER, {"bootstrapServices": [{"name": NAME}]})
        simulation.wait(20)
        assert read_condition(region)["reason"] == "Standby"
        nodes = region.cluster.nodes
        trusted = read_secret(region, "demo-ca-cert")["ca.crt"]
        assert {find_fault(nodes.find_keystore(node), trusted, simulation.now, NAME) for node in nodes.loaded} == {None}
        assert confirm(region) is None
        assert "can't be set" in simulation.notices[-1].text
        region.edit(CLUSTER, {"bootstrapServices": [{"name": NAME}]})

        simulation.promotions.fail_over(lost="operator")
        simulation.wait(10)
        assert region.get(SERVICE) is None
        assert read_condition(region)["reason"] == "ConfirmationRequired"
        pods = list_pod_ids(region)
        confirm(region)
        simulation.wait(5)
        assert read_condition(region)["status"] == "True"
        assert list_pod_ids(region) == pods


def test_clients_keep_their_trusted_ca_certificate_and_password_and_nobody_else_gains_access():
    with one_broker_story() as simulation:
        cluster_ca = put_strimzi_ca(simulation, "cluster-ca")
        clients_ca = put_strimzi_ca(simulation, "clients-ca")
        put_strimzi_object(simulation, "Secret", "billing", data=encode_secret_data({"password": "as before"}))
        create_cluster(simulation, keys=OLD_CAS)
        acls = [{"resource": "Topic", "name": "orders", "operations": ["Write"]}]
        specs = {
            "shop": {"strimziKeys": True},
            "billing": {"authentication": SCRAM, "passwordSecretRef": {"name": "billing", "key": "password"}},
            "reused-name": {},
        }
        for name, spec in specs.items():
            simulation.apply("User", CLUSTER.namespace, name, {"clusterRef": CLUSTER_REF, "acls": acls, **spec})
        confirm(simulation)
        users = [Key("User", CLUSTER.namespace, name) for name in specs]
        wait_until(simulation, lambda: all(map(simulation.is_ready, users)) and simulation.get(SERVICE))

        def may_write(port, config):
            principal = simulation.cluster.nodes.log_in(reach_listener(simulation, port), config, None)
            return principal is not None and simulation.kafka.allows(principal, "Write", "Topic", "orders")

        def with_certificate(name):
            pem = issue(name, simulation.now - DAY, 300, clients_ca).pem
            return {"security.protocol": "SSL", "ssl.certificate.pem": pem}

        listener = reach_listener(simulation, 9093)
        assert find_fault(listener.keystore, cluster_ca.pem, simulation.now, NAME) is None
        assert may_write(9093, with_certificate("shop"))
        login = {"sasl.mechanism": SCRAM, "sasl.username": "billing", "sasl.password": "as before"}
        assert may_write(9092, {"security.protocol": "SASL_PLAINTEXT", **login})
        assert may_write(9092, json.loads(read_secret(simulation, "billing-kafka")["librdkafka.json"]))

        assert not may_write(9093, with_certificate("deleted"))
        assert not may_write(9093, with_certificate("reused-name"))
        component = issue("my-cluster-kafka", simulation.now - DAY, 300, cluster_ca)
        assert not simulation.cluster.nodes.accepts(listener.truststore, component.pem)
        assert not simulation.kafka.allows("my-cluster-kafka", "Write", "Topic", "orders")


def test_a_ca_secret_without_a_certificate_is_reported_with_the_field_to_set():
    with one_broker_story() as simulation:
        put_strimzi_ca(simulation, "cluster-ca")
        simulation.apply(*CLUSTER, SPEC | {"keys": {"ca": {"secretName": "my-cluster-cluster-ca"}}})
        simulation.wait(10)
        assert "set caSecretRef" in simulation.get_condition(CLUSTER)["message"]


@pytest.mark.parametrize("keys", [None, {}, "strimzi"])
def test_a_cluster_with_strimzis_name_is_refused_and_its_deletion_touches_nothing(keys):
    with one_broker_story() as simulation:
        for role in ("cluster-ca", "clients-ca"):
            put_strimzi_ca(simulation, role, "demo")
        put_strimzi_object(simulation, "PersistentVolumeClaim", "data-demo-nodes-0", "demo", spec=_CLAIM)
        before = _copy_namespace(simulation)
        if keys == "strimzi":
            keys = json.loads(json.dumps(OLD_CAS).replace("my-cluster", "demo"))
        spec = {name: value for name, value in (SPEC | {"keys": keys}).items() if value is not None}
        simulation.apply(*CLUSTER, spec | {"deletionPolicy": "Delete"})
        simulation.wait(10)
        ready = simulation.get_condition(CLUSTER)
        assert ready["reason"] == "Conflict"
        assert "belongs to Strimzi" in ready["message"]
        assert "another name" in ready["message"]
        assert _copy_namespace(simulation) == before
        simulation.delete(CLUSTER)
        simulation.wait(10)
        assert simulation.get(CLUSTER) is None
        assert _copy_namespace(simulation) == before


_CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
_KINDS = ("Secret", "Service", "ConfigMap", "NetworkPolicy", "PodDisruptionBudget", "StatefulSet")


def _copy_namespace(simulation):
    bodies = [body for kind in _KINDS for body in simulation.kubernetes.peek_all(kind, CLUSTER.namespace)]
    claims = simulation.kubernetes.peek_all("PersistentVolumeClaim", CLUSTER.namespace)
    return copy.deepcopy([*bodies, *((claim["metadata"]["uid"], claim["metadata"]["labels"]) for claim in claims)])


@pytest.mark.parametrize(
    ("kind", "name", "fields"),
    [
        ("PersistentVolumeClaim", "data-demo-nodes-0", {"spec": _CLAIM}),
        ("Service", "demo-tls-bootstrap", {"spec": {"type": "ClusterIP", "ports": [{"name": "a", "port": 1}]}}),
        ("NetworkPolicy", "demo-nodes", {"spec": {"podSelector": {}}}),
        ("PodDisruptionBudget", "demo-nodes", {"spec": {"maxUnavailable": 1, "selector": {}}}),
        ("Secret", "demo-ca-cert", {"data": {}}),
    ],
)
def test_any_other_object_of_strimzi_with_a_needed_name_is_reported_and_outlasts_the_cluster(kind, name, fields):
    with one_broker_story() as simulation:
        key = put_strimzi_object(simulation, kind, name, **fields)
        simulation.wait(2)
        before = copy_objects(simulation, [key])
        simulation.apply(*CLUSTER, SPEC | {"deletionPolicy": "Delete"})
        simulation.wait(20)
        assert f"{kind} {name} belongs to Strimzi" in simulation.get_condition(CLUSTER)["message"]
        simulation.delete(CLUSTER)
        simulation.wait(10)
        assert copy_objects(simulation, [key]) == before


def test_neither_operator_selects_the_pods_of_the_other():
    with one_broker_story() as simulation:
        create_cluster(simulation)
        confirm(simulation)
        wait_until(simulation, lambda: simulation.get(SERVICE))
        key = put_strimzi_object(simulation, "ConfigMap", "with-the-labels-of-a-pod", "demo")
        theirs = simulation.get(key)["metadata"]["labels"]
        server = simulation.kubernetes
        selectors = [{"matchLabels": body["spec"]["selector"]} for body in server.peek_all("Service")]
        selectors += [body["spec"]["podSelector"] for body in server.peek_all("NetworkPolicy")]
        for kind in ("StatefulSet", "PodDisruptionBudget"):
            selectors += [body["spec"]["selector"] for body in server.peek_all(kind)]
        assert len(selectors) > 8
        assert not any(matches_labels(selector, theirs) for selector in selectors)
        assert not any(name.startswith("strimzi.io/") for name in simulation.cluster.nodes.pod["metadata"]["labels"])
        assert simulation.edit(CLUSTER, {"template": {"labels": {"strimzi.io/name": "my-cluster-kafka"}}}) is None
        assert "Remove Strimzi's labels" in simulation.notices[-1].text
