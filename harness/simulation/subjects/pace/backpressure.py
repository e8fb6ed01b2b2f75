"""A group falls behind: because of its producer, who is slowed, or because of a replay, for which nobody is."""

import itertools
import math
import re

import yaml

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.pace.sources import prepare_backfill
from harness.simulation.subjects.plan_warnings import list_warned
from sluice.api.objects import Key

AFTER = 30
_VALUE = bytes(8000)
"""The producer wants to write one of these a second."""
_GROUP_MINIMUM_QUOTA, _USER_MINIMUM_QUOTA = 2500, 3000
_QUOTAS = {"producerByteRate": 50_000, "consumerByteRate": 70_000, "requestPercentage": 40}
_IN_KAFKA = {"producer_byte_rate": 50_000, "consumer_byte_rate": 70_000, "request_percentage": 40}
_OBJECTIVES = {"records": {"maxRecords": 100}, "seconds": {"maxSeconds": 30}}
_OWNERS = ("same namespace", "consents", "consents", "consents", "doesn't consent")
_OTHER_CLUSTER, _OTHER_ADDRESS = CLUSTER._replace(name="former"), "former.example:9092"


class Backpressure(Subject):
    """One topic at a time has a producer that obeys its quota, and a consumer that commits every five seconds."""

    name = "backpressure"
    tick_seconds = 5

    def prepare(self):
        self._numbers = itertools.count(1)
        self._log = self._other_kafka = None

    @action(
        2.5,
        always=True,
        objective=_OBJECTIVES,
        target_percent=(95, 99.9, 99.9),
        causes=(None, None, ("Lag",), ("Lag", "Disk"), ("Disk",), ("Disk",)),
        owner=_OWNERS,
        has_own_minimum_quota=(True, True, False),
        has_quotas=(True, True, False),
    )
    def outrun_consumer(self, objective, target_percent, causes, owner, has_own_minimum_quota, has_quotas):
        """The consumer reads a tenth of what the producer writes, and less than the minimum quota allows."""
        simulation = self.simulation
        terms = {"minBytesPerSecond": _USER_MINIMUM_QUOTA} if has_own_minimum_quota else {}
        if owner == "consents":
            terms |= {"allowedNamespaces": ["billing"]}
        user = ({"backpressure": terms} if terms else {}) | ({"quotas": _QUOTAS} if has_quotas else {})
        group = {
            "lagObjective": _OBJECTIVES[objective] | {"targetPercent": target_percent},
            "backpressure": {"causes": causes and list(causes)},
        }
        self._begin(0.1, user, group, "billing" if owner == "same namespace" else "shop")
        own = _IN_KAFKA if has_quotas else {}
        self._require(self._get_quotas() == own, "Kafka has the quotas of a User", self._get_quotas())
        self._write(100 if objective == "records" else 1, b"")
        behind_from = simulation.now + (0 if objective == "records" else 30)
        simulation.wait(behind_from + AFTER - 5 - simulation.now)
        self._require(self._get_quotas() == own, "nobody is slowed before `after` is over", self._get_quotas())
        simulation.wait(10)
        within = simulation.get_condition(self.group, "LagWithinObjective")
        self._require(within.get("status") == "False", "a consumer that is behind is reported", within)
        simulation.wait(115)
        is_slowed = causes != ("Disk",) and owner != "doesn't consent"
        minimum_quota = (
            {"producer_byte_rate": _USER_MINIMUM_QUOTA if has_own_minimum_quota else _GROUP_MINIMUM_QUOTA}
            if is_slowed
            else {}
        )
        check = "a producer is slowed to its floor exactly if its group and its owner allow that"
        self._require(self._get_quotas() == own | minimum_quota, check, self._get_quotas())
        # Two minutes of an hour are 33 times what 99.9 % allow, and less than what 95 % allow.
        budget = simulation.get_condition(self.group, "WithinErrorBudget")
        check = "lag burns the error budget as fast as targetPercent says"
        self._require(budget.get("status") == str(target_percent == 95), check, budget)
        simulation.edit(self.group, {"backpressure": None})
        simulation.wait(2)
        self._require(self._get_quotas() == own, "a User has its own quotas when its limit ends", self._get_quotas())
        self._end()

    @action(2.5, always=True, way=("Copy", "Redrive", "from another cluster"), follows_advice=(False, False, True))
    def backfill(self, way, follows_advice, pace=None):
        """The consumer reads twice as fast as the producer writes, and a replay adds five times as much."""
        simulation = self.simulation
        self._begin(2, {}, {"lagObjective": _OBJECTIVES["records"]})
        name, is_across = self.group.name, way == "from another cluster"
        kafka = self._add_other_cluster() if is_across else simulation.kafka
        spec = prepare_backfill(kafka, f"old-{name}", name, "Copy" if is_across else way, seconds=90, every=5)
        if is_across:
            spec["clusterRef"] = {"name": _OTHER_CLUSTER.name, "namespace": _OTHER_CLUSTER.namespace}
            spec["target"]["clusterRef"] = CLUSTER_REF
        attempt = simulation.workers.create(name, spec | ({"pace": pace} if pace else {}))
        simulation.wait(5)
        warning = " ".join(list_warned(attempt.status, "BackpressureBypassed"))
        advice = re.search(rf"group {name} .*spec\.pace\.holdWhile: (\{{.*?\}}\}})", warning)
        if follows_advice and advice:
            simulation.kubectl("patch", *attempt.key, {"spec": {"pace": {"holdWhile": yaml.safe_load(advice[1])}}})
        self._expect_no_limit(50 if follows_advice else 80)
        self._require(advice, "a replay's plan warns of a group with backpressure", attempt.words)
        if follows_advice:
            lag = self._log.end - self._get_offset()
            self._require(lag <= 100, "the holdWhile that a plan prints keeps the group within its objective", lag)
        else:
            condition = simulation.get_condition(self.group, "Backpressure")
            is_named = condition["reason"] == "CannotSlow" and f"shop/{name}" in condition["message"]
            self._require(is_named, "a group names the replay that causes its lag", condition["reason"])
            self._expect_no_limit(15 + AFTER + 20)  # the replay ends, and leaves its lag
        simulation.workers.remove(attempt)
        self._end()

    @action(0.5, always=True)
    def rewind(self):
        """The consumer is stopped for a Rewind, and then catches up."""
        simulation = self.simulation
        self._begin(2, {}, {"lagObjective": _OBJECTIVES["records"]}, read_before=400)
        name, self._speed = self.group.name, None
        rewind = {"group": name, "to": {"at": "Earliest"}}
        simulation.apply("ReplayJob", "billing", name, {"clusterRef": CLUSTER_REF, "mode": "Rewind", "rewind": rewind})
        simulation.wait(10)
        self._require(self._get_offset() == 0, "a Rewind moves its group", simulation.notices[-1].text)
        self._speed = 2
        self._expect_no_limit(AFTER + 60)
        self._end()

    def _begin(self, speed, user_fields, group_fields, user_namespace="billing", read_before=0):
        simulation, name = self.simulation, f"clicks-{next(self._numbers)}"
        self.group, self.user = Key("ConsumerGroup", "billing", name), Key("User", user_namespace, name)
        simulation.kafka.create_topic(name, 1, {"retention.ms": "-1"})
        self._log = simulation.kafka.topics[name].partitions[0]
        self._speed, self._credits = speed, {"write": 0.0, "read": 0.0}
        self._write(read_before, b"")
        simulation.kafka.commit(name, {(name, 0): read_before})
        acls = [{"resource": "Topic", "name": name, "operations": ["Write"]}]
        user = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        simulation.apply(*self.user, user | user_fields)
        slowed = {"name": name} | ({} if user_namespace == "billing" else {"namespace": user_namespace})
        backpressure = {"users": [slowed], "minBytesPerSecond": _GROUP_MINIMUM_QUOTA, "after": f"{AFTER}s"}
        group = {"clusterRef": CLUSTER_REF, "topics": [name], "backpressure": backpressure}
        simulation.apply(*self.group, merge_patch(group, group_fields))
        simulation.wait(3)
        simulation.expect_ready(self.user, self.group)

    def _end(self):
        self._log = None
        for key in (self.group, self.user):
            self.simulation.delete(key)

    def _add_other_cluster(self):
        simulation = self.simulation
        if self._other_kafka is None:
            self._other_kafka = simulation.add_kafka(_OTHER_ADDRESS)
            self._other_kafka.authorizer, self._other_kafka.super_users = True, simulation.kafka.super_users
            self._other_kafka.set_password("sluice", "secret")
            spec = merge_patch(simulation.cluster.spec, {"external": {"bootstrapServers": [_OTHER_ADDRESS]}})
            simulation.apply(*_OTHER_CLUSTER, spec)
            simulation.wait(2)
        return self._other_kafka

    def tick(self, seconds):
        if self._log is None:
            return
        quota = self._get_quotas().get("producer_byte_rate", math.inf)
        self._write(self._spend("write", min(1, quota / len(_VALUE)) * seconds), _VALUE)
        if self._speed:
            position = self._get_offset()
            unread = [record.offset for record in self._log.records() if record.offset >= position]
            if read := unread[: self._spend("read", self._speed * seconds)]:
                self.simulation.kafka.commit(self.group.name, {self._log.place: read[-1] + 1})

    def _spend(self, purpose, records):
        """The whole records that are due, with the fractions that earlier ticks have left."""
        whole, self._credits[purpose] = divmod(self._credits[purpose] + records, 1)
        return int(whole)

    def _write(self, count, value):
        if count:
            self.simulation.kafka.produce(*self._log.place, *[value] * count)

    def _get_offset(self):
        return self.simulation.kafka.groups[self.group.name].offsets[self._log.place]

    def _get_quotas(self):
        return self.simulation.kafka.quotas.get(self.user.name, {})

    def _expect_no_limit(self, seconds):
        for _ in range(seconds // 5):
            self.simulation.wait(5)
            if self._get_quotas():
                self._require(False, "nobody is slowed for lag that a replay causes", self._get_quotas())
                return

    def _require(self, holds, check, details):
        if not holds:
            message = self.simulation.get_condition(self.group, "Backpressure").get("message")
            self.simulation.violate(check, f"{details}; {self.group.name} says: {message}")
