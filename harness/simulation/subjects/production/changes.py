"""Changes in Git, also in the middle of a roll; and the checks of restarts, rollbacks and settings."""

from collections import Counter
from copy import deepcopy

from harness.simulation import processes
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.layout import BROKEN_OPTION, MOST_BROKERS
from harness.simulation.subjects.production.nodes import is_broken
from harness.simulation.subjects.production.pod_status import State

_DEFAULTS = {"num.replica.fetchers": 1, "num.io.threads": 8, "message.max.bytes": 1048588, "log.retention.hours": 168}
_RESTARTED = (0, 1, 2, 2, 3, 15)
"""After how many restarts the next act follows."""


def _may_scale(changes, by):
    layout = changes.simulation.cluster.layout
    return 3 <= layout.count_brokers() + by <= MOST_BROKERS and layout.brokers.replicas + by >= 0


class Changes(Subject):
    name = "changes"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._count = 0
        self._previous = None
        """The group and its fields from before the latest change of pods."""
        self._restarts, self._needed = Counter(), Counter()
        """Since the cluster was last settled: Sluice's restarts by node, and the changes that need one by group."""
        self._needed_by_all = 0
        self._phase, self._is_rollback_due = None, False
        self._stalled = set()
        """Since the cluster was last settled: the names of the brokers that stopped copying on a new revision."""
        self._has_stalled_in_upgrade = False
        self._last_start = 0
        self.racks_came_later = False

    def prepare(self):
        cluster = self._cluster
        cluster.nodes.on_stop.append(self._note_stop)
        cluster.nodes.on_change.append(self._note_state)
        cluster.after_reconciliation += [self._check_rollback, self._check_settings, self._forget_if_settled]

    # Changes that restart nodes

    @action(2, always=True, group=(0, 1, 1), restarted=_RESTARTED)
    def change_pods(self, group, restarted):
        self._count += 1
        self._set_option(self._cluster.layout.groups[group], f"-Dchange={self._count}")
        self._await_restarts(restarted)

    @action(1, restarted=_RESTARTED)
    def change_static_setting(self, restarted):
        self._count += 1
        self._cluster.config["queued.max.requests"] = str(500 + self._count)
        self._apply(restarts=self._cluster.layout.groups)
        self._await_restarts(restarted)

    @action(0.5, group=(0, 1), when=lambda changes, **_: not changes._list_broken())
    def break_pods(self, group):
        self._set_option(self._cluster.layout.groups[group], BROKEN_OPTION)

    @action(0.7, when=lambda changes: changes._previous is not None)
    def put_back(self):
        (group, group.fields), self._previous = self._previous, None
        self._apply(restarts=[group])
        self._is_rollback_due = True

    @action(2, restarted=_RESTARTED, when=lambda changes, **_: not changes._cluster.layout.has_racks)
    def add_racks(self, restarted):
        layout = self._cluster.layout
        layout.has_racks = self.racks_came_later = True
        self._apply(restarts=[group for group in layout.groups if "broker" in group.roles])
        self._await_restarts(restarted)

    def set_template(self, template):
        """Set the pod template of the pools that have none, and wait for the rolling restart."""
        self._cluster.fields["template"] = template
        self._apply(restarts=self._cluster.layout.groups)
        self._await_restarts(len(self._cluster.list_nodes()))

    # Changes that restart nothing

    @action(2, key=("num.replica.fetchers", *_DEFAULTS), factor=(2, 2, 2, 8, None))
    def tune(self, key, factor):
        """Raise a setting that brokers can change while they run, or remove it."""
        config = self._cluster.config
        if factor is not None:
            config[key] = str(min(int(config.get(key, _DEFAULTS[key])) * factor, _DEFAULTS[key] * 64))
        elif key != "log.retention.hours":  # a shorter retention needs a confirmation
            config.pop(key, None)
        self._apply()

    @action(2, by=(1, 1, 3, -1, -1, -3), when=_may_scale)
    def scale(self, by):
        self._cluster.layout.brokers.replicas += by
        self._apply()

    @action(0.8, when=lambda changes: 0 < changes._cluster.layout.brokers.replicas <= 6)
    def replace_pool(self):
        """As for another storage class: a pool is added, and the previous one removed."""
        self._count += 1
        self._cluster.layout.brokers.name = f"brokers{self._count}"
        self._apply()

    @action(0.4, when=lambda changes: changes._cluster.layout.groups[0].name == "controllers")
    def replace_controllers(self):
        """The other nodes restart once to learn of the new controllers, and once to forget the previous ones."""
        self._cluster.layout.groups[0].name = "voters"
        self._apply()
        self._needed_by_all += 2

    @action(0.5)
    def raise_storage_size(self):
        for group in self._cluster.layout.groups:
            if "broker" in group.roles:
                group.gib += 20
        self._apply()

    @action(0.4, rate=(5 * 2**20, 500 * 2**20))
    def set_throttle(self, rate):
        self._cluster.fields["rebalance"] = {"bytesPerSecond": rate}
        self._apply()

    def heal(self):
        for group in self._list_broken():
            group.fields = {}
            self._apply(restarts=[group])
        self._previous = None
        if self._has_stalled_in_upgrade and self._phase in ("RollingBack", "RolledBack"):
            self.simulation.annotate(CLUSTER, {"sluice.dev/upgrade-retry": "1"})

    def list_restarted(self):
        """The nodes that Sluice has restarted since the cluster was last settled, the earliest first."""
        return list(self._restarts)

    def _list_broken(self):
        return [group for group in self._cluster.layout.groups if BROKEN_OPTION in str(group.fields)]

    def _set_option(self, group, option):
        self._previous = group, deepcopy(group.fields)
        group.fields["jvm"] = {"options": [option]}
        self._apply(restarts=[group])

    def _apply(self, restarts=()):
        """``restarts``: the groups whose nodes the change has to restart."""
        if not self._cluster.apply():
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)
        self._is_rollback_due |= bool(self._list_broken())
        self._needed.update(group.name for group in restarts)

    def _await_restarts(self, count):
        cluster, before = self._cluster, self._restarts.total()
        if count:
            cluster.pass_time(900, until=lambda: self._restarts.total() >= before + count or cluster.is_settled())

    # Checks

    def note_stall(self, node):
        """If a broker stops copying while it runs a change that isn't complete, that change may be the cause."""
        if self._restarts[node]:
            self._stalled.add(self._cluster.nodes.processes[node].name.removesuffix("-0"))
            self._has_stalled_in_upgrade = True

    def _note_stop(self, process):
        """Called inside the request that deletes a pod, or scales its StatefulSet to 0."""
        pod = self.simulation.kubernetes.peek("Pod", CLUSTER.namespace, process.name)
        is_deleted = pod is None or "deletionTimestamp" in pod["metadata"]
        if not is_deleted or processes.CURRENT.get() is None or self.simulation.outages.is_evicting:
            return
        if process.state is State.RECOVERING:
            self._cluster.report("a broker that recovers its logs is left alone", f"Sluice deletes {process.name}")
        if process.state is State.SERVING and not self.simulation.node_requests.is_requested(process):
            self._restarts[process.id] += 1
            group = process.pod["metadata"]["labels"]["sluice.dev/pool"].partition("-")[0]
            if (count := self._restarts[process.id]) > (needed := self._needed[group] + self._needed_by_all):
                details = f"{process.name} is restarted {count} times for {needed} changes"
                self._cluster.report("no node restarts more often than the changes need", details)

    def _note_state(self, process):
        self._last_start = self._cluster.begun
        self._is_rollback_due |= is_broken(process.pod)

    def _check_rollback(self):
        upgrade = self.simulation.get_status(CLUSTER).get("upgrade", {})
        phase, self._phase = self._phase, upgrade.get("phase")
        if self._phase == phase or self._phase != "RollingBack":
            return
        details = "; ".join(upgrade.get("evidence", ()))
        if not self._is_rollback_due and not any(name in details for name in self._stalled):
            self._cluster.report("an upgrade is rolled back only if the new revision is at fault", details)
        else:
            self._needed_by_all += 2  # back, and later forward again for the changes that weren't at fault

    def _forget_if_settled(self):
        if self._cluster.is_settled():
            self._restarts.clear()
            self._needed.clear()
            self._stalled.clear()
            self._needed_by_all = 0
            self._is_rollback_due = bool(self._list_broken())

    def _check_settings(self):
        cluster, kafka = self._cluster, self.simulation.kafka
        if cluster.finished <= self._last_start or not self.simulation.is_ready(CLUSTER):
            return
        config = self.simulation.get(CLUSTER)["spec"]["config"]
        wanted = {key: int(config.get(key, default)) for key, default in _DEFAULTS.items()}
        wanted |= {"log.retention.ms": wanted.pop("log.retention.hours") * 3_600_000, "min.insync.replicas": 2}
        for broker in kafka.list_serving():
            for key, value in wanted.items():
                if (found := kafka.setting(key, broker.id)) != str(value):
                    details = f"the cluster is ready, but broker {broker.id} has {key}={found} in place of {value}"
                    cluster.report("the settings in effect on each broker are the spec's", details)
