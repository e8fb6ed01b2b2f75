"""Simulates consumers that behave like ordinary Kafka clients, and creates their ConsumerGroups.

An `Application` is all consumers of one group. Other subjects make their own with ``consumers.add``, set its
attributes, and read ``readings`` and ``resets``.
"""

from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from harness.simulation.kafka import Record, RefusalError
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.topics import CUSTOMERS, ORDERS
from sluice.api.objects import Key

INVOICES, SHIPPING = "invoices", "shipping"
METADATA_SECONDS = 300
"""``metadata.max.age.ms``: running consumers find a new partition or topic only this late."""
REBALANCE_SECONDS = 15


def to_group_key(name):
    return Key("ConsumerGroup", "billing", name)


class Reading(NamedTuple):
    """A record that consumers got. A place is a topic's name and a partition's number."""

    time: float
    place: tuple[str, int]
    topic_id: object
    record: Record


class Reset(NamedTuple):
    """Consumers applied ``auto.offset.reset``. ``before`` is the offset that was out of range, or None."""

    time: float
    place: tuple[str, int]
    topic_id: object
    before: int | None
    after: int


@dataclass
class Application:
    """The consumers of a group. The defaults are librdkafka's.

    Attributes:
        protocol: classic, consumer, or assign for consumers that are no members.
        commits_everywhere: as Java's clients do; others commit only where they have read.
        speed: records a second; None is as many as there are.
        positions: the next offset in each partition that the consumers have; empty while they are stopped.
        began: the offset at which they took over each of these partitions.
    """

    name: str
    topics: tuple[str, ...]
    protocol: str = "classic"
    reset: str = "latest"
    commit_seconds: float = 5
    commits_everywhere: bool = False
    read_committed: bool = True
    speed: float | None = None
    running: bool = False
    paused_until: float = 0.0
    positions: dict = field(default_factory=dict)
    began: dict = field(default_factory=dict)
    readings: list[Reading] = field(default_factory=list)
    resets: list[Reset] = field(default_factory=list)
    member: str | None = None
    topic_ids: dict = field(default_factory=dict)
    uncommitted: set = field(default_factory=set)
    committed_at: float = 0.0
    refreshed_at: float = 0.0
    credit: float = 0.0

    @property
    def key(self):
        return to_group_key(self.name)


class Consumers(Subject):
    """``invoices`` reads orders, and ``shipping`` both topics. At first neither runs, nor has a ConsumerGroup."""

    name = "consumers"
    tick_seconds = 5

    def __init__(self, simulation):
        super().__init__(simulation)
        self.applications = {}

    def begin(self):
        if hasattr(self.simulation, "topics"):
            self.add(INVOICES, ORDERS)
            self.add(SHIPPING, ORDERS, CUSTOMERS)

    def add(self, name, *topics, **settings):
        """An application that doesn't run yet. The acts below are drawn for it too."""
        self.applications[name] = Application(name, topics, **settings)
        return self.applications[name]

    def declare(self, name, **spec):
        """Apply an application's ConsumerGroup, or change these fields of it."""
        key, simulation = to_group_key(name), self.simulation
        if key in simulation.manifests:
            return simulation.edit(key, spec)
        topics = list(self.applications[name].topics)
        return simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": topics, **spec})

    def get_offsets(self, name):
        """A group's committed offsets, by place."""
        group = self.simulation.kafka.groups.get(name)
        return group.offsets if group else {}

    def list_names(self):
        return list(self.applications)

    def list_running(self):
        return [name for name, application in self.applications.items() if application.running]

    def list_stopped(self):
        return [name for name, application in self.applications.items() if not application.running]

    def is_running(self, name, **_):
        return self.applications[name].running

    # Acts

    @action(3, always=True, name=list_names, start=("Earliest", "Latest", "Client"))
    def apply(self, name, start):
        self.declare(name, startPosition={"from": start})

    @action(
        5,
        always=True,
        when=lambda consumers, name, **_: not consumers.is_running(name),
        name=list_stopped,
        protocol=("classic", "classic", "consumer", "assign"),
        reset=("latest", "latest", "earliest"),
        commits=("5s", "15s", "60s"),
        client=("librdkafka", "librdkafka", "java"),
    )
    def start(self, name, protocol="classic", reset="latest", commits="5s", client="librdkafka"):
        application = self.applications[name]
        application.protocol, application.reset, application.commit_seconds = protocol, reset, to_seconds(commits)
        application.commits_everywhere, application.read_committed = client == "java", client != "java"
        self.launch(application)

    @action(2, when=is_running, name=list_running, cleanly=(True, True, False))
    def stop(self, name, cleanly=True):
        self.halt(self.applications[name], cleanly=cleanly)

    @action(1, when=is_running, name=list_running)
    def rebalance(self, name):
        """The consumers commit, stand still for a moment, and go on from the committed offsets."""
        application = self.applications[name]
        self.halt(application)
        self.launch(application)
        application.paused_until = self.simulation.now + REBALANCE_SECONDS

    @action(1, when=is_running, name=list_running, time=("20s", "1m", "8m"))
    def pause(self, name, time):
        """The consumers stay members, and neither read nor commit."""
        self.applications[name].paused_until = self.simulation.now + to_seconds(time)

    # The clients

    def launch(self, application):
        """Start the consumers with the settings that they have."""
        if application.protocol != "assign":
            kafka = self.simulation.kafka
            application.member = kafka.join(application.name, application.topics, type=application.protocol)
        application.running, application.paused_until, application.committed_at = True, 0.0, self.simulation.now
        self._take_partitions(application)

    def halt(self, application, *, cleanly=True):
        """Stop the consumers; without ``cleanly``, they don't commit first."""
        if cleanly:
            self._commit(application)
        if application.member is not None:
            self.simulation.kafka.leave(application.name, application.member)
        application.running, application.member = False, None
        for known in (application.positions, application.began, application.uncommitted):
            known.clear()

    def tick(self, seconds):
        now = self.simulation.now
        for application in self.applications.values():
            if not application.running or now < application.paused_until:
                continue
            self._drop_deleted(application)
            if now - application.refreshed_at >= METADATA_SECONDS:
                self._take_partitions(application)
            self._read(application, min(seconds, now - application.paused_until))
            if now - application.committed_at >= application.commit_seconds - 0.01:
                self._commit(application)

    def heal(self):
        for application in self.applications.values():
            application.paused_until, application.speed = 0.0, None

    def _take_partitions(self, application):
        kafka, offsets = self.simulation.kafka, self.get_offsets(application.name)
        application.refreshed_at = self.simulation.now
        if application.member is not None:
            kafka.rebalance(application.name)
        for topic in (kafka.topics[name] for name in application.topics if name in kafka.topics):
            application.topic_ids[topic.name] = topic.id
            for log in topic.partitions:
                if log.place not in application.positions:
                    self._seek(application, log, offsets.get(log.place))
                    application.began[log.place] = application.positions[log.place]

    def _drop_deleted(self, application):
        topics = self.simulation.kafka.topics
        for place in list(application.positions):
            if place[0] not in topics or topics[place[0]].id != application.topic_ids[place[0]]:
                del application.positions[place], application.began[place]
                application.uncommitted.discard(place)

    def _seek(self, application, log, offset):
        """Go to an offset, or to where ``auto.offset.reset`` says if the partition doesn't have it."""
        if offset is None or not log.start <= offset <= log.end:
            end = log.stable_end if application.read_committed else log.end
            before, offset = offset, log.start if application.reset == "earliest" else end
            application.resets.append(Reset(self.simulation.now, log.place, log.topic.id, before, offset))
        application.positions[log.place] = offset

    def _read(self, application, seconds):
        """Read what the speed allows, the records that have waited longest first."""
        kafka, now, waiting, allowed = self.simulation.kafka, self.simulation.now, [], None
        if application.speed is not None:
            application.credit += application.speed * seconds
            allowed = int(application.credit)
            application.credit -= allowed
        for place, position in application.positions.items():
            log = kafka.find_partition(*place)
            if log.leader is not None:
                self._seek(application, log, position)
                records = list_unread(log, application.positions[place], committed=application.read_committed)
                waiting += [Reading(now, place, log.topic.id, record) for record in islice(records, allowed)]
        if allowed is not None:
            waiting = sorted(waiting, key=lambda reading: reading.record.appended)[:allowed]
        for reading in waiting:
            application.positions[reading.place] = reading.record.offset + 1
            application.uncommitted.add(reading.place)
        application.readings += waiting

    def _commit(self, application):
        self._drop_deleted(application)
        places = application.positions if application.commits_everywhere else sorted(application.uncommitted)
        application.committed_at = self.simulation.now
        if offsets := {place: application.positions[place] for place in places}:
            try:
                self.simulation.kafka.commit(application.name, offsets, member=application.member)
            except RefusalError:  # the next commit tries again
                return
        application.uncommitted.clear()


def list_unread(log, position, *, committed=True):
    """The records of a partition that a consumer at a position can get now."""
    end = log.stable_end if committed else log.end
    return (
        record
        for batch in log.batches[log.index_of(position) :]
        if not batch.control and not (committed and batch.aborted)
        for record in batch.records
        if max(position, log.start) <= record.offset < end
    )
