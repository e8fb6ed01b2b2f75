"""Find a history for each of these fields in which a check depends on it, and add it to ``drawn.tsv``.

Without ``--theme``, only print the fields that have neither such a history nor a reason. The exit code is 1 if any of
the chosen fields is still without both.
"""

import argparse
import json
import sys

from harness.simulation.coverage.fields import FieldRecorder, list_enum_values, list_fields, matches
from harness.simulation.coverage.undrawn import UNDRAWN
from harness.simulation.coverage.witnesses import (
    find_witness,
    group_by_field,
    read_witnesses,
    renew_witness,
    write_witnesses,
)
from harness.simulation.history import draw
from harness.simulation.launch import prepare_process
from harness.simulation.themes import THEMES


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m harness.simulation.coverage", description=__doc__)
    parser.add_argument("--field", nargs="+", default=["*"], help="paths, with * for any text: 'Topic.schema.*'")
    parser.add_argument("--theme", choices=THEMES, help="the theme whose histories are drawn")
    parser.add_argument("--seed", type=int, default=1, help="of the first history")
    parser.add_argument("--histories", type=int, default=10, help="how many to draw, to see which fields each sets")
    parser.add_argument("--tries", type=int, default=3, help="how many of them to repeat with each field misread")
    parser.add_argument("--again", action="store_true", help="also search for fields that have a history already")
    parser.add_argument("--verify", action="store_true", help="try the listed histories again, and replace stale ones")
    return parser.parse_args()


def search(fields, options):
    seeds = range(options.seed, options.seed + options.histories)
    histories = [draw(options.theme, seed, recorders=[FieldRecorder]) for seed in seeds]
    for history in histories:
        if history.violation:
            print(f"{history.theme}:{history.seed} fails by itself: {history.violation}")
    setting = group_by_field(histories)
    for field in filter(setting.get, fields):
        if witness := find_witness(field, setting[field][: options.tries]):
            write_witnesses(read_witnesses() | {field: witness})
            print(f"{field}: {witness.check} (seed {witness.seed})", flush=True)
        else:
            print(f"{field}: NO CHECK NOTICES, though {len(setting[field])} histories set it", flush=True)
    values = {value for history in histories for value in history.recorders["field_recorder"].enum_values}
    unset = [one for one in list_enum_values() if one not in values and matches(one.split("=")[0], options.field)]
    print("Enum values that none of these histories has set:", *unset)


def verify(fields):
    """Prints, as JSON, the fields that have no history afterwards."""
    witnesses = read_witnesses()
    for field in filter(witnesses.get, fields):
        if renewed := renew_witness(field, previous := witnesses.pop(field)):
            witnesses[field] = renewed
        else:
            print(f"{field}: no check of the theme {previous.theme} notices any more", file=sys.stderr, flush=True)
        write_witnesses(witnesses)
    print(json.dumps([field for field in fields if field not in witnesses]))


def list_open_fields(fields):
    settled = read_witnesses().keys() | UNDRAWN.keys()
    return [field for field in fields if field not in settled]


def main():
    options = parse_arguments()
    fields = [field for field in list_fields() if matches(field, options.field)]
    if options.verify:
        verify(fields)
        return 1 if list_open_fields(fields) else 0
    if options.theme:
        search(fields if options.again else list_open_fields(fields), options)
    left = list_open_fields(fields)
    print(f"{len(left)} of {len(fields)} fields have neither a history nor a reason:", *left)
    return 1 if left else 0


if __name__ == "__main__":
    prepare_process()
    sys.exit(main())
