"""Owners who change how long topics keep records: settings, classes, consents, holds and deletion windows."""

import re

from sluice.api.objects import Key
from tests.simulation.kubernetes.values import copy_value, omit
from tests.simulation.subject import Subject, action, to_seconds
from tests.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from tests.simulation.subjects.topics import NAMES, to_topic_key

GROUP = "reports"
GROUP_KEY = Key("ConsumerGroup", "shop", GROUP)
_DAY_MS = 86_400_000
CONFIGS = {
    "default": {},
    "for ever": {"cleanup.policy": "delete", "retention.ms": "-1"},
    "a day": {"retention.ms": str(_DAY_MS)},
    "a month": {"retention.ms": str(30 * _DAY_MS)},
    "compacted": {"cleanup.policy": "compact"},
    "compacted, a week": {"cleanup.policy": "compact,delete", "retention.ms": str(7 * _DAY_MS)},
}
_CLASSES = {"standard": {"keep": "7d"}, "payments": {"keep": "60d", "atLeast": "20d"}}


class Retention(Subject):
    """The acts, and what users asked for by them. `KeptRecords` has the checks.

    Attributes:
        consents: by topic, each setting and value that its owner has ever consented to.
        class_consents: by class, each ``keep`` in milliseconds that has a consent, with the time of that.
        holds: by key, the topic and the time at which the hold may end.
        deletions: by topic, the time from which it may be deleted, because a Topic with ``Delete`` was.
        restores: each restore that reported success: the topic, and the offsets when its Topic was deleted.
    """

    name = "retention"

    def __init__(self, simulation):
        super().__init__(simulation)
        self.consents = {name: set() for name in NAMES}
        self.class_consents = {name: {} for name in _CLASSES}
        self.holds = {}
        self.deletions = {}
        self.restores = []
        self._deleted = set()
        self._offsets = {}

    def prepare(self):
        classes = [{"name": name, **settings} for name, settings in _CLASSES.items()]
        self.simulation.cluster.spec["retention"] = {"classes": classes}
        self.simulation.kubernetes.watch(self._note_topic, {"Topic"})

    def begin(self):
        for name in NAMES:
            self.simulation.topics.produce(name=name, age="now", keys=True, then=0)

    def _note_topic(self, change, body):
        metadata, spec = body["metadata"], body["spec"]
        name, is_deleted = metadata["name"], change == "DELETED" or "deletionTimestamp" in metadata
        if name in NAMES and is_deleted and metadata["uid"] not in self._deleted:
            self._deleted.add(metadata["uid"])
            if spec.get("deletionPolicy") == "Delete":
                due = self.simulation.now + to_seconds(spec.get("deletionWindow", "0s")) - 1
                self.deletions[name] = min(due, self.deletions.get(name, due))

    def notice_restore(self, backup_time, with_statuses):
        self._deleted.clear()
        self._offsets.clear()

    def _replace(self, name, without, **fields):
        manifest = copy_value(self.simulation.manifests[to_topic_key(name)])
        manifest["spec"] = omit(manifest["spec"], *without) | fields
        self.simulation.apply_manifest(manifest)

    @action(4, name=NAMES, config=CONFIGS)
    def configure(self, name, config):
        self._replace(name, ["retention"], config=CONFIGS[config])

    @action(2, name=NAMES, class_=("payments", *_CLASSES))
    def choose_class(self, name, class_):
        self._replace(name, ["config"], retention={"class": class_})

    def _read_advice(self, name):
        message = self.simulation.get_condition(to_topic_key(name)).get("message", "")
        lines = re.findall(r"set ([^;]*?) in spec\.allowShorterRetention", message)
        return dict(pair for line in lines for pair in re.findall(r'([\w.]+): "([^"]*)"', line))

    @action(8, name=NAMES, when=_read_advice)
    def consent_as_advised(self, name):
        advice = self._read_advice(name)
        self.consents[name] |= set(advice.items())
        self.simulation.edit(to_topic_key(name), {"allowShorterRetention": advice})

    @action(2, class_=_CLASSES, keep=("3d", "21d", "25d", "90d"), consents=(False, False, True))
    def change_class(self, class_, keep, consents):
        classes = copy_value(self.simulation.manifests[CLUSTER]["spec"]["retention"]["classes"])
        [changed] = [one for one in classes if one["name"] == class_]
        changed |= {"keep": keep} | ({"allowShorterKeep": keep} if consents else {})
        if consents:
            self.class_consents[class_][int(to_seconds(keep) * 1000)] = self.simulation.now
        self.simulation.edit(CLUSTER, {"retention": {"classes": classes}})

    @action(2.5, name=NAMES, days=(None, None, 3))
    def hold(self, name, days):
        key = Key("RetentionHold", CLUSTER.namespace, f"case-{len(self.holds)}")
        spec, end = {"clusterRef": CLUSTER_REF, "topics": [name], "reason": "a case"}, float("inf")
        if days:
            end = (self.simulation.now // 86_400 + days + 1) * 86_400
            spec["until"] = self.simulation.write_date(end - 1)[:10]
        if self.simulation.apply(*key, spec):
            self.holds[key] = name, end

    def list_holds(self):
        return [key.name for key, (_, end) in self.holds.items() if end > self.simulation.now]

    @action(2, always=True, hold=list_holds, when=lambda retention, hold: hold in retention.list_holds())
    def release(self, hold):
        key, now = Key("RetentionHold", CLUSTER.namespace, hold), self.simulation.now
        former, self.holds[key] = self.holds[key], (self.holds[key][0], now)
        if not self.simulation.annotate(key, {"sluice.dev/release": "closed"}):
            self.holds[key] = former

    @action(2.5, name=NAMES, window=("3d", "3d", "30d", None))
    def allow_deletion(self, name, window):
        self.simulation.edit(to_topic_key(name), {"deletionPolicy": "Delete", "deletionWindow": window})

    def _is_deletable(self, name):
        return (self.simulation.get(to_topic_key(name)) or {"spec": {}})["spec"].get("deletionPolicy") == "Delete"

    @action(5, name=NAMES, with_group=(False, True), when=lambda retention, name, **_: retention._is_deletable(name))
    def delete(self, name, with_group):
        """The Topic is pruned, maybe together with the ConsumerGroup."""
        self._offsets[name] = self.read_offsets(name)
        for key in (*[GROUP_KEY] * with_group, to_topic_key(name)):
            self.simulation.delete(key)

    def _is_in_window(self, name):
        windows = self.simulation.kubernetes.peek_all("DeletedTopic", "shop")
        return any(body["spec"]["topicName"] == name for body in windows) and self.simulation.faults.is_calm()

    @action(6, name=NAMES, when=_is_in_window)
    def restore(self, name):
        if self.simulation.command("topic", "restore", name, "-n", "shop").exit_code == 0:
            self.deletions.pop(name, None)
            self.restores.append((name, self._offsets.pop(name, {})))

    @action(2)
    def run_batch_job(self):
        """A group without members reads to the end, and has a ConsumerGroup that takes its offsets when it goes."""
        kafka = self.simulation.kafka
        names = [name for name in NAMES if name in kafka.topics and self.simulation.is_ready(to_topic_key(name))]
        ends = {(name, i): kafka.topics[name].partitions[i].end for name in names for i in range(2)}
        if ends:
            kafka.commit(GROUP, ends)
            self.simulation.apply(*GROUP_KEY, {"clusterRef": CLUSTER_REF, "topics": names, "deletionPolicy": "Delete"})

    def read_offsets(self, name):
        """The group's offsets in a topic, if its ConsumerGroup is ready."""
        group = self.simulation.kafka.groups.get(GROUP)
        offsets = group.offsets if group and self.simulation.is_ready(GROUP_KEY) else {}
        return {place: offset for place, offset in offsets.items() if place[0] == name}
