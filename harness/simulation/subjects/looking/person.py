"""Runs commands as one person's User, and makes the checks that apply to every command."""

import base64
import json
from typing import NamedTuple

from harness.simulation.processes import CURRENT
from harness.simulation.simulation import INTERRUPTED
from harness.simulation.subject import Subject
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.looking.traffic import EVENTS
from sluice.api.objects import Key

USER = Key("User", "shop", "on-call")
MEANWHILE = (None,) * 30 + tuple((event, request) for event in EVENTS for request in (2, 4, 6, 7, 9))
"""An event, and the number of the command's request at which it happens."""
_PATIENCE_SECONDS = 300


class Log(NamedTuple):
    """A topic at one time. ``readable`` has records by partition and offset.

    ``hidden``: the committed records behind an open transaction, with their partitions.
    """

    id: str
    spans: list
    readable: dict
    hidden: list

    def list_hidden(self, partitions):
        return [record for partition, record in self.hidden if partition in partitions]


class Look(NamedTuple):
    """A command's result, and the topic ``before`` and ``after`` it.

    Attributes:
        ever: each record that was readable at some time in between, by partition and offset, with those of a topic that
            had the name before.
        struck: the request at which an event happened, if one did.
    """

    result: object
    began: float
    before: Log
    after: Log
    ever: list
    struck: str | None

    @property
    def code(self):
        return self.result.exit_code

    @property
    def is_still(self):
        return self.before == self.after

    @property
    def lasting(self):
        """The records that were readable all the time."""
        is_same = self.before.id == self.after.id
        return {at: one for at, one in self.before.readable.items() if is_same and at in self.after.readable}

    def __str__(self):
        return f"exit code {self.code}: {self.result.output}"


class Person(Subject):
    name = "person"

    def begin(self):
        simulation = self.simulation
        self.login_flags = "-n", USER.namespace
        acls = [
            {"resource": "Topic", "name": "*", "operations": ["Read", "Write", "DescribeConfigs"]},
            {"resource": "Group", "name": "*", "operations": ["Describe"]},
        ]
        simulation.apply(*USER, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
        simulation.wait(4)
        simulation.expect_ready(USER)
        secret = simulation.get(Key("Secret", USER.namespace, simulation.get_status(USER)["secretName"]))
        self.principal = f"User:{base64.b64decode(secret['data']['username']).decode()}"

    def read_log(self, name):
        topic = self.simulation.kafka.topics[name]
        readable = {(part.index, one.offset): one for part in topic.partitions for one in part.records()}
        hidden = [
            (part.index, record)
            for part in topic.partitions
            for batch in part.batches
            if batch.base >= part.stable_end and not batch.transactional
            for record in batch.records
        ]
        return Log(topic.id, [(one.start, one.stable_end, one.end) for one in topic.partitions], readable, hidden)

    def run(self, name, meanwhile, *arguments, follow_seconds=None):
        """Run a command that is about a topic, and check what all commands promise."""
        simulation, kafka = self.simulation, self.simulation.kafka
        before, calls, struck, usual = self.read_log(name), [], [], kafka.before_request
        ever, was_calm, began = [*before.readable.items()], self.is_calm(), simulation.now

        def watch(call):
            usual(call)
            if CURRENT.get() is None:
                calls.append(call)
                if meanwhile and len(calls) == meanwhile[1]:
                    struck.append(call.api)
                    simulation.traffic.cause(name, meanwhile[0])
                ever.extend(self.read_log(name).readable.items() if call.api == "Fetch" else ())

        kafka.before_request = watch
        try:
            result = simulation.command(*arguments, *self.login_flags, ctrl_c=follow_seconds or _PATIENCE_SECONDS)
        finally:
            kafka.before_request = usual
        look = Look(result, began, before, self.read_log(name), ever, struck[0] if struck else None)
        if others := {call.principal for call in calls} - {self.principal}:
            simulation.violate("a command asks Kafka with the credentials of the person's User alone", others)
        if look.code == INTERRUPTED and not follow_seconds:
            simulation.violate("a command ends by itself", look)
        follows_leaders = arguments[1] in ("search", "tail", "get", "produce", "timeline")
        is_harmless = not struck or meanwhile[0] in ("records", "commit", "compaction", "deletion")
        is_harmless = is_harmless or (follows_leaders and meanwhile[0] == "broker")
        has_failed = look.code not in (0, 3, INTERRUPTED) and "found 0 records" not in result.stderr.splitlines()[-1]
        if arguments[1] == "get" and arguments[2].removeprefix("from=") in result.stderr:
            has_failed = False  # it has explained a missing record, which `Records.get` checks
        if has_failed and was_calm and is_harmless and self.is_calm():
            simulation.violate("a command works while each partition has a leader, and the User its rights", look)
        return look

    def is_calm(self):
        """Whether no fault excuses a command that fails."""
        simulation = self.simulation
        return simulation.traffic.is_calm() and simulation.faults.is_calm() and simulation.is_ready(USER)

    def read_records(self, look):
        """The records that a command has printed, by partition and offset. They are checked against the log."""
        shown = {}
        for line in look.result.stdout.splitlines():
            one = json.loads(line)
            at = one["partition"], one["offset"]
            facts = one["key"], one["value"], -1 if one["timestamp"] is None else one["timestamp"]
            same = [record for place, record in look.ever if place == at and _show(record) == facts]
            if not same:
                self.simulation.violate("a command shows only committed records, as they are", f"{line} in {look}")
            if any(partition == at[0] and offset >= at[1] for partition, offset in shown):
                self.simulation.violate("a command shows a partition's records once and in order", look)
            shown[at] = same[0]
        return shown


def read_value(record):
    """JSON, text or None."""
    text = record.value and record.value.decode()
    return json.loads(text) if text and text.startswith("{") else text


def _show(record):
    return record.key and record.key.decode(), read_value(record), record.timestamp
