"""The two sources of a listing, Kubernetes and Kafka, and the notes on what each has left out."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sluice.api.base import API_VERSION
from sluice.api.body import Body
from sluice.api.objects import Key, clusters_of, ready_condition
from sluice.browse.multi_user_reader import CombinedReader
from sluice.browse.session import KafkaSession, is_denied
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, ResultsByKey
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.missing_permission_notes import as_sentence
from sluice.plan.browse.object_views import SourcedView
from sluice.plan.browse.user_acls import KafkaPermission
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.ownership import name_in_kafka
from sluice.plan.text import name_items

if TYPE_CHECKING:
    from sluice.browse.holds import VisibleHolds
    from sluice.kube.client import Kube

OBJECTS_ALONE: Final = ", so only the information in Kubernetes is shown"


class ListingSources:
    """Reads for one listing, and collects its notes."""

    def __init__(self, kube: Kube | None, session: KafkaSession | None, namespace: str, cluster: Key | None) -> None:
        self._kube = kube
        self._namespace = namespace
        self._cluster = cluster
        self._session = session
        self.kafka = None if session is None else CombinedReader(session)
        """None once Kafka has failed to answer."""
        self.notes: list[str] = []
        self._complete = session is not None
        # For each topic, the session of a User that could describe it.
        self._describers: dict[str, KafkaSession] = {}
        self._unlisted: dict[str, str] = {}
        """For each kind that the person may not list everywhere, the namespaces that are missing."""
        # Those kinds in `_unlisted` of which the view may be missing an object.
        self._missed: list[str] = []
        if session is None:
            self.notes.append(f"Kafka wasn't queried{OBJECTS_ALONE}")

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
                if error.code == 401 or (scope is not None and self.kafka is None and needed):
                    raise
                self._unlisted[kind] = lack
        return index_by_kafka_name(body for body in bodies if next(clusters_of(body), None) == self._cluster)

    async def list_holds(self) -> VisibleHolds:
        """The RetentionHolds of the cluster's topics. With credentials from a file and no cluster, none are known."""
        from sluice.browse.holds import VisibleHolds, read_holds  # late: it loads the models of holds and topics

        if self._kube is None or self._cluster is None:
            return VisibleHolds((), is_complete=False)
        return await read_holds(self._kube, self._namespace, [self._cluster])

    def note_missing_objects(self, kind: str) -> None:
        """Record that something in the view has no object of this kind, which may be one that the person can't list."""
        if kind in self._unlisted and kind not in self._missed:
            self._missed.append(kind)

    @contextmanager
    def surviving_kafka(self) -> Iterator[None]:
        """Go on with the objects alone if Kafka fails within the block. Without objects, the error is raised."""
        try:
            yield
        except KafkaError as error:
            if self._kube is None:
                raise
            self.note_gap(f"Kafka didn't answer{OBJECTS_ALONE}: {self._explain(error)}")
            self.kafka = None

    @contextmanager
    def optional(self, permission: KafkaPermission, effect: str) -> Iterator[None]:
        """Go on with this ``effect`` if Kafka fails in the block. A missing permission leaves the listing complete."""
        try:
            yield
        except KafkaError as error:
            if self.kafka is not None and is_denied(error):
                self.kafka.note_denial(permission, effect)
            else:
                self.note_gap(f"{effect}: {self._explain(error)}")

    def note_gap(self, note: str) -> None:
        """Record that the listing is incomplete."""
        self.notes.append(note)
        self._complete = False

    def note_denial(self, permission: KafkaPermission, effect: str) -> None:
        """Record that the listing is incomplete because a permission is missing."""
        if self.kafka is not None:
            self.kafka.note_denial(permission, effect)
        self._complete = False

    def note_errors(
        self, what: str, resource: str, errors: Mapping[str, KafkaError], topics: tuple[str, ...] | None = None
    ) -> None:
        """Record that ``what`` is unknown for some topics or groups. ``topics`` are as in `KafkaPermission`."""
        if denied := sorted(name for name, error in errors.items() if is_denied(error)):
            whose = "its" if len(denied) == 1 else "their"
            self.note_denial(
                KafkaPermission("Describe", resource, tuple(denied), topics), f"{whose} {what} are unknown"
            )
        self.note_failures(what, resource.lower(), {name: errors[name] for name in errors.keys() - denied})

    def note_failures(self, what: str, noun: str, errors: Mapping[Any, KafkaError]) -> None:
        """As `note_errors`, with Kafka's first error as the cause."""
        if errors:
            cause = self._explain(errors[min(errors)])
            self.note_gap(f"the {what} of {name_items(noun, sorted(map(str, errors)))} are unknown: {cause}")

    def _explain(self, error: KafkaError) -> str:
        return error.message if self._session is None else self._session.describe_error(error)

    async def explain_absence(self) -> str:
        """The reason that Kafka has said nothing about the one topic or group that it was asked for."""
        if self.kafka is not None and (denial := await self.kafka.explain_first_denial()):
            return denial
        failures = [] if self.kafka is None else self.kafka.failures
        return (failures + self.notes)[-1].replace(OBJECTS_ALONE, "")

    async def describe_topics(
        self,
        kafka: CombinedReader,
        permission: KafkaPermission,
        names: Collection[str] | None,
        preferred: Collection[KafkaSession] = (),
    ) -> ResultsByKey[str, TopicDescription]:
        """The named topics, or for None all that the Users see. Topics that don't exist are left out.

        ``answered`` collects the topics for which any User got an answer, and only the others are reported as errors.
        The session that described each topic is remembered for `read_ends`.
        """
        topics: ResultsByKey[str, TopicDescription] = ResultsByKey()
        answered: set[str] = set()

        async def describe(admin: KafkaAdmin, part: list[str] | None) -> ResultsByKey[str, TopicDescription]:
            described = await admin.each_topic(part)
            answered.update({*(part or ()), *described.found} - described.errors.keys())
            return described

        for session, described in reversed((await kafka.ask(permission, names, describe, preferred)).items()):
            topics.add(described)
            self._describers |= dict.fromkeys(described.found, session)
        unanswered = KafkaError("Kafka didn't respond to the request of the chosen User")
        errors = {name: topics.errors.get(name, unanswered) for name in {*(names or ()), *topics.errors} - answered}
        self.note_errors("partitions and offsets", "Topic", errors)
        return ResultsByKey(topics.found, errors)

    async def read_ends(
        self, kafka: CombinedReader, topics: Mapping[str, TopicDescription]
    ) -> dict[TopicPartition, PartitionEnds]:
        """Start and end of each partition whose leader answers, asked as the User that has described its topic."""
        shares: dict[KafkaSession, list[TopicPartition]] = {}
        for name, topic in topics.items():
            shares.setdefault(self._describers[name], []).extend(TopicPartition(name, p.id) for p in topic.partitions)
        found: dict[TopicPartition, PartitionEnds] = {}
        errors: dict[TopicPartition, KafkaError] = {}

        async def read(admin: KafkaAdmin, places: list[TopicPartition]) -> None:
            starts = await admin.each_earliest_offset(places, topics)
            ends = await admin.each_latest_offset(list(starts.found), topics)
            errors.update(starts.errors | ends.errors)
            found.update({place: PartitionEnds(starts.found[place], end) for place, end in ends.found.items()})

        await kafka.ask_each(shares, read)
        self.note_failures("offsets", "partition", errors)
        return found

    async def sign[View: SourcedView](self, view: View) -> View:
        """Return a copy of the view that includes its cluster, the Users that were used, and notes on what is
        missing.
        """
        kafka = self.kafka
        notes = list(self.notes)
        if kafka:
            notes += await kafka.list_notes()
        for where in dict.fromkeys(self._unlisted[kind] for kind in self._missed):
            kinds = " or ".join(f"{kind}s" for kind in self._missed if self._unlisted[kind] == where)
            notes.append(f"you don't have permission to list the {kinds} of {where}, so these objects aren't shown")
        return replace(
            view,
            cluster=None if self._cluster is None else f"{self._cluster.namespace}/{self._cluster.name}",
            seen_by=kafka.identity if kafka else None,
            complete=self._complete and not (kafka and kafka.failures),
            notes=tuple(dict.fromkeys(map(as_sentence, notes))),
        )


def index_by_kafka_name(bodies: Iterable[Body]) -> dict[str, Body]:
    """Objects by their names in Kafka. Of two with one name, the ready one counts."""
    ordered = sorted(bodies, key=lambda body: ready_condition(body).get("status") == "True")
    return {name_in_kafka(body): body for body in ordered}
