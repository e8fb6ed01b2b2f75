"""A stand-in for Strimzi's operators. It creates what they create for a team's manifests, and reverts as they do."""

import ipaddress
import secrets
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import yaml
from cryptography import x509

from harness.scenarios.environment import SetupError
from harness.scenarios.kubectl import Body, Kubectl, KubectlError
from harness.strimzi.certificates import RsaCredentials, create_ca, issue_to_node, issue_to_user
from harness.strimzi.pods import render_properties
from harness.strimzi.strimzi_cluster_operator import ClusterOperatorStandIn
from harness.strimzi.strimzi_entity_operator import EntityOperatorStandIn
from harness.strimzi.strimzi_node import build_node_settings, render_node_spec
from harness.strimzi.strimzi_objects import CLUSTER as CLUSTER
from harness.strimzi.strimzi_objects import (
    GROUP,
    OF_CLUSTER,
    patch_object,
    render_entity_operator,
    render_metadata,
    render_secret,
    render_service,
)
from harness.waiting import wait_until
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings

BOOTSTRAP: Final = f"{CLUSTER}-kafka-bootstrap"
REJECTED_USER: Final = "reports"
"""The KafkaUser that keeps its ACLs in a cluster without an authorizer, so that it gets no Secret there."""
_HEADLESS: Final = f"{CLUSTER}-kafka-brokers"
_POD: Final = f"{CLUSTER}-brokers-0"
_KINDS: Final = ("Kafka", "KafkaNodePool", "KafkaTopic", "KafkaUser")
_RECONCILIATION_SECONDS: Final = 5.0
"""About as long as Strimzi takes to reconcile a Kafka object with one node."""


@contextmanager
def install_strimzi_kinds(kubectl: Kubectl) -> Iterator[None]:
    """Install CRDs that accept any spec, so that the guide's commands and the garbage collector find Strimzi's kinds.

    Raises:
        SetupError: the real Strimzi is installed.
    """
    definitions = [_render_definition(kind) for kind in _KINDS]
    names = [definition["metadata"]["name"] for definition in definitions]
    for name in names:
        found = kubectl.get("crd", name)
        if found is not None and "sluice-e2e" not in found["metadata"].get("labels", {}):
            raise SetupError(f"this scenario would replace the CRD {name}, so run it in a cluster without Strimzi")
    kubectl.apply(definitions)
    kubectl.run("wait", "--for=condition=Established", *(f"crd/{name}" for name in names))
    yield
    for topic in kubectl.list(f"kafkatopics.{GROUP}", everywhere=True):  # no operator is left to release them
        patch_object(kubectl.within(topic["metadata"]["namespace"]), topic, {"metadata": {"finalizers": None}})
    kubectl.delete("crd", *names, wait=False)


def write_repository(folder: Path, node_address: str, *, authorizer: bool) -> None:
    """Write the team's manifests to a new directory."""
    folder.mkdir()
    for file in (Path(__file__).parent / "manifests").iterdir():
        bodies = list(yaml.safe_load_all(file.read_text().replace("node.example.com", node_address)))
        if not authorizer:
            for body in bodies:
                if body["metadata"]["name"] != REJECTED_USER:
                    body["spec"].pop("authorization", None)
                body["spec"].get("kafka", {}).pop("authorization", None)
        (folder / file.name).write_text(yaml.safe_dump_all(bodies, sort_keys=False))


class StrimziStandIn:
    """The cluster ``my-cluster`` in one namespace.

    Attributes:
        outside_address: the bootstrap address of its node port, once it has started.
    """

    _cluster_operator: ClusterOperatorStandIn
    _entity_operator: EntityOperatorStandIn

    def __init__(self, space: Kubectl, node_address: str) -> None:
        self.outside_address = ""
        self._space = space
        self._node_address = node_address
        self._cluster_ca = create_ca("cluster-ca")
        self._clients_ca = create_ca("clients-ca")
        self._entity_lock = threading.Lock()

    def start(self, repository: Path) -> None:
        """Apply the manifests, and start the Kafka cluster with their topics and users."""
        self._space.apply(repository)
        (kafka,) = self._space.list(f"kafkas.{GROUP}")
        objects = [
            *_render_ca_secrets(kafka, "cluster-ca", self._cluster_ca),
            *_render_ca_secrets(kafka, "clients-ca", self._clients_ca),
            render_service(BOOTSTRAP, kafka, [9091, *_list_ports(kafka, "internal")]),
            render_entity_operator(kafka),
        ]
        self._cluster_operator = ClusterOperatorStandIn(self._space, objects)
        finish = self._cluster_operator.begin_reconciliation()
        finish()
        self._create_other_services(kafka)
        self._start_node(kafka)

        has_authorizer = "authorization" in kafka["spec"]["kafka"]
        self._entity_operator = EntityOperatorStandIn(
            self._space, self._connect_as_super_user(), self._clients_ca, has_authorizer=has_authorizer
        )
        self.reconcile_topics_and_users()

    def add_user(self, manifest: Body) -> None:
        """Apply a KafkaUser, and create its Secret and its ACLs."""
        self._space.apply(manifest)
        self.reconcile_topics_and_users()

    def reconcile_topics_and_users(self) -> None:
        """Run the Topic Operator and the User Operator once."""
        with self._entity_lock:
            self._entity_operator.reconcile()

    @contextmanager
    def reconciling(self) -> Iterator[None]:
        """Run the operators in the background.

        Strimzi reconciles every two minutes. The stand-in doesn't rest, so that every command meets a reconciliation
        that is under way.
        """
        stopped = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(self._reconcile_until, stopped)
            try:
                yield
            finally:
                stopped.set()
                running.result()

    def read_versions(self) -> dict[str, str]:
        """The resource version of each of Strimzi's objects, which any change to the object replaces."""
        kinds = ["secrets", "services", "configmaps", *(f"{kind.lower()}s.{GROUP}" for kind in _KINDS)]
        bodies = [*self._space.list(",".join(kinds), labels=OF_CLUSTER), *self._space.list(f"kafkas.{GROUP}")]
        return {f"{body['kind']}/{body['metadata']['name']}": body["metadata"]["resourceVersion"] for body in bodies}

    def wait_until_deleted(self) -> None:
        """Wait until the garbage collector has deleted everything that still has one of Strimzi's objects as owner."""

        def list_owned() -> list[str]:
            bodies = self._space.list("pods,secrets,services,configmaps", labels=OF_CLUSTER)
            return [body["metadata"]["name"] for body in bodies if body["metadata"].get("ownerReferences")]

        wait_until(lambda: not list_owned(), lambda: f"the deletion of {list_owned()}", every=1)

    def _reconcile_until(self, stopped: threading.Event) -> None:
        while not stopped.is_set():
            try:
                finish = self._cluster_operator.begin_reconciliation()
                stopped.wait(_RECONCILIATION_SECONDS)
                finish()
                with self._entity_lock:
                    self._entity_operator.reconcile_if_running()
            except (KubectlError, KafkaUnreachableError) as error:
                print(f"the stand-in for Strimzi tries again, as the operators do: {error}")
                stopped.wait(_RECONCILIATION_SECONDS)

    def _create_other_services(self, kafka: Body) -> None:
        inside = [9090, 9091, *_list_ports(kafka, "internal")]
        outside_name = f"{CLUSTER}-kafka-external-bootstrap"
        self._space.apply(
            [
                render_service(_HEADLESS, kafka, inside, clusterIP="None", publishNotReadyAddresses=True),
                render_service(outside_name, kafka, _list_ports(kafka, "nodeport"), type="NodePort"),
            ]
        )
        port = self._space.run("get", "service", outside_name, "--output=jsonpath={.spec.ports[0].nodePort}")
        self.outside_address = f"{self._node_address}:{port}"

    def _start_node(self, kafka: Body) -> None:
        namespace = self._space.namespace
        host = f"{_POD}.{_HEADLESS}.{namespace}.svc"
        names = [host, BOOTSTRAP, f"{BOOTSTRAP}.{namespace}", f"{BOOTSTRAP}.{namespace}.svc"]
        hosts = [*map(x509.DNSName, names), x509.IPAddress(ipaddress.ip_address(self._node_address))]
        node = issue_to_node(self._cluster_ca, f"{CLUSTER}-kafka", hosts)
        metadata = render_metadata(_POD, kafka)
        config = {"server.config": render_properties(build_node_settings(kafka, host, self.outside_address))}
        self._space.apply(
            [
                render_secret(_POD, kafka, {f"{_POD}.crt": node.certificate_pem, f"{_POD}.key": node.key_pem}),
                {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": config},
                {
                    "apiVersion": "v1",
                    "kind": "Pod",
                    "metadata": metadata,
                    "spec": render_node_spec(kafka, _POD, _HEADLESS),
                },
            ]
        )
        self._space.wait_condition("pod", _POD, "Ready", "True")

    def _connect_as_super_user(self) -> ConnectionSettings:
        # The only listener that this computer reaches trusts the clients' CA, so act as the manifests' super user.
        super_user = issue_to_user(self._clients_ca, "auditor")
        return ConnectionSettings(
            bootstrap_servers=(self.outside_address,),
            tls=True,
            ca_pem=self._cluster_ca.certificate_pem,
            cert_pem=super_user.certificate_pem,
            key_pem=super_user.key_pem,
        )


def _list_ports(kafka: Body, listener_type: str) -> list[int]:
    return [listener["port"] for listener in kafka["spec"]["kafka"]["listeners"] if listener["type"] == listener_type]


def _render_ca_secrets(kafka: Body, role: str, ca: RsaCredentials) -> list[Body]:
    password = secrets.token_hex(6)
    public: dict[str, str | bytes] = {
        "ca.crt": ca.certificate_pem,
        "ca.p12": ca.build_truststore(password),
        "ca.password": password,
    }
    return [
        render_secret(f"{CLUSTER}-{role}", kafka, {"ca.key": ca.key_pem}),
        render_secret(f"{CLUSTER}-{role}-cert", kafka, public),
    ]


def _render_definition(kind: str) -> Body:
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{GROUP}", "labels": {"sluice-e2e": "true"}},
        "spec": {
            "group": GROUP,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }
