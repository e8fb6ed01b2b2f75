"""A GitOps tool prunes and reapplies an object, or reverts a change, while a request is blocked for days.

Each act has a topic and a group of its own, and runs to its end. The tool applies only what is missing, as Argo CD does
with manifests that haven't changed.
"""

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key

_NOT_LATE = "an old request destroys nothing when its obstacle goes"
_ON_TIME = "a request is carried out if nothing has changed since it was made"
_SAYS_SO = "a request that Sluice gives up is reported"
_LATER = ("2h", "5d")
_OUTAGES = ("kafka", "operator")
_TRACKING_LABELS = ("app.kubernetes.io/instance", "argocd.argoproj.io/instance")
_SETTLE_SECONDS = 20
_PARTITIONS = 3


class Reverts(Subject):
    name = "reverts"
    _count = 0

    def prepare(self):
        self.simulation.kafka.add_acl("monitor", "Describe", "Cluster")

    @action(2, always=True, obstacle=("members", "members", *_OUTAGES), later=("1m", *_LATER))
    def prune_group(self, obstacle, later):
        simulation = self.simulation
        name = self._create_topic()
        key = Key("ConsumerGroup", "shop", name)
        self._apply(key, topics=[name], startPosition={"from": "Latest"}, deletionPolicy="Delete")
        self._consume(name)
        since = simulation.now

        self._block(obstacle)
        simulation.delete(key)
        self._pass(later, key)
        simulation.kafka.leave(name)
        self._write(name)
        self._unblock()

        if later == "1m":
            self._require(self._read_offset(name) is None, _ON_TIME, key)
        else:
            self._sync(key)
            self._require(self._read_offset(name) == 1, _NOT_LATE, key)
            self._require(self._has_event(key, "GroupKept", since), _SAYS_SO, key)
        self._remove(key)

    @action(2, always=True, obstacle=("hold", "hold", *_OUTAGES), later=_LATER, is_used=(False, True, True))
    def prune_topic(self, obstacle, later, is_used):
        simulation = self.simulation
        name = self._name_next()
        key = Key("Topic", "shop", name)
        hold = Key("RetentionHold", CLUSTER.namespace, name)
        self._apply(key, deletionPolicy="Delete", partitions=_PARTITIONS, config={"retention.ms": "-1"})
        for partition in range(_PARTITIONS):
            self._write(name, partition)
        busy_partition = self._count % _PARTITIONS  # the other partitions get no further records
        if obstacle == "hold":
            self._apply(hold, topics=[name], reason="a case")
        since = simulation.now

        self._block(obstacle)
        simulation.delete(key)
        self._pass(later, key)
        if is_used:
            self._write(name, busy_partition)
        if obstacle == "hold":
            simulation.annotate(hold, {"sluice.dev/release": "closed"})
        self._unblock()

        if is_used:
            self._sync(key)
            self._require(simulation.kafka.find_partition(name, busy_partition).end == 2, _NOT_LATE, key)
            self._require(self._has_event(key, "TopicKept", since), _SAYS_SO, key)
        else:
            self._require(name not in simulation.kafka.topics, _ON_TIME, key)
        self._remove(key)

    @action(1, always=True, obstacle=_OUTAGES, later=_LATER)
    def prune_user(self, obstacle, later):
        """Sluice can't tell a mistake from a dismissal, so access ends however late that is."""
        simulation = self.simulation
        name = self._name_next()
        key = Key("User", "shop", name)
        self._apply(key, authentication="SCRAM-SHA-512")
        self._require(name in simulation.kafka.credentials, "a valid object becomes ready", key)

        self._block(obstacle)
        simulation.delete(key)
        self._pass(later, key)
        self._unblock()

        self._require(name not in simulation.kafka.credentials, "a deleted User loses its access", key)
        self._sync(key)
        simulation.expect_ready(key)
        self._remove(key)

    @action(2, always=True, obstacle=("members", "members", "read-only", *_OUTAGES), later=_LATER, ttl=(0, 600))
    def leave_rewind_in_git(self, obstacle, later, ttl):
        """The Rewind should skip a poison record, but the incident ends in another way."""
        simulation = self.simulation
        name = self._create_topic()
        key = Key("ReplayJob", "shop", name)
        self._consume(name)
        rewind = {"group": name, "to": {"at": "Latest"}}

        self._block(obstacle)
        self._apply(key, mode="Rewind", rewind=rewind, ttlSecondsAfterFinished=ttl)
        self._pass(later, key)
        simulation.kafka.leave(name)
        self._write(name)
        self._unblock()
        simulation.skip(ttl, looks=1)
        self._sync(key)

        self._require(self._read_offset(name) == 1, _NOT_LATE, key)
        self._require(simulation.get_status(key).get("phase") == "Refused", _SAYS_SO, key)

        simulation.delete(key)
        simulation.wait(5)
        self._sync(key)
        self._require(self._read_offset(name) == 1, "a refused skip stays refused when it is created again", key)
        self._remove(key)

    @action(1, always=True, later=_LATER, ttl=(10, 600))
    def heal_finished_rewind(self, later, ttl):
        simulation = self.simulation
        name = self._create_topic()
        key = Key("ReplayJob", "shop", name)
        self._consume(name)
        simulation.kafka.leave(name)
        self._write(name)
        self._apply(key, mode="Rewind", rewind={"group": name, "to": {"at": "Latest"}}, ttlSecondsAfterFinished=ttl)
        self._require(simulation.is_ready(key), "a finished ReplayJob stays for its ttlSecondsAfterFinished", key)

        self._write(name)
        simulation.skip(to_seconds(later), looks=1)
        self._require(simulation.get(key) is None, "a finished ReplayJob goes after its ttlSecondsAfterFinished", key)
        self._sync(key)
        self._require(self._read_offset(name) == 2, "a Rewind runs once, however often it is applied", key)
        self._remove(key)

    @action(1, always=True, label=_TRACKING_LABELS)
    def restore_pruned_topic(self, label):
        """The tool tracks its objects by a label, and prunes those that have the label and aren't in Git."""
        simulation = self.simulation
        name = self._name_next()
        key = Key("Topic", "shop", name)
        spec = {"clusterRef": CLUSTER_REF, "deletionPolicy": "Delete", "deletionWindow": "30d"}
        simulation.apply(*key, spec, labels={label: "shop"})
        simulation.wait(5)
        self._remove(key)

        simulation.command("topic", "restore", name, "-n", "shop", ctrl_c=60)
        restored = simulation.get(key)
        self._require(restored is not None, "a topic can be restored in its window", key)
        is_tracked = label in restored["metadata"].get("labels", {})
        self._require(not is_tracked, "a restored Topic isn't pruned before it is back in Git", key)

    def _name_next(self):
        self._count += 1
        return f"orders-{self._count}"

    def _create_topic(self):
        name = self._name_next()
        self.simulation.kafka.create_topic(name, 1, {"retention.ms": "-1"})
        return name

    def _write(self, name, partition=0):
        self.simulation.kafka.produce(name, partition, NewRecord(b"key", b"value"))

    def _consume(self, name):
        """A member joins the group that has the topic's name, and commits the first record."""
        kafka = self.simulation.kafka
        self._write(name)
        kafka.commit(name, {(name, 0): 1}, member=kafka.join(name, [name]))

    def _read_offset(self, name):
        group = self.simulation.kafka.groups.get(name)
        return group.offsets.get((name, 0)) if group else None

    def _apply(self, key, **spec):
        if self.simulation.apply(*key, {"clusterRef": CLUSTER_REF, **spec}) is None:
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)
        self.simulation.wait(5)

    def _sync(self, key):
        if self.simulation.get(key) is None:
            self.simulation.apply_manifest(self.simulation.manifests[key])
        self.simulation.wait(5)

    def _pass(self, time, key):
        """Let time pass, in which the tool has its turn."""
        self.simulation.skip(to_seconds(time), looks=1)
        self._sync(key)

    def _remove(self, key):
        if self.simulation.get(key) is not None:
            self.simulation.delete(key)
        del self.simulation.manifests[key]
        self.simulation.wait(5)

    def _block(self, obstacle):
        simulation = self.simulation
        if obstacle == "kafka":
            simulation.kafka.unreachable = True
        elif obstacle == "operator":
            simulation.operator_stays_away = True
            simulation.operator.kill()
        elif obstacle == "read-only":
            simulation.edit(CLUSTER, {"external": {"readOnly": True}})
            simulation.wait(2)

    def _unblock(self):
        """End any outage. A new operator looks at everything immediately, whatever the last one's backoff was."""
        simulation = self.simulation
        simulation.kafka.unreachable = False
        simulation.operator_stays_away = False
        simulation.start_operator()
        simulation.edit(CLUSTER, {"external": {"readOnly": None}})
        simulation.wait(_SETTLE_SECONDS)

    def _has_event(self, key, reason, since):
        return any(notice.reason == reason for notice in self.simulation.find_notices(key, since))

    def _require(self, is_kept, promise, key):
        if not is_kept:
            words = [notice.text for notice in self.simulation.find_notices(key)[-2:]]
            self.simulation.violate(promise, f"{key}: {words}")
