"""RetentionHolds as the views of topics show them."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

from sluice.api.body import Body, status_of
from sluice.api.objects import clusters_of, key_of, ready_condition
from sluice.api.reasons import Reason
from sluice.plan.browse.object_views import JsonView
from sluice.plan.hold.held_topics import held_topic_names, pending_hold_topics
from sluice.plan.ownership import name_in_kafka


@dataclass(frozen=True, kw_only=True)
class HoldSummary(JsonView):
    """A hold that keeps topics, or is about to.

    Attributes:
        cluster: ``namespace/name`` of the MessagingCluster.
        until: None if the hold lasts until it is released.
        caveat: the reason not to rely on the hold; None if it is in effect and has lost no records.
    """

    namespace: str
    name: str
    cluster: str
    topics: tuple[str, ...]
    until: str | None
    caveat: str | None

    @property
    def label(self) -> str:
        """The hold's name, with its caveat."""
        name = f"{self.namespace}/{self.name}"
        return f"{name} ({self.caveat})" if self.caveat else name

    def describe(self) -> str:
        """The hold's name, with its caveat and its end."""
        return f"{self.label} until {self.until or 'it is released'}"

    def concerns(self, namespace: str, topics: Iterable[Body]) -> bool:
        """Whether the hold or its cluster is in a namespace, or it holds one of the namespace's ``topics``."""
        if namespace in (self.namespace, self.cluster.partition("/")[0]):
            return True
        return any(name_in_kafka(body) in self.topics and _name_cluster(body) == self.cluster for body in topics)


def summarise_hold(body: Body) -> HoldSummary | None:
    """The summary of a RetentionHold; None if it holds no topic, because it has ended or was rejected."""
    topics = sorted({*held_topic_names([body]), *pending_hold_topics(body)})
    if not topics:
        return None
    caveat = None
    if ready_condition(body).get("reason") == Reason.HOLD_BROKEN:
        caveat = "broken"
    elif ready_condition(body).get("reason") == Reason.MANAGED_BY_STRIMZI:
        caveat = "about to be undone by Strimzi"
    elif not status_of(body).get("heldSince"):
        caveat = "not in effect yet"
    key = key_of(body)
    return HoldSummary(
        namespace=key.namespace,
        name=key.name,
        cluster=_name_cluster(body),
        topics=tuple(topics),
        until=body["spec"].get("until"),
        caveat=caveat,
    )


def index_by_topic(holds: Iterable[HoldSummary]) -> dict[str, tuple[HoldSummary, ...]]:
    """The holds of each topic that has any. All of ``holds`` belong to one cluster."""
    by_topic: dict[str, list[HoldSummary]] = defaultdict(list)
    for hold in holds:
        for topic in hold.topics:
            by_topic[topic].append(hold)
    return {topic: tuple(own) for topic, own in by_topic.items()}


def _name_cluster(body: Body) -> str:
    cluster = next(clusters_of(body))
    return f"{cluster.namespace}/{cluster.name}"
