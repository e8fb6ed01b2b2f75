"""A broker's container with the real supervisor, and with a script in place of Kafka."""

import os
import socket
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

import pytest

from harness.go_programs.supervisor import supervisor
from harness.processes.lifecycle import Process, free_port
from harness.waiting import wait_until
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.supervisors import SupervisorClient
from sluice.kube import pki
from sluice.manifests import names

TOPIC_ID = "V_f4FQ9ST9yIE8fnvvt0VQ"
SEGMENT = "00000000000000000000.log"


class DirectClient(SupervisorClient):
    def address(self, host: str) -> str:
        return host


CLIENT = DirectClient()


@dataclass
class Pod:
    """A broker's container. ``listener`` stands for Kafka's, and accepts connections once it listens."""

    folder: Path
    listener: socket.socket
    port: int = field(default_factory=free_port)
    authority: pki.KeyPair = field(init=False)
    process: Process | None = None

    @property
    def host(self) -> str:
        return f"127.0.0.1:{self.port}"

    @property
    def data(self) -> Path:
        return self.folder / "volume" / "data"

    def mount_new_authority(self) -> None:
        self.authority = pki.make_authority("cluster CA", datetime.now(UTC))
        pair = pki.issue_certificate(self.authority, names.NODE_PRINCIPAL, ("127.0.0.1",), datetime.now(UTC))
        (self.folder / "keystore.pem").write_text(pair.key_pem + pair.cert_pem)
        (self.folder / "ca.pem").write_text(self.authority.cert_pem)

    def settings(self, name: str = names.OPERATOR_PRINCIPAL, issuer: pki.KeyPair | None = None) -> ConnectionSettings:
        pair = pki.issue_certificate(issuer or self.authority, name, (), datetime.now(UTC))
        trusted = self.authority.cert_pem
        return ConnectionSettings(
            bootstrap_servers=(), tls=True, ca_pem=trusted, cert_pem=pair.cert_pem, key_pem=pair.key_pem
        )

    def add_replica(self, name: str) -> Path:
        (folder := self.data / name).mkdir(parents=True)
        (folder / SEGMENT).write_bytes(bytes(1000))
        (folder / "00000000000000000000.index").write_bytes(bytes(80))
        (folder / "partition.metadata").write_text(f"version: 0\ntopic_id: {TOPIC_ID}")
        return folder

    def run(self, *arguments: str) -> Process:
        properties = self.folder / "server.properties"
        properties.write_text(
            f"process.roles=broker\nlog.dirs={self.data}\ninter.broker.listener.name=REPLICATION\n"
            f"listeners=REPLICATION://127.0.0.1:{self.listener.getsockname()[1]}\n"
            f"listener.name.replication.ssl.keystore.location={self.folder / 'keystore.pem'}\n"
            f"listener.name.replication.ssl.truststore.location={self.folder / 'ca.pem'}\n"
        )
        environment = {**os.environ, "SLUICE_SUPERVISOR_ADDRESS": self.host, "KAFKA_PROPERTIES": str(properties)}
        command = [str(supervisor()), *(arguments or [str(properties)]), "/bin/sleep", "600"]
        self.process = Process(command, self.folder / "log", environment)
        return self.process

    def wait_for_port(self) -> None:
        def listens() -> bool:
            with socket.socket() as plain:
                return plain.connect_ex(("127.0.0.1", self.port)) == 0

        wait_until(listens, "the supervisor listens")

    def start(self) -> None:
        self.listener.listen(100)
        self.run()
        self.wait_for_port()


@pytest.fixture
def pod(tmp_path: Path, scratch: Path, termination_message: Path) -> Iterator[Pod]:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        made = Pod(tmp_path, listener)
        made.mount_new_authority()
        yield made
        if made.process is not None:
            made.process.kill()
