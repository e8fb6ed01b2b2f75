"""Draws a history, which is a random sequence of acts, from a seed. Also repeats, shrinks and prints histories."""

import random
import traceback
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple

from harness.simulation.simulation import Simulation, ViolationError
from harness.simulation.subject import USUAL_PAUSE
from harness.simulation.themes import LENGTHS, THEMES

ACTS = 50
_PAUSES = (0, 0.01, 0.03, *[USUAL_PAUSE] * 12, 35)
_KEPT_KINDS = 0.7
"""Part of the kinds of acts that a history draws from."""
_EPILOGUE_CYCLE, _EPILOGUE_REMAINDERS = 13, (0, 8, 9, 10)
"""The seeds that get an epilogue. The cycle shares no factor with those by which subjects choose their variants."""


class Act(NamedTuple):
    subject: str
    name: str
    arguments: dict
    then: float = USUAL_PAUSE

    def perform(self, simulation):
        getattr(getattr(simulation, self.subject), self.name)(then=self.then, **self.arguments)

    def __str__(self):
        arguments = self.arguments | ({} if self.then == USUAL_PAUSE else {"then": self.then})
        return f"simulation.{self.subject}.{self.name}({', '.join(f'{k}={v!r}' for k, v in arguments.items())})"


@dataclass
class History:
    theme: str
    seed: int
    acts: list = field(default_factory=list)
    violation: ViolationError | None = None
    notices: list = field(default_factory=list)
    counts: Counter = field(default_factory=Counter)
    recorders: dict = field(default_factory=dict)
    """By name, the subjects that were added to the theme only to watch the history."""

    def write_story(self):
        """The lines of a test that does the same."""
        return [f"with story({self.theme!r}, {self.seed}) as simulation:", *(f"    {act}" for act in self.acts)]


@contextmanager
def story(theme, seed, recorders=()):
    """A simulation in which a test acts; at its end, the faults heal and the last checks run."""
    with Simulation((*recorders, *THEMES[theme]), seed) as simulation:
        yield simulation
        simulation.finish()


def draw(theme, seed, length=None, recorders=()):
    """Run the history of a seed, up to its first violation. ``recorders`` are further subjects, without acts."""
    return _run(theme, seed, lambda simulation: _draw_acts(simulation, length or LENGTHS.get(theme, ACTS)), recorders)


def repeat(theme, seed, acts):
    return _run(theme, seed, lambda _: acts)


def shrink(history):
    """A history with as few acts as can be found, which breaks the same promise."""

    def attempt(acts):
        nonlocal history
        other = repeat(history.theme, history.seed, acts)
        if fails := other.violation is not None and other.violation.check == history.violation.check:
            history = other
        return fails

    size = len(history.acts)
    while size > 1:
        size = (size + 1) // 2
        end = len(history.acts)
        while end > 0:
            start = max(0, end - size)
            attempt(history.acts[:start] + history.acts[end:])
            end = min(start, len(history.acts))
    attempt([act._replace(then=USUAL_PAUSE) for act in history.acts])
    return history


def _run(theme, seed, list_acts, recorders=()):
    history = History(theme, seed)
    try:
        with story(theme, seed, recorders) as simulation:
            history.notices, history.counts = simulation.notices, simulation.tallies
            history.recorders = {recorder.name: getattr(simulation, recorder.name) for recorder in recorders}
            for act in list_acts(simulation):
                history.acts.append(act)
                act.perform(simulation)
    except ViolationError as violation:
        history.violation = violation.with_traceback(None)
    except Exception:  # noqa: BLE001 - it counts as a violation, and the other histories go on
        history.violation = ViolationError("the history runs to its end", traceback.format_exc())
    return history


def draw_epilogue(simulation):
    """The act that ends this seed's history, or None. Each theme's epilogues include one that is always possible."""
    kinds = _list_kinds(simulation, is_epilogue=True)
    if not kinds or simulation.seed % _EPILOGUE_CYCLE not in _EPILOGUE_REMAINDERS:
        return None
    return _draw_act(random.Random(f"epilogue {simulation.seed}"), kinds)  # noqa: S311 - it has to be repeatable


def _draw_acts(simulation, length):
    chance = random.Random(f"acts {simulation.seed}")  # noqa: S311 - it has to be repeatable
    kinds = _list_kinds(simulation, is_epilogue=False)
    kinds = [kind for kind in kinds if kind[2].always or chance.random() < _KEPT_KINDS]
    for _ in range(length):
        yield _draw_act(chance, kinds)
    if epilogue := draw_epilogue(simulation):
        yield epilogue


def _list_kinds(simulation, *, is_epilogue):
    return [
        (subject, name, method.action)
        for subject in simulation.subjects
        for name in dir(type(subject))
        if hasattr(method := getattr(type(subject), name), "action") and method.action.is_epilogue == is_epilogue
    ]


def _draw_act(chance, kinds):
    weights = [action.weight for _, _, action in kinds]
    while True:
        [(subject, name, action)] = chance.choices(kinds, weights)
        values = {key: list(given(subject) if callable(given) else given) for key, given in action.choices.items()}
        if all(values.values()):
            arguments = {key: chance.choice(choices) for key, choices in values.items()}
            if action.when(subject, **arguments):
                return Act(subject.name, name, arguments, chance.choice(_PAUSES))
