"""``python -m bench.mutants``: the share of mistakes in the code that guards data that the unit tests catch.

Without options, the benchmark continues an incomplete draw, or otherwise prints the recorded draws and applies
``equivalent.toml`` to them. It starts the first draw if there is none. The exit code is 1 if the goal is missed.

A draw consists of 100 mutations of the functions in ``guards.toml`` that no earlier draw contains. For each mutation,
the unit tests that execute its line run for at most two minutes of CPU time, until one fails. The failure is a catch
if the test fails again on its own, and passes without the mutation. A timeout is never a catch.

The first run measures which lines each test executes, which takes about 40 minutes of CPU time. Later runs measure
only new and changed test functions. If you change a helper or a fixture, add --measure-again.

To write tests, use these modes, which record no results:

  --only sluice.plan.topic.deletion --tests tests/unit/plan/topic   try all mutations, and print those not caught
  --only sluice.plan.topic.deletion --list                          print the mutations without trying them
  --only sluice.plan.topic --uncovered                              print the lines that no unit test executes
"""

import argparse
import os
import signal
import sys
import time
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from bench.mutants import draws, results
from bench.mutants.collection import Case, run_with_cases
from bench.mutants.coverage_map import CoverageMap
from bench.mutants.functions import select_functions
from bench.mutants.measuring import update_map
from bench.mutants.mutations import Mutation, list_mutations
from bench.mutants.project import SLUICE, Project
from bench.mutants.trials import Outcome, Trials
from bench.mutants.type_check import find_rejected


def _parse(project: Project, arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench.mutants", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--jobs", type=int, default=1, help="number of processes that run tests")
    add("--cache", type=Path, default=project.root / "build/mutants/coverage", help="checkouts can share this folder")
    add("--measure-again", action="store_true", help="ignore the cached coverage of the collected tests")
    add = parser.add_argument_group("draws").add_argument
    add("--draw", type=int, choices=range(1, results.MOST_DRAWS + 1), help="start or continue this draw")
    add("--minutes", type=float, default=50, help="start no further mutation after this time (default: 50)")
    add("--output", type=Path, default=project.root / "bench/results/mutants.json", help="path of the result file")
    add = parser.add_argument_group("writing tests").add_argument
    add("--only", nargs="+", default=[], help="subjects, packages or modules of guards.toml, or any MODULE:FUNCTION")
    add("--tests", nargs="+", default=[], help="collect only these files or directories")
    add("--kind", nargs="+", default=[], help="try only these kinds of mutations, which --list shows")
    add("--id", nargs="+", default=[], help="try only the mutations with these ids")
    add("--seconds", type=float, default=10, help="CPU time for each mutation (default: 10)")
    add("--list", action="store_true", help="print the mutations")
    add("--uncovered", action="store_true", help="print the lines that neither --tests nor the cached tests execute")
    options = parser.parse_args(arguments)
    if options.draw and (
        options.only or options.tests or options.kind or options.id or options.list or options.uncovered
    ):
        parser.error("a draw always uses all guards and all unit tests")
    if (options.tests or options.kind or options.id or options.list) and not (options.only or options.uncovered):
        parser.error("choose the functions with --only")
    return options


def _update_map(project: Project, options: argparse.Namespace, cases: Sequence[Case]) -> CoverageMap:
    return update_map(project, options.cache, cases, options.jobs, again=options.measure_again)


def _print_uncovered(project: Project, options: argparse.Namespace, cases: Sequence[Case]) -> None:
    coverage = _update_map(project, options, cases)
    if options.tests:
        coverage = CoverageMap(options.cache)
    for function in select_functions(project, options.only):
        file = project.find_file(function.module).relative_to(project.root)
        source = function.module_source.split("\n")
        for line in coverage.list_uncovered_lines(function):
            print(f"{file}:{line} {function.name}: {source[line - 1].strip()}")


def _select_mutations(project: Project, options: argparse.Namespace) -> list[Mutation]:
    mutations = list_mutations(project, select_functions(project, options.only))
    if options.id:
        if unknown := set(options.id) - {mutation.id for mutation in mutations}:
            raise LookupError(f"these functions have no mutation {', '.join(sorted(unknown))}")
        return [mutation for mutation in mutations if mutation.id in options.id]
    mutations = [mutation for mutation in mutations if not options.kind or mutation.kind in options.kind]
    equivalents = results.read_equivalents(project.equivalents)
    rejected = find_rejected(project, mutations)
    return [one for one in mutations if one not in rejected and (one.function.name, one.id) not in equivalents]


def _describe(mutation: Mutation) -> str:
    return f"{mutation.id} {mutation.function}:{mutation.lines.start}  {mutation.describe()}"


def _try_all(project: Project, options: argparse.Namespace, cases: Sequence[Case]) -> None:
    mutations = _select_mutations(project, options)
    trials = Trials(cases, _update_map(project, options, cases), options.seconds, repeat=False)
    print(f"Trying {len(mutations)} mutations", flush=True)
    caught = 0
    for mutation, verdict in trials.run(mutations, options.jobs):
        if verdict.outcome is Outcome.CAUGHT:
            caught += 1
        else:
            print(f"{verdict.outcome:11} {_describe(mutation)}", flush=True)
    print(f"{caught} of {len(mutations)} mutations were caught")


def _run_draw(
    project: Project,
    options: argparse.Namespace,
    recorded: Sequence[results.Draw],
    deadline: float,
    cases: Sequence[Case],
) -> None:
    trials = Trials(cases, _update_map(project, options, cases), draws.SECONDS, repeat=True)
    equivalents = results.read_equivalents(project.equivalents)
    for mutant in draws.continue_draw(project, recorded[-1], trials, options.jobs, deadline):
        results.write_results(options.output, recorded, equivalents)
        print("{outcome:11} {id} {function}:{line}  {change}".format_map(mutant), flush=True)


def _run_benchmark(project: Project, options: argparse.Namespace) -> int:
    deadline = time.monotonic() + 60 * options.minutes
    recorded = results.read_draws(options.output)
    equivalents = results.read_equivalents(project.equivalents)
    if (options.draw or 1) > len(recorded):
        if (options.draw or 1) > len(recorded) + 1 or not all(map(results.is_complete, recorded)):
            raise SystemExit("Complete the earlier draws first.")
        recorded.append(draws.start_draw(project, recorded))
    results.write_results(options.output, recorded, equivalents)
    if not results.is_complete(recorded[-1]):
        run_with_cases(project, [str(project.tests)], partial(_run_draw, project, options, recorded, deadline))
    for draw in recorded:
        summary = results.summarize(draw, equivalents)
        print(f"Draw {draw['draw']}: {summary['caught']} of {summary['of']} mutations were caught")
        for kind, score in summary["by_kind"].items():
            print(f"  {kind}: {score['caught']} of {score['of']}")
        print(f"  left out because they change no behaviour: {len(summary['no_change_of_behaviour'])}")
    figures = results.list_figures(recorded, equivalents)
    for name, value in figures.items():
        print(f"{name} = {value}")
    if not results.is_complete(recorded[-1]):
        print("The last draw is incomplete. Run the same command again to continue it.")
    return int(figures.get("caught_in_fresh_draw", results.GOAL) < results.GOAL)


def main(arguments: Sequence[str] | None = None, project: Project = SLUICE) -> int:
    """Run a draw, or one of the modes for writing tests."""
    options = _parse(project, arguments)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the processes of the tests are stopped too
    try:
        select_functions(project, options.only)  # reports a wrong name before the slow collection
        if options.list:
            for mutation in _select_mutations(project, options):
                print(f"{mutation.kind:18} {_describe(mutation)}")
        elif options.uncovered or options.only:
            work = _print_uncovered if options.uncovered else _try_all
            run_with_cases(project, options.tests or [str(project.tests)], partial(work, project, options))
        else:
            return _run_benchmark(project, options)
    except LookupError as error:
        raise SystemExit(f"error: {error}") from error
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    if os.environ.get("PYTHONHASHSEED") != "0":  # the order of sets decides which lines some tests execute
        os.execve(sys.executable, sys.orig_argv, {**os.environ, "PYTHONHASHSEED": "0"})  # noqa: S606
    raise SystemExit(main())
