"""Erases keys with the command, and checks that the statements in each Erasure's certificate are true."""

import json
import math
from datetime import datetime
from typing import NamedTuple

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.topics import CUSTOMERS, NAMES, to_topic_key
from sluice.api.objects import Key, key_of

_AUDIT = "sluice-replay-audit"
_KEYS = {"text": b"key 0", "number 9": (9).to_bytes(8), "number 266": (266).to_bytes(8)}
_WEEK_MS = "604800000"
_LOWERED = ("min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms")
_LAST_CHECK_SECONDS = 60
"""Time between Sluice's last check and its tombstone, if faults delay the requests in between."""


class Request(NamedTuple):
    """An erasure, with the key's values (by partition and offset) and the dead-letter topics when it was asked for."""

    topic: str
    topic_id: object
    values: dict
    dead_letters: dict
    key: bytes
    time: float


def _to_group_key(name):
    return Key("ConsumerGroup", "shop", f"{name}-reader")


class Erasures(Subject):
    name = "erasures"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._requests = {}
        self._certificates = {}
        self._read_ids = set()
        self._calm_since = None
        self._restored_refusals = set()
        self._was_restored = False
        self._read = 0
        self._written = {}

    def prepare(self):
        self.simulation.kafka.rolls_every_batch = self.simulation.seed % 2 == 0

    def begin(self):
        for name in NAMES:
            self.produce(name=name, age="now", then=0)

    @action(2, name=NAMES, age=("now", "now", "late", "ahead"))
    def produce(self, name, age):
        for number, key in enumerate(_KEYS.values()):
            self.simulation.topics.write(name, number, key, age)

    @action(1.5, name=NAMES)
    def declare_dead_letters(self, name):
        spec = {"clusterRef": CLUSTER_REF, "topics": [name], "deadLetters": {"topic": f"{name}-dlq"}}
        self.simulation.apply(*_to_group_key(name), spec)

    @action(1.5)
    def limit_compaction_lag(self):
        self.simulation.edit(to_topic_key(CUSTOMERS), {"config": {"max.compaction.lag.ms": _WEEK_MS}})

    @action(5, always=True, name=NAMES, key=_KEYS, given=("file", "hex", "hex"))
    def erase(self, name, key, given, flags=()):
        """A file has a number's bytes, or a line of text."""
        simulation, value = self.simulation, _KEYS[key]
        if (topic := simulation.kafka.topics.get(name)) is None:
            return
        erasure, group = f"request-{len(self._requests)}", simulation.get(_to_group_key(name))
        values = {place: record for place, record in self._list_values(name).items() if record.key == value}
        dead_letters = {group["metadata"]["uid"]: f"topic {name}-dlq"} if group else {}
        self._requests[erasure] = Request(name, topic.id, values, dead_letters, value, simulation.now)
        flags = [*flags, "--name", erasure, "-n", "shop", "--timeout", "0", "--key-file", "-"]
        if given == "hex":
            flags += ["--encoding", "hex"]
        file = value.hex().encode() if given == "hex" else value + (b"\n" if key == "text" else b"")
        simulation.command("topic", "erase", name, *flags, answers=file)

    @action(2, name=NAMES, window=("3d", "30d"), key=_KEYS, limited=(False, True))
    def erase_and_delete(self, name, window, key, limited):
        """The topic is given up while Kafka compacts it, or before the key has expired."""
        if limited and name == CUSTOMERS:
            self.limit_compaction_lag()
        self.simulation.retention.allow_deletion(name=name, window=window)
        self.erase(name=name, key=key, given="hex")
        self.simulation.delete(to_topic_key(name))

    def _list_values(self, name):
        partitions = enumerate(self.simulation.kafka.topics[name].partitions)
        return {(i, one.offset): one for i, partition in partitions for one in partition.records() if one.value}

    def _list_left(self, request):
        topic = self.simulation.kafka.topics.get(request.topic)
        there = self._list_values(request.topic) if topic and topic.id == request.topic_id else {}
        return [record for place, record in request.values.items() if place in there]

    def notice_restore(self, backup_time, with_statuses):
        """A status from a backup has the refusal of that time, until Sluice has a new answer."""
        keys = [key_of(body) for body in self.simulation.kubernetes.peek_all("Erasure")]
        self._was_restored = True
        self._restored_refusals = {(key, self.simulation.get_condition(key).get("message")) for key in keys}

    def check(self):
        self._check_refusals()
        self._check_tombstones()
        audit = self.simulation.kafka.topics.get(_AUDIT)
        if not audit:
            return
        for record in audit.partitions[0].records():
            if (
                b"ErasureCertificate" in record.value
                and (entry := json.loads(record.value))["id"] not in self._read_ids
            ):
                self._read_ids.add(entry["id"])
                self._certificates[entry["uid"]] = entry
                self._check_certificate(entry, self._requests[entry["job"].partition("/")[2]])

    def _check_tombstones(self):
        """A value with a wrong timestamp isn't protected if Sluice only saw it long after the request."""
        journal = self.simulation.kafka.journal
        changes, self._read = journal[self._read :], len(journal)
        for change in changes:
            if change.kind != "append" or change.subject[0] not in NAMES:
                continue
            for record in change.records:
                place = (*change.subject, record.key)
                if record.value and abs(record.timestamp / 1000 - change.time) < 1:
                    self._written[place] = change.time
                elif not record.value and change.principal == OPERATOR_PRINCIPAL:
                    requested = self._find_last_request(change.subject[0], record.key)
                    if requested + 1 < self._written.get(place, 0) < change.time - _LAST_CHECK_SECONDS:
                        self.simulation.violate("an erasure destroys no value from after its request", place)

    def _find_last_request(self, topic, key):
        """An Erasure that was created again from a backup is a new request."""
        times = []
        for name, request in self._requests.items():
            if (request.topic, request.key) == (topic, key):
                times.append(request.time)
                if body := self.simulation.get(Key("Erasure", "shop", name)):
                    times.append(datetime.fromisoformat(body["metadata"]["creationTimestamp"]).timestamp())
        return max(times, default=math.inf)

    def _check_refusals(self):
        """Without a fault, Kafka refuses only what is wrong, and goes on refusing it."""
        simulation, since = self.simulation, self._calm_since
        # A refusal may be reported a moment after its fault has ended.
        self._calm_since = max(simulation.now, since or simulation.now + 5) if simulation.faults.is_calm() else None
        if since and self._calm_since:
            for one in simulation.find_notices(since=since):
                is_restored = one.source == "condition" and (one.key, one.text) in self._restored_refusals
                if one.key and one.key.kind == "Erasure" and one.reason == "KafkaRefused" and not is_restored:
                    simulation.violate(
                        "an erasure isn't stuck on a request that Kafka refuses", f"{one.key}: {one.text}"
                    )

    def _check_certificate(self, entry, request):
        phase, violate = entry["result"]["phase"], self.simulation.violate
        if phase in ("KeyNotFound", "ValuesErased", "Erased") and (left := self._list_left(request)):
            promise = "a key that isn't found" if phase == "KeyNotFound" else "a key that is erased"
            violate(f"{promise} has no value in the topic", f"{entry['job']}: {left[0]}")
        group = self.simulation.get(_to_group_key(request.topic))
        copy = request.dead_letters.get(group["metadata"]["uid"]) if group else None
        if copy and "keyHmac" in entry and copy not in [one["where"] for one in entry["copies"]]:
            violate("a certificate lists the copies that Sluice knows of", f"{entry['job']} lacks {copy}")

    def check_calm(self):
        simulation = self.simulation
        self._reset_forgotten_settings()
        if unexplained := self._list_unexplained():
            # A fault or a jump of the clock may have spoiled a try. The next one comes when its age has doubled.
            created = min(datetime.fromisoformat(body["metadata"]["creationTimestamp"]) for body in unexplained)
            simulation.wait(15)
            simulation.skip(simulation.now - created.timestamp(), looks=1)
            simulation.wait(90)
        for body in self._list_unexplained():
            simulation.violate("an erasure ends, or names what it waits for", f"{key_of(body)}: {body['status']}")
        for body in simulation.kubernetes.peek_all("Erasure"):
            if (entry := self._certificates.get(body["metadata"]["uid"])) and "goneBy" in entry["result"]:
                self._check_date(entry, self._requests[body["metadata"]["name"]])

    def _reset_forgotten_settings(self):
        """A restore of etcd can lose an Erasure that has lowered settings. The user does what the next one says."""
        if not self._was_restored:
            return
        for body in self._list_unexplained():
            if "the settings of an earlier erasure" in self.simulation.get_condition(key_of(body))["message"]:
                self.simulation.kafka.set_config(body["spec"]["topic"], dict.fromkeys(_LOWERED))

    def _list_unexplained(self):
        return [
            body
            for body in self.simulation.kubernetes.peek_all("Erasure")
            if (body.get("status") or {}).get("phase") in ("Searching", "Compacting")
            and "timestamp in the future" not in self.simulation.get_condition(key_of(body))["message"]
        ]

    def _check_date(self, entry, request):
        """The last certificate counts. One that was written after its date says that the date was missed."""
        date, written = (datetime.fromisoformat(entry["result"][key]).timestamp() for key in ("goneBy", "at"))
        if written > date or not (left := self._list_left(request)):
            return
        topic = self.simulation.kafka.topics[request.topic]
        kept_ms = topic.number("retention.ms") if "delete" in topic.setting("cleanup.policy") else -1
        if kept_ms < 0 or max(self.simulation.now, *((one.timestamp + kept_ms) / 1000 for one in left)) > date:
            details = f"{entry['job']} says {entry['result']['goneBy']}, and the topic has {topic.config}"
            self.simulation.violate("the date of a certificate stays true", details)
