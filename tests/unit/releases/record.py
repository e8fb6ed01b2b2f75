"""Record all that a release stores, with the release's own code. The samples of a release never change afterwards.

    .venv/bin/python -m tests.unit.releases.record 0.7.0 COMMIT

The commit has to be listed in ``harness/scenarios/releases.py``. The command creates a directory with three files:

- ``writes.jsonl`` has single values of every format, chosen from all that histories of the simulation have written.
- ``replays.jsonl`` has each ReplayJob of the manual, the README and the examples, with its ledger key and its hashes.
- ``states.json.xz`` has complete states: an archive, an installation, and three moments of each of those replays.

If the release has a new format, add it to ``recording/selection.py`` and to ``test_stored_formats.py``. If only a
certain theme writes it, add that theme to `HISTORIES`.
"""

import argparse
import json
import lzma

from harness.simulation.launch import prepare_process
from tests.support.released_code import run_in_release
from tests.unit.releases.recorded import FOLDER
from tests.unit.releases.recording.selection import select_samples

HISTORIES = {
    **dict.fromkeys(("access", "contracts", "copying", "disasters", "erasures", "formats", "keys", "lag"), (1,)),
    **dict.fromkeys(("letters", "open", "operations", "pace", "policies", "positions", "redrives", "replays"), (1,)),
    **dict.fromkeys(("retention", "shared", "small", "standby", "starts"), (1,)),
    "recoveries": (1, 2),
    "triage": (1, 2, 3),
}
"""The seeds of each theme. A release goes without the themes that it doesn't have."""
_RECORDING = str(FOLDER / "recording")


def _run_stories(folder, seeds):
    from importlib import import_module
    from runpy import run_path

    histories, stories, archives = (run_path(f"{folder}/{name}.py") for name in ("histories", "stories", "archives"))
    themes = import_module(f"{histories['SIMULATION']}.themes").THEMES
    drawn = [(theme, seed) for theme in sorted(seeds) if theme in themes for seed in seeds[theme]]
    writes = [write for history in drawn for write in histories["collect_history"](*history)]
    with histories["collect_writes"]() as of_stories:
        stories["intervene_in_replays"]()
        recorded = {
            "installation": stories["record_installation"](),
            "archive": archives["record_archive"](),
            "replays": [stories["record_replay"](example) for example in stories["list_examples"]()],
        }
    # No history opens a standby that still contains an erased key.
    writes += histories["collect_from_tests"]("tests/unit/engine/standby/test_remaining_keys.py", "sluice-restore")
    return recorded | {"writes": [*writes, *of_stories]}


def _derive_values(folder, samples):
    from runpy import run_path

    derive = run_path(f"{folder}/histories.py")["derive_values"]
    return [derive(sample["format"], sample["stored"]) for sample in samples]


def write_samples(folder, commit, recorded):
    """Choose the samples among the results of `_run_stories`, and write the three files."""
    writes = select_samples(recorded["writes"])
    for sample, derived in zip(writes, run_in_release(_derive_values, _RECORDING, writes, commit=commit), strict=True):
        if derived:
            sample["derived"] = derived
    states = {name: recorded[name] for name in ("archive", "installation")}
    states["replays"] = [replay.pop("states") for replay in recorded["replays"]]

    folder.mkdir()
    for name, samples in (("writes", writes), ("replays", recorded["replays"])):
        lines = [json.dumps(sample, separators=(",", ":")) + "\n" for sample in samples]
        (folder / f"{name}.jsonl").write_text("".join(lines))
    (folder / "states.json.xz").write_bytes(lzma.compress(json.dumps(states).encode()))


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.unit.releases.record", description=__doc__.splitlines()[0])
    parser.add_argument("version")
    parser.add_argument("commit")
    options = parser.parse_args()
    if (folder := FOLDER / options.version).exists():
        parser.error(f"{folder} exists already, and the samples of a release must never change")
    write_samples(folder, options.commit, run_in_release(_run_stories, _RECORDING, HISTORIES, commit=options.commit))


if __name__ == "__main__":
    prepare_process()
    main()
