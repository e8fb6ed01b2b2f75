"""``python -m bench.replay.against_release``: the worker's CPU time, with the current code and the previous release.

Both take turns replaying the same topic over TLS, for a range that starts at a time, and for one that also ends at
a time and is read to the end. The result compares the medians of their runs, and isn't stored.
"""

import argparse
import os
import tempfile
from dataclasses import asdict
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final
from unittest.mock import patch

from bench.common import JVM
from bench.earlier_release import compare_with_release, select_code
from bench.replay.__main__ import BROKER_CONFIG, copy, settle
from bench.replay.inputs import ENCRYPTED, filled
from bench.replay.listener import Listener, encrypted
from harness.scenarios.releases import PREVIOUS
from harness.servers.kafka import start_cluster

_CONTESTANTS: Final = ("sluice-since-tls", "sluice-until-tls")


def main() -> None:
    """Run the comparison."""
    parser = argparse.ArgumentParser(prog="python -m bench.replay.against_release", description=__doc__)
    parser.add_argument(
        "--pairs", type=int, default=8, help="number of pairs of runs, after a first pair that warms the broker up"
    )
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory() as folder,
        start_cluster(Path(folder) / "kafka", config=BROKER_CONFIG, jvm=JVM, tls=True) as kafka,
        filled(kafka.bootstrap, ENCRYPTED, ENCRYPTED.records),
    ):
        plain, tls, numbers = Listener(kafka.bootstrap), encrypted(kafka, Path(folder) / "user"), count()

        def measure(contestant: str, code: str) -> dict[str, float]:
            settle(kafka.nodes[0].data)
            with patch.dict(os.environ, select_code(code)):
                return asdict(copy(contestant, plain, tls, ENCRYPTED, next(numbers)))

        compare_with_release(partial(measure, _CONTESTANTS[0]), rounds=1)
        for contestant in _CONTESTANTS:
            comparison = compare_with_release(partial(measure, contestant), options.pairs)
            print(f"{contestant}: CPU time relative to {PREVIOUS}: {comparison.ratio('cpu_seconds')}")


if __name__ == "__main__":
    main()
