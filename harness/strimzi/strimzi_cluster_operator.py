"""The stand-in for Strimzi's Cluster Operator, which reverts changes to the objects of a Kafka object."""

from collections.abc import Callable, Sequence

from harness.scenarios.kubectl import Body, Kubectl
from harness.strimzi.strimzi_objects import CLUSTER, GROUP, is_paused, report_condition


class ClusterOperatorStandIn:
    """Keeps ``objects`` as they are, which includes their owner references, selectors and replicas."""

    def __init__(self, space: Kubectl, objects: Sequence[Body]) -> None:
        self._space = space
        self._objects = objects

    def begin_reconciliation(self) -> Callable[[], None]:
        """Read the Kafka object, and return the rest of the reconciliation.

        Strimzi looks for a pause only at the start. A reconciliation that is under way therefore finishes after the
        annotation, and only the next one reports ``ReconciliationPaused``.
        """
        kafka = self._space.get(f"kafkas.{GROUP}", CLUSTER)
        if kafka is None:
            return lambda: None
        if is_paused(kafka):
            report_condition(self._space, kafka, "ReconciliationPaused")
            return lambda: None
        return lambda: self._finish(kafka)

    def _finish(self, kafka: Body) -> None:
        # Strimzi doesn't check whose Service it overwrites.
        self._space.apply(self._objects, "--server-side", "--force-conflicts", "--field-manager=strimzi-kafka-operator")
        report_condition(self._space, kafka, "Ready")
