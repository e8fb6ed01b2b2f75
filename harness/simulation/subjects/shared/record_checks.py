"""Checks: no record leaves Kafka before its retention, minimum retention, holds, window and readers allow it."""

import math
from collections import defaultdict
from datetime import datetime
from typing import NamedTuple

from harness.simulation.subject import Subject, to_seconds
from harness.simulation.subjects.archives.model import list_values_between
from harness.simulation.subjects.shared.topics import CLASSES, KEYS, NAMES, OLD_CONFIRMATION
from sluice.api.objects import key_of

_POLICY, _RETENTION = "cleanup.policy", "retention.ms"
_REQUEST_SECONDS = 1
"""Sluice acts on what it has read a moment before."""


class Retention(NamedTuple):
    """The ages from which records may go: when ``groups`` have read them, in any case, and by compaction."""

    consumed: float
    unconsumed: float
    compacted: float
    groups: frozenset

    def covers(self, other):
        """Whether it allows each removal that the other allows."""
        has_no_more_groups = self.groups <= other.groups or self.unconsumed <= other.consumed
        return has_no_more_groups and all(own <= its for own, its in zip(self[:3], other[:3], strict=True))


def _read_retention(spec):
    policy, chosen = spec["config"][_POLICY], spec.get("retention", {})
    class_, rule = CLASSES.get(chosen.get("class")), chosen.get("untilConsumedBy", {})
    keep = to_seconds(class_["keep"]) if class_ else int(spec["config"][_RETENTION]) / 1000
    by_time = keep if "delete" in policy and keep > 0 else math.inf
    compacted = (keep if class_ else 0) if "compact" in policy else math.inf
    extra = to_seconds(rule.get("atMost", "0s"))
    return Retention(by_time, by_time + extra, compacted, frozenset(rule.get("groups", ())))


def _to_time(text):
    return datetime.fromisoformat(text).timestamp()


class RecordChecks(Subject):
    """Reads Kafka's journal, and holds each removal to all that users have asked for."""

    name = "record_checks"

    def prepare(self):
        self._read = 0
        self._allowed = {name: set() for name in NAMES}
        """The retentions that a topic may have: the last one that was ready, and those confirmed since."""
        self._was_empty = dict.fromkeys(NAMES, True)
        self._compacted_freely_at, self._lags = defaultdict(float), {}
        self._minimum_retention_seconds, self._minimum_retentions = {}, {}
        self._holds, self._windows, self._stale_windows = {}, {}, set()
        self._deletable_from, self._ever_deletable_from = {}, {}
        self._was_restored = False
        self.simulation.kubernetes.watch(self._note_deletion, {"Topic"})

    def notice_restore(self, backup_time, with_statuses):
        # The manual: minimum retentions are in statuses, and a window that a backup brings back has to start again.
        for known in (self._minimum_retention_seconds, self._minimum_retentions, self._holds, self._windows):
            known.clear()
        self._stale_windows = {body["metadata"]["uid"] for body in self.simulation.kubernetes.peek_all("DeletedTopic")}
        self._deletable_from = dict(self._ever_deletable_from)
        self._was_restored = True
        # Kafka's settings don't show for whom records are kept, so there the backup's word counts.
        for name, body in ((name, self.simulation.get(key)) for name, key in KEYS.items()):
            if body and (retention := _read_retention(body["spec"])).groups:
                self._allowed[name].add(retention)

    def is_in_window(self, name):
        """Whether a deletion window has said that it keeps the topic's records and offsets, and is still open."""
        window = self.simulation.topics.find_open_window(name)
        return window is not None and self._windows.get(name) == window["metadata"]["uid"]

    def check(self):
        simulation = self.simulation
        changes, self._read = simulation.kafka.journal[self._read :], len(simulation.kafka.journal)
        unreleased = {key_of(body) for body in simulation.topics.list_holds()}
        self._holds = {key: names for key, names in self._holds.items() if key in unreleased}
        for name in NAMES:
            self._note_confirmation(name)
        for change in changes:
            self._follow(change)
        for name in NAMES:
            self._note_promises(name)
        self._note_holds()

    def _follow(self, change):
        name = change.subject[0] if change.kind in ("append", "remove") else change.subject
        if change.kind not in ("append", "remove", "partitions", "delete topic") or name not in NAMES:
            return
        if (
            change.kind == "append"
            and (seconds := self._find_minimum_retention(name))
            and self._minimum_retention_seconds.get(name)
        ):
            self._minimum_retentions |= {
                (*change.subject, one.offset): one.appended + seconds - 1 for one in change.records
            }
        elif change.kind == "remove":
            for record in change.records:
                self._check_removal(name, change, record)
        elif change.kind == "partitions":
            self._check_growth(name, change)
        elif change.kind == "delete topic":
            self._check_deletion(name, change)

    # What users have asked for

    def _note_confirmation(self, name):
        simulation, topic = self.simulation, self.simulation.kafka.topics.get(name)
        is_empty = topic is None or not any(partition.records() for partition in topic.partitions)
        if body := simulation.get(KEYS[name]):
            has_consent = body["spec"].get("allowShorterRetention", {}).keys() - OLD_CONFIRMATION.keys()
            if has_consent or is_empty or self._was_empty[name]:
                self._allowed[name].add(_read_retention(body["spec"]))
        self._was_empty[name] = is_empty
        # Kafka compacts a record that it has cleaned before whatever its age, so the lag protects only later records.
        lags = {one.compacted for one in self._allowed[name]}
        if lags != self._lags.get(name) or simulation.erasures.may_compact_early(name):
            self._compacted_freely_at[name], self._lags[name] = simulation.now, lags

    def _find_minimum_retention(self, name):
        if self.simulation.is_ready(KEYS[name]):
            class_ = CLASSES.get(self.simulation.get(KEYS[name])["spec"].get("retention", {}).get("class"), {})
            return to_seconds(class_.get("atLeast", "0s"))
        return 0

    def _note_promises(self, name):
        simulation, topic = self.simulation, self.simulation.kafka.topics.get(name)
        is_current = topic is not None and simulation.get_status(KEYS[name]).get("topicId") == topic.id
        is_current = is_current and simulation.is_ready(KEYS[name])
        wish = _read_retention(simulation.get(KEYS[name])["spec"]) if is_current else None
        # A status from a backup says Ready before Sluice has looked.
        is_current = is_current and (not self._was_restored or self._has_settings(name, wish))
        self._minimum_retention_seconds[name] = is_current and self._find_minimum_retention(name)
        if is_current and any(one.covers(wish) for one in self._allowed[name]):
            self._allowed[name] = {wish}
        window = simulation.topics.find_open_window(name)
        if window and window["metadata"]["uid"] not in self._stale_windows and "until" in window.get("status", {}):
            self._windows[name] = window["metadata"]["uid"]
        elif name in self._windows and not window:
            del self._windows[name]
            if is_current and not self._was_restored:
                self._deletable_from.pop(name, None)

    def _note_holds(self):
        simulation, topics = self.simulation, self.simulation.kafka.topics
        for body in simulation.topics.list_holds():
            names, ready = body["spec"]["topics"], simulation.get_condition(key_of(body))
            is_set = all(name in topics and topics[name].config.get(_POLICY) == "" for name in names)
            if is_set and ready.get("reason") in ("Enforced", "Watched"):
                self._holds[key_of(body)] = names
            if ready.get("reason") == "HoldBroken" and not self._was_restored:
                simulation.violate("no alarm is raised for a hold that holds", ready)

    def _note_deletion(self, change, body):
        metadata, spec = body["metadata"], body["spec"]
        if ("deletionTimestamp" in metadata or change == "DELETED") and spec.get("deletionPolicy") == "Delete":
            name = spec.get("topicName", metadata["name"])
            start = _to_time(metadata["deletionTimestamp"]) if "deletionTimestamp" in metadata else self.simulation.now
            due = start + to_seconds(spec.get("deletionWindow", "0s")) - 1
            for known in (self._deletable_from, self._ever_deletable_from):
                known[name] = min(due, known.get(name, math.inf))

    # Removals

    def _check_removal(self, name, change, record):
        violate, what = self.simulation.violate, f"{change.cause} removed offset {record.offset} of {change.subject}"
        if holds := [key.name for key, names in self._holds.items() if name in names]:
            violate("a held topic loses nothing", f"{what}, despite {holds}")
        if change.time < self._minimum_retentions.pop((*change.subject, record.offset), 0):
            violate("no record goes before its floor ends", what)
        is_tombstone = change.cause == "compaction" and record.value is None  # its end may have been set long before
        if is_tombstone or change.cause == "DeleteTopics":
            return
        if self.is_in_window(name) and "atMost" not in self.simulation.topics.find_open_window(name)["spec"]:
            violate("a topic in its deletion window loses nothing", what)
        if not any(self._allows(retention, change, record) for retention in self._allowed[name]):
            violate("no record goes before its retention and its consumers allow it", f"{what}: {self._allowed[name]}")
        if change.cause != "compaction" and self._is_in_grace_period(name, change.time, record):
            violate("no record expires while consumers catch up after a restore", what)
        if change.cause == "DeleteRecords" and (replay := self._find_reader(change, record)):
            violate("Sluice keeps the records that a running replay has yet to copy", f"{what}: {replay.key}")

    def _allows(self, retention, change, record):
        (name, partition), age = change.subject, change.time - record.timestamp / 1000 + 1
        if change.cause == "compaction":
            is_free = record.appended <= self._compacted_freely_at[name] and retention.compacted < math.inf
            return is_free or age >= retention.compacted
        offsets, times = (
            self.simulation.clients.find_history(name).offsets,
            (change.time - _REQUEST_SECONDS, change.time),
        )
        is_consumed = all(
            any((offset or 0) > record.offset for offset in list_values_between(offsets[group, partition], *times))
            for group in retention.groups
        )
        return age >= (retention.consumed if is_consumed else retention.unconsumed)

    def _is_in_grace_period(self, name, time, record):
        topic = self.simulation.get(KEYS[name])
        if topic and not self._was_restored:
            for window in self.simulation.topics.list_windows(name):
                restored, spec = window.get("status", {}).get("restored"), window["spec"]
                is_unchanged = self._allowed[name] == {_read_retention(spec["former"]["spec"])}
                if restored and is_unchanged and "atMost" not in spec:
                    return record.appended < _to_time(restored["at"]) < time - 1 < _to_time(restored["until"]) - 2
        return False

    def _find_reader(self, change, record):
        """A replay that copies all of its range from Kafka, and lacks this record."""
        (name, partition), copies = change.subject, self.simulation.replay_checks.copies
        for replay in self.simulation.replays.all.values():
            is_plain = replay.spec.get("source") == {"topic": name} and replay.spec["ordering"] != "SkipSuperseded"
            # Only while it is suspended is it sure that no transaction has a copy of the record.
            is_running = replay.running_since < change.time - _REQUEST_SECONDS and replay.phase == "Suspended"
            is_planned = is_plain and record.offset in replay.find_planned_range(partition)
            if is_running and is_planned and not any(one.record == record for one in copies[replay]):
                return replay
        return None

    def _check_deletion(self, name, change):
        if change.time < self._deletable_from.pop(name, math.inf):
            self.simulation.violate("a topic goes only when its Topic was deleted, and its window is over", name)
        self._was_empty[name] = True

    def _check_growth(self, name, change):
        simulation = self.simulation
        specs, written = (
            simulation.policies.list_specs(name, change.time),
            simulation.clients.find_history(name).list_all(),
        )
        has_consent = any(
            one.get("allowPartitionIncrease") or one.get("allowPartitions") == change.after for one in specs
        )
        if not has_consent and any(one.record.appended < change.time - _REQUEST_SECONDS for one in written):
            simulation.violate("a topic with records gets more partitions only with a consent", name)

    # The end

    def _has_settings(self, name, wish):
        topic, spec = self.simulation.kafka.topics[name], self.simulation.get(KEYS[name])["spec"]
        has_time = "delete" not in spec["config"][_POLICY] or topic.number(_RETENTION) == (
            -1 if wish.unconsumed == math.inf else wish.unconsumed * 1000
        )
        has_lag = wish.compacted == math.inf or topic.number("min.compaction.lag.ms") >= wish.compacted * 1000
        return topic.setting(_POLICY) == spec["config"][_POLICY] and has_time and has_lag

    def check_calm(self):
        """Holds, windows and Erasures change a topic for a while. The manual names what a backup leaves behind."""
        simulation, topics = self.simulation, self.simulation.topics
        held = {name for body in topics.list_holds() for name in body["spec"]["topics"]}
        if self._was_restored:
            return
        for name in NAMES:
            is_overridden = name in held or topics.list_windows(name) or simulation.erasures.is_under_way(name)
            if is_overridden or not simulation.is_ready(KEYS[name]):
                continue
            topic = simulation.kafka.topics[name]
            left = [acl for acl in simulation.kafka.acls if (acl.name, acl.permission) == (name, "Deny")]
            left += topic.config.keys() & {"min.cleanable.dirty.ratio", "max.compaction.lag.ms"}
            is_paused = topic.number("min.compaction.lag.ms") == 2**63 - 1
            if left or is_paused or not self._has_settings(name, _read_retention(simulation.get(KEYS[name])["spec"])):
                details = f"{name} has {topic.config} and {left}"
                simulation.violate("a topic has its own settings again after holds, windows and Erasures", details)
