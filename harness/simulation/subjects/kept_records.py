"""Checks that no record is deleted before its retention, minimum retention or hold ends.

It also checks that a change which deletes records earlier has an exact confirmation.
"""

from typing import NamedTuple

from harness.simulation.subject import Subject, to_seconds
from harness.simulation.subjects.retention import GROUP, MEANINGS, NEVER
from harness.simulation.subjects.topics import NAMES, to_topic_key

_POLICY, _RETENTION, _LAG = "cleanup.policy", "retention.ms", "min.compaction.lag.ms"
_DEFAULTS = {_POLICY: "delete", _RETENTION: "604800000"}
_SIZE = "retention.bytes"
_NOTATION = "Kafka gets a value with one clear meaning in its own notation"
_MINIMUM_RETENTION = "no record goes before its floor ends"
_CONFIRMATION = "no record goes early without a consent to that very value"

_REQUEST_SECONDS = 0.1
"""The manual: Sluice doesn't see first records that are written while its request is on the way."""


class Keeping(NamedTuple):
    """For how long a topic keeps records, and whether compaction may remove them earlier."""

    seconds: float
    is_compacted: bool

    def lower_to(self, other):
        return Keeping(min(self.seconds, other.seconds), self.is_compacted or other.is_compacted)


class Floor(NamedTuple):
    class_: str
    written: float
    end: float


def _read_keeping(config):
    policy, milliseconds = (_DEFAULTS | config)[_POLICY], int((_DEFAULTS | config)[_RETENTION])
    is_paused = int(config.get(_LAG, 0)) == 2**63 - 1
    seconds = milliseconds / 1000 if milliseconds >= 0 and "delete" in policy else NEVER
    return Keeping(seconds, "compact" in policy and not is_paused)


def _find_time(record):
    return record.timestamp / 1000 if record.timestamp >= 0 else record.appended


class KeptRecords(Subject):
    """Reads Kafka's journal, and holds each change to what `Retention` says that users asked for.

    Settings by which Kafka will remove a record too early count as its removal.
    """

    name = "kept_records"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._read = 0
        self._promises = {}
        """By topic, the `Keeping` with which its Topic was last ready, less what was given up since."""
        self._classes = {}
        """By topic, its class at the last check, if its Topic was ready and Kafka had the class's settings."""
        self._minimum_retentions = {}
        """By topic, partition and offset."""
        self._enforced = {}
        """The reasons of the holds that have been in force."""
        self._lost_at = {}
        self._held_at = {}
        self._was_restored = False

    def notice_restore(self, backup_time, with_statuses):
        # The manual: minimum retentions are in statuses, and a hold without its status doesn't know the previous
        # policy.
        self._minimum_retentions.clear()
        self._classes.clear()
        self._enforced = {key: reason for key, reason in self._enforced.items() if reason == "Enforced"}
        self._was_restored = True
        for key in self.simulation.retention.holds:
            for held in (self.simulation.get(key) or {}).get("status", {}).get("topics", []):
                self._note_outdated_policy(held["name"], held["cleanupPolicy"])

    def check(self):
        simulation, classes = self.simulation, {name: self._find_class(name) for name in NAMES}
        self._classes = {name: class_ for name, class_ in classes.items() if class_ == self._classes.get(name)}
        changes, self._read = simulation.kafka.journal[self._read :], len(simulation.kafka.journal)
        for change in changes:
            self._follow(change)
        self._classes = classes
        for name in NAMES:
            if name in simulation.kafka.topics:
                if any(change.kind == "topic config" and change.subject == name for change in changes):
                    self._check_minimum_retentions_ahead(name)
                if "Invalid value" in (message := simulation.get_condition(to_topic_key(name)).get("message", "")):
                    simulation.violate(_NOTATION, message)
                if simulation.is_ready(to_topic_key(name)):
                    self._note_promise(name)
        self._note_holds()
        self._check_offsets()

    def _follow(self, change):
        name = change.subject[0] if change.kind in ("append", "remove") else change.subject
        if change.kind == "acl" and change.after:
            self._check_rule(change.after)
        elif change.kind == "offset" and change.cause == "expiry":
            self._note_expiry(change.subject[1:])
        elif name not in NAMES:
            return
        elif change.kind == "topic config":
            self._check_settings(name, change)
        elif change.kind == "append" and "atLeast" in (class_ := self._classes.get(name) or {}):
            for record in change.records:
                end = record.appended + to_seconds(class_["atLeast"]) - 1
                self._minimum_retentions[*change.subject, record.offset] = Floor(class_["name"], record.appended, end)
        elif change.kind == "remove":
            self._lost_at[name] = change.time
            for record in change.records:
                self._check_removal(name, change, record)
        elif change.kind == "delete topic":
            self._lost_at[name] = change.time
            self._check_deletion(name, change)

    # Retention

    def _read_wish(self, name):
        """The class that a Topic names, or None, and the settings that it asks for."""
        spec = self.simulation.get(to_topic_key(name))["spec"]
        config = {key: MEANINGS.get(text, text) for key, text in spec.get("config", {}).items()}
        for class_ in self.simulation.retention.list_classes():
            if class_["name"] == spec.get("retention", {}).get("class"):
                keep = str(int(to_seconds(class_["keep"]) * 1000))
                return class_, {_POLICY: "delete"} | config | {_RETENTION: keep}
        return None, config

    def _find_class(self, name):
        # A changed class doesn't change the Topic's generation, so Ready may be of the class as it was.
        topic = self.simulation.kafka.topics.get(name)
        if topic is None or not self.simulation.is_ready(to_topic_key(name)):
            return None
        class_, wish = self._read_wish(name)
        return class_ if class_ and topic.setting(_RETENTION) == wish[_RETENTION] else None

    def _check_meanings(self, name):
        """Holds, minimum retentions and restores affect the policy and the time, but nothing else affects the size."""
        simulation = self.simulation
        if simulation.is_ready(to_topic_key(name)) and (size := self._read_wish(name)[1].get(_SIZE)):
            config = simulation.kafka.topics[name].config
            if config.get(_SIZE) != size and config.get(_POLICY) != "":
                simulation.violate(_NOTATION, f"{name} asks for {size} bytes, and has {config}")

    def _note_promise(self, name):
        """An adopted topic keeps the settings that its Topic doesn't name. A restored one keeps more for a while."""
        config, (class_, wish) = self.simulation.kafka.topics[name].config, self._read_wish(name)
        if config.get(_POLICY) != "" and class_ == self._classes[name]:
            self._promises[name] = _read_keeping(config).lower_to(_read_keeping(wish))

    def _check_settings(self, name, change):
        if (promise := self._promises.get(name)) is None:
            return
        keeping = _read_keeping(change.after)
        if change.after.get(_POLICY) == "" and change.after.get(_RETENTION) != change.before.get(_RETENTION):
            self._note_resting_retention(name, change)
            return
        self._promises[name] = promise.lower_to(keeping)
        if self._promises[name] == promise or not self._had_records(name, change.time):
            return
        given, policy = (
            self.simulation.retention.confirmations[name],
            set((_DEFAULTS | change.after)[_POLICY].split(",")),
        )
        to_policy = any(key == _POLICY and set(value.split(",")) == policy for key, value in given)
        begins_to_delete = "delete" not in (_DEFAULTS | change.before)[_POLICY]
        to_time = self._has_confirmation(name, change.after) or (to_policy and begins_to_delete)
        if (keeping.seconds < promise.seconds and not to_time) or (
            keeping.is_compacted > promise.is_compacted and not to_policy
        ):
            self.simulation.violate(_CONFIRMATION, f"{name} had {promise}, and gets {change.after}")

    def _note_resting_retention(self, name, change):
        """The retention of a held topic counts when the hold has ended."""
        if self._has_confirmation(name, change.after) or not self._had_records(name, change.time):
            self._promises[name] = self._promises[name].lower_to(_read_keeping(change.after | {_POLICY: "delete"}))

    def _has_confirmation(self, name, config):
        retention, milliseconds = self.simulation.retention, (_DEFAULTS | config)[_RETENTION]
        of_classes = any(int(milliseconds) in keeps for keeps in retention.class_confirmations.values())
        return of_classes or (_RETENTION, milliseconds) in retention.confirmations[name]

    def _had_records(self, name, time):
        topic = self.simulation.kafka.topics.get(name)
        records = (one for partition in topic.partitions for one in partition.records()) if topic else ()
        return self._lost_at.get(name, 0) >= time or any(one.appended < time - _REQUEST_SECONDS for one in records)

    def _check_removal(self, name, change, record):
        what = f"{change.cause} removed offset {record.offset} of {change.subject}"
        self._check_holds(name, change, what)
        self._check_minimum_retention(
            self._minimum_retentions.pop((*change.subject, record.offset), None), change.time, what
        )
        if change.cause == "DeleteTopics" or (promise := self._promises.get(name)) is None:
            return
        is_young = change.time - _find_time(record) < promise.seconds - 1
        if not promise.is_compacted if change.cause == "compaction" else is_young:
            self.simulation.violate(_CONFIRMATION, f"{what}, despite {promise}")

    # Minimum retentions

    def _check_minimum_retentions_ahead(self, name):
        """Kafka removes records from the start of a partition, so each stays as long as those before it."""
        topic = self.simulation.kafka.topics[name]
        seconds = _read_keeping(topic.config).seconds
        for partition in topic.partitions:
            newest = 0
            for record in partition.records():
                newest = max(newest, _find_time(record))
                what = f"offset {record.offset} of {partition.place} goes by {topic.config}"
                minimum = self._minimum_retentions.get((*partition.place, record.offset))
                self._check_minimum_retention(minimum, max(newest + seconds, self.simulation.now), what)

    def _check_minimum_retention(self, minimum, time, what):
        if minimum is None or time >= minimum.end:
            return
        if not any(
            given > minimum.written for given in self.simulation.retention.class_confirmations[minimum.class_].values()
        ):
            self.simulation.violate(_MINIMUM_RETENTION, f"{what}, {time - minimum.written:.0f} s after it was written")

    # Holds

    def _note_holds(self):
        simulation = self.simulation
        for key, (name, end) in simulation.retention.holds.items():
            ready, topic = simulation.get_condition(key), simulation.kafka.topics.get(name)
            since = self._held_at.setdefault(key, simulation.now - 60)
            if end <= simulation.now:
                self._enforced.pop(key, None)
            elif ready.get("reason") in ("Enforced", "Watched") and topic and topic.config.get(_POLICY) == "":
                self._enforced[key] = ready["reason"]
            if ready.get("reason") == "HoldBroken" and self._lost_at.get(name, 0) < since:
                simulation.violate("no alarm is raised for a hold that holds", ready)

    def _note_outdated_policy(self, name, policy):
        """The manual: a topic that was freed, changed and held again since the backup gets the backup's policy."""
        kafka = self.simulation.kafka
        if name not in self._promises or name not in kafka.topics or kafka.topics[name].config.get(_POLICY) != "":
            return
        changes = [one for one in kafka.journal if one.kind == "topic config" and one.subject == name]
        policies = [previous for one in changes if (previous := (_DEFAULTS | one.before)[_POLICY])]
        if policies and policies[-1] != policy:
            keeping = _read_keeping(kafka.topics[name].config | {_POLICY: policy})
            self._promises[name] = self._promises[name].lower_to(keeping)

    def _check_holds(self, name, change, what):
        for key, (topic, end) in self.simulation.retention.holds.items():
            if topic == name and key in self._enforced and change.time < end:
                self.simulation.violate("no record goes before its hold ends", f"{what}, despite {key}")

    def check_calm(self):
        for name in NAMES:
            self._check_meanings(name)
            topic, holds = self.simulation.kafka.topics.get(name), self.simulation.retention.holds.values()
            is_held = any(of == name and end > self.simulation.now - 60 for of, end in holds)
            if topic and topic.config.get(_POLICY) == "" and not is_held and not self._was_restored:
                self.simulation.violate("a topic gets its policy back after its last hold", name)

    # Windows

    def _check_rule(self, acl):
        is_shut = acl.name in NAMES and (acl.permission, acl.operation) == ("Deny", "Write")
        if is_shut and acl.name not in self.simulation.retention.deletions:
            self.simulation.violate("producers are refused only after their Topic was deleted", acl)

    def _check_deletion(self, name, change):
        self._check_holds(name, change, f"topic {name} was deleted")
        due = self.simulation.retention.deletions.pop(name, NEVER)
        if change.time < due:
            details = f"{name}, {due - change.time:.0f} s early"
            self.simulation.violate("a topic goes only when its Topic was deleted, and its window is over", details)
        self._promises.pop(name, None)

    def _note_expiry(self, place):
        """Sluice can't save an offset that expires before the window has begun."""
        retention, name = self.simulation.retention, place[0]
        if not (retention.find_open_window(name) or {}).get("status", {}).get("groups"):
            retention.offsets.get(name, set()).discard(place)

    def _check_offsets(self):
        simulation, group = self.simulation, self.simulation.kafka.groups.get(GROUP)
        if "OffsetFetch" in simulation.kafka.refuses:  # the manual: it saves no offsets of groups that it may not see
            simulation.retention.offsets.clear()
        while simulation.retention.restores:
            name, places = simulation.retention.restores.pop()
            if missing := sorted(places - set(group.offsets if group else ())):
                simulation.violate("a restore that succeeds brings the offsets back", f"{missing} of {name}")
