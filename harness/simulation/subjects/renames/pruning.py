"""Argo CD renames objects in one commit: it prunes the old ones first, and applies the new ones a little later.

Each act has a topic with records, a group with a committed offset, and a User whose client keeps its first credentials.
"""

from contextlib import contextmanager
from datetime import timedelta
from typing import NamedTuple
from unittest.mock import patch

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.renames.tool import DEATHS, NAME_FIELDS
from harness.simulation.subjects.users.credentials import Credentials
from sluice.api.objects import Key

CLOCK_OFFSETS = (0, 0, -90, 90)
"""Seconds by which the API server's clock is ahead of the operator's."""
_TWO_DEATHS = tuple((writes, 9 - writes) for writes in range(1, 9))
"""The numbers of writes after which the operator dies: when objects are pruned, and when they return."""
_LOGIN = Key("Secret", CLUSTER.namespace, "sluice-login")
_LOSES_NOTHING = "a rename in one commit loses nothing if the successor arrives within 30 seconds"
_TAKES_EFFECT = "a deletion without a successor takes effect soon after 30 seconds"
_KEEPS_A_DAY = "an object that returns within a day has its records and offsets"
_ENDS_AFTER_A_DAY = "the topic and the group of a pruned object are deleted after a day"
_HOUR = 3600
_DOES_NOT_WAIT = "a revocation doesn't wait for a successor"
_KEEPS_POLICY = "a rename lets no replay start without its approvals"
_ENDS_OR_NAMES = "Users that are deleted with their cluster lose their access, unless a new operator has no login"


class Application(NamedTuple):
    topic: Key
    group: Key
    user: Key
    topic_id: str
    credentials: Credentials

    @property
    def keys(self):
        return self.topic, self.group, self.user


class PruningTool(Subject):
    name = "argo"

    @action(3, always=True, gap=(0, 0.3, 6, 20, 29.5), clock=CLOCK_OFFSETS, is_killed=(False, True), death=DEATHS)
    def rename_in_time(self, gap, clock, is_killed, death):
        """``is_killed``: the operator is killed halfway through the gap."""
        simulation = self.simulation
        tool = simulation.tool
        with self._shift_clock(clock):
            old = self._create()
            with simulation.users.expect_no_change(old.user):
                self._prune(*old.keys)
                simulation.wait(gap / 2)
                if is_killed:
                    simulation.operator.kill()
                simulation.wait(gap / 2)
                successors = [self._apply_successor(key) for key in old.keys]
                tool.settle(death)
                simulation.wait(40)
        tool.require(self._list_kept(old) == ["records", "offset", "password"], _LOSES_NOTHING, old.user)
        tool.require(not any(map(simulation.get, old.keys)), "the old objects are deleted", old.user)
        simulation.expect_ready(*successors)
        self._clean_up(*successors)

    @action(1.5, always=True, clock=CLOCK_OFFSETS, is_killed=(False, True))
    def rename_too_late(self, clock, is_killed):
        """While the old objects wait, a new Topic must not have to."""
        simulation = self.simulation
        tool = simulation.tool
        with self._shift_clock(clock):
            old = self._create()
            self._prune(*old.keys)
            bystander = Key("Topic", "shop", tool.choose_name())
            tool.create(bystander, partitions=1)
            if is_killed:
                simulation.start_operator()
            simulation.wait(36 if is_killed else 33)
            tool.require(not any(map(simulation.get, old.keys)), _TAKES_EFFECT, old.user)
            successors = [self._apply_successor(key) for key in old.keys]
            tool.settle()
        tool.require(not simulation.users.works(old.credentials), _TAKES_EFFECT, old.user)
        tool.require(self._list_kept(old) == ["records", "offset"], _KEEPS_A_DAY, old.topic, self._list_kept(old))
        simulation.expect_ready(*successors)
        self._clean_up(*successors, bystander)

    @action(2, is_epilogue=True, hours=(0, 23), is_consuming=(False, True), deaths=((None, None), *_TWO_DEATHS))
    def move_to_another_application(self, hours, is_consuming, deaths):
        """The new Application syncs so many ``hours`` after the old one. The moved objects are then pruned for good."""
        simulation = self.simulation
        tool = simulation.tool
        old = self._create()
        simulation.kafka.add_acl("checkout", "Write", "Topic", old.topic.name)  # or no window would deny writes
        if is_consuming:
            simulation.kafka.join(old.group.name, old.topic.name)
        self._prune_and_wait(old, deaths[0])
        simulation.skip(hours * _HOUR)
        for key in old.keys:
            self._apply(key, simulation.manifests[key]["spec"])
        tool.settle(deaths[1])
        simulation.skip(2 * _HOUR)
        tool.settle()
        tool.require(self._list_kept(old) == ["records", "offset"], _KEEPS_A_DAY, old.topic, self._list_kept(old))
        simulation.expect_ready(*old.keys)
        # Sluice denies writes during a deletion window.
        denials = [acl for acl in simulation.kafka.acls if acl.name == old.topic.name and acl.permission == "Deny"]
        tool.require(not denials, "producers can write to a topic that has returned", old.topic, denials)

        if is_consuming:
            simulation.kafka.leave(old.group.name)
        self._prune_and_wait(old, None)
        simulation.operator.kill()
        simulation.skip(25 * _HOUR)
        tool.settle(deaths[0])
        remaining = old.topic.name in simulation.kafka.topics, old.group.name in simulation.kafka.groups
        tool.require(not any(remaining), _ENDS_AFTER_A_DAY, old.topic, remaining)

    def _prune_and_wait(self, application, death):
        simulation = self.simulation
        self._prune(*application.keys)
        simulation.wait(31)
        simulation.tool.settle(death)
        simulation.wait(20)  # a new operator starts the grace period again
        simulation.tool.require(not any(map(simulation.get, application.keys)), _TAKES_EFFECT, application.topic)

    @action(1.5, always=True, how=("before the commit", "annotation", "command"))
    def revoke_while_pruned(self, how):
        simulation = self.simulation
        tool = simulation.tool
        old = self._create()
        if how == "before the commit":
            simulation.annotate(old.user, {"sluice.dev/revoke": "a leak"})
            tool.stop_operator()
        self._prune(old.user)
        simulation.operator_stays_away = False
        simulation.wait(10)
        if how == "annotation":
            simulation.annotate(old.user, {"sluice.dev/revoke": "a leak"})
        elif how == "command":
            result = simulation.command("revoke", "user", old.user.name, "-n", "shop", "--reason", "a leak")
            tool.require(result.exit_code == 0, _DOES_NOT_WAIT, old.user, result.output)
        if how != "command":
            simulation.wait(5)
        tool.require(not old.credentials.list_principals(simulation), _DOES_NOT_WAIT, old.user)

        successor = self._apply_successor(old.user)
        tool.settle()
        tool.require(not old.credentials.list_principals(simulation), "what was revoked stays revoked", successor)
        simulation.expect_ready(successor)
        self._clean_up(old.topic, old.group, successor)

    @action(1, always=True, after=(1, 15, 29))
    def hold_while_pruned(self, after):
        simulation = self.simulation
        tool = simulation.tool
        old = self._create()
        hold = Key("RetentionHold", CLUSTER.namespace, old.topic.name)
        self._prune(*old.keys)
        simulation.wait(after)
        simulation.apply(*hold, {"clusterRef": CLUSTER_REF, "topics": [old.topic.name], "reason": "a case"})
        simulation.wait(60)
        tool.require("records" in self._list_kept(old), "a held topic isn't deleted", old.topic, self._list_kept(old))

        simulation.annotate(hold, {"sluice.dev/release": "closed"})
        tool.settle()
        simulation.wait(20)
        tool.require(simulation.get(old.topic) is None, _TAKES_EFFECT, old.topic)
        tool.require("records" in self._list_kept(old), _KEEPS_A_DAY, old.topic)
        tool.remove(hold)

    @action(1, always=True, policy=("Retain", "Retain", "Delete"), gap=(3, 29))
    def replay_while_pruned(self, policy, gap):
        """The commit that renames a Topic with a ``replayPolicy`` also adds a ReplayJob, which is applied first."""
        simulation = self.simulation
        tool = simulation.tool
        old, target = (Key("Topic", "shop", tool.choose_name()) for _ in range(2))
        job = Key("ReplayJob", CLUSTER.namespace, old.name)
        self._apply(old, {"partitions": 1, "deletionPolicy": policy, "replayPolicy": {"approvals": 1}})
        tool.create(target, partitions=1)
        simulation.kafka.produce(old.name, 0, b"confidential")
        self._prune(old)
        self._apply(job, {"source": {"topic": old.name}, "target": {"topic": target.name}})
        simulation.wait(gap)
        successor = self._apply_successor(old)
        simulation.wait(10)
        tool.require(simulation.get_status(job).get("phase") == "AwaitingApproval", _KEEPS_POLICY, job)
        tool.require(simulation.get(old) is None, "the old objects are deleted", old)
        simulation.expect_ready(successor)
        self._clean_up(job, successor, target)
        tool.require(simulation.get(successor) is None, _TAKES_EFFECT, successor)

    @action(2, always=True, users_after=(-5, 0, 0, 5, 20), loses_login=(False, False, True), death=DEATHS)
    def delete_application(self, users_after, loses_login, death):
        """``users_after``: seconds from the cluster's deletion to that of the others.

        ``loses_login``: the Application also contains the Secret with which Sluice logs in to Kafka. The slower
        deletions are those of another tool, which doesn't track the User.
        """
        simulation = self.simulation
        tool = simulation.tool
        old = self._create(tracks_user=users_after <= 0)
        operator = simulation.operator
        login = {"kind": "Secret", "metadata": {"namespace": _LOGIN.namespace, "name": _LOGIN.name}}
        login["data"] = simulation.get(_LOGIN)["data"]
        first, second = (old.keys, [CLUSTER]) if users_after < 0 else ([CLUSTER], old.keys)
        if loses_login:
            simulation.delete(_LOGIN)
        self._prune(*first)
        simulation.wait(abs(users_after))
        self._prune(*second)
        tool.settle(None if loses_login else death)
        simulation.wait(150 if loses_login else 20)

        tool.require(not any(map(simulation.get, (CLUSTER, *old.keys))), "a deleted Application disappears", CLUSTER)
        if simulation.users.works(old.credentials):
            events = [one.text for one in simulation.find_notices(old.user) if one.reason == "PrincipalKept"]
            is_named = any(f"log in as {old.credentials.login}" in text for text in events)
            tool.require(loses_login and simulation.operator is not operator and is_named, _ENDS_OR_NAMES, old.user)
        tool.require("records" in self._list_kept(old), "a topic outlasts its MessagingCluster", old.topic)
        simulation.kubernetes.put(login)
        simulation.apply_manifest(simulation.manifests[CLUSTER])
        simulation.wait(5)

    def _create(self, *, tracks_user=True):
        simulation = self.simulation
        name = simulation.tool.choose_name()
        topic, group, user = (Key(kind, "shop", name) for kind in ("Topic", "ConsumerGroup", "User"))
        acls = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
        self._apply(topic, {"partitions": 1, "deletionPolicy": "Delete"})
        self._apply(group, {"topics": [name], "deletionPolicy": "Delete"})
        self._apply(user, {"authentication": "SCRAM-SHA-512", "acls": acls}, is_tracked=tracks_user)
        simulation.wait(20)
        simulation.expect_ready(topic, group, user)
        simulation.kafka.produce(name, 0, b"read", b"unread")
        simulation.kafka.commit(name, {(name, 0): 1})
        return Application(
            topic, group, user, simulation.kafka.topics[name].id, simulation.users.read_credentials(user)
        )

    def _apply(self, key, spec, *, is_tracked=True):
        tracking = {"argocd.argoproj.io/tracking-id": f"shop:sluice.dev/{key.kind}:{key.namespace}/{key.name}"}
        annotations = tracking if is_tracked else {}
        is_accepted = self.simulation.apply(*key, {"clusterRef": CLUSTER_REF, **spec}, annotations=annotations)
        self.simulation.tool.require(is_accepted, "a valid change is accepted", key)

    def _apply_successor(self, old):
        new = old._replace(name=f"renamed-{old.name}")
        self._apply(new, {NAME_FIELDS[old.kind]: old.name, **self.simulation.manifests[old]["spec"]})
        return new

    def _prune(self, *keys):
        for key in keys:
            self.simulation.delete(key)

    def _clean_up(self, *keys):
        self.simulation.tool.remove(*keys)
        self.simulation.wait(40)

    def _list_kept(self, application):
        kafka = self.simulation.kafka
        name = application.topic.name
        has_topic = name in kafka.topics and kafka.topics[name].id == application.topic_id
        is_kept = {
            "records": has_topic and len(kafka.find_partition(name, 0).records()) == 2,
            "offset": name in kafka.groups and kafka.groups[name].offsets.get((name, 0)) == 1,
            "password": self.simulation.users.works(application.credentials),
        }
        return [what for what in is_kept if is_kept[what]]

    @contextmanager
    def _shift_clock(self, seconds):
        writer = self.simulation.kubernetes._writer
        read_date = writer._now
        with patch.object(writer, "_now", lambda: read_date() + timedelta(seconds=seconds)):
            yield
