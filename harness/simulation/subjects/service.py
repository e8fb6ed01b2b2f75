"""Acts that temporarily remove a feature from an external Kafka cluster, to imitate a managed service without it."""

import json
from collections.abc import Collection, Mapping
from typing import NamedTuple

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.faults import Faults
from sluice.api.objects import KINDS, key_of

_WITH_OWN_TOPICS = ("ConsumerGroup", "ReplayJob", "RetentionHold", "DeletedTopic", "Erasure", "Archive")
_WITH_SETTINGS = ("Topic", *_WITH_OWN_TOPICS)


class Lack(NamedTuple):
    """Requests that aren't offered, their highest versions, or settings that a policy protects.

    Attributes:
        kinds: those whose objects may need it.
        feature: one of the doctor's features that can't work without it.
    """

    kinds: Collection[str]
    feature: str | None = None
    requests: Collection[str] = ()
    versions: Mapping[str, int] = {}
    settings: Collection[str] = ()


LACKS = {
    "passwords": Lack(
        ("User", "ReplayJob"), "Passwords", ("DescribeUserScramCredentials", "AlterUserScramCredentials")
    ),
    "quotas": Lack(("User", "ConsumerGroup"), "Quotas", ("DescribeClientQuotas", "AlterClientQuotas")),
    "transactions": Lack(("ReplayJob",), "Replays", ("AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn")),
    "changes of settings": Lack(_WITH_SETTINGS, "TopicChanges", ("IncrementalAlterConfigs",)),
    "settings": Lack(_WITH_SETTINGS, "TopicChanges", ("DescribeConfigs", "IncrementalAlterConfigs")),
    "disks": Lack(("ConsumerGroup",), "Backpressure", ("DescribeLogDirs",)),
    "new fetches": Lack(_WITH_SETTINGS, "Snapshots", versions={"Fetch": 11}),
    "retention": Lack(_WITH_SETTINGS, settings=("retention.ms",)),
    "policy": Lack(_WITH_SETTINGS, settings=("cleanup.policy",)),
    "compaction": Lack(_WITH_SETTINGS, settings=("min.cleanable.dirty.ratio",)),
}


class ServiceFaults(Faults):
    """A lack outlasts `mend`. Only new connections hear of requests, so the operator starts again."""

    _lack = None

    def is_calm(self):
        return self._lack is None and super().is_calm()

    def _list_features(self):
        """Those that a present object may need."""
        kinds = {kind for kind in KINDS if self.simulation.kubernetes.peek_all(kind)}
        return [feature for feature, lack in LACKS.items() if kinds.intersection(lack.kinds)]

    @action(0.8, feature=_list_features, when=lambda faults, feature: faults._lack is None)
    def take_away(self, feature):
        kafka, self._lack = self.simulation.kafka, LACKS[feature]
        kafka.unsupported.update(self._lack.requests)
        kafka.max_versions.update(self._lack.versions)
        kafka.protected_settings.update(self._lack.settings)
        self.simulation.operator.kill()

    @action(12, always=True, when=lambda faults: not Faults.is_calm(faults))
    def mend(self):
        super().heal()

    @action(5, always=True, when=lambda faults: faults._lack and Faults.is_calm(faults))
    def give_back(self):
        self._review_lack()
        self.heal()

    def _review_lack(self):
        """Give the operator its time, and read all conditions and the doctor's verdict."""
        simulation, lack = self.simulation, self._lack
        simulation.operator.writes_left = None
        simulation.skip(900, looks=1)
        simulation.wait(10)
        for body in (one for kind in KINDS for one in simulation.kubernetes.peek_all(kind)):
            self._check_object(key_of(body), lack)
        if lack.feature:
            shown = simulation.command("doctor", CLUSTER.name, "-n", CLUSTER.namespace, "-o", "json").stdout
            verdicts = {one["name"]: one for one in json.loads(shown)["capabilities"]}
            if verdicts[lack.feature]["works"] != "No":
                simulation.violate("the doctor tells what doesn't work", verdicts[lack.feature])

    def _check_object(self, key, lack):
        simulation, ready = self.simulation, self.simulation.get_condition(key)
        if ready.get("reason") not in ("KafkaRefused", "KafkaUnreachable", "InternalError"):
            return
        acls = simulation.kafka.acls
        is_denied = any((acl.principal, acl.permission) == (OPERATOR_PRINCIPAL, "Deny") for acl in acls)
        if is_denied and "isn't authorized for" in ready["message"]:
            return  # another subject has taken a right away
        leaderless = (one.place for one in simulation.kafka.list_partitions() if one.leader is None)
        if any(f"partition {topic}-{number} has no leader" in ready["message"] for topic, number in leaderless):
            return  # another subject has stopped its brokers
        if key.kind == "Topic" and "conflict topic config" in ready["message"] and self._has_conflicting_lags(key):
            return
        if key.kind not in lack.kinds:
            simulation.violate("a missing feature costs only the objects that need it", f"{key}: {ready}")
        if not any(name in ready["message"] for name in (*lack.requests, *lack.versions, *lack.settings)):
            simulation.violate("an object says which request or setting is missing", f"{key}: {ready}")

    def _has_conflicting_lags(self, key):
        """A restored Topic may have an older spec than its topic, which keeps the settings of a later class."""
        spec = self.simulation.get(key)["spec"]
        topic = self.simulation.kafka.topics.get(spec.get("topicName", key.name))
        longest = spec.get("config", {}).get("max.compaction.lag.ms")
        return bool(topic and longest) and int(topic.config.get("min.compaction.lag.ms", 0)) > int(longest)

    def heal(self):
        super().heal()
        if (lack := self._lack) is not None:
            kafka, self._lack = self.simulation.kafka, None
            kafka.unsupported.difference_update(lack.requests)
            kafka.max_versions.clear()
            kafka.protected_settings.difference_update(lack.settings)
            self.simulation.operator.kill()
