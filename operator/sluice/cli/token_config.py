"""Provides the OAuth tokens that a file with librdkafka's configuration asks for."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, ClassVar, Final
from urllib.parse import unquote, urlsplit

from sluice.browse.client_config import AWS_MECHANISM, TOKEN_MECHANISMS
from sluice.cli.text_files import read_named_file
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.token_sources import AwsIam, ClientCredentials, find_region
from sluice.kafka.tokens import OAUTHBEARER, RenewedToken, Token, TokenError, TokenSource

_PREFIX: Final = "sasl.oauthbearer."


@dataclass(frozen=True)
class _TokenFile:
    """An OAuth token in a file that another process renews, as the kubelet does."""

    longest_pause: ClassVar[float] = 30.0

    path: Path

    async def fetch(self) -> Token:
        try:
            text = await asyncio.to_thread(read_named_file, self.path)
        except OSError as error:
            raise TokenError(f"the token in {self.path} can't be read: {error.strerror}") from error
        except ValueError as error:
            raise TokenError(f"the token can't be read: {error}") from error
        token = Token.parse(text, f"the content of {self.path}")
        if token.expired:
            raise TokenError(f"the token in {self.path} expired at {token.expiry}: write a new token to that file")
        return token


@asynccontextmanager
async def with_tokens(settings: ConnectionSettings, config: Mapping[str, Any]) -> AsyncIterator[ConnectionSettings]:
    """The settings with the tokens that ``config`` asks for, if any; they are renewed until the end of the block.

    Raises:
        ValueError, OSError: the configuration can't be used.
        TokenError: there is no valid token.
    """
    if settings.sasl_mechanism not in TOKEN_MECHANISMS:
        yield settings
        return
    pairs = [pair.partition("=") for pair in str(config.get(f"{_PREFIX}extensions", "")).split(",") if pair.strip()]
    extensions = tuple((name.strip(), value.strip()) for name, _, value in pairs)
    tokens = RenewedToken(_build_source(settings, config))
    try:
        await tokens.start()
        yield replace(settings, sasl_mechanism=OAUTHBEARER, tokens=tokens, extensions=extensions)
    finally:
        tokens.stop()


def _build_source(settings: ConnectionSettings, config: Mapping[str, Any]) -> TokenSource:
    if settings.sasl_mechanism == AWS_MECHANISM:
        if (region := config.get("aws.region") or find_region(settings.bootstrap_servers)) is None:
            raise ValueError("the AWS region can't be determined from bootstrap.servers: set aws.region")
        return AwsIam(str(region))
    url = str(config.get(f"{_PREFIX}token.endpoint.url", ""))
    if url.startswith("file:"):
        return _TokenFile(Path(unquote(urlsplit(url).path)))
    client_id, secret = (str(config.get(f"{_PREFIX}client.{name}", "")) for name in ("id", "secret"))
    if not (url and client_id and secret):
        raise ValueError(
            f"{OAUTHBEARER} needs {_PREFIX}token.endpoint.url: set it to file:///PATH for a token file, or to an "
            f"OAuth server's URL together with {_PREFIX}client.id and {_PREFIX}client.secret"
        )
    ca_file = config.get("https.ca.location")
    ca = read_named_file(ca_file) if ca_file else config.get("https.ca.pem")
    return ClientCredentials(
        url=url, client_id=client_id, client_secret=secret, scope=config.get(f"{_PREFIX}scope"), ca_pem=ca
    )
