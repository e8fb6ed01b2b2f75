"""One topic with a retention class of its own, and the steps that its owner takes."""

import json

from harness.simulation.kafka import NewRecord, RefusalError
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key

HOUR, DAY = 3600, 86_400
DEATHS = (None, None, *range(1, 9))
"""After how many of its writes in each step the operator dies."""
_AUDIT = "sluice-replay-audit"


class TopicLife:
    def __init__(self, simulation, death, *, has_own_name=False):
        self.simulation = simulation
        self._death = death
        self.key = Key("Topic", "shop", f"topic-{len(simulation.manifests)}")
        self.name = self.key.name.replace("topic-", "Orders_") if has_own_name else self.key.name
        self.class_name = f"class-{self.key.name}"

    @property
    def topic(self):
        """The topic in Kafka, or None."""
        return self.simulation.kafka.topics.get(self.name)

    def require(self, holds, promise, details=""):
        if not holds:
            ready = self.simulation.get_condition(self.key)
            self.simulation.violate(promise, f"{self.name}: {details} ({ready.get('reason')}: {ready.get('message')})")

    def settle(self):
        """Let the operator do all that it can do now, though it dies once."""
        simulation = self.simulation
        operator = simulation.operator
        operator.writes_left = self._death
        simulation.wait(2)
        operator.writes_left = None
        if not operator.alive:
            simulation.wait(7)

    def skip(self, seconds):
        self.simulation.skip(seconds, looks=1)
        self.settle()

    def set_class(self, **fields):
        """Add the class, or change it. Returns whether the API server accepts that."""
        classes = self.simulation.manifests[CLUSTER]["spec"].get("retention", {}).get("classes", [])
        by_name = {class_["name"]: class_ for class_ in classes}
        by_name[self.class_name] = merge_patch(by_name.get(self.class_name, {"name": self.class_name}), fields)
        is_accepted = self.simulation.edit(CLUSTER, {"retention": {"classes": list(by_name.values())}})
        self.settle()
        return bool(is_accepted)

    def create(self, **fields):
        metadata = {"namespace": "shop", "name": self.key.name, "labels": {"team": "a"}, "annotations": {"chat": "b"}}
        spec = {"clusterRef": CLUSTER_REF} | ({} if self.name == self.key.name else {"topicName": self.name})
        manifest = {"apiVersion": "sluice.dev/v1alpha1", "kind": "Topic", "metadata": metadata}
        self.simulation.apply_manifest(manifest | {"spec": merge_patch(spec, fields)})
        self.settle()
        self.require(self.topic and self.simulation.is_ready(self.key), "a valid Topic gets its topic")

    def edit(self, **changes):
        self.require(self.simulation.edit(self.key, changes), "a valid change of a Topic is accepted", changes)
        self.settle()

    def write(self, age=0):
        """Returns whether Kafka accepts a record of this age."""
        record = NewRecord(b"key", b"value", (), int((self.simulation.now - age) * 1000))
        try:
            self.simulation.kafka.produce(self.name, 0, record)
        except RefusalError:
            return False
        return True

    def list_ages(self):
        """The age of each record that the topic still has, in seconds since it was written."""
        return [self.simulation.now - record.appended for record in self.topic.partitions[0].records()]

    def is_waiting_for_confirmation(self):
        return self.simulation.get_condition(self.key).get("reason") == "ShorterRetentionRefused"

    def has_event(self, reason, since):
        return any(notice.reason == reason for notice in self.simulation.find_notices(self.key, since))

    def read_audit(self):
        """The text of all entries in the audit log that name the topic."""
        log = self.simulation.kafka.topics.get(_AUDIT)
        if not log:
            return ""
        entries = (json.dumps(json.loads(record.value)) for record in log.partitions[0].records())
        return "\n".join(entry for entry in entries if self.name in entry)
