"""Fixed sequences of acts that combine two retention features, because random draws rarely produce them."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.retention import CONFIGS, WINDOWS
from harness.simulation.subjects.topics import NAMES, to_topic_key

_REQUESTS = ("DescribeConfigs", "IncrementalAlterConfigs", "DeleteAcls")
_OF_RESTORE = {"sluice.dev/restore": None, "sluice.dev/restored-by": None}


class RetentionEpisodes(Subject):
    """They are made of the acts of other subjects."""

    name = "episodes"

    def _release_all(self, name):
        for hold in self.simulation.retention.list_holds(name):
            self.simulation.retention.release(hold=hold)

    @action(1.5, name=NAMES, before=("for ever", *CONFIGS), during=("compacted", *CONFIGS))
    def configure_while_held(self, name, before, during):
        retention = self.simulation.retention
        retention.configure(name=name, config=before)
        retention.hold(name=name, days=None)
        retention.configure(name=name, config=during)
        self._release_all(name)

    @action(0.5, name=NAMES, request=_REQUESTS)
    def release_while_refused(self, name, request):
        simulation = self.simulation
        simulation.retention.hold(name=name, days=None)
        simulation.faults.refuse(request=request, then=0)
        simulation.skip(120, looks=1)
        self._release_all(name)
        simulation.faults.mend()

    @action(1, name=NAMES, keep=("21d", "25d"), age=("late", "very late"), again=(False, True), leaves=(False, True))
    def backfill_and_lower_class(self, name, keep, age, again=False, leaves=False):
        """The cluster's owner wants to see the effect first, and the Topic's owner follows the advice.

        The class may have had that ``keep`` before, and the Topic may have left the class by then.
        """
        simulation, retention = self.simulation, self.simulation.retention
        retention.choose_class(name=name, class_="payments")
        retention.confirm_as_advised(name=name)
        if again:
            retention.change_class(class_="payments", keep=keep, confirms=True)
            retention.change_class(class_="payments", keep="90d", confirms=False)
        simulation.skip(10 * 86_400, looks=1)
        simulation.topics.produce(name=name, age=age, keys=True)
        if leaves:
            retention.configure(name=name, config="a month")
        retention.change_class(class_="payments", keep=keep, confirms=False)
        retention.confirm_as_advised(name=name)

    @action(0.7, name=NAMES, paused=(False, True))
    def review_and_lower_class(self, name, paused):
        """The cluster's owner confirms after reading what a lower ``keep`` deletes."""
        simulation, retention, key = self.simulation, self.simulation.retention, to_topic_key(name)
        retention.choose_class(name=name, class_="standard")
        retention.confirm_as_advised(name=name)
        operator, topic = simulation.operator, simulation.kafka.topics.get(name)
        if not (simulation.is_ready(key) and simulation.faults.is_calm() and topic):
            return
        if paused:
            simulation.gitops.pause(target="/".join(key))
        retention.change_class(class_="standard", keep="3d", confirms=False)
        shown = simulation.command("retention", "changes", CLUSTER.name, "-n", CLUSTER.namespace).output
        is_current = simulation.operator is operator and operator.alive and any(one.end for one in topic.partitions)
        before, was_applied = topic.number("retention.ms"), simulation.get_status(key).get("retention", {}).get("keep")
        retention.change_class(class_="standard", keep="3d", confirms=True)
        simulation.gitops.resume(target="/".join(key))
        if is_current and was_applied != "3d" and topic.number("retention.ms") < before and name not in shown:
            simulation.violate("a consent shortens only topics that were shown before", f"{name}: {shown}")

    @action(1, name=NAMES, window=WINDOWS, with_group=(False, True))
    def delete_by_mistake(self, name, window, with_group):
        retention = self.simulation.retention
        retention.allow_deletion(name=name, window=window)
        retention.run_batch_job()
        retention.delete(name=name, with_group=with_group)
        retention.restore(name=name)

    @action(1, name=NAMES, since=("hold", "restore", "restore, and a backup"), statuses=(True, False))
    def go_back_into_window(self, name, since, statuses):
        """Kubernetes goes back to a backup from a window's time. Without statuses, Topics come from Git."""
        simulation, retention = self.simulation, self.simulation.retention
        retention.allow_deletion(name=name, window="3d")
        retention.delete(name=name, with_group=False)
        simulation.gitops.back_up(then=0)
        if since == "hold":
            retention.hold(name=name, days=None)
        else:
            retention.restore(name=name)
        if since == "restore, and a backup":
            simulation.gitops.back_up(then=0)
        simulation.skip(4 * 86_400, looks=1)
        simulation.gitops.restore(statuses=statuses, then=0)
        if not statuses and simulation.get(to_topic_key(name)):
            simulation.kubernetes.merge(*to_topic_key(name), {"metadata": {"annotations": _OF_RESTORE}})
