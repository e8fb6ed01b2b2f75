"""The usual faults, with more kills of the operator, because this theme has many other kinds of acts."""

from harness.simulation.subject import action
from harness.simulation.subjects.faults import Faults


class FrequentKills(Faults):
    @action(9, always=True, writes=range(1, 12))
    def kill_operator_after(self, writes):
        self.simulation.operator.writes_left = writes
