"""Draws mutations at random, and records what the tests make of them."""

import dataclasses
import platform
import random
import subprocess
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from datetime import UTC, datetime
from functools import partial
from importlib.metadata import version
from itertools import batched
from typing import Any, Final

from bench.mutants.functions import select_functions
from bench.mutants.mutations import Mutation, list_mutations
from bench.mutants.project import Project
from bench.mutants.results import Draw
from bench.mutants.trials import Trials
from bench.mutants.type_check import find_rejected

SIZE: Final = 100
SECONDS: Final = 120


def choose(
    mutations: Sequence[Mutation],
    seed: int,
    earlier_ids: Collection[str],
    reject: Callable[[Sequence[Mutation]], Collection[Mutation]],
    size: int = SIZE,
) -> tuple[list[Mutation], int]:
    """A uniform sample of the mutations that are neither rejected nor drawn earlier, and how many were rejected.

    Checking all mutations would take long, so they are shuffled first, and checked only until there are enough.
    """
    fresh = [mutation for mutation in mutations if mutation.id not in earlier_ids]
    random.Random(seed).shuffle(fresh)  # noqa: S311 - a draw has to be repeatable
    chosen: list[Mutation] = []
    skipped = 0
    for batch in batched(fresh, 3 * size, strict=False):
        rejected = reject(batch)
        for mutation in batch:
            if mutation in rejected:
                skipped += 1
                continue
            chosen.append(mutation)
            if len(chosen) == size:
                return chosen, skipped
    return chosen, skipped


def start_draw(project: Project, earlier: Sequence[Draw]) -> Draw:
    """The next draw, whose seed is its number."""
    number = len(earlier) + 1
    functions = select_functions(project)
    mutations = list_mutations(project, functions)
    earlier_ids = {mutant["id"] for draw in earlier for mutant in draw["mutants"]}
    chosen, skipped = choose(mutations, number, earlier_ids, partial(find_rejected, project))
    return {
        "draw": number,
        "date": datetime.now(UTC).date().isoformat(),
        "commits": [],
        "versions": {"python": platform.python_version(), "mutmut": version("mutmut"), "mypy": version("mypy")},
        "functions": len(functions),
        "mutations": len(mutations),
        "skipped_as_type_errors": skipped,
        "mutants": [
            {
                "id": mutation.id,
                "function": str(mutation.function),
                "line": mutation.lines.start,
                "kind": mutation.kind,
                "change": mutation.describe(),
            }
            for mutation in chosen
        ],
    }


def continue_draw(project: Project, draw: Draw, trials: Trials, jobs: int, deadline: float) -> Iterator[dict[str, Any]]:
    """Run the mutants that have no outcome, and yield each with its verdict. None starts after the deadline."""
    described = subprocess.run(
        ["git", "describe", "--always", "--dirty", "--exclude=*"], cwd=project.root, capture_output=True, check=False
    )
    draw["commits"] = list(dict.fromkeys([*draw["commits"], described.stdout.decode().strip()]))
    waiting = [mutant for mutant in draw["mutants"] if "outcome" not in mutant]
    functions = select_functions(project, [mutant["function"] for mutant in waiting])
    known = {(str(mutation.function), mutation.id): mutation for mutation in list_mutations(project, functions)}
    if changed := [mutant["function"] for mutant in waiting if (mutant["function"], mutant["id"]) not in known]:
        raise LookupError(f"these functions have changed since the draw began: {', '.join(changed)}")
    mutants = {known[mutant["function"], mutant["id"]]: mutant for mutant in waiting}
    for mutation, verdict in trials.run(list(mutants), jobs, lambda: time.monotonic() < deadline):
        mutants[mutation].update({name: value for name, value in dataclasses.asdict(verdict).items() if value != ""})
        yield mutants[mutation]
