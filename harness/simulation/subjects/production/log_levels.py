"""Log levels in Git, the kubelets that deliver them, and the checks that nodes use them and the status says so."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.image import DELIVERY_SECONDS
from harness.simulation.subjects.production.pod_status import State

LEVELS = (
    {"root": "WARN"},
    {"kafka.authorizer.logger": "DEBUG"},
    {"root": "WARN", "kafka.authorizer.logger": "DEBUG", "org.apache.kafka.controller": "TRACE"},
    {},
    None,
)
"""None leaves ``spec.logging`` out."""


def list_deviating_nodes(cluster, levels):
    """The serving nodes whose levels, apart from the image's and from Sluice's markers, aren't these."""
    found = {
        process.name: {
            name: level for name, level in cluster.image.list_loggers(process).items() if "sluice" not in name
        }
        for process in cluster.nodes.processes.values()
        if process.state is State.SERVING
    }
    return {name: own for name, own in found.items() if own != (levels or {})}


class LogLevels(Subject):
    """That a change of levels restarts no node is among the checks of ``changes.py``."""

    name = "log_levels"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._has_changed = False

    def prepare(self):
        self._cluster.after_reconciliation.append(self._check_condition)

    @action(1, levels=LEVELS)
    def set_levels(self, levels):
        self._cluster.fields.pop("logging", None)
        if levels is not None:
            self._cluster.fields |= {"logging": {"levels": levels}}
        self._has_changed = True
        if not self._cluster.apply():
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)

    def heal(self):
        if self._has_changed:
            self._cluster.pass_time(2 * DELIVERY_SECONDS)

    def check_calm(self):
        logging = self._cluster.fields.get("logging")
        if deviating := list_deviating_nodes(self._cluster, logging and logging["levels"]):
            self.simulation.violate("nodes use the log levels of the spec, and no others", deviating)
        condition = self.simulation.get_condition(CLUSTER, "LogLevelsApplied")
        if condition.get("status") != (None if logging is None else "True"):
            self.simulation.violate("LogLevelsApplied becomes true, and exists only with spec.logging", condition)

    def _check_condition(self):
        body, condition = self.simulation.get(CLUSTER), self.simulation.get_condition(CLUSTER, "LogLevelsApplied")
        is_current = condition.get("observedGeneration") == body["metadata"]["generation"]
        if is_current and condition["status"] == "True" and self.simulation.is_ready(CLUSTER):
            levels = body["spec"]["logging"].get("levels")
            if deviating := list_deviating_nodes(self._cluster, levels):
                self._cluster.report("LogLevelsApplied is true only if all nodes use the levels", str(deviating))
