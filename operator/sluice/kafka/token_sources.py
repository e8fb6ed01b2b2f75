"""Sources of tokens: an OAuth server, and AWS's signer for MSK. Workers use neither: the operator hands them tokens."""

import asyncio
import base64
import json
import re
import ssl
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, ClassVar, Final
from urllib.parse import quote, quote_plus, urlsplit

from sluice.http_requests import KIB, HttpFailure, HttpRequestError, ResponseTooLargeError, open_session, send_request
from sluice.kafka.tokens import Token, TokenError
from sluice.tls_trust import create_client_context

_REQUEST_SECONDS: Final = 10.0
_AWS_SECONDS: Final = 30.0
_MOST_BYTES: Final = 256 * KIB
_MOST_QUOTED: Final = 200
"""Characters of a server's own words in a message."""
_CHANGING: Final = re.compile(r"\s*(?:[\r\n]|Trace ID:).*", re.DOTALL)
"""The end of a description that differs with each request, and would have a status written each time."""
_REMEDIES: Final = {
    "invalid_client": "correct the client's ID and secret",
    "unauthorized_client": "correct the client's ID and secret, or enable the client_credentials grant for the client",
    "unsupported_grant_type": "enable the client_credentials grant for the client",
    "invalid_scope": "correct the scope",
}
_MSK_HOST: Final = re.compile(
    r"\.kafka(?:-serverless)?\.([a-z]+(?:-[a-z]+)+-[0-9]+)\.amazonaws\.com(?:\.cn)?\.?(?::|$)"
)


@dataclass(frozen=True, kw_only=True)
class ClientCredentials:
    """Fetches tokens by OAuth's client credentials grant (RFC 6749). ``ca_pem`` replaces the system's CAs."""

    longest_pause: ClassVar[float] = 3600.0

    url: str
    client_id: str = field(repr=False)
    client_secret: str = field(repr=False)
    scope: str | None = None
    audience: str | None = None
    ca_pem: str | None = field(default=None, repr=False)

    async def fetch(self) -> Token:
        """Request a token from the OAuth server, or raise a `TokenError`."""
        asked_at = time.time()
        optional = {"scope": self.scope, "audience": self.audience}
        form = {"grant_type": "client_credentials"} | {name: value for name, value in optional.items() if value}
        status, answer = await self._post(form, {"Authorization": f"Basic {self._basic}"})
        if status == 401 or answer.get("error") == "invalid_client":
            # The RFC has two places for the secret, and servers can be set to take only one for a client.
            status, answer = await self._post(form | {"client_id": self.client_id, "client_secret": self.client_secret})
        if status != 200 or not isinstance(answer.get("access_token"), str):
            raise TokenError(f"{self._endpoint} {self._describe_refusal(status, answer)}")
        life = str(answer.get("expires_in"))  # some servers send it as a string
        expires = int(asked_at + float(life)) if re.fullmatch(r"[1-9][0-9]*(\.[0-9]+)?", life) else None
        token = Token.parse(answer["access_token"], f"the access_token of {self._endpoint}", expires)
        if token.expired:
            raise TokenError(
                f"{self._endpoint} returned a token that expired at {token.expiry}: check the clocks of both "
                "Sluice and the OAuth server"
            )
        return token

    @property
    def _endpoint(self) -> str:
        """The endpoint's name in messages, without the parts of a URL that may contain a secret."""
        address = self.url.partition("?")[0]
        return f"the token endpoint {re.sub('(?<=//)[^/]*@', '', address)}"

    @property
    def _basic(self) -> str:
        return base64.b64encode(f"{quote(self.client_id, '')}:{quote(self.client_secret, '')}".encode()).decode()

    async def _post(self, form: Mapping[str, str], headers: Mapping[str, str] = {}) -> tuple[int, Mapping[str, Any]]:
        """The status of the response, and its JSON object, which is empty if the body is anything else."""
        try:
            trust = await asyncio.to_thread(create_client_context, self.ca_pem)
        except ssl.SSLError, ValueError, TypeError:
            raise TokenError(f"the CA for {self._endpoint} can't be read: provide a PEM certificate") from None
        headers = {"Accept": "application/json", **headers}
        try:
            async with open_session(_REQUEST_SECONDS) as session:
                response = await send_request(
                    session, "POST", self.url, limit=_MOST_BYTES, tls=trust, headers=headers, data=form
                )
        except HttpRequestError as error:
            why = str(error)
            if error.failure is HttpFailure.CERTIFICATE:
                why = f"its certificate isn't trusted ({error}); specify the CA of {urlsplit(self.url).hostname}"
            raise TokenError(f"{self._endpoint} can't be reached: {why}") from None
        except ResponseTooLargeError as error:
            if error.status == 200:
                raise TokenError(f"{self._endpoint} returned more than {error.limit}: check the URL") from None
            return error.status, {}  # a large error page, for which the status is the better explanation
        try:
            answer = json.loads(response.body)
        except ValueError:
            return response.status, {}
        return response.status, answer if isinstance(answer, dict) else {}

    def _describe_refusal(self, status: int, answer: Mapping[str, Any]) -> str:
        code = answer.get("error")
        if not isinstance(code, str):
            if status == 401:
                return f"returned status 401: {_REMEDIES['invalid_client']}"
            remedy = "Sluice will retry" if status >= 500 or status == 429 else "check the URL"
            return f"returned status {status} and no token: {remedy}"
        detail = f"{code}: {answer['error_description']}" if answer.get("error_description") else code
        # The ID too: it is the secret if somebody has swapped the two.
        secrets = [way(secret) for secret in (self.client_secret, self.client_id) for way in (str, quote, quote_plus)]
        detail = _quote_without(detail, [self._basic, *secrets])
        return (
            f"rejected the request with status {status} ({detail}): "
            f"{_REMEDIES.get(code, 'check the client settings on the OAuth server')}"
        )


def _quote_without(text: str, secrets: Iterable[str]) -> str:
    """The beginning of a server's error text, with ``secrets`` removed."""
    for secret in sorted(filter(None, secrets), key=len, reverse=True):
        text = text.replace(secret, "…")
    return _CHANGING.sub("", text)[:_MOST_QUOTED].rstrip(". ")


def find_region(servers: Iterable[str]) -> str | None:
    """The AWS region in the addresses of MSK's brokers; None if they name none, or several."""
    regions = {match[1] for server in servers if (match := _MSK_HOST.search(server.lower()))}
    return regions.pop() if len(regions) == 1 else None


@dataclass(frozen=True)
class AwsKeys:
    """An access key of AWS."""

    key_id: str = field(repr=False)
    secret: str = field(repr=False)
    session_token: str | None = field(default=None, repr=False)


@dataclass(frozen=True)
class AwsIam:
    """Tokens for MSK, signed with ``keys``, or with the identity that AWS's library finds for this process."""

    longest_pause: ClassVar[float] = 3600.0

    region: str
    keys: AwsKeys | None = None

    async def fetch(self) -> Token:
        """Sign a new token for MSK, or raise a `TokenError`."""
        try:
            async with asyncio.timeout(_AWS_SECONDS):
                return await asyncio.to_thread(self._sign)
        except TimeoutError:
            raise TokenError(
                f"AWS didn't return credentials within {_AWS_SECONDS:g} s: check the network connection to AWS STS"
            ) from None

    @cached_property
    def _session(self) -> Any:
        """One session for all tokens, so that the role's session name stays: a connection can't change principals."""
        from botocore.session import Session

        return Session()

    def _sign(self) -> Token:
        # These libraries are large, and most installations never need them.
        from aws_msk_iam_sasl_signer.MSKAuthTokenProvider import generate_auth_token_from_credentials_provider
        from botocore.credentials import CredentialProvider, ReadOnlyCredentials

        keys = self.keys or self._find_own_keys()
        provider = CredentialProvider()
        provider.load = lambda: ReadOnlyCredentials(keys.key_id, keys.secret, keys.session_token)
        value, expires_ms = generate_auth_token_from_credentials_provider(self.region, provider)
        return Token(value, expires_ms / 1000)

    def _find_own_keys(self) -> AwsKeys:
        from botocore.exceptions import BotoCoreError, ClientError

        try:
            found = self._session.get_credentials()
            keys = found and found.get_frozen_credentials()
        except (BotoCoreError, ClientError, OSError) as error:
            why = _quote_without(str(error), ())
            raise TokenError(f"Sluice can't get credentials from AWS ({why}): check its IAM role") from None
        if not keys:
            raise TokenError("Sluice found no AWS credentials: give it an IAM role, or an access key")
        return AwsKeys(keys.access_key, keys.secret_key, keys.token)
