"""Fetches metrics pages and the responses of Prometheus over HTTP."""

from collections.abc import Mapping, Sequence
from typing import Final

import aiohttp

from sluice.http_requests import MIB, HttpFailure, HttpRequestError, ResponseTooLargeError, send_request

_MAX_BYTES: Final = 16 * MIB
"""Bytes that are read of one answer."""


class FetchError(Exception):
    """An HTTP request for metrics got no usable response; the text says briefly why."""


async def fetch_page(
    session: aiohttp.ClientSession,
    url: str,
    parameters: Sequence[tuple[str, str]],
    headers: Mapping[str, str] = {},
    *,
    environment: Mapping[str, str] = {},
) -> tuple[int, bytes]:
    """GET a URL, and return status and body. Redirects aren't followed, so that no token reaches another server.

    ``environment`` has the variables that may name a proxy, for a server outside of Kubernetes.

    Raises:
        FetchError: the server doesn't answer, or the response is too large.
    """
    try:
        response = await send_request(
            session, "GET", url, limit=_MAX_BYTES, environment=environment, params=parameters, headers=headers
        )
    except ResponseTooLargeError as error:
        raise FetchError(f"the response is larger than {error.limit}") from None
    except HttpRequestError as error:
        if error.failure is HttpFailure.CERTIFICATE:
            raise FetchError(f"its certificate isn't trusted: {error}") from None
        is_sentence = error.failure in (HttpFailure.TIMEOUT, HttpFailure.PROXY)
        raise FetchError(str(error) if is_sentence else f"it can't be reached: {error}") from None
    return response.status, response.body
