"""Parses librdkafka's configuration in JSON, from a User's Secret or from the file that ``--config`` specifies."""

import json
from collections.abc import Callable, Mapping
from typing import Any, Final

from sluice.kafka.settings import ConnectionSettings, split_address, with_port
from sluice.kafka.tokens import OAUTHBEARER

AWS_MECHANISM: Final = "AWS_MSK_IAM"
TOKEN_MECHANISMS: Final = (OAUTHBEARER, AWS_MECHANISM)
CONFIG_KEY: Final = "librdkafka.json"
_ALIASES: Final = {"metadata.broker.list": "bootstrap.servers", "sasl.mechanisms": "sasl.mechanism"}
_PROTOCOLS: Final = ("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
_MECHANISMS: Final = ("SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", *TOKEN_MECHANISMS)
_UNUSABLE: Final = ("ssl.keystore.location", "ssl.key.password")
_SYSTEM_CAS: Final = "probe"


def parse_connection(text: str, *, read_file: Callable[[str], str] | None = None) -> ConnectionSettings:
    """Connection settings from a librdkafka configuration in JSON, as in the Secret of a User.

    ``read_file`` reads the certificate files that it names. Only a configuration from a local file may have any read.

    Raises:
        ValueError: the configuration can't be used; the message says why.
        KafkaRefusedError: an address isn't one.
        OSError: a file that it names can't be read.
    """
    try:
        config = {_ALIASES.get(key, key): value for key, value in json.loads(text).items()}
        servers = tuple(with_port(server.strip()) for server in config["bootstrap.servers"].split(","))
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise ValueError(
            "the configuration must be a JSON object with bootstrap.servers, like the librdkafka.json file in a "
            "User's Secret"
        ) from error
    for server in servers:
        split_address(server)  # raises if the address is invalid
    protocol = str(config.get("security.protocol", "plaintext")).upper()
    mechanism = config.get("sasl.mechanism")
    _check_security(config, protocol, mechanism)
    uses_tls = protocol.endswith("SSL")

    def read_pem(what: str) -> str | None:
        """The PEM text from the configuration itself, or else from the file that it names."""
        inline: str | None = config.get(f"ssl.{what}.pem")
        if inline or read_file is None or not uses_tls:
            return inline
        location = config.get(f"ssl.{what}.location")
        return inline if location in (None, "", _SYSTEM_CAS) else read_file(location)

    return ConnectionSettings(
        bootstrap_servers=servers,
        tls=uses_tls,
        ca_pem=read_pem("ca"),
        cert_pem=read_pem("certificate"),
        key_pem=read_pem("key"),
        sasl_mechanism=mechanism if protocol.startswith("SASL") else None,
        username=config.get("sasl.username"),
        password=config.get("sasl.password"),
    )


def _check_security(config: Mapping[str, Any], protocol: str, mechanism: str | None) -> None:
    """Raise `ValueError` if Sluice doesn't support the protocol, the SASL mechanism or the format of the key."""
    if protocol not in _PROTOCOLS:
        raise ValueError(f"security.protocol is {protocol}: set one of {', '.join(_PROTOCOLS)}")
    if protocol.startswith("SASL") and mechanism not in _MECHANISMS:
        raise ValueError(f"sasl.mechanism is {mechanism or 'missing'}: set one of {', '.join(_MECHANISMS)}")
    if unusable := [key for key in _UNUSABLE if config.get(key)]:
        raise ValueError(
            f"this command can't use {unusable[0]}: provide the certificate and the key as unencrypted PEM"
        )
