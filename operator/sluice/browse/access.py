"""Sessions with the credentials of a User whose Secret the person may read."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from sluice.api.base import API_VERSION
from sluice.api.objects import Body, Key, clusters_of, key_of, ready_condition
from sluice.browse.client_config import CONFIG_KEY, TOKEN_MECHANISMS, parse_connection
from sluice.browse.places import TopicPlace, locate_cluster, locate_topic, parse_key
from sluice.browse.route import open_route
from sluice.browse.session import BrowseError, KafkaSession, NoRouteError, NoUserError
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.manifests.client_config import is_secret_of_user
from sluice.manifests.metadata import decode_secret
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed, describe_missing_user, rank_users
from sluice.plan.text import join_some

__all__ = [
    "KafkaAction",
    "KafkaNeed",
    "NoRouteError",
    "NoUserError",
    "TopicPlace",
    "UserCredentials",
    "list_usable_users",
    "locate_cluster",
    "locate_topic",
    "open_session",
    "open_session_as",
    "read_credentials",
]


@dataclass(frozen=True)
class UserCredentials:
    """A User, with the name and the content of its Secret."""

    user: Key
    cluster: Key
    spec: Body
    secret_name: str
    data: dict[str, str] = field(repr=False)


async def read_credentials(kube: Kube, user: Key) -> UserCredentials:
    """Read a User and its Secret, with the person's own rights.

    Raises:
        NoUserError: the User has no Secret, or the person may not read it.
        BrowseError: the User doesn't exist.
    """
    body = await kube.get(API_VERSION, *user)
    if body is None:
        raise BrowseError(
            f"{user} doesn't exist: name another one (kubectl get users.sluice.dev -A lists them), as NAMESPACE/NAME"
            " if it is in another namespace"
        )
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
        credentials = await read_credentials(kube, parse_key("User", user, namespace))
        if credentials.cluster != cluster:
            raise BrowseError(f"{credentials.user} belongs to {credentials.cluster}: name a User of {cluster}")
    else:
        usable, obstacles = await _find_usable(
            kube, namespace, cluster, need, first_only=need.action != KafkaAction.WRITE
        )
        if not usable:
            raise NoUserError(describe_missing_user(namespace, str(cluster), need, obstacles))
        if len(usable) > 1:
            names = join_some([one.user.name for one in usable])
            raise BrowseError(f"several Users may {need} ({names}): choose the one that writes with --user")
        credentials = usable[0]
    async with open_session_as(kube, credentials) as session:
        yield session


@asynccontextmanager
async def open_session_as(kube: Kube, credentials: UserCredentials) -> AsyncIterator[KafkaSession]:
    """A session with these credentials.

    Raises:
        NoUserError: the credentials can't be used.
        NoRouteError: the brokers can't be reached.
    """
    user = credentials.user
    try:
        settings = parse_connection(credentials.data[CONFIG_KEY])
    except ValueError as error:
        raise NoUserError(f"the Secret of {user} can't be used: {error}") from error
    if settings.sasl_mechanism in TOKEN_MECHANISMS:
        # Whoever writes that Secret mustn't choose which file or identity of this machine is sent where.
        raise NoUserError(
            f"{user} logs in by token: save {CONFIG_KEY} of its Secret, add sasl.oauthbearer.token.endpoint.url, and"
            " name the file with --config instead of --user"
        )
    async with open_route(kube, credentials.cluster, settings) as routed:
        session = KafkaSession(routed, str(user), credentials.cluster, user)
        try:
            yield session
        finally:
            await session.close()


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
        elif body["spec"].get("authentication") in ("ServiceAccount", "OIDC"):
            obstacles.append(f"{name} logs in by token")
        else:
            try:
                usable.append(await _read_secret(kube, body))
            except NoUserError:
                obstacles.append(f"{name} has no Secret that you may read")
        if usable and first_only:
            break
    return usable, obstacles


async def _read_secret(kube: Kube, body: Body) -> UserCredentials:
    user, spec = key_of(body), body["spec"]
    if spec.get("authentication") == "External":
        raise NoUserError(f"{user} has credentials that Sluice doesn't know: name a file that has them with --config")
    name = (body.get("status") or {}).get("secretName", "")
    try:
        secret = await kube.get("v1", "Secret", user.namespace, name) if name else None
    except ForbiddenError as error:
        raise NoUserError(
            f"you may not read Secret {user.namespace}/{name}, which has the credentials of {user}: ask for the right"
            " to get it, or name another User"
        ) from error
    data = decode_secret(secret)
    if secret is None or not is_secret_of_user(secret, user.namespace, user.name) or CONFIG_KEY not in data:
        raise NoUserError(
            f"{user} has no Secret with {CONFIG_KEY} yet: kubectl describe user.sluice.dev {user.name}"
            f" -n {user.namespace} says why"
        )
    return UserCredentials(user, next(clusters_of(body)), spec, name, data)
