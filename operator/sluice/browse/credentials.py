"""A User's credentials, which are read with the person's own permissions, and the session that uses them."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field, replace
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.body import Body, status_of
from sluice.api.objects import Key, clusters_of, key_of
from sluice.browse.client_config import CONFIG_KEY, TOKEN_MECHANISMS, parse_connection
from sluice.browse.external_credentials import ExternalCredentials, read_external_credentials
from sluice.browse.permitted_reads import get_if_permitted
from sluice.browse.route import open_route
from sluice.browse.session import BrowseError, KafkaSession, NoUserError
from sluice.kafka.errors import KafkaError
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.manifests.client_config import is_secret_of_user
from sluice.manifests.metadata import decode_secret

RENEWAL_SECONDS: Final = 15.0
"""A session reads the Secret again at this interval: a login that stays in use after a rotation would never end."""

_WITH_FILE: Final = "With commands such as topic tail, you can also set --config to a file"


@dataclass(frozen=True)
class UserCredentials:
    """A User, with the name of its Secret and the settings in it."""

    user: Key
    cluster: Key
    secret_name: str
    settings: ConnectionSettings
    body: Body = field(default_factory=dict, compare=False, repr=False)

    @property
    def identity(self) -> str:
        """The User, for messages."""
        return str(self.user)


SessionCredentials = UserCredentials | ExternalCredentials


async def read_user(kube: Kube, user: Key) -> Body:
    """Read a User. Raises `NoUserError` if the person may not, and `BrowseError` if it doesn't exist."""
    body = await get_if_permitted(kube, API_VERSION, user, _explain_refusal(user))
    if body is None:
        raise BrowseError(
            f"{user} doesn't exist: specify another User (kubectl get users.sluice.dev -A lists them). Use "
            "NAMESPACE/NAME if it is in another namespace"
        )
    return body


async def read_credentials(kube: Kube, user: Key, cluster: Key | None = None) -> UserCredentials:
    """Read a User and its Secret, with the person's own permissions.

    Raises:
        NoUserError: the person may not read one of the two, or the Secret has no usable credentials.
        BrowseError: the User doesn't exist, or isn't of ``cluster``.
    """
    body = await read_user(kube, user)
    if cluster not in (None, own := next(clusters_of(body))):
        raise BrowseError(f"{user} belongs to {own}: specify a User of {cluster}")
    return await read_user_secret(kube, body)


@asynccontextmanager
async def open_session_as(kube: Kube, credentials: SessionCredentials) -> AsyncIterator[KafkaSession]:
    """A session with these credentials, and with those that replace them in the Secret.

    Raises:
        NoUserError: the credentials can't be used.
        NoRouteError: the brokers can't be reached.
    """
    user = credentials.user if isinstance(credentials, UserCredentials) else None
    session = KafkaSession(credentials.settings, credentials.identity, credentials.cluster, user)
    async with AsyncExitStack() as stack:
        try:
            route = open_route(kube, credentials.cluster, credentials.settings, session.keep_spare)
            session.settings = await stack.enter_async_context(route)
        except KafkaError as error:
            raise NoUserError(f"{credentials.identity} can't connect: {error}") from error
        stack.push_async_callback(session.close)
        stack.callback(asyncio.create_task(_follow_secret(kube, session, credentials)).cancel)
        yield session


async def _follow_secret(kube: Kube, session: KafkaSession, credentials: SessionCredentials) -> None:
    """Give the session the Secret's newest credentials, and withdraw them while the person may not read it."""
    route = session.settings.route
    while True:
        await asyncio.sleep(RENEWAL_SECONDS)
        try:
            previous = credentials
            credentials = await _read_again(kube, credentials)
        except BrowseError as error:
            session.withdraw(str(error))
        except KubeError:
            continue  # the API server is away, which says nothing about the credentials
        else:
            session.settings = replace(credentials.settings, route=route)
            if credentials != previous:
                await session.close()  # the admin client connects again, with the new login


async def _read_again(kube: Kube, credentials: SessionCredentials) -> SessionCredentials:
    if isinstance(credentials, UserCredentials):
        return await read_credentials(kube, credentials.user, credentials.cluster)
    return await read_external_credentials(kube, credentials.cluster, credentials.secret)


async def read_user_secret(kube: Kube, body: Body) -> UserCredentials:
    """The credentials of this User. Raises `NoUserError` if the person may not read them, or they can't be used."""
    user = key_of(body)
    if body["spec"].get("authentication") == "External":
        raise NoUserError(
            f"{user} has credentials that Sluice doesn't know: specify another User. {_WITH_FILE} that contains them"
        )
    if body["spec"].get("authentication") == "None":
        raise NoUserError(
            f"{user} has no credentials, because it is for listeners without authentication: specify a User that has "
            "a certificate or a password. "
            f"{_WITH_FILE} with the listener's bootstrap.servers and security.protocol"
        )
    name = status_of(body).get("secretName", "")
    key = Key("Secret", user.namespace, name)
    secret = await get_if_permitted(kube, "v1", key, _explain_refusal(key)) if name else None
    data = decode_secret(secret)
    if secret is None or not is_secret_of_user(secret, user.namespace, user.name) or CONFIG_KEY not in data:
        raise NoUserError(
            f"{user} has no Secret with {CONFIG_KEY} yet. To see why, run kubectl describe user.sluice.dev "
            f"{user.name} -n {user.namespace}"
        )
    try:
        settings = parse_connection(data[CONFIG_KEY])
    except (ValueError, KafkaError) as error:
        raise NoUserError(f"the Secret of {user} can't be used: {error}") from error
    if settings.sasl_mechanism in TOKEN_MECHANISMS:
        # Whoever writes that Secret mustn't choose which file or identity of this machine is sent where.
        raise NoUserError(
            f"{user} authenticates with a token: specify a User that has a certificate or a password. {_WITH_FILE} "
            f"that contains {CONFIG_KEY} from the User's Secret, and "
            "sasl.oauthbearer.token.endpoint.url"
        )
    return UserCredentials(user, next(clusters_of(body)), name, settings, body)


def _explain_refusal(key: Key) -> NoUserError:
    return NoUserError(f"you don't have permission to read {key}: request access to it, or specify another User")
