"""Reads the groups, ReplayJobs, ledger entries and snapshots that a timeline marks, as far as permissions allow."""

import asyncio
import json
from collections.abc import Awaitable
from contextlib import aclosing
from typing import TYPE_CHECKING, Final

from sluice.api.body import status_of
from sluice.browse.multi_user_reader import CombinedReader
from sluice.browse.session import KafkaSession, is_denied
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.errors import KafkaError, ResultsByKey
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.plan.browse.timeline import TimelineMark
from sluice.plan.browse.timeline_marks import Json, MarkPlacer
from sluice.plan.browse.user_acls import KafkaPermission
from sluice.plan.group.snapshot import SnapshotCause, is_in_history, snapshot_cause, snapshot_time
from sluice.plan.kafka_types import SHARE, TopicDescription, TopicPartition
from sluice.plan.text import format_count, name_items
from sluice.plan.times import truncate_to_ms

if TYPE_CHECKING:
    from sluice.kafka.admin.client import KafkaAdmin
    from sluice.kube.client import Kube

LEDGER: Final = "sluice-replay-ledger"
SNAPSHOTS: Final = "sluice-group-snapshots"
"""The names of `sluice.journal`, whose modules take long to import."""
_STAGES: Final = ("planned", "started", "cancelled", "lost", "completed", "undoing", "undone")
_SECONDS: Final = 5
"""Longest wait for one source of marks."""


class MarkSources:
    """The sources of one topic's marks.

    ``notes`` says which of them have failed. A missing permission is noted only where an object shows that a mark is
    missing: few Users may read Sluice's own topics, and the bars don't depend on them.
    """

    def __init__(
        self, kube: Kube | None, session: KafkaSession, kafka: CombinedReader, namespace: str, topic: TopicDescription
    ) -> None:
        self._kube = kube
        self._session = session
        self._kafka = kafka
        self._namespace = namespace
        self._topic = topic
        self._places = [TopicPartition(topic.name, partition.id) for partition in topic.partitions]
        self._group_permission = KafkaPermission("Describe", "Group", None, (topic.name,))
        self._groups: dict[str, dict[TopicPartition, int]] = {}
        self._objects: dict[str, list[Json]] = {"ReplayJob": [], "ConsumerGroup": []}
        self._entries: dict[str, bytes] = {}
        self.notes: list[str] = []

    async def read(self) -> None:
        """Read all sources at once."""
        await asyncio.gather(
            self._attempt("groups", self._read_groups()),
            self._attempt("replays whose ReplayJobs were deleted", self._read_entries(LEDGER)),
            self._attempt("the offsets saved in snapshots", self._read_entries(SNAPSHOTS)),
            *(self._attempt(f"{kind}s", self._read_objects(kind)) for kind in self._objects),
        )
        await self._attempt("groups", self._find_hidden_groups())
        if self._kube is None or self._session.cluster is None:
            self.notes.append("ReplayJobs aren't shown, because no MessagingCluster was specified: add --cluster")
        self.notes.sort()

    async def _attempt(self, what: str, reading: Awaitable[None]) -> None:
        try:
            await asyncio.wait_for(reading, _SECONDS)
        except KafkaError as error:
            if not is_denied(error):
                self.notes.append(f"{what} may be missing: {self._session.describe_error(error)}")
        except (KubeError, TimeoutError) as error:
            self.notes.append(f"{what} may be missing: {str(error) or f'no answer came within {_SECONDS} s'}")

    async def _read_groups(self) -> None:
        errors: dict[str, KafkaError] = {}
        for answers in (await self._kafka.ask(self._group_permission, None, self._read_positions)).values():
            self._groups |= answers.found
            errors |= answers.errors
        if failed := sorted(name for name in errors.keys() - self._groups if not is_denied(errors[name])):
            why = self._session.describe_error(errors[failed[0]])
            self.notes.append(f"{name_items('group', failed, 'are')} left out: {why}")
        if self._kafka.is_cut(self._group_permission):
            self._kafka.note_limit(self._group_permission, "the groups")

    async def _read_positions(self, admin: KafkaAdmin, _: None) -> ResultsByKey[str, dict[TopicPartition, int]]:
        types = {name: kind for name, kind in (await admin.list_groups()).items() if not name.startswith("sluice-")}
        answers = await admin.each_group_offsets({name: self._places for name, kind in types.items() if kind != SHARE})
        shares = await admin.each_share_offsets([name for name, kind in types.items() if kind == SHARE])
        for name, offsets in shares.found.items():
            answers.found[name] = {place: at.start for place, at in offsets.items() if place in self._places}
        answers.errors |= shares.errors
        return answers

    async def _find_hidden_groups(self) -> None:
        """Note the topic's ConsumerGroups that Kafka didn't list, if that is for lack of a permission."""
        unlisted = {status["groupId"] for status in self._list_statuses() if "groupId" in status} - self._groups.keys()
        answers = await self._kafka.ask(
            self._group_permission,
            unlisted,
            lambda admin, part: admin.each_group_offsets(dict.fromkeys(part, self._places)),
        )
        denied = {name for answer in answers.values() for name, error in answer.errors.items() if is_denied(error)}
        readable = {name for answer in answers.values() for name in answer.found}
        if hidden := sorted(denied - readable):
            permission = KafkaPermission("Describe", "Group", tuple(hidden), (self._topic.name,))
            self._kafka.note_denial(permission, f"the timeline has no mark for {name_items('group', hidden)}")

    async def _read_entries(self, topic: str) -> None:
        """Keep the latest records of one of Sluice's topics that mention this topic's id."""

        async def read(admin: KafkaAdmin, _: list[str]) -> dict[str, bytes]:
            entries: dict[str, bytes] = {}
            async with aclosing(InternalTopic(admin, lambda: None, topic, ()).records()) as records:
                async for key, value in records:
                    name = (key or b"").decode(errors="replace")
                    entries.pop(name, None)
                    if value and self._topic.id.encode() in value:
                        entries[name] = value
            return entries

        for entries in (await self._kafka.ask(KafkaPermission("Read", "Topic", (topic,)), [topic], read)).values():
            self._entries |= entries

    async def _read_objects(self, kind: str) -> None:
        """Load the cluster's objects of a kind from all namespaces, or from one namespace if that is forbidden."""
        if self._kube is None or self._session.cluster is None:
            return
        from sluice.api.base import API_VERSION
        from sluice.api.objects import clusters_of

        for scope in (None, self._namespace):
            try:
                bodies = await self._kube.list(API_VERSION, kind, scope)
            except ForbiddenError as error:
                if error.code == 401:
                    raise
            else:
                self._objects[kind] = [body for body in bodies if self._session.cluster in clusters_of(body)]
                return
        if kind == "ReplayJob":
            self.notes.append(
                f"you don't have permission to list the ReplayJobs of namespace {self._namespace}, so replays may be "
                "missing"
            )

    def place(self, placer: MarkPlacer) -> list[TimelineMark]:
        """The marks of all that was read. A ReplayJob stands for its entries in the ledger."""
        marks: list[TimelineMark] = []
        for name, offsets in sorted(self._groups.items()):
            marks += placer.mark_positions("group", name, {place.partition: at for place, at in offsets.items()})
        jobs = {job["metadata"]["uid"]: [*placer.mark_job(job)] for job in self._objects["ReplayJob"]}
        for job_marks in jobs.values():
            marks += job_marks
        for entry_marks in self._place_entries(placer, jobs):
            marks += entry_marks
        # An automatic snapshot would only repeat the mark of its group.
        marks = [mark for mark in marks if snapshot_cause(mark.name) is not SnapshotCause.AUTOMATIC]
        marked_snapshots = {mark.name for mark in marks if mark.kind == "snapshot"}
        return marks + self._place_statuses(placer, marked_snapshots)

    def _place_entries(self, placer: MarkPlacer, jobs: dict[str, list[TimelineMark]]) -> list[list[TimelineMark]]:
        """The marks of the ledger's entries and of the snapshots, except for the ``jobs`` that already have marks."""
        latest: dict[str, list[TimelineMark]] = {}
        damaged = 0
        # A replay has one entry for each stage, with the key "stage:replay". Later stages replace earlier ones.
        for key in sorted(self._entries, key=_rank):
            subject = key.partition(":")[2] or key
            try:
                entry = json.loads(self._entries[key])
                is_marked = bool(jobs.get(entry.get("uid")))
                latest[subject] = [] if is_marked else list(placer.mark_entry(key, entry))
            except ValueError, LookupError, TypeError, AttributeError, RecursionError:
                damaged += 1
        if damaged:
            self.notes.append(
                f"{format_count(damaged, 'damaged record')} in the replay ledger or the snapshots can't be shown"
            )
        return list(latest.values())

    def _list_statuses(self) -> list[Json]:
        """The statuses of the ConsumerGroups that consume the topic."""
        statuses = [status_of(body) for body in self._objects["ConsumerGroup"]]
        return [status for status in statuses if self._topic.id in status.get("topicIds", {}).values()]

    def _place_statuses(self, placer: MarkPlacer, placed: set[str]) -> list[TimelineMark]:
        """Marks of the snapshots that only ConsumerGroups' statuses tell."""
        names = [name for status in self._list_statuses() for name in status.get("snapshots", {}).get("kept", ())]
        return [
            placer.place("snapshot", name, "taken at this time", [truncate_to_ms(snapshot_time(name))])
            for name in names
            if name not in placed and is_in_history(name)
        ]


def _rank(key: str) -> int:
    """The order of a replay's stages, of which the last one counts."""
    stage = key.partition(":")[0]
    return _STAGES.index(stage) if stage in _STAGES else -1
