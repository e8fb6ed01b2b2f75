"""``python -m bench.commands.recording FILE WORD...``: runs a command, and records its requests for ``floor.py``.

The file contains the credentials of the Users that the command has chosen.
"""

import json
import sys
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch
from urllib.parse import urlencode

from sluice.browse.broker_port_forwarding import PodRoute
from sluice.cli.main import app
from sluice.kafka.admin.requests import RequestChannel
from sluice.kafka.settings import ConnectionSettings, split_address
from sluice.kafka.wire.connection import Connection
from sluice.kube.client import Kube, path_of

_SASL_REQUESTS: Final = (17, 36)
"""The API keys of a login, which can't be sent a second time."""
_CREDENTIALS: Final = ("ca_pem", "cert_pem", "key_pem", "sasl_mechanism", "username", "password")


class RequestRecording:
    """The requests to Kubernetes in their order, and those to Kafka by broker and credentials."""

    def __init__(self) -> None:
        self._kubernetes: list[dict[str, Any]] = []
        self._kafka: dict[tuple[tuple[str, int], tuple[str | None, ...]], list[str]] = {}
        self._forwards: dict[tuple[str, int], str] = {}

    def run(self, words: Sequence[str]) -> None:
        """Run a command in this process, with a wrapper around each method through which requests leave."""
        answer, send, post, close = Kube._answer, RequestChannel._send, Connection._post, PodRoute.close

        async def record_kubernetes(kube: Kube, verb: str, kind: str, path: str, **options: Any) -> bytes:
            self._note_kubernetes(verb, path, options)
            return await answer(kube, verb, kind, path, **options)

        async def record_admin(channel: RequestChannel, request: Any, what: str, node: Any, **options: Any) -> Any:
            response = await send(channel, request, what, node, **options)  # which chooses the request's version
            cluster = (await channel._connected()).cluster
            broker = cluster.brokers()[0] if node is None else cluster.broker_metadata(node)
            self._note_kafka((broker.host, broker.port), channel.settings, request.encode(header=True, framed=True))
            return response

        def record_wire(connection: Connection, waiting: Any, parts: Any) -> None:
            self._note_kafka(split_address(connection.address), connection._guarded, b"".join(parts))
            post(connection, waiting, parts)

        async def record_route(route: PodRoute) -> None:
            for address, pod in route._pods.items():
                path = path_of("v1", "Pod", route._allowed.namespace, pod)
                self._forwards[address] = f"{path}/portforward?ports={route._allowed.ports[pod]}"
            await close(route)

        with ExitStack() as stack, suppress(SystemExit):
            stack.enter_context(patch.object(Kube, "_answer", record_kubernetes))
            stack.enter_context(patch.object(RequestChannel, "_send", record_admin))
            stack.enter_context(patch.object(Connection, "_post", record_wire))
            stack.enter_context(patch.object(PodRoute, "close", record_route))
            app(words)

    def _note_kubernetes(self, verb: str, path: str, options: dict[str, Any]) -> None:
        request = {
            "method": "GET" if verb == "LIST" else verb,
            "path": f"{path}?{urlencode(options.get('query', ()))}",
            "body": options.get("body"),
            "content": options.get("content", "application/json"),
        }
        self._kubernetes.append(request)

    def _note_kafka(self, address: tuple[str, int], settings: ConnectionSettings, frame: bytes) -> None:
        if int.from_bytes(frame[4:6]) not in _SASL_REQUESTS:
            credentials = tuple(getattr(settings, name) for name in _CREDENTIALS)
            self._kafka.setdefault((address, credentials), []).append(frame.hex())

    def as_json(self) -> dict[str, Any]:
        """The recording as `bench.commands.floor` reads it."""
        connections = [
            {
                "address": address,
                "forward": self._forwards.get(address),
                "frames": frames,
                **dict(zip(_CREDENTIALS, credentials, strict=True)),
            }
            for (address, credentials), frames in self._kafka.items()
        ]
        return {"kubernetes": self._kubernetes, "kafka": connections}


if __name__ == "__main__":
    recording = RequestRecording()
    recording.run(sys.argv[2:])
    Path(sys.argv[1]).write_text(json.dumps(recording.as_json()))
