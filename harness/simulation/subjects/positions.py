"""Checks that Sluice never makes a group skip or repeat records, or fails to protect it, without reporting that."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from harness.simulation.kafka import NO_TIMESTAMP, Change, NewRecord
from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.consumers import INVOICES, SHIPPING, to_group_key
from harness.simulation.subjects.topics import NAMES, ORDERS, to_topic_key

GROUPS = (INVOICES, SHIPPING)
KEEP = "7d"
LETTERS = "orders-dlq"
SNAPSHOTS = "sluice-group-snapshots"
_STILL_LOST = "can't restore them: the group has members"
PATIENCE_SECONDS = 100
"""Time that a working operator gets: it sees new partitions and members within a minute, and scans every 15 seconds."""


class Duty(NamedTuple):
    """Something that Sluice owes a group, until ``is_done()``. It is due when the group was attended for ``due``."""

    promise: str
    details: str
    is_done: Callable
    due: float


@dataclass
class Watched:
    """One ConsumerGroup object. Partitions are pairs of a topic's id and a number.

    Attributes:
        old: the partitions that existed before the object.
        known: those that existed when it was first ready; None until then.
        had: the last offset in each partition, of those that Sluice has had the time to see.
        expired: those of them that Kafka has let expire, with their last values.
        lost_at: when an offset vanished that the group hasn't got back.
        attended: seconds for which the operator could look after the group.
    """

    uid: str
    old: set
    known: set | None = None
    had: dict = field(default_factory=dict)
    expired: dict = field(default_factory=dict)
    lost_at: dict = field(default_factory=dict)
    attended: float = 0.0
    duties: dict = field(default_factory=dict)
    watches_letters: bool = False


class Positions(Subject):
    """Sluice is no super user here, so that single permissions can be taken from it."""

    name = "positions"
    tick_seconds = 5

    def __init__(self, simulation):
        super().__init__(simulation)
        self._watched = {}
        self._denials = {}
        self._ends = {}
        self._skipped = []
        self._changes_read = 0
        self._resets_read = dict.fromkeys(GROUPS, 0)
        self._was_restored = False
        self._operator, self._restarted_at = None, 0.0

    def prepare(self):
        kafka = self.simulation.kafka
        kafka.super_users = set()
        kafka.add_acl(OPERATOR_PRINCIPAL, "All", "Cluster", "kafka-cluster")
        for resource in ("Topic", "Group", "TransactionalId"):
            kafka.add_acl(OPERATOR_PRINCIPAL, "All", resource, "*")
        kafka.create_topic(LETTERS, 1, {"retention.ms": "259200000"})
        self.simulation.cluster.spec["retention"] = {"classes": [{"name": "week", "keep": KEEP}]}

    # Acts

    @action(3, always=True, name=GROUPS, start=("Earliest", "Latest", "Latest"), every=(None, "1m", "1h"))
    def declare(self, name, start, every):
        spec = {"startPosition": {"from": start}} | ({"snapshots": {"every": every}} if every else {})
        self.simulation.consumers.declare(name, **spec)

    @action(1)
    def list_only_orders(self):
        """Shipping also reads customers."""
        self.simulation.consumers.declare(SHIPPING, topics=[ORDERS])

    @action(1.5, name=GROUPS)
    def keep_orders_for(self, name, disk=None):
        rule = {"groups": [name], "atMost": "60d"} | ({"whileDiskBelow": disk} if disk else {})
        retention = {"class": "week", "untilConsumedBy": rule}
        self.simulation.edit(to_topic_key(ORDERS), {"config": None, "retention": retention})

    @action(2)
    def watch_dead_letters(self):
        self.simulation.consumers.declare(INVOICES, deadLetters={"topic": LETTERS, "maxSeconds": 30 * 86_400})

    @action(2, dated=(True, True, False))
    def write_dead_letters(self, dated=True):
        timestamp = None if dated else NO_TIMESTAMP
        self.simulation.kafka.produce(LETTERS, 0, *(NewRecord(None, value, (), timestamp) for value in (b"1", b"2")))

    @action(4, always=True, name=NAMES, partition=range(4))
    def write_to_one_partition(self, name, partition):
        for _ in range(2):
            self.simulation.topics.write(name, partition, b"key")

    @action(1.5, name=NAMES, when=lambda positions, name: name in positions.simulation.kafka.topics)
    def add_partition(self, name):
        """Producers find it at once."""
        number = len(self.simulation.kafka.topics[name].partitions)
        self.simulation.kafka.add_partitions(name, number + 1)
        self.simulation.topics.write(name, number, b"key")

    @action(0.7, name=NAMES, when=lambda positions, name: name in positions.simulation.kafka.topics)
    def create_topic_again(self, name):
        kafka = self.simulation.kafka
        config = dict(kafka.topics[name].config)
        kafka.delete_topic(name)
        kafka.create_topic(name, 2, config)
        self.simulation.topics.write(name, 0, b"key")

    @action(0.5, name=GROUPS, when=lambda positions, name: positions.is_idle(name))
    def delete_group(self, name):
        self.simulation.kafka.delete_group(name)

    @action(1.5, topic=(SNAPSHOTS, SNAPSHOTS, *NAMES), when=lambda positions, topic: topic not in positions._denials)
    def take_right(self, topic):
        """Without any right on a topic, Kafka leaves it out of a group's offsets."""
        kafka, operation = self.simulation.kafka, "Write" if topic == SNAPSHOTS else "All"
        kafka.add_acl(OPERATOR_PRINCIPAL, operation, "Topic", topic, permission="Deny")
        self._denials[topic] = kafka.acls[-1]

    @action(3, always=True, when=lambda positions: positions._denials)
    def give_permissions_back(self):
        self.heal()

    def heal(self):
        while self._denials:
            self.simulation.kafka.remove_acl(self._denials.popitem()[1])

    def is_idle(self, name):
        group = self.simulation.kafka.groups.get(name)
        return group is not None and not group.members

    # Checks

    def notice_restore(self, backup_time, with_statuses):
        self._watched.clear()
        self._was_restored = True

    def tick(self, seconds):
        for name, watched in self._watched.items():
            if self._is_attended(name):
                watched.attended += min(seconds, self.tick_seconds)
            else:
                due = watched.attended + PATIENCE_SECONDS
                watched.duties = {key: duty._replace(due=due) for key, duty in watched.duties.items()}

    def check(self):
        simulation = self.simulation
        if simulation.operator is not self._operator or not simulation.operator.alive:
            self._operator, self._restarted_at = simulation.operator, simulation.now
        changes, self._changes_read = simulation.kafka.journal[self._changes_read :], len(simulation.kafka.journal)
        for name in filter(simulation.consumers.applications.get, GROUPS):
            resets = simulation.consumers.applications[name].resets
            new_resets, self._resets_read[name] = resets[self._resets_read[name] :], len(resets)
            if (body := simulation.get(to_group_key(name))) is None or "deletionTimestamp" in body["metadata"]:
                self._watched.pop(name, None)
                continue
            if name not in self._watched or self._watched[name].uid != body["metadata"]["uid"]:
                self._watched[name] = Watched(body["metadata"]["uid"], set() if self._was_restored else set(self._ends))
            watched, spec = self._watched[name], body["spec"]
            self._check_commits(name, watched, spec, changes)
            self._check_resets(name, watched, new_resets)
            self._check_offsets(name, watched, spec)
            self._check_safety_nets(name, watched, spec, changes)
            watched.duties = {key: duty for key, duty in watched.duties.items() if not duty.is_done()}
            for duty in watched.duties.values():
                if watched.attended >= duty.due:
                    simulation.violate(duty.promise, f"group {name}: {duty.details}")
        self._check_deletions(changes)
        topics = simulation.kafka.topics
        self._ends = {_identify(log): log.end for name in NAMES if name in topics for log in topics[name].partitions}

    def check_calm(self):
        if any(watched.duties for watched in self._watched.values()):
            self.simulation.wait(PATIENCE_SECONDS + 10)

    def expects(self, write):
        """Scheduled snapshots go on, and the advice about offsets that members keep lost names the newest."""
        if isinstance(write, Change):
            return write.kind == "append" and write.subject[0] == SNAPSHOTS
        if write.key.kind == "Event":
            return _STILL_LOST in str(write.body)
        is_lost = _STILL_LOST in self.simulation.get_condition(write.key, "OffsetsKept").get("message", "")
        fields = {"snapshots", "notices", "conditions"} if is_lost else {"snapshots"}
        return write.key.kind == "ConsumerGroup" and set() < (write.body or {}).get("status", {}).keys() <= fields

    def _check_commits(self, name, watched, spec, changes):
        """Sluice's own commits: each continues where the group was, or starts as the spec says, or is reported."""
        for change in changes:
            if change.kind != "offset" or change.subject[0] != name or (log := self._find(change.subject[1:])) is None:
                continue
            partition = _identify(log)
            self._check_expiry(name, watched, log, change)
            since = watched.lost_at.pop(partition, change.time) - 60
            if change.after is None:
                watched.lost_at[partition] = change.time
            if change.principal != OPERATOR_PRINCIPAL:
                if change.after is not None:
                    watched.had.pop(partition, None)
                continue
            previous = watched.had.pop(partition, None) if change.before is None else change.before
            told = self._await_warning(name, log.topic.name, change.time - 60)
            if change.after is None or change.after == previous:
                continue
            if previous is not None:
                if self._is_kept_for(name, log):
                    self._skipped.append((name, log, range(previous, change.after)))
                details = f"Sluice has moved it from {previous} to {change.after} in {log.place}"
                self._demand(
                    watched,
                    "no group is moved without being told",
                    details,
                    self._await_warning(name, "", since),
                )
            elif (
                _get_start(spec) == "Latest"
                and partition in watched.old
                and change.after < self._ends.get(partition, 0)
            ):
                details = f"Sluice has committed {change.after} in {log.place}, which ends at {log.end}"
                self._demand(watched, "a group with from: Latest gets no old records without being told", details, told)

    def _check_expiry(self, name, watched, log, change):
        """In place of an offset that it has seen expire, Sluice commits only one that the group has had."""
        partition = _identify(log)
        has_expired = watched.expired.pop(partition, None) is not None
        if change.after is None and change.cause == "expiry" and partition in watched.had:
            watched.expired[partition] = change.before
        if not has_expired or change.after is None or change.principal != OPERATOR_PRINCIPAL:
            return
        earlier = (one for one in self.simulation.kafka.journal if one.kind == "offset" and one.time < change.time)
        if not any(one.subject == change.subject and one.after == change.after for one in earlier):
            details = f"group {name}: Sluice has committed {change.after} in {log.place}"
            self.simulation.violate("no start position replaces an offset that has expired", details)

    def _check_deletions(self, changes):
        """Sluice's own deletions of records that it has moved a group over."""
        if not self._skipped:
            return
        for change in changes:
            if change.kind != "remove" or change.principal != OPERATOR_PRINCIPAL:
                continue
            for name, log, offsets in self._skipped:
                gone = [record.offset for record in change.records if record.offset in offsets]
                if gone and self._find(change.subject) is log and self._is_kept_for(name, log):
                    details = f"group {name} has never read {gone} of {log.place}"
                    self.simulation.violate("Sluice deletes no record that is kept for a group", details)

    def _check_resets(self, name, watched, resets):
        """Members that skip the first records of a new partition."""
        if watched.known is None:
            return
        for reset in resets:
            log = self._find(reset.place)
            if log is None or log.topic.id != reset.topic_id:
                continue
            if _identify(log) in watched.known or reset.before is not None or reset.after <= log.start:
                continue
            told = self._await_warning(name, log.topic.name, 0)

            def is_done(log=log, told=told):
                spec = self.simulation.get(to_group_key(name))["spec"]  # it may change before Sluice can notice
                if _get_start(spec) == "Client" or log.topic.name not in spec["topics"]:
                    return True
                offset = self.simulation.consumers.get_offsets(name).get(log.place, 0)
                return told() or self._find(log.place) is not log or (self.is_idle(name) and offset <= log.start)

            if self.simulation.consumers.applications[name].member is not None:
                details = f"its members start at {reset.after} in {log.place}"
                self._demand(
                    watched, "no group misses the start of a new partition without being told", details, is_done
                )

    def _check_offsets(self, name, watched, spec):
        """Offsets that exist: they stay in the log, and lie in topics that Sluice watches."""
        simulation = self.simulation
        if watched.known is None and self._is_attended(name):
            watched.known = {_identify(log) for topic in simulation.kafka.topics.values() for log in topic.partitions}
        started = simulation.get_status(to_group_key(name)).get("topicIds", {})
        for place, offset in simulation.consumers.get_offsets(name).items():
            if (log := self._find(place)) is None:
                continue
            if place[0] in started and place[0] in spec["topics"] and self._is_attended(name):
                watched.had[_identify(log)] = offset

            def has_ended(place=place, offset=offset):
                present = simulation.get(to_group_key(name))["spec"]
                return simulation.consumers.get_offsets(name).get(place) != offset or present != spec

            if place[0] not in spec["topics"]:
                told = self._await_warning(name, place[0], 0)
                promise = "a topic with offsets outside of spec.topics is named"
                self._demand(watched, promise, place[0], lambda told=told, ended=has_ended: ended() or told())
            elif offset < log.start and _get_start(spec) != "Client" and self.is_idle(name):
                details = f"it stands at {offset} in {place}, where a client would skip all that is left"
                promise = "a group without members stands within the log"
                self._demand(watched, promise, details, lambda ended=has_ended: ended() or not self.is_idle(name))

    def _check_safety_nets(self, name, watched, spec, changes):
        simulation, key = self.simulation, to_group_key(name)
        letters = simulation.get_condition(key, "DeadLettersWithinLimit")
        for change in changes:
            if change.kind == "remove" and change.subject[0] == LETTERS and change.records and watched.watches_letters:
                told = self._await_warning(name, LETTERS, change.time, "deleted")
                self._demand(watched, "dead letters aren't deleted without a warning", f"{len(change.records)}", told)
        watched.watches_letters = "deadLetters" in spec and "deadLetters" in simulation.get_status(key)
        if letters.get("message", "").startswith("the age of the dead letters"):
            simulation.violate("the age of dead letters is known, or the condition says why not", letters["message"])
        if simulation.get_status(key).get("deadLetters", {}).get("oldest", "").startswith("1970"):
            simulation.violate("a dead letter without a timestamp doesn't count as old", letters)
        taken = simulation.get_condition(key, "SnapshotsTaken")
        if taken.get("status") == "False" and not self._was_restored:
            since = datetime.fromisoformat(taken["lastTransitionTime"]).timestamp()
            told = self._await_warning(name, SNAPSHOTS, since - 60)

            def is_done():
                """A killed operator may owe an Event. The next one sends it if the trouble lasts."""
                has_ended = simulation.get_condition(key, "SnapshotsTaken").get("status") != "False"
                return told() or (has_ended and self._restarted_at >= since)

            if simulation.now - since < 60:
                self._demand(watched, "snapshots don't fail without an Event", taken["message"], is_done)

    def _demand(self, watched, promise, details, is_done):
        if (promise, details) not in watched.duties and not is_done():
            watched.duties[promise, details] = Duty(promise, details, is_done, watched.attended + PATIENCE_SECONDS)

    def _await_warning(self, name, subject, since, word=""):
        """A function that says whether the group has had a warning with these words: an Event, or in its status."""
        simulation, key = self.simulation, to_group_key(name)

        def is_told():
            notices = simulation.find_notices(key, since)
            texts = [one.text for one in notices if one.type in ("Warning", "DeadLettersWithinLimit=False")]
            texts += [one["message"] for one in simulation.get_status(key).get("notices", ())]
            return any(subject in text and word in text for text in texts)

        return is_told

    def _is_kept_for(self, name, log):
        retention = self.simulation.get_status(to_topic_key(log.topic.name)).get("retention", {})
        rule = retention.get("untilConsumedBy", {})
        return name in rule.get("groups", ()) and not is_disk_full(self.simulation.kafka, rule)

    def _is_attended(self, name):
        simulation = self.simulation
        is_allowed = self._denials.keys() <= {SNAPSHOTS}
        is_ready = simulation.is_ready(CLUSTER) and simulation.is_ready(to_group_key(name))
        return is_allowed and is_ready and simulation.faults.is_calm()

    def _find(self, place):
        topic = self.simulation.kafka.topics.get(place[0])
        return topic.partitions[place[1]] if topic and place[1] < len(topic.partitions) else None


def is_disk_full(kafka, rule):
    """Whether a broker's disk has reached the ``whileDiskBelow`` of an ``untilConsumedBy``."""
    limit = int(rule.get("whileDiskBelow", "100%").removesuffix("%"))
    return any(100 * broker.other_bytes >= limit * broker.disk_bytes for broker in kafka.brokers.values())


def _identify(log):
    return log.topic.id, log.place[1]


def _get_start(spec):
    return spec.get("startPosition", {}).get("from", "Earliest")
