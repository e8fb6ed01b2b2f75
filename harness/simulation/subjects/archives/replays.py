"""Replays that start in the archive and continue in the live topic. Each has its own target."""

import math
from dataclasses import dataclass
from datetime import datetime

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.clients import MOST_PARTITIONS, NAMES
from harness.simulation.subjects.archives.model import match_copies
from harness.simulation.subjects.archives.storage import ARCHIVE, COPIES
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

_MOST_REPLAYS = 3
_RANGES = {"all": {}, "from offset 3": {"from": {"offset": 3}}, "last 2 days": {"from": {"ago": "2d"}}}
_OPTIONS = {"none": {}, "slow": {"pace": {"recordsPerSecond": 1}}, "two workers": {"parallelism": 2}}


@dataclass
class ArchiveReplay:
    """A ReplayJob in Git. ``plan`` and the time ``completed`` are those of its run in ``kafka``."""

    key: Key
    source: str
    span: str
    kafka: object
    applied: float
    plan: dict | None = None
    completed: float = math.inf
    is_checked: bool = False


def _may_replay(replays, **_):
    return len(replays.all) < _MOST_REPLAYS and not replays.simulation.clients.are_stopped


class ArchiveReplays(Subject):
    name = "replays"

    def prepare(self):
        self.all = []
        self._history = self.simulation.clients.history
        self.simulation.kubernetes.watch(self._note_status, {"ReplayJob"})

    @action(3, always=True, when=_may_replay, source=NAMES, span=_RANGES, option=_OPTIONS, skips=(False, True))
    def replay(self, source, span, option, skips):
        simulation = self.simulation
        key = Key("ReplayJob", ARCHIVE.namespace, f"{COPIES}{len(self.all)}")
        read = {"topic": source, "archive": {"name": ARCHIVE.name}, "range": _RANGES[span]}
        spec = {"source": read | ({"onExpired": "Skip"} if skips else {}), "target": {"topic": key.name}}
        self.all.append(ArchiveReplay(key, source, span, simulation.kafka, simulation.now))
        # Keys keep their partition numbers, so the target needs as many partitions as the source had last.
        named = [one.topic for one in self._history.topics.values() if one.topic.name == source]
        simulation.kafka.create_topic(key.name, len(named[-1].partitions) if named else 1, {"retention.ms": "-1"})
        simulation.apply(*key, {"clusterRef": CLUSTER_REF, **spec, **_OPTIONS[option]})

    def list_sources_in_use(self):
        return [one.source for one in self.all if self._is_open(one)]

    def check(self):
        simulation = self.simulation
        for replay in self.all:
            if replay.kafka is simulation.kafka and replay.plan is not None:
                status = simulation.get_status(replay.key)
                is_complete = status.get("phase") == "Completed" and not replay.is_checked
                for partition in range(MOST_PARTITIONS):
                    copied = self._check_copies(replay, partition)
                    if is_complete:
                        self._check_whole(replay, partition, copied, status)
                replay.is_checked |= is_complete

    def check_calm(self):
        simulation = self.simulation
        for replay in filter(self._is_open, self.all):
            ready, status = simulation.get_condition(replay.key), simulation.get_status(replay.key)
            if status.get("plan"):
                simulation.violate("a replay ends", f"{replay.key}: {ready}")

    def _is_open(self, replay):
        return self.simulation.get(replay.key) and self.simulation.get_status(replay.key).get("phase") not in ENDED

    def _note_status(self, _, body):
        status = body.get("status") or {}
        for replay in self.all:
            is_at_home = replay.kafka is self.simulation.kafka and replay.key.name == body["metadata"]["name"]
            if is_at_home and not self._history.find(replay.kafka, replay.key.name).list_all():
                replay.plan = status.get("plan") or replay.plan
            if is_at_home and status.get("phase") == "Completed":
                replay.completed = min(replay.completed, self.simulation.now)

    def _check_copies(self, replay, partition):
        """The source's records that the target has."""
        source, hidden = self._history.topics[replay.plan["sourceTopicId"]], self.simulation.expiry.hidden
        copies = [one.record for one in self._history.find(replay.kafka, replay.key.name).list_committed(partition)]
        copied = match_copies(source.list_committed(partition), copies)
        for copy, one in zip(copies, copied, strict=True):
            if one is None:
                self.simulation.violate("a replay copies committed records once and in order", f"{replay.key}: {copy}")
            if max(hidden.get(one, math.inf), one.removed) < copy.appended:
                self.simulation.violate("no reader gets an erased key", f"{replay.key} has copied {one}")
        return copied

    def _check_whole(self, replay, partition, copied, status):
        """What Kafka or the archive still has is copied. So is all else after the first copy, unless that is told."""
        simulation, source = self.simulation, self._history.topics[replay.plan["sourceTopicId"]]
        is_told = status["progress"].get("expired")
        since = replay.plan.get("fromTime")
        since_ms = datetime.fromisoformat(since).timestamp() * 1000 if since else -math.inf
        for one in source.list_committed(partition):
            record = one.record
            is_in_range = record.offset >= 3 if replay.span == "from offset 3" else record.timestamp >= since_ms
            if one in copied:
                if not is_in_range:
                    simulation.violate("a replay copies only its range", f"{replay.key}: {one}")
            elif is_in_range and one.lost == math.inf and not simulation.expiry.may_be_erased(source, one):
                is_between = bool(copied) and copied[0].record.offset < record.offset < copied[-1].record.offset
                is_live = source.topic.kafka is replay.kafka and min(one.removed, source.deleted) == math.inf
                is_there = one.is_readable or is_live
                # A transaction lasts for a minute at most. If its topic is gone, the archive ends before it.
                is_held_back = not is_live and any(
                    other.batch.transactional and other.record.appended > replay.applied - 120
                    for other in source.written[partition]
                )
                is_early = record.appended < replay.applied and not is_held_back
                if (is_early or is_between) and is_there and one.cause != "compaction":
                    simulation.violate("a completed replay has copied its whole range", f"{replay.key} lacks {one}")
                if is_between and not is_told and one.cause != "compaction":
                    simulation.violate("a replay tells what it has left out", f"{replay.key} lacks {one}")
