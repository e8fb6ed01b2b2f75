"""The tool that renames an object, and the small steps that the other subjects share."""

from itertools import count

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject
from harness.simulation.subjects.cluster import CLUSTER_REF

PACES = ("one sync", "two commits", "operator away")
DEATHS = (None, None, *range(1, 9))
"""The number of writes after which the operator dies."""
NAME_FIELDS = {"User": "userName", "ConsumerGroup": "groupId", "Topic": "topicName"}
_SETTLE_SECONDS = 20


class RenamingTool(Subject):
    name = "tool"

    def prepare(self):
        self._numbers = count(1)

    def choose_name(self):
        return f"orders-{next(self._numbers)}"

    def create(self, key, **spec):
        simulation = self.simulation
        if simulation.apply(*key, merge_patch({"clusterRef": CLUSTER_REF}, spec)) is None:
            simulation.violate("a valid change is accepted", simulation.notices[-1].text)
        simulation.wait(3)
        simulation.expect_ready(key)

    def rename(self, old, pace, death, *, changes=None, namespace=None, between=lambda new: None):
        """Returns the new key. ``between`` is called with it after the new object is applied."""
        simulation = self.simulation
        new = old._replace(name=f"renamed-{old.name}", namespace=namespace or old.namespace)
        spec = {NAME_FIELDS[old.kind]: old.name, **simulation.manifests[old]["spec"]}
        if pace == "operator away" and "passwordSecretRef" not in spec:  # that field needs the webhook
            self.stop_operator()
        if simulation.apply(*new, merge_patch(spec, changes or {})) is None:
            simulation.violate("a valid change is accepted", simulation.notices[-1].text)
        between(new)
        if pace == "operator away":
            self.stop_operator()
        elif pace == "two commits":
            simulation.wait(_SETTLE_SECONDS)
        simulation.delete(old)
        del simulation.manifests[old]
        self.settle(death)
        return new

    def stop_operator(self):
        self.simulation.operator_stays_away = True
        self.simulation.operator.kill()

    def settle(self, death=None):
        """Let an operator do all that it can do now, though it dies once."""
        simulation = self.simulation
        simulation.operator_stays_away = False
        if not simulation.operator.alive:
            simulation.operator = simulation.create_operator()
        operator = simulation.operator
        operator.writes_left = death
        simulation.wait(3)
        operator.writes_left = None
        simulation.wait(_SETTLE_SECONDS)

    def remove(self, *keys):
        for key in keys:
            self.simulation.delete(key)
            del self.simulation.manifests[key]
        self.simulation.wait(3)

    def require(self, is_kept, promise, key, details=""):
        if not is_kept:
            words = [notice.text for notice in self.simulation.find_notices(key)[-2:]]
            self.simulation.violate(promise, f"{key}: {details} {words}")
