"""Brokers that the annotation drains, among the theme's other changes and faults; checks of replicas and cordons."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.outages import PATIENCE, list_brokers
from harness.simulation.subjects.production.removed_ids import list_wanted_ids

ANNOTATION = "sluice.dev/drain"
_CORDON = "cordoned.log.dirs"
_REPLICAS = 3
"""The highest replication factor in this theme."""
_LOST_SECONDS = 900
"""After so long without a machine, a broker is no longer expected back in a moment."""


def _has_drains(drains, **_):
    return bool(drains.listed)


def _may_remove(drains, **_):
    layout = drains.simulation.cluster.layout
    return layout.count_brokers() > _REPLICAS and layout.brokers.replicas > 0


class BrokerDrains(Subject):
    """``listed``: for each id in the annotation, the number of reconciliations that had begun when it was added."""

    name = "drains"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self.listed = {}
        self._gains = []
        """The replicas that listed brokers have received from the operator, in the present reconciliation."""
        self._changed_in, self._generation = 0, None
        """The number of the latest reconciliation that may have missed a change of nodes, spec, drains or topics."""
        self._topics = 0
        self._emptied = set()
        self._lost_since = {}
        """For each listed broker without a machine: the time and the number of the reconciliation that saw it so."""

    def prepare(self):
        self._cluster.nodes.on_change.append(lambda _: self._note_change())
        self._cluster.after_reconciliation += [self._check_gains, self._check_cordons, self._check_lost_brokers]

    def begin(self):
        note_move = self._kafka.after_change

        def note(change):
            note_move(change)
            if change.kind == "replicas" and change.principal is not None:
                gainers = self.listed.keys() & (set(change.after) - set(change.before))
                self._gains += [(node, change.subject) for node in gainers if self._is_seen(node)]

        self._kafka.after_change = note

    @action(1.5, node=list_brokers)
    def drain_broker(self, node):
        self._annotate(self.listed | {node: self.listed.get(node, self._cluster.begun)})

    @action(1, which=(0, -1), when=_has_drains)
    def undrain_broker(self, which):
        node = list(self.listed)[which]
        self._annotate({other: since for other, since in self.listed.items() if other != node})

    @action(0.6, node=list_brokers)
    def undrain_stopped_broker(self, node):
        cluster, promise = self._cluster, "a broker can be undrained while it is down"
        self.drain_broker(node=node, then=0)
        cluster.wait(time="30s", then=0)
        self.simulation.outages.lose_machine(node=node, time="20m", then=0)
        cluster.wait(time="30s", then=0)
        self._annotate({other: since for other, since in self.listed.items() if other != node})
        cluster.wait(time="3m", then=0)
        stays = node in self._kafka.brokers and self._read_nodes().get(node, {}).get("transfer") != "Draining"
        if stays and self._is_up_to_date() and _CORDON in self._kafka.brokers[node].config:
            self.simulation.violate(promise, f"broker {node} has {self._kafka.brokers[node].config}")

    @action(0.6, node=list_brokers, patience=PATIENCE)
    def drain_broker_during_roll(self, node, patience):
        self.drain_broker(node=node, then=0)
        self.simulation.episodes.drain_during_roll(node=node, patience=patience, then=0)

    @action(0.5, node=list_brokers)
    def drain_lost_broker_during_roll(self, node):
        """The rolling restart waits for this broker. The act ends before Sluice would replace the broker anyway."""
        self.simulation.outages.lose_machine(node=node, time="3h", then=0)
        self.simulation.changes.change_static_setting(restarted=0, then=0)
        self.drain_broker(node=node, then=0)
        self._cluster.pass_time(2 * _LOST_SECONDS, jumps=(6, 400))

    @action(0.5, node=list_brokers)
    def drain_and_change_mind(self, node):
        """The user takes a drain back at once if it is refused, as the message advises."""
        cluster = self._cluster
        was_settled = not self.listed and self._is_up_to_date() and cluster.is_settled()
        self.drain_broker(node=node, then=0)
        has_answer = cluster.pass_time(60, until=lambda: self._read_state(node) not in (None, "Waiting"))
        if not (was_settled and has_answer and self._read_state(node) == "Refused"):
            return
        mark = len(self._kafka.journal)
        self._annotate({})
        cluster.pass_time(60, until=lambda: self._read_state(node) is None)
        moves = [one for one in self._kafka.journal[mark:] if one.kind == "replicas" and one.principal is not None]
        if gains := [one.subject for one in moves if node in one.after and node not in one.before]:
            self.simulation.violate("a drain that is refused from the start moves nothing", f"{node} gets {gains}")

    @action(0.6, adds_again=(False, True), when=_may_remove)
    def remove_drained_broker(self, adds_again):
        """The id stays in the annotation."""
        cluster, changes = self._cluster, self.simulation.changes
        self.drain_broker(node=cluster.list_brokers()[-1], then=0)
        cluster.wait(time="15m", then=0)
        changes.scale(by=-1, then=0)
        cluster.wait(time="3m", then=0)
        if adds_again:
            changes.scale(by=1, then=0)

    @action(1, when=lambda drains: drains._kafka.has_quorum() and len(drains._kafka.list_serving()) > 2)
    def create_topic_beside_drains(self):
        """A client does so, and leaves the placement to Kafka."""
        kafka, nodes = self._kafka, self._read_nodes()
        if not self._is_up_to_date():
            return
        self._topics += 1
        topic = kafka.create_topic(f"news-{self._topics}", 3, replicas=_REPLICAS)
        used = {node for partition in topic.partitions for node in partition.replicas}
        if closed := [node for node in used if nodes.get(node, {}).get("drain", {}).get("cordoned")]:
            self.simulation.violate("a cordoned broker gets no new partitions", f"{topic.name} is on {closed}")
        kafka.delete_topic(topic.name)

    def heal(self):
        """The other subjects' faults have ended. Each drain has to end, and is then taken back."""
        cluster, begun = self._cluster, self._cluster.begun
        if not self.listed:
            return
        cluster.pass_time(24 * 3600, until=lambda: cluster.finished > begun and self._have_drains_ended())
        self._check_outcome()
        self._emptied = {node for node in self.listed if self._read_state(node) == "Drained"}
        self._check_unknown_ids()
        self._annotate({})

    def follow_annotation(self, brokers):
        """A command has changed the annotation to these ids."""
        self.listed = {node: self.listed.get(node, self._cluster.begun) for node in sorted(brokers)}
        self._note_change()

    def _annotate(self, listed):
        value = ",".join(map(str, listed)) or None
        # Admission rejects the id of a broker that the status doesn't have.
        if self.simulation.annotate(CLUSTER, {ANNOTATION: value}) is not None:
            self.listed = listed
            self._note_change()

    # What the operator has reported

    def _note_change(self):
        self._changed_in = self._cluster.begun

    def _is_seen(self, node):
        return self._cluster.begun > self.listed[node]

    def _is_up_to_date(self):
        """Whether two whole reconciliations have asked Kafka since the last change, and no broker refuses settings."""
        if (generation := self.simulation.get(CLUSTER)["metadata"]["generation"]) != self._generation:
            self._generation = generation
            self._note_change()
        serving = self._kafka.list_serving()
        is_working = self._kafka.has_quorum() and serving and all(broker.stuck_with is None for broker in serving)
        return is_working and self._cluster.finished > self._changed_in + 1

    def _read_nodes(self):
        return {node["id"]: node for node in self.simulation.get_status(CLUSTER).get("nodes", ())}

    def _read_state(self, node):
        return self._read_nodes().get(node, {}).get("drain", {}).get("state")

    def _is_in_spec(self, node, pool):
        pools = self.simulation.get(CLUSTER)["spec"]["nodePools"]
        return any(one["name"] == pool and node in list_wanted_ids(one, [node]) for one in pools)

    def _have_drains_ended(self):
        nodes = self._read_nodes().values()
        is_moving = any(one.get("transfer") and self._read_state(one["id"]) != "Drained" for one in nodes)
        is_removing = not all(self._is_in_spec(one["id"], one["pool"]) for one in nodes)
        return self.simulation.is_ready(CLUSTER) and not is_moving and not is_removing

    # Checks

    def _check_gains(self):
        gains, self._gains = self._gains, []
        for node, place in gains:
            if node in self.listed and self._read_state(node) in ("Moving", "Waiting", "Drained"):
                self._cluster.report("a drained broker receives no replicas", f"{place} was moved to broker {node}")

    def _check_lost_brokers(self):
        cluster, now = self._cluster, self.simulation.now
        lost = (self.listed.keys() & cluster.nodes.without_machine) - cluster.nodes.processes.keys()
        self._lost_since = {node: self._lost_since.get(node, (now, cluster.finished)) for node in sorted(lost)}
        if self.simulation.get_status(CLUSTER).get("restart", {}).get("state") in ("Waiting", "Restarting"):
            self._lost_since = {}  # moves wait for a restart that a user has requested
        for node, (since, number) in self._lost_since.items():
            if now - since <= _LOST_SECONDS:
                self._lost_since[node] = since, cluster.finished
            elif cluster.finished > number + 1 and self._is_up_to_date():
                message = self._read_nodes().get(node, {}).get("drain", {}).get("message", "")
                if "while nodes are restarting" in message:
                    cluster.report("the drain of a lost broker doesn't wait for a rolling restart", message)

    def _check_cordons(self):
        if not self._is_up_to_date():
            return
        kafka, report, nodes = self._kafka, self._cluster.report, self._read_nodes()
        serving = [broker for broker in kafka.list_serving() if broker.id in nodes]
        for broker in serving:
            drain, is_draining = nodes[broker.id].get("drain", {}), nodes[broker.id].get("transfer") == "Draining"
            details = f"broker {broker.id} has {broker.config}, and the status {nodes[broker.id]}"
            if broker.is_cordoned != drain.get("cordoned", False) or (broker.is_cordoned and not is_draining):
                report("only draining brokers are cordoned, as the status reports", details)
            if is_draining and not broker.is_cordoned and not drain.get("whyNotCordoned"):
                report("a draining broker is cordoned, or the status says why not", details)
            if drain.get("state") == "Drained" and kafka.list_partitions(broker.id):
                report("a broker that is reported as drained has no replicas", details)
        open_ = [broker for broker in serving if not broker.is_cordoned]
        if len(open_) < min(_REPLICAS, len(serving)):
            report("cordons leave enough brokers for new topics", f"only {[one.id for one in open_]} are open")
        # A listed broker that has also left the spec may take its rack with it.
        kept = {node for node in self.listed.keys() & nodes.keys() if self._is_in_spec(node, nodes[node]["pool"])}
        staying = {one.rack for one in serving if one.id in kept or nodes[one.id].get("transfer") != "Draining"}
        if all(one.rack for one in kafka.brokers.values()) and not staying <= {one.rack for one in open_}:
            report("cordons leave enough racks for new topics", f"only {[one.id for one in open_]} are open")

    def _check_outcome(self):
        kafka, violate = self._kafka, self.simulation.violate
        states = {node: self._read_state(node) for node in self.listed if node in kafka.brokers}
        drained = {node for node, state in states.items() if state == "Drained"}
        racks = {broker.rack for broker in kafka.brokers.values()}
        leaving = {node for node, one in self._read_nodes().items() if not self._is_in_spec(node, one["pool"])}
        is_removal_refused = self.simulation.get_condition(CLUSTER).get("reason") == "ScaleDownRefused"
        for node, state in states.items():
            others = [broker for broker in kafka.brokers.values() if broker.id not in drained | leaving | {node}]
            if node in leaving:  # the removal has taken the drain's place, and may give up a rack
                is_possible = len(others) >= _REPLICAS
                is_refused = is_removal_refused
            else:
                is_possible = len(others) >= _REPLICAS and {broker.rack for broker in others} == racks
                is_refused = state == "Refused"
            if state not in ("Drained", "Ignored") and (is_possible or not is_refused):
                violate("a drain ends, or is refused because it can't work", self._read_nodes()[node])

    def _check_unknown_ids(self):
        """Only a ready cluster shows warnings, so the user first takes back the drains that block a removal."""
        simulation = self.simulation
        unknown = {node: since for node, since in self.listed.items() if node not in self._kafka.brokers}
        if unknown and simulation.get_condition(CLUSTER).get("reason") == "ScaleDownRefused":
            self._annotate(unknown)
            self._cluster.settle()
        for node in unknown:
            if str(node) not in simulation.get_condition(CLUSTER).get("message", ""):
                simulation.violate("an id that is no broker's is reported", simulation.get_condition(CLUSTER))

    def check_calm(self):
        kafka = self._kafka
        for node, config in (
            {one.id: one.config for one in kafka.brokers.values()} | kafka.unregistered_configs
        ).items():
            if any("cordoned" in key for key in config):
                self.simulation.violate("no cordon is left behind", f"broker {node} has {config}")
        for node in self._emptied & kafka.brokers.keys():  # one that had also left the spec is gone
            if not kafka.list_partitions(node):
                self.simulation.violate("an undrained broker gets replicas back", f"broker {node} has none")
