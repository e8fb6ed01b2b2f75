"""Run drawn histories, and print the first that breaks each promise as a story. The exit code is 1 if any does."""

import argparse
import json
import sys
import time
from collections import Counter, defaultdict

from harness.simulation.clock import BEGINNING
from harness.simulation.coverage.blind_spots import BlindSpots
from harness.simulation.history import ACTS, draw, shrink
from harness.simulation.launch import prepare_process
from harness.simulation.themes import THEMES, TURNS


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m harness.simulation", description=__doc__)
    parser.add_argument(
        "--theme", choices=THEMES, nargs="+", help="several are taken in turn; default: all but production and small"
    )
    parser.add_argument("--seed", type=int, nargs="+", default=[1], help="of the first history; or several")
    parser.add_argument("--histories", type=int, default=1, help="how many to draw from each seed on")
    parser.add_argument("--seconds", type=float, default=float("inf"), help="begin no history after this time")
    parser.add_argument("--acts", type=int, help=f"in each history; default: {ACTS} in most themes")
    parser.add_argument("--check", default="", help="print only stories whose broken promise has this text")
    parser.add_argument("--stories", type=int, default=1, help="how many to print for each promise")
    parser.add_argument("--log", action="store_true", help="print what users could read, too")
    parser.add_argument("--json", action="store_true", help="print only the counts and seeds")
    parser.add_argument("--blind-spots", action="store_true", help="also print what none of the histories has drawn")
    return parser.parse_args()


def print_notices(history):
    for time_, source, key, type_, reason, text in history.notices:
        print(f"{time_ - BEGINNING:12.2f} {source} {key or ''} {type_} {reason}: {text}")


def main():
    options, begun = parse_arguments(), time.monotonic()
    themes = options.theme or TURNS
    failures, count, counts = defaultdict(list), 0, Counter()
    blind_spots, recorders = BlindSpots(), BlindSpots.RECORDERS if options.blind_spots else ()
    for seed in (first + step for first in options.seed for step in range(options.histories)):
        if time.monotonic() - begun >= options.seconds:
            break
        history = draw(themes[seed % len(themes)], seed, options.acts, recorders)
        blind_spots.remove_seen(history)
        count += 1
        counts.update(history.counts)
        if history.violation is None:
            if options.log and options.histories == 1:
                print(*history.write_story(), sep="\n")
                print_notices(history)
            continue
        check = history.violation.check
        failures[check].append(f"{history.theme}:{seed}")
        if not options.json and options.check in check and len(failures[check]) <= options.stories:
            history = shrink(history)
            print(*history.write_story(), f"# {history.violation}\n", sep="\n", flush=True)
            if options.log:
                print_notices(history)
    result = {"histories": count, "cpu_seconds": round(time.process_time(), 1), "violations": failures}
    if counts:
        result["counts"] = dict(sorted(counts.items()))
    print(json.dumps(result | blind_spots.report() if options.blind_spots else result))
    return 1 if failures else 0


if __name__ == "__main__":
    prepare_process()
    sys.exit(main())
