"""Runs histories of a release's own simulation, and collects all that its operator and its workers store.

This file runs inside a release, so it may import only what each recorded release has.
"""

import json
from contextlib import ExitStack, contextmanager
from importlib import import_module
from pathlib import Path
from unittest.mock import patch

import pytest

from sluice.api.objects import KINDS
from sluice.journal.ledger import LedgerEntry
from sluice.journal.rewind_ledger import RewindEntry

IS_FIFTH = not Path("harness").is_dir()
"""Release 0.5.0 has its simulation among the tests, and no packages inside ``sluice.archive``."""
SIMULATION = "tests.simulation" if IS_FIFTH else "harness.simulation"


def collect_history(theme, seed):
    """The writes of a seed's history, as `collect_writes` has them."""
    with collect_writes() as writes:
        history = import_module(f"{SIMULATION}.history").draw(theme, seed)
    if history.violation:
        raise history.violation
    return list(writes)


def collect_from_tests(path, place):
    """The writes to one place during the tests in a file; none if the release doesn't have that file."""
    if not Path(path).exists():
        return []
    with collect_writes() as writes:
        assert pytest.main(["-q", "-p", "no:cacheprovider", path]) == pytest.ExitCode.OK
    return [write for write in writes if write[0] == place]


def derive_values(format_, stored):
    """The values that the release itself derives from a sample, such as a plan from its pieces. Most have none."""
    if format_ == "Rewind's entry":
        return {"mark": RewindEntry.from_json("key", json.dumps(stored)).mark}
    if format_ == "replay's entry":
        return {"plan": LedgerEntry.from_json("key", json.dumps(stored)).plan.manifest()}
    if format_.endswith("'s spec"):  # times and durations have several notations
        spec = KINDS[format_.removesuffix("'s spec")].spec.model_validate(stored)
        read = spec.model_dump(mode="json", by_alias=True, exclude_unset=True)
        return {name: value for name, value in read.items() if value != stored.get(name)}
    return {}


@contextmanager
def collect_writes():
    """Collect each different write of the block's simulations as its place, its key and its bytes."""
    writes = {}

    def note(place, key, data):
        if data:
            writes[place, key, bytes(data)] = None

    def note_batch(partition, batch):
        if partition.topic.name.startswith("sluice-") and not batch.control:
            for record in batch.records:
                note(partition.topic.name, (record.key or b"").decode(), record.value)

    def note_offsets(_, group, commits):
        for (topic, number), commit in commits.items():
            note("offsets", f"{group.id}/{topic}/{number}", json.dumps([commit.offset, commit.metadata]).encode())

    def note_document(_, name, document):
        note("sealed", name, json.dumps(document).encode())

    def note_object(_, body):
        note("kubernetes", body["kind"], json.dumps(body).encode())

    def watch_region(region):
        region.kubernetes.watch(note_object, set(region.kubernetes.kinds) - {"Event", "Lease", "Namespace"})

    sealing = "sluice.archive.sealing" if IS_FIFTH else "sluice.archive.keys.sealing"
    observed = (
        (f"{SIMULATION}.kafka.log", "Partition", "_write", note_batch),
        (f"{SIMULATION}.kafka.groups", "GroupActs", "store_offsets", note_offsets),
        (f"{SIMULATION}.region", "Region", "install_hooks", watch_region),
        (sealing, "SealedObjects", "seal", note_document),
    )
    with ExitStack() as stack:
        for module, owner, method, observe in observed:
            stack.enter_context(_observe_calls(getattr(import_module(module), owner), method, observe))
        yield writes


def _observe_calls(owner, name, observe):
    original = getattr(owner, name)

    def call(*arguments):
        observe(*arguments)
        return original(*arguments)

    return patch.object(owner, name, call)
