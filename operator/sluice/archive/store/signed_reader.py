"""Reads byte ranges of packs through signed URLs.

Error messages leave out a URL's query string, because it contains the signature.
"""

import asyncio
from contextlib import suppress
from datetime import datetime
from email.utils import parsedate_to_datetime
from typing import Final, NamedTuple

import aiohttp
from yarl import URL

from sluice.archive.errors import (
    ArchiveError,
    BucketBusyError,
    BucketRefusedError,
    BucketUnreachableError,
    DamagedArchiveError,
    SignedUrlRejectedError,
)
from sluice.archive.store.busy_retries import retry_while_busy
from sluice.archive.store.cloud_errors import FailedResponse, explain_error_code, find_error_code
from sluice.archive.store.interface import build_tls_context
from sluice.http_requests import (
    HttpFailure,
    HttpRequestError,
    ResponseTooLargeError,
    open_response,
    read_body,
    read_part,
)
from sluice.tls_trust import get_system_context

_LONGEST_WAIT_SECONDS: Final = 60
_ERROR_BYTES: Final = 1024
"""The code is at the start of an error's body."""


class _RangeResponse(NamedTuple):
    """A response with ``data``, or with an error ``code``. ``valid_in`` is set if the URL wasn't valid yet."""

    status: int
    data: bytes = b""
    code: str | None = None
    valid_in: float | None = None


class HttpSignedReader:
    """The ``SignedReader`` for real stores. Its caller retries after ``BucketUnreachableError``."""

    def __init__(self, ca: str | None = None) -> None:
        try:
            self._tls = build_tls_context(ca) if ca else get_system_context()
        except ValueError as error:
            raise BucketRefusedError(f"the bucket can't be used: {error}") from None
        self._session: aiohttp.ClientSession | None = None

    @retry_while_busy
    async def read(self, url: str, at: int, size: int) -> bytes:
        """Exactly ``size`` bytes of the object."""
        if size == 0:
            return b""
        name = url.partition("?")[0]
        try:
            response = await self._request_range(url, at, size)
            if response.valid_in is not None and response.valid_in <= _LONGEST_WAIT_SECONDS:
                await asyncio.sleep(response.valid_in)
                response = await self._request_range(url, at, size)
        except HttpRequestError as error:
            if error.failure in (HttpFailure.CERTIFICATE, HttpFailure.TLS):
                raise BucketRefusedError(
                    f"the TLS connection for {name} failed. Check the endpoint, and configure the CA of the storage"
                    " service"
                ) from None
            if error.failure is HttpFailure.PROXY:
                raise BucketUnreachableError(f"{name} can't be reached: {error}") from None
            raise BucketUnreachableError(
                f"the request for {name} got no response. Check the storage service and the network"
            ) from None
        except ResponseTooLargeError:
            raise BucketRefusedError(
                f"the storage service returned more of {name} than the range that Sluice requested. Check that the"
                " service, and any proxy in front of it, handles range requests correctly"
            ) from None
        if response.status in (200, 206) and len(response.data) == size:
            return response.data
        raise _explain_response(name, response)

    async def _request_range(self, url: str, at: int, size: int) -> _RangeResponse:
        """The response, with at most ``size`` bytes."""
        if self._session is None:
            # One session for all ranges, so that they reuse connections. There is no total timeout, because a large
            # range may take long on a slow network. Packs are encrypted, so there is nothing to decompress.
            timeout = aiohttp.ClientTimeout(sock_connect=10, sock_read=30)
            self._session = aiohttp.ClientSession(timeout=timeout, auto_decompress=False, read_bufsize=1 << 20)
        signed = URL(url, encoded=True)  # Encoding it again could change the text that was signed.
        headers = {"Range": f"bytes={at}-{at + size - 1}"}
        async with open_response(self._session, "GET", signed, tls=self._tls, headers=headers) as response:
            if response.status == 206:
                return _RangeResponse(response.status, await read_body(response, size))
            if response.status == 200:  # HTTP allows a server to ignore the range, and to send the whole object.
                return _RangeResponse(response.status, await read_part(response, at, size))
            body = await read_part(response, 0, _ERROR_BYTES)
            code = find_error_code(body.decode(errors="replace"))
            return _RangeResponse(response.status, code=code, valid_in=_find_time_until_valid(signed, response))

    async def close(self) -> None:
        """Close the connections."""
        if self._session is not None:
            await self._session.close()
            self._session = None


def _find_time_until_valid(url: URL, response: aiohttp.ClientResponse) -> float | None:
    """The seconds until Azure's clock has passed the start of a URL that Azure has rejected, if it hasn't yet.

    obstore can't backdate a URL, so the start is in Azure's future whenever the clock of the signer is ahead.
    """
    if response.status == 403:
        with suppress(KeyError, ValueError, TypeError):  # Other services' URLs have no such start.
            ahead = datetime.fromisoformat(url.query["st"]) - parsedate_to_datetime(response.headers["Date"])
            if ahead.total_seconds() >= 0:
                return ahead.total_seconds() + 1  # Both times are whole seconds.
    return None


def _explain_response(name: str, response: _RangeResponse) -> ArchiveError:
    failure = FailedResponse(response.status, response.code)
    details = failure.describe()
    if cause := explain_error_code(response.code):
        return BucketRefusedError(f"{name} can't be read ({details}): {cause}")
    if response.status in (200, 206, 404, 416):
        return DamagedArchiveError(f"{name} is missing or too short. Put it back from a copy of the bucket")
    if response.valid_in is not None and response.valid_in > _LONGEST_WAIT_SECONDS:
        return BucketUnreachableError(
            f"the signed URL for {name} isn't valid yet ({details}), because the operator's clock is at least"
            f" {response.valid_in - 1:.0f} seconds ahead of the storage service's clock. Correct the operator's clock"
        )
    if failure.is_passing:
        kind = BucketBusyError if failure.is_busy else BucketUnreachableError
        return kind(f"the storage service failed to return {name} ({details}). Check the storage service")
    return SignedUrlRejectedError(f"the signed URL for {name} has expired or was rejected ({details})")
