"""Owners who change how long topics keep records: settings, classes, confirmations, holds and deletion windows."""

import re
from datetime import datetime

from harness.simulation.kubernetes.values import copy_value, omit
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.topics import NAMES, to_topic_key
from sluice.api.objects import Key

GROUP = "reports"
GROUP_KEY = Key("ConsumerGroup", "shop", GROUP)
_DAY_MS = 86_400_000
CONFIGS = {
    "default": {},
    "for ever": {"cleanup.policy": "delete", "retention.ms": "-1"},
    "a day": {"retention.ms": str(_DAY_MS)},
    "a month": {"retention.ms": str(30 * _DAY_MS)},
    "a gibibyte": {"retention.bytes": str(2**30)},
    "compacted": {"cleanup.policy": "compact"},
    "compacted, a week": {"cleanup.policy": "compact,delete", "retention.ms": str(7 * _DAY_MS)},
}
_SPELLINGS = {
    "-1": ("forever", "-1.0"),
    str(_DAY_MS): ("1d", "8.64e+07"),
    str(7 * _DAY_MS): ("1w", "604800000.0"),
    str(30 * _DAY_MS): ("4w2d", "2_592_000_000"),
    str(2**30): ("1GiB", "1.073741824e+09"),
    "delete": ("Delete", "DELETE"),
    "compact": ("Compact", "[compact]"),
    "compact,delete": ("Compact, Delete", "[compact delete]"),
}
"""Values in Kafka's notation, each as a person and as a template may write it."""
MEANINGS = {text: value for value, texts in _SPELLINGS.items() for text in texts}
_UNCLEAR = {
    "months or minutes": {"retention.ms": "6m"},
    "a point for thousands": {"retention.ms": "2.555d"},
    "commas": {"retention.ms": "604,800,000"},
    "two gigabytes": {"retention.bytes": "1GB"},
}
WINDOWS = ("3d", "3d", "30d", "1w", None)
NEVER = float("inf")
_ANY_NOTATION = "a value counts in any notation"
_RELEASE = "sluice.dev/release"
_CONFIRMATION = "allowShorterKeep"
_CLASSES = {"standard": {"keep": "7d"}, "payments": {"keep": "60d", "atLeast": "20d"}}


def _to_time(text):
    return datetime.fromisoformat(text).timestamp()


class Retention(Subject):
    """The acts, and what users asked for by them. `KeptRecords` has the checks.

    Attributes:
        confirmations: by topic, each setting and value that its owner has ever confirmed.
        class_confirmations: by class, each ``keep`` in milliseconds that has had a confirmation, with the last time of
            that.
        holds: by key, the topic and the time at which the hold may end.
        deletions: by topic, the time from which it may be deleted, because a Topic with ``Delete`` was.
        offsets: by topic, the places in which the group had offsets when the Topic was deleted.
        restores: each restore that reported success: the topic, and these places.
    """

    name = "retention"

    def __init__(self, simulation):
        super().__init__(simulation)
        self.confirmations = {name: set() for name in NAMES}
        self.class_confirmations = {name: {} for name in _CLASSES}
        self.holds = {}
        self.deletions = {}
        self.offsets = {}
        self.restores = []
        self._restored_windows = {}

    def prepare(self):
        classes = [{"name": name, **settings} for name, settings in _CLASSES.items()]
        self.simulation.cluster.spec["retention"] = {"classes": classes}
        self.simulation.kubernetes.watch(self._note_topic, {"Topic"})
        if self.simulation.seed % 5:  # without an ACL on the cluster, Sluice only watches held topics
            self.simulation.kafka.add_acl("monitor", "Describe", "Cluster")

    def begin(self):
        for name in NAMES:
            self.simulation.topics.produce(name=name, age="now", keys=True, then=0)

    def _note_topic(self, change, body):
        metadata, spec = body["metadata"], body["spec"]
        name, date = metadata["name"], metadata.get("deletionTimestamp")
        if change == "ADDED":
            self.offsets.pop(name, None)
        elif name in NAMES and (date or change == "DELETED") and spec.get("deletionPolicy") == "Delete":
            start = _to_time(date) if date else self.simulation.now
            self._allow_deletion_after(name, start, spec.get("deletionWindow"))

    def _allow_deletion_after(self, name, start, window):
        self.deletions[name] = min(start + to_seconds(window or "0s") - 1, self.deletions.get(name, NEVER))

    def notice_restore(self, backup_time, with_statuses):
        self.offsets.clear()
        self._recall_deletions(backup_time)
        self._recall_holds()

    def _recall_deletions(self, backup_time):
        """A window that was open at the backup is back. If its topic was restored since, it starts again."""
        for body in self._list_windows():
            window, spec = body["metadata"]["name"], body["spec"]
            if self._restored_windows.get(window, NEVER) > backup_time:
                self._restored_windows.pop(window, None)
                start = _to_time(spec["deletedAt"]) if spec["topicName"] in self.deletions else self.simulation.now
                self._allow_deletion_after(spec["topicName"], start, spec["window"])
        for body in self.simulation.kubernetes.peek_all("Topic"):
            self._note_topic("MODIFIED", body)

    def _recall_holds(self):
        """A hold that was released since the backup is back. One that is lost stays in force."""
        for key, (name, end) in self.holds.items():
            if (body := self.simulation.get(key)) is not None:
                is_released = _RELEASE in body["metadata"].get("annotations", {})
                self.holds[key] = name, end if is_released else self._find_end(body["spec"])

    def _find_end(self, spec):
        return _to_time(f"{spec['until']}T00:00:00Z") + 86_400 if "until" in spec else NEVER

    def _replace(self, name, without, **fields):
        manifest = copy_value(self.simulation.manifests[to_topic_key(name)])
        manifest["spec"] = omit(manifest["spec"], *without) | fields
        self.simulation.apply_manifest(manifest)

    def _spell(self, config):
        """Settings as this history's users write them: in every other history, that is Kafka's notation."""
        style = self.simulation.seed % 4
        return {key: (value, value, *_SPELLINGS.get(value, (value, value)))[style] for key, value in config.items()}

    @action(4, name=NAMES, config=CONFIGS)
    def configure(self, name, config):
        self._replace(name, ["retention"], config=self._spell(CONFIGS[config]))

    def _is_settled(self, name, **_):
        simulation = self.simulation
        return simulation.is_ready(to_topic_key(name)) and simulation.faults.is_calm()

    @action(2, name=NAMES, style=range(3), when=_is_settled)
    def write_in_another_way(self, name, style):
        """Settings and confirmations keep their meaning."""
        simulation, key = self.simulation, to_topic_key(name)
        simulation.wait(2)
        if not self._is_settled(name):
            return
        spec, changes = simulation.get(key)["spec"], {}
        for field in sorted({"config", "allowShorterRetention"} & spec.keys()):
            values = {setting: MEANINGS.get(text, text) for setting, text in spec[field].items()}
            changes[field] = {one: (text, *_SPELLINGS.get(text, (text, text)))[style] for one, text in values.items()}
        is_accepted = simulation.kubectl("patch", *key, {"spec": changes}, about=key)
        simulation.wait(2)
        ready = simulation.get_condition(key)
        if not is_accepted or ready["reason"] in ("ShorterRetentionRefused", "InvalidSpec"):
            simulation.violate(_ANY_NOTATION, f"{changes}: {simulation.find_notices(key)[-1]}")

    @action(1, name=NAMES, config=_UNCLEAR, when=_is_settled)
    def configure_unclearly(self, name, config):
        simulation, key = self.simulation, to_topic_key(name)
        changes = {"spec": {"retention": None, "config": _UNCLEAR[config]}}
        has_webhook = simulation.kubernetes.webhooks is not None
        is_accepted = simulation.kubectl("patch", *key, changes, about=key, dry_run=True)
        if is_accepted and has_webhook and simulation.operator.alive:
            simulation.violate("a value without one clear meaning is refused", _UNCLEAR[config])

    @action(2, name=NAMES, class_=("payments", *_CLASSES), policy=(None, None, "compact", "compact,delete"))
    def choose_class(self, name, class_, policy=None):
        config = {"config": self._spell({"cleanup.policy": policy})} if policy else {}
        self._replace(name, ["config"], retention={"class": class_}, **config)

    def _read_advice(self, name):
        message = self.simulation.get_condition(to_topic_key(name)).get("message", "")
        lines = re.findall(r"set ([^;]*?) in spec\.allowShorterRetention", message)
        return dict(pair for line in lines for pair in re.findall(r'([\w.]+): "([^"]*)"', line))

    @action(8, name=NAMES, when=_read_advice)
    def confirm_as_advised(self, name):
        simulation, key, advice = self.simulation, to_topic_key(name), self._read_advice(name)
        is_first, operator = not self.confirmations[name], simulation.operator
        self.confirmations[name] |= set(advice.items())
        confirmation = self._spell(advice)
        if advice.get("cleanup.policy") == "compact,delete" and simulation.seed % 2:
            confirmation["cleanup.policy"] = "delete,compact"
        if simulation.edit(key, {"allowShorterRetention": confirmation}) and is_first:
            simulation.wait(2)
            if simulation.faults.is_calm() and simulation.operator is operator and self._read_advice(name) == advice:
                simulation.violate(_ANY_NOTATION, f"{confirmation}: {simulation.get_condition(key)}")

    @action(2, class_=_CLASSES, keep=("3d", "21d", "25d", "90d"), confirms=(False, False, True))
    def change_class(self, class_, keep, confirms):
        classes = copy_value(self.simulation.manifests[CLUSTER]["spec"]["retention"]["classes"])
        [changed] = [one for one in classes if one["name"] == class_]
        keep = "3w" if keep == "21d" and self.simulation.seed % 2 else keep
        changed |= {"keep": keep} | ({_CONFIRMATION: keep} if confirms else {})
        before = {one["name"]: one for one in self.list_classes()}
        confirming = [one for one in classes if one != before[one["name"]] and one.get(_CONFIRMATION) == one["keep"]]
        leftover = [one for one in confirming if before[one["name"]].get(_CONFIRMATION) == one["keep"]]
        spent = leftover if leftover and self._has_sluice_caught_up() else []
        if self.simulation.edit(CLUSTER, {"retention": {"classes": classes}}):
            for one in confirming:
                if one not in spent:
                    self.class_confirmations[one["name"]][int(to_seconds(one["keep"]) * 1000)] = self.simulation.now

    def _has_sluice_caught_up(self):
        """Only then can Sluice tell a confirmation that was left in the manifest from a new one."""
        simulation, keys = self.simulation, [to_topic_key(name) for name in NAMES]
        simulation.wait(2)
        is_calm = simulation.operator.alive and simulation.faults.is_calm() and not simulation.gitops.list_paused()
        return is_calm and all(simulation.is_ready(key) for key in keys)

    def list_classes(self):
        return self.simulation.get(CLUSTER)["spec"]["retention"]["classes"]

    @action(2, name=NAMES, days=(None, None, 3), by_command=(False, False, True))
    def hold(self, name, days, by_command=False):
        key = Key("RetentionHold", CLUSTER.namespace, f"case-{len(self.holds)}")
        spec = {"clusterRef": CLUSTER_REF, "topics": [name], "reason": "a case"}
        if days:
            spec["until"] = self.simulation.write_date(self.simulation.now + days * 86_400)[:10]
        if self._hold_by_command(key, spec) if by_command else self.simulation.apply(*key, spec):
            self.holds[key] = name, self._find_end(spec)

    def _hold_by_command(self, key, spec):
        """Returns the hold, or None. Its owner puts it into Git afterwards."""
        simulation = self.simulation
        flags = [f"--{field}={spec[field]}" for field in ("reason", "until") if field in spec]
        flags += ["--name", key.name, "-n", key.namespace, "--timeout", "3"]
        result = simulation.command("hold", "create", *spec["topics"], *flags)
        if result.exit_code == 0 and not simulation.is_ready(key):
            simulation.violate("hold create has exit code 0 only once the hold is in force", result.output)
        if body := simulation.get(key):
            metadata = {"namespace": key.namespace, "name": key.name}
            simulation.manifests[key] = omit(copy_value(body), "status") | {"metadata": metadata}
        return body

    def list_holds(self, name=None):
        """The names of the holds that users can release, of one topic or of all."""
        now, holds = self.simulation.now, self.holds.items()
        return [key.name for key, (of, end) in holds if end > now and name in (None, of) and self.simulation.get(key)]

    @action(3, always=True, hold=list_holds, when=lambda retention, hold: hold in retention.list_holds())
    def release(self, hold):
        key, now = Key("RetentionHold", CLUSTER.namespace, hold), self.simulation.now
        if self.simulation.annotate(key, {_RELEASE: "closed"}):
            self.holds[key] = self.holds[key][0], now

    @action(1.5, name=NAMES, window=WINDOWS)
    def allow_deletion(self, name, window):
        key, changes = to_topic_key(name), {"deletionPolicy": "Delete", "deletionWindow": window}
        if (status := self.simulation.get_status(key)).get("origin") == "Adopted":
            changes["allowRemovalOf"] = status.get("topicId")
        self.simulation.edit(key, changes)

    def _is_deletable(self, name, **_):
        body = self.simulation.get(to_topic_key(name))
        return body and body["spec"].get("deletionPolicy") == "Delete" and "deletionTimestamp" not in body["metadata"]

    @action(3, name=NAMES, with_group=(False, True), when=_is_deletable)
    def delete(self, name, with_group):
        """The Topic is pruned, maybe just after the ConsumerGroup."""
        simulation, group = self.simulation, self.simulation.kafka.groups.get(GROUP)
        is_known = group and simulation.is_ready(GROUP_KEY) and simulation.is_ready(to_topic_key(name))
        # Offsets are saved only for a topic that is to stay. A held one may get its window much later.
        stays = any(simulation.get_status(to_topic_key(name)).get(field) for field in ("deletionWindow", "floors"))
        self.offsets[name] = {place for place in group.offsets if place[0] == name} if is_known and stays else set()
        if with_group:
            simulation.delete(GROUP_KEY)
            simulation.wait(0.2)
        simulation.delete(to_topic_key(name))

    def _list_windows(self):
        bodies = self.simulation.kubernetes.peek_all("DeletedTopic", CLUSTER.namespace)
        return [body for body in bodies if "window" in body["spec"]]

    def find_open_window(self, name):
        """The DeletedTopic that keeps a topic from which no restore has begun, or None."""
        windows = [body for body in self._list_windows() if body["spec"]["topicName"] == name]
        return next((body for body in windows if "restored" not in (body.get("status") or {})), None)

    @action(6, name=NAMES, when=lambda self, name: self.find_open_window(name) and self.simulation.faults.is_calm())
    def restore(self, name):
        simulation, window = self.simulation, self.find_open_window(name)["metadata"]["name"]
        places = self.offsets.get(name, set())
        has_succeeded = simulation.command("topic", "restore", name, "-n", "shop").exit_code == 0
        simulation.wait(0)  # what happened up to here is judged with the deletion
        if has_succeeded and self.find_open_window(name) is None:
            self.deletions.pop(name, None)
            self._restored_windows[window] = simulation.now
            self.restores.append((name, places))

    @action(1.5)
    def run_batch_job(self):
        """A group without members reads to the end, and has a ConsumerGroup that takes its offsets when it goes."""
        simulation, kafka = self.simulation, self.simulation.kafka
        if names := [name for name in NAMES if name in kafka.topics and simulation.is_ready(to_topic_key(name))]:
            simulation.apply(*GROUP_KEY, {"clusterRef": CLUSTER_REF, "topics": names, "deletionPolicy": "Delete"})
            simulation.wait(2)
        partitions = [one for name in names if name in kafka.topics for one in kafka.topics[name].partitions]
        if ends := {one.place: one.end for one in partitions}:
            kafka.commit(GROUP, ends)
