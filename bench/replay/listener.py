"""The broker's listeners: plain text, or TLS with a client certificate in the layout of a User's Secret."""

from dataclasses import dataclass
from pathlib import Path

from harness.servers.kafka import KafkaCluster
from sluice.kafka.settings import ConnectionSettings
from sluice.worker.assignment import KafkaAccess
from sluice.worker.kafka_access import connection_settings


@dataclass(frozen=True)
class Listener:
    """An address, and for TLS a directory that contains ``ca.crt``, ``user.crt`` and ``user.key``."""

    bootstrap: str
    credentials: Path | None = None

    @property
    def access(self) -> KafkaAccess:
        """The connection settings for a worker's plan."""
        return KafkaAccess((self.bootstrap,), tls=self.credentials is not None)

    @property
    def settings(self) -> ConnectionSettings:
        """The connection settings for all other contestants."""
        if self.credentials is None:
            return ConnectionSettings(bootstrap_servers=(self.bootstrap,))
        return connection_settings(self.access, self.credentials)


def encrypted(kafka: KafkaCluster, folder: Path) -> Listener:
    """The listener with TLS, and a new user's certificate in ``folder``."""
    pair = kafka.certificate("bench")
    ca = "" if kafka.ca is None else kafka.ca.ca_pem
    folder.mkdir()
    for name, text in (("ca.crt", ca), ("user.crt", pair.cert_pem), ("user.key", pair.key_pem)):
        (folder / name).write_text(text)
    return Listener(kafka.bootstrap_of("TLS"), folder)
