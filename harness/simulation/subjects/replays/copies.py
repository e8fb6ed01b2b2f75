"""Acts that create and change Copies and follow their advice, while the sources grow, expire and are recreated."""

import itertools
import json
import random
from datetime import UTC, datetime

from harness.simulation.kafka import NewRecord
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.copy_checks import CopyLog, SourceRecord
from harness.simulation.subjects.replays.workers import ENDED
from harness.simulation.subjects.shown_plans import check_shown_filters
from sluice.api.objects import Key

SOURCE, PARTITIONS, DAY = "events", 2, 86_400
TARGETS = {"plain": "events-copy", "compacted": "events-latest", "elsewhere": "events-test"}
_OTHER_CLUSTER = {"name": "test", "namespace": "kafka"}
_OTHER_ADDRESS = "test.example:9092"
_HOLD = Key("RetentionHold", "kafka", "lawsuit")
_FOR_EVER = {"retention.ms": "-1"}
_NEVER_CLEANED = {"cleanup.policy": "compact", "min.compaction.lag.ms": str(10**13)}
_AMOUNT = "value.amount > 1"
RANGES = {
    "all": {},
    "from offset 3": {"from": {"offset": 3}},
    "to offset 4": {"to": {"offset": 4}},
    "partition 0": {"partitions": [0]},
    "last hour": {"from": {"ago": "1h"}},
    "last 3 days": {"from": {"ago": "3d"}},
}
OPTIONS = {
    "none": {},
    "slow": {"pace": {"recordsPerSecond": 1}},
    "two workers": {"parallelism": 2},
    "some keys": {"select": {"key": {"exact": ["a", "b"]}}},
    "fail at bad values": {"select": {"value": {"cel": _AMOUNT, "onError": "Fail"}}},
    "exclude bad values": {"select": {"value": {"cel": _AMOUNT, "onError": "Exclude"}}},
    "skip present": {"provenance": "Headers", "skipPresent": {"by": "Provenance"}},
    "skip superseded": {"ordering": "SkipSuperseded"},
    "accept reordering": {"ordering": "AcceptReordering"},
}
_RELATED_RANGES = (
    ("all",),
    ("all", "from offset 3", "to offset 4"),
    ("all", "partition 0"),
    ("today", "until tomorrow"),
    ("today", "last hour", "last 3 days"),
    (*RANGES, "today", "until tomorrow"),
)
_USUAL_OPTIONS = ("none", "slow", "fail at bad values", "skip present")


def _has_attempt(copies, **_):
    return copies.last is not None


def _list_spans(copies):
    return copies.spans


def _list_options(copies):
    return copies.options


def _has_failed(copies):
    """Whether the last attempt has failed. Nobody tries again after the same answer has come twice."""
    last = copies.last
    return last is not None and last.phase in ("Refused", "Failed", "Cancelled") and last.message != copies.advice


class Copies(Subject):
    """A target has one ReplayJob at a time, so that each of its records belongs to one attempt.

    Changes and advice concern the ``last`` attempt. A ReplayJob costs as much as twenty other acts, so a history has
    few, and draws them from few ``spans`` and ``options``: then they meet.
    """

    name = "copies"

    def prepare(self):
        self._numbers = itertools.count(1)
        self._transaction = None
        self._log = self.last = self.advice = None
        self.records = {}
        chance = random.Random(f"copies {self.simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.spans = chance.choice(_RELATED_RANGES)
        self.options = [*[chance.choice(_USUAL_OPTIONS)] * 3, *chance.sample(list(OPTIONS), 2)]
        kafka, other = self.simulation.kafka, self.simulation.add_kafka(_OTHER_ADDRESS)
        other.authorizer, other.super_users = True, kafka.super_users
        other.set_password("sluice", "secret")
        other.tokens, other.token_expiries = kafka.tokens, kafka.token_expiries
        other.create_topic(TARGETS["elsewhere"], PARTITIONS, _FOR_EVER)
        self.logs = {
            name: CopyLog(self.simulation, self.records, other if name == "elsewhere" else kafka, topic)
            for name, topic in TARGETS.items()
        }
        kafka.create_topic(SOURCE, PARTITIONS, {"retention.ms": str(30 * DAY * 1000)})
        kafka.create_topic(TARGETS["plain"], PARTITIONS, _FOR_EVER)

    def begin(self):
        cluster = merge_patch(self.simulation.cluster.spec, {"external": {"bootstrapServers": [_OTHER_ADDRESS]}})
        self.simulation.apply("MessagingCluster", _OTHER_CLUSTER["namespace"], _OTHER_CLUSTER["name"], cluster)
        topic = {"clusterRef": CLUSTER_REF, "partitions": PARTITIONS, "config": _NEVER_CLEANED}
        self.simulation.apply("Topic", "shop", TARGETS["compacted"], topic)
        self.simulation.manifests.popitem()
        for age in ("3h", "2h", "0s"):
            self._write(4, age)
        self.simulation.wait(2)
        self.write_to_target(target="compacted", key="a")
        self.simulation.skip(600, looks=1)

    @action(
        14,
        always=True,
        count=(1, 1, 4),
        age=("0s", "0s", "10m", "2d"),
        kind=("plain", "plain", "bad", "aborted", "open"),
    )
    def produce(self, count, age, kind):
        kafka = self.simulation.kafka
        self._end_transaction()
        transaction = kafka.begin(f"shop-{next(self._numbers)}") if kind in ("aborted", "open") else None
        self._write(count, age, is_bad=kind == "bad", transaction=transaction)
        if kind == "aborted":
            kafka.abort(transaction)
        self._transaction = transaction

    @action(3)
    def produce_without_key(self):
        self._end_transaction()
        self._write(1, "0s", has_key=False)

    @action(1.5)
    def create_source_again(self):
        kafka = self.simulation.kafka
        self._end_transaction()
        kafka.delete_topic(SOURCE)
        kafka.create_topic(SOURCE, PARTITIONS, {"retention.ms": str(30 * DAY * 1000)})
        self._write(8, "0s")

    @action(2, target=TARGETS, key=("a", "c"))
    def write_to_target(self, target, key):
        for partition in range(PARTITIONS):
            self.logs[target].kafka.produce(TARGETS[target], partition, NewRecord(key.encode(), b"{}"))

    @action(1.5, when=lambda copies: copies.simulation.get(_HOLD) is None)
    def hold_target(self):
        hold = {"clusterRef": CLUSTER_REF, "topics": [TARGETS["compacted"]], "reason": "a lawsuit"}
        if self.simulation.apply(*_HOLD, hold):
            self.simulation.manifests.popitem()

    @action(
        12,
        always=True,
        when=lambda copies, **_: not copies.last,
        target=TARGETS,
        span=_list_spans,
        option=_list_options,
    )
    def copy_first(self, target, span, option):
        self.copy(target=target, name="a", span=span, option=option, then=0)

    @action(0.5, always=True, target=TARGETS, name=("a", "a", "b"), span=_list_spans, option=_list_options)
    def copy(self, target, name, span, option):
        source = {"topic": SOURCE, "range": self._make_range(span, {})}
        goal = {"topic": TARGETS[target], **({"clusterRef": _OTHER_CLUSTER} if target == "elsewhere" else {})}
        self._apply(self.logs[target], f"{target}-{name}", {"source": source, "target": goal, **OPTIONS[option]})

    @action(1.4, always=True, span=_list_spans, when=_has_attempt)
    def change_range(self, span):
        last = self.last
        source = {**last.spec["source"], "range": self._make_range(span, last.spec["source"]["range"])}
        self._apply(self._log, last.key.name, {**last.spec, "source": source})

    @action(0.6, option=_list_options, when=_has_attempt)
    def add_option(self, option):
        self._change(OPTIONS[option])

    @action(0.4, when=_has_attempt)
    def change_on_error(self):
        rule = self.last.spec.get("select", {}).get("value", {})
        self._change(OPTIONS["exclude bad values" if rule.get("onError") == "Fail" else "fail at bad values"])

    @action(1, back=(1, 2, 2), when=_has_attempt)
    def apply_earlier_spec(self, back):
        """The last spec comes back with ``readToEnd`` added or removed, which leaves it the same replay."""
        earlier = self._log.attempts[-back:][0]
        read_to_end = None if earlier.spec["source"]["range"].get("readToEnd") else True
        twin = merge_patch(earlier.spec, {"source": {"range": {"readToEnd": read_to_end}}})
        self._apply(self._log, earlier.key.name, twin if back == 1 else earlier.spec)

    @action(10, always=True, when=_has_failed)
    def follow_advice(self):
        """Do what the message says. Advice on how to get the rest has to lead to all that was asked for."""
        log, last = self._log, self.last
        self.advice = last.message
        others = [one for one in log.attempts if one.run == last.run and one.has_begun and one.spec != last.spec]
        if "apply that spec to complete it" in last.message and len(others) == 1:
            self._apply(self._log, last.key.name, others[0].spec, goal=last)
        elif "onExpired" in last.message:
            self._change({"source": {"onExpired": "Skip"}})
        elif "SkipSuperseded" in last.message:
            self._change(OPTIONS["skip superseded"])
        elif "runId" in last.message:
            self._change({"runId": f"run-{len(log.attempts)}"})
        else:
            self._change({})

    def check(self):
        for log in self.logs.values():
            log.check(self.simulation.kafka.topics[SOURCE])

    def heal(self):
        self._end_transaction()

    def check_calm(self):
        for log in self.logs.values():
            last = log.attempts[-1] if log.attempts else None
            if last and self.simulation.get(last.key) and last.phase not in ENDED:
                self.simulation.violate("a replay ends", f"{last.key}: {last.message}")
        for body in self.simulation.kubernetes.peek_all("ReplayJob"):
            check_shown_filters(self.simulation, body)

    def _change(self, changes):
        self._apply(self._log, self.last.key.name, merge_patch(self.last.spec, changes))

    def _apply(self, log, name, spec, goal=None):
        workers = self.simulation.workers
        if log.attempts and not workers.remove(log.attempts[-1]):
            return
        self.check()
        if attempt := workers.create(name, spec):
            log.add(attempt, goal)
            self._log, self.last = log, attempt
            self.simulation.wait(4)

    def _make_range(self, span, before):
        """A range by its name. "until tomorrow" keeps the start of the range ``before``."""
        if span in RANGES:
            return RANGES[span]
        today = self.simulation.now // DAY * DAY
        start, end, later = (
            {"time": datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")}
            for seconds in (today, today + DAY, self.simulation.now + DAY)
        )
        if span == "today":
            return {"from": start, "to": end}
        return {"from": before["from"] if "time" in before.get("from", ()) else start, "to": later}

    def _write(self, count, age, *, is_bad=False, has_key=True, transaction=None):
        simulation = self.simulation
        for _ in range(count):
            number = next(self._numbers)
            value = {"id": number} if is_bad else {"id": number, "amount": number % 5}
            timestamp = int((simulation.now - to_seconds(age)) * 1000)
            key = "abc"[number % 3].encode() if has_key else None
            new = NewRecord(key, json.dumps(value).encode(), (("trace", b"t"),), timestamp)
            partition = number % PARTITIONS
            (record,) = simulation.kafka.produce(SOURCE, partition, new, transaction=transaction)
            stable = None if transaction else simulation.now
            topic_id = simulation.kafka.topics[SOURCE].id
            self.records[record.value] = SourceRecord(topic_id, partition, record, value.get("amount"), stable)

    def _end_transaction(self):
        if self._transaction is not None and self._transaction.open:
            self.simulation.kafka.commit(self._transaction)
            topic = self.simulation.kafka.topics[SOURCE]
            for record in (one for partition in topic.partitions for one in partition.records()):
                if self.records[record.value].stable is None:
                    self.records[record.value].stable = self.simulation.now
        self._transaction = None
