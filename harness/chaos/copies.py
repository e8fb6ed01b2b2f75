"""Replays that run one after another during the faults. Each copies a complete topic to a new topic."""

from dataclasses import dataclass, field
from typing import Final

from harness.chaos.history import Violation, judge_copy
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.kubectl import Body, is_ready, summary

ENDED: Final = ("Completed", "AlreadyCompleted", "Failed", "Refused", "Cancelled")
_LASTS: Final = 30
"""Seconds that a copy should take, so that faults find it in its middle."""


@dataclass
class Copies:
    """Copies of ``topic``, which somebody writes to. ``partitions``: of both topics."""

    cluster: KafkaCluster
    topic: str
    partitions: int
    completed: list[Body] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    _current: str | None = None

    def go_on(self, written: int) -> None:
        """Bring the present one a step further, or begin the next; ``written``: records that there are by now.

        Raises KubectlError while Kubernetes can't be asked.
        """
        space, name = self.cluster.space, self._current
        if name is None:
            name = f"{self.topic}-{len(self.completed) + len(self.failed) + 1}"
            body = objects.topic(name, self.cluster.reference, partitions=self.partitions, replicas=3)
            space.apply(body)
            self._current = name
        elif (job := space.get("replayjob", name)) is None:
            if is_ready(space.get("topic", name)):
                pace = {"recordsPerSecond": max(10, written // _LASTS)}
                space.apply(objects.replay(name, self.cluster.reference, self.topic, name, backoffLimit=100, pace=pace))
        elif (phase := (job.get("status") or {}).get("phase")) in ENDED:
            if phase == "Completed":
                self.completed.append(job)
            else:
                self.failed.append(f"{name} ended as {phase}: {summary(job)}")
            self._current = None

    @property
    def running(self) -> bool:
        """Whether one is under way."""
        return self._current is not None

    def judge(self, config: kafka.Config) -> list[Violation]:
        """Compare each completed copy with what its plan had frozen."""
        source = _by_partition(config, self.topic)
        found = []
        for job in self.completed:
            name = job["metadata"]["name"]
            copy = _by_partition(config, name)
            for part in job["status"]["plan"]["partitions"]:
                number, start, end = part["partition"], part["start"], part["end"]
                theirs = [record for offset, record in source.get(number, ()) if start <= offset < end]
                ours = [record for _, record in copy.get(number, ())]
                found += judge_copy(theirs, ours, f"{name}, partition {number}")
        return found


def _by_partition(config: kafka.Config, topic: str) -> dict[int, list[tuple[int, tuple[bytes, int]]]]:
    """Offset, key and number of each record, in the order of each partition."""
    found: dict[int, list[tuple[int, tuple[bytes, int]]]] = {}
    for read in kafka.read_topic(config, topic):
        found.setdefault(read.partition, []).append((read.offset, (read.key or b"", int(read.value or b"0"))))
    return found
