"""The clock of one process is wrong for a while. Kafka, Kubernetes and the bucket keep the true time."""

import contextvars
import time
from unittest.mock import patch

from harness.simulation import processes
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.replays.workers import ReplayWorkers

_RETURN_SECONDS = 400
POD_COMMAND = contextvars.ContextVar("pod_command", default=())
"""The command of the pod whose task runs."""


class KnownPods(ReplayWorkers):
    """Sets `POD_COMMAND`. It has no act, so that each act of a history is a day.

    Attributes:
        after_exit: functions that get each container whose command has ended, and its termination message.
    """

    end_pod = None

    def prepare(self):
        super().prepare()
        self.after_exit = []
        run_command = self.controller._run_command

        async def run_known_command(container, command, volumes):
            POD_COMMAND.set(command)
            code, message = await run_command(container, command, volumes)
            for hook in self.after_exit:
                hook(container, message)
            return code, message

        self.controller._run_command = run_known_command


class WrongClocks(Subject):
    """``ahead_since`` has the times at which the writer's clock went ahead."""

    name = "clocks"

    def prepare(self):
        self.ahead_since = []

    def may_be_misdated(self, created):
        """The manual: the writer dates points in the future until a few minutes after its clock was ahead."""
        return any(0 <= created - since < _RETURN_SECONDS for since in self.ahead_since)

    def run_wrong(self, whose, error, seconds):
        """For so many seconds the clock of the "writer" or the "operator" is ahead by ``error`` seconds."""
        simulation = self.simulation

        def read_time():
            if whose == "writer":
                is_wrong = "archive-worker" in POD_COMMAND.get()
            else:
                is_wrong = processes.CURRENT.get() is simulation.operator
            return simulation.now + is_wrong * error

        if whose == "writer" and error > 0:
            self.ahead_since.append(simulation.now)
        with patch.object(time, "time", read_time):
            simulation.wait(3)
            simulation.loop.jump(seconds - 15)
            simulation.wait(12)
        is_in_future = simulation.get_status(ARCHIVE)["restorePoint"] > simulation.write_date(simulation.now + 120)
        if is_in_future and simulation.is_ready(ARCHIVE):
            simulation.violate("an Archive isn't ready with a point in the future", simulation.get_status(ARCHIVE))
