"""The product's own client, with the double in the place of its connections."""

from urllib.parse import parse_qsl, unquote

import orjson

from sluice.kube import client
from sluice.kube.errors import UnavailableError

_AS_JSON_DOES = orjson.OPT_NON_STR_KEYS | orjson.OPT_PASSTHROUGH_DATETIME | orjson.OPT_PASSTHROUGH_DATACLASS


def make_client(server, user, **options):
    """A ``Kube`` whose requests the server answers; ``options`` are those of its constructor."""
    real = client.KubeConnections
    # The real ones load the system's certificates.
    client.KubeConnections = lambda _, **_options: _MemoryConnections(server, user)
    try:
        kube = client.Kube(_NoConfiguration(), **options)
    finally:
        client.KubeConnections = real
    kube.open_websocket = _refuse_websocket
    return kube


def _refuse_websocket(path, protocol):
    raise UnavailableError(503, "ServiceUnavailable", "the double forwards no ports")


class _NoConfiguration:
    host = ""

    async def get_api_key_with_prefix(self, identifier, alias=None):
        return None


class _MemoryConnections:
    proxy = None

    def __init__(self, server, user):
        self._server, self._user = server, user

    async def request(self, method, url, *, headers, body, _request_timeout):
        path, _, query = url.partition("?")
        answer = await self._server.request(
            method,
            unquote(path),
            query=dict(parse_qsl(query)) if query else {},
            content_type=headers["Content-Type"],
            body=None if body is None else orjson.dumps(body, option=_AS_JSON_DOES),
            user=self._user,
        )
        return _MemoryResponse(answer)

    async def close(self):
        """Nothing is open."""


class _MemoryResponse:
    def __init__(self, answer):
        self.status, self._data = answer.code, answer.data

    async def read(self):
        return self._data
