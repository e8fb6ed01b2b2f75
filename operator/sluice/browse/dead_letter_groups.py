"""The ConsumerGroups whose dead letters are in a topic, so that a search can suggest a Redrive."""

from sluice.api.base import API_VERSION
from sluice.api.objects import ConsumerGroup, InvalidSpecError, clusters_of, parse
from sluice.browse.cluster_and_topic_lookup import TopicPlace
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError


async def find_dead_letter_groups(kube: Kube, namespace: str, place: TopicPlace) -> list[ConsumerGroup]:
    """The groups with this dead-letter topic in ``namespace``, or else in the namespace of the Topic."""
    groups = await _list_groups(kube, namespace, place)
    topic_namespace = namespace if place.body is None else place.body["metadata"]["namespace"]
    if groups or topic_namespace == namespace:
        return groups
    return await _list_groups(kube, topic_namespace, place)


async def _list_groups(kube: Kube, namespace: str, place: TopicPlace) -> list[ConsumerGroup]:
    try:
        return [
            parse(body, to_act=False)
            for body in await kube.list(API_VERSION, "ConsumerGroup", namespace)
            if (body["spec"].get("deadLetters") or {}).get("topic") == place.name and place.cluster in clusters_of(body)
        ]
    except KubeError, InvalidSpecError:  # a search needs no access to groups, and its result is the same without them
        return []
