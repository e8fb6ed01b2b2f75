"""Another tool that manages a topic's settings, as Strimzi's Topic Operator does, and so undoes what Sluice has set."""

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.topics import PRODUCER
from sluice.api.objects import Key, key_of

INVOICES = "invoices"
TOPIC = Key("Topic", "shop", INVOICES)
CONFIGS = {
    "default": {},
    "an hour": {"cleanup.policy": "delete", "retention.ms": "3600000"},
    "compacted": {"cleanup.policy": "compact"},
}
MAY_BE_LOST = "records may be lost"
_DEATHS = (None, None, 1, 2, 3)
"""The number of writes after which the operator is killed, counted from the tool's reset."""
_KEY = b"key 0"
"""The key that `Erasures` knows as "text"."""
_POLICY = "cleanup.policy"
_PASS_SECONDS = 150
_RELEASE = {"sluice.dev/release": "closed"}
_REPORTED = "a hold that another tool has undone is broken, and says that records may be lost"
_REPAIRED = "Sluice goes on protecting a topic whose settings another tool has reset"
_NO_ALARM = "only another tool's reset is reported as one"


class OtherTool(Subject):
    """The tool is a super user. It manages a topic of its own, which may also have a Topic object."""

    name = "other_tool"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._config = {}
        self._has_reset = False
        self._holds = 0

    def check(self):
        for kind in ("RetentionHold", "DeletedTopic"):
            for body in self.simulation.kubernetes.peek_all(kind):
                names = body["spec"].get("topics") or [body["spec"]["topicName"]]
                conditions = (body.get("status") or {}).get("conditions", ())
                is_reported = any(MAY_BE_LOST in one.get("message", "") for one in conditions)
                if is_reported and not (self._has_reset and INVOICES in names):
                    self.simulation.violate(_NO_ALARM, f"{body['metadata']['name']}: {conditions}")

    # The tool, and its topic

    def take_over(self, config, *, has_object=False, **fields):
        """End the history's faults, and create the tool's topic with records that its settings let Kafka remove."""
        simulation = self.simulation
        for subject in simulation.subjects:
            subject.heal()
        self._config = CONFIGS[config]
        simulation.kafka.add_acl(PRODUCER, "Write", "Topic", INVOICES)
        if has_object:
            spec = {"clusterRef": CLUSTER_REF, "partitions": 1, "replicas": 3, "config": self._config}
            simulation.apply(*TOPIC, spec | fields)
            simulation.wait(70)
            simulation.expect_ready(TOPIC)
        else:
            simulation.kafka.create_topic(INVOICES, 1, dict(self._config))
            simulation.wait(70)
        self._produce()

    def _produce(self):
        for key in (_KEY, b"key 1", _KEY):
            self.simulation.kafka.produce(INVOICES, 0, NewRecord(key, b"an invoice", (), None))

    def reset(self, death=None):
        """Set the tool's settings, and remove all others. Then wait for the tool's next pass."""
        simulation = self.simulation
        self._has_reset = True
        simulation.kafka.set_config(INVOICES, dict.fromkeys(self._read_config()) | self._config)
        simulation.operator.writes_left = death
        simulation.wait(_PASS_SECONDS)
        simulation.operator.writes_left = None
        simulation.wait(5)

    def _read_config(self):
        return self.simulation.kafka.topics[INVOICES].config

    # Holds

    def hold(self):
        """Create a hold that has to come into force, and return its key."""
        self._holds += 1
        key = Key("RetentionHold", CLUSTER.namespace, f"audit-{self._holds}")
        self.simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": [INVOICES], "reason": "an audit"})
        self.simulation.wait(5)
        self.simulation.expect_ready(key)
        return key

    def _expect_broken(self, key):
        ready = self.simulation.get_condition(key)
        if (ready["status"], ready["reason"]) != ("False", "HoldBroken") or MAY_BE_LOST not in ready["message"]:
            self.simulation.violate(_REPORTED, ready)
        self._expect_held()

    def _expect_held(self):
        if self._read_config().get(_POLICY) != "":
            self.simulation.violate(_REPAIRED, self._read_config())

    @action(4, is_epilogue=True, config=CONFIGS, has_object=(False, True), holds=(1, 2), passes=(1, 3), death=_DEATHS)
    def undo_hold(self, config, has_object, holds, passes, death):
        """In the end, the user takes the topic from the tool, and follows the runbook."""
        simulation = self.simulation
        self.take_over(config, has_object=has_object)
        broken = [self.hold() for _ in range(holds)]
        for _ in range(passes):
            self._produce()
            self.reset(death)
            for key in broken:
                self._expect_broken(key)

        simulation.operator.kill()
        simulation.skip(7200, looks=1)
        simulation.wait(35)
        successor = self.hold()
        for key in broken:
            self._expect_broken(key)
            simulation.annotate(key, _RELEASE)
        simulation.wait(35)
        simulation.expect_ready(successor, *broken)
        self._expect_held()

    @action(2, is_epilogue=True, config=CONFIGS, statuses=(True, True, False), death=_DEATHS)
    def undo_hold_from_backup(self, config, statuses, death):
        """A backup brings back a hold whose topic Sluice itself has freed. Only later does the tool reset the topic."""
        simulation = self.simulation
        self.take_over(config)
        key = self.hold()
        simulation.gitops.back_up(then=0)
        simulation.annotate(key, _RELEASE)
        simulation.wait(35)
        simulation.gitops.restore(statuses=statuses, then=0)
        simulation.wait(70)
        self._expect_held()
        self.reset(death)
        self._expect_broken(key)

    @action(1, is_epilogue=True, config=CONFIGS, death=_DEATHS)
    def hold_strimzis_topic(self, config, death):
        """The tool is Strimzi. The user reads the hold's condition, and acts before Strimzi's next pass."""
        simulation = self.simulation
        self.take_over(config)
        simulation.kubernetes.serve("kafka.strimzi.io/v1", "KafkaTopic")
        metadata = {"namespace": CLUSTER.namespace, "name": INVOICES}
        status = {"topicId": simulation.kafka.topics[INVOICES].id}
        simulation.kubernetes.put({"kind": "KafkaTopic", "metadata": metadata, "spec": {}, "status": status})
        key = Key("RetentionHold", CLUSTER.namespace, "beside-strimzi")
        simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": [INVOICES], "reason": "an audit"})
        simulation.operator.writes_left = death
        simulation.wait(35)
        simulation.operator.writes_left = None
        simulation.wait(5)
        if (ready := simulation.get_condition(key)).get("reason") != "ManagedByStrimzi":
            simulation.violate("a hold that Strimzi is about to undo isn't ready", ready)
        self._expect_held()

        unmanaged = {"metadata": {"annotations": {"strimzi.io/managed": "false"}}}
        simulation.kubernetes.merge("KafkaTopic", CLUSTER.namespace, INVOICES, unmanaged)
        simulation.wait(35)
        simulation.expect_ready(key)

    # Deletion windows

    @action(2, is_epilogue=True, config=CONFIGS, after=(5, 100), death=_DEATHS)
    def undo_window(self, config, after, death):
        """The tool's pass comes ``after`` so many seconds of the deletion window. Then the user restores the topic."""
        simulation = self.simulation
        self.take_over(config, has_object=True, deletionPolicy="Delete", deletionWindow="3d")
        simulation.delete(TOPIC)
        simulation.wait(after)
        lifted = dict(self._read_config())
        self.reset(death)
        if self._read_config() != lifted:
            simulation.violate(_REPAIRED, self._read_config())
        result = simulation.command("topic", "restore", INVOICES, "-n", TOPIC.namespace)
        if result.exit_code != 1 or MAY_BE_LOST not in result.output:
            promise = "a restore from a window that another tool has undone says that records may be lost"
            simulation.violate(promise, f"exit code {result.exit_code}: {result.output}")
        simulation.expect_ready(TOPIC)


class OtherToolAndErasures(OtherTool):
    @action(6, is_epilogue=True, after=(0.5, 3, 8, 20), death=_DEATHS)
    def undo_erasure(self, after, death):
        """The tool may delay an erasure. It can't make the result untrue, and no lowered setting remains."""
        simulation = self.simulation
        self.take_over("compacted", has_object=True)
        simulation.erasures.erase(name=INVOICES, key="text", given="hex", then=after)
        [key] = [key_of(one) for one in simulation.kubernetes.peek_all("Erasure") if one["spec"]["topic"] == INVOICES]
        for _ in range(8):
            self.reset(death)
            if simulation.get_status(key).get("phase") in ("ValuesErased", "Erased"):
                break
        else:
            simulation.violate("an erasure ends although another tool resets its settings", simulation.get_status(key))
        simulation.wait(65)
        records = simulation.kafka.topics[INVOICES].partitions[0].records()
        if left := [record for record in records if record.key == _KEY and record.value]:
            simulation.violate("a key that is erased has no value in the topic", left)
        if self._read_config() != self._config:
            simulation.violate("a topic has its own settings again after an Erasure", self._read_config())
