"""``untilConsumedBy``: what Sluice deletes, what it has to delete, and how long Kafka keeps the rest."""

from collections import defaultdict

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.positions import GROUPS, KEEP, is_disk_full
from harness.simulation.subjects.topics import ORDERS, to_topic_key

_TOPIC = to_topic_key(ORDERS)
_CONDITION = "KeptUntilConsumed"
_TWO_CHECKS_SECONDS = 130
"""The manual: Sluice deletes consumed records every minute."""


def _find_age(record, now):
    """Seconds by its timestamp. A record without one is as old as it really is."""
    return now - (record.timestamp / 1000 if record.timestamp >= 0 else record.appended)


class ConsumedRecords(Subject):
    """Each deletion by Sluice is checked, whatever led to it."""

    name = "consumed_records"

    def prepare(self):
        self._changes_read = 0
        self._furthest = defaultdict(int)
        """By group, topic and partition, the highest offset that was ever committed."""
        self._rules = []
        """The rules that were in the spec or in effect at the last check."""

    @action(
        2,
        always=True,
        name=GROUPS,
        ages=(("undated", "now"), ("undated", "now"), ("undated", "very late"), ("very late", "now"), ("very late",)),
        fate=("consumed", "consumed", "left", "left on a full disk", "left on a full disk"),
    )
    def write_for_group(self, name, ages, fate):
        """Records of several ages arrive in a topic that keeps them for a group, and Sluice checks the topic."""
        simulation = self.simulation
        if not self._list_rules():
            simulation.positions.keep_orders_for(name=name, disk=None if fate == "left" else "80%")
        for age in ages:
            simulation.topics.write(ORDERS, 0, b"key", age)
        if fate == "consumed" and not simulation.consumers.is_running(name):
            simulation.consumers.start(name=name, reset="earliest", then=6)
            simulation.consumers.stop(name=name, then=0)
        elif "disk" in fate:
            simulation.topics.write(ORDERS, 1, b"key", "very late")
            for broker in simulation.kafka.brokers.values():
                broker.other_bytes = broker.disk_bytes * 9 // 10
        simulation.skip(to_seconds("8d" if "disk" in fate else "2m"), looks=1)
        if simulation.faults.is_calm() and not any(acl.permission == "Deny" for acl in simulation.kafka.acls):
            self._check_applied_rule()

    def check(self):
        journal, rules = self.simulation.kafka.journal, self._list_rules()
        changes, self._changes_read = journal[self._changes_read :], len(journal)
        for change in changes:
            if change.kind == "offset" and change.after is not None:
                self._furthest[change.subject] = max(self._furthest[change.subject], change.after)
            elif change.kind == "delete topic" and change.subject == ORDERS:
                self._furthest.clear()
            elif change.kind == "remove" and change.cause == "DeleteRecords" and change.principal == OPERATOR_PRINCIPAL:
                self._check_deletion(change, [*self._rules, *rules])
        self._rules = rules

    def _check_deletion(self, change, rules):
        simulation = self.simulation
        for record in change.records:
            what = f"offset {record.offset} of {change.subject}, with timestamp {record.timestamp}"
            if (age := _find_age(record, change.time)) < to_seconds(KEEP) - 1:
                simulation.violate("Sluice deletes no record that is younger than keep", f"{what}, after {age:.0f} s")
            if not any(
                is_disk_full(simulation.kafka, rule)
                or all(self._furthest[group, *change.subject] > record.offset for group in rule["groups"])
                for rule in rules
            ):
                simulation.violate("Sluice deletes only consumed records, unless a disk is full", f"{what}: {rules}")

    def check_calm(self):
        self._check_applied_rule()

    def _check_applied_rule(self):
        simulation = self.simulation
        if (rule := self._find_applied_rule()) is None:
            return
        if not (faults := self._list_faults(rule)):
            return
        since = simulation.now
        simulation.wait(_TWO_CHECKS_SECONDS)
        if simulation.faults.has_had_time(since) and simulation.is_ready(CLUSTER) and self._find_applied_rule() == rule:
            for promise, details in sorted(faults & self._list_faults(rule)):
                simulation.violate(promise, f"{details}, with {rule}: {simulation.get_condition(_TOPIC, _CONDITION)}")

    def _list_faults(self, rule):
        """The promises that Kafka's present state breaks, each with its details."""
        deletes = "Sluice deletes old records that no group needs, or says why it can't"
        faults = {(deletes, f"offset {offset} of partition {number}") for number, offset in self._list_overdue(rule)}
        kept = self.simulation.kafka.topics[ORDERS].number("retention.ms") / 1000
        if kept != to_seconds(KEEP) + to_seconds(rule["atMost"]):
            faults.add(("Kafka keeps unconsumed records for keep plus atMost", f"{kept:.0f} s"))
        return faults

    def _list_overdue(self, rule):
        """Partition and offset of the first records that should be gone, or that the condition should explain."""
        simulation, overdue = self.simulation, set()
        message = simulation.get_condition(_TOPIC, _CONDITION).get("message", "")
        for log in simulation.kafka.topics[ORDERS].partitions:
            for first in log.records()[:1]:
                offsets = [simulation.consumers.get_offsets(group).get(log.place, 0) for group in rule["groups"]]
                is_free = is_disk_full(simulation.kafka, rule) or all(first.offset < at <= log.end for at in offsets)
                is_due = is_free and _find_age(first, simulation.now) > to_seconds(KEEP)
                if is_due if first.timestamp >= 0 else "no timestamp" not in message:
                    overdue.add((log.index, first.offset))
        return overdue

    def _list_rules(self):
        body = self.simulation.get(_TOPIC) or {}
        parts = (body.get("spec") or {}, body.get("status") or {})
        return [rule for part in parts if (rule := part.get("retention", {}).get("untilConsumedBy"))]

    def _find_applied_rule(self):
        if not self.simulation.is_ready(_TOPIC) or ORDERS not in self.simulation.kafka.topics:
            return None
        return self.simulation.get(_TOPIC)["spec"].get("retention", {}).get("untilConsumedBy")
