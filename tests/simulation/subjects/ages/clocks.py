"""The clock of one process is wrong for a while. Kafka, Kubernetes and the bucket keep the true time."""

import contextvars
import time
from unittest.mock import patch

from tests.simulation import processes
from tests.simulation.subject import Subject
from tests.simulation.subjects.replays.workers import ReplayWorkers

POD_COMMAND = contextvars.ContextVar("pod_command", default=())
"""The command of the pod whose task runs."""


class KnownPods(ReplayWorkers):
    """Sets `POD_COMMAND`. It has no act, so that each act of a history is a day."""

    end_pod = None

    def prepare(self):
        super().prepare()
        run_command = self.controller._run_command

        async def run_known_command(container, command, volumes):
            POD_COMMAND.set(command)
            return await run_command(container, command, volumes)

        self.controller._run_command = run_known_command


class WrongClocks(Subject):
    name = "clocks"

    def run_wrong(self, whose, error):
        """For 15 seconds the clock of the "writer" or the "operator" is ahead by ``error`` seconds."""
        simulation = self.simulation

        def read_time():
            if whose == "writer":
                is_wrong = "archive-worker" in POD_COMMAND.get()
            else:
                is_wrong = processes.CURRENT.get() is simulation.operator
            return simulation.now + is_wrong * error

        with patch.object(time, "time", read_time):
            simulation.wait(15)
