"""Reading what is marked on a timeline: groups, ReplayJobs, the ledger and snapshots, as far as rights allow."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable
from contextlib import aclosing
from typing import TYPE_CHECKING, Final

from sluice.browse.session import KafkaSession
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.errors import KafkaError
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.plan.browse.timeline import TimelineMark
from sluice.plan.browse.timeline_marks import Json, MarkPlacer
from sluice.plan.group.snapshot import snapshot_cause, snapshot_time
from sluice.plan.kafka_types import SHARE, TopicDescription, TopicPartition
from sluice.plan.text import format_count, name_items

if TYPE_CHECKING:
    from sluice.kube.client import Kube

LEDGER: Final = "sluice-replay-ledger"
SNAPSHOTS: Final = "sluice-group-snapshots"
"""The names of `sluice.journal`, whose modules take long to import."""
_STAGES: Final = ("planned", "started", "cancelled", "lost", "completed", "undoing", "undone")
_SECONDS: Final = 5
"""Longest wait for one source of marks."""


class MarkSources:
    """The sources of one topic's marks. ``notes`` says which of them couldn't be read."""

    def __init__(self, kube: Kube | None, session: KafkaSession, namespace: str, topic: TopicDescription) -> None:
        self._kube, self._session, self._namespace, self._topic = kube, session, namespace, topic
        self._groups: dict[str, dict[TopicPartition, int]] = {}
        self._objects: dict[str, list[Json]] = {"ReplayJob": [], "ConsumerGroup": []}
        self._entries: dict[str, bytes] = {}
        self.notes: list[str] = []

    async def read(self) -> None:
        """Read all sources at once."""
        await asyncio.gather(
            self._attempt("groups", self._read_groups()),
            self._attempt("replays whose ReplayJobs are gone", self._read_entries(LEDGER)),
            self._attempt("the positions in snapshots", self._read_entries(SNAPSHOTS)),
            *(self._attempt(f"{kind}s", self._read_objects(kind)) for kind in self._objects),
        )
        if self._kube is None or self._session.cluster is None:
            self.notes.append("ReplayJobs aren't read, since no MessagingCluster is named: add --cluster")
        self.notes.sort()

    async def _attempt(self, what: str, reading: Awaitable[None]) -> None:
        try:
            await asyncio.wait_for(reading, _SECONDS)
        except (KafkaError, KubeError, TimeoutError) as error:
            why = str(error).replace("Sluice's own user", self._session.identity) or f"no answer within {_SECONDS} s"
            if isinstance(error, KafkaError) and error.code == "TOPIC_AUTHORIZATION_FAILED":
                why = f"{self._session.identity} may not read Sluice's topics"
            self.notes.append(f"{what} may be missing: {why}")

    async def _read_groups(self) -> None:
        admin = self._session.admin
        types = {name: kind for name, kind in (await admin.list_groups()).items() if not name.startswith("sluice-")}
        places = [TopicPartition(self._topic.name, partition.id) for partition in self._topic.partitions]
        answers = await admin.each_group_offsets({name: places for name, kind in types.items() if kind != SHARE})
        self._groups = answers.found
        shares = await admin.each_share_offsets([name for name, kind in types.items() if kind == SHARE])
        for name, offsets in shares.found.items():
            self._groups[name] = {place: at.start for place, at in offsets.items() if place in places}
        if errors := answers.errors | shares.errors:
            why = self._session.describe_error(errors[min(errors)])
            self.notes.append(f"{name_items('group', sorted(errors), 'are')} left out: {why}")

    async def _read_entries(self, topic: str) -> None:
        """Keep the latest records of one of Sluice's topics that mention this topic's id."""
        async with aclosing(InternalTopic(self._session.admin, lambda: None, topic, ()).records()) as records:
            async for key, value in records:
                name = (key or b"").decode(errors="replace")
                self._entries.pop(name, None)
                if value and self._topic.id.encode() in value:
                    self._entries[name] = value

    async def _read_objects(self, kind: str) -> None:
        if self._kube is None or self._session.cluster is None:
            return
        from sluice.api.base import API_VERSION
        from sluice.api.objects import clusters_of

        try:
            bodies = await self._kube.list(API_VERSION, kind)
        except ForbiddenError:
            bodies = await self._kube.list(API_VERSION, kind, self._namespace)
            self.notes.append(f"{kind}s outside of namespace {self._namespace} are missing: you may not list them")
        self._objects[kind] = [body for body in bodies if self._session.cluster in clusters_of(body)]

    def place(self, placer: MarkPlacer) -> list[TimelineMark]:
        """The marks of all that was read. A ReplayJob stands for its entries in the ledger."""
        marks: list[TimelineMark] = []
        for name, offsets in sorted(self._groups.items()):
            marks += placer.mark_positions("group", name, {place.partition: at for place, at in offsets.items()})
        jobs = {job["metadata"]["uid"]: [*placer.mark_job(job)] for job in self._objects["ReplayJob"]}
        latest: dict[str, list[TimelineMark]] = {}
        damaged = 0
        for key in sorted(self._entries, key=_rank):
            try:
                entry = json.loads(self._entries[key])
                own = [] if jobs.get(entry.get("uid")) else [*placer.mark_entry(key, entry)]
                latest[key.partition(":")[2] or key] = own
            except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
                damaged += 1
        if damaged:
            self.notes.append(f"{format_count(damaged, 'damaged record')} of ledger or snapshots can't be shown")
        marks += [mark for found in (*jobs.values(), *latest.values()) for mark in found]
        return marks + self._place_statuses(placer, {mark.name for mark in marks if mark.kind == "snapshot"})

    def _place_statuses(self, placer: MarkPlacer, placed: set[str]) -> list[TimelineMark]:
        """Marks of the snapshots that only ConsumerGroups' statuses tell, and a note on the groups that Kafka hides."""
        statuses = [body.get("status") or {} for body in self._objects["ConsumerGroup"]]
        statuses = [status for status in statuses if self._topic.id in status.get("topicIds", {}).values()]
        hidden = sorted({status["groupId"] for status in statuses if "groupId" in status} - self._groups.keys())
        self.notes.append(
            f"groups that {self._session.identity} may not describe are missing"
            + (f"; Kafka shows no positions of {name_items('group', hidden)}" if hidden else "")
        )
        names = [name for status in statuses for name in status.get("snapshots", {}).get("kept", ())]
        return [
            placer.place("snapshot", name, "taken at this time", [int(snapshot_time(name).timestamp() * 1000)])
            for name in names
            if name not in placed and snapshot_cause(name) is not None
        ]


def _rank(key: str) -> int:
    """The order of a replay's stages, of which the last one counts."""
    stage = key.partition(":")[0]
    return _STAGES.index(stage) if stage in _STAGES else -1
