"""Finds the cluster and the topic for a name that the user has typed, or for a namespace if there is no name."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from difflib import get_close_matches
from functools import cached_property
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.body import Body, status_of
from sluice.api.objects import InvalidSpecError, Key, Topic, clusters_of, key_of, parse
from sluice.api.reasons import Reason
from sluice.browse.session import BrowseError, KafkaSession
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.text import join_some

_CLUSTER: Final = "MessagingCluster"


@dataclass(frozen=True)
class TopicPlace:
    """A topic: its cluster, its name in Kafka, and its Topic if it has one that the person may read."""

    cluster: Key
    name: str
    body: Body | None

    @cached_property
    def resource(self) -> Topic | None:
        """The parsed Topic. Its models take long to load, and most commands need none. Raises `BrowseError`."""
        if self.body is None:
            return None
        try:
            return parse(self.body, to_act=False)
        except InvalidSpecError as error:
            cause = f"{key_of(self.body)} can't be read by this version: {error}"
            raise BrowseError(f"{cause}. Upgrade the command") from error


def parse_key(kind: str, text: str, namespace: str) -> Key:
    """The object that ``[NAMESPACE/]NAME`` names.

    Raises:
        BrowseError: the text has another form.
    """
    home, _, name = text.rpartition("/")
    if not name or "/" in home or {home, name} & {".", ".."}:
        raise BrowseError(f"{text!r} isn't the name of a {kind}: write NAME or NAMESPACE/NAME")
    return Key(kind, home or namespace, name)


async def locate_cluster(kube: Kube, namespace: str, cluster: str | None, *, parameter: str = "--cluster") -> Key:
    """The cluster that ``[NAMESPACE/]NAME`` names, or the only one that the namespace has or uses.

    ``parameter`` is the way in which the command accepts a cluster, for messages.

    Raises:
        BrowseError: there is none, or there are several.
    """
    named = None if cluster is None else parse_key(_CLUSTER, cluster, namespace)
    is_forbidden = False
    if named is not None:
        try:
            if await kube.get(API_VERSION, *named) is not None:
                return named
        except ForbiddenError:  # tenants use a cluster without the permission to read it
            is_forbidden = True
    of_namespace = await _list_clusters(kube, namespace)
    fitting = list(of_namespace)
    if named is not None:
        # A name alone also stands for a cluster of another namespace, if this namespace uses it. The `named` cluster
        # is known not to exist, unless it couldn't be read.
        fitting = [key for key in of_namespace if key.name == cluster and (is_forbidden or key != named)]
    if len(fitting) == 1:
        return fitting[0]
    if len(fitting) > 1:
        raise BrowseError(
            f"namespace {namespace} uses {_name_clusters(fitting)}: choose one with {parameter} NAMESPACE/NAME"
        )
    if named is not None and is_forbidden:
        return named

    suggestions = [key_of(body) for body in await _list_permitted(kube, _CLUSTER, None)] or of_namespace
    cause = await _explain_no_cluster(kube, namespace, named)
    choice = f" ({_name_clusters(suggestions)})" if suggestions else ""
    raise BrowseError(
        f"{cause}: specify another namespace with -n, or a cluster with {parameter} NAMESPACE/NAME{choice}"
    )


async def read_cluster_of(kube: Kube, namespace: str, kind: str, name: str | None) -> str | None:
    """The cluster of the object ``[NAMESPACE/]NAME``, as ``NAMESPACE/NAME``; None if no such object can be read."""
    if name is None:
        return None
    try:
        body = await kube.get(API_VERSION, *parse_key(kind, name, namespace))
    except ForbiddenError:
        return None
    return None if body is None else next((f"{key.namespace}/{key.name}" for key in clusters_of(body)), None)


async def locate_cluster_for_user(kube: Kube, namespace: str, cluster: str | None, user: str | None) -> Key:
    """As `locate_cluster`, but the cluster of ``--user`` comes before the namespace's only one."""
    return await locate_cluster(kube, namespace, cluster or await read_cluster_of(kube, namespace, "User", user))


async def _explain_no_cluster(kube: Kube, namespace: str, named: Key | None) -> str:
    if named is not None:
        return f"{named} doesn't exist"
    with suppress(ForbiddenError):
        if await kube.get("v1", "Namespace", None, namespace) is None:
            return f"namespace {namespace} doesn't exist"
    return f"no {_CLUSTER} was found that is in namespace {namespace} or is used by its objects"


async def locate_topic(
    kube: Kube, namespace: str, name: str, cluster: str | None, *, is_kafka_name: bool = False, user: str | None = None
) -> TopicPlace:
    """Resolve a name to a cluster, a topic in Kafka and, if there is one, its Topic object.

    ``name`` is first tried as the name of a Topic object in the namespace, and then as a name in Kafka. If several
    objects refer to the topic, its owner is preferred, even from another namespace. The topic doesn't have to exist.
    With ``is_kafka_name``, an object with this name is ignored if its topic has another name. The cluster of the
    ``user`` decides if the Topic objects don't.

    Raises `BrowseError` if the name is invalid or the cluster is ambiguous.
    """
    cluster_key = None if cluster is None else await locate_cluster(kube, namespace, cluster)
    if not name.strip(".") or "/" in name:
        raise BrowseError(f"{name!r} isn't the name of a topic: kubectl sluice topic list shows the names")
    in_namespace = await _find_in_namespace(kube, namespace, name, cluster_key, is_kafka_name=is_kafka_name)
    clusters = sorted({key for body in in_namespace for key in clusters_of(body)})
    if len(clusters) > 1 and (of_user := await read_cluster_of(kube, namespace, "User", user)):
        return await locate_topic(kube, namespace, name, of_user, is_kafka_name=is_kafka_name)
    if len(clusters) > 1:
        raise BrowseError(f"topic {name} is in {_name_clusters(clusters)}: choose one with --cluster")
    if clusters:
        cluster_key = clusters[0]
    elif cluster_key is None:
        cluster_key = await locate_cluster_for_user(kube, namespace, None, user)
    return await _choose_topic_object(kube, cluster_key, name, in_namespace)


async def _choose_topic_object(kube: Kube, cluster_key: Key, name: str, in_namespace: list[Body]) -> TopicPlace:
    """Return the topic with the object that owns it in any namespace, or else with the first one ``in_namespace``."""
    # A Topic that Sluice has refused must not decide on the schema of another namespace's topic.
    owners = [body for body in in_namespace if _owns_topic(body)]
    if not owners:
        kafka_name = _name_in_kafka(in_namespace[0]) if in_namespace else name
        everywhere = await _find_by_kafka_name(kube, None, kafka_name, cluster_key)
        owners = [body for body in everywhere if _owns_topic(body)]
    candidates = owners or in_namespace
    if not candidates:
        return TopicPlace(cluster_key, name, None)
    return TopicPlace(cluster_key, _name_in_kafka(candidates[0]), candidates[0])


async def _find_in_namespace(
    kube: Kube, namespace: str, name: str, cluster: Key | None, *, is_kafka_name: bool
) -> list[Body]:
    """The namespace's Topic with this name, or else its Topics whose topic has this name in Kafka."""
    try:
        body = await kube.get(API_VERSION, "Topic", namespace, name)
    except ForbiddenError:
        body = None
    if body is not None and _is_on_cluster(body, cluster) and (not is_kafka_name or _name_in_kafka(body) == name):
        return [body]
    return await _find_by_kafka_name(kube, namespace, name, cluster)


async def _find_by_kafka_name(kube: Kube, namespace: str | None, name: str, cluster: Key | None) -> list[Body]:
    bodies = await _list_permitted(kube, "Topic", namespace)
    return [body for body in bodies if _name_in_kafka(body) == name and _is_on_cluster(body, cluster)]


def _is_on_cluster(body: Body, cluster: Key | None) -> bool:
    return cluster is None or cluster in clusters_of(body)


async def describe_similar_topics(kube: Kube, namespace: str, cluster: Key, name: str) -> str | None:
    """A sentence that names the namespace's topics with a name like this one; None if one has it, or none is alike."""
    bodies = await _list_permitted(kube, "Topic", namespace)
    names = sorted({_name_in_kafka(body) for body in bodies if cluster in clusters_of(body)})
    alike = dict.fromkeys([*get_close_matches(name, names, cutoff=0.7), *(known for known in names if name in known)])
    if name in names or not alike:
        return None
    return f"namespace {namespace} has no Topic {name}: did you mean {' or '.join(list(alike)[:3])}?"


async def require_same_kafka(kube: Kube, session: KafkaSession, cluster: Key) -> None:
    """Raise `BrowseError` if the file from ``--config`` connects to another Kafka cluster than ``cluster``.

    The command would otherwise use the objects of the wrong cluster. The check is skipped if the person may not read
    the MessagingCluster.
    """
    with suppress(ForbiddenError):
        wanted = status_of(await kube.get(API_VERSION, *cluster) or {}).get("clusterId")
        if wanted and wanted != (found := (await session.admin.describe_cluster()).cluster_id):
            raise BrowseError(
                f"{session.identity} connects to Kafka cluster {found}, but {cluster} refers to Kafka cluster "
                f"{wanted}: correct --config or --cluster"
            )


def find_missing_clusters(clusters: Iterable[Body], objects: Iterable[Body]) -> set[Key]:
    """The clusters that ``objects`` name in vain, such as by a mistyped ``clusterRef``.

    The objects' status decides, since tenants may not read the clusters that they use.
    """
    missing = set[Key]()
    found = set(map(key_of, clusters))
    for body in objects:
        reasons = {condition.get("reason") for condition in status_of(body).get("conditions") or ()}
        (missing if Reason.CLUSTER_NOT_FOUND in reasons else found).update(clusters_of(body))
    return missing - found


async def _list_clusters(kube: Kube, namespace: str) -> list[Key]:
    kinds = (_CLUSTER, "User", "Topic", "ConsumerGroup")
    own, *using = await asyncio.gather(*(_list_permitted(kube, kind, namespace) for kind in kinds))
    objects = [body for bodies in using for body in bodies]
    named = {*map(key_of, own), *(key for body in objects for key in clusters_of(body))}
    return sorted(named - find_missing_clusters(own, objects) or named)


async def _list_permitted(kube: Kube, kind: str, namespace: str | None) -> list[Body]:
    try:
        return list(await kube.list(API_VERSION, kind, namespace))
    except ForbiddenError as error:
        if error.code == 401:
            raise
        return []


def _owns_topic(topic: Body) -> bool:
    """Of several Topics with one name in Kafka, only the owner has the topic's id."""
    return "topicId" in status_of(topic)


def _name_in_kafka(topic: Body) -> str:
    return str(topic["spec"].get("topicName") or topic["metadata"]["name"])


def _name_clusters(keys: list[Key]) -> str:
    return join_some([f"{key.namespace}/{key.name}" for key in keys])
