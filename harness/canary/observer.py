"""A record of what happens to a Kafka cluster's pods, and of what Sluice reports in the meantime."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.kubectl import Body, condition

_WATCH_SECONDS: Final = 30.0
"""The duration of one watch, after which a closed observer's thread ends."""


@dataclass(frozen=True)
class Report:
    """The state that the MessagingCluster's status reported from the time ``at``, in seconds since 1970."""

    at: float
    ready: bool
    reason: str
    phase: str
    message: str


@dataclass(frozen=True)
class Stop:
    """The deletion of a broker's pod."""

    at: float
    pod: str


class Observer:
    """Watches a cluster until it is closed. The attributes always contain the latest state.

    Attributes:
        pods: the brokers' pods that aren't being deleted, by name.
        events: the MessagingCluster's new Events, as their time, reason and message.
    """

    def __init__(self, cluster: KafkaCluster) -> None:
        self.body = cluster.body()
        self.pods = {pod["metadata"]["name"]: pod for pod in cluster.pods()}
        self.reports: list[Report] = []
        self.stops: list[Stop] = []
        self.events: list[tuple[float, str, str]] = []
        self._cluster = cluster
        self._earlier_upgrade = _read_upgrade(self.body).get("startedAt")
        self._seen_events = {event["metadata"]["resourceVersion"] for event in cluster.space.list("events")}
        self._closed = threading.Event()
        notes = {"messagingcluster": self._note_status, "pods": self._note_pod, "events": self._note_event}
        self._threads = [threading.Thread(target=self._watch, args=note, daemon=True) for note in notes.items()]
        for thread in self._threads:
            thread.start()

    @property
    def upgrade(self) -> Body:
        """The status of the latest upgrade or trial of limits. It is empty until a new one has started."""
        upgrade = _read_upgrade(self.body)
        return {} if upgrade.get("startedAt") == self._earlier_upgrade else upgrade

    def expect_new_upgrade(self) -> None:
        """Ignore the upgrade that the status reports now."""
        self._earlier_upgrade = _read_upgrade(self.body).get("startedAt")

    def check_running(self) -> None:
        """Raise RuntimeError if a watch has failed, because the record would be incomplete."""
        if not all(thread.is_alive() for thread in self._threads):
            raise RuntimeError("a watch of the cluster has failed")

    def close(self) -> None:
        """Stop recording."""
        self._closed.set()

    def _watch(self, kind: str, note: Callable[[str, Body], None]) -> None:
        while not self._closed.is_set():
            for change in self._cluster.space.watch(kind, timeout=_WATCH_SECONDS):
                if self._closed.is_set():
                    return
                if change["type"] != "ERROR":
                    note(change["type"], change["object"])

    def _note_status(self, _: str, body: Body) -> None:
        self.body = body
        ready = condition(body, "Ready")
        state = (ready["status"] == "True", ready["reason"], self.upgrade.get("phase", ""))
        if not self.reports or state != (self.reports[-1].ready, self.reports[-1].reason, self.reports[-1].phase):
            self.reports.append(Report(time.time(), *state, ready["message"]))

    def _note_pod(self, change: str, pod: Body) -> None:
        metadata = pod["metadata"]
        if metadata.get("labels", {}).get("app.kubernetes.io/name") != "kafka":
            return
        # Other threads read the dictionary, so it is replaced instead of changed.
        pods = dict(self.pods)
        known = pods.pop(metadata["name"], None)
        is_deleted = change == "DELETED" or "deletionTimestamp" in metadata
        if not is_deleted:
            pods[metadata["name"]] = pod
        self.pods = pods
        if known is not None and (is_deleted or known["metadata"]["uid"] != metadata["uid"]):
            self.stops.append(Stop(time.time(), metadata["name"]))

    def _note_event(self, change: str, event: Body) -> None:
        version = event["metadata"]["resourceVersion"]
        is_new = change != "DELETED" and version not in self._seen_events
        if is_new and event["involvedObject"]["kind"] == "MessagingCluster":
            self._seen_events.add(version)
            self.events.append((time.time(), event["reason"], event["message"]))


def _read_upgrade(body: Body) -> Body:
    both: list[Body] = [body["status"].get(name) or {} for name in ("upgrade", "settingsTrial")]
    return max(both, key=lambda one: str(one.get("startedAt", "")))
