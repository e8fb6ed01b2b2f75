"""Further bootstrap Services, whose names may still belong to another Kafka cluster."""

import math

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.endpoints.certificates import find_fault
from harness.simulation.subjects.endpoints.routing import ConnectionFailedError
from harness.simulation.subjects.open_listeners.cluster import uses_tls
from harness.simulation.subjects.open_listeners.strimzi import (
    OLD_NAME,
    OWNERS,
    is_foreign,
    put_foreign_service,
    to_service_key,
)
from harness.simulation.subjects.users.credentials import read_secret
from sluice.api.objects import Key

_NAMES = (OLD_NAME, "kafka")
_CONFIRMATIONS = ("none", "of another cluster", "of this cluster", "of this cluster", "of this cluster")
_PUBLISHED_CA = Key("Secret", CLUSTER.namespace, f"{CLUSTER.name}-ca-cert")
_RACE_SECONDS = 1
_LEADS = "a bootstrap Service leads to every listener inside Kubernetes, whose certificate has its name"


def _list_forms(name):
    return [name, f"{name}.{CLUSTER.namespace}.svc", f"{name}.{CLUSTER.namespace}.svc.cluster.local"]


def _list_foreign(addresses):
    return [name for name in _NAMES if addresses.is_taken(name)]


class BootstrapAddresses(Subject):
    name = "addresses"

    def prepare(self):
        simulation = self.simulation
        self._confirmed_until = {}
        if simulation.cluster.chance.random() < 0.5:
            put_foreign_service(simulation, OLD_NAME, "Strimzi")
        simulation.kubernetes.watch(self._note_service, {"Service"})
        simulation.kubernetes.watch(self._note_cluster, {CLUSTER.kind})

    def begin(self):
        if self.simulation.cluster.chance.random() < 0.6:
            self.list_name(name=OLD_NAME, confirmation="of this cluster", then=0)

    @action(2.5, always=True, name=_NAMES, confirmation=_CONFIRMATIONS)
    def list_name(self, name, confirmation):
        ids = {"of this cluster": self.simulation.kafka.cluster_id, "of another cluster": "MkU3OEVBNTcwNTJENDM2Qk"}
        entry = {"name": name} | ({"clientsStoppedFor": ids[confirmation]} if confirmation in ids else {})
        self._replace_entry(name, entry)

    @action(0.7, name=_NAMES)
    def remove_name(self, name):
        self._replace_entry(name, None)

    @action(2, always=True, name=_list_foreign, when=lambda addresses, name: addresses.is_taken(name))
    def delete_foreign_service(self, name):
        self.simulation.delete(to_service_key(name))

    @action(1, name=_NAMES, owner=OWNERS)
    def take_name(self, name, owner):
        """Somebody deletes the present Service, if there is one, and creates another."""
        self.simulation.kubernetes.delete(*to_service_key(name))
        put_foreign_service(self.simulation, name, owner)

    def _replace_entry(self, name, entry):
        declared = self.simulation.manifests[CLUSTER]["spec"].get("bootstrapServices", ())
        entries = {one["name"]: one for one in declared} | {name: entry}
        self.simulation.edit(CLUSTER, {"bootstrapServices": [one for one in entries.values() if one] or None})

    def notice_restore(self, backup_time, with_statuses):
        self._note_confirmations()

    # Checks

    def is_taken(self, name):
        service = self.simulation.get(to_service_key(name))
        return service is not None and is_foreign(service)

    def _has_name(self, name):
        return self.simulation.get(to_service_key(name)) is not None and not self.is_taken(name)

    def _list_entries(self):
        """For each listed name, whether it is confirmed for this Kafka cluster."""
        simulation = self.simulation
        entries = simulation.cluster.stored.get("bootstrapServices", ())
        return {one["name"]: one.get("clientsStoppedFor") == simulation.kafka.cluster_id for one in entries}

    def _note_cluster(self, _, body):
        if body["metadata"]["name"] == CLUSTER.name:
            self._note_confirmations()

    def _note_confirmations(self):
        now = self.simulation.now
        self._confirmed_until = {name: min(until, now) for name, until in self._confirmed_until.items()}
        self._confirmed_until |= {name: math.inf for name, is_confirmed in self._list_entries().items() if is_confirmed}

    def _note_service(self, change, body):
        cluster, name = self.simulation.cluster, body["metadata"]["name"]
        if change != "ADDED" or name not in _NAMES or is_foreign(body):
            return
        if self._confirmed_until.get(name, 0) < self.simulation.now - _RACE_SECONDS:
            cluster.note_breach("a cluster takes a name only after its clients were stopped", name)

    def check_settled(self):
        cluster, entries = self.simulation.cluster, self._list_entries()
        for name in _NAMES:
            if name not in entries:
                cluster.require("a name that isn't listed has no Service", not self._has_name(name), name)
        if not cluster.can_run_spec:
            return
        condition = self.simulation.get_condition(CLUSTER, "BootstrapServicesReady")
        for name, is_confirmed in entries.items():
            if is_confirmed and not self.is_taken(name):
                cluster.require(_LEADS, self._has_name(name), f"{name} is missing: {condition}")
            if self._has_name(name):
                self._check_ports(name)
        wanted = str(all(map(self._has_name, entries))) if entries else None
        promise = "BootstrapServicesReady reports whether the cluster has all its names"
        cluster.require(promise, condition.get("status") == wanted, condition)

    def _check_ports(self, name):
        simulation, cluster = self.simulation, self.simulation.cluster
        inside = [one for one in cluster.stored["listeners"] if one["type"] == "ClusterIP"]
        ports = {one["port"] for one in simulation.get(to_service_key(name))["spec"]["ports"]}
        cluster.require(_LEADS, ports == {one["port"] for one in inside}, f"{name} has the ports {ports}")
        trusted = read_secret(simulation.get(_PUBLISHED_CA))["ca.crt"]
        if simulation.strimzi.lends_authorities:
            trusted = simulation.strimzi.authorities["ca"].pem
        for listener in inside:
            try:
                reached = cluster.reach(f"{name}.{CLUSTER.namespace}.svc", listener["port"])
            except ConnectionFailedError as error:
                cluster.require(_LEADS, False, f"{name}: {error}")
            cluster.require(_LEADS, reached.name.lower() == listener["name"], f"{listener['name']} is {reached.name}")
            if not uses_tls(listener):
                continue
            for form in _list_forms(name):
                fault = find_fault(reached.keystore, trusted, simulation.now, form)
                cluster.require(_LEADS, not fault, f"{listener['name']}: {fault}")
