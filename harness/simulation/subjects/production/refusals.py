"""Kubernetes refuses or holds one of the cluster's objects; and the checks that Sluice reports it and continues."""

from harness.simulation.kubernetes import OPERATOR
from harness.simulation.kubernetes.errors import ApiError
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.lasting import LastingFaults
from harness.simulation.subjects.production.nodes import read_node_id
from harness.simulation.subjects.production.removed_ids import list_wanted_ids
from harness.simulation.subjects.production.volume_driver import CLAIM
from sluice.api.objects import Key
from sluice.manifests.names import PROBE_TOPIC

BUDGET = "PodDisruptionBudget"
_WRITTEN = ("Service", "ConfigMap", "Secret", "StatefulSet", "Pod", CLAIM, BUDGET, "NetworkPolicy", "Event")
_DELETED_BY_USERS = ("Service", "NetworkPolicy", BUDGET)
"""Objects of these kinds can be deleted without stopping a node. The others are held when Sluice deletes them."""
_HELD = ("Service", *_DELETED_BY_USERS, "ConfigMap", "Secret", "StatefulSet")
_FINALIZER = "example.com/protection"
_TIMES = ("10m", "5h")
_CHANGES = ("add a broker", "remove a broker", "change pods", "change a setting")
_TROUBLES = ("none", "full disks", "lost broker")
_REPLACED_AFTER = 3600 + 600
"""The default of ``replaceAfter``, and some time to notice."""
_ROOMY_SHARE = 0.75
"""A disk that is no fuller than this after a move is below the limit for moves."""


def _is_free(refusals, **_):
    return refusals.obstacle is None and refusals._awaited_kind is None


class Refusals(Subject):
    """``obstacle`` is the key of the one object that is refused or held."""

    name = "refusals"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._server = simulation.kubernetes
        self.obstacle = None
        self._awaited_kind = None
        self._is_refused = False
        self._was_refused = False
        """Whether a request was refused in the current reconciliation."""
        self._timer = None
        self._budget_freed_in = -1
        """The number of the latest reconciliation that had begun when Kubernetes let go of the budget."""
        self._unreported = LastingFaults(self._cluster, 120)
        self._unreplaced = LastingFaults(self._cluster, _REPLACED_AFTER)

    def prepare(self):
        call_other_hooks = self._server.before_write

        def before_write(request):
            call_other_hooks(request)
            self._refuse(request)

        self._server.before_write = before_write
        self.simulation.outages.controls_budget = self._controls_budget
        self._cluster.after_reconciliation += [self._check_report, self._check_replacement]

    def affects(self, kind, name=None):
        """Whether Kubernetes refuses or holds this object, or any object of this kind."""
        return self.obstacle is not None and self.obstacle.kind == kind and name in (None, self.obstacle.name)

    @action(1.5, kind=(CLAIM, *_WRITTEN), time=_TIMES, change=_CHANGES, trouble=_TROUBLES, when=_is_free)
    def refuse_next_object(self, kind, time, change, trouble):
        """A quota or a policy refuses every write to the next object of this kind that Sluice writes."""
        self._awaited_kind = kind
        self._is_refused = True
        self._timer = self._cluster.later(to_seconds(time), self._lift)
        self._change(change)
        self._cause(trouble)

    @action(1.2, kind=_HELD, index=range(12), time=_TIMES, trouble=_TROUBLES, when=_is_free)
    def hold_object(self, kind, index, time, trouble):
        """A finalizer holds an object, as the deletion protection of a load balancer does."""
        names = sorted(one["metadata"]["name"] for one in self._server.peek_all(kind, CLUSTER.namespace))
        if not names:
            return
        self.obstacle = Key(kind, CLUSTER.namespace, names[index % len(names)])
        self._timer = self._cluster.later(to_seconds(time), self._lift)
        self._server.merge(*self.obstacle, {"metadata": {"finalizers": [_FINALIZER]}})
        if kind in _DELETED_BY_USERS:
            self._server.delete(*self.obstacle)
        self._cause(trouble)

    def heal(self):
        if self._timer is not None:
            self._timer.cancel()
            self._lift()

    def _controls_budget(self):
        """Whether Sluice can write its budget. A held one can be written, but vanishes with its finalizer."""
        if self._is_refused and self.affects(BUDGET):
            return False
        return self._cluster.finished > self._budget_freed_in

    def _change(self, change):
        changes = self.simulation.changes
        if change == "add a broker":
            changes.scale(by=1, then=0)
        elif change == "remove a broker":
            changes.scale(by=-1, then=0)
        elif change == "change pods":
            changes.change_pods(group=1, restarted=0, then=0)
        else:
            changes.change_static_setting(restarted=0, then=0)

    def _cause(self, trouble):
        self._cluster.pass_time(30)
        if trouble == "full disks":
            self.simulation.volumes.fill_disks(percent=85, then=0)
        elif trouble == "lost broker":
            self.simulation.episodes.lose_broker_for_hours(node=self._cluster.list_brokers()[0], then=0)
            self._cluster.pass_time(400, jumps=(100,))

    def _refuse(self, request):
        if request.username != OPERATOR or not self._is_refused:
            return
        if request.kind.name == self._awaited_kind:
            self.obstacle = request.key
            self._awaited_kind = None
        if request.key == self.obstacle:
            self._was_refused = True
            message = f'{request.kind.resource} "{request.key.name}" is forbidden: a policy of the team denies it'
            raise ApiError(403, "Forbidden", message)

    def _lift(self):
        if self.affects(BUDGET):
            self._budget_freed_in = self._cluster.begun
        if self.obstacle is not None and not self._is_refused and self._server.peek(*self.obstacle):
            self._server.merge(*self.obstacle, {"metadata": {"finalizers": None}})
            if "deletionTimestamp" in (self._server.peek(*self.obstacle) or {}).get("metadata", ()):
                self._server.delete(*self.obstacle, force=True)
        self.obstacle = None
        self._awaited_kind = None
        self._is_refused = False
        self._timer = None

    # Checks

    def _check_report(self):
        """A lost Event isn't worth a condition."""
        faults = {}
        if self._was_refused and self.obstacle is not None and self.obstacle.kind != "Event":
            conditions = self.simulation.get_status(CLUSTER)["conditions"]
            if not any(self.obstacle.name in one.get("message", "") for one in conditions):
                faults[self.obstacle] = f"{self.obstacle} is refused, but the conditions are {conditions}"
        self._was_refused = False
        self._unreported.report("an object that Kubernetes refuses is reported", faults)

    def _check_replacement(self):
        """How fast the replicas move is left to the checks of moves."""
        kafka = self.simulation.kafka
        faults = {}
        is_moving = any(partition.moving for partition in kafka.list_partitions())
        if self.obstacle is not None and kafka.has_quorum() and not is_moving:
            for node in self._cluster.nodes.without_machine & kafka.brokers.keys():
                if self.affects("ConfigMap", f"{CLUSTER.name}-replaced-{node}"):
                    continue  # without this record, the broker would never get its replicas back
                if not kafka.is_serving(node) and (places := self._list_movable(node)):
                    faults[node] = f"nothing takes over {places[0]} from broker {node}, because of {self.obstacle}"
        self._unreplaced.report("one object's problem doesn't stop the replacement of a lost broker", faults)

    def _list_movable(self, node):
        """The broker's partitions for which another broker has room, without the loss of a rack."""
        kafka = self.simulation.kafka
        wanted = self._list_wanted_nodes() - self.simulation.drains.listed.keys()
        takers = [broker for broker in kafka.list_serving() if broker.id in wanted and broker.stuck_with is None]
        places = []
        for partition in kafka.list_partitions(node):
            if partition.leader is None or partition.topic.name == PROBE_TOPIC:
                continue
            if any(self._can_take(broker, partition, node) for broker in takers):
                places.append(partition.place)
        return places

    def _can_take(self, broker, partition, node):
        kafka = self.simulation.kafka
        racks = {kafka.brokers[other].rack for other in partition.replicas if other != node and other in kafka.brokers}
        keeps_racks = broker.rack is None or broker.rack not in racks
        has_room = kafka.count_used_bytes(broker.id) + partition.extra_bytes < _ROOMY_SHARE * broker.disk_bytes
        return broker.id not in partition.replicas and keeps_racks and has_room

    def _list_wanted_nodes(self):
        pools = {pool["name"]: pool for pool in self.simulation.get(CLUSTER)["spec"]["nodePools"]}
        wanted = set()
        for body in self._server.peek_all("StatefulSet", CLUSTER.namespace):
            node = read_node_id(body)
            pool = pools.get(body["metadata"]["labels"]["sluice.dev/pool"])
            if pool is not None and node in list_wanted_ids(pool, [node]):
                wanted.add(node)
        return wanted
