"""The StatefulSet controller, the kubelets and the Kafka processes of a cluster in production.

A process starts slowly, recovers its logs, catches up, crashes, or waits for room on its disk.
"""

import json
import random
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from harness.simulation.kubernetes.scheduler import choose_machine
from harness.simulation.obstacles import NO_MACHINE, build_pending_status
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.own_cluster.nodes import parse_id
from harness.simulation.subjects.production import pod_status
from harness.simulation.subjects.production.layout import BROKEN_OPTION
from harness.simulation.subjects.production.machines import (
    ZONE_KEY,
    Machines,
    find_claim_name,
    find_zone,
    read_machine_rack,
)
from harness.simulation.subjects.production.pod_status import State
from harness.simulation.subjects.production.volume_driver import VolumeDriver
from harness.simulation.subjects.users.credentials import read_secret

NAMESPACE = CLUSTER.namespace
_REPLICATION_PORT = 9091
_REACTION_SECONDS = 1
_START_SECONDS = (0, 0, 0, 20)
_CATCH_UP_SECONDS = (0, 0, 2, 40)
_UNREACHABLE_AFTER, _EVICTED_AFTER = 40, 340
"""Seconds until Kubernetes calls the pods of a silent machine unready, and until it begins to delete them."""


def read_node_id(body):
    return int(body["metadata"]["labels"]["sluice.dev/node-id"])


def is_broken(pod):
    """Whether a pod, or a template, has the option with which Java doesn't start."""
    return any(BROKEN_OPTION in one.get("value", "") for one in pod["spec"]["containers"][0]["env"])


@dataclass(eq=False)
class NodeProcess:
    """The container of a pod that has a machine. ``pod`` is the pod as it was created."""

    id: int
    pod: dict
    machine: str
    readiness_changed: float
    started: float = 0.0
    state: State = State.STARTING
    restarts: int = 0
    last_end: dict = field(default_factory=dict)
    is_stopping: bool = False
    timer: Any = None

    @property
    def name(self):
        return self.pod["metadata"]["name"]

    @property
    def host(self):
        return f"{self.name}.{CLUSTER.name}-nodes.{NAMESPACE}.svc"

    @property
    def is_broker(self):
        return "sluice.dev/broker" in self.pod["metadata"]["labels"]

    @property
    def is_controller(self):
        return "sluice.dev/controller" in self.pod["metadata"]["labels"]


class ProductionNodes:
    """Plays whenever the objects change. ``later(seconds, function)`` sets a timer.

    Attributes:
        processes: by node id.
        recoveries: the seconds that a broker needs to recover its logs. An interrupted recovery begins again.
        without_machine: ids of nodes for whose pods no machine has room.
        lagging: ids of brokers that can't catch up.
        on_stop: functions of a process, called when it is told to stop.
        on_change: functions of a process, called when its state has changed.
    """

    def __init__(self, simulation, later):
        self._seed, self._server, self._kafka = simulation.seed, simulation.kubernetes, simulation.kafka
        self._later, self._now = later, simulation.loop.wall_time
        self.machines = Machines(self._server)
        self.driver = VolumeDriver(self._server, self._now, lambda seconds: later(seconds, self.play_soon))
        self.processes, self.recoveries = {}, {}
        self.without_machine, self.lagging = set(), set()
        self.on_stop, self.on_change = [], []
        self._starts = Counter()
        self._is_due = False
        self._server.watch(self._notice, {"StatefulSet", "Pod", "PersistentVolumeClaim", "Node"})

    def list_pods(self):
        return self._server.peek_all("Pod", NAMESPACE)

    def play_soon(self):
        if not self._is_due:
            self._is_due = True
            self._later(_REACTION_SECONDS, self._play)

    # Faults

    def lose_machine(self, name, *, is_deleted=False):
        """A machine stops. Kubernetes notices that late, unless the cloud deletes its Node at once."""
        self.machines.lost.add(name)
        for process in self._list_on(name):
            self._end(process, pod_status.MACHINE_DOWN)
            self._enter(process, State.OFF, is_reported=False)
        if is_deleted:
            self._server.delete("Node", None, name)
        else:
            self._later(_UNREACHABLE_AFTER, lambda: self._mark_unreachable(name))
            self._later(_EVICTED_AFTER, lambda: self._delete_pods_of_lost(name))

    def restore_machine(self, name):
        if name in self.machines.lost:
            self.machines.start(name)
            for process in self._list_on(name):
                if process.is_stopping:
                    self.play_soon()  # its kubelet confirms the deletion, even if the Node has never changed
                else:
                    self._run(process)

    def fill_disk(self, node):
        process, broker = self.processes[node], self._kafka.brokers[node]
        broker.other_bytes += max(1, broker.disk_bytes - self._kafka.count_used_bytes(node))
        self._end(process, pod_status.describe_full_disk(broker.disk_bytes))
        self._run(process)

    def hang(self, node):
        """The broker sends no more heartbeats, so Kafka fences it. Its pod stays ready, and its controller votes."""
        process = self.processes[node]
        if process.timer:
            process.timer.cancel()
            process.timer = None
        self._kafka.stop_broker(node)
        self._enter(process, State.HUNG, is_reported=False)

    def wake(self, process):
        if self.processes.get(process.id) is process and process.state is State.HUNG:
            self._serve(process)

    def let_catch_up(self, node):
        self.lagging.discard(node)
        self._catch_up(node)

    # Kubernetes

    def _notice(self, change, body):
        is_stopped = body["kind"] == "StatefulSet" and (change == "DELETED" or not body["spec"]["replicas"])
        is_deleted = body["kind"] == "Pod" and (change == "DELETED" or "deletionTimestamp" in body["metadata"])
        process = self.processes.get(read_node_id(body)) if is_stopped or is_deleted else None
        if process and not process.is_stopping:
            for listener in self.on_stop:
                listener(process)
            process.is_stopping = True
            if is_stopped:
                # At once: the disruption controller doesn't watch StatefulSets, and counts again only with this event.
                self._later(0, lambda: self._server.delete("Pod", NAMESPACE, process.name, gracefully=True))
        self.play_soon()

    def _play(self):
        for claim in self.driver.play():
            if broker := self._kafka.brokers.get(read_node_id(claim)):
                broker.disk_bytes = self.driver.measure_file_system(claim)
        sets = self._server.peek_all("StatefulSet", NAMESPACE)
        wanted = {f"{one['metadata']['name']}-0": one for one in sets if one["spec"]["replicas"]}
        self._remove_pods(wanted)
        for name, stateful_set in wanted.items():
            if read_node_id(stateful_set) not in self.processes:
                self._schedule(self._server.peek("Pod", NAMESPACE, name) or self._build_pod(name, stateful_set))
        for process in self.processes.values():
            if process.state is State.DISK_FULL and not self._is_disk_full(process):
                self._end(process, pod_status.DISK_TRIED_AGAIN)
                self._run(process)
            elif process.state is State.STARTING and process.timer is None:
                self._serve(process)
        self._is_due = False

    def _remove_pods(self, wanted):
        for process in list(self.processes.values()):
            is_confirmed = process.is_stopping and process.machine not in self.machines.lost  # by its kubelet
            if is_confirmed or not self.machines.exists(process.machine):
                self._stop_kafka(process)
                del self.processes[process.id]
                self._server.delete("Pod", NAMESPACE, process.name, force=True)
        for pod in self.list_pods():
            if pod["metadata"]["name"] not in wanted and read_node_id(pod) not in self.processes:
                self._server.delete("Pod", NAMESPACE, pod["metadata"]["name"], force=True)

    def _build_pod(self, name, stateful_set):
        template, meta = stateful_set["spec"]["template"], stateful_set["metadata"]
        owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": meta["name"], "uid": meta["uid"]}
        own = {"name": name, "namespace": NAMESPACE, "ownerReferences": [{**owner, "controller": True}]}
        return {**template, "apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"] | own}

    def _schedule(self, pod):
        node = read_node_id(pod)
        machine = None if node in self.without_machine else choose_machine(self._server, pod, self._draw(node))
        if machine is None:
            if "status" not in pod:
                self._server.put(pod | {"status": build_pending_status(NO_MACHINE, "kafka")})
            return
        name = machine["metadata"]["name"]
        self.driver.mount(self.machines.bind(find_claim_name(pod), name))
        pod = pod | {"spec": pod["spec"] | {"nodeName": name}, "status": {"phase": "Pending"}}
        if self.machines.copies_zone_to_pods:
            pod["metadata"] = pod["metadata"] | {"labels": pod["metadata"]["labels"] | {ZONE_KEY: find_zone(name)}}
        process = self.processes[node] = NodeProcess(node, pod, name, readiness_changed=self._now())
        self._server.put(pod)
        if name in self.machines.lost:  # the scheduler doesn't know that yet
            process.state = State.OFF
        else:
            self._run(process)

    def _list_on(self, machine):
        return [process for process in self.processes.values() if process.machine == machine]

    def _mark_unreachable(self, machine):
        if machine in self.machines.lost:
            self.machines.mark_unreachable(machine)
            for process in self._list_on(machine):
                self._report(process, {"conditions": pod_status.build_conditions(False, self._now())})

    def _delete_pods_of_lost(self, machine):
        if machine not in self.machines.lost:
            return
        for process in self._list_on(machine):
            self._server.delete("Pod", NAMESPACE, process.name, gracefully=True)

    def _report(self, process, status):
        if self._server.peek("Pod", NAMESPACE, process.name):
            self._server.merge("Pod", NAMESPACE, process.name, {"status": status})

    # The container

    def _run(self, process):
        self._starts[process.id] += 1
        process.started = self._now()
        if is_broken(process.pod):
            process.restarts += 3
            process.last_end = pod_status.describe_end(pod_status.CRASHED, process.started, self._now())
            self._enter(process, State.CRASHING)
            return
        if self._is_disk_full(process):
            how = pod_status.describe_full_disk(self._kafka.brokers[process.id].disk_bytes)
            process.last_end = pod_status.describe_end(how, process.started, self._now())
            process.restarts = max(1, process.restarts)
            self._enter(process, State.DISK_FULL)
            return
        if process.is_controller:
            self._start_controller(process.id)
        if process.is_broker and process.id in self.recoveries:
            self._recover(process)
        elif seconds := self._draw_start_seconds(process):
            self._enter(process, State.STARTING)
            process.timer = self._later(seconds, lambda: self._serve(process))
        else:
            self._serve(process)

    def _recover(self, process):
        def finish():
            del self.recoveries[process.id]
            self._serve(process)

        def kill():
            self._end(process, pod_status.KILLED_BY_PROBE)
            self._run(process)

        probe, seconds = process.pod["spec"]["containers"][0]["startupProbe"], self.recoveries[process.id]
        limit = probe["periodSeconds"] * probe["failureThreshold"]
        self._enter(process, State.RECOVERING)
        process.timer = self._later(seconds, finish) if seconds < limit else self._later(limit, kill)

    def _start_controller(self, node):
        kafka = self._kafka
        if not kafka.voters:
            identity = read_secret(self._server.peek("Secret", NAMESPACE, f"{CLUSTER.name}-identity"))
            directories = json.loads(identity["directories"]).items()
            kafka.cluster_id = identity["cluster-id"]
            kafka.voters = {int(one): parse_id(text) for one, text in directories if one.isdigit()}
            kafka.stopped_controllers = dict.fromkeys(kafka.voters, -1)
        had_quorum = kafka.has_quorum()
        kafka.start_controller(node)
        if not had_quorum:
            self._later(_REACTION_SECONDS, self._play)  # brokers wait for it

    def _serve(self, process):
        """Open the listeners. A broker first registers with the controllers."""
        kafka, process.timer = self._kafka, None
        if process.is_broker and not (kafka.voters and kafka.has_quorum()):
            self._enter(process, State.STARTING)
            return
        if process.is_broker:
            self._start_broker(process)
        self._enter(process, State.SERVING)

    def _start_broker(self, process):
        kafka, node = self._kafka, process.id
        volume = next(one for one in process.pod["spec"]["volumes"] if one["name"] == "config")
        text = self._server.peek("ConfigMap", NAMESPACE, volume["configMap"]["name"])["data"]["server.properties"]
        properties = dict(line.split("=", 1) for line in text.splitlines() if "=" in line)
        claim = self._server.peek("PersistentVolumeClaim", NAMESPACE, find_claim_name(process.pod))
        is_new = node not in kafka.brokers
        address = {"host": process.host, "port": _REPLICATION_PORT}
        size = self.driver.measure_file_system(claim)
        rack = properties.get("broker.rack") or read_machine_rack(process.pod)
        kafka.start_broker(node, **address, rack=rack, disk_bytes=size)
        kafka.boot_broker_settings(node, properties, new_disk=is_new)
        kafka.brokers[node].other_bytes = 0  # retention has made room
        if seconds := self._draw_catch_up_seconds(process):
            process.timer = self._later(seconds, lambda: self._catch_up(node))
        else:
            self._catch_up(node)

    def _catch_up(self, node):
        """Followers that waited for this broker to lead catch up with it."""
        if process := self.processes.get(node):
            process.timer = None if process.state is State.SERVING else process.timer
        for other in self.processes.values():
            if other.id not in self.lagging and other.timer is None:
                self._kafka.catch_up(other.id)

    def _end(self, process, how):
        self._stop_kafka(process)
        if process.state is not State.OFF:
            process.restarts += 1
            process.last_end = pod_status.describe_end(how, process.started, self._now())

    def _stop_kafka(self, process):
        if process.timer:
            process.timer.cancel()
            process.timer = None
        if process.is_controller:
            self._kafka.stop_controller(process.id)
        if self._kafka.is_serving(process.id):
            self._kafka.stop_broker(process.id)
        if process.state is State.SERVING:
            process.readiness_changed = self._now()

    def _enter(self, process, state, *, is_reported=True):
        process.state = state
        if state is State.SERVING:
            process.readiness_changed = self._now()
        if is_reported:
            self._report(process, pod_status.build_status(process))
        for listener in self.on_change:
            listener(process)

    def _is_disk_full(self, process):
        broker = self._kafka.brokers.get(process.id)
        return bool(broker and broker.other_bytes and self._kafka.count_used_bytes(process.id) >= broker.disk_bytes)

    def _draw_start_seconds(self, process):
        return self._draw(process.id).choice(_START_SECONDS)

    def _draw_catch_up_seconds(self, process):
        return self._draw(process.id).choice(_CATCH_UP_SECONDS)

    def _draw(self, node):
        """Chance that depends only on a node and the number of its starts, so that a shrunk history keeps it."""
        return random.Random(f"node {self._seed} {node} {self._starts[node]}")  # noqa: S311
