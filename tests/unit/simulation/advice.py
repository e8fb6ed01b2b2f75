"""A user who does what a message says: the command or the flag is taken out of the message itself."""

import re
import shlex
from collections import Counter

from harness.simulation.subjects.contracts.model import list_records
from sluice.api.objects import Key

NAMESPACE = "shop"
_COMMAND = re.compile(
    r"kubectl (?:sluice|delete) .*?(?=\.(?:\s|$)|[,;](?:\s|$)|\)(?:[\s,.]|$)| \(| and | or |$)", re.MULTILINE
)
"""A command ends with its line, its clause or its sentence."""
_FLAG = re.compile(r"(?<![\w-])--[a-z][a-z-]*")


class Reader:
    """Somebody at a terminal in a simulation. ``last`` is the result of their latest command."""

    def __init__(self, simulation):
        self._simulation = simulation
        self._words = []
        self.last = None

    def run(self, line, *, exit_code=0, **options):
        """Run ``kubectl sluice`` with these arguments, which has to end with this code; returns all its output."""
        words = shlex.split(line)
        if "-n" not in words:
            words += ["-n", NAMESPACE]
        self._words = words
        self.last = self._simulation.command(*words, **{"ctrl_c": 120} | options)
        assert self.last.exit_code == exit_code, self.last.output
        return self.last.output

    def repeat_with(self, flags, *, without=None, **options):
        """Run the latest command again with more flags. Its output has to have advised each of them."""
        advised = _FLAG.findall(self.last.output)
        for flag in _FLAG.findall(flags):
            assert flag in advised, f"{flag} isn't advised by: {self.last.output}"
        words = [word for word in self._words if word != without]
        return self.run(f"{shlex.join(words)} {flags}", **options)

    def follow(self, message, about, *, fill=None, add="", **options):
        """Run the command in ``message`` that contains ``about``. ``fill`` has the values of its placeholders."""
        commands = [command for command in _COMMAND.findall(message) if about in command]
        assert commands, f"no command with {about!r} is advised by: {message}"
        command = commands[0]
        for placeholder, value in (fill or {}).items():
            command = command.replace(placeholder, value)
        if command.startswith("kubectl delete "):
            return self._delete(command)
        return self.run(f"{command.removeprefix('kubectl sluice ')} {add}", **options)

    def _delete(self, command):
        name, namespace = re.fullmatch(r"kubectl delete replayjob\.sluice\.dev (\S+) -n (\S+)", command).groups()
        key = Key("ReplayJob", namespace, name)
        assert self._simulation.delete(key), command
        wait_until(self._simulation, lambda: self._simulation.get(key) is None)
        return ""


def wait_until(simulation, condition, seconds=120):
    """Let simulated time pass until the condition is true."""
    end = simulation.now + seconds
    while not condition():
        assert simulation.now < end, [notice.text for notice in simulation.notices[-3:]]
        simulation.wait(1)


def count_values(simulation, topic):
    """For each value, the number of committed records of a topic that have it."""
    return Counter(record.value for _, record in list_records(simulation.kafka, topic))
