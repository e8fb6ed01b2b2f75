"""Listeners through which clients reach the brokers of a MessagingCluster that Sluice runs."""

from enum import StrEnum
from typing import Annotated, Final, Literal

from pydantic import Field

from sluice.api.base import Model, cel, omit_default, pattern_message, rules
from sluice.api.choices import AuthenticationType
from sluice.api.company_pki import ListenerCertificate
from sluice.api.kubernetes import NetworkPolicyPeer
from sluice.api.tokens import Oidc


class ListenerType(StrEnum):
    """Type of a listener: the way clients reach it."""

    CLUSTER_IP = "ClusterIP"
    NODE_PORT = "NodePort"
    LOAD_BALANCER = "LoadBalancer"
    TLS_ROUTE = "TLSRoute"


class ExternalTrafficPolicy(StrEnum):
    """Policy that decides which machines forward external traffic to a broker."""

    CLUSTER = "Cluster"
    LOCAL = "Local"


_LABEL: Final = "[a-z0-9]([a-z0-9-]*[a-z0-9])?"
_NODE_LABEL: Final = r"([a-z0-9]|\{nodeId\})(([a-z0-9-]|\{nodeId\})*([a-z0-9]|\{nodeId\}))?"
"""Part of a host name in which ``{nodeId}`` may stand."""
_LAST_LABEL: Final = "[a-z]([a-z0-9-]*[a-z0-9])?"
"""Last label of a host name. It rules out IP addresses, which clients can't send as the server name in TLS."""


class GatewayReference(Model):
    """A Gateway, or one listener of it."""

    name: str = Field(min_length=1, max_length=253, description="Name of the Gateway.")
    namespace: str | None = Field(
        default=None,
        min_length=1,
        max_length=63,
        description="Namespace of the Gateway. Default: the cluster's namespace. The Gateway has to allow routes from the cluster's namespace.",
    )
    section_name: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="Listener of the Gateway. Default: all matching listeners.",
    )


class TlsRoute(Model):
    """Route from a Gateway to the brokers: by the host name that clients ask for, without terminating TLS."""

    parent_refs: list[GatewayReference] = Field(
        min_length=1,
        max_length=8,
        json_schema_extra={"x-kubernetes-list-type": "atomic"},
        description="Gateways that clients connect to, as in a TLSRoute. Their listeners need protocol TLS and mode Passthrough.",
    )
    bootstrap_host: str = Field(
        max_length=253,
        pattern=rf"^({_LABEL}\.)*{_LAST_LABEL}$",
        json_schema_extra=pattern_message(
            "bootstrapHost has to be a host name in lower case, such as kafka.example.com"
        ),
        description="Host name that clients connect to first. It must resolve to the Gateway.",
    )
    broker_host: str = Field(
        max_length=240,
        pattern=rf"^({_NODE_LABEL}\.)+{_LAST_LABEL}$",
        json_schema_extra={
            **pattern_message(
                "brokerHost has to be a host name in lower case, such as broker-{nodeId}.kafka.example.com"
            ),
            "x-kubernetes-validations": [
                cel(
                    "self.contains('{nodeId}')",
                    "brokerHost has to contain {nodeId}, because each broker needs its own host name",
                )
            ],
        },
        description="Host name of each broker. `{nodeId}` is replaced by the broker's id. All of these names must "
        "resolve to the Gateway.",
    )
    port: int = Field(
        default=443,
        ge=1,
        le=65535,
        json_schema_extra=omit_default(),
        description="Port of the Gateway that clients connect to.",
    )

    def host_of(self, node_id: int) -> str:
        """Host name of one broker."""
        return self.broker_host.replace("{nodeId}", str(node_id))


class Listener(Model):
    """An address at which clients reach the brokers."""

    model_config = rules(
        cel(
            "self.type != 'NodePort' || has(self.advertisedHost)",
            "a NodePort listener needs advertisedHost: the name or address at which clients reach the Kubernetes nodes",
        ),
        cel(
            "self.type != 'ClusterIP' || !has(self.advertisedHost)",
            "clients reach a ClusterIP listener through the names of its Services: remove advertisedHost, or set type "
            "NodePort, which also works through kubectl port-forward",
        ),
        cel(
            "(self.authentication == 'OIDC') == has(self.oidc)",
            "authentication: OIDC and the oidc field must be used together: set both, or remove both",
        ),
        cel(
            "!has(self.nodePorts) || self.type == 'NodePort'",
            "nodePorts requires type NodePort: change the type, or remove nodePorts",
        ),
        cel(
            "!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges) || has(self.externalTrafficPolicy)) || self.type == 'LoadBalancer'",
            "loadBalancerClass, loadBalancerSourceRanges and externalTrafficPolicy require type LoadBalancer: change "
            "the type, or remove these fields",
        ),
        cel(
            "(self.type == 'TLSRoute') == has(self.tlsRoute)",
            "type TLSRoute and the tlsRoute field must be used together: set both, or remove both",
        ),
        cel(
            "self.type != 'TLSRoute' || !has(self.advertisedHost)",
            "clients reach the brokers of a TLSRoute listener at tlsRoute.brokerHost: remove advertisedHost",
        ),
        cel(
            "self.type != 'LoadBalancer' || oldSelf.type != 'LoadBalancer' || (has(self.loadBalancerClass) == has(oldSelf.loadBalancerClass) && (!has(self.loadBalancerClass) || self.loadBalancerClass == oldSelf.loadBalancerClass))",
            "loadBalancerClass can't be changed: Kubernetes only reads it when it creates a load balancer. Add another listener with the new class",
        ),
        cel(
            "!has(self.tls) || self.tls || self.authentication in ['SCRAM-SHA-512', 'None']",
            "certificates (the default authentication) and tokens require TLS: with tls: false, set authentication "
            "to SCRAM-SHA-512 or None",
        ),
        cel(
            "!has(self.tls) || self.tls || self.type != 'TLSRoute'",
            "a Gateway routes by the host name in the TLS handshake: remove tls: false, or choose another type than "
            "TLSRoute",
        ),
        cel(
            "!has(self.tls) || self.tls || !has(self.certificate)",
            "a listener without TLS shows no certificate: remove tls: false, or remove certificate",
        ),
        cel(
            "self.authentication != 'None' || has(self.user)",
            "a listener with authentication: None needs user: the name of a User with authentication: None, whose "
            "ACLs and quotas apply to every connection",
        ),
        cel(
            "self.authentication == 'None' || !has(self.user)",
            "only a listener without authentication names a User: set authentication: None, or remove user",
        ),
        cel(
            "self.authentication != 'None' || self.type == 'ClusterIP' || (has(self.allowExternalAccess) && self.allowExternalAccess)",
            "anyone outside Kubernetes who can reach this listener gets its User's access without authentication: "
            "choose another authentication, or confirm this with allowExternalAccess: true",
        ),
        cel(
            "!has(self.allowExternalAccess) || !self.allowExternalAccess || (self.authentication == 'None' && self.type != 'ClusterIP')",
            "allowExternalAccess applies only to a listener with authentication: None whose type isn't ClusterIP: "
            "remove allowExternalAccess",
        ),
    )

    name: str = Field(
        pattern=r"^[a-z][a-z0-9]{0,10}$",
        max_length=11,
        json_schema_extra=pattern_message(
            "the name of a listener must start with a letter, and contain only lower-case letters and digits"
        ),
        description="Name of the listener.",
    )
    port: int = Field(
        ge=9092,
        le=65535,
        json_schema_extra={
            "x-kubernetes-validations": [
                cel("self != 9404", "port 9404 is reserved for the metrics of Kafka nodes: choose another port")
            ]
        },
        description="Port on which the broker pods listen. 9090 and 9091 are reserved for Sluice, and 9404 for the "
        "nodes' metrics.",
    )
    type: ListenerType = Field(
        default=ListenerType.CLUSTER_IP,
        description="How clients reach the listener. `ClusterIP`: from inside Kubernetes. `NodePort`, `LoadBalancer` or `TLSRoute`: from outside. `TLSRoute` uses one address for all brokers, through a Gateway.",
    )
    authentication: Literal[
        AuthenticationType.TLS,
        AuthenticationType.SCRAM_SHA_512,
        AuthenticationType.SERVICE_ACCOUNT,
        AuthenticationType.OIDC,
        AuthenticationType.NONE,
    ] = Field(
        default=AuthenticationType.TLS,
        description="How clients authenticate: with a certificate (mTLS), a password (SCRAM), a token from Kubernetes "
        "(`ServiceAccount`) or another issuer (`OIDC`), or not at all (`None`, an open listener).",
    )
    tls: bool = Field(
        default=True,
        json_schema_extra=omit_default(),
        description="Whether connections are encrypted. `false` requires the authentication `SCRAM-SHA-512` or `None`.",
    )
    user: str | None = Field(
        default=None,
        max_length=253,
        pattern=r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$",
        json_schema_extra=pattern_message(
            "user has to be the name of a User object in the cluster's namespace, without a prefix such as User:"
        ),
        description="With `authentication: None`: the User whose ACLs and quotas apply to every connection. It must be "
        "in the cluster's namespace, and have `authentication: None` too. The listener allows nothing while the User "
        "is missing. Changing this field doesn't restart any nodes.",
    )
    allow_external_access: bool = Field(
        default=False,
        json_schema_extra=omit_default(),
        description="Confirms that clients outside Kubernetes may connect without authentication. Required with "
        "`authentication: None`, unless the type is `ClusterIP`.",
    )
    client_peers: list[NetworkPolicyPeer] | None = Field(
        default=None,
        min_length=1,
        description="NetworkPolicyPeers that may connect to this listener. They replace `networkPolicy.clientPeers`, "
        "which is the default.",
    )
    oidc: Oidc | None = Field(default=None, description="The issuer of the tokens, if `authentication` is `OIDC`.")
    advertised_host: str | None = Field(
        default=None,
        min_length=1,
        description="Host that brokers advertise to clients. `{nodeId}` is replaced by the broker's id. Defaults to "
        "the load balancer's address.",
    )
    node_ports: dict[str, Annotated[int, Field(ge=1, le=65535)]] = Field(
        default_factory=dict,
        max_length=1000,
        json_schema_extra={
            "x-kubernetes-validations": [
                cel(
                    "self.all(k, k == 'bootstrap' || k.matches('^(0|[1-9][0-9]*)$'))",
                    "a key of nodePorts has to be a node id, or bootstrap",
                )
            ]
        },
        description="Fixed ports for a `NodePort` listener. Each key is a node id or `bootstrap`. Brokers that don't "
        "exist yet can be listed, too. Kubernetes chooses all other ports.",
    )
    annotations: dict[str, str] = Field(
        default_factory=dict,
        description="Annotations of the listener's Services (for load balancers). `{nodeId}` in a value is replaced "
        "by the broker's id. Annotations with `{nodeId}` aren't added to the bootstrap Service.",
    )
    load_balancer_class: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="Load balancer implementation for a `LoadBalancer` listener, if the Kubernetes cluster has several.",
    )
    external_traffic_policy: ExternalTrafficPolicy | None = Field(
        default=None,
        description="Traffic policy of a `LoadBalancer` listener. `Local` sends traffic only to the Kubernetes node that "
        "runs the broker, and preserves clients' IP addresses. The Kubernetes default is `Cluster`.",
    )
    load_balancer_source_ranges: list[
        Annotated[
            str,
            Field(
                pattern=r"^[0-9a-fA-F.:]+/[0-9]{1,3}$",
                max_length=50,
                json_schema_extra=pattern_message("a source range has to be a network such as 192.0.2.0/24"),
            ),
        ]
    ] = Field(
        default_factory=list,
        max_length=100,
        json_schema_extra={"x-kubernetes-list-type": "set"},
        description="Networks that may connect to a `LoadBalancer` listener, if the load balancer supports this "
        "restriction. If the list is empty, any network may connect.",
    )
    tls_route: TlsRoute | None = Field(
        default=None, description="The Gateway and the host names of a `TLSRoute` listener."
    )
    certificate: ListenerCertificate | None = Field(
        default=None,
        description="A certificate from your own PKI, instead of one that Sluice signs. Setting or "
        "renewing the certificate doesn't restart any nodes.",
    )

    @property
    def is_open(self) -> bool:
        """Whether clients connect without authentication, with or without TLS."""
        return self.authentication is AuthenticationType.NONE

    @property
    def uses_tls(self) -> bool:
        """Whether connections are encrypted."""
        return self.tls
