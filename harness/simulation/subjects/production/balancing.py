"""Rebalances by traffic, their exclusions and previews, and the traffic that they balance."""

import json
from collections import Counter

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.machines import ZONES
from harness.simulation.subjects.production.outages import PATIENCE, list_brokers

BUSY_TOPIC = "orders"
_RECORD_BYTES = 500
_EXCLUSIONS = {None: (), "clicks": ("clicks",), "ord*": (BUSY_TOPIC,)}
"""The topics that each exclusion matches."""
_DISTURBANCES = (None, None, "death", "drain", "upgrade", "zone")
_MEASURED_SECONDS = 400
"""After so long, a measurement contains nothing of the time before."""


def _has_racks(balancing, **_):
    return all(broker.rack for broker in balancing.simulation.kafka.brokers.values())


def _is_calm(balancing, **_):
    cluster, kafka = balancing.simulation.cluster, balancing.simulation.kafka
    in_sync = all(one.leader is not None and set(one.isr) == set(one.replicas) for one in kafka.list_partitions())
    is_whole = in_sync and all(map(cluster.is_serving, cluster.list_nodes()))
    is_current = balancing.simulation.get(CLUSTER)["metadata"]["generation"] == balancing.read_status().get(
        "observedGeneration"
    )
    return _has_racks(balancing) and is_whole and is_current and cluster.is_settled()


class Balancing(Subject):
    """``rates`` has the bytes per second that producers write, by partition."""

    name = "balancing"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self.rates = {}
        self._written_until = 0
        self._requests = 0
        self._has_other_moves = False

    def prepare(self):
        self.simulation.copying.traffic = lambda: self.rates
        self._cluster.before_request.append(self._write)
        self._cluster.after_reconciliation.append(self._note_other_moves)

    def heal(self):
        self.set_rates({})

    def set_rates(self, rates):
        self._write()
        self.rates = rates
        self.simulation.copying.update()

    def read_status(self):
        return self.simulation.get_status(CLUSTER)

    def run_command(self, *flags):
        return self.simulation.command("rebalance", CLUSTER.name, "-n", CLUSTER.namespace, *flags)

    def overload(self, node, rate=50_000):
        """Have a broker lead all its partitions of one topic, and have producers write only to those."""
        own = [one for one in self._kafka.topics[BUSY_TOPIC].partitions if node in one.replicas and not one.moving]
        self.set_rates({partition.place: rate for partition in own})
        if self._kafka.has_quorum() and _is_calm(self):
            for partition in own:
                self._kafka.reassign(*partition.place, sorted(partition.replicas, key=lambda replica: replica != node))

    @action(0.6, node=list_brokers, exclude=tuple(_EXCLUSIONS), when=_has_racks)
    def request_in_git(self, node, exclude):
        """It meets whatever comes next. In the end, the cluster has to be settled."""
        self.overload(node)
        self._requests += 1
        value = f"git-{self._requests} by=traffic" + (f" exclude={exclude}" if exclude else "")
        if self.simulation.annotate(CLUSTER, {"sluice.dev/rebalance": value}) is None:
            self._check_refusal()

    @action(0.4, by=("bytes", "traffic"), when=_has_racks)
    def preview_at_any_time(self, by):
        self.run_command("--by", by, "--dry-run")
        if "sluice.dev/rebalance-preview" in self.simulation.get(CLUSTER)["metadata"].get("annotations", {}):
            self.simulation.violate("a preview changes nothing", "its annotation is left")

    @action(
        1,
        node=list_brokers,
        by=("traffic", "traffic", "bytes"),
        exclude=tuple(_EXCLUSIONS),
        disturbance=_DISTURBANCES,
        when=_is_calm,
    )
    def preview_and_rebalance(self, node, by, exclude, disturbance):
        self._has_other_moves = False
        self.overload(node)
        self._cluster.pass_time(_MEASURED_SECONDS, jumps=(60,))
        flags = ["--by", by, *(("--exclude", exclude) if exclude else ())]
        before, brokers = self._read_placements(), self._cluster.list_brokers()
        if self.preview(*flags) is None or self.run_command(*flags).exit_code:
            return  # the operator has died at a bad moment, or an earlier fault has begun
        self._disturb(disturbance, node)
        # An operator that has restarted needs several samples of the traffic, and takes only one for each jump.
        has_ended = self._cluster.pass_time(120, until=self._has_ended, jumps=(15,))
        has_ended = has_ended or self._cluster.pass_time(5 * 3600, until=self._has_ended)
        if has_ended and not self._has_other_moves and brokers == self._cluster.list_brokers():
            is_strict = by == "traffic" and disturbance in (None, "death") and _is_calm(self)
            self._check_result(before, _EXCLUSIONS[exclude], is_strict=is_strict)
            if is_strict and (again := self.preview(*flags)) and (again["moves"] or again["leaderChanges"]):
                self.simulation.violate("a second rebalance with the same load changes nothing", again)
        self.set_rates({})

    @action(0.5, node=list_brokers, when=_is_calm)
    def rebalance_beside_grown_volume(self, node):
        """In a pool with ``growTo``, one volume has about twice the size of the others."""
        simulation, cluster = self.simulation, self._cluster
        simulation.volumes.set_limit(headroom=900, then=0)
        for _ in range(3):
            simulation.outages.grow_volume(node=node, then=0)
        cluster.pass_time(120, jumps=(60,))
        self._has_other_moves = False
        brokers, before = cluster.list_brokers(), self._measure_lead(node)
        if not _is_calm(self) or self.run_command().exit_code:
            return
        has_ended = cluster.pass_time(5 * 3600, until=self._has_ended)
        if has_ended and not self._has_other_moves and brokers == cluster.list_brokers():
            largest = max(partition.extra_bytes for partition in self._kafka.list_partitions())
            if (after := self._measure_lead(node)) > max(before, 0) + 2.5 * largest:
                details = f"broker {node} had {before} bytes more than a broker like it, and now has {after} more"
                simulation.violate("a broker gets no larger share because its volume has grown", details)

    def _measure_lead(self, node):
        """The bytes that a broker stores more than the emptiest undrained broker of its pool and rack."""
        kafka, nodes = self._kafka, {one["id"]: one for one in self.read_status()["nodes"]}
        places = {
            id_: (one["pool"], kafka.brokers[id_].rack)
            for id_, one in nodes.items()
            if id_ in kafka.brokers and "drain" not in one
        }
        alike = [id_ for id_, place in places.items() if place == places.get(node)]
        return max((kafka.count_used_bytes(node) - kafka.count_used_bytes(id_) for id_ in alike), default=0)

    def preview(self, *flags):
        """The plan for a calm cluster, after the checks of it; None if the cluster isn't calm."""
        if not _is_calm(self):
            return None
        mark, request = len(self._kafka.journal), self.read_status().get("rebalance")
        result = self.run_command(*flags, "--dry-run", "-o", "json")
        if not _is_calm(self):
            return None
        if result.exit_code:
            self.simulation.violate("a healthy cluster gets its preview", result.output)
        kinds = ("replicas", "topic config", "broker config")
        changes = [one for one in self._kafka.journal[mark:] if one.principal == OPERATOR_PRINCIPAL]
        if any(one.kind in kinds for one in changes) or self.read_status().get("rebalance") != request:
            self.simulation.violate("a preview changes nothing", changes)
        plan, written = json.loads(result.stdout), self._sum_traffic(self._read_placements().items())
        for broker in plan["brokers"]:
            measured, real = broker["before"].get("writtenBytesPerSecond", -1), written[broker["id"]]
            if not 0.9 * real <= measured <= 1.1 * real:
                self.simulation.violate("a preview shows the real traffic", f"{broker} writes {real}")
        return plan

    def _disturb(self, disturbance, node):
        simulation = self.simulation
        if disturbance == "death":
            simulation.operator.writes_left = 3
        elif disturbance == "drain":
            simulation.outages.drain(node=node, machines=2, patience=PATIENCE[0], then=0)
        elif disturbance == "upgrade":
            simulation.changes.change_static_setting(restarted=0, then=0)
        elif disturbance == "zone":
            simulation.outages.lose_zone(zone=ZONES[node % len(ZONES)], time="20m", is_deleted=False, then=0)

    def _has_ended(self):
        wanted = self.simulation.get(CLUSTER)["metadata"]["annotations"]["sluice.dev/rebalance"]
        return self.read_status().get("rebalance") == wanted and self._cluster.is_settled()

    # Traffic

    def _write(self):
        """Add what producers have written since the last look. Only offsets and sizes are played, not the records."""
        seconds = int(self.simulation.now) - self._written_until
        self._written_until += seconds
        if not seconds:
            return
        for place, rate in self.rates.items():
            partition = self._kafka.find_partition(*place)
            if partition.leader is not None:
                partition.end += seconds * rate // _RECORD_BYTES
                partition.extra_bytes += seconds * rate

    def _read_placements(self):
        return {partition.place: tuple(partition.replicas) for partition in self._kafka.list_partitions()}

    def _sum_traffic(self, placements):
        traffic = Counter()
        for place, replicas in placements:
            traffic.update(dict.fromkeys(replicas, self.rates.get(place, 0)))
        return traffic

    # Checks

    def _note_other_moves(self):
        transfers = {node.get("transfer") for node in self.read_status().get("nodes", ())}
        self._has_other_moves |= not transfers <= {None, "Balancing"}

    def _check_refusal(self):
        """The webhook has to read options, so they are refused while no operator runs."""
        if "webhook" not in (refusal := self.simulation.notices[-1].text) or "denied" in refusal:
            self.simulation.violate("a valid change is accepted", refusal)

    def _check_result(self, before, excluded, *, is_strict):
        after, violate = self._read_placements(), self.simulation.violate
        racks = {broker.id: broker.rack for broker in self._kafka.brokers.values()}
        for place in before.keys() & after.keys():
            change = f"{place} went from {before[place]} to {after[place]}"
            if place[0] in excluded and before[place] != after[place]:
                violate("a rebalance leaves excluded topics alone", change)
            if len({racks[node] for node in after[place]}) < len({racks[node] for node in before[place]}):
                violate("a rebalance leaves no partition on fewer racks", change)
        if not is_strict or BUSY_TOPIC in excluded or len(self.rates) < 2:
            return
        led_before = self._sum_traffic((place, replicas[:1]) for place, replicas in before.items())
        led = self._sum_traffic((one.place, [one.leader]) for one in self._kafka.list_partitions())
        written_before, written = self._sum_traffic(before.items()), self._sum_traffic(after.items())
        if max(led.values()) >= max(led_before.values()) or max(written.values()) > max(written_before.values()):
            details = f"leaders had {led_before} and have {led}; replicas had {written_before} and have {written}"
            violate("a rebalance by traffic makes the traffic more even", details)
