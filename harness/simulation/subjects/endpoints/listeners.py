"""Drawn listeners, each with the User that connects to it and the addresses that the manual gives it."""

from dataclasses import dataclass, replace

from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.endpoints.broker import NODE
from harness.simulation.subjects.endpoints.company import Source
from harness.simulation.subjects.endpoints.routing import EXTERNAL_DNS, GATEWAYS, MACHINES, SECTIONS, find_load_balancer
from harness.simulation.subjects.endpoints.token_issuers import TokenIssuer
from sluice.api.objects import Key

NAMES = ("tls", "partners", "application")
"""The first listener always takes certificates. The last has the longest name that is allowed."""
_TYPES = ("ClusterIP", "NodePort", "LoadBalancer", "TLSRoute", "TLSRoute")
_AUTHENTICATIONS = ("SCRAM-SHA-512", "ServiceAccount", "OIDC", "OIDC")


@dataclass(frozen=True)
class Login:
    """A listener's fields for authentication, and a User that fits them. ``issuer`` signs its tokens."""

    fields: dict
    user: Key
    issuer: TokenIssuer | None = None

    def write_user_spec(self, listener, name):
        authentication = self.fields["authentication"]
        identity = {"ServiceAccount": {"serviceAccountName": name}, "OIDC": {"subject": f"{name}@example.com"}}
        spec = {"clusterRef": CLUSTER_REF, "authentication": authentication, "listener": listener}
        return spec | identity.get(authentication, {})

    def fetch_token(self, name):
        if oidc := self.fields.get("oidc"):
            return self.issuer.sign(oidc["audience"], **{oidc.get("subjectClaim", "sub"): f"{name}@example.com"})
        subject = f"system:serviceaccount:{self.user.namespace}:{name}"
        return self.issuer and self.issuer.sign(f"sluice.dev/{CLUSTER.namespace}/{CLUSTER.name}", sub=subject)


@dataclass(frozen=True)
class DrawnListener:
    """``address`` has the fields that say how clients reach it, and ``options`` further fields of ``certificate``."""

    name: str
    address: dict
    login: Login
    source: Source | None = None
    options: dict | None = None

    @property
    def fields(self):
        certificate = {"certificate": self.source.fields | self.options} if self.source else {}
        return {"name": self.name, **self.address, **self.login.fields, **certificate}

    @property
    def is_inside(self):
        return self.address["type"] == "ClusterIP"

    @property
    def broker_host(self):
        """The host that clients are sent to; None if the cloud chooses it."""
        own = f"{CLUSTER.name}-{self.name}-{{nodeId}}.{CLUSTER.namespace}.svc" if self.is_inside else None
        host = self.address.get("tlsRoute", {}).get("brokerHost") or self.address.get("advertisedHost", own)
        return host and host.replace("{nodeId}", str(NODE))

    @property
    def bootstrap_address(self):
        """The address that clients can be given before the listener exists; None if Kubernetes chooses it."""
        if route := self.address.get("tlsRoute"):
            return f"{route['bootstrapHost']}:{route.get('port', 443)}"
        inside = f"{CLUSTER.name}-{self.name}-bootstrap.{CLUSTER.namespace}.svc:{self.address['port']}"
        return inside if self.is_inside else None


def draw_listener(cluster, chance, name, previous):
    """A new listener, or the ``previous`` one with some parts changed."""
    address = previous.address if previous and chance.random() < 0.7 else _draw_address(chance, name)
    login = (
        previous.login
        if previous and (name == NAMES[0] or chance.random() < 0.8)
        else _draw_login(cluster, chance, name)
    )
    if previous and chance.random() < 0.4:
        return replace(previous, address=address, login=login, options=_without_wait(previous.options))
    if chance.random() < 0.4:
        return DrawnListener(name, address, login)
    source, options = cluster.company.draw_source(chance, _list_possible_hosts(name)), {}
    if "issuerRef" in source.fields and chance.random() < 0.7:
        options["additionalNames"] = [f"{name}.alias.example", chance.choice(("192.0.2.99", "2001:db8::99"))]
    if previous and previous.source and address != previous.address:
        options["switchAfter"] = "0s"  # the present certificate may lack the new hosts
    elif previous and (wait := chance.choice((None, "0s", "6h", "2d"))):
        options["switchAfter"] = wait
    return DrawnListener(name, address, login, source, options)


def _without_wait(options):
    return options and {key: value for key, value in options.items() if key != "switchAfter"}


def _draw_address(chance, name):
    type_ = chance.choice(_TYPES)
    fields = {"type": type_, "port": chance.choice((9093, 19093)) + NAMES.index(name)}
    if type_ == "NodePort":
        fields["advertisedHost"] = chance.choice(MACHINES)
    elif type_ == "LoadBalancer" and chance.random() < 0.5:
        host = f"{name}-{{nodeId}}.kafka.example.com"
        fields |= {"advertisedHost": host, "annotations": {EXTERNAL_DNS: host}}
    elif type_ == "TLSRoute":
        gateway, section = (
            chance.choice(("edge", "edge", "own")),
            chance.choice((None, "public", "partners", "partners")),
        )
        parent = {"name": gateway} | ({"sectionName": section} if section else {})
        if GATEWAYS[gateway] != CLUSTER.namespace:
            parent |= {"namespace": GATEWAYS[gateway]}
        hosts = {
            "bootstrapHost": f"{name}.{gateway}.example.com",
            "brokerHost": f"{name}-{{nodeId}}.{gateway}.example.com",
        }
        fields["tlsRoute"] = {"parentRefs": [parent], **hosts} | ({"port": SECTIONS[section]} if section else {})
    return fields


def _draw_login(cluster, chance, name):
    fields = {"authentication": "TLS" if name == NAMES[0] else chance.choice(_AUTHENTICATIONS)}
    user = Key("User", "shop", f"app-{name}-{cluster.episode}")
    if fields["authentication"] != "OIDC":
        return Login(fields, user, cluster.issuers.kubernetes if fields["authentication"] == "ServiceAccount" else None)
    issuer, oidc = cluster.issuers.draw_issuer(chance)
    grants = [{"namespace": "billing", "subjects": ["*"]}, {"namespace": "shop", "subjects": ["app-*@example.com"]}]
    oidc |= {"audience": f"kafka-{name}", "namespaces": grants} | chance.choice(({}, {"subjectClaim": "client_id"}))
    return Login(fields | {"oidc": oidc}, user, issuer)


def _list_possible_hosts(name):
    """The names for a certificate in a Secret, with which the listener can have any type."""
    services = (f"{CLUSTER.name}-{name}-{end}" for end in ("bootstrap", NODE))
    balancers = [host for service in services for host in find_load_balancer(service).values()]
    wildcards = [f"*.{domain}.example.com" for domain in (*GATEWAYS, "kafka")]
    machines = [host.replace("{nodeId}", str(NODE)) for host in MACHINES]
    return [f"*.{CLUSTER.namespace}.svc", *wildcards, *machines, *balancers]
