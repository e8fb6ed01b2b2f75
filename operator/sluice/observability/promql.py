"""Queries to Prometheus, or to a server with its HTTP API."""

import ssl
from typing import Any, Final, Self

import aiohttp
import orjson

from sluice.observability.http_pages import FetchError, fetch_page
from sluice.tls_trust import create_client_context, get_system_context

_SECONDS: Final = 10.0


class PrometheusClient:
    """A client for PromQL queries, used with ``async with``.

    ``address`` is the URL before ``/api/v1/query``, and ``token`` a bearer token. ``ca_pem`` replaces the system's CAs;
    `FetchError` is raised if it has no certificate.
    """

    def __init__(self, address: str, token: str | None = None, ca_pem: str | None = None) -> None:
        self._url = f"{address.rstrip('/')}/api/v1/query"
        self._headers = {"Authorization": f"Bearer {token}"} if token else {}
        try:
            trusted = create_client_context(ca_pem) if ca_pem else get_system_context()
        except (ssl.SSLError, ValueError) as error:
            raise FetchError("the CA certificates can't be read: they must be in PEM format") from error
        self._session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(ssl=trusted), timeout=aiohttp.ClientTimeout(total=_SECONDS)
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._session.close()

    async def ask(self, query: str) -> list[float]:
        """Run an instant PromQL query, and return one value for each series.

        Raises:
            FetchError: there is no answer, the server refuses the query, or the answer isn't made of single values.
        """
        status, body = await fetch_page(self._session, self._url, [("query", query)], self._headers)
        if status in (401, 403):
            raise FetchError(f"it requires a valid token (status {status})")
        try:
            answer: Any = orjson.loads(body)
            if answer["status"] != "success":
                raise FetchError(f"it refuses the query: {str(answer.get('error'))[:300]}")
            return _values(answer["data"])
        except (orjson.JSONDecodeError, LookupError, TypeError) as error:
            raise FetchError(f"the response doesn't come from a Prometheus server (status {status})") from error


def _values(data: Any) -> list[float]:
    match data["resultType"]:
        case "vector":
            return [float(series["value"][1]) for series in data["result"]]
        case "scalar":
            return [float(data["result"][1])]
        case other:
            raise FetchError(f"the answer is a {other}: a query has to return single values, such as rate(…[1m])")
