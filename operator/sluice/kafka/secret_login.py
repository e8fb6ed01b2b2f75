"""The certificate or password in a Secret, as the login at an external cluster."""

import base64
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from sluice.api.choices import ExternalAuthenticationType
from sluice.kafka.settings import ConnectionSettings

_USERNAME: Final = re.compile(rb'\busername="([^"]+)"')


def with_strimzi_login(data: Mapping[str, str]) -> dict[str, str]:
    """A Secret's base64 data, with the credentials of a Strimzi KafkaUser also under Sluice's key names.

    Strimzi has a certificate in ``user.crt`` and its key in ``user.key``. The name that belongs to a ``password`` is
    only in ``sasl.jaas.config``.
    """
    login_data = {
        ours: data[theirs] for ours, theirs in (("tls.crt", "user.crt"), ("tls.key", "user.key")) if theirs in data
    }
    if named := _USERNAME.search(base64.b64decode(data.get("sasl.jaas.config", ""))):
        login_data["username"] = base64.b64encode(named[1]).decode()
    return {**login_data, **data}


def list_login_keys(mechanism: ExternalAuthenticationType) -> tuple[str, str]:
    """The keys that a Secret needs for a mechanism that uses no token."""
    return ("tls.crt", "tls.key") if mechanism is ExternalAuthenticationType.TLS else ("username", "password")


def with_login(
    settings: ConnectionSettings, mechanism: ExternalAuthenticationType, values: Mapping[str, str]
) -> ConnectionSettings:
    """Return ``settings`` with the decoded ``values`` of the keys in `list_login_keys`."""
    if mechanism is ExternalAuthenticationType.TLS:
        return replace(settings, cert_pem=values["tls.crt"], key_pem=values["tls.key"])
    return replace(settings, sasl_mechanism=mechanism.value, username=values["username"], password=values["password"])
