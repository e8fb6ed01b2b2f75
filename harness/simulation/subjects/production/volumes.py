"""Volumes that grow by themselves in clouds that are slow or refuse; and the claims' labels and attributes."""

from datetime import datetime

from harness.simulation import processes
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.layout import MOST_BROKERS
from harness.simulation.subjects.production.machines import STORAGE_CLASS, measure_claim
from harness.simulation.subjects.production.nodes import read_node_id
from harness.simulation.subjects.production.outages import list_brokers
from harness.simulation.subjects.production.pod_status import State
from harness.simulation.subjects.production.removed_ids import list_wanted_ids
from harness.simulation.subjects.production.volume_driver import CLAIM, Cloud, measure_capacity
from sluice.api.resources import parse_quantity

GIB = 2**30
_CLOUDS = {
    "quick": Cloud(),
    "slow": Cloud(seconds=900),
    "once in six hours": Cloud(seconds=60, pause=6 * 3600),
    "refuses": Cloud(refuses=True),
    "offline": Cloud(seconds=30, is_offline=True),
    "forgets file systems": Cloud(forgets_file_systems=True),
}
_HEADROOMS = (40, 130, 900)
"""GiB by which ``growTo`` is above ``size``."""
_MARKS = ({"team": "a", "example.com/tier": "gold"}, {"team": "b"}, {})
_STEP_SECONDS = 1200
_REPORT_SECONDS = 120
_SLOWEST_SECONDS = 1800
"""The manual's time after which an unfinished expansion is reported."""
_FORECAST_SECONDS = 7 * 3600
"""After so long without a change, a disk has no growth left that a forecast could continue."""
_AWAITED_SECONDS = 3000
"""For so long an absent broker is expected back. After an hour, the others take its replicas over."""


def _may_add_broker(volumes, **_):
    return volumes.simulation.cluster.layout.count_brokers() < MOST_BROKERS


def _may_replace_pool(volumes, **_):
    return 0 < volumes.simulation.cluster.layout.brokers.replicas <= 4


def _read_pool(claim):
    return claim["metadata"]["labels"]["sluice.dev/pool"]


def _read_bytes(storage, field):
    return int(parse_quantity(storage.get(field, 0)))


class Volumes(Subject):
    """``steps`` has the time, the node and the new bytes of each automatic expansion."""

    name = "volumes"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._server, self._kafka = simulation.cluster, simulation.kubernetes, simulation.kafka
        self._driver = simulation.cluster.nodes.driver
        self.steps = []
        self._written = 0
        self._claims, self._most_used = {}, {}
        self._specs, self._capacities = [], {}
        """The pools' storage in each spec since the latest reconciliation ended, and their largest volumes then."""
        self._last_storage = {}
        """By pool: its storage in the latest spec that Sluice has reconciled, also after the pool was removed."""
        self._since = {}
        self._levels = {}
        """By broker: its used bytes after their latest noticeable change, and the time of that change."""

    def prepare(self):
        self._server.watch(self._note_spec, {CLUSTER.kind})
        self._server.watch(self._note_claim, {CLAIM})
        self._cluster.nodes.on_change.append(lambda _: self._note_usage())
        self._cluster.after_reconciliation.append(self._check_reaction)

    # Git

    @action(1, headroom=(*_HEADROOMS, None))
    def set_limit(self, headroom):
        for group in self._cluster.layout.groups:
            group.headroom_gib = headroom
        self._apply()

    @action(0.4, labels=_MARKS, annotations=_MARKS)
    def mark_claims(self, labels, annotations):
        self._set_fields(labels=labels, annotations=annotations)

    @action(0.4, name=("fast", "faster", None), is_old=(False, False, True))
    def set_attributes(self, name, is_old):
        """An old Kubernetes is upgraded when the history ends."""
        self._server.claims.knows_attributes = not is_old
        self._set_fields(volumeAttributesClassName=name)

    # Producers and the cloud

    @action(1.5, gib_per_hour=(8, 20, 60), hours=(2, 4), headroom=_HEADROOMS, cloud=("quick", *_CLOUDS))
    def produce(self, gib_per_hour, hours, headroom, cloud):
        """A broker with all partitions of a topic gets so much. A broker whose disk is full stops."""
        self._driver.change_cloud(_CLOUDS[cloud])
        self.set_limit(headroom=headroom, then=0)
        for _ in range(hours * 3600 // _STEP_SECONDS):
            self._write(gib_per_hour * GIB * _STEP_SECONDS // 3600 // len(self._kafka.topics["orders"].partitions))
            for node in self._cluster.list_brokers():
                if self._kafka.is_serving(node) and self._measure_share(node) >= 1:
                    self.simulation.outages.fill_disk(node=node, time="2h", then=0)
            self._cluster.pass_time(_STEP_SECONDS, jumps=(200, _STEP_SECONDS))

    @action(0.3, percent=(85, 93))
    def fill_disks(self, percent):
        """A burst fills the fullest disk so far, in a cluster whose volumes may grow."""
        self.set_limit(headroom=_HEADROOMS[-1], then=0)
        self._cluster.pass_time(5)
        self._fill_to(percent)
        self._pass_slowly(1200)

    @action(0.6, is_stopped=(False, True), when=_may_replace_pool)
    def fill_disks_of_replaced_pool(self, is_stopped):
        """The replicas move so slowly that producers fill the old disks in the meantime."""
        changes, cluster = self.simulation.changes, self._cluster
        self.set_limit(headroom=_HEADROOMS[-1], then=0)
        changes.set_throttle(rate=5 * 2**20, then=0)
        cluster.pass_time(5)
        node = cluster.list_brokers()[-1]
        changes.replace_pool(then=0)
        cluster.pass_time(30)
        self._fill_to(88)
        if is_stopped:
            self.simulation.outages.fill_disk(node=node, time="2h", then=0)
        self._pass_slowly(600)
        changes.set_throttle(rate=500 * 2**20, then=0)

    @action(0.5, node=list_brokers, when=_may_add_broker)
    def drain_into_starting_broker(self, node):
        """The disks have long been 70 % full, so only the broker that is added has room for most of the replicas."""
        cluster = self._cluster
        self._fill_to(70)
        cluster.pass_time(_FORECAST_SECONDS + 60, jumps=(7200,))
        self.set_limit(headroom=_HEADROOMS[-1], then=0)
        self.simulation.changes.scale(by=1, then=0)
        self.simulation.drains.drain_broker(node=node, then=0)
        cluster.wait(time="30s", then=0)

    @action(0.4, cloud=tuple(_CLOUDS))
    def change_cloud(self, cloud):
        self._driver.change_cloud(_CLOUDS[cloud])

    @action(0.3)
    def forbid_expansion(self):
        self._server.merge("StorageClass", None, STORAGE_CLASS, {"allowVolumeExpansion": False})

    @action(0.3)
    def add_limit_range(self):
        """It allows half of a usual volume on top of the largest one, but not twice its size."""
        self._server.claims.largest = f"{max(map(measure_claim, self._list_claims())) // GIB + 70}Gi"

    def heal(self):
        """Retention deletes what the producers have added."""
        self._write(-self._written)
        self._driver.change_cloud(Cloud())
        self._server.claims.knows_attributes, self._server.claims.largest = True, None
        self._server.merge("StorageClass", None, STORAGE_CLASS, {"allowVolumeExpansion": True})

    def _fill_to(self, percent):
        kafka = self._kafka
        orders = kafka.topics["orders"].partitions
        rooms = [
            (broker.disk_bytes * percent // 100 - kafka.count_used_bytes(broker.id)) // count
            for broker in kafka.brokers.values()
            if (count := sum(broker.id in partition.replicas for partition in orders))
        ]
        self._write(max(0, min(rooms)))
        self._note_usage()

    def _pass_slowly(self, seconds):
        """Let time pass with enough reconciliations for the checks to hold Sluice responsible."""
        self._cluster.pass_time(seconds, jumps=(seconds / 8,))

    def _write(self, size):
        self._note_usage()
        self._written += size
        for partition in self._kafka.topics["orders"].partitions:
            partition.extra_bytes += size

    def _set_fields(self, **fields):
        for group in self._cluster.layout.groups:
            group.storage = {name: value for name, value in (group.storage | fields).items() if value}
        self._apply()

    def _apply(self):
        if not self._cluster.apply():
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)

    # Checks

    def _list_claims(self):
        """The claims of the nodes that have a pod, and whose pool is in the spec."""
        claims, running = self._server.peek_all(CLAIM, CLUSTER.namespace), self._cluster.nodes.processes
        return [one for one in claims if read_node_id(one) in running and _read_pool(one) in self._specs[-1]] or claims

    def _list_claims_of_removed_pools(self):
        """The claims of brokers that still have replicas."""
        removed = self._last_storage.keys() - self._specs[-1].keys()
        nodes = self._cluster.nodes.processes.keys() & self._kafka.brokers.keys()
        claims = self._server.peek_all(CLAIM, CLUSTER.namespace)
        claims = [one for one in claims if _read_pool(one) in removed and read_node_id(one) in nodes]
        return [one for one in claims if self._kafka.list_partitions(read_node_id(one))]

    def _measure_share(self, node):
        return self._kafka.count_used_bytes(node) / self._kafka.brokers[node].disk_bytes

    def _note_usage(self):
        has_limits = self._has_limits()
        for node in self._kafka.brokers:
            used = self._kafka.count_used_bytes(node)
            if has_limits:
                self._most_used[node] = max(self._most_used.get(node, 0), used)
            if node not in self._levels or abs(used - self._levels[node][0]) > GIB // 10:
                self._levels[node] = used, self.simulation.now

    def _has_limits(self):
        return any("growTo" in storage for spec in self._specs for storage in spec.values())

    def _note_spec(self, _, body):
        spec = {pool["name"]: pool["storage"] for pool in body["spec"]["nodePools"]}
        if spec not in self._specs[-1:]:
            self._specs.append(spec)

    def _note_claim(self, change, claim):
        before, self._claims[claim["metadata"]["uid"]] = self._claims.get(claim["metadata"]["uid"]), claim
        specs = [spec[_read_pool(claim)] for spec in self._specs if _read_pool(claim) in spec]
        if not specs and _read_pool(claim) in self._last_storage:
            specs = [self._last_storage[_read_pool(claim)]]
        if change == "DELETED" or processes.CURRENT.get() is None or not specs:
            return
        size, name = measure_claim(claim), claim["metadata"]["name"]
        if before is not None and size <= measure_claim(before):
            return
        if size > max(_read_bytes(one, field) for one in specs for field in ("size", "growTo")):
            self._cluster.report("no volume grows beyond its limit", f"{name} asks for {size // GIB}Gi")
        limit = min(_read_bytes(one, "growTo") for one in specs)
        if before is None and size < min(limit, self._capacities.get(_read_pool(claim), 0)):
            self._cluster.report("a new volume is as large as its pool's others", f"{name} has {size // GIB}Gi")
        if before is not None and all(size != _read_bytes(one, "size") for one in specs):
            self._check_step(before, size, limit)

    def _check_step(self, before, size, limit):
        report, node, present = self._cluster.report, read_node_id(before), measure_claim(before)
        details = f"{before['metadata']['name']} goes from {present // GIB}Gi to {size // GIB}Gi"
        self.steps.append((self.simulation.now, node, size))
        self._note_usage()
        # The manual allows a tool's small step to go unnoticed, but none of Sluice's.
        if measure_capacity(before) < present or self._driver.measure_file_system(before) < 0.7 * present:
            report("no volume grows again before its file system has grown", details)
        if size < min(1.5 * present, limit):
            report("a step adds at least half of a volume's size", details)
        nodes = self.simulation.get_status(CLUSTER)["nodes"]
        is_moving = any(one.get("transfer") or one.get("awaySince") for one in nodes)
        if self._most_used.get(node, 0) < 0.4 * present and not is_moving:
            report("a volume grows only if it needs room", details)
        if self._is_steady(node) and (awaited := self._list_awaited(nodes)):
            report("no volume grows for moves while a broker is starting", f"{details} without {awaited}")

    def _is_steady(self, node):
        """Whether nothing but replicas that wait to be moved can be a reason to expand a broker's volume."""
        is_level = self._kafka.is_serving(node) and self.simulation.now - self._levels[node][1] >= _FORECAST_SECONDS
        return is_level and self._measure_share(node) < 0.79

    def _list_awaited(self, nodes):
        """Brokers that may take replicas in a moment: new ones, and those that the status has reported away lately."""
        pools = {pool["name"]: pool for pool in self.simulation.get(CLUSTER)["spec"]["nodePools"]}
        away = {one["id"]: datetime.fromisoformat(one["awaySince"]).timestamp() for one in nodes if "awaySince" in one}
        awaited = []
        for body in self._server.peek_all("StatefulSet", CLUSTER.namespace):
            node, pool = read_node_id(body), pools.get(_read_pool(body))
            is_wanted = pool is not None and "broker" in pool["roles"] and node in list_wanted_ids(pool, [node])
            if is_wanted and node not in self.simulation.drains.listed and not self._kafka.is_serving(node):
                is_recent = node in away and self.simulation.now - away[node] < _AWAITED_SECONDS
                if is_recent or (node not in away and node not in self._kafka.brokers):
                    awaited.append(node)
        return awaited

    def _check_reaction(self):
        """What Sluice has yet to act on or to report must not last."""
        cluster, now = self._cluster, self.simulation.now
        del self._specs[:-1]
        self._note_usage()
        self._capacities, overdue = {}, {}
        for claim in self._list_claims():
            pool = _read_pool(claim)
            if pool in self._specs[-1] and read_node_id(claim) in cluster.nodes.processes:
                self._capacities[pool] = max(self._capacities.get(pool, 0), measure_capacity(claim))
                for check, seconds in self._list_debts(claim, self._specs[-1][pool]):
                    overdue[check, claim["metadata"]["name"]] = seconds
        self._last_storage |= self._specs[-1]
        for claim in self._list_claims_of_removed_pools():
            for check, seconds in self._list_debts_of_room(claim, self._last_storage[_read_pool(claim)]):
                overdue[check, f"{claim['metadata']['name']}, whose pool has left the spec"] = seconds
        self._since = {key: self._since.get(key, (now, cluster.finished)) for key in overdue}
        for key, (since, number) in self._since.items():
            if now - since <= overdue[key]:
                self._since[key] = since, cluster.finished
            elif cluster.finished > number + 2:
                cluster.report(key[0], f"{key[1]}: {self.simulation.get_status(CLUSTER)['conditions']}")

    def _list_debts(self, claim, storage):
        """Each promise about a claim that isn't kept now, and the seconds for which that is allowed."""
        wanted, present = (
            storage.get("volumeAttributesClassName"),
            claim["status"].get("currentVolumeAttributesClassName"),
        )
        if wanted not in (None, present) and self.simulation.is_ready(CLUSTER):
            yield "a cluster isn't ready while a volume lacks its attributes", _REPORT_SECONDS
        yield from self._list_debts_of_room(claim, storage)

    def _list_debts_of_room(self, claim, storage):
        node, size = read_node_id(claim), measure_claim(claim)
        if "growTo" not in storage or self.simulation.get_condition(CLUSTER, "VolumesCanGrow").get("status") == "False":
            return
        if size >= _read_bytes(storage, "growTo"):
            yield "a volume at its limit is reported", _REPORT_SECONDS
        if any(one["type"].endswith("Error") for one in claim["status"].get("conditions", ())):
            yield "a refusal of the cloud is reported", _REPORT_SECONDS
        is_growing = self._driver.measure_file_system(claim) < size
        if not is_growing and not self._server.peek("StorageClass", None, STORAGE_CLASS)["allowVolumeExpansion"]:
            yield "a class that can't grow is reported", _REPORT_SECONDS
        is_full = self._cluster.nodes.processes[node].state is State.DISK_FULL
        share = self._measure_share(node) if self._kafka.is_serving(node) else 0
        if is_full or share >= 0.8:
            yield (
                f"a volume of {size // GIB}Gi that needs room gets it, or that is reported",
                _REPORT_SECONDS + _SLOWEST_SECONDS * is_growing,
            )
        elif share >= 0.6 and not is_growing and 1.5 * size >= _read_bytes(storage, "growTo"):
            yield "the last step of a volume is announced", _REPORT_SECONDS

    def check_calm(self):
        violate = self.simulation.violate
        if bool(self.simulation.get_condition(CLUSTER, "VolumesCanGrow")) != self._has_limits():
            violate("only a cluster with growTo has a condition about it", self.simulation.get_status(CLUSTER))
        for claim in self._list_claims():
            meta, storage = claim["metadata"], self._specs[-1][_read_pool(claim)]
            for part in ("labels", "annotations"):
                if {key: meta[part][key] for key in _MARKS[0] if key in meta[part]} != storage.get(part, {}):
                    violate("claims have the labels and annotations of the spec", f"{meta['name']} has {meta[part]}")
            present = claim["status"].get("currentVolumeAttributesClassName")
            if storage.get("volumeAttributesClassName", present) != present:
                violate("volumes have the attributes of the spec", f"{meta['name']} has {present}")
