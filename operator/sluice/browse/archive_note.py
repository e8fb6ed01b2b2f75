"""The note that an Archive may have the records which a search or a tail no longer finds in Kafka."""

from sluice.api.base import API_VERSION
from sluice.api.body import labels_of
from sluice.api.objects import InvalidSpecError, clusters_of, parse
from sluice.browse.cluster_and_topic_lookup import TopicPlace
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.plan.archive.topic_selection import may_have_records


async def describe_archive(kube: Kube | None, place: TopicPlace | None, since_ms: int | None) -> list[str]:
    """A note that names an Archive of the topic, or none. Only the operator can open a bucket, so the spec decides."""
    if kube is None or place is None:
        return []
    try:
        bodies = await kube.list(API_VERSION, "Archive", place.cluster.namespace)
        archives = [parse(body, to_act=False) for body in bodies if place.cluster in clusters_of(body)]
    except KubeError, InvalidSpecError:  # few people may list Archives, and the other note says what is missing
        return []
    labels = {} if place.body is None else labels_of(place.body)
    for archive in archives:
        if may_have_records(archive, place.name, labels, since_ms):
            return [
                f"{archive.key} may still contain records that Kafka has deleted. You can see them with archive read, "
                f"or copy them with replay create --archive {archive.name}"
            ]
    return []
