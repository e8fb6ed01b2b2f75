"""The Kafka settings and the pod that Strimzi gives the only node of a cluster."""

from typing import Final

from harness.scenarios.kubectl import Body
from harness.scenarios.objects import CALM
from harness.servers.kafka import kafka_uuid
from harness.strimzi.pods import JAVA_WITH_KAFKA, KAFKA_JARS, render_pod_spec
from harness.strimzi.strimzi_objects import name_port

CONTROL_PLANE: Final = "CONTROLPLANE-9090"
REPLICATION: Final = "REPLICATION-9091"
_OWN_LISTENERS: Final = {CONTROL_PLANE: 9090, REPLICATION: 9091}
_SCRAM_MODULE: Final = "org.apache.kafka.common.security.scram.ScramLoginModule"


def build_node_settings(kafka: Body, host: str, outside_address: str) -> dict[str, object]:
    """The node's ``server.properties``.

    Args:
        kafka: the Kafka object.
        host: the pod's name in DNS.
        outside_address: the host and the port that a listener of the type ``nodeport`` advertises.
    """
    spec = kafka["spec"]["kafka"]
    ports = dict(_OWN_LISTENERS)
    protocols = dict.fromkeys(_OWN_LISTENERS, "SSL")
    addresses = {name: f"{host}:{port}" for name, port in _OWN_LISTENERS.items()}
    settings: dict[str, object] = {}
    for name in _OWN_LISTENERS:
        settings |= _for_listener(name, _serve_tls() | _require_certificate("cluster-ca"))
    for listener in spec["listeners"]:
        name = f"{listener['name'].upper()}-{listener['port']}"
        ports[name] = listener["port"]
        protocols[name] = _choose_protocol(listener)
        addresses[name] = outside_address if listener["type"] == "nodeport" else f"{host}:{listener['port']}"
        settings |= _for_listener(name, _secure(listener))
    return {
        "node.id": 0,
        "process.roles": "broker,controller",
        "controller.listener.names": CONTROL_PLANE,
        "controller.quorum.voters": f"0@{addresses[CONTROL_PLANE]}",
        "inter.broker.listener.name": REPLICATION,
        "listeners": ",".join(f"{name}://0.0.0.0:{port}" for name, port in ports.items()),
        "advertised.listeners": ",".join(f"{name}://{address}" for name, address in addresses.items()),
        "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in protocols.items()),
        "sasl.enabled.mechanisms": "",
        "log.dirs": "/mnt/data/kafka-log0",
        **settings,
        **_authorize(kafka),
        **CALM,
        **spec["config"],
    }


def render_node_spec(kafka: Body, pod: str, headless_service: str) -> Body:
    """The spec of the node's pod. Its ConfigMap and its Secret have the pod's name."""
    cluster = kafka["metadata"]["name"]
    java = f"{JAVA_WITH_KAFKA} -cp '{KAFKA_JARS}'"
    properties = "/mnt/config/server.config"
    script = (
        f"cat /mnt/node/{pod}.key /mnt/node/{pod}.crt > /tmp/keystore.pem\n"
        f"{java} kafka.tools.StorageTool format --ignore-formatted --cluster-id={kafka_uuid()} --config {properties}\n"
        f"exec {java} kafka.Kafka {properties}"
    )
    volumes: dict[str, Body] = {
        "data": {"emptyDir": {}},
        "config": {"configMap": {"name": pod}},
        "node": {"secret": {"secretName": pod}},
        "cluster-ca": {"secret": {"secretName": f"{cluster}-cluster-ca-cert"}},
        "clients-ca": {"secret": {"secretName": f"{cluster}-clients-ca-cert"}},
    }
    probe = {"tcpSocket": {"port": _OWN_LISTENERS[REPLICATION]}, "periodSeconds": 2, "failureThreshold": 300}
    numbers = [*_OWN_LISTENERS.values(), *(listener["port"] for listener in kafka["spec"]["kafka"]["listeners"])]
    ports = [{"name": name_port(number), "containerPort": number} for number in numbers]
    spec = render_pod_spec(script, volumes, startupProbe=probe, ports=ports)
    return spec | {"hostname": pod, "subdomain": headless_service}


def format_jaas_config(user: str, password: str) -> str:
    """The ``sasl.jaas.config`` of a user with a password."""
    return f'{_SCRAM_MODULE} required username="{user}" password="{password}";'


def _get_authentication(listener: Body) -> str | None:
    return listener.get("authentication", {}).get("type")


def _choose_protocol(listener: Body) -> str:
    transport = "SSL" if listener["tls"] else "PLAINTEXT"
    return f"SASL_{transport}" if _get_authentication(listener) == "scram-sha-512" else transport


def _secure(listener: Body) -> dict[str, str]:
    settings = _serve_tls() if listener["tls"] else {}
    if _get_authentication(listener) == "tls":
        settings |= _require_certificate("clients-ca")
    if _get_authentication(listener) == "scram-sha-512":
        settings["sasl.enabled.mechanisms"] = "SCRAM-SHA-512"
        settings["scram-sha-512.sasl.jaas.config"] = f"{_SCRAM_MODULE} required;"
    return settings


def _serve_tls() -> dict[str, str]:
    return {"ssl.keystore.type": "PEM", "ssl.keystore.location": "/tmp/keystore.pem"}  # noqa: S108 - in the pod


def _require_certificate(ca: str) -> dict[str, str]:
    return {"ssl.client.auth": "required", "ssl.truststore.type": "PEM", "ssl.truststore.location": f"/mnt/{ca}/ca.crt"}


def _for_listener(name: str, settings: dict[str, str]) -> dict[str, str]:
    return {f"listener.name.{name.lower()}.{key}": value for key, value in settings.items()}


def _authorize(kafka: Body) -> dict[str, str]:
    authorization = kafka["spec"]["kafka"].get("authorization")
    if authorization is None:
        return {}
    super_users = [f"CN={kafka['metadata']['name']}-kafka,O=io.strimzi", *authorization["superUsers"]]
    return {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": ";".join(f"User:{name}" for name in super_users),
    }
