"""The result file, which is also the state from which an interrupted draw continues."""

import json
import tomllib
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from bench.common import keep
from bench.mutants.trials import Outcome

GOAL: Final = 0.9
MOST_DRAWS: Final = 3

type Draw = dict[str, Any]
"""A draw has its ``mutants``, each of which has an ``outcome`` once its tests have run."""
type Equivalents = Mapping[tuple[str, str], str]
"""The reason why a mutation changes no behaviour, by the function's qualified name and the mutation's id."""


def read_equivalents(file: Path) -> Equivalents:
    entries = tomllib.loads(file.read_text(encoding="utf-8")).get("mutation", [])
    return {(entry["function"], entry["id"]): entry["reason"] for entry in entries}


def read_draws(file: Path) -> list[Draw]:
    return list(json.loads(file.read_text(encoding="utf-8"))["draws"]) if file.exists() else []


def is_complete(draw: Draw) -> bool:
    return all("outcome" in mutant for mutant in draw["mutants"])


def summarize(draw: Draw, equivalents: Equivalents) -> dict[str, Any]:
    """The score of the mutations that have run, without those that change no behaviour."""
    counted, left_out = [], []
    for mutant in draw["mutants"]:
        if "outcome" not in mutant:
            continue
        reason = equivalents.get((mutant["function"].partition(":")[2], mutant["id"]))
        # A mutation that a test has caught does change behaviour, whatever the list claims.
        if reason and mutant["outcome"] != Outcome.CAUGHT:
            left_out.append({name: mutant[name] for name in ("id", "function", "change")} | {"reason": reason})
        else:
            counted.append(mutant)
    kinds = sorted({mutant["kind"] for mutant in counted})
    return {
        **_score(counted),
        "outcomes": dict(Counter(mutant["outcome"] for mutant in counted).most_common()),
        "by_kind": {kind: _score([mutant for mutant in counted if mutant["kind"] == kind]) for kind in kinds},
        "no_change_of_behaviour": left_out,
    }


def _score(mutants: Sequence[Mapping[str, Any]]) -> dict[str, int]:
    return {"caught": sum(mutant["outcome"] == Outcome.CAUGHT for mutant in mutants), "of": len(mutants)}


def list_figures(draws: Sequence[Draw], equivalents: Equivalents) -> dict[str, float]:
    """The share of each complete draw. The latest is the fresh one, unless it is the first."""
    figures = {}
    for number, draw in enumerate(filter(is_complete, draws), 1):
        summary = summarize(draw, equivalents)
        figures[f"caught_in_draw_{number}"] = round(summary["caught"] / summary["of"], 3)
    if len(figures) > 1:
        figures["caught_in_fresh_draw"] = figures[f"caught_in_draw_{len(figures)}"]
    return figures


def write_results(file: Path, draws: Sequence[Draw], equivalents: Equivalents) -> None:
    summaries = [{"draw": draw["draw"], **summarize(draw, equivalents)} for draw in draws]
    keep(file, {"figures": list_figures(draws, equivalents), "summaries": summaries, "draws": draws})
