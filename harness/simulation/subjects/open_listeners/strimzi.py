"""The objects that Strimzi has left in the cluster's namespace. Sluice may read them, and nothing more."""

from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from harness.simulation.kubernetes import OPERATOR
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.endpoints.certificates import issue
from harness.simulation.subjects.users.credentials import encode_values
from sluice.api.objects import Key

OLD_CLUSTER = "my-cluster"
OLD_NAME = f"{OLD_CLUSTER}-kafka-bootstrap"
_LABELS = {
    "Strimzi": {"strimzi.io/cluster": OLD_CLUSTER, "app.kubernetes.io/managed-by": "strimzi-cluster-operator"},
    "Helm": {"app.kubernetes.io/managed-by": "Helm"},
}
OWNERS = tuple(_LABELS)
_AUTHORITIES = {"ca": f"{OLD_CLUSTER}-cluster-ca", "clientsCa": f"{OLD_CLUSTER}-clients-ca"}
_NAMESAKE = Key(CLUSTER.kind, CLUSTER.namespace, OLD_CLUSTER)
_LIFETIME_DAYS = 3650


def to_service_key(name):
    return Key("Service", CLUSTER.namespace, name)


def put_foreign_service(region, name, owner):
    metadata = {"namespace": CLUSTER.namespace, "name": name, "labels": _LABELS[owner]}
    ports = [{"name": "tcp-clients", "port": 9092, "targetPort": 9092}]
    spec = {"type": "ClusterIP", "selector": {"app": "old-kafka"}, "ports": ports}
    region.kubernetes.put({"kind": "Service", "metadata": metadata, "spec": spec})


def is_foreign(body):
    manager = body["metadata"].get("labels", {}).get("app.kubernetes.io/managed-by")
    return any(manager == labels["app.kubernetes.io/managed-by"] for labels in _LABELS.values())


class ForeignObjects:
    """Finds the changes of foreign Services and Secrets in a region's journal."""

    def __init__(self, region):
        self._server = region.kubernetes
        self._keys, self._changes = set(), []
        self._server.watch(self._note_write, {"Service", "Secret"})
        self.read_again()

    def read_again(self):
        """Call this after a restore, which watchers aren't told of."""
        bodies = [*self._server.peek_all("Service"), *self._server.peek_all("Secret")]
        self._keys = {_read_key(body) for body in bodies if is_foreign(body)}

    def _note_write(self, change, body):
        key = _read_key(body)
        if key in self._keys:
            self._changes.append((key, len(self._server.journal)))
        if change != "DELETED" and is_foreign(body):
            self._keys.add(key)
        else:
            self._keys.discard(key)

    def list_changed(self):
        """The objects that the operator has changed or deleted. A write enters the journal after its watchers ran."""
        following = [(key, self._server.journal[index : index + 1]) for key, index in self._changes]
        return [key for key, entries in following if any(_is_change_by_operator(one, key) for one in entries)]


def _is_change_by_operator(entry, key):
    return entry.user == OPERATOR and entry.key == key and entry.changed


def _read_key(body):
    return Key(body["kind"], body["metadata"]["namespace"], body["metadata"]["name"])


class StrimziObjects(Subject):
    """In every other history, the cluster uses Strimzi's CAs.

    Attributes:
        authorities: Strimzi's CAs, by the field of ``keys`` that can refer to them.
    """

    name = "strimzi"

    def prepare(self):
        simulation, cluster = self.simulation, self.simulation.cluster
        self.foreign, self.authorities = ForeignObjects(simulation), {}
        self.lends_authorities = cluster.chance.random() < 0.5
        for field, name in _AUTHORITIES.items():
            authority = self.authorities[field] = issue(name, simulation.now - 3600, _LIFETIME_DAYS)
            key = authority.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
            self._put_secret(name, {"ca.key": key})
            self._put_secret(f"{name}-cert", {"ca.crt": authority.pem})
            if self.lends_authorities:
                certificate = {"name": f"{name}-cert", "key": "ca.crt"}
                cluster.spec.setdefault("keys", {})[field] = {"secretName": name, "caSecretRef": certificate}

    def _put_secret(self, name, texts):
        metadata = {"namespace": CLUSTER.namespace, "name": name, "labels": _LABELS["Strimzi"]}
        self.simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": encode_values(texts)})

    def issue_certificate(self, user_name):
        """The certificate that a KafkaUser of this name has."""
        return issue(user_name, self.simulation.now - 3600, _LIFETIME_DAYS - 1, self.authorities["clientsCa"]).pem

    @action(0.7, has_keys=(False, True))
    def apply_namesake(self, has_keys):
        """A MessagingCluster with the name of Strimzi's cluster would have CA Secrets with the names of Strimzi's."""
        simulation = self.simulation
        spec = {field: simulation.cluster.spec[field] for field in ("version", "nodePools")}
        if not simulation.apply(*_NAMESAKE, spec | ({"keys": {}} if has_keys else {})):
            return
        del simulation.manifests[_NAMESAKE]
        simulation.wait(4)
        nodes = simulation.kubernetes.list("StatefulSet", CLUSTER.namespace, {"sluice.dev/cluster": OLD_CLUSTER})
        simulation.cluster.require("a cluster doesn't adopt Strimzi's CAs unasked", not nodes, "it has nodes")
        simulation.delete(_NAMESAKE)

    def notice_restore(self, backup_time, with_statuses):
        self.foreign.read_again()

    def check(self):
        changed = self.foreign.list_changed()
        self.simulation.cluster.require("Sluice never changes a foreign object", not changed, changed)
        for name in _AUTHORITIES.values():
            for key in (Key("Secret", CLUSTER.namespace, name), Key("Secret", CLUSTER.namespace, f"{name}-cert")):
                self.simulation.cluster.require("Sluice never changes a foreign object", self.simulation.get(key), key)
