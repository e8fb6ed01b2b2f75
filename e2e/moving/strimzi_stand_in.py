"""A stand-in for Strimzi's operators. It creates once what they create for a team's manifests, and reverts nothing."""

from __future__ import annotations

import asyncio
import base64
import ipaddress
import secrets
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import yaml
from cryptography import x509

from e2e.moving.certificates import RsaCredentials, create_ca, issue_to_node, issue_to_user
from e2e.moving.pods import render_deployment, render_pod_spec, render_properties
from e2e.moving.strimzi_node import build_node_settings, format_jaas_config, render_node_spec
from e2e.support.environment import SetupError
from e2e.support.kubectl import Body, Kubectl
from e2e.support.waiting import wait_until
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding, NewTopic

CLUSTER: Final = "my-cluster"
BOOTSTRAP: Final = f"{CLUSTER}-kafka-bootstrap"
_HEADLESS: Final = f"{CLUSTER}-kafka-brokers"
_POD: Final = f"{CLUSTER}-brokers-0"
_GROUP: Final = "kafka.strimzi.io"
_KINDS: Final = ("Kafka", "KafkaNodePool", "KafkaTopic", "KafkaUser")
_OF_CLUSTER: Final = {"strimzi.io/cluster": CLUSTER}
_NODE_SELECTOR: Final = _OF_CLUSTER | {"strimzi.io/kind": "Kafka", "strimzi.io/name": f"{CLUSTER}-kafka"}
_RESOURCES: Final = {"topic": "Topic", "group": "Group", "transactionalId": "TransactionalId", "cluster": "Cluster"}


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
    kubectl.delete("crd", *names, wait=False)


def write_repository(folder: Path, node_address: str, *, authorizer: bool) -> None:
    """Write the team's manifests to a new directory."""
    folder.mkdir()
    for file in (Path(__file__).parent / "strimzi").iterdir():
        bodies = list(yaml.safe_load_all(file.read_text().replace("node.example.com", node_address)))
        if not authorizer:
            for body in bodies:
                body["spec"].pop("authorization", None)
                body["spec"].get("kafka", {}).pop("authorization", None)
        (folder / file.name).write_text(yaml.safe_dump_all(bodies, sort_keys=False))


class StrimziStandIn:
    """The cluster ``my-cluster`` in one namespace.

    Attributes:
        outside_address: the bootstrap address of its node port, once it has started.
    """

    def __init__(self, space: Kubectl, node_address: str) -> None:
        self.outside_address = ""
        self._space = space
        self._node_address = node_address
        self._cluster_ca = create_ca("cluster-ca")
        self._clients_ca = create_ca("clients-ca")
        # The only listener that this computer reaches trusts the clients' CA, so act as the manifests' super user.
        self._super_user = issue_to_user(self._clients_ca, "auditor")

    def start(self, repository: Path) -> None:
        """Apply the manifests, and start the Kafka cluster with their topics and users."""
        self._space.apply(repository)
        (kafka,) = self._space.list(f"kafkas.{_GROUP}")
        self._create_ca_secrets(kafka, "cluster-ca", self._cluster_ca)
        self._create_ca_secrets(kafka, "clients-ca", self._clients_ca)
        self._create_services(kafka)
        self._start_pods(kafka)
        self._create_topics()
        for user in self._space.list(f"kafkausers.{_GROUP}"):
            self._create_user(user)

    def add_user(self, manifest: Body) -> None:
        """Apply a KafkaUser, and create its Secret and its ACLs."""
        self._space.apply(manifest)
        user = self._space.get(f"kafkausers.{_GROUP}", manifest["metadata"]["name"])
        assert user is not None
        self._create_user(user)

    def read_versions(self) -> dict[str, str]:
        """The resource version of each of Strimzi's objects, which any change to the object replaces."""
        kinds = ["secrets", "services", "configmaps", *(f"{kind.lower()}s.{_GROUP}" for kind in _KINDS)]
        bodies = [*self._space.list(",".join(kinds), labels=_OF_CLUSTER), *self._space.list(f"kafkas.{_GROUP}")]
        return {f"{body['kind']}/{body['metadata']['name']}": body["metadata"]["resourceVersion"] for body in bodies}

    def wait_until_deleted(self) -> None:
        """Wait until the garbage collector has deleted everything that still has one of Strimzi's objects as owner."""

        def list_owned() -> list[str]:
            bodies = self._space.list("pods,secrets,services,configmaps", labels=_OF_CLUSTER)
            return [body["metadata"]["name"] for body in bodies if body["metadata"].get("ownerReferences")]

        wait_until(lambda: not list_owned(), lambda: f"the deletion of {list_owned()}", every=1)

    def _create_ca_secrets(self, kafka: Body, role: str, ca: RsaCredentials) -> None:
        password = secrets.token_hex(6)
        public = {"ca.crt": ca.certificate_pem, "ca.p12": ca.build_truststore(password), "ca.password": password}
        self._create_secret(_render_metadata(f"{CLUSTER}-{role}", kafka), {"ca.key": ca.key_pem})
        self._create_secret(_render_metadata(f"{CLUSTER}-{role}-cert", kafka), public)

    def _create_secret(self, metadata: Body, contents: Mapping[str, str | bytes]) -> None:
        data = {}
        for key, value in contents.items():
            data[key] = base64.b64encode(value.encode() if isinstance(value, str) else value).decode()
        self._space.apply({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data})

    def _create_services(self, kafka: Body) -> None:
        listeners = kafka["spec"]["kafka"]["listeners"]
        inside = [9091, *(listener["port"] for listener in listeners if listener["type"] == "internal")]
        outside = [listener["port"] for listener in listeners if listener["type"] == "nodeport"]
        outside_name = f"{CLUSTER}-kafka-external-bootstrap"
        self._space.apply(
            [
                _render_service(BOOTSTRAP, kafka, inside),
                _render_service(_HEADLESS, kafka, [9090, *inside], clusterIP="None", publishNotReadyAddresses=True),
                _render_service(outside_name, kafka, outside, type="NodePort"),
            ]
        )
        port = self._space.run("get", "service", outside_name, "--output=jsonpath={.spec.ports[0].nodePort}")
        self.outside_address = f"{self._node_address}:{port}"

    def _start_pods(self, kafka: Body) -> None:
        namespace = self._space.namespace
        host = f"{_POD}.{_HEADLESS}.{namespace}.svc"
        names = [host, BOOTSTRAP, f"{BOOTSTRAP}.{namespace}", f"{BOOTSTRAP}.{namespace}.svc"]
        hosts = [*map(x509.DNSName, names), x509.IPAddress(ipaddress.ip_address(self._node_address))]
        node = issue_to_node(self._cluster_ca, f"{CLUSTER}-kafka", hosts)
        metadata = _render_metadata(_POD, kafka)
        self._create_secret(metadata, {f"{_POD}.crt": node.certificate_pem, f"{_POD}.key": node.key_pem})

        config = {"server.config": render_properties(build_node_settings(kafka, host, self.outside_address))}
        pod_spec = render_node_spec(_POD, _HEADLESS, CLUSTER)
        idle_operators = render_pod_spec("exec sleep 86400", {})
        self._space.apply(
            [
                {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": config},
                {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec},
                render_deployment(_render_metadata(f"{CLUSTER}-entity-operator", kafka), idle_operators),
            ]
        )
        self._space.wait_condition("pod", _POD, "Ready", "True")

    def _create_topics(self) -> None:
        topics = []
        for body in self._space.list(f"kafkatopics.{_GROUP}"):
            spec = body["spec"]
            config = tuple(spec.get("config", {}).items())
            topics.append(NewTopic(body["metadata"]["name"], spec["partitions"], spec["replicas"], config))

        async def create(admin: KafkaAdmin) -> None:
            errors = await admin.create_topics(topics)
            assert not any(errors.values()), errors

        self._administer(create)
        finalizer = '{"metadata": {"finalizers": ["strimzi.io/topic-operator"]}}'
        self._space.run("patch", f"kafkatopics.{_GROUP}", *(t.name for t in topics), "--type=merge", "-p", finalizer)

    def _create_user(self, user: Body) -> None:
        name = user["metadata"]["name"]
        password = secrets.token_hex(16)
        contents: dict[str, str | bytes]
        if user["spec"]["authentication"]["type"] == "tls":
            principal = f"User:CN={name}"
            issued = issue_to_user(self._clients_ca, name)
            contents = {
                "ca.crt": self._clients_ca.certificate_pem,
                "user.crt": issued.certificate_pem,
                "user.key": issued.key_pem,
                "user.p12": issued.build_keystore(password),
                "user.password": password,
            }
        else:
            principal = f"User:{name}"
            contents = {"password": password, "sasl.jaas.config": format_jaas_config(name, password)}
            self._administer(lambda admin: admin.upsert_scram(name, password))
        self._create_secret(_render_metadata(name, user), contents)
        if acls := _list_acls(user, principal):
            self._administer(lambda admin: admin.create_acls(acls))

    def _administer(self, action: Callable[[KafkaAdmin], Awaitable[None]]) -> None:
        settings = ConnectionSettings(
            (self.outside_address,),
            tls=True,
            ca_pem=self._cluster_ca.certificate_pem,
            cert_pem=self._super_user.certificate_pem,
            key_pem=self._super_user.key_pem,
        )

        async def run() -> None:
            admin = KafkaAdmin(settings)
            try:
                await action(admin)
            finally:
                await admin.close()

        asyncio.run(run())


def _render_definition(kind: str) -> Body:
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{_GROUP}", "labels": {"sluice-e2e": "true"}},
        "spec": {
            "group": _GROUP,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }


def _render_metadata(name: str, owner: Body) -> Body:
    """The labels and the owner reference of an object that belongs to a Kafka object or a KafkaUser."""
    owner_name = owner["metadata"]["name"]
    is_of_user = owner["kind"] == "KafkaUser"
    labels = _OF_CLUSTER | {
        "strimzi.io/kind": owner["kind"],
        "app.kubernetes.io/name": "strimzi-user-operator" if is_of_user else "kafka",
        "app.kubernetes.io/instance": owner_name,
        "app.kubernetes.io/part-of": f"strimzi-{owner_name}",
        "app.kubernetes.io/managed-by": "strimzi-user-operator" if is_of_user else "strimzi-cluster-operator",
    }
    if not is_of_user:
        labels |= _NODE_SELECTOR
    reference = {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": owner_name,
        "uid": owner["metadata"]["uid"],
        "controller": False,
        "blockOwnerDeletion": True,
    }
    return {"name": name, "labels": labels, "ownerReferences": [reference]}


def _render_service(name: str, kafka: Body, ports: list[int], **fields: object) -> Body:
    spec = {"selector": _NODE_SELECTOR, "ports": [{"name": f"tcp-{port}", "port": port} for port in ports], **fields}
    return {"apiVersion": "v1", "kind": "Service", "metadata": _render_metadata(name, kafka), "spec": spec}


def _list_acls(user: Body, principal: str) -> list[AclBinding]:
    acls = []
    for rule in user["spec"].get("authorization", {}).get("acls", []):
        resource = rule["resource"]
        name = resource.get("name", "kafka-cluster")
        pattern = "Prefixed" if resource.get("patternType") == "prefix" else "Literal"
        kind = _RESOURCES[resource["type"]]
        acls += [AclBinding(kind, name, pattern, principal, "*", allowed, "Allow") for allowed in rule["operations"]]
    return acls
