"""A cluster of three or four brokers. Two of three seeds run the operator's probe."""

from unittest.mock import patch

from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.cluster import ProductionCluster
from harness.simulation.subjects.production.layout import Group
from sluice.engine.probe import prober

STEP_SECONDS = 5


class ProbedCluster(ProductionCluster):
    wait = kill_operator_after = None  # only episodes are drawn

    def __init__(self, simulation):
        super().__init__(simulation)
        self.has_probe = simulation.seed % 3 != 0
        if simulation.seed % 2:
            self.layout.groups = [Group("nodes", ("controller", "broker"), 3), Group("brokers", ("broker",), 0)]
        else:
            self.layout.groups = [Group("controllers", ("controller",), 3), Group("brokers", ("broker",), 4)]
        self.fields["probe"] = {"enabled": self.has_probe}
        self.fields["upgrade"] = {"canary": {"soakSeconds": 120}, "soakSeconds": 0}
        self._rounds = 0

    def prepare(self):
        super().prepare()
        run_round = prober.Prober._run_round

        async def count_round(*arguments):
            self._rounds += 1
            try:
                await run_round(*arguments)
            finally:
                self._rounds -= 1

        self.simulation.keep(patch.object(prober.Prober, "_run_round", count_round))
        self.simulation.keep(patch.object(prober, "monotonic", self.simulation.loop.time))

    def run_for(self, seconds, until=lambda: False):
        """Let time pass in steps that are short enough to measure an outage; returns whether ``until()`` ended it."""
        return self.pass_time(seconds, until=until, jumps=(STEP_SECONDS,))

    def expect(self, promise, condition, seconds):
        if not self.run_for(seconds, condition):
            self.simulation.violate(promise, f"not within {seconds} s: {self.simulation.get_condition(CLUSTER)}")

    def expects(self, write):
        """The probe never stops writing and committing."""
        return self.has_probe and getattr(write, "kind", None) in ("append", "offset") and "sluice-probe" in str(write)

    def is_operator_busy(self):
        return super().is_operator_busy() or self._rounds > 0

    def _build_reconciler(self, context, probing):
        operator = self.simulation.operator
        operator.start(operator.parts.prober.run())
        return super()._build_reconciler(context, probing)
