"""``python -m bench.moving DIRECTORY``: convert real Strimzi clusters, and run five of the results.

Each YAML file and each subdirectory of DIRECTORY is one input. The exit code is 1 if a figure misses its goal.
"""

import argparse
import json
from collections import Counter
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.common import keep_part, print_figures
from bench.moving.conversions import ConvertedInput, convert_input
from bench.moving.fields import FieldFate, find_fates
from bench.moving.serving import choose_different, serve
from harness.scenarios.environment import USUAL_IMAGES, prepare

RESULTS: Final = Path(__file__).parents[1] / "results" / "moving.json"
_SERVED: Final = 5
_CONVERTED_SHARE: Final = 14 / 15


def _measure_conversion(inputs: Sequence[ConvertedInput]) -> tuple[dict[str, float], object]:
    measured = {}
    fates = Counter[FieldFate]()
    for one in inputs:
        found = find_fates(one.documents)
        fates.update(found.values())
        measured[one.name] = {
            "check_errors": one.check_errors,
            "confirmations": one.confirmations,
            "listeners_lost": [old._asdict() for old in one.old_listeners if old not in one.kept_listeners],
            "fields": dict(Counter(found.values())),
            "fields_dropped_silently": [path for path, fate in found.items() if fate is FieldFate.DROPPED_SILENTLY],
        }
    old = Counter(listener.inside for one in inputs for listener in one.old_listeners)
    kept = Counter(listener.inside for one in inputs for listener in one.kept_listeners)
    figures = {
        "inputs": len(inputs),
        "converted": sum(not one.check_errors for one in inputs),
        "listeners": old[True],
        "listeners_kept": kept[True] / old[True] if old[True] else 0,
        "outside_listeners": old[False],
        "outside_listeners_written": kept[False],
        "fields": fates.total(),
        **{f"fields_{fate}": fates[fate] for fate in FieldFate},
    }
    return figures, measured


def _measure_serving(inputs: Sequence[ConvertedInput]) -> tuple[dict[str, float], object]:
    chosen = choose_different(inputs, _SERVED)
    environment = prepare(images=USUAL_IMAGES)
    with ThreadPoolExecutor(_SERVED) as pool:
        results = list(pool.map(partial(serve, environment), chosen))
    measured = {
        one.name: result | {"listeners": [old._asdict() for old in one.old_listeners if old.inside]}
        for one, result in zip(chosen, results, strict=True)
    }
    return {"served": sum(result["served"] for result in results)}, measured


PARTS: Final = {"conversion": _measure_conversion, "serving": _measure_serving}


def list_missed_goals(figures: Mapping[str, float]) -> list[str]:
    """The figures that have been measured, and that miss their goals."""
    minimums = {"converted": _CONVERTED_SHARE * figures.get("inputs", 0), "listeners_kept": 1, "served": _SERVED}
    missed = [name for name, minimum in minimums.items() if figures.get(name, minimum) < minimum]
    if figures.get("fields_dropped_silently"):
        missed.append("fields_dropped_silently")
    return missed


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the chosen parts. The result file keeps the figures of the other parts."""
    parser = argparse.ArgumentParser(prog="python -m bench.moving", description=__doc__)
    parser.add_argument("directory", type=Path, help="the inputs, each with the manifests of one Strimzi cluster")
    parser.add_argument("--only", action="append", choices=PARTS, help="measure only this part (can be repeated)")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    entries = sorted(options.directory.glob("[!.]*"))
    sources = [entry for entry in entries if entry.is_dir() or entry.suffix in (".yaml", ".yml")]
    if not sources:
        parser.error(f"{options.directory} has no YAML files or subdirectories")
    inputs = [convert_input(source) for source in sources]
    for part in options.only or PARTS:
        keep_part(options.output, part, *PARTS[part](inputs))
    figures = json.loads(options.output.read_text())["figures"]
    missed = list_missed_goals(figures)
    print_figures(Console(), figures, missed, options.output)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
