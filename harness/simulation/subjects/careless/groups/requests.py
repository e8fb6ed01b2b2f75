"""How the user makes a request, and makes it again with the exceptions that a refusal offers."""

import itertools
from typing import NamedTuple

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject
from harness.simulation.subjects.careless.groups.bookmarks import NO_REPEAT, NO_SKIP
from harness.simulation.subjects.careless.groups.letters import ACCOUNTED
from harness.simulation.subjects.careless.refusals import Outcome, count_outcome, read_causes, write_exceptions
from harness.simulation.subjects.replays.workers import ENDED

WAYS = ("manifest", "manifest", "command", 2, 4, 7, 11)
"""A number stands for a manifest, and kills the operator after so many writes."""
UNEVIDENT_REORDERING = "sent after later ones that are copies, or have no later timestamp"
_PROMISES = {
    "repeated": "no dead letter is delivered twice, or after its dismissal",
    "taken": "one group's request never takes another group's dead letters",
    "unrequested": "a Redrive sends only the dead letters that it selects",
    "misrouted": "a dead letter goes back to its origin",
    "reordered": "a dead letter follows a producer's newer record of its key only if that was accepted",
    "unsent": "a completed Redrive has sent each waiting dead letter that it selects and may send",
    "expired": ACCOUNTED,
    "skipped": NO_SKIP,
    "moved back": NO_REPEAT,
    "unmoved": "a completed Rewind has moved the group as its request said",
}
"""The promise that each harm breaks. The other effects are only counted."""
_HARMS_OF_CAUSE = {
    "CopiedBefore": {"repeated"},
    "SharedDeadLetters": {"taken"},
    "ShortRetention": {"expired"},
    "RecordsSkipped": {"skipped"},
    "onlyForward": {"skipped"},
    "ordering": {"reordered", UNEVIDENT_REORDERING},
}
"""What a user agrees to by overriding each cause of a refusal."""
_FLAGS = {"ordering": "--accept-reordering", "onlyForward": "--only-forward"}
_PAUSES = (*[0.5] * 8, *[2] * 8, *[10] * 10)
ENDS = "a request completes, or is refused with an exception that lets it run"


class Request(NamedTuple):
    """A ``spec``, and the ``command`` that means the same. ``way`` is one of `WAYS`, or of a Redrive's further ways."""

    spec: dict
    command: tuple
    way: object = "manifest"


class Ending(NamedTuple):
    """The end of one attempt. ``words`` has all that the user could read, and only a command has an ``exit_code``."""

    phase: str
    words: str
    exit_code: int | None = None


class CarelessRequests(Subject):
    """The other subjects draw the requests, and find their harms.

    Attributes:
        outcomes: the `Outcome` of each request so far.
        secretly: changes of each manifest that the checks don't know of, with which tests switch off a guard.
    """

    name = "requests"

    def prepare(self):
        self.outcomes, self.secretly = [], {}
        self._numbers = itertools.count(1)
        self._attempts = {}

    def wait_until(self, is_done):
        """Give the operator two minutes, which is also enough for it or a worker to start again."""
        for seconds in _PAUSES:
            if is_done():
                return True
            self.simulation.wait(seconds)
        return bool(is_done())

    def await_operator(self):
        """Spare the operator from now on. Nothing restarts it while a command runs."""
        self.simulation.operator.writes_left = None
        self.wait_until(lambda: self.simulation.operator.alive)

    def await_ends(self, *attempts):
        if not self.wait_until(lambda: all(attempt.phase in ENDED for attempt in attempts)):
            self.simulation.violate(ENDS, [(attempt.spec, attempt.phase, attempt.words) for attempt in attempts])
        self.await_operator()

    def choose_name(self):
        return f"request-{next(self._numbers)}"

    def insist(self, request, causes=frozenset(), meanwhile=None):
        """Make the request until a refusal offers nothing new; returns the last `Ending`, and the overridden causes."""
        name = self.choose_name()
        while True:
            ending = self.run(name, request, causes, meanwhile)
            offered = read_causes(ending.words)
            if ending.phase != "Refused" or offered <= causes:
                return ending, causes
            causes |= offered

    def run(self, name, request, causes=frozenset(), meanwhile=None):
        """Make one attempt, and call ``meanwhile`` with its Attempt if it creates one; returns its `Ending`."""
        result, attempt = self.create(name, request, causes)
        if attempt is None:
            return Ending("Refused" if result.exit_code == 1 else "Completed", result.output, result.exit_code)
        twins = [self.create(f"twin-of-{name}", request, causes)[1]] if request.way == "twice at once" else []
        if meanwhile:
            meanwhile(attempt)
        self.await_ends(attempt, *twins)
        return Ending(attempt.phase, attempt.words, result and result.exit_code)

    def create(self, name, request, causes=frozenset()):
        """Create the ReplayJob in place of an earlier one of its name; returns a command's result, and the Attempt."""
        simulation, result = self.simulation, None
        self.await_operator()
        if request.way == "command":
            name = self.choose_name()
            flags = [_FLAGS.get(cause, f"--accept={cause}") for cause in sorted(causes)]
            arguments = (*request.command, *flags, "--name", name, "--yes", "-n", "shop")
            return simulation.workers.create_by_command(name, request.spec, *arguments)
        if (previous := self._attempts.get(name)) and not simulation.workers.remove(previous):
            simulation.violate("a ReplayJob can be deleted", previous.words)
        spec = merge_patch(request.spec, write_exceptions(causes))
        attempt = self._attempts[name] = simulation.workers.create(name, merge_patch(spec, self.secretly))
        if attempt is None:
            simulation.violate("a valid replay is accepted", f"{spec}: {simulation.notices[-1].text}")
        if isinstance(request.way, int):
            simulation.operator.writes_left = request.way
        return result, attempt

    def judge(self, request, ending, causes, harms, *, is_counted=True):
        """Check that a request did only the harms that the user has agreed to. ``harms`` has the affected records."""
        simulation = self.simulation
        outcome = Outcome(causes, ending.phase, {harm: affected for harm, affected in harms.items() if affected})
        agreed = {harm for cause in causes for harm in _HARMS_OF_CAUSE.get(cause, ())}
        for harm in sorted((outcome.harms.keys() & _PROMISES.keys()) - agreed):
            simulation.violate(_PROMISES[harm], f"{harm}: {harms[harm][:10]}; {request}, {set(causes)}: {ending}")
        self.outcomes.append(outcome)
        if is_counted:
            count_outcome(simulation.tallies, outcome, _HARMS_OF_CAUSE)
