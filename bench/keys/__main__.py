"""``python -m bench.keys``: rotate and revoke the credentials of three brokers on the local Kubernetes cluster.

When a part ends, it replaces its earlier figures in ``--output``. The part ``rotations`` also kills the operator.

There are three kinds of client, and each kind runs once with a certificate and once with a password. The first kind
reloads its credential files, and the second kind is restarted by ``restartOnRotation``. Both also consume records, and
open a new connection every three seconds. The third kind is idle, and keeps its old credentials until ``maxOverlap``
ends them after one minute. The ``caOverlap`` setting is 75 seconds.

To try one part, pass ``--only rotations --rotations 1 --output /tmp/keys.json``.
"""

import argparse
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.common import tell
from bench.keys.attempts import attempts
from bench.keys.fleet import client_image
from bench.keys.results import Results
from bench.keys.rotations import minutes, quorum, rotations
from bench.keys.scene import Scene, set_up, timed
from harness.scenarios.environment import prepare
from harness.scenarios.kubectl import Body

RESULTS: Final = Path(__file__).parents[1] / "results" / "keys.json"
_FAULTS: Final = ("client_errors", "lost_records", "attempts_allowed", "controls_refused")


def main() -> None:
    """Run the benchmark. The exit code is 1 if a part ended early, a client failed, or an attempt was allowed."""
    # In this order: the last part leaves the cluster with short lifetimes.
    parts: dict[str, Callable[[Scene], Body]] = {
        "rotations": lambda scene: rotations(scene, options.rotations),
        "quorum": quorum,
        "attempts": lambda scene: attempts(scene, options.revocations),
        "minutes": lambda scene: minutes(scene, options.minutes, options.lifetime),
    }
    parser = argparse.ArgumentParser(
        prog="python -m bench.keys", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rotations", type=int, default=10, help="number of rotations of all credentials")
    parser.add_argument("--minutes", type=float, default=30, help="duration of the part with short-lived certificates")
    parser.add_argument("--lifetime", default="8m", help="lifetime of the short-lived certificates")
    parser.add_argument("--revocations", type=int, default=10, help="number of revocations of a User")
    parser.add_argument("--only", choices=parts, action="append", help="measure only this part (can be repeated)")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args()
    if min(options.rotations, options.minutes, options.revocations) <= 0:
        parser.error("--rotations, --minutes and --revocations must be above 0: choose parts with --only")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    console, results = Console(markup=False), Results(options.output)
    environment, unfinished = prepare(), False
    with set_up(environment, client_image(), timed(lambda line: print(line, flush=True))) as scene:
        for name in (name for name in parts if name in (options.only or parts)):
            scene.say(f"part {name}")
            results.add(name, parts[name](scene))
            if unfinished := "unfinished" in results.parts[name]:
                break
    tell(console, results, options.output)
    raise SystemExit(int(unfinished or any(results.figures().get(name) for name in _FAULTS)))


if __name__ == "__main__":
    main()
