"""Tokens for SASL's OAUTHBEARER, and their renewal.

A client shows its token without ``await``, and again on each connection before the broker ends the session (KIP-368).
So tokens are fetched ahead.
"""

import asyncio
import json
import logging
import re
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Final, Protocol

from kafka.net.sasl.oauth import AbstractTokenProvider

from sluice.kafka.errors import KafkaUnreachableError
from sluice.token_claims import read_claims

log = logging.getLogger(__name__)

OAUTHBEARER: Final = "OAUTHBEARER"
TOKEN_FILES: Final = ("token", "token.json")
"""Keys of a workers' Secret: the token, and its expiry with the extensions."""
_RENEW_AFTER: Final = 1 / 3
"""Share of a token's life. The rest is for an issuer's outage, and for the kubelet to bring the next one to workers."""
_REFUSAL_PAUSE: Final = 20.0
"""Seconds between two renewals for refusals, which come in crowds and may never end."""
_SHORTEST_PAUSE: Final = 1.0
_LONGEST_RETRY: Final = 30.0
_UNKNOWN_LIFE: Final = 900.0
_LAST_SECOND: Final = 253_402_300_799
"""The end of the year 9999, the latest time that can be printed."""
_TOKEN: Final = re.compile(r"(?:[Bb]earer +)?([!-~]+)")


class TokenError(KafkaUnreachableError):
    """There is no token that a broker could accept. The message has neither a token nor a secret."""


@dataclass(frozen=True)
class Token:
    """An OAUTHBEARER token; ``expires`` is in Unix seconds, if known. Also a `TokenProvider` that never renews."""

    value: str = field(repr=False)
    expires: float | None = None

    @classmethod
    def parse(cls, text: str, origin: str, expires: float | None = None) -> Token:
        """Read a token, which expires at ``expires`` or at its claim ``exp``, whichever is earlier.

        Raises:
            TokenError: the text is no token; ``origin`` names it in the message.
        """
        match = _TOKEN.fullmatch(text.strip())
        if match is None or match[1].startswith(("{", '"')):
            raise TokenError(
                f"{origin} isn't a valid token: it has to be a single word, without quotes, JSON or line breaks"
            )
        ends = (expires, cls(match[1]).claims.get("exp"))
        known = [end for end in ends if isinstance(end, int | float) and 0 <= end < _LAST_SECOND]
        return cls(match[1], min(known, default=None))

    @property
    def claims(self) -> Mapping[str, Any]:
        """The claims of a JWT, which aren't verified; none for another kind of token."""
        return read_claims(self.value)

    @property
    def expired(self) -> bool:
        """Whether the token has expired, by this machine's clock."""
        return self.expires is not None and self.expires <= time.time()

    @property
    def expiry(self) -> str:
        """The time at which it expires, for messages."""
        if self.expires is None:
            return "an unknown time"
        return f"{datetime.fromtimestamp(self.expires, UTC):%Y-%m-%dT%H:%M:%SZ}"

    @property
    def latest(self) -> Token:
        """The token itself, so that a fixed token can serve as a `TokenProvider`."""
        return self

    def require_valid(self) -> None:
        """Raise a `TokenError` if the token has expired."""
        if self.expired:
            raise TokenError(f"the token expired at {self.expiry}, and the next one hasn't arrived yet")

    def note_refusal(self) -> None:
        """Do nothing: whoever gave this token also replaces it."""


Extensions = tuple[tuple[str, str], ...]


def write_token_files(token: Token, extensions: Extensions) -> dict[str, str]:
    """The files by which the operator hands a token to workers."""
    return {"token": token.value, "token.json": json.dumps({"expires": token.expires, "extensions": dict(extensions)})}


def read_token_files(files: Mapping[str, str]) -> tuple[Token, Extensions]:
    """Parse the token and its SASL extensions from the files of a workers' Secret.

    Raises:
        ValueError: a file is missing or damaged.
    """
    try:
        facts = json.loads(files["token.json"])
        expires = None if facts["expires"] is None else float(facts["expires"])
        return Token.parse(files["token"], "the file token", expires), tuple(facts["extensions"].items())
    except KeyError, TypeError, AttributeError, ValueError, TokenError:
        raise ValueError(f"{OAUTHBEARER} needs the files token and token.json") from None


class TokenProvider(Protocol):
    """Supplies the current OAUTHBEARER token without waiting."""

    @property
    def latest(self) -> Token:
        """The newest token, which may have expired. Any thread may ask."""

    def require_valid(self) -> None:
        """Raise a `TokenError` that says why, if the newest token has expired."""

    def note_refusal(self) -> None:
        """Note that a broker has refused the newest token."""


class TokenSource(Protocol):
    """Issues OAUTHBEARER tokens. Sources that compare equal issue tokens of the same identity."""

    @property
    def longest_pause(self) -> float:
        """Seconds after which the source is asked again, however long its token lives."""

    async def fetch(self) -> Token:
        """Get a token that hasn't expired, or raise a `TokenError`."""


class RenewedToken:
    """Renews a token in the background, from `start` to `stop`. While the source fails, the last token is used.

    Attributes:
        failure: why the last attempt gave no token; None if it gave one.
        life: seconds that the newest token had left when it came; None if that isn't known.
    """

    def __init__(self, source: TokenSource) -> None:
        self.source = source
        self.failure: str | None = None
        self.life: float | None = None
        self._token: Token | None = None
        self._refused_at = 0.0
        self._tried, self._due = asyncio.Event(), asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    @property
    def latest(self) -> Token:
        """The newest token, which may have expired. Raises a `TokenError` if none was fetched yet."""
        if self._token is None:
            raise TokenError(self.failure or "no token was fetched yet")
        return self._token

    def require_valid(self) -> None:
        """Raise a `TokenError` if the newest token has expired, with the reason that renewal failed."""
        if self.latest.expired and self.failure is not None:
            raise TokenError(self.failure)
        self.latest.require_valid()

    async def start(self) -> None:
        """Begin to renew, and wait for the first attempt. Calling it again only checks the token.

        Raises:
            TokenError: there is no valid token. Attempts go on.
        """
        if self._task is None:
            self._task = asyncio.create_task(self._renew(), name="token renewal")
        await self._tried.wait()
        self.require_valid()

    def stop(self) -> None:
        """Stop renewing the token."""
        if self._task is not None:
            self._task.cancel()
        self._tried.set()

    def take(self, token: Token) -> None:
        """Use a token of the source from now on."""
        if token != self._token:
            self._token, self.life = token, None if token.expires is None else token.expires - time.time()
        self.failure = None

    def note_refusal(self) -> None:
        """Fetch the next token at once, since its issuer may have been corrected or have another signing key.

        Open connections keep working with a refused token, so any client that connects may be the first to notice.
        """
        if (now := time.time()) >= self._refused_at + _REFUSAL_PAUSE:
            self._refused_at = now
            self._due.set()

    async def _renew(self) -> None:
        """Fetch tokens forever: after a part of each token's lifetime, or with growing pauses after a failure.

        The event ``_tried`` wakes those who wait for the first attempt. The event ``_due`` ends a pause early, when a
        broker has refused the token.
        """
        retry = _SHORTEST_PAUSE
        while True:
            self._due.clear()
            try:
                token = await self.source.fetch()
            except Exception as error:  # noqa: BLE001 - renewal outlives any failure, which `require_valid` reports
                self._note_failure(error)
                pause, retry = retry, min(2 * retry, _LONGEST_RETRY)
            else:
                self.take(token)
                left = _UNKNOWN_LIFE if token.expires is None else token.expires - time.time()
                pause = min(max(left * _RENEW_AFTER, _SHORTEST_PAUSE), self.source.longest_pause)
                retry = _SHORTEST_PAUSE
            self._tried.set()
            with suppress(TimeoutError):
                async with asyncio.timeout(pause):
                    await self._due.wait()

    def _note_failure(self, error: Exception) -> None:
        # The text of an error that nobody foresaw may have a secret.
        failure = error.message if isinstance(error, TokenError) else f"fetching a token failed: {type(error).__name__}"
        if failure != self.failure:
            log.warning("no new token: %s", failure)
        self.failure = failure


class LibraryTokens(AbstractTokenProvider):  # type: ignore[misc] # the library ships no types
    """Adapts a `TokenProvider` to the interface of kafka-python."""

    def __init__(self, provider: TokenProvider, extensions: Mapping[str, str]) -> None:
        self._provider = provider
        self._extensions = extensions

    def token(self) -> str:
        """The newest token."""
        return self._provider.latest.value

    def extensions(self) -> Mapping[str, str]:
        """SASL extensions that are sent with it (KIP-342)."""
        return self._extensions
