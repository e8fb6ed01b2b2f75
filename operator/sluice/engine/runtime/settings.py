"""Settings of the operator, from its environment."""

import os
import re
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import ip_network
from pathlib import Path
from typing import Final

from pydantic import TypeAdapter, ValidationError

from sluice import __version__
from sluice.api.base import describe_problem
from sluice.api.kubernetes import NetworkPolicyPeer
from sluice.api.resources import WorkerResources
from sluice.manifests.names import USUAL_DOMAIN
from sluice.observability.tracing import find_trace_variables

_NAMESPACE_FILE: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")

_DIGEST: Final = re.compile("sha256:[0-9a-f]{64}")

_SHORTEST_CREDENTIALS: Final = 60
"""Seconds. A kubelet takes about as long to show a changed Secret to a pod."""


@dataclass(frozen=True, kw_only=True)
class Settings:
    """The operator's settings, set by the chart or a developer.

    Attributes:
        namespace: the operator's own namespace.
        watch_namespaces: namespaces that the operator manages; empty: all.
        operator_peers: further sources that clusters' NetworkPolicies admit like the operator's pods.
        metrics_peers: sources that may read the metrics of Kafka nodes, in addition to the operator.
        left_out: watched namespaces that are gone, or closed to the operator; detected at startup, not set.
        identity: this replica's name in the Lease.
        lease: name of the Lease, in the operator's own namespace, by which one replica leads.
        service: name of the webhook's Service.
        webhook_secret: Secret that holds the webhook's certificate.
        webhook_configuration: name of the Validating- and MutatingWebhookConfiguration of the chart; empty: none.
        operator_image: image of the operator, which replay workers run too.
        image_pull_secrets: names of Secrets for pulling the operator's image, for pods of replays, in their namespaces.
        broker_image: image of brokers; ``{version}`` stands for Kafka's version.
        broker_digests: digest of that image by Kafka's version, as far as one is set.
        broker_pull_secrets: names of pull Secrets that all Kafka nodes get, in their namespaces.
        cluster_domain: DNS domain of the Kubernetes cluster, for the names in brokers' certificates.
        resync_seconds: seconds between two comparisons of everything known with the API server.
        concurrency: lanes that are reconciled side by side; those that wait for a cluster don't count.
        queue_limit: keys waiting above which event handlers are slowed.
        lease_seconds: seconds after which a silent leader is followed by another.
        replay_credentials_seconds: how long a credential of a replay's workers is valid; a running replay gets others.
        worker_resources: requests and limits of replay workers, where their ReplayJob sets none.
        approving_service_accounts: those that may approve replays and break the glass as people do: namespace/name.
        cloud_identity_namespaces: namespaces whose MessagingClusters may log in with the operator's cloud identity.
        allow_open_listeners: whether listeners without authentication give access; otherwise they deny everything.
        trace_variables: the ``OTEL_`` variables, of which headers are secret; empty: tracing is off.
    """

    namespace: str
    identity: str
    watch_namespaces: tuple[str, ...] = ()
    left_out: tuple[str, ...] = ()
    operator_peers: tuple[NetworkPolicyPeer, ...] = ()
    metrics_peers: tuple[NetworkPolicyPeer, ...] = ()
    lease: str = "sluice-operator"
    service: str = "sluice-webhook"
    webhook_secret: str = "sluice-webhook"  # noqa: S105 - a name
    webhook_configuration: str = ""
    metrics_port: int = 8080
    webhook_port: int = 8443
    operator_image: str = f"localhost/sluice/operator:{__version__}"
    image_pull_secrets: tuple[str, ...] = ()
    broker_image: str = f"localhost/sluice/broker:{__version__}-kafka-{{version}}"
    broker_digests: Mapping[str, str] = field(default_factory=dict)
    broker_pull_secrets: tuple[str, ...] = ()
    cluster_domain: str = USUAL_DOMAIN
    log_level: str = "INFO"
    resync_seconds: float = 600.0
    concurrency: int = 16
    queue_limit: int = 10_000
    lease_seconds: float = 15.0
    replay_credentials_seconds: int = 3600
    worker_resources: WorkerResources | None = None
    approving_service_accounts: tuple[str, ...] = ()
    cloud_identity_namespaces: tuple[str, ...] = ()
    allow_open_listeners: bool = True
    trace_variables: Mapping[str, str] = field(default_factory=dict, repr=False)

    @classmethod
    def from_environment(cls, environment: Mapping[str, str] | None = None) -> Settings:
        """Read the settings.

        Raises:
            ValueError: one of them can't be read; the text says which.
        """
        env = os.environ if environment is None else environment
        service = env.get("SLUICE_SERVICE", cls.service)
        return cls(
            namespace=env.get("SLUICE_NAMESPACE") or _own_namespace(),
            identity=env.get("SLUICE_POD_NAME") or f"{socket.gethostname()}-{os.getpid()}",
            watch_namespaces=_names(env, "SLUICE_WATCH_NAMESPACES"),
            operator_peers=_peers(env, "SLUICE_OPERATOR_PEERS", "operatorPeers"),
            metrics_peers=_peers(env, "SLUICE_METRICS_PEERS", "metricsPeers"),
            lease=env.get("SLUICE_LEASE", cls.lease),
            service=service,
            webhook_secret=env.get("SLUICE_WEBHOOK_SECRET") or service,
            webhook_configuration=env.get("SLUICE_WEBHOOK_CONFIGURATION", ""),
            metrics_port=_integer(env, "SLUICE_METRICS_PORT", cls.metrics_port),
            webhook_port=_integer(env, "SLUICE_WEBHOOK_PORT", cls.webhook_port),
            operator_image=env.get("SLUICE_OPERATOR_IMAGE", cls.operator_image),
            image_pull_secrets=_names(env, "SLUICE_IMAGE_PULL_SECRETS"),
            broker_image=env.get("SLUICE_BROKER_IMAGE", cls.broker_image),
            broker_digests=_digests(env, "SLUICE_BROKER_DIGESTS"),
            broker_pull_secrets=_names(env, "SLUICE_BROKER_PULL_SECRETS"),
            cluster_domain=env.get("SLUICE_CLUSTER_DOMAIN", "").strip(".").lower() or cls.cluster_domain,
            log_level=env.get("SLUICE_LOG_LEVEL", cls.log_level).upper(),
            resync_seconds=float(_integer(env, "SLUICE_RESYNC_SECONDS", int(cls.resync_seconds))),
            concurrency=_integer(env, "SLUICE_CONCURRENCY", cls.concurrency),
            lease_seconds=float(_integer(env, "SLUICE_LEASE_SECONDS", int(cls.lease_seconds))),
            replay_credentials_seconds=_integer(
                env, "SLUICE_REPLAY_CREDENTIALS_SECONDS", cls.replay_credentials_seconds, _SHORTEST_CREDENTIALS
            ),
            worker_resources=_resources(env, "SLUICE_REPLAY_RESOURCES"),
            approving_service_accounts=_names(env, "SLUICE_REPLAY_APPROVING_SERVICE_ACCOUNTS"),
            cloud_identity_namespaces=_names(env, "SLUICE_CLOUD_IDENTITY_NAMESPACES"),
            allow_open_listeners=_boolean(env, "SLUICE_ALLOW_OPEN_LISTENERS", default=cls.allow_open_listeners),
            trace_variables=find_trace_variables(env),
        )

    def broker_image_for(self, version: str) -> str:
        """Image of a broker of this Kafka version."""
        image = self.broker_image.replace("{version}", version)
        return f"{image}@{self.broker_digests[version]}" if version in self.broker_digests else image


def _own_namespace() -> str:
    return _NAMESPACE_FILE.read_text().strip() if _NAMESPACE_FILE.exists() else "default"


def _names(env: Mapping[str, str], name: str) -> tuple[str, ...]:
    return tuple(text.strip() for text in env.get(name, "").split(",") if text.strip())


def _digests(env: Mapping[str, str], name: str) -> dict[str, str]:
    """Such as ``4.4.0=sha256:…``, by version."""
    digests = dict(text.partition("=")[::2] for text in _names(env, name))
    if wrong := [text for text in digests.values() if not _DIGEST.fullmatch(text)]:
        raise ValueError(f"{name}: {wrong[0]!r} is not a valid digest. Use sha256: followed by 64 hexadecimal digits")
    return digests


def _resources(env: Mapping[str, str], name: str) -> WorkerResources | None:
    """Requests and limits, as JSON."""
    try:
        resources = WorkerResources.model_validate_json(env.get(name) or "{}")
    except ValidationError as error:
        why = describe_problem(error, error.errors()[0])
        raise ValueError(f"{name} (replays.resources of the chart): {why}") from error
    return resources if resources.requests or resources.limits else None


def _peers(env: Mapping[str, str], name: str, chart_value: str) -> tuple[NetworkPolicyPeer, ...]:
    """A list in JSON. A malformed range would have Kubernetes refuse the NetworkPolicy of every cluster."""
    text = env.get(name)
    if not text:
        return ()
    try:
        peers = TypeAdapter(tuple[NetworkPolicyPeer, ...]).validate_json(text)
        return tuple(map(_with_canonical_ranges, peers))
    except ValueError as error:
        raise ValueError(f"{name} (networkPolicy.{chart_value} of the chart): {error}") from error


def _with_canonical_ranges(peer: NetworkPolicyPeer) -> NetworkPolicyPeer:
    """Older versions of Kubernetes read ``10.0.0.1/16`` as ``10.0.0.0/16``, and newer ones refuse it."""
    if peer.ip_block is None:
        return peer
    given = peer.given()
    block = given["ipBlock"]
    block["cidr"] = _parse_range(block["cidr"])
    if "except" in block:
        block["except"] = [_parse_range(cidr) for cidr in block["except"]]
    return NetworkPolicyPeer.model_validate(given)


def _parse_range(cidr: str) -> str:
    if "/" not in cidr:
        raise ValueError(f"{cidr!r} is not a valid CIDR range, such as 10.0.0.0/16")
    return str(ip_network(cidr, strict=False))


def _boolean(env: Mapping[str, str], name: str, *, default: bool) -> bool:
    text = env.get(name, "")
    if not text:
        return default
    if text not in ("true", "false"):
        raise ValueError(f"{name}={text!r}: the value must be true or false")
    return text == "true"


def _integer(env: Mapping[str, str], name: str, default: int, least: int = 1) -> int:
    text = env.get(name, "")
    if not text:
        return default
    if not text.isdigit() or int(text) < least:
        raise ValueError(f"{name}={text!r}: the value must be a whole number above {least - 1}")
    return int(text)
