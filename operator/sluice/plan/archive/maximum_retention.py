"""A retention class's ``atMost`` also limits what an archive keeps."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import timedelta
from typing import Any, Final, NamedTuple

from sluice.api.body import Body, spec_of, status_of
from sluice.api.duration import in_short, milliseconds
from sluice.api.objects import Cluster, Key, key_of
from sluice.plan.archive.expiry import EXPIRY_SLACK
from sluice.plan.ownership import allows_namespace, find_owners, name_in_kafka

SLACK_MS: Final = EXPIRY_SLACK // timedelta(milliseconds=1)
_DAY_MS: Final = 86_400_000
_SEGMENT_MS: Final = 8 * _DAY_MS
"""More than a class lets records wait for the end of their segment, and for its removal."""


class MaximumRetention(NamedTuple):
    """A class's ``atMost``, and the longest time for which the writer can find a record in Kafka."""

    class_: str
    at_most: str
    in_kafka_ms: int

    @property
    def room_ms(self) -> int:
        """The longest ``keep`` that an archive may have."""
        return milliseconds(self.at_most) - self.in_kafka_ms - SLACK_MS

    def explain_refusal(self, keep: str) -> str | None:
        """A clause with the reason that an archive with this ``keep`` can't have the topic, or None."""
        if milliseconds(keep) <= self.room_ms:
            return None
        room = self.room_ms - self.room_ms % _DAY_MS
        other = f", or archive it with keep: {room // _DAY_MS}d or less" if room > 0 else ""
        needed = -(-(self.in_kafka_ms + milliseconds(keep) + SLACK_MS) // _DAY_MS)
        return (
            f"retention class {self.class_} has atMost: {self.at_most}, but a record can remain in Kafka for"
            f" {in_short(self.in_kafka_ms)}, and then in the archive for {keep} plus {in_short(SLACK_MS)} until it is"
            f" deleted. Set atMost: {needed}d or more{other}"
        )


def find_maximum_retentions(cluster: Cluster, bodies: Iterable[Body]) -> dict[str, MaximumRetention]:
    """Return the strictest maximum retention of each topic that has one, by topic name.

    ``bodies`` are the cluster's Topic and DeletedTopic objects. Only the Topic object that owns a Kafka topic counts.
    Both the spec and the applied values count, which a DeletedTopic stores in its ``former`` field.
    """
    allowed = [body for body in bodies if allows_namespace(cluster, body["metadata"]["namespace"])]
    owners = set(find_owners((body for body in allowed if body["kind"] == "Topic"), cluster).values())
    by_topic: dict[str, list[MaximumRetention]] = {}
    for body in allowed:
        if key_of(body) in owners:
            parts = [body["spec"], status_of(body)]
            by_topic.setdefault(name_in_kafka(body), []).extend(_list_maximum_retentions(cluster, parts))
        elif body["kind"] == "DeletedTopic" and body["metadata"]["namespace"] == cluster.namespace:
            deleted = body["spec"].get("former") or {}
            parts = [spec_of(deleted), deleted]
            by_topic.setdefault(body["spec"]["topicName"], []).extend(_list_maximum_retentions(cluster, parts))
    return {name: min(maximums, key=lambda maximum: maximum.room_ms) for name, maximums in by_topic.items() if maximums}


def _list_maximum_retentions(cluster: Cluster, parts: Iterable[Mapping[str, Any]]) -> Iterator[MaximumRetention]:
    """Yield the maximum retention of each of the ``parts`` (specs and statuses of topics) that has one.

    A spec only refers to a retention class of the cluster, while a status contains the values that were applied.
    """
    classes = (
        {retention_class.name: retention_class.manifest() for retention_class in cluster.spec.retention.classes}
        if cluster.spec.retention
        else {}
    )
    for retention in filter(None, (part.get("retention") for part in parts)):
        values = retention if "keep" in retention else classes.get(retention.get("class"), {})
        if at_most := values.get("atMost"):
            # A record remains in Kafka for `keep`, plus the wait for consumers, plus the wait for its segment's
            # deletion.
            extra = (retention.get("untilConsumedBy") or {}).get("atMost") or "0s"
            longest = milliseconds(values["keep"]) + milliseconds(extra) + _SEGMENT_MS
            yield MaximumRetention(retention["class"], at_most, longest)


def describe_broken_maximum_retention(archive: Key, name: str) -> str:
    """The message for a topic whose archived records stay beyond its ``atMost``."""
    return (
        f"{archive} contains records of topic {name} that are kept for longer than the atMost of the topic's "
        "retention class. Either they were archived before that limit applied, or their expiry is blocked. They are "
        "deleted when the Archive's keep period ends. To delete them earlier, lower the Archive's spec.keep"
    )
