"""Records in stray folders and on the volumes of removed brokers: Erasures list them, and a user deletes folders."""

import base64
import re

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.requests import read_audit, run_node_command
from sluice.api.objects import Key

_TOPIC = "orders"
_LISTED = "an Erasure lists every disk that keeps records of its topic"


def _may_shrink(leftovers):
    layout = leftovers.simulation.cluster.layout
    return layout.count_brokers() > 3 and layout.brokers.replicas > 0


def _may_delete(leftovers, **_):
    return bool(leftovers.list_strays())


class Leftovers(Subject):
    name = "leftovers"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._kafka = simulation.kafka
        self._disks = {}
        """By the UID of a claim: the broker whose folders are on it, also after Kafka has forgotten the broker."""
        self._erasures = 0

    def prepare(self):
        self._cluster.after_reconciliation.append(self._note_disks)

    def list_strays(self):
        return [(broker.id, stray) for broker in self._kafka.brokers.values() for stray in broker.strays]

    # Acts

    @action(0.8, when=_may_shrink)
    def remove_lost_broker(self):
        """The last broker loses its machine, and the user gives it up."""
        node = self._cluster.list_brokers()[-1]
        self.simulation.outages.lose_machine(node=node, time="3h", then=0)
        self._cluster.wait(time="3m", then=0)
        self.simulation.changes.scale(by=-1, then=0)
        self._cluster.pass_time(2 * 3600, until=lambda: node not in self._kafka.brokers)
        self._cluster.wait(time="3m", then=0)
        self.erase(then=0)

    @action(0.6, when=lambda leftovers: leftovers._kafka.has_quorum())
    def erase(self):
        self.find_copies()

    def find_copies(self):
        """The topic doesn't have the key, so the Erasure ends after one search, with its list of copies."""
        simulation = self.simulation
        self._erasures += 1
        erasure = Key("Erasure", CLUSTER.namespace, f"request-{self._erasures}")
        secret = {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"namespace": erasure.namespace, "name": erasure.name},
            "type": "sluice.dev/erasure-key",
            "data": {"key": base64.b64encode(b"customer-7").decode()},
        }
        before = self._list_disks_with_records()
        simulation.kubectl("create", secret)
        simulation.apply(*erasure, {"clusterRef": {"name": CLUSTER.name}, "topic": _TOPIC, "secretName": erasure.name})
        simulation.wait(5)
        status = simulation.get_status(erasure)
        simulation.delete(erasure)
        if "result" not in status or "plan" not in status:
            return None
        places = [copy["where"] for copy in status.get("copies", ())]
        for node, claim in sorted(before & self._list_disks_with_records()):
            if not any(claim in place or re.search(rf"brokers? .*(\b{node}\b|more)", place) for place in places):
                state = "of broker" if node in self._kafka.brokers else "of the removed broker"
                simulation.violate(_LISTED, f"the volume {claim} {state} {node} isn't among {places}")
        return places

    @action(2, death=(None, *range(1, 6)), when=_may_delete)
    def delete_stray(self, death):
        self.run_deletion(death)

    def run_deletion(self, death):
        node, stray = self.list_strays()[0]
        if death is not None:
            self.simulation.operator.writes_left = death
        result = run_node_command(self.simulation, "delete-stray", node, stray.name, "--timeout=45s", user="omar")
        if result.exit_code == 0 and (node, stray) in self.list_strays():
            self.simulation.violate("the command succeeds only if the folder is deleted", result.output)
        if result.exit_code == 0 and len(self._list_entries(stray.name)) != 1:
            self.simulation.violate("a requested deletion has one audit entry, with its user", stray.name)
        return result

    @action(0.5, node=lambda leftovers: leftovers._cluster.list_brokers())
    def outlive_records(self, node):
        """A broker returns after its replicas were moved, and after retention has removed the records that it has."""
        kafka = self._kafka
        partitions = [one for one in kafka.topics[_TOPIC].partitions if node in one.replicas]
        self.simulation.outages.lose_machine(node=node, time="3h", then=0)
        if not self._cluster.pass_time(9000, until=lambda: not kafka.list_partitions(node), jumps=(70, 1800)):
            return
        for partition in partitions:
            if partition.leader is not None and len(partition.isr) == len(partition.replicas):
                partition.roll()
                partition.move_start(partition.end, "retention")
                partition.drop_segments()
                kafka.produce(*partition.place, "a later record")
        self._cluster.pass_time(7200, until=lambda: self._cluster.is_serving(node))
        self._cluster.wait(time="30s", then=0)
        self.delete_stray(death=None, then=0)

    # Checks

    def _list_entries(self, folder):
        return [entry for entry in read_audit(self._kafka) if folder in entry.get("folders", ()) and entry.get("by")]

    def _list_claims(self):
        claims = self.simulation.kubernetes.peek_all("PersistentVolumeClaim", CLUSTER.namespace)
        return [claim["metadata"] for claim in claims]

    def _note_disks(self):
        for claim in self._list_claims():
            if broker := self._kafka.brokers.get(int(claim["labels"]["sluice.dev/node-id"])):
                self._disks[claim["uid"]] = broker

    def _list_disks_with_records(self):
        """Brokers and claims with folders of the topic that Kafka no longer uses."""
        return {
            (broker.id, claim["name"])
            for claim in self._list_claims()
            if (broker := self._disks.get(claim["uid"]))
            if any(folder.topic == _TOPIC for folder in (*broker.strays, *broker.unassigned))
        }
