"""The clusters of the theme, and the Topics that carry a policy."""

from itertools import count

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject
from harness.simulation.subjects.cluster import CLUSTER, NAMESPACES
from sluice.api.objects import Key

SIBLING = CLUSTER._replace(name="of-another-team")
"""A second MessagingCluster for the same Kafka."""
ABROAD = CLUSTER._replace(name="abroad")
DEATHS = (None, None, *range(1, 9))
"""After how many of its writes in each step the operator dies."""
FATES = ("stays", "stays", "is deleted", "is deleted", "is replaced", "loses its namespace")
"""What becomes of a Topic. None of it ends its policy."""
_ADDRESS = "abroad.example:9092"


def to_reference(cluster):
    return {"name": cluster.name, "namespace": cluster.namespace}


class PolicyClusters(Subject):
    """``death`` is that of the present act. The further clusters are created when an act first needs them."""

    name = "clusters"

    def prepare(self):
        simulation = self.simulation
        self.death, self._numbers = None, count(1)
        self.kafka_abroad = simulation.add_kafka(_ADDRESS)
        self.kafka_abroad.authorizer, self.kafka_abroad.super_users = True, simulation.kafka.super_users
        self.kafka_abroad.set_password("sluice", "secret")
        simulation.kafka.add_acl("monitor", "Describe", "Cluster")
        simulation.cluster.spec |= {"retention": {"classes": [{"name": "long", "keep": "1y"}]}}

    def settle(self, seconds=2):
        """Let the operator work, though it dies once."""
        simulation = self.simulation
        operator = simulation.operator
        operator.writes_left = self.death
        simulation.wait(seconds)
        operator.writes_left = None
        if not operator.alive:
            simulation.wait(7 + seconds)

    def configure(self, cluster, **changes):
        simulation = self.simulation
        if cluster not in simulation.manifests:
            place = {"external": {"bootstrapServers": [_ADDRESS]}} if cluster == ABROAD else {}
            simulation.apply(*cluster, merge_patch(simulation.cluster.spec, place))
        simulation.edit(cluster, changes)
        simulation.wait(1)
        simulation.expect_ready(cluster)

    def create_topic(self, stem, namespace, cluster=CLUSTER, **fields):
        """Returns the key of a new Topic with a deletion window. Its name is also that of its topic."""
        key = Key("Topic", namespace, f"{stem}-{next(self._numbers)}")
        spec = {"clusterRef": to_reference(cluster), "deletionPolicy": "Delete", "deletionWindow": "300d"}
        self.simulation.apply(*key, merge_patch(spec | {"partitions": 1, "retention": {"class": "long"}}, fields))
        self.settle(1)
        self.simulation.expect_ready(key)
        return key

    def befall(self, key, fate):
        """Let one of `FATES` happen to a Topic."""
        simulation = self.simulation
        reference = simulation.manifests[key]["spec"]["clusterRef"]
        if fate == "loses its namespace":
            others = [name for name in NAMESPACES if name != key.namespace]
            self.configure(CLUSTER._replace(name=reference["name"]), allowedNamespaces=others)
        elif fate != "stays":
            simulation.delete(key)
            self.settle()
        if fate == "is replaced":  # admission would refuse this Topic, so it comes while the webhook doesn't answer
            webhooks, simulation.kubernetes.webhooks = simulation.kubernetes.webhooks, None
            simulation.apply(*key, {"clusterRef": reference})
            simulation.kubernetes.webhooks = webhooks
            self.settle()

    def clean_up(self, *keys):
        """Undo the changes of clusters, and delete these objects, so that later acts don't pay for them."""
        simulation = self.simulation
        for cluster in filter(simulation.get, (CLUSTER, SIBLING)):
            simulation.edit(cluster, {"allowedNamespaces": list(NAMESPACES), "replayPolicy": None})
        for key in filter(simulation.get, keys):
            simulation.delete(key)
        simulation.wait(1)
