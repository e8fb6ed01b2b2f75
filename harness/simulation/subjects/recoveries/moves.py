"""The cluster moves: it is restored into a new Kafka, gets another name, or both."""

import itertools
from typing import NamedTuple

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.recoveries.archive import ARCHIVE
from sluice.api.objects import Key, key_of

_ADDRESS = "kafka.example:9092"
_DEATHS = (None, None, None, 2, 5, 9, 14)
"""After how many of its writes the operator dies once the restore has ended."""
_WAYS = ("another name", "another name", "deleted", "status")
_MOST_MOVES = 2


class Move(NamedTuple):
    """What has happened to the cluster since the time ``begun``."""

    begun: float
    is_restored: bool
    is_renamed: bool


class Survivor(Subject):
    """A subject whose objects remember something of the previous Kafka, or of the cluster's previous name."""

    def is_unused(self):
        """Whether the subject has created nothing yet."""
        raise NotImplementedError

    def allows_new_name(self):
        return True

    def allows_deletion(self):
        """Whether the MessagingCluster may be deleted."""
        return True

    def notice_point(self):
        """The restore point is taken that the cluster will come back with."""

    def act_after_point(self):
        """Do something that a restore of the older point loses."""

    def act_during_outage(self):
        """Do something while there is no Kafka."""

    def check_move(self, move):
        """Check what has to hold once the cluster is back, and its objects have had their time."""


def _may_move(moves, how="another name", **_):
    survivors = moves.list_survivors()
    return (
        moves.count < _MOST_MOVES
        and not moves.is_unused()
        and (how == "status" or all(one.allows_deletion() for one in survivors))
        and (how != "another name" or all(one.allows_new_name() for one in survivors))
    )


class ClusterMoves(Subject):
    """``key`` is the MessagingCluster's present one."""

    name = "moves"
    key, count = CLUSTER, 0

    def prepare(self):
        self._numbers = itertools.count(1)
        self._workers = None
        self.simulation.kubernetes.watch(self._note_job, {"Job"})

    @property
    def reference(self):
        return {"name": self.key.name, "namespace": self.key.namespace}

    def list_survivors(self):
        return [subject for subject in self.simulation.subjects if isinstance(subject, Survivor)]

    def is_unused(self):
        return all(survivor.is_unused() for survivor in self.list_survivors())

    def make_name(self, prefix):
        return f"{prefix}-{next(self._numbers)}"

    def wait_until(self, condition, seconds=30):
        """Whether the condition comes true in this time."""
        end = self.simulation.now + seconds
        while not (is_true := condition()) and self.simulation.now < end:
            self.simulation.wait(1)
        return bool(is_true)

    @action(
        2,
        always=True,
        when=_may_move,
        how=_WAYS,
        point=("newest", "newest", "older"),
        workers=(1, 2),
        is_busy=(False, True),
        death=_DEATHS,
    )
    def lose_kafka(self, how, point="newest", workers=1, is_busy=False, death=None):
        """The MessagingCluster is deleted and applied again, loses Kafka's id from its status, or gets another name."""
        simulation, survivors = self.simulation, self.list_survivors()
        wanted = {"archive": {"name": ARCHIVE.name}, "parallelism": workers, "time": None, "allowOlderThan": None}
        chosen = simulation.archive.await_point()
        for survivor in survivors:
            survivor.notice_point()
        if point == "older":
            for survivor in survivors:
                survivor.act_after_point()
            wanted |= {"time": chosen, "allowOlderThan": simulation.archive.await_point()}
        move = Move(simulation.now, True, how == "another name")
        self.replace_kafka()
        if is_busy:
            for survivor in survivors:
                survivor.act_during_outage()
        self._bring_back(how, {"restoreFrom": wanted})
        if not self.wait_until(lambda: self._read_restore().get("phase") == "Completed", 120):
            simulation.violate("a restore ends", self._read_restore() or simulation.get_condition(self.key))
        if self._read_restore()["pointTime"] != chosen:
            simulation.violate("a restore takes the point that was chosen", f"{chosen}: {self._read_restore()}")
        if self._workers != workers:
            simulation.violate("a restore runs as many workers as it may", f"{self._workers}, not {workers}")
        self._check_move(move, death)

    @action(0.7, always=True, when=_may_move, death=_DEATHS)
    def rename(self, death=None):
        move = Move(self.simulation.now, False, True)
        for survivor in self.list_survivors():
            survivor.notice_point()
        self._bring_back("another name", {})
        self._check_move(move, death)

    @action(2, always=True, when=lambda moves: moves.count == 0 and moves.is_unused())
    def begin_empty(self):
        """Nothing is restored. The Archive goes on with the new Kafka only after the confirmation."""
        simulation, previous = self.simulation, self.simulation.kafka.cluster_id
        self.replace_kafka()
        simulation.archive.fill_kafka()
        self._bring_back("deleted", {})
        if not self.wait_until(lambda: simulation.get_condition(ARCHIVE).get("reason") == "OtherTimeline"):
            simulation.violate("another Kafka takes an archive over only with the consent", simulation.get(ARCHIVE))
        simulation.edit(ARCHIVE, {"allowTakeoverFrom": previous})
        simulation.archive.await_point()

    def heal(self):
        """A history that has had no move ends with one."""
        if self.count == 0 and (hows := [how for how in _WAYS if _may_move(self, how)]):
            self.lose_kafka(how=hows[self.simulation.seed % len(hows)], then=0)

    def replace_kafka(self):
        simulation, lost = self.simulation, self.simulation.kafka
        lost.unreachable = True
        simulation.kafkas.remove(lost)
        simulation.skip(300, looks=1)
        kafka = simulation.kafka = simulation.add_kafka(_ADDRESS)
        kafka.authorizer, kafka.super_users = True, lost.super_users
        kafka.set_password("sluice", "secret")

    def _bring_back(self, how, changes):
        simulation, previous = self.simulation, self.key
        manifest = merge_patch(simulation.manifests.pop(previous), {"spec": changes})
        if how == "status":
            simulation.apply_manifest(manifest)
            simulation.wait(2)
            simulation.kubectl("patch", *previous, {"status": {"clusterId": None}}, subresource="status")
            simulation.annotate(previous, {"example.com/restored": self.make_name("time")})  # a status wakes nobody
            return
        self._delete([previous])
        objects = list(simulation.manifests) if how == "another name" else []
        if objects:
            self.key = Key(previous.kind, previous.namespace, self.make_name(CLUSTER.name))
            self._delete(objects)  # their clusterRef can't be changed
        simulation.apply_manifest(merge_patch(manifest, {"metadata": {"name": self.key.name}}))
        for key in objects:
            simulation.edit(key, {"clusterRef": self.reference})

    def _delete(self, keys):
        simulation = self.simulation
        for key in keys:
            simulation.delete(key)
        if not self.wait_until(lambda: not any(map(simulation.get, keys)), 90):
            staying = [(key_of(body), body.get("status")) for body in map(simulation.get, keys) if body]
            simulation.violate("a cluster and its objects can be deleted without their Kafka", staying)

    def _check_move(self, move, death):
        simulation, operator = self.simulation, self.simulation.operator
        self.count += 1
        operator.writes_left = death
        simulation.wait(4)
        operator.writes_left = None
        simulation.wait(0 if operator.alive else 8)
        for survivor in self.list_survivors():
            survivor.check_move(move)
        for notice in simulation.find_notices(since=move.begun):
            is_recreated = notice.reason == "TopicRecreated" and simulation.archive.is_selected(notice.key.name)
            if is_recreated or notice.reason == "TopicLost":
                simulation.violate("a good restore doesn't warn that records are gone", f"{notice.key}: {notice.text}")

    def _read_restore(self):
        restore = self.simulation.get_status(self.key).get("restore") or {}
        return restore if restore.get("kafkaId") == self.simulation.kafka.cluster_id else {}

    def _note_job(self, _, body):
        if any(owner["kind"] == CLUSTER.kind for owner in body["metadata"].get("ownerReferences", ())):
            self._workers = body["spec"]["parallelism"]
