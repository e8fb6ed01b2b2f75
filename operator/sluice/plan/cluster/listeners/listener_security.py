"""The encryption and authentication of listeners, as brokers' ``server.properties`` have them.

They differ from the spec while a change restarts the brokers, and after its rollback.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from sluice.api.choices import AuthenticationType
from sluice.api.cluster_status import ListenerStatus
from sluice.api.listener import Listener
from sluice.plan.cluster.config.broker_config import read_protocols
from sluice.plan.token_realms import KUBERNETES


class ListenerSecurity(NamedTuple):
    """A listener's authentication and encryption."""

    authentication: AuthenticationType
    uses_tls: bool

    @property
    def is_open(self) -> bool:
        """Whether clients connect without authentication."""
        return self.authentication is AuthenticationType.NONE


def has_same_protection(first: Listener | ListenerStatus, second: Listener | ListenerSecurity) -> bool:
    """Whether both or neither use TLS, and both or neither require authentication."""
    return first.uses_tls == second.uses_tls and first.is_open == second.is_open


def find_changing_listeners(
    listeners: Iterable[Listener], broker_properties: Iterable[str]
) -> dict[str, list[ListenerSecurity]]:
    """Listeners whose protection on some broker isn't the one in the spec, each with all that the brokers have."""
    running: dict[str, set[ListenerSecurity]] = defaultdict(set)
    for properties in broker_properties:
        for name, security in read_listener_security(properties).items():
            running[name].add(security)
    return {
        listener.name: sorted(running[listener.name])
        for listener in listeners
        if not all(has_same_protection(listener, security) for security in running[listener.name])
    }


def read_listener_security(properties: str) -> dict[str, ListenerSecurity]:
    """The security of each listener in a ``server.properties``, by its name in lower case."""
    settings = dict(line.split("=", 1) for line in properties.splitlines() if "=" in line)
    found = {}
    for name, protocol in read_protocols(properties).items():
        authentication = _read_authentication(settings, f"listener.name.{name.lower()}", protocol)
        found[name.lower()] = ListenerSecurity(authentication, uses_tls=protocol.endswith("SSL"))
    return found


def _read_authentication(settings: Mapping[str, str], prefix: str, protocol: str) -> AuthenticationType:
    if not protocol.startswith("SASL"):
        requires_certificate = settings.get(f"{prefix}.ssl.client.auth") == "required"
        return AuthenticationType.TLS if requires_certificate else AuthenticationType.NONE
    keys_url = settings.get(f"{prefix}.sasl.oauthbearer.jwks.endpoint.url")
    if keys_url is None:
        return AuthenticationType.SCRAM_SHA_512
    # The name of the file with the issuer's keys starts with the realm.
    realm = keys_url.rpartition("/")[2].partition(".")[0]
    return AuthenticationType.SERVICE_ACCOUNT if realm == KUBERNETES else AuthenticationType.OIDC
