"""The base class of subjects. A subject declares the acts that a history can draw, and the checks of their results."""

from collections.abc import Callable
from functools import wraps
from typing import NamedTuple

USUAL_PAUSE = 2
"""Seconds after an act, in which the operator does what it can do at once."""
_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86_400, "w": 7 * 86_400}


def to_seconds(text):
    """Seconds of a duration with one unit, such as ``3d``."""
    return float(text[:-1]) * _UNITS[text[-1]]


class Action(NamedTuple):
    weight: float
    when: Callable
    always: bool
    is_epilogue: bool
    choices: dict


def action(weight=1, *, when=lambda subject, **arguments: True, always=False, is_epilogue=False, **choices):
    """Declare a method of a subject as an act that histories draw.

    Each further keyword is a parameter of the method, with its values: literals, or a function of the subject that
    lists them. The act is left out unless ``when(subject, **arguments)``. Each history goes without some kinds of acts,
    so that the others meet more often; it never goes without one that has ``always``.

    An act that ``is_epilogue`` is drawn only after all others, so adding one changes no seed's other acts.

    A call also takes ``then``: the seconds that pass afterwards. Then the checks run.
    """

    def declare(method):
        @wraps(method)
        def perform(subject, *, then=USUAL_PAUSE, **arguments):
            if when(subject, **arguments):
                method(subject, **arguments)
                subject.simulation.wait(then)

        perform.action = Action(weight, when, always, is_epilogue, choices)
        return perform

    return declare


class Subject:
    """A subject is an attribute of the simulation, by its ``name``. Its hooks run in the order of the theme.

    Acts take all chance from their arguments, so that a shrunk history means the same.
    """

    name = ""
    tick_seconds = None
    """If set, `tick` is called about so often while time passes."""

    def __init__(self, simulation):
        self.simulation = simulation

    def prepare(self):
        """Set up Kafka, and add to ``simulation.cluster.spec``, before the operator starts."""

    def begin(self):
        """Create what every history begins with; the cluster is ready."""

    def tick(self, seconds):
        """Play clients or controllers for the seconds that have passed; after a jump, these are many."""

    def check(self):
        """Call ``simulation.violate`` if a promise is broken. It runs whenever time has passed."""

    def notice_restore(self, backup_time, with_statuses):
        """Kubernetes has gone back to an earlier day."""

    def heal(self):
        """End this subject's faults and its clients' work: the history is over."""

    def check_calm(self):
        """Check what has to hold in the end, when the operator has had its time."""

    def expects(self, write):
        """Whether the operator may still do this in the end: a `JournalEntry` of Kubernetes, or Kafka's `Change`."""
        return False
