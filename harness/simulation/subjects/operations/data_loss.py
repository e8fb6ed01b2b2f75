"""Changes that can destroy data: a shorter default retention, and the deletion of the cluster."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS
from harness.simulation.subjects.operations.moves import TOPIC
from sluice.api.objects import Key

_DAY = 86_400


class DataLoss(Subject):
    name = "data_loss"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka

    @action(1.5, setting=({"log.retention.hours": "24"}, {"log.retention.ms": "3600000"}), death=DEATHS)
    def shorten_retention(self, setting, death):
        cluster, kafka = self._cluster, self._kafka
        cluster.begin_episode(death=death)
        cluster.apply()
        cluster.end_episode()
        [record] = kafka.produce(TOPIC, 0, "an order")
        partition = kafka.find_partition(TOPIC, 0)
        promise = "a shorter default retention deletes records once allowShorterRetention repeats it, and no sooner"
        cluster.apply(config=setting, allowShorterRetention=dict.fromkeys(setting, "48"))
        cluster.pass_time(2 * _DAY, jumps=(6, 2 * _DAY))
        is_refused = cluster.read_reason() == "ShorterRetentionRefused"
        cluster.require(promise, is_refused and partition.start <= record.offset, "it has no consent")
        cluster.apply(allowShorterRetention=setting)
        cluster.expect(promise, lambda: partition.start > record.offset)
        cluster.end_episode()

    @action(2, policy=("Retain", "Delete", "Delete"))
    def delete_cluster(self, policy):
        """The owner tries it while the cluster is protected, ends the protection, and later applies the spec again."""
        simulation, cluster, kafka = self.simulation, self._cluster, self._kafka
        cluster.begin_episode()
        cluster.apply(deletionProtection=True, deletionPolicy=policy)
        simulation.wait(5)
        promise = "a cluster can be deleted unless it has deletionProtection"
        cluster.require(promise, simulation.delete(CLUSTER) is None)
        cluster.apply(deletionProtection=False)
        simulation.wait(5)
        if policy == "Delete" and simulation.seed % 2:
            self._prune_without_operator()
        simulation.delete(CLUSTER)
        cluster.expect(promise, lambda: simulation.get(CLUSTER) is None and not cluster.nodes.processes)

        server, previous_id = simulation.kubernetes, kafka.cluster_id
        volumes = server.peek_all("PersistentVolumeClaim", CLUSTER.namespace)
        identity = server.peek("Secret", CLUSTER.namespace, f"{CLUSTER.name}-identity")
        promise = "volumes stay or go as deletionPolicy says"
        cluster.require(promise, bool(volumes) == bool(identity) == (policy == "Retain"), f"{len(volumes)} are left")
        if volumes:
            simulation.wait(5)
            is_refused = simulation.delete(Key("Namespace", "", CLUSTER.namespace)) is None
            cluster.require("a namespace with retained volumes can't be deleted", is_refused)
        if policy == "Delete":
            for part in (kafka.brokers, kafka.voters, kafka.topics, kafka.groups, kafka.default_config):
                part.clear()
        cluster.begin()
        is_same = simulation.get_status(CLUSTER)["clusterId"] == previous_id
        cluster.require("a cluster that is applied again adopts what was retained", is_same == (policy == "Retain"))
        if policy == "Delete":
            simulation.moves.begin()

    def _prune_without_operator(self):
        """The cluster is pruned while no operator runs, and the commit is reverted. Kafka runs on for days."""
        simulation, cluster = self.simulation, self._cluster
        claims = self._list_claims()
        simulation.operator_stays_away = True
        simulation.operator.kill()
        simulation.delete(CLUSTER)
        simulation.skip(2 * _DAY, looks=1)
        simulation.operator_stays_away = False
        cluster.expect(
            "a cluster can be deleted unless it has deletionProtection",
            lambda: simulation.get(CLUSTER) is None and not cluster.nodes.processes,
        )
        cluster.require("an old request destroys nothing when its obstacle goes", self._list_claims() == claims)
        is_reported = any(notice.reason == "VolumesKept" for notice in simulation.find_notices(CLUSTER))
        cluster.require("a request that Sluice gives up is reported", is_reported)
        cluster.begin()

    def _list_claims(self):
        claims = self.simulation.kubernetes.peek_all("PersistentVolumeClaim", CLUSTER.namespace)
        return {claim["metadata"]["uid"] for claim in claims}
