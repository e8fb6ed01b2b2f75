"""A real Vault for tests, with its transit engine. It keeps everything in memory."""

import json
import os
import secrets
import signal
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

from harness.local_kubernetes.embedded import binaries
from harness.processes.lifecycle import Process, free_port, server_listens
from harness.waiting import wait_until


@dataclass(frozen=True)
class VaultServer:
    """A Vault whose transit engine is mounted at ``transit``."""

    address: str
    token: str
    """The root token."""
    process: Process

    def request(self, method: str, path: str, body: Mapping[str, object] | None = None) -> Any:
        """Vault's answer at ``/v1/<path>``, or None if it is empty. Raises urllib's HTTPError if it refuses."""
        data = None if body is None else json.dumps(body).encode()
        request = Request(f"{self.address}/v1/{path}", data, {"X-Vault-Token": self.token}, method=method)  # noqa: S310
        with build_opener(ProxyHandler({})).open(request, timeout=60) as answer:
            return json.loads(answer.read() or "null")

    def create_key(self, name: str | None = None) -> str:
        """Create a key of AES-256-GCM in the transit engine, and return its name."""
        name = name or f"key-{secrets.token_hex(6)}"
        self.request("POST", f"transit/keys/{name}", {"type": "aes256-gcm96"})
        return name

    def pause(self) -> None:
        """Freeze it: connections are accepted, and nothing is answered."""
        os.kill(self.process.pid, signal.SIGSTOP)

    def resume(self) -> None:
        """Let it go on."""
        os.kill(self.process.pid, signal.SIGCONT)


@contextmanager
def start_vault(folder: Path, *, host: str = "127.0.0.1") -> Iterator[VaultServer]:
    """Vault in its mode for development at the address ``host``, with its log in ``folder``."""
    folder.mkdir(parents=True, exist_ok=True)
    listener, token = f"{host}:{free_port()}", secrets.token_hex(16)
    command = [str(binaries.vault()), "server", "-dev", "-dev-no-store-token"]
    command += [f"-dev-listen-address={listener}", f"-dev-root-token-id={token}"]
    process = Process(command, folder / "log", {"HOME": str(folder), "PATH": os.defpath})
    server = VaultServer(f"http://{listener}", token, process)

    def is_ready() -> bool:
        # It listens before it is unsealed and knows the token.
        return server_listens(process, server.address) and "Root Token:" in process.log.read_text()

    try:
        wait_until(is_ready, lambda: f"Vault is unsealed:\n{process.tail()}")
        server.request("POST", "sys/mounts/transit", {"type": "transit"})
        yield server
    finally:
        process.kill()
