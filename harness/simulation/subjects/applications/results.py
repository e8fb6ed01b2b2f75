"""The applications' results, compared with their input. Each function yields broken promises and their details."""

from collections import Counter

from harness.simulation.subjects.applications.clients import name_row, read_number, read_stored_row
from harness.simulation.subjects.applications.sites import CLICKS, RESULTS, ROWS
from harness.simulation.subjects.applications.streams import name_click, name_window, read_windows

_LOST = "each surviving input has its result"
_TWICE = "an input counts twice only if it was processed at the moment of the restore point"


def find_wrong_counts(kafka, history, repeats, recounts):
    """The output may repeat a click or window as often as ``repeats`` says, and the state as ``recounts`` says."""
    clicks = [name_click(read_number(one.record)) for one in history.find(kafka, CLICKS).list_all()]
    results = Counter(one.record.key.decode() for one in history.find(kafka, RESULTS).list_all())
    counted = Counter()
    closed = []
    for partition in range(2):
        windows = read_windows(kafka, partition)
        counted.update(click for window in windows.values() for click in window)
        closed += [name_window(partition, window) for window in sorted(windows)[:-1]]
    for where, counts, allowed in (("state", counted, recounts), ("output", results, repeats)):
        if missing := [click for click in clicks if not counts[click]]:
            yield _LOST, f"the {where} is missing {missing}"
        if twice := {click: counts[click] for click in clicks if counts[click] > 1 + allowed[click]}:
            yield _TWICE, f"the {where} has {twice}"
    if missing := [window for window in closed if not results[window]]:
        yield "each closed window has its final result", missing
    if twice := [window for window in closed if results[window] > 1 + repeats[window]]:
        yield "a final result isn't written again", twice


def find_skipped_rows(kafka, history):
    sent = {one.record.key.decode() for one in history.find(kafka, ROWS).list_all()}
    if missing := [row for row in range(1, read_stored_row(kafka) + 1) if name_row(row) not in sent]:
        yield "a source connector skips no row", missing
