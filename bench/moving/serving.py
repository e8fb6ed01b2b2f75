"""Runs a converted cluster with one node on the local Kubernetes, and tries its listeners from a pod.

The cluster runs without its pod template and outside listeners, and the benchmark adds a KafkaTopic and KafkaUsers to
the input. A pod with kafka-python connects to Strimzi's bootstrap name, with a password or certificate from Secrets
that are laid out as Strimzi's are. If the input has an authorizer, as one of the recorded inputs does, its anonymous
User gets the ACLs that the report asks for.
"""

import json
import secrets
from collections.abc import Collection, Iterable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from bench.moving.conversions import CLUSTER, Body, ConvertedInput, ListenerAccess, convert_documents, find_objects
from harness.scenarios import objects
from harness.scenarios.environment import Environment, image_names
from harness.scenarios.kubectl import Kubectl, KubectlError, WaitTimeoutError
from sluice.kube import pki
from sluice.plan.cluster.config.broker_config import COPIES

_TOPIC: Final = "visits"
_WITH_PASSWORD: Final = "visitor-with-login"  # noqa: S105 - the name of a user
_WITH_CERTIFICATE: Final = "visitor-with-certificate"
_PATIENCE_SECONDS: Final = 420


def choose_different(inputs: Iterable[ConvertedInput], most: int) -> list[ConvertedInput]:
    """The first inputs that passed the check, and that differ in their listeners inside Kubernetes."""
    by_listeners: dict[frozenset[ListenerAccess], ConvertedInput] = {}
    for converted in inputs:
        inside = frozenset(listener for listener in converted.old_listeners if listener.inside)
        if inside and not converted.check_errors:
            by_listeners.setdefault(inside, converted)
    return list(by_listeners.values())[:most]


def serve(environment: Environment, converted: ConvertedInput) -> Body:
    """Start the cluster in a new namespace. Return the error of each listener's client, or of the cluster."""
    name = f"bench-moving-{secrets.token_hex(3)}"
    space = environment.kubectl.within(name)
    environment.kubectl.apply(objects.namespace(name))
    try:
        errors = _start_and_visit(space, converted)
    except (KubectlError, WaitTimeoutError) as error:
        return {"served": False, "error": str(error)}
    finally:
        environment.kubectl.delete("namespace", name, wait=False)
    return {"served": not any(errors.values()), "errors_by_port": errors}


def _start_and_visit(space: Kubectl, converted: ConvertedInput) -> dict[str, str | None]:
    (kafka,) = find_objects(converted.documents, "Kafka")
    old_name = kafka["metadata"]["name"]
    nodes = [kafka, *find_objects(converted.documents, "KafkaNodePool")]
    inside = [listener for listener in converted.old_listeners if listener.inside]
    visitors = _build_visitors(old_name, {listener.login for listener in inside})
    cluster, *members = convert_documents([*nodes, *visitors], space.namespace)
    scale_down(cluster)
    _grant_anonymous_acls(members)
    space.apply(_build_old_secrets(kafka))
    space.apply([cluster, *members])
    status = space.wait_ready("messagingcluster", CLUSTER, timeout=_PATIENCE_SECONDS)["status"]
    for body in members:
        space.wait_ready(f"{body['kind'].lower()}.sluice.dev", body["metadata"]["name"], timeout=_PATIENCE_SECONDS)

    services = [
        service | {"clientsStoppedFor": status["clusterId"]} for service in cluster["spec"]["bootstrapServices"]
    ]
    patch = json.dumps({"spec": {"bootstrapServices": services}})
    space.run("patch", "messagingcluster", CLUSTER, "--type=merge", "--patch", patch)
    space.wait_condition("messagingcluster", CLUSTER, "BootstrapServicesReady", "True", timeout=_PATIENCE_SECONDS)

    space.apply(_build_client_pod(f"{old_name}-kafka-bootstrap", inside))
    space.wait("pod", "client", _has_ended, timeout=_PATIENCE_SECONDS)
    output = space.run("logs", "client").strip()
    last_line = output.rpartition("\n")[2]
    return dict(json.loads(last_line)) if last_line.startswith("{") else {"client": output or "no output"}


def scale_down(cluster: Body) -> None:
    """Give a MessagingCluster one small node, and remove what the local Kubernetes can't provide."""
    spec = cluster["spec"]
    spec["nodePools"] = [objects.pool("nodes", "controller", "broker")]
    spec.pop("template", None)
    spec["listeners"] = [listener for listener in spec["listeners"] if listener["type"] == "ClusterIP"]
    for key in (*COPIES, *COPIES.values()):
        if key in spec["config"]:
            spec["config"][key] = "1"
    spec["config"] |= {**objects.CALM, "offsets.topic.num.partitions": "4"}


def _build_visitors(old_name: str, logins: Collection[str]) -> list[Body]:
    """A KafkaTopic, and a KafkaUser for each of these kinds of login. The inputs needn't have any."""
    acls = [
        {"resource": {"type": type_, "name": _TOPIC, "patternType": "prefix"}, "operations": ["All"]}
        for type_ in ("topic", "group")
    ]
    authorization = {"type": "simple", "acls": acls}
    specs: list[tuple[str, str, Body]] = [("KafkaTopic", _TOPIC, {"partitions": 1, "replicas": 1})]
    for login, name in (("SCRAM-SHA-512", _WITH_PASSWORD), ("TLS", _WITH_CERTIFICATE)):
        if login in logins:
            spec = {"authentication": {"type": login.lower()}, "authorization": authorization}
            specs.append(("KafkaUser", name, spec))
    labels = {"strimzi.io/cluster": old_name}
    return [
        {"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": {"name": name, "labels": labels}, "spec": spec}
        for kind, name, spec in specs
    ]


def _grant_anonymous_acls(manifests: Sequence[Body]) -> None:
    """With an authorizer, the manifests can't contain the ACLs of anonymous clients, and the report asks for them."""
    acls = [
        {"resource": resource, "name": _TOPIC, "pattern": "Prefixed", "operations": ["All"]}
        for resource in ("Topic", "Group")
    ]
    for user in find_objects(manifests, "User"):
        if user["spec"]["authentication"] == "None":
            user["spec"].setdefault("acls", acls)


def _build_old_secrets(kafka: Body) -> list[Body]:
    """Strimzi's Secrets with the CAs and the password, and a Secret with the files that the client has."""
    name, now = kafka["metadata"]["name"], datetime.now(UTC)
    user_operator = kafka["spec"].get("entityOperator", {}).get("userOperator") or {}
    cluster_ca = pki.make_authority("cluster-ca v0", now)
    clients_ca = pki.make_authority("clients-ca v0", now)
    user = pki.issue_certificate(clients_ca, _WITH_CERTIFICATE, (), now)
    password = {"password": secrets.token_hex(16)}
    contents = {
        f"{name}-cluster-ca": {"ca.key": cluster_ca.key_pem},
        f"{name}-cluster-ca-cert": {"ca.crt": cluster_ca.cert_pem},
        f"{name}-clients-ca": {"ca.key": clients_ca.key_pem},
        f"{name}-clients-ca-cert": {"ca.crt": clients_ca.cert_pem},
        user_operator.get("secretPrefix", "") + _WITH_PASSWORD: password,
        "client": {"ca.crt": cluster_ca.cert_pem, "user.crt": user.cert_pem, "user.key": user.key_pem, **password},
    }
    return [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": secret}, "stringData": data}
        for secret, data in contents.items()
    ]


def _build_client_pod(host: str, listeners: Sequence[ListenerAccess]) -> Body:
    program = Path(__file__).with_name("client.py").read_text(encoding="utf-8")
    described = json.dumps([listener._asdict() | {"user": _WITH_PASSWORD} for listener in listeners])
    container = {
        "name": "client",
        # The operator's image has Python and kafka-python.
        "image": next(name for name in image_names() if "/operator:" in name),
        "imagePullPolicy": "Never",
        "command": ["/opt/sluice/bin/python", "-c", program, _TOPIC, host, described],
        "volumeMounts": [{"name": "secrets", "mountPath": "/mnt/secrets"}],
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    spec = {
        "restartPolicy": "Never",
        "containers": [container],
        "volumes": [{"name": "secrets", "secret": {"secretName": "client"}}],
        "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "automountServiceAccountToken": False,
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"}, "spec": spec}


def _has_ended(pod: Body | None) -> bool:
    return pod is not None and pod["status"].get("phase") in ("Succeeded", "Failed")
