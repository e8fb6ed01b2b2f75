"""The cluster, the frame of an episode, and the check that its nodes are those that the spec describes."""

import random
from collections import Counter
from dataclasses import dataclass

from harness.simulation import processes
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.nodes import (
    Behavior,
    OperatedNodes,
    read_image,
    read_variable,
    read_version,
)
from harness.simulation.subjects.operations.probe import PROBE_TOPIC
from harness.simulation.subjects.production.cluster import ProductionCluster
from harness.simulation.subjects.production.layout import DISK_GIB
from harness.simulation.subjects.production.machines import ZONE_KEY
from harness.simulation.subjects.production.outages import Outages
from harness.simulation.subjects.production.pod_status import State

DEATHS = (None, None, None, 3, 8, 14, 25)
"""After how many writes of an episode the operator dies."""
NO_SOAKS = {"canary": {"soakSeconds": 0}, "soakSeconds": 0}
PROMPTLY = 30
"""Seconds in which the operator takes a step that is due."""
SAMPLING = 60
"""The most seconds for which Sluice observes the clients before the first broker restarts."""
SAMPLE_INTERVAL = 10
_RACK_KEY = "example.com/rack"
_PLACEMENTS = (
    *[({}, {})] * 10,
    ({"zones": ["r0", "r1", "r2"], "rackTopologyKey": _RACK_KEY}, {"zones": ["r3"], "rackTopologyKey": _RACK_KEY}),
    ({"rack": "r1", "rackTopologyKey": _RACK_KEY}, {"rack": "r2", "rackTopologyKey": _RACK_KEY}),
)
"""The fields that place the two pools."""


def without_acts(subject):
    """A subclass whose acts can be called, but aren't drawn."""

    def hide(act):
        return lambda self, **arguments: act(self, **arguments)

    acts = {name: hide(act) for name, act in vars(subject).items() if hasattr(act, "action")}
    return type(subject.__name__, (subject,), acts)


def has_no_racks(subject, **_):
    return not subject.simulation.cluster.has_racks


@dataclass
class Restart:
    """A node that Sluice has stopped while it served.

    Attributes:
        back: when it served again.
        leads: when it was also in sync, and led the partitions whose preferred leader it is.
    """

    node: int
    stopped: float
    back: float | None = None
    leads: float | None = None


class OperatedCluster(without_acts(ProductionCluster)):
    """Three nodes with both roles in the pool ``nodes``, and a few in the pool ``brokers``.

    Attributes:
        pools: by name. A pool without replicas is left out of the spec.
        lasting: the fields of the spec that outlast an episode; ``fields`` has those of the present episode.
        restarts: the restarts since the episode began.
        followers_of_time: functions that are called before the operator reads, and before a timer changes anything.
    """

    make_nodes = OperatedNodes

    def __init__(self, simulation):
        super().__init__(simulation)
        chance = random.Random(f"operations {simulation.seed}")  # noqa: S311 - it has to be repeatable
        first, second = chance.choice(_PLACEMENTS)
        sizes = {"storage": {"size": f"{DISK_GIB}Gi"}, "resources": {"limits": {"memory": "8Gi"}}}
        self.pools = {
            "nodes": {"roles": ["controller", "broker"], "replicas": 3, **sizes, **first},
            "brokers": {"roles": ["broker"], "replicas": chance.choice((1, 1, 1, 2)), **sizes, **second},
        }
        self.has_racks = bool(first)
        self.lasting = {"probe": {"enabled": False}} | chance.choice(({}, {}, {"version": "4.3.1"}))
        self.fields, self.restarts = {}, []
        self.followers_of_time = [self._note_leaders]
        self.read_node = self._read_node
        self._revisions = 0

    def prepare(self):
        super().prepare()
        if self.has_racks:
            for name in self.nodes.machines.names:
                self.simulation.kubernetes.merge(
                    "Node", None, name, {"metadata": {"labels": {_RACK_KEY: f"r{name[-1]}"}}}
                )
        self.nodes.on_stop.append(self._note_stop)
        self.nodes.on_change.append(self._note_return)
        self.before_request.append(self.follow_time)

    def begin(self):
        self.apply()
        self.end_episode()

    @property
    def spec(self):
        pools = [{"name": name, **pool} for name, pool in self.pools.items() if pool["replicas"]]
        return {**self.lasting, **self.fields, "nodePools": pools}

    def apply(self, **fields):
        """Apply the spec, with further fields for the rest of the episode."""
        self.fields |= fields
        self._quiet_jumps = 0
        if self.simulation.apply(*CLUSTER, self.spec) is None:
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)

    # Time

    def later(self, seconds, function):
        def call():
            self.follow_time()
            function()
            self._note_leaders()

        return super().later(seconds, call)

    def follow_time(self):
        for follower in self.followers_of_time:
            follower()

    async def _read_node(self, address, is_broker, clock):
        self.follow_time()
        return await self.nodes.read_load(address, is_broker, clock)

    # Episodes

    def begin_episode(self, *, brokers=None, death=None):
        """Forget the fields of the last episode. ``brokers``: the size that the pool ``brokers`` needs for this one."""
        self.fields = {}
        self.nodes.usual, self.nodes.behaviors = Behavior(), {}
        if brokers not in (None, self.pools["brokers"]["replicas"]):
            self.pools["brokers"]["replicas"] = brokers
            self.apply()
            self.end_episode()
        self.restarts.clear()
        self.simulation.operator.writes_left = death

    def end_episode(self):
        self.pass_time(24 * 3600, until=self.is_whole)
        self.require_settled()
        self._check_pools()
        self.simulation.operator.writes_left = None

    def is_whole(self):
        return self.is_settled() and all(map(self.is_serving, self.nodes.processes))

    def change_revision(self, behavior=None, pools=("nodes", "brokers")):
        """Give pools a new option for Java, without applying it. Returns a function that puts the old ones back."""
        self._revisions += 1
        option, before = f"-Drevision={self._revisions}", {name: self.pools[name].get("jvm", {}) for name in pools}
        self.nodes.behaviors[option] = behavior or self.nodes.usual
        for name, jvm in before.items():
            self.pools[name]["jvm"] = jvm | {"options": [option]}

        def put_back():
            for name, jvm in before.items():
                self.pools[name]["jvm"] = jvm
            self.apply()

        return put_back

    def expect(self, promise, until, seconds=PROMPTLY, jump=6):
        """Let time pass until a condition holds. The promise is broken if that takes longer than ``seconds``."""
        if not self.pass_time(seconds, until=until, jumps=(jump,)):
            self.require(promise, False)

    def require(self, promise, is_kept, details=""):
        if not is_kept:
            ready = self.simulation.get_condition(CLUSTER)
            self.simulation.violate(promise, f"{details} ({ready.get('reason')}: {ready.get('message')})")

    def list_events(self, since):
        return [one for one in self.simulation.find_notices(CLUSTER, since) if one.source == "event"]

    def read_upgrade(self):
        return self.simulation.get_status(CLUSTER).get("upgrade", {})

    def read_reason(self):
        return self.simulation.get_condition(CLUSTER).get("reason")

    def list_pool(self, name):
        """The processes of a pool, by their ids."""
        running = (process for _, process in sorted(self.nodes.processes.items()))
        return [process for process in running if process.name.startswith(f"{CLUSTER.name}-{name}-")]

    def list_candidates(self):
        """The nodes that may be the canary of a change to all nodes: the controllers that aren't active."""
        kafka = self.simulation.kafka
        return [node for node in sorted(kafka.voters) if node != kafka.find_active_controller()]

    def is_operator_busy(self):
        return super().is_operator_busy() or self.simulation.probe.is_in_round

    def _build_reconciler(self, context, probing):
        self.simulation.probe.start()
        return super()._build_reconciler(context, probing)

    # Checks

    def _note_stop(self, process):
        if processes.CURRENT.get() is not None and process.state is State.SERVING:
            self.restarts.append(Restart(process.id, self.simulation.now))

    def _note_return(self, process):
        for restart in self.restarts:
            if restart.node == process.id and restart.back is None and process.state is State.SERVING:
                restart.back = self.simulation.now

    def _note_leaders(self):
        for restart in self.restarts:
            if restart.back and not restart.leads and self._is_in_full_service(restart.node):
                restart.leads = self.simulation.now

    def _is_in_full_service(self, node):
        partitions = self.simulation.kafka.list_partitions(node)
        return all(node in one.isr and (one.leader == node or one.replicas[0] != node) for one in partitions)

    def _check_pools(self):
        kafka = self.simulation.kafka
        for name, pool in self.pools.items():
            running = self.list_pool(name)
            promise = "a pool has as many nodes as it asks for, which are named after it and have its roles"
            self.require(promise, len(running) == pool["replicas"], f"{name} has {[one.name for one in running]}")
            for process in running:
                roles = ["controller"] if process.id in kafka.voters else []
                if kafka.is_serving(process.id):
                    roles.append("broker")
                self.require(promise, roles == pool["roles"], f"{process.name} is {roles}")
                self.check_java(process, pool.get("jvm", {}))
                self._check_image(process)
            self._check_racks(pool, running)

    def check_java(self, process, jvm):
        heap = jvm.get("heap", "4096m")  # half of the memory limit
        words = [*read_variable(process, "KAFKA_HEAP_OPTS").split(), *read_variable(process, "KAFKA_JVM_OPTS").split()]
        wanted = [f"-Xms{heap}", f"-Xmx{heap}", *jvm.get("options", ())]
        self.require("Java runs with its pool's heap and options", words == wanted, f"{process.name} has {words}")

    def _check_image(self, process):
        image = read_image(process)
        is_right = read_version(process) == self.spec.get("version", "4.4.0") and image == self.spec.get("image", image)
        self.require("nodes run the version and the image of the spec", is_right, f"{process.name} runs {image}")

    def _check_racks(self, pool, running):
        racks = Counter(dict.fromkeys(pool.get("zones") or ([pool["rack"]] if "rack" in pool else ()), 0))
        promise = "a pool's nodes are spread evenly over its zones or run in its rack, and Kafka knows where"
        if racks:
            for process in running:
                labels = self.simulation.kubernetes.peek("Node", None, process.machine)["metadata"]["labels"]
                rack, known = (
                    labels[pool.get("rackTopologyKey", ZONE_KEY)],
                    self.simulation.kafka.brokers[process.id].rack,
                )
                self.require(promise, rack in racks and known == rack, f"{process.name} runs in {rack}, as {known}")
                racks[rack] += 1
        self.require(promise, not racks or max(racks.values()) - min(racks.values()) <= 1, racks)


class OutagesOfEpisodes(without_acts(Outages)):
    """The checks that partitions and the quorum stay available, for as long as the cluster exists."""

    def _check_stop(self, process):
        if self.simulation.get(CLUSTER) is not None:
            super()._check_stop(process)

    def _list_protected(self, node):
        """The manual's exception: restarts don't wait for an absent broker that has only replicas of the probe."""
        kafka = self.simulation.kafka
        needed = {broker for one in kafka.list_partitions() if one.topic.name != PROBE_TOPIC for broker in one.replicas}
        unused = {broker for broker in kafka.brokers.keys() - needed if not kafka.is_serving(broker)}
        return [one for one in kafka.list_partitions(node) if unused.isdisjoint(one.replicas)]
