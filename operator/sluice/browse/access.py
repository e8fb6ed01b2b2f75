"""Sessions with the credentials of a User whose Secret the person may read."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, replace
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.objects import Body, Key, clusters_of, key_of, ready_condition
from sluice.browse.client_config import CONFIG_KEY, TOKEN_MECHANISMS, parse_connection
from sluice.browse.places import TopicPlace, describe_similar_topics, locate_cluster, locate_topic, parse_key
from sluice.browse.route import open_route
from sluice.browse.session import BrowseError, KafkaSession, NoUserError
from sluice.kafka.errors import KafkaError
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.manifests.client_config import is_secret_of_user
from sluice.manifests.metadata import decode_secret
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed, describe_missing_user, rank_users
from sluice.plan.text import join_some

__all__ = ["KafkaAction", "KafkaNeed", "TopicPlace", "locate_cluster", "locate_topic"]

RENEWAL_SECONDS: Final = 15.0
"""A session reads the Secret again at this interval: a login that stays in use after a rotation would never end."""


@dataclass(frozen=True)
class UserCredentials:
    """A User, with the name of its Secret and the settings in it."""

    user: Key
    cluster: Key
    secret_name: str
    settings: ConnectionSettings


async def read_credentials(kube: Kube, user: Key, cluster: Key | None = None) -> UserCredentials:
    """Read a User and its Secret, with the person's own rights.

    Raises:
        NoUserError: the person may not read one of the two, or the Secret has no usable credentials.
        BrowseError: the User doesn't exist, or isn't of ``cluster``.
    """
    body = await _get_permitted(kube, API_VERSION, user)
    if body is None:
        raise BrowseError(
            f"{user} doesn't exist: name another one (kubectl get users.sluice.dev -A lists them), as NAMESPACE/NAME"
            " if it is in another namespace"
        )
    if cluster not in (None, own := next(clusters_of(body))):
        raise BrowseError(f"{user} belongs to {own}: name a User of {cluster}")
    return await _read_secret(kube, body)


async def list_usable_users(kube: Kube, namespace: str, cluster: Key, need: KafkaNeed) -> list[Key]:
    """The Ready Users of the namespace whose ACLs allow the need and whose Secret the person may read, best first."""
    usable, _ = await _find_usable(kube, namespace, cluster, need, first_only=False)
    return [credentials.user for credentials in usable]


@asynccontextmanager
async def open_session(
    kube: Kube, namespace: str, cluster: Key, need: KafkaNeed, user: str | None
) -> AsyncIterator[KafkaSession]:
    """A session as the User ``[NAMESPACE/]NAME``, or as the one that fits the need best.

    Raises:
        NoUserError: no User is usable.
        NoRouteError: the brokers can't be reached.
        BrowseError: the named User is of another cluster, or several Users may write.
    """
    if user is not None:
        credentials = await read_credentials(kube, parse_key("User", user, namespace), cluster)
    else:
        usable, obstacles = await _find_usable(
            kube, namespace, cluster, need, first_only=need.action != KafkaAction.WRITE
        )
        if not usable:
            why = describe_missing_user(namespace, str(cluster), need, obstacles)
            typo = need.topic and await describe_similar_topics(kube, namespace, cluster, need.topic)
            raise NoUserError(f"{typo} Otherwise, {why}" if typo else why)
        if len(usable) > 1:
            names = join_some([one.user.name for one in usable])
            raise BrowseError(f"several Users may {need} ({names}): choose the one that writes with --user")
        credentials = usable[0]
    async with open_session_as(kube, credentials) as session:
        yield session


@asynccontextmanager
async def open_session_as(kube: Kube, credentials: UserCredentials) -> AsyncIterator[KafkaSession]:
    """A session with these credentials, and with those that replace them in the Secret.

    Raises:
        NoUserError: the credentials can't be used.
        NoRouteError: the brokers can't be reached.
    """
    async with AsyncExitStack() as stack:
        try:
            settings = await stack.enter_async_context(open_route(kube, credentials.cluster, credentials.settings))
        except KafkaError as error:
            raise NoUserError(f"{credentials.user} can't connect: {error}") from error
        session = KafkaSession(settings, str(credentials.user), credentials.cluster, credentials.user)
        stack.push_async_callback(session.close)
        stack.callback(asyncio.create_task(_follow_secret(kube, session, credentials)).cancel)
        yield session


async def _follow_secret(kube: Kube, session: KafkaSession, credentials: UserCredentials) -> None:
    """Give the session the Secret's newest credentials, and withdraw them while the person may not read it."""
    route = session.settings.route
    while True:
        await asyncio.sleep(RENEWAL_SECONDS)
        try:
            former, credentials = credentials, await read_credentials(kube, credentials.user, credentials.cluster)
        except BrowseError as error:
            session.withdraw(str(error))
        except KubeError:
            continue  # the API server is away, which says nothing about the credentials
        else:
            session.settings = replace(credentials.settings, route=route)
            if credentials != former:
                await session.close()  # the admin client connects again, with the new login


async def _find_usable(
    kube: Kube, namespace: str, cluster: Key, need: KafkaNeed, *, first_only: bool
) -> tuple[list[UserCredentials], list[str]]:
    """The usable Users, best first, and the reasons that others with the right ACLs aren't."""
    try:
        users = await kube.list(API_VERSION, "User", namespace)
    except ForbiddenError as error:
        if error.code == 401:
            raise
        return [], ["you may not list the Users there"]
    usable, obstacles = [], []
    for body in rank_users((user for user in users if cluster in clusters_of(user)), need):
        name = body["metadata"]["name"]
        if ready_condition(body).get("status") != "True" or "deletionTimestamp" in body["metadata"]:
            obstacles.append(f"{name} isn't Ready")
        elif (kind := body["spec"].get("authentication")) in ("ServiceAccount", "OIDC", "External"):
            obstacles.append(f"{name} has authentication {kind}, and needs --config")
        else:
            try:
                usable.append(await _read_secret(kube, body))
            except NoUserError:
                obstacles.append(f"{name} has no Secret that you may read")
        if usable and first_only:
            break
    return usable, obstacles


async def _read_secret(kube: Kube, body: Body) -> UserCredentials:
    user = key_of(body)
    if body["spec"].get("authentication") == "External":
        raise NoUserError(f"{user} has credentials that Sluice doesn't know: name a file that has them with --config")
    name = (body.get("status") or {}).get("secretName", "")
    secret = await _get_permitted(kube, "v1", Key("Secret", user.namespace, name)) if name else None
    data = decode_secret(secret)
    if secret is None or not is_secret_of_user(secret, user.namespace, user.name) or CONFIG_KEY not in data:
        raise NoUserError(
            f"{user} has no Secret with {CONFIG_KEY} yet: kubectl describe user.sluice.dev {user.name}"
            f" -n {user.namespace} says why"
        )
    try:
        settings = parse_connection(data[CONFIG_KEY])
    except (ValueError, KafkaError) as error:
        raise NoUserError(f"the Secret of {user} can't be used: {error}") from error
    if settings.sasl_mechanism in TOKEN_MECHANISMS:
        # Whoever writes that Secret mustn't choose which file or identity of this machine is sent where.
        raise NoUserError(
            f"{user} logs in by token: name a User with a certificate or password. For commands with --config, you can"
            f" also save {CONFIG_KEY} of its Secret, and add sasl.oauthbearer.token.endpoint.url"
        )
    return UserCredentials(user, next(clusters_of(body)), name, settings)


async def _get_permitted(kube: Kube, version: str, key: Key) -> Body | None:
    try:
        return await kube.get(version, *key)
    except ForbiddenError as error:
        if error.code == 401:
            raise
        raise NoUserError(f"you may not read {key}: ask for the right to get it, or name another User") from error
