"""Kafka and Kubernetes are lost, and Git applies all manifests at once. Or a restore is rehearsed in another Kafka."""

import itertools
import math
import random
import re
from datetime import datetime

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.clients import CONNECT_OFFSETS, GROUPS, NAMES
from harness.simulation.subjects.archives.contents import append_tail
from harness.simulation.subjects.archives.model import match_copies
from harness.simulation.subjects.archives.obstacles import OBSTACLES
from harness.simulation.subjects.archives.storage import ARCHIVE, COPIES
from harness.simulation.subjects.cluster import CLUSTER
from sluice.api.objects import Key

REHEARSAL = Key("MessagingCluster", CLUSTER.namespace, "rehearsal")
_RESTORE = {"archive": {"name": ARCHIVE.name}}
_EXACT = "a restore has the records of its point, once and in order"
_MOST_DISASTERS = 2
_OFFSETS_SECONDS = 7 * 86_400
_PREFIXES = (COPIES, CONNECT_OFFSETS)
_RECORD = "sluice-restore"
_OWN = ("sluice-replay-ledger", "sluice-group-snapshots")
"""Sluice's own topics that have to be empty before a restore."""
_POLICY = "cleanup.policy"


class Disasters(Subject):
    """``restoring`` has the Kafka of each cluster whose restore hasn't been seen to end."""

    name = "disasters"

    def prepare(self):
        self.restoring = {}
        self._history = self.simulation.clients.history
        self._numbers = itertools.count(1)
        self._empty = self.simulation.kubernetes.snapshot()
        self._disasters, self._finished, self._chosen, self._newest = 0, {}, None, None
        self._is_unapproved = False
        self.simulation.kubernetes.watch(self._note_cluster, {"MessagingCluster"})

    @action(
        2.5,
        always=True,
        when=lambda disasters, **_: disasters._disasters < _MOST_DISASTERS or disasters.simulation.storage.is_foreign,
        point=("newest", "newest", "newest", "older", "none"),
        order=range(4),
        approvals=(0, 0, 1),
        obstacle=OBSTACLES,
    )
    def lose_everything(self, point, order, approvals=0, obstacle=None):
        """With the ``point`` "none", the cluster comes back without ``restoreFrom``. Approvals end with the restore."""
        simulation = self.simulation
        self._disasters += 1
        simulation.clients.heal()
        simulation.faults.heal()
        simulation.operator.kill()
        for pod in list(simulation.workers.controller.containers):
            simulation.workers.controller.kill(pod)
        simulation.kubernetes.restore(self._empty)
        simulation.gitops.forget_backup()
        for subject in simulation.subjects:
            subject.notice_restore(simulation.now, False)
        simulation.wait(0)
        simulation.kafkas.remove(simulation.kafka)
        simulation.kafka = self._add_kafka("kafka.example:9092")
        simulation.storage.is_foreign = simulation.clients.are_stopped = True
        self.restoring = {} if point == "none" else {CLUSTER: simulation.kafka}
        simulation.obstacles.arrange(simulation.kafka, obstacle if self.restoring else None)
        simulation.manifests.pop(REHEARSAL, None)
        changes = {"spec": {"restoreFrom": None if point == "none" else self._choose_point(point)}}
        self._is_unapproved = bool(approvals and self.restoring)
        changes["spec"]["replayPolicy"] = {"approvals": 1} if self._is_unapproved else None
        simulation.manifests[CLUSTER] = merge_patch(simulation.manifests[CLUSTER], changes)
        simulation.start_operator()
        manifests = list(simulation.manifests.values())
        random.Random(order).shuffle(manifests)  # noqa: S311 - it has to be repeatable
        for manifest in manifests:
            simulation.apply_manifest(manifest)
        if obstacle == "lost pack" and not approvals:
            simulation.obstacles.give_up_pack(CLUSTER)

    def _list_unapproved(self):
        phases = {key: (self.simulation.get_status(key).get("restore") or {}).get("phase") for key in self.restoring}
        return [key.name for key, phase in phases.items() if phase == "AwaitingApproval"]

    @action(12, always=True, name=_list_unapproved, user=("admin", "bob", "bob"))
    def approve(self, name, user):
        """The user admin has asked for the restore."""
        self._is_unapproved &= (name, user) != (CLUSTER.name, "bob")
        self.simulation.command("restore", "approve", name, "-n", CLUSTER.namespace, user=user)

    def allow_restore(self):
        """A story approves the cluster's restore in a way of its own."""
        self._is_unapproved = False

    def _is_without_restore(self):
        return self.simulation.storage.is_foreign and CLUSTER not in self.restoring

    @action(2, when=_is_without_restore)
    def take_over(self):
        simulation = self.simulation
        if previous := simulation.get_status(ARCHIVE).get("kafkaId"):
            simulation.storage.is_foreign = simulation.clients.are_stopped = False
            simulation.edit(ARCHIVE, {"allowTakeoverFrom": previous})

    @action(
        1,
        workers=(1, 2),
        obstacle=OBSTACLES,
        when=lambda disasters, **_: REHEARSAL not in disasters.simulation.manifests,
    )
    def rehearse(self, workers, obstacle=None):
        address = f"rehearsal-{next(self._numbers)}.example:9092"
        changes = {"external": {"bootstrapServers": [address]}, "restoreFrom": _RESTORE | {"parallelism": workers}}
        kafka = self._add_kafka(address)
        if self.simulation.apply(*REHEARSAL, merge_patch(self.simulation.cluster.spec, changes)):
            self.restoring[REHEARSAL] = kafka
            self.simulation.obstacles.arrange(kafka, obstacle)
            self.simulation.gitops.forget_backup()

    def _add_kafka(self, address):
        simulation = self.simulation
        kafka = simulation.add_kafka(address)
        kafka.authorizer, kafka.super_users = True, simulation.kafka.super_users
        kafka.set_password("sluice", "secret")
        simulation.clients.adopt(kafka)
        return kafka

    def _choose_point(self, point):
        simulation, contents = self.simulation, self.simulation.contents
        self._newest = contents.newest
        newest = contents.newest.point.time_ms // 1000
        recent = [
            one for one in contents.points.values() if simulation.now - 86_400 < one.point.time_ms // 1000 < newest
        ]
        if point == "newest" or not recent:
            self._chosen = contents.newest
            return _RESTORE | {"time": None, "allowOlderThan": None}
        second = recent[len(recent) // 2].point.time_ms // 1000
        self._chosen = [one for one in recent if one.point.time_ms // 1000 == second][-1]
        return _RESTORE | {"time": simulation.write_date(second), "allowOlderThan": simulation.write_date(newest)}

    def check(self):
        simulation = self.simulation
        if self._is_unapproved and (early := simulation.kafka.topics.keys() & {*NAMES, _RECORD}):
            simulation.violate("a restore waits for another user's approval", sorted(early))
        for key, kafka in list(self.restoring.items()):
            if (status := simulation.get_status(key).get("restore") or {}).get("phase") == "Completed":
                del self.restoring[key]
                commit = self._choose_contents(status)
                self._check_restore(key, kafka, commit, self._newest if key == CLUSTER else commit, status)
                if key == CLUSTER:
                    self._note_return(status)
        for name, count in self._finished.items():
            target = self._history.find(simulation.kafka, name)
            if not simulation.clients.are_stopped and target and len(target.list_all()) > count:
                simulation.violate("a finished replay doesn't run again", f"{name} had {count}: {target.list_all()}")
            said = simulation.get_condition(Key("ReplayJob", ARCHIVE.namespace, name)).get("message", "")
            if not simulation.clients.are_stopped and f"topic {name} was deleted" in said:
                simulation.violate("a finished replay counts for its restored target", said)
        if simulation.contents.timelines > self._disasters + 1:
            simulation.violate("a rehearsal only reads", f"the archive has {simulation.contents.timelines} timelines")

    def _choose_contents(self, status):
        """The restored commit. Only a tail from an earlier day may be unreadable, and the result then warns of it."""
        commit = self.simulation.contents.points[status["commit"]]
        tail = commit.point.tail
        today = self.simulation.write_date(self.simulation.now)[: len("2026-01-31")]
        is_old = tail is not None and any(chunk.key.day < today for chunk in tail.chunks)
        has_warned = any("before an open transaction" in warning for warning in status.get("warnings", ()))
        return commit if is_old and has_warned else append_tail(commit)

    def _note_cluster(self, _, body):
        """The Archive may write from the moment in which its cluster is restored."""
        phase = ((body.get("status") or {}).get("restore") or {}).get("phase")
        if (body["metadata"]["name"], phase) == (CLUSTER.name, "Completed") and CLUSTER in self.restoring:
            self.simulation.storage.is_foreign = False

    def _begin_expired_restores_again(self):
        """Kafka forgets positions after a week without a commit. The user does what the message then says."""
        simulation = self.simulation
        for key, kafka in list(self.restoring.items()):
            status = simulation.get_status(key).get("restore") or {}
            if "the group's offsets expired" in status.get("message", ""):
                if simulation.now - datetime.fromisoformat(status["startTime"]).timestamp() < _OFFSETS_SECONDS:
                    simulation.violate("a restore keeps its positions", f"{key}: {status}")
                restored = [name for name in kafka.topics if name in (*NAMES, *_OWN) or name.startswith(_PREFIXES)]
                for name in [*restored, _RECORD]:
                    kafka.delete_topic(name)
                simulation.wait(90)

    def _mend_restores(self):
        """Confirm, approve, and replace workers that have failed for a spoiled object, as the messages say."""
        simulation = self.simulation
        for name in simulation.obstacles.list_without_confirmation():
            simulation.obstacles.confirm(name=name, then=60)
        for name in self._list_unapproved():
            self.approve(name=name, user="bob", then=60)
        if not simulation.storage.was_damaged:
            return
        for key in list(self.restoring):
            if job := re.search(
                r"delete Job (\S+)\.\s", simulation.get_status(key).get("restore", {}).get("message", "")
            ):
                simulation.delete(Key("Job", key.namespace, job[1]))
                simulation.wait(60)

    def heal(self):
        """Git is applied again, since a backup of Kubernetes may have brought back the restore's ``replayPolicy``."""
        self.simulation.wait(10)
        self._mend_restores()
        if "replayPolicy" in self.simulation.get(CLUSTER)["spec"]:
            self.simulation.apply_manifest(self.simulation.manifests[CLUSTER])

    def check_calm(self):
        self._begin_expired_restores_again()
        self._mend_restores()
        for key in self.restoring:
            status = self.simulation.get_status(key).get("restore") or {}
            if self.simulation.get(key) and "no restore point at or before" not in status.get("message", ""):
                self.simulation.violate("a restore ends", f"{key}: {status}")

    def _note_return(self, status):
        simulation = self.simulation
        simulation.clients.are_stopped = False
        if "replayPolicy" in simulation.manifests[CLUSTER]["spec"]:
            simulation.edit(CLUSTER, {"replayPolicy": None})
        if status["commit"] != self._chosen.number:
            simulation.violate("a restore takes the point that was chosen", f"{self._chosen.number}: {status}")
        commit = self._choose_contents(status)
        point = commit.point
        names = [one.key.name for one in simulation.replays.all if one.completed * 1000 < point.time_ms - 1000]
        targets = {name: self._history.find(simulation.kafka, name) for name in names}
        restored = {topic.name: topic for topic in point.topics}
        self._finished = {
            name: sum(len(simulation.contents.list_at_point(commit, restored[name], n)) for n in target.written)
            for name, target in targets.items()
            if name in restored
        }

    def _find_settings(self, topic, newest_commit):
        """The manual: holds are those of the newest point. A hold shows as an empty ``cleanup.policy``."""
        newest = next((one for one in newest_commit.point.topics if one.name == topic.name), topic)
        if "" not in (topic.config.get(_POLICY), newest.config.get(_POLICY)):
            return dict(topic.config)
        return merge_patch(dict(topic.config), {_POLICY: newest.config.get(_POLICY)})

    def _check_restore(self, key, kafka, commit, newest, status):
        simulation, warnings = self.simulation, " ".join(status.get("warnings", ()))
        ended = datetime.fromisoformat(status["completionTime"]).timestamp()
        for topic in (one for one in commit.point.topics if one.name in NAMES or one.name.startswith(_PREFIXES)):
            target = self._history.find(kafka, topic.name)
            if target is None or len(target.topic.partitions) < len(topic.ends):
                simulation.violate("a restore creates the topics of its point", topic)
            settings = self._find_settings(topic, newest)
            compacted_by = settings if "compact" in settings.get(_POLICY, "") else None
            if settings not in [config for _, config in target.settings]:
                simulation.violate("a restored topic has its settings", f"{topic}: {target.settings}")
            for partition in range(len(topic.ends)):
                copies = [one.record for one in target.list_committed(partition) if one.record.appended < ended + 1]
                at_point = simulation.contents.list_at_point(commit, topic, partition)
                copied = match_copies(at_point[::-1], copies[::-1])[::-1]  # of two equal records, the later stays
                if None in copied:
                    simulation.violate(_EXACT, f"{topic.name}-{partition} has {copies[copied.index(None)]}")
                if (lost := simulation.obstacles.may_lack(key, (topic.topic_id, partition), warnings)) is not None:
                    whole = [one for one in at_point if one in copied or one.record.offset in lost]
                    is_exact = not lost and not re.search(
                        rf"no exact copy of (?:(?! as of ).)* {topic.name}\b", warnings
                    )
                    simulation.contents.check_point_copy(
                        commit, topic, partition, whole, _EXACT, compacted_by, is_exact=is_exact
                    )
                for copy, one in zip(copies, copied, strict=True):
                    if simulation.expiry.hidden.get(one, math.inf) < copy.appended:
                        simulation.violate("no reader gets an erased key", f"a restore has copied {one}")
                self._check_groups(commit, topic, partition, target, list(zip(copied, copies, strict=True)))

    def _check_groups(self, commit, topic, partition, target, pairs):
        for group in GROUPS:
            if (before := commit.point.groups.get(group, {}).get((topic.topic_id, partition))) is None:
                continue
            after = next((offset for _, offset in target.offsets[group, partition] if offset is not None), None)
            if after is None or any((one.record.offset >= before) != (copy.offset >= after) for one, copy in pairs):
                offsets = [(one.record.offset, copy.offset) for one, copy in pairs]
                details = f"{group} in {topic.name}-{partition} went from {before} to {after}, and records {offsets}"
                self.simulation.violate("a group resumes at the first record that it hasn't read", details)
