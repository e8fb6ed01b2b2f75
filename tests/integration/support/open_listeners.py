"""A controller and a separate broker, with listeners that have no TLS or no authentication."""

from collections.abc import Iterable
from pathlib import Path
from typing import Final

from harness.integration.configured_kafka import RunningCluster, RunningNode, lay_out
from harness.integration.waiting import eventually
from sluice.api.listener import Listener
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding
from tests.support.open_listener_cases import CLUSTER

CONTROLLER, BROKER = 0, 100
PASSWORD: Final = "a password"
_LISTENERS: Final = (
    {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": "legacy"},
    {"name": "secret", "port": 9095, "authentication": "None", "user": "legacy"},
    {"name": "unused", "port": 9096, "tls": False, "authentication": "None", "user": "legacy"},
    {"name": "sasl", "port": 9097, "tls": False, "authentication": "SCRAM-SHA-512"},
)
_CONFIG: Final = {
    "auto.create.topics.enable": "true",
    "delegation.token.secret.key": "for tests",
    "group.initial.rebalance.delay.ms": "0",
    "num.partitions": "1",
    "transaction.state.log.num.partitions": "2",
}


def lay_out_open_cluster(folder: Path, version: str, *, controller_has_classes: bool = True) -> RunningCluster:
    """The two nodes, not started yet."""
    listeners = [Listener.model_validate(listener) for listener in _LISTENERS]
    return lay_out(
        folder, version, _CONFIG, combined=1, separate=True, listeners=listeners, logins=controller_has_classes
    )


def client_settings(kafka: RunningCluster, listener: str) -> ConnectionSettings:
    """Settings for a client of ``plain``, ``secret`` or ``unused``, or for the user ``legacy`` on ``sasl``."""
    servers = (address_of(kafka.nodes[BROKER], listener),)
    if listener == "secret":
        return ConnectionSettings(bootstrap_servers=servers, tls=True, ca_pem=kafka.cluster_ca.cert_pem)
    if listener == "sasl":
        return ConnectionSettings(
            bootstrap_servers=servers, sasl_mechanism="SCRAM-SHA-512", username="legacy", password=PASSWORD
        )
    return ConnectionSettings(bootstrap_servers=servers)


def address_of(node: RunningNode, listener: str) -> str:
    """``host:port`` of a node's listener."""
    return f"127.0.0.1:{node.ports[listener.upper()]}"


def mark(listener: str, user: str) -> AclBinding:
    """The ACL that gives a listener to a User, as broker_image/README.md describes it."""
    return AclBinding("User", listener, "Literal", f"OpenListener:{user}", "*", "Describe", "Allow")


def all_permissions(user: str) -> list[AclBinding]:
    """ACLs that allow a principal everything."""
    resources = [("Cluster", CLUSTER), ("Topic", "*"), ("Group", "*"), ("TransactionalId", "*"), ("User", "*")]
    return [AclBinding(type_, name, "Literal", f"User:{user}", "*", "All", "Allow") for type_, name in resources]


async def set_acls(operator: KafkaAdmin, acls: Iterable[AclBinding]) -> None:
    """Make these the cluster's only ACLs, and wait until the broker has them."""
    wanted, present = set(acls), await operator.describe_acls()
    if present - wanted:
        await operator.delete_acls(sorted(present - wanted))
    if wanted - present:
        await operator.create_acls(sorted(wanted - present))

    async def have_arrived() -> bool:
        return await operator.describe_acls() == wanted

    await eventually(have_arrived)
