"""Sessions with the credentials of a User whose Secret the person may read."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager

from sluice.api.objects import Key
from sluice.browse.cluster_and_topic_lookup import TopicPlace, locate_cluster, locate_topic, parse_key
from sluice.browse.credentials import read_credentials
from sluice.browse.session import KafkaSession
from sluice.browse.user_directory import read_user_directory
from sluice.browse.user_pool import UserPool
from sluice.kube.client import Kube
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed, rank_users

__all__ = ["KafkaAction", "KafkaNeed", "TopicPlace", "locate_cluster", "locate_topic"]


async def list_usable_users(kube: Kube, namespace: str, cluster: Key, need: KafkaNeed) -> list[Key]:
    """The Ready Users of the namespace whose ACLs allow the need and whose Secret the person may read, best first."""
    directory = await read_user_directory(kube, namespace, cluster)
    usable = await directory.read_secrets([user.name for user in rank_users(directory.users, need)])
    return [credentials.user for credentials in usable]


@asynccontextmanager
async def open_session(
    kube: Kube, namespace: str, cluster: Key, need: KafkaNeed, user: str | None
) -> AsyncIterator[KafkaSession]:
    """A session as the User ``[NAMESPACE/]NAME``, or as the one that fits the need best.

    Unless a User is named, listings and timelines also use the namespace's other Users, through the session's pool.

    Raises:
        NoUserError: no User is usable.
        NoRouteError: the brokers can't be reached.
        BrowseError: the named User doesn't exist, or is of another cluster.
    """
    async with aclosing(UserPool(kube, namespace, cluster)) as pool:
        if user is None:
            yield await pool.open_best(need)
        else:
            yield await pool.open_named(await read_credentials(kube, parse_key("User", user, namespace), cluster), need)
