"""Log levels that are set, outlast a node's crash, and are removed."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS, PROMPTLY
from harness.simulation.subjects.production.image import DELIVERY_SECONDS
from harness.simulation.subjects.production.log_levels import LEVELS, list_deviating_nodes


class LogLevelEpisodes(Subject):
    name = "log_levels"

    @action(1, levels=LEVELS[:3], death=DEATHS)
    def debug_for_a_while(self, levels, death):
        cluster, seconds = self.simulation.cluster, DELIVERY_SECONDS + 2 * PROMPTLY
        cluster.begin_episode(death=death)
        promise = "nodes use the log levels of the spec without a restart, and LogLevelsApplied says when"
        cluster.apply(logging={"levels": levels})
        cluster.expect(promise, lambda: self._read_condition() == "True", seconds)
        cluster.require(promise, not list_deviating_nodes(cluster, levels) and not cluster.restarts)
        cluster.nodes.crash(cluster.list_nodes()[-1])
        cluster.require("log levels apply from a node's start", not list_deviating_nodes(cluster, levels))
        cluster.end_episode()
        del cluster.fields["logging"]
        cluster.apply()
        promise = "without spec.logging, nodes return to the image's levels without a restart"
        cluster.expect(promise, lambda: not list_deviating_nodes(cluster, None), seconds)
        cluster.require(promise, self._read_condition() is None and not cluster.restarts)
        cluster.end_episode()

    def _read_condition(self):
        return self.simulation.get_condition(CLUSTER, "LogLevelsApplied").get("status")
