"""Builds a worker's connection settings for a Kafka cluster, from its assignment and from mounted credentials."""

from dataclasses import dataclass, replace
from pathlib import Path

from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tokens import OAUTHBEARER, read_token_files
from sluice.worker.credential_renewal import read_files
from sluice.worker.errors import BadPlanError


@dataclass(frozen=True, slots=True)
class KafkaAccess:
    """Access to a cluster. ``credentials`` is a folder inside the mounted credentials (``""``: their root)."""

    bootstrap_servers: tuple[str, ...]
    tls: bool = False
    sasl_mechanism: str | None = None
    credentials: str = ""


def connection_settings(access: KafkaAccess, credentials: Path) -> ConnectionSettings:
    """Connection settings with the folder's current credentials (they are renewed while a replay runs).

    Files: ``ca.crt``; ``user.crt`` and ``user.key``; ``username`` and ``password``; ``token`` and
    ``token.json``; each only where it is needed.

    Raises:
        BadPlanError: a file can't be read.
    """
    folder = credentials / access.credentials
    files = read_files(folder)
    settings = ConnectionSettings(
        bootstrap_servers=access.bootstrap_servers,
        tls=access.tls,
        ca_pem=files.get("ca.crt"),
        cert_pem=files.get("user.crt"),
        key_pem=files.get("user.key"),
        sasl_mechanism=access.sasl_mechanism,
        username=files.get("username"),
        password=files.get("password"),
    )
    if access.sasl_mechanism == OAUTHBEARER:
        try:
            token, extensions = read_token_files(files)
        except ValueError as error:
            raise BadPlanError(f"{error} in {folder}") from error
        return replace(settings, tokens=token, extensions=extensions)
    if access.sasl_mechanism and not (settings.username and settings.password):
        raise BadPlanError(f"{access.sasl_mechanism} needs the files username and password in {folder}")
    return settings
