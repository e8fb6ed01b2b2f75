"""A broker whose listeners work as its ``server.properties`` says, and a client that connects to it."""

import json

from cryptography.hazmat.primitives.serialization import Encoding

from harness.simulation.subjects.endpoints.certificates import find_fault, read_first
from harness.simulation.subjects.endpoints.routing import ConnectionFailedError
from harness.simulation.subjects.own_cluster.nodes import PlayedNodes, parse_properties
from sluice.kafka.tls_handshake import Handshake

NODE = 0
"""The id of the only node."""


def split_address(address):
    host, _, port = address.rpartition(":")
    if ":" in host and not host.startswith("["):
        raise ConnectionFailedError(f"{address} is no address: an IPv6 address needs brackets")
    return host.strip("[]"), int(port)


class BrokerListener:
    """One listener of the running broker. ``files`` are the loaded keystores and truststores."""

    def __init__(self, name, properties, files):
        self.name, self._properties, self._files = name, properties, files
        self.advertised = self._find_entry("advertised.listeners", "://")
        self.protocol = self._find_entry("listener.security.protocol.map", ":")
        self.keystore, self.truststore = (self._read_file(f"ssl.{one}.location") for one in ("keystore", "truststore"))

    def get_setting(self, key):
        return self._properties.get(f"listener.name.{self.name.lower()}.{key}", "")

    def _find_entry(self, key, separator):
        return dict(entry.split(separator, 1) for entry in self._properties[key].split(","))[self.name]

    def _read_file(self, key):
        return self._files.get(self.get_setting(key).rpartition("/")[2])


class ListeningNode(PlayedNodes):
    """The only node. Each of its listeners has its own keystore."""

    @property
    def pod(self):
        """The pod in which the broker runs, or None."""
        running = (one for one in self._list("Pod") if one["metadata"]["uid"] == self._running.get(NODE))
        return next(running, None) if NODE in self.loaded else None

    def find_listener(self, port):
        if self.pod is None:
            raise ConnectionFailedError("the broker doesn't run")
        properties = parse_properties(self._read_config_map("config")["server.properties"])
        for name, _, bound in (entry.partition("://:") for entry in properties["listeners"].split(",")):
            if int(bound) == port:
                return BrokerListener(name, properties, self.loaded[NODE])
        raise ConnectionFailedError(f"the broker doesn't listen at port {port}")

    async def shake_hands(self, host, port, cert_pem, _key_pem):
        try:
            listener = self.find_listener(port)
        except ConnectionFailedError as error:
            return Handshake(None, str(error))
        is_accepted = listener.truststore is None or self.accepts(listener.truststore, cert_pem)
        shown = read_first(listener.keystore).public_bytes(Encoding.PEM).decode()
        return Handshake(shown, "" if is_accepted else "unknown CA")

    def log_in(self, listener, config, token):
        """The name of the principal that a client with this configuration of librdkafka becomes."""
        mechanism = config.get("sasl.mechanism", "")
        if (config["security.protocol"], mechanism) != (
            listener.protocol,
            listener.get_setting("sasl.enabled.mechanisms"),
        ):
            raise ConnectionFailedError("the listener takes another protocol or mechanism")
        if mechanism == "OAUTHBEARER":
            return self._find_token_owner(listener, token)
        if mechanism and self._kafka.accepts(config["sasl.username"], config["sasl.password"], mechanism):
            return self.find_principal(config["sasl.username"])
        if not mechanism and self.accepts(listener.truststore, certificate := config["ssl.certificate.pem"]):
            return self.find_principal(read_first(certificate).subject.rfc4514_string().removeprefix("CN="))
        raise ConnectionFailedError("the broker refuses the password or certificate")

    def _find_token_owner(self, listener, token):
        """The rules of broker_image/README.md."""
        file, issuer, audience, claim = (
            listener.get_setting(f"sasl.oauthbearer.{key}")
            for key in ("jwks.endpoint.url", "expected.issuer", "expected.audience", "sub.claim.name")
        )
        file = file.rpartition("/")[2]
        if token.key not in json.loads(self._read_config_map("sluice-token-keys")[file])["keys"]:
            raise ConnectionFailedError("the broker doesn't know the token's key")
        if token.claims["iss"] != issuer or audience not in token.claims["aud"]:
            raise ConnectionFailedError("the broker expects another issuer or audience")
        subject = f"{file.partition('.')[0]}/{token.claims.get(claim)}"
        owners = [
            acl.principal for acl in self._kafka.acls if acl.name == subject and acl.principal.startswith("Token:")
        ]
        return owners[0].removeprefix("Token:") if len(owners) == 1 else None

    def _read_config_map(self, volume):
        [name] = [one["configMap"]["name"] for one in self.pod["spec"]["volumes"] if one["name"] == volume]
        return self._server.peek("ConfigMap", self._namespace, name)["data"]


def connect(cluster, address, trusted, *, from_inside):
    """Connect as clients do: to a bootstrap address, and then to the advertised one. Returns the listener."""
    for _ in range(2):
        host, port = split_address(address)
        listener = cluster.nodes.find_listener(cluster.routing.reach(host, port, from_inside=from_inside)[1])
        if fault := find_fault(listener.keystore, trusted, cluster.simulation.now, host):
            raise ConnectionFailedError(f"at {address}, {fault}")
        address = listener.advertised
    return listener
