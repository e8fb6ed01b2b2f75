"""Logins by token at external clusters: each has one token, which is renewed while the cluster exists."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import ClassVar, Protocol

from sluice.api.external import ExternalAuthentication, ExternalAuthenticationType, TokenEndpoint
from sluice.api.objects import Cluster, Key
from sluice.engine.runtime.errors import ClusterNotReadyError, WaitingError
from sluice.kafka.token_sources import AwsIam, AwsKeys, ClientCredentials, find_region
from sluice.kafka.tokens import RenewedToken, Token, TokenError, TokenProvider, TokenSource
from sluice.kube.certificate_blocks import only_certificates


class SecretReader(Protocol):
    """Reads values of a Secret in a cluster's namespace, and raises a `WaitingError` if one of ``keys`` is missing."""

    async def __call__(self, cluster: Cluster, name: str, *keys: str, optional: Sequence[str] = ()) -> dict[str, str]:
        """The Secret's decoded values by key."""


@dataclass(frozen=True)
class _StoredToken:
    """A token that somebody else keeps valid in a Secret. With another ``subject``, clients connect again."""

    longest_pause: ClassVar[float] = 30.0

    secret_name: str
    subject: object
    read: Callable[[], Awaitable[Token]] = field(compare=False)

    async def fetch(self) -> Token:
        try:
            return await self.read()
        except WaitingError as error:
            raise TokenError(error.message) from error


class TokenLogins:
    """Fetches and renews the SASL tokens (OAuth, AWS IAM) with which the operator logs in at external clusters.

    Args:
        read_secret: reads a cluster's Secrets.
        exists: whether a cluster still exists.
        cloud_namespaces: namespaces whose clusters may use the operator's own cloud identity.
    """

    def __init__(
        self, read_secret: SecretReader, exists: Callable[[Key], bool], cloud_namespaces: Collection[str]
    ) -> None:
        self._read_secret = read_secret
        self._exists = exists
        self._cloud_namespaces = cloud_namespaces
        self._tokens: dict[Key, RenewedToken] = {}

    async def provide(self, cluster: Cluster, login: ExternalAuthentication, servers: Sequence[str]) -> RenewedToken:
        """The cluster's token: the same object until its source changes, so that clients keep their connections.

        Raises:
            ClusterNotReadyError: there is no valid token.
        """
        try:
            stored = None
            if login.type is ExternalAuthenticationType.AWS_MSK_IAM:
                source: TokenSource = await self._build_aws_source(cluster, login, servers)
            elif login.client_credentials is not None:
                source = await self._build_oauth_source(cluster, login.secret_name or "", login.client_credentials)
            else:
                read = partial(self._read_token, cluster, login.secret_name or "")
                stored = await read()
                source = _StoredToken(login.secret_name or "", stored.claims.get("sub"), read)
            if not self._exists(cluster.key):  # nobody would stop the renewal
                raise TokenError("it was deleted")
            token = self._tokens.get(cluster.key)
            if token is None or token.source != source:
                self.stop_renewing(cluster.key)
                token = self._tokens[cluster.key] = RenewedToken(source)
            # The token was just read from the Secret, so it doesn't have to be fetched again.
            if stored is not None:
                token.take(stored)
            await token.start()
        except TokenError as error:
            raise ClusterNotReadyError(cluster.namespace, cluster.name, error.message) from error
        return token

    def is_current(self, key: Key, provider: TokenProvider | None) -> bool:
        """Whether a client's token provider is still the cluster's, and its token hasn't expired. True without one."""
        return provider is None or (not provider.latest.expired and provider is self._tokens.get(key))

    def list_warnings(self, key: Key) -> list[str]:
        """The warning about a token that is still valid, and can't be renewed."""
        token = self._tokens.get(key)
        if token is None or token.failure is None:
            return []
        return [
            f"Sluice's token for this cluster can't be renewed, and expires at {token.latest.expiry}: {token.failure}"
        ]

    def stop_renewing(self, key: Key) -> None:
        """Stop renewing a cluster's token."""
        if (token := self._tokens.pop(key, None)) is not None:
            token.stop()

    def close(self) -> None:
        """Stop renewing all tokens."""
        for key in list(self._tokens):
            self.stop_renewing(key)

    async def _read_token(self, cluster: Cluster, secret: str) -> Token:
        origin = f"the token in Secret {secret}"
        text = (await self._read_secret(cluster, secret, optional=["token"])).get("token")
        if text is None:
            raise TokenError(
                f"Secret {secret} has no token: add one, or set spec.external.authentication.clientCredentials"
            )
        token = Token.parse(text, origin)
        if token.expired:
            raise TokenError(f"{origin} expired at {token.expiry}: write a new token to the Secret")
        return token

    async def _read_values(
        self, cluster: Cluster, secret: str, *keys: str, optional: Sequence[str] = ()
    ) -> dict[str, str]:
        data = await self._read_secret(cluster, secret, *keys, optional=optional)
        values = {key: value.strip() for key, value in data.items()}
        if empty := [key for key in keys if not values[key]]:
            raise TokenError(f"{empty[0]} in Secret {secret} is empty")
        return values

    async def _build_oauth_source(self, cluster: Cluster, secret: str, endpoint: TokenEndpoint) -> ClientCredentials:
        client = await self._read_values(cluster, secret, "clientId", "clientSecret")
        ca = None
        trust = endpoint.ca_secret_ref
        if trust is not None:
            ca = only_certificates((await self._read_secret(cluster, trust.name, trust.key))[trust.key])
            if not ca:
                raise TokenError(f"Secret {trust.name} doesn't contain a PEM CA certificate")
        return ClientCredentials(
            url=endpoint.token_url,
            client_id=client["clientId"],
            client_secret=client["clientSecret"],
            scope=endpoint.scope,
            audience=endpoint.audience,
            ca_pem=ca,
        )

    async def _build_aws_source(
        self, cluster: Cluster, login: ExternalAuthentication, servers: Sequence[str]
    ) -> AwsIam:
        region = login.region or find_region(servers)
        if region is None:
            raise TokenError(
                "the AWS region can't be determined from the brokers' addresses: set "
                "spec.external.authentication.region"
            )
        if login.secret_name is not None:
            values = await self._read_values(
                cluster, login.secret_name, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", optional=["AWS_SESSION_TOKEN"]
            )
            session = values.get("AWS_SESSION_TOKEN") or None
            return AwsIam(region, AwsKeys(values["AWS_ACCESS_KEY_ID"], values["AWS_SECRET_ACCESS_KEY"], session))
        # Whoever writes the spec chooses the server that gets the token, and can show it to any MSK of the region.
        if cluster.namespace not in self._cloud_namespaces:
            raise TokenError(
                f"clusters in namespace {cluster.namespace} may not use the operator's AWS identity. Add the "
                "namespace to the chart value cloudIdentity.namespaces, or set "
                "spec.external.authentication.secretName to a Secret with an access key"
            )
        return AwsIam(region)
