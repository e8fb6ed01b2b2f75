"""The cluster that the other subjects use: an external Kafka with an authorizer, in which Sluice is a super user."""

import base64

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from sluice.api.objects import Key

CLUSTER = Key("MessagingCluster", "kafka", "demo")
CLUSTER_REF = {"name": CLUSTER.name, "namespace": CLUSTER.namespace}
NAMESPACES = ("shop", "billing")
ALL_NAMES = {"namespace": "*", "allNames": True}
"""The entry of ``spec.tenants`` with which the teams share all names."""


def share_without_tenants(simulation):
    """Make the cluster one that an earlier release has admitted. Today's webhook would refuse the change."""
    webhooks, simulation.kubernetes.webhooks = simulation.kubernetes.webhooks, None
    simulation.edit(CLUSTER, {"tenants": None})
    simulation.kubernetes.webhooks = webhooks
    simulation.wait(2)


class ExternalCluster(Subject):
    """Other subjects add to ``spec`` in ``prepare``; later they use ``simulation.edit(CLUSTER, …)``."""

    name = "cluster"

    def __init__(self, simulation):
        super().__init__(simulation)
        authentication = {"type": "SCRAM-SHA-512", "secretName": "sluice-login"}
        external = {"bootstrapServers": ["kafka.example:9092"], "authentication": authentication}
        self.spec = {"external": external, "allowedNamespaces": list(NAMESPACES), "tenants": [ALL_NAMES]}

    def prepare(self):
        kafka, kubernetes = self.simulation.kafka, self.simulation.kubernetes
        kafka.authorizer = True
        kafka.super_users = {OPERATOR_PRINCIPAL}
        kafka.set_password("sluice", "secret")
        for namespace in NAMESPACES:
            kubernetes.put({"kind": "Namespace", "metadata": {"name": namespace}})
        login = {"username": b"sluice", "password": b"secret"}
        data = {key: base64.b64encode(value).decode() for key, value in login.items()}
        metadata = {"namespace": CLUSTER.namespace, "name": "sluice-login"}
        kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})

    def begin(self):
        simulation = self.simulation
        simulation.apply(*CLUSTER, self.spec)
        simulation.wait(2)
        simulation.expect_ready(CLUSTER)

    @action(0.5, when=lambda cluster: not cluster.simulation.kafka.hidden_topics)
    def restrict_as_a_service(self):
        """Take away what no promise depends on. It is no fault, and lasts. Only new connections hear of it."""
        kafka = self.simulation.kafka
        kafka.hidden_topics.add("__consumer_offsets")
        kafka.protected_settings.add("unclean.leader.election.enable")
        kafka.unsupported |= {"ListPartitionReassignments", "DescribeQuorum", "DescribeTopicPartitions"}
        self.simulation.operator.kill()
