"""Decides whether the tests catch a mutation."""

import gc
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from itertools import takewhile
from typing import Final

from bench.mutants.collection import Case
from bench.mutants.coverage_map import CoverageMap
from bench.mutants.forks import map_in_forks
from bench.mutants.functions import Function
from bench.mutants.mutations import Mutation
from bench.mutants.order import order_tests
from bench.mutants.runner import CaseRun, Ending, run_cases
from bench.mutants.swap import LiveFunctions

_MOST_REPEATS: Final = 4
_HARMLESS_WAIT_SECONDS: Final = 0.5


class Outcome(StrEnum):
    """The result for one mutation. Only the first is a catch."""

    CAUGHT = "caught"
    SURVIVED = "survived"
    """All tests that execute the line pass."""
    UNCOVERED = "uncovered"
    """No test executes the line."""
    OUT_OF_TIME = "out of time"
    """No test had failed when the time was over."""
    HUNG = "hung"
    """No test failed, and at least one had to be stopped."""


@dataclass(frozen=True)
class Verdict:
    """The outcome for a mutation, and how it was reached."""

    outcome: Outcome
    tests_covering: int
    tests_run: int
    cpu_seconds: float
    test: str = ""
    """The test that failed."""
    error: str = ""


class Trials:
    """Runs the tests of mutations, each for at most ``seconds`` of CPU time.

    A failure is a catch only if the same test passes without the mutation. With ``repeat``, the test also has to fail
    a second time. Both of these runs have a new process to themselves, and don't count towards the time. A test can
    also fail because the computer is busy, so both are repeated if the failing run has waited longer for a CPU.
    """

    def __init__(self, cases: Sequence[Case], coverage: CoverageMap, seconds: float, *, repeat: bool) -> None:
        self._cases = cases
        self._coverage = coverage
        self._seconds = seconds
        self._repeat = repeat
        self._catchers: dict[Function, set[str]] = defaultdict(set)

    def run(
        self, mutations: Sequence[Mutation], jobs: int, may_start: Callable[[], bool] = lambda: True
    ) -> Iterator[tuple[Mutation, Verdict]]:
        """Yield each verdict as soon as it is known."""
        live = LiveFunctions({mutation.function.module for mutation in mutations})
        gc.freeze()  # otherwise each fork would copy all memory in its first collection
        tasks = self._plan(takewhile(lambda _: may_start(), mutations))
        for (mutation, _), verdict in map_in_forks(lambda task: self._judge(live, *task), tasks, jobs):
            if verdict.test:
                self._catchers[mutation.function].add(verdict.test)
            yield mutation, verdict

    def _plan(self, mutations: Iterable[Mutation]) -> Iterator[tuple[Mutation, Sequence[Case]]]:
        for mutation in mutations:
            keys = self._coverage.find_keys(mutation.function, mutation.list_deciding_lines())
            covering = {case.name: case for case in self._cases if case.key in keys}
            costs = {name: self._coverage.cpu_seconds[case.key] for name, case in covering.items()}
            names = order_tests(str(mutation.function), costs, self._catchers[mutation.function])
            yield mutation, [covering[name] for name in names]

    def _judge(self, live: LiveFunctions, mutation: Mutation, cases: Sequence[Case]) -> Verdict:
        mutate = partial(live.swap, mutation.function, mutation.source)
        runs: list[CaseRun] = []

        def count_cpu_seconds() -> float:
            return sum(run.cpu_seconds for run in runs)

        def conclude(outcome: Outcome, test: str = "", error: str = "") -> Verdict:
            return Verdict(outcome, len(cases), len(runs), round(count_cpu_seconds(), 1), test, error)

        def limit(case: Case) -> tuple[float, float]:
            return self._seconds - count_cpu_seconds(), self._limit_own_seconds(case)

        while rest := cases[len(runs) :]:
            with closing(run_cases(rest, mutate, limit)) as running:
                for _, run in running:
                    runs.append(run)
            last = cases[len(runs) - 1]
            if runs[-1].ending is Ending.FAILED and self._confirm(live, mutation, last):
                return conclude(Outcome.CAUGHT, last.name, runs[-1].error)
            if count_cpu_seconds() >= self._seconds:
                return conclude(Outcome.OUT_OF_TIME)
            # A test that waits for ever uses no CPU time, so there has to be another limit.
            if sum(run.own_seconds for run in runs if run.ending is Ending.STOPPED) > 2 * self._seconds:
                break
        if any(run.ending is Ending.STOPPED for run in runs):
            return conclude(Outcome.HUNG)
        return conclude(Outcome.SURVIVED if cases else Outcome.UNCOVERED)

    def _limit_own_seconds(self, case: Case) -> float:
        """A test that hangs is stopped early, so that the following tests still have time to fail."""
        return max(5, self._seconds / 6) + 5 * self._coverage.cpu_seconds[case.key]

    def _confirm(self, live: LiveFunctions, mutation: Mutation, case: Case) -> bool:
        def run_alone(source: str) -> CaseRun:
            swap = partial(live.swap, mutation.function, source)
            [(_, run)] = run_cases([case], swap, lambda _: (self._seconds, 2 * self._limit_own_seconds(case)))
            return run

        if not self._repeat:
            has_passed = any(case.name in names for names in self._catchers.values())
            return has_passed or run_alone(mutation.function.source).ending is Ending.PASSED
        for _ in range(_MOST_REPEATS):
            unchanged = run_alone(mutation.function.source)
            if unchanged.ending is not Ending.PASSED:
                return False
            mutated = run_alone(mutation.source)
            if mutated.ending is not Ending.FAILED:
                return False
            if mutated.waited_seconds <= unchanged.waited_seconds + _HARMLESS_WAIT_SECONDS:
                break
        return True
