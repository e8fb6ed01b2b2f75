"""The two sources of a listing, Kubernetes and Kafka, and the notes on what each has left out."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, TypeVar

from sluice.api.base import API_VERSION
from sluice.api.objects import Body, Key, clusters_of, ready_condition
from sluice.browse.session import KafkaSession
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.object_views import SourcedView
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.ownership import name_in_kafka
from sluice.plan.text import name_items

if TYPE_CHECKING:
    from sluice.kube.client import Kube

View = TypeVar("View", bound=SourcedView)
OBJECTS_ALONE: Final = ", so this shows the objects alone"


class ListingSources:
    """Reads for one listing, and collects its notes."""

    def __init__(self, kube: Kube | None, session: KafkaSession | None, namespace: str, cluster: Key | None) -> None:
        self._kube, self._namespace, self._cluster = kube, namespace, cluster
        self.session = session
        """None once Kafka has failed to answer."""
        self.notes: list[str] = []
        self._complete = session is not None
        if session is None:
            self.notes.append(f"Kafka wasn't asked{OBJECTS_ALONE}")

    async def list_objects(self, kind: str, *, needed: bool = False) -> dict[str, Body]:
        """The cluster's objects of a kind, by their names in Kafka.

        ``needed``: without a session, nothing could be shown without them, so a refusal is raised.
        """
        if self._kube is None or self._cluster is None:
            return {}
        bodies: list[Any] = []
        for scope, lack in ((None, "other namespaces"), (self._namespace, f"namespace {self._namespace}")):
            try:
                bodies = await self._kube.list(API_VERSION, kind, scope)
                break
            except ForbiddenError as error:
                if error.code == 401 or (scope is not None and self.session is None and needed):
                    raise
                self.notes.append(f"you may not list the {kind}s of {lack}, so these objects are missing")
        return index_by_kafka_name(body for body in bodies if next(clusters_of(body), None) == self._cluster)

    @contextmanager
    def surviving_kafka(self) -> Iterator[None]:
        """Go on with the objects alone if Kafka fails within the block. Without objects, the error is raised."""
        try:
            yield
        except KafkaError as error:
            if self._kube is None:
                raise
            self.note_gap(f"Kafka didn't answer{OBJECTS_ALONE}: {self._explain(error)}")
            self.session = None

    @contextmanager
    def optional(self, what: str) -> Iterator[None]:
        """Go on without ``what`` if Kafka fails within the block. A missing right leaves the listing complete."""
        try:
            yield
        except KafkaError as error:
            self.notes.append(f"Kafka didn't tell {what}: {self._explain(error)}")
            self._complete &= _is_denied(error)

    def note_gap(self, note: str) -> None:
        """Record that the listing is incomplete."""
        self.notes.append(note)
        self._complete = False

    def note_errors(self, what: str, noun: str, errors: Mapping[Any, KafkaError]) -> None:
        """Record that Kafka didn't tell ``what`` of some topics, partitions or groups."""
        if errors:
            cause = self._explain(next(iter(errors.values())))
            self.note_gap(f"Kafka didn't tell {what} of {name_items(noun, sorted(map(str, errors)))}: {cause}")

    def _explain(self, error: KafkaError) -> str:
        if self.session is not None and _is_denied(error):
            return f"{self.session.identity} lacks the right ({error.code}). Use another User, or add that right"
        return error.message if self.session is None else self.session.describe_error(error)

    async def read_ends(
        self, admin: KafkaAdmin, topics: Mapping[str, TopicDescription]
    ) -> dict[TopicPartition, PartitionEnds]:
        """Start and end of each partition whose leader answers, in two requests to each broker."""
        places = [TopicPartition(name, part.id) for name, topic in topics.items() for part in topic.partitions]
        starts = await admin.each_earliest_offset(places, topics)
        ends = await admin.each_latest_offset(list(starts.found), topics)
        self.note_errors("the offsets", "partition", starts.errors | ends.errors)
        return {place: PartitionEnds(starts.found[place], end) for place, end in ends.found.items()}

    def sign(self, view: View) -> View:
        """The view with its cluster, its User and its notes."""
        who = None if self.session is None else self.session.identity
        own = [f"this is the view of {who}: Kafka leaves out what that user may not describe"] if who else []
        cluster = None if self._cluster is None else f"{self._cluster.namespace}/{self._cluster.name}"
        notes = tuple(dict.fromkeys([*own, *self.notes]))
        return replace(view, cluster=cluster, seen_by=who, complete=self._complete, notes=notes)


def index_by_kafka_name(bodies: Iterable[Body]) -> dict[str, Body]:
    """Objects by their names in Kafka. Of two with one name, the ready one counts."""
    ordered = sorted(bodies, key=lambda body: ready_condition(body).get("status") == "True")
    return {name_in_kafka(body): body for body in ordered}


def _is_denied(error: KafkaError) -> bool:
    """Whether Kafka has refused for lack of an ACL."""
    return (error.code or "").endswith("_AUTHORIZATION_FAILED")
