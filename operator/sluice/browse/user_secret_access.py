"""Sessions with the credentials in a Secret that the person may read."""

from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager
from typing import NamedTuple

from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.browse.cluster_and_topic_lookup import TopicPlace, locate_cluster, locate_topic, parse_key
from sluice.browse.credentials import SessionCredentials, UserCredentials, open_session_as, read_credentials, read_user
from sluice.browse.external_credentials import read_external, read_external_credentials
from sluice.browse.session import BrowseError, KafkaSession, NoUserError
from sluice.browse.user_directory import read_user_directory
from sluice.browse.user_pool import UserPool
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed, rank_users
from sluice.plan.text import join_some

__all__ = ["KafkaAction", "KafkaNeed", "TopicPlace", "locate_cluster", "locate_topic"]


class NamedUser(NamedTuple):
    """The value of ``--user`` as ``NAMESPACE/NAME``, in a command that shows several clusters.

    It applies to only one of the clusters, so that a password isn't sent to the others.
    """

    cluster: Key
    name: str


async def find_named_user(kube: Kube, namespace: str, user: str, cluster: str | None) -> NamedUser:
    """Check the credentials ``[NAMESPACE/]NAME``, and find their cluster. Raises `BrowseError`."""
    key = parse_key("User", user, namespace)
    named_cluster = None if cluster is None else await locate_cluster(kube, namespace, cluster)
    credentials = await read_named_credentials(kube, key, named_cluster)
    return NamedUser(credentials.cluster, f"{key.namespace}/{key.name}")


async def read_named_credentials(
    kube: Kube, user: Key, cluster: Key | None, *, has_cluster_flag: bool = True
) -> SessionCredentials:
    """The credentials of a User or, on an external cluster without that User, those in the Secret of that name.

    Without a ``cluster``, a Secret is for the only external cluster in its namespace.

    Raises:
        NoUserError: the person may not read the credentials, or they can't be used.
        BrowseError: the User doesn't exist or is of another cluster, or the Secret's cluster is ambiguous.
    """
    try:
        await read_user(kube, user)
    except BrowseError as error:  # also if it is forbidden: a person who uses a Secret needs no permission for Users
        no_user = error
    else:
        return await read_credentials(kube, user, cluster)
    try:
        if cluster is None:
            cluster = await _find_only_external_cluster(kube, user.namespace, has_cluster_flag=has_cluster_flag)
        is_external = cluster is not None and await read_external(kube, cluster) is not None
    except NoUserError as error:
        raise NoUserError(f"{no_user}. If you mean a Secret for an external cluster, {error}") from error
    if cluster is None or not is_external:
        raise no_user
    return await read_external_credentials(kube, cluster, Key("Secret", user.namespace, user.name))


async def _find_only_external_cluster(kube: Kube, namespace: str, *, has_cluster_flag: bool) -> Key | None:
    try:
        bodies = await kube.list(API_VERSION, "MessagingCluster", namespace)
    except ForbiddenError as error:
        other_way = ", or specify the cluster with --cluster" if has_cluster_flag else ""
        raise NoUserError(
            f"ask for permission to list the MessagingClusters in namespace {namespace}{other_way}"
        ) from error
    names = [body["metadata"]["name"] for body in bodies if "external" in body["spec"]]
    if len(names) > 1:
        choice = "choose one with --cluster" if has_cluster_flag else "use --config FILE instead"
        clusters = join_some([f"{namespace}/{name}" for name in names])
        raise BrowseError(
            f"namespace {namespace} contains several external clusters that the credentials could be for "
            f"({clusters}): {choice}"
        )
    return Key("MessagingCluster", namespace, names[0]) if names else None


async def list_usable_users(kube: Kube, namespace: str, cluster: Key, need: KafkaNeed) -> list[Key]:
    """The Ready Users of the namespace whose ACLs allow the need and whose Secret the person may read, best first."""
    directory = await read_user_directory(kube, namespace, cluster)
    usable = await directory.read_secrets([user.name for user in rank_users(directory.users, need)])
    return [credentials.user for credentials in usable]


@asynccontextmanager
async def open_session(
    kube: Kube, namespace: str, cluster: Key, need: KafkaNeed, user: str | None
) -> AsyncIterator[KafkaSession]:
    """A session as the User or Secret ``[NAMESPACE/]NAME``, or as the User that fits the need best.

    Unless a User is named, listings and timelines also use the namespace's other Users, through the session's pool.

    Raises:
        NoUserError: no User is usable.
        NoRouteError: the brokers can't be reached.
        BrowseError: the named User doesn't exist, or is of another cluster.
    """
    async with aclosing(UserPool(kube, namespace, cluster)) as pool:
        if user is None:
            yield await pool.open_best(need)
            return
        credentials = await read_named_credentials(kube, parse_key("User", user, namespace), cluster)
        if isinstance(credentials, UserCredentials):
            yield await pool.open_named(credentials, need)
        else:
            async with open_session_as(kube, credentials) as session:
                yield session
