"""Acts that prune, apply and pause objects of any kind, and that restore Kubernetes, but not Kafka, from a backup."""

from harness.simulation.kubernetes.values import omit
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, NAMESPACES
from sluice.api.objects import KINDS, Key

PAUSED = "sluice.dev/paused"
_DECLARED = ("Topic", "User", "ConsumerGroup")
_MEASURED = ("KeptUntilConsumed", "FloorKept", "ReplicationFits", "WritersFit", "KeysFit", "LagWithinObjective")
_SET_BY_SERVER = ("uid", "resourceVersion", "generation", "creationTimestamp", "ownerReferences")


def _to_key(text):
    return Key(*text.split("/"))


class GitOps(Subject):
    name = "gitops"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._empty = simulation.kubernetes.snapshot()
        self._backup = None

    def list_declared(self):
        return ["/".join(key) for key in self.simulation.manifests if key.kind in _DECLARED]

    def list_present(self):
        return [text for text in self.list_declared() if self.simulation.get(_to_key(text))]

    def list_pruned(self):
        return [text for text in self.list_declared() if not self.simulation.get(_to_key(text))]

    def list_paused(self):
        bodies = {text: self.simulation.get(_to_key(text)) for text in self.list_present()}
        return [text for text, body in bodies.items() if PAUSED in body["metadata"].get("annotations", {})]

    @action(1.5, target=list_present)
    def prune(self, target):
        self.simulation.delete(_to_key(target))

    @action(3, always=True, target=list_pruned, when=lambda gitops, target: target in gitops.list_pruned())
    def apply_again(self, target):
        self._create_namespace(_to_key(target).namespace)
        self.simulation.apply_manifest(self.simulation.manifests[_to_key(target)])

    @action(0.7, target=list_present)
    def pause(self, target):
        self.simulation.annotate(_to_key(target), {PAUSED: "true"})

    @action(2, always=True, target=list_paused)
    def resume(self, target):
        self.simulation.annotate(_to_key(target), {PAUSED: None})

    @action(0.5, namespace=NAMESPACES)
    def delete_namespace(self, namespace):
        """The namespace is created again, empty, as soon as it is gone."""
        self.simulation.delete(Key("Namespace", "", namespace))

    @action(1.5)
    def back_up(self):
        self._backup = self.simulation.now, self.simulation.kubernetes.snapshot()

    def forget_backup(self):
        self._backup = None

    @action(1.5, statuses=(True, True, False), when=lambda gitops, statuses: gitops._backup is not None)
    def restore(self, statuses):
        """With statuses, etcd is restored. Without, a tool creates the objects again in a new Kubernetes."""
        simulation, kubernetes = self.simulation, self.simulation.kubernetes
        time, snapshot = self._backup
        simulation.operator.kill()
        kubernetes.restore(snapshot if statuses else self._empty)
        if not statuses:
            for body in (one.body for one in snapshot.objects):
                if body["kind"] in (*KINDS, "Secret", "ConfigMap") and "deletionTimestamp" not in body["metadata"]:
                    kubernetes.put(omit(body, "status") | {"metadata": omit(body["metadata"], *_SET_BY_SERVER)})
        for subject in simulation.subjects:
            subject.notice_restore(time, statuses)

    def check(self):
        for namespace in (*NAMESPACES, CLUSTER.namespace):
            self._create_namespace(namespace)
        for text in self.list_paused():
            self._check_paused(_to_key(text))

    def _check_paused(self, key):
        if self.simulation.get_condition(key).get("reason") != "Paused":  # the operator hasn't seen the annotation yet
            return
        for type_ in _MEASURED:
            condition = self.simulation.get_condition(key, type_)
            if condition.get("status") == "True" and condition["reason"] != "UnconsumedAtRisk":
                self.simulation.violate("a paused object reports no good measurement", f"{key}: {condition}")

    def heal(self):
        if not self.simulation.operator.alive:
            self.simulation.start_operator()
        for text in self.list_paused():
            self.simulation.annotate(_to_key(text), {PAUSED: None})

    def _create_namespace(self, name):
        if self.simulation.get(Key("Namespace", "", name)) is None:
            self.simulation.kubernetes.put({"kind": "Namespace", "metadata": {"name": name}})
