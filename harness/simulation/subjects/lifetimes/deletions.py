"""Checks that a topic is deleted exactly when its policy, deletion windows and minimum retentions specify.

It also checks that restoring the topic brings its Topic object back.
"""

import re

import yaml

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.lifetimes.life import DAY, DEATHS, HOUR, TopicLife

_DELETION = "a topic is deleted exactly when its Topic's policy, windows and floors say"
_AS_IT_WAS = "a restored Topic goes on as the deleted one would have"
_OWNER = "alice"
_KEPT_FOR = {"groups": ["billing", "audit"], "atMost": "4d", "whileDiskBelow": "80%"}
_LESS_KEPT = {
    "a group": {"groups": ["billing"]},
    "time": {"atMost": "1d"},
    "disk": {"whileDiskBelow": "50%"},
}


class TopicDeletions(Subject):
    name = "deletions"

    def prepare(self):
        self.simulation.kafka.add_acl("monitor", "Describe", "Cluster")

    def _delete(self, life):
        self.simulation.delete(life.key, user=_OWNER)
        deleted_at = self.simulation.now
        life.settle()
        life.require(self.simulation.get(life.key) is None, "the deletion of a Topic finishes at once")
        return deleted_at

    def _expect_deletion(self, life, due):
        if due - HOUR / 2 > self.simulation.now:
            life.skip(due - HOUR / 2 - self.simulation.now)
            life.require(life.topic, _DELETION, "it is gone half an hour before its time")
            life.skip(HOUR)
        life.require(not life.topic, _DELETION, "it is still there after its time")

    @action(always=True, policy=("Retain", *["Delete"] * 4), confirmation=(False, True, True), death=DEATHS)
    def delete_adopted(self, policy, confirmation, death):
        simulation, life = self.simulation, TopicLife(self.simulation, death)
        simulation.kafka.create_topic(life.name)
        life.create(deletionPolicy=policy)
        life.edit(allowRemovalOf=simulation.get_status(life.key)["topicId"] if confirmation else None)
        self._delete(life)
        life.require(
            bool(life.topic) != (policy == "Delete" and confirmation), _DELETION, f"{policy}, consent {confirmation}"
        )

    @action(
        2.5,
        always=True,
        own=(None, "3d", "12d"),
        of_class=(None, "5d", "11d"),
        promise=("none", "ceiling", "ceiling", "floor", "floor of a former class", "floor of a former class"),
        death=DEATHS,
    )
    def delete_for_good(self, own, of_class, promise, death):
        simulation, life = self.simulation, TopicLife(self.simulation, death, has_own_name=True)
        fields = {"none": {}, "ceiling": {"atMost": "2d"}}.get(promise, {"keep": "20d", "atLeast": "16d"})
        life.set_class(**{"keep": "1d", "deletionWindow": of_class} | fields)
        life.create(retention={"class": life.class_name}, deletionPolicy="Delete", deletionWindow=own)
        life.write()
        minimum_retention_end = simulation.now + 16 * DAY if "floor" in promise else 0
        if promise == "floor of a former class":
            life.edit(retention=None, config={"retention.ms": "20d"})
            life.skip(2 * DAY)
            of_class = None
        deleted_at = self._delete(life)
        due = max(minimum_retention_end, *(deleted_at + to_seconds(window or "0s") for window in (own, of_class)))
        if due > deleted_at:
            life.skip(2.5 * DAY)
            life.require(life.topic, _DELETION, "it is gone in its window")
            life.require(bool(life.list_ages()) != (promise == "ceiling"), "a window keeps all records, but for atMost")
            self._check_audit(life, deleted_at)
        self._expect_deletion(life, due)

    def _check_audit(self, life, deleted_at):
        audit = life.read_audit()
        entry = re.search(r"(\S+) deleted the Topic at ([\d:T-]+Z)", audit)
        earliest, latest = (self.simulation.write_date(deleted_at + seconds) for seconds in (-1, 15))
        is_right = entry and entry[1].endswith(_OWNER) and earliest <= entry[2] <= latest
        life.require(is_right, "the audit log says who deleted a Topic, and when", audit)

    @action(1.5, always=True, is_lowered=(False, True), death=DEATHS)
    def take_over_retained(self, is_lowered, death):
        """The next Topic inherits the minimum retention. It may keep less than the class only after that has ended."""
        life = TopicLife(self.simulation, death)
        life.set_class(keep="20d", atLeast="16d")
        life.create(retention={"class": life.class_name})
        life.write()
        self._delete(life)
        life.skip(3 * DAY)
        life.create(config={"retention.ms": "30d"})
        life.edit(config={"retention.ms": "20d"}, allowShorterRetention={"retention.ms": "20d"})
        life.require(life.topic.number("retention.ms") == 20 * DAY * 1000, "a floor allows the keep of its class")
        if is_lowered:
            life.set_class(atLeast="2d")
        life.edit(config={"retention.ms": "5d"}, allowShorterRetention={"retention.ms": "5d"})
        days = life.topic.number("retention.ms") / DAY / 1000
        life.require(
            days == (5 if is_lowered else 20), "a floor binds the next Topic, until its class's owner lowers it"
        )

    @action(
        3.5,
        always=True,
        less=(None, None, *_LESS_KEPT, "a group", "disk"),
        class_change=("none", "lower floor", "higher ceiling"),
        death=DEATHS,
    )
    def restore(self, less, class_change, death):
        """The class may change in the window, and Git may have a later version of the Topic than was deleted."""
        simulation, life = self.simulation, TopicLife(self.simulation, death, has_own_name=True)
        life.set_class(keep="8d", atLeast="2d", atMost="20d" if class_change == "higher ceiling" else None)
        retention = {"class": life.class_name, "untilConsumedBy": _KEPT_FOR}
        life.create(
            retention=retention, config={"max.message.bytes": "2MiB"}, deletionPolicy="Delete", deletionWindow="5d"
        )
        life.write()
        before = simulation.get(life.key)
        deleted_at = self._delete(life)
        self._check_class_stays(life)
        life.set_class(
            **{"none": {}, "lower floor": {"atLeast": "1d"}, "higher ceiling": {"atMost": "25d"}}[class_change]
        )
        manifest = self._print_previous_topic(life, before)
        changes = {"config": None, "retention": {"untilConsumedBy": _LESS_KEPT.get(less, {})}}
        simulation.apply_manifest(merge_patch(manifest, {"spec": changes}))
        life.settle()
        life.settle()
        life.require(
            life.write() and len(life.list_ages()) == 2, "a restored topic has its records, and takes new ones"
        )
        life.require(
            life.is_waiting_for_confirmation() == bool(less), _AS_IT_WAS, f"it asks for consent to less of {less}"
        )
        life.require(
            "max.message.bytes" not in life.topic.config, _AS_IT_WAS, "it resets a setting that has left its spec"
        )
        if less:
            return
        for reason, cause in (("FloorLowered", "lower floor"), ("CeilingRaised", "higher ceiling")):
            life.require(life.has_event(reason, deleted_at) == (class_change == cause), _AS_IT_WAS, f"Event {reason}")
        self._expect_deletion(life, self._delete(life) + 5 * DAY)  # an adopted topic would need a confirmation for this

    @action(1.5, always=True, change=("ends compaction", "keeps less"), is_adopted=(False, True), death=DEATHS)
    def restore_with_harmful_change(self, change, is_adopted, death):
        """A change that would have waited for confirmation still waits, even if the manifest has an old one."""
        simulation, life = self.simulation, TopicLife(self.simulation, death)
        life.set_class(keep="8d", atLeast="1d", lateRecords="Accept" if is_adopted else "Refuse")
        if is_adopted:
            simulation.kafka.create_topic(life.name)
        spec = {"config": {"cleanup.policy": "compact,delete"}, "allowShorterRetention": {"retention.ms": "8d"}}
        life.create(retention={"class": life.class_name}, deletionPolicy="Delete", deletionWindow="5d", **spec)
        life.edit(allowRemovalOf=simulation.get_status(life.key)["topicId"] if is_adopted else None)
        if change == "keeps less":
            life.set_class(keep="9d", atLeast=None, lateRecords=None)
        life.write()
        before, config = simulation.get(life.key), dict(life.topic.config)
        self._delete(life)
        if change == "keeps less":
            life.set_class(keep="8d")
        changes = {"spec": {"config": None}} if change == "ends compaction" else {}
        simulation.apply_manifest(merge_patch(self._print_previous_topic(life, before), changes))
        life.settle()
        life.settle()
        policy, retention = life.topic.config["cleanup.policy"], life.topic.number("retention.ms")
        is_kept = policy == config["cleanup.policy"] and retention >= int(config["retention.ms"])
        life.require(is_kept and not simulation.is_ready(life.key), _AS_IT_WAS, f"it waits before it {change}")

    def _check_class_stays(self, life):
        classes = self.simulation.get(CLUSTER)["spec"]["retention"]["classes"]
        others = [class_ for class_ in classes if class_["name"] != life.class_name]
        changes = {"spec": {"retention": {"classes": others} if others else None}}
        is_accepted = self.simulation.kubectl("patch", *CLUSTER, changes)
        life.require(not is_accepted, "a class can't be removed while a topic in its window needs it")

    def _print_previous_topic(self, life, before):
        result = self.simulation.command("topic", "restore", life.key.name, "-n", life.key.namespace, "-o", "yaml")
        life.require(result.exit_code == 0, "a topic can be restored in its window", result.output)
        manifest = yaml.safe_load(result.stdout)
        was, comes = (
            (meta["namespace"], meta["name"], meta.get("labels"), meta["annotations"].get("chat"), body["spec"])
            for body in (before, manifest)
            for meta in [body["metadata"]]
        )
        life.require(was == comes, "a restore creates the Topic as it was", comes)
        return manifest
