"""For each field, a history in which a check depends on it: the search for one, and the file that lists them."""

from collections import defaultdict
from functools import cache
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from harness.simulation.coverage.fields import FieldRecorder, list_fields
from harness.simulation.coverage.misreading import find_dependent_check
from harness.simulation.history import draw

_FILE = Path(__file__).with_name("drawn.tsv")
_MOST_SEEDS, _MOST_TRIES = 60, 12
"""To replace a witness, so many histories of its theme are drawn, and so many that set the field are repeated."""


class Witness(NamedTuple):
    """A history, and the promise that it breaks if the field is misread. A new act gives its seed another history."""

    theme: str
    seed: int
    check: str


def read_witnesses():
    rows = (line.split("\t") for line in _FILE.read_text().splitlines())
    return {field: Witness(theme, int(seed), check) for field, theme, seed, check in rows}


def write_witnesses(witnesses):
    rows = ((field, *witnesses[field]) for field in list_fields() if field in witnesses)
    _FILE.write_text("".join("\t".join(map(str, row)) + "\n" for row in rows))


def find_witness(field, histories):
    """The first of these histories, each a theme and a seed, that notices if the field is misread; or None."""
    for theme, seed in histories:
        if check := find_dependent_check(field, theme, seed):
            return Witness(theme, seed, check)
    return None


def renew_witness(field, witness):
    """This witness if its history still notices, or else another of its theme; None if there is none."""
    seeds = dict.fromkeys([witness.seed, *range(1, _MOST_SEEDS + 1)])
    setting = ((witness.theme, seed) for seed in seeds if field in _list_set_fields(witness.theme, seed))
    return find_witness(field, islice(setting, _MOST_TRIES))


@cache
def _list_set_fields(theme, seed):
    return group_by_field([draw(theme, seed, recorders=[FieldRecorder])]).keys()


def group_by_field(histories):
    """For each field, the theme and seed of the recorded histories that set it and break no promise."""
    found = defaultdict(list)
    for history in histories:
        if history.violation is None:
            for field in history.recorders["field_recorder"].fields:
                found[field].append((history.theme, history.seed))
    return found
