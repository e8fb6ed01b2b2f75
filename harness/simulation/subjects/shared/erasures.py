"""Erasures in topics that are held, deleted, archived and replayed meanwhile."""

import base64
import math
from dataclasses import dataclass, field

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.shared.clients import RECORD_KEYS
from harness.simulation.subjects.shared.topics import CUSTOMERS, NAMES, NAMESPACE
from sluice.api.objects import Key

_MOST_ERASURES = 2
_RATIO = "min.cleanable.dirty.ratio"
_LOWERED = (_RATIO, "min.compaction.lag.ms", "max.compaction.lag.ms")
_GONE = ("ValuesErased", "Erased", "KeyNotFound")
_UNDER_WAY = (None, "Searching", "Compacting")


@dataclass(eq=False)
class Erasure:
    """An Erasure, and what there was when it was applied.

    Attributes:
        values: the key's records, and ``copied_to`` the topics that had copies of them.
        pending: the replays that hadn't ended then, nor when it had its result.
        listed: all places that ``status.copies`` has had.
        hidden: when it first said that the archive hides the key.
    """

    key: Key
    topic: str
    record_key: bytes
    is_early: bool
    applied: float
    values: list
    copied_to: set
    pending: set
    listed: set = field(default_factory=set)
    hidden: float = math.inf
    is_judged: bool = False


class SharedErasures(Subject):
    name = "erasures"

    def prepare(self):
        self.all, self._read = [], 0
        self._left_lowered = set()

    def notice_restore(self, backup_time, with_statuses):
        # The manual: if the backup lacks a running Erasure, nobody knows its topic's previous settings.
        topics = self.simulation.kafka.topics
        self._left_lowered |= {name for name, topic in topics.items() if float(topic.config.get(_RATIO, 1)) == 1e-18}

    @action(
        3.5,
        when=lambda erasures, name, **_: (
            len(erasures.all) < _MOST_ERASURES and name in erasures.simulation.kafka.topics
        ),
        name=(CUSTOMERS, CUSTOMERS, *NAMES),
        key=(1, 3),
        early=(False, True),
    )
    def erase(self, name, key=1, early=False):
        """``key`` is the index of a record's key, and ``early`` allows early compaction."""
        simulation, erasure = self.simulation, Key("Erasure", NAMESPACE, f"request-{len(self.all)}")
        records = simulation.clients.find_history(name).list_all()
        values = [one for one in records if one.record.key == RECORD_KEYS[key] and one.record.value]
        copied_to = {
            copies[one][0].name
            for copies in simulation.replay_checks.copies.values()
            for one in values
            if one in copies and copies[one][1].cause is None
        }
        pending = set(simulation.replays.list_pending())
        self.all.append(Erasure(erasure, name, RECORD_KEYS[key], early, simulation.now, values, copied_to, pending))
        secret = {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"namespace": NAMESPACE, "name": erasure.name},
            "type": "sluice.dev/erasure-key",
            "data": {"key": base64.b64encode(RECORD_KEYS[key]).decode()},
        }
        simulation.kubectl("create", secret)
        spec = {"clusterRef": CLUSTER_REF, "topic": name, "secretName": erasure.name}
        simulation.apply(*erasure, spec | ({"allowEarlyCompaction": True} if early else {}))

    def is_under_way(self, name):
        return any(one.topic == name and self._has_phase(one, (*_UNDER_WAY, "AwaitingApproval")) for one in self.all)

    def may_compact_early(self, name):
        return any(one.topic == name and one.is_early for one in self.all)

    def may_hide(self, history, written):
        return any((one.topic, one.record_key) == (history.name, written.record.key) for one in self.all)

    def check_copy(self, replay, history, source, target, copy, what):
        """A replay has written ``copy`` to ``target``, for the record ``source`` of the topic ``history``."""
        for erasure in self.all:
            if source in erasure.values and max(erasure.hidden, source.removed) < copy.record.appended:
                self.simulation.violate("no replay gets an erased key from an archive", what)
            is_back = (target.name, copy.record.key) == (erasure.topic, erasure.record_key) and copy.record.value
            is_foreseeable = erasure.is_judged and replay in erasure.pending
            if is_back and is_foreseeable and f"topic {history.name}" not in erasure.listed:
                details = f"{what}, and {erasure.key} lists {erasure.listed}"
                self.simulation.violate("an erased key doesn't come back through a replay without a word", details)

    def check(self):
        simulation = self.simulation
        changes, self._read = simulation.kafka.journal[self._read :], len(simulation.kafka.journal)
        if self.all:
            for change in changes:
                if change.kind == "append" and change.principal == OPERATOR_PRINCIPAL and change.subject[0] in NAMES:
                    self._check_tombstones(change)
        for erasure in self.all:
            status = simulation.get_status(erasure.key)
            erasure.listed |= {copy["where"] for copy in status.get("copies", ())}
            if not erasure.is_judged:
                erasure.pending &= set(simulation.replays.list_pending())
            if any(part.get("amendments") for part in status.get("archives", ())):
                erasure.hidden = min(erasure.hidden, simulation.now)
            if status.get("phase") in _GONE and (left := [one for one in erasure.values if one.cause is None]):
                simulation.violate("a key that is erased has no value in the topic", f"{erasure.key}: {left}: {status}")
            if status.get("phase") in ("ValuesErased", "Erased", "Expiring") and not erasure.is_judged:
                erasure.is_judged = True
                if unlisted := [name for name in erasure.copied_to if f"topic {name}" not in erasure.listed]:
                    details = f"{erasure.key} lacks {unlisted}: {status}"
                    simulation.violate("an Erasure lists the topics to which replays have copied its key", details)

    def _check_tombstones(self, change):
        name, policies = change.subject[0], self.simulation.policies
        for record in change.records:
            asking = [one for one in self.all if (one.topic, one.record_key) == (name, record.key)]
            if not any(policies.has_approvals(one.key, [name], one.applied, change.time) for one in asking):
                self.simulation.violate("nothing starts without its approvals", f"a tombstone in {name}: {record}")

    def check_calm(self):
        simulation = self.simulation
        for erasure in self._list_unexplained():
            message = simulation.get_condition(erasure.key).get("message", "")
            if (
                erasure.topic in self._left_lowered
                and f"set the topic's {_RATIO} and its compaction lags back" in message
            ):
                simulation.kafka.set_config(erasure.topic, dict.fromkeys(_LOWERED))
        if waiting := self._list_unexplained():
            # A fault or a jump of the clock may have spoiled a try. The next one comes when its age has doubled.
            simulation.wait(15)
            simulation.skip(simulation.now - waiting[0].applied, looks=1)
            simulation.wait(90)
        for erasure in self._list_unexplained():
            details = f"{erasure.key}: {simulation.get_condition(erasure.key)}"
            simulation.violate("an Erasure ends, or says truly why it waits", details)

    def _list_unexplained(self):
        return [one for one in self.all if self._has_phase(one, _UNDER_WAY) and not self._must_wait(one)]

    def _must_wait(self, erasure):
        simulation, secret = self.simulation, erasure.key._replace(kind="Secret")
        ready = simulation.get_condition(erasure.key)
        if ready.get("reason") == "TopicNotFound":
            return erasure.topic not in simulation.kafka.topics
        # Sluice deletes the Secret with the result, which a restore without statuses forgets.
        return f"Secret {secret.name} doesn't exist" in ready.get("message", "") and simulation.get(secret) is None

    def _has_phase(self, erasure, phases):
        return self.simulation.get(erasure.key) and self.simulation.get_status(erasure.key).get("phase") in phases
