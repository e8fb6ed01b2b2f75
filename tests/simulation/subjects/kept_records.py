"""Checks: no record goes before its time, its floor or its hold's end, or without a consent to that very value."""

from typing import NamedTuple

from tests.simulation.subject import Subject, to_seconds
from tests.simulation.subjects.cluster import CLUSTER
from tests.simulation.subjects.retention import GROUP
from tests.simulation.subjects.topics import NAMES, to_topic_key

_FOR_EVER = float("inf")
_DEFAULT_MS = "604800000"


class Promise(NamedTuple):
    """The retention with which a Topic was last ready."""

    seconds: float
    is_compacted: bool
    class_: str | None
    floor_seconds: float


class KeptRecords(Subject):
    """Reads Kafka's journal, and holds each removal to what `Retention` says that users asked for."""

    name = "kept_records"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._read = 0
        self._promises = {}
        self._settings_changed = {}
        self._floors = {}
        """By topic, partition and offset: the class, and the end of the floor."""
        self._enforced = set()
        self._lost = set()

    def notice_restore(self, backup_time, with_statuses):
        # The manual: floors are in statuses, and a hold without its status doesn't know the former policy.
        self._floors.clear()

    def check(self):
        simulation = self.simulation
        changes, self._read = simulation.kafka.journal[self._read :], len(simulation.kafka.journal)
        for change in changes:
            name = change.subject[0] if change.kind in ("append", "remove") else change.subject
            if name in NAMES:
                self._follow(name, change)
        for key, (name, _) in simulation.retention.holds.items():
            reason = simulation.get_condition(key).get("reason")
            if reason == "Enforced":
                self._enforced.add(key)
            elif reason == "HoldBroken" and name not in self._lost:
                simulation.violate("no alarm is raised for a hold that holds", simulation.get_condition(key))
        for name in NAMES:
            if simulation.is_ready(to_topic_key(name)) and name in simulation.kafka.topics:
                self._note_promise(name)
        while simulation.retention.restores:
            self._check_offsets(*simulation.retention.restores.pop())

    def _follow(self, name, change):
        promise = self._promises.get(name)
        if change.kind == "topic config":
            self._settings_changed[name] = change.time
        elif change.kind == "append" and promise and promise.floor_seconds and self._is_still_wanted(name, promise):
            for record in change.records:
                self._floors[*change.subject, record.offset] = promise.class_, record.appended, promise.floor_seconds
        elif change.kind == "remove":
            self._lost.add(name)
            for record in change.records:
                self._check_removal(name, change, record)
        elif change.kind == "delete topic":
            self._lost.add(name)
            self._check_deletion(name, change)

    def _is_still_wanted(self, name, promise):
        return self.simulation.is_ready(to_topic_key(name)) and self._read_promise(name) == promise

    def _read_promise(self, name):
        spec = self.simulation.get(to_topic_key(name))["spec"]
        config, class_name = spec.get("config", {}), spec.get("retention", {}).get("class")
        policy = config.get("cleanup.policy", "delete")
        if class_name:
            [class_] = [one for one in self._list_classes() if one["name"] == class_name]
            floor = to_seconds(class_.get("atLeast", "0s"))
            return Promise(to_seconds(class_["keep"]), "compact" in policy, class_name, floor)
        milliseconds = int(config.get("retention.ms", _DEFAULT_MS))
        seconds = milliseconds / 1000 if milliseconds >= 0 and "delete" in policy else _FOR_EVER
        return Promise(seconds, "compact" in policy, None, 0)

    def _list_classes(self):
        return self.simulation.get(CLUSTER)["spec"]["retention"]["classes"]

    def _note_promise(self, name):
        # A changed class doesn't change the Topic's generation, so Ready may be of the class as it was.
        promise, topic = self._read_promise(name), self.simulation.kafka.topics[name]
        policy, milliseconds = topic.setting("cleanup.policy"), topic.number("retention.ms")
        if not policy or (promise.class_ and milliseconds != promise.seconds * 1000):
            return
        # An adopted topic keeps the settings that its Topic doesn't name.
        named = self.simulation.get(to_topic_key(name))["spec"].get("config", {})
        if "cleanup.policy" not in named and "compact" in policy:
            promise = promise._replace(is_compacted=True)
        if "retention.ms" not in named and "delete" in policy and milliseconds >= 0:
            promise = promise._replace(seconds=min(promise.seconds, milliseconds / 1000))
        self._promises[name] = promise

    def _check_removal(self, name, change, record):
        simulation, retention = self.simulation, self.simulation.retention
        what = f"{change.cause} removed offset {record.offset} of {change.subject}"
        self._check_holds(name, change, what)
        if floor := self._floors.pop((*change.subject, record.offset), None):
            class_, written, seconds = floor
            is_lifted = any(time > written for time in retention.class_consents[class_].values())
            if change.time < written + seconds - 1 and not is_lifted:
                simulation.violate(
                    "no record goes before its floor ends", f"{what} after {change.time - written:.0f} s"
                )
        promise = self._promises.get(name)
        if change.cause == "DeleteTopics" or promise is None:
            return
        age = change.time - (record.timestamp / 1000 if record.timestamp >= 0 else record.appended)
        is_promised = not promise.is_compacted if change.cause == "compaction" else age < promise.seconds - 1
        # A topic without records needs no consent, and its Topic may not have been seen ready with the new settings.
        is_older = record.appended <= self._settings_changed.get(name, 0)
        if is_promised and is_older and not self._has_consent(name, promise, change.cause):
            settings = simulation.kafka.topics[name].config
            simulation.violate("no record goes early without a consent to that very value", f"{what}: {settings}")

    def _has_consent(self, name, promise, cause):
        retention, topic = self.simulation.retention, self.simulation.kafka.topics.get(name)
        if topic is None:
            return True  # its settings are gone
        given = retention.consents[name]
        policy = set(topic.setting("cleanup.policy").split(","))
        if any(key == "cleanup.policy" and set(value.split(",")) == policy for key, value in given):
            return True
        milliseconds = topic.number("retention.ms")
        of_classes = any(milliseconds in keeps for keeps in retention.class_consents.values())
        return cause != "compaction" and (("retention.ms", str(milliseconds)) in given or of_classes)

    def _check_holds(self, name, change, what):
        for key, (topic, end) in self.simulation.retention.holds.items():
            if topic == name and key in self._enforced and change.time < end:
                self.simulation.violate("no record goes before its hold ends", f"{what}, despite {key}")

    def _check_deletion(self, name, change):
        self._check_holds(name, change, f"topic {name} was deleted")
        due = self.simulation.retention.deletions.pop(name, _FOR_EVER)
        if change.time < due:
            details = f"{name}, {due - change.time:.0f} s early"
            self.simulation.violate("a topic goes only when its Topic was deleted, and its window is over", details)
        self._promises.pop(name, None)
        self._floors = {place: floor for place, floor in self._floors.items() if place[0] != name}

    def _check_offsets(self, name, before):
        group = self.simulation.kafka.groups.get(GROUP)
        if missing := [place for place in before if group is None or place not in group.offsets]:
            self.simulation.violate("a restore that succeeds brings the offsets back", f"{missing} of {name}")
