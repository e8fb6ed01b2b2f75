"""Topics whose records have to stay: by a previous class's minimum retention, a deletion window, or a hold."""

from dataclasses import dataclass

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import action
from harness.simulation.subjects.recoveries.archive import PREFIX
from harness.simulation.subjects.recoveries.moves import Survivor
from sluice.api.objects import Key

_DAY_MS = 86_400_000
_CLASSES = [{"name": "payments", "keep": "380d", "atLeast": "365d"}, {"name": "standard", "keep": "7d"}]
_SHORTER = {"retention": {"class": "standard"}, "allowShorterRetention": {"retention.ms": str(7 * _DAY_MS)}}
_MINIMUM_RETENTION = "a floor outlasts a restore and a new name"


@dataclass
class KeptTopic:
    """``state``: its Topic "waits" for a shorter retention, or has left the topic "retained" or in its "window"."""

    key: Key
    state: str


class KeptTopics(Survivor):
    name = "kept"

    def prepare(self):
        self._topics, self._holds = [], {}
        self.simulation.cluster.spec["retention"] = {"classes": _CLASSES}

    def is_unused(self):
        return not (self._topics or self._holds)

    def allows_deletion(self):
        return not self._holds

    def allows_new_name(self):
        """A window ends only under its cluster's name."""
        return all(topic.state != "window" for topic in self._topics)

    @action(4, always=True, state=("waits", "waits", "retained", "window"))
    def leave_class(self, state):
        simulation = self.simulation
        deletion = {"deletionPolicy": "Delete", "deletionWindow": "3d"} if state == "window" else {}
        key = self._create({"retention": {"class": "payments"}, **deletion})
        if state == "waits":
            simulation.edit(key, _SHORTER)
        else:
            simulation.delete(key)
            del simulation.manifests[key]
        self._topics.append(KeptTopic(key, state))

    @action(0.7, when=lambda kept: not kept._holds)
    def hold(self):
        simulation, topic = self.simulation, self._create({})
        key = Key("RetentionHold", topic.namespace, "case")
        simulation.apply(*key, {"clusterRef": simulation.moves.reference, "topics": [topic.name], "reason": "a case"})
        simulation.moves.wait_until(lambda: simulation.is_ready(key))
        simulation.expect_ready(key)
        self._holds[key] = topic.name

    def _create(self, fields):
        simulation = self.simulation
        key = Key("Topic", "shop", simulation.moves.make_name(f"{PREFIX}accounts"))
        simulation.apply(*key, {"clusterRef": simulation.moves.reference, "partitions": 1, **fields})
        simulation.moves.wait_until(lambda: simulation.is_ready(key))
        simulation.expect_ready(key)
        simulation.kafka.produce(key.name, 0, NewRecord(b"key", b"a payment"))
        return key

    def check_move(self, move):
        simulation = self.simulation
        for topic in self._topics:
            if topic.state == "window":
                self._restore_from_window(topic)
            if topic.state == "retained":
                simulation.apply(*topic.key, {"clusterRef": simulation.moves.reference, "partitions": 1, **_SHORTER})
            topic.state = "waits"
            if not simulation.moves.wait_until(lambda topic=topic: self._is_below_minimum_retention(topic.key), 15):
                simulation.violate(_MINIMUM_RETENTION, f"{topic.key}: {simulation.get_condition(topic.key)}")
        for key, name in self._holds.items():
            simulation.moves.wait_until(lambda key=key: simulation.is_ready(key))
            said = simulation.get_condition(key).get("message", "")
            is_held = simulation.kafka.topics[name].config.get("cleanup.policy") == ""
            if not (is_held and simulation.is_ready(key)) or "created again" in said:
                simulation.violate("a hold goes on with its restored topic", said)

    def _restore_from_window(self, topic):
        simulation, name = self.simulation, topic.key.name
        result = simulation.command("topic", "restore", name, "-n", topic.key.namespace, ctrl_c=60)
        kept_ms = simulation.kafka.topics[name].number("retention.ms")
        if result.exit_code != 0 or kept_ms < 0:
            simulation.violate("a deletion window goes on with its restored topic", f"{kept_ms}: {result.output}")
        simulation.apply(*topic.key, {"clusterRef": simulation.moves.reference, "partitions": 1, **_SHORTER})

    def _is_below_minimum_retention(self, key):
        ready = self.simulation.get_condition(key)
        current = self.simulation.get_status(key).get("topicId") == self.simulation.kafka.topics[key.name].id
        return current and ready.get("reason") == "BelowFloor"

    def check(self):
        for kept in self._topics:
            topic = self.simulation.kafka.topics.get(kept.key.name)
            if topic and 0 <= topic.number("retention.ms") < 365 * _DAY_MS:
                self.simulation.violate(_MINIMUM_RETENTION, f"{kept}: the topic has {topic.config}")
