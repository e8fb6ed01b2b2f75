"""``python -m bench.applications``: Kafka Streams, Debezium and Flink in switchovers, failovers and restores.

The exit code is 1 if a figure misses its goal, which includes that a round has failed or hasn't run yet.

The regions are set up as in ``bench.standby``, and each round starts with new ones. The right results are computed from
each application's input, which librdkafka or psql reads. A disaster kills the primary's broker, archive writer and
operator.

Each kind of recovery has three rounds, in which the applications run side by side. In round 3, another producer leaves
a transaction open for at least 30 seconds before the recovery, in an unrelated topic and in partitions that the
applications read and write. These are the applications:

- ``streams`` (rounds 1 and 3): two Kafka Streams applications at 100 records a second, with the default commit
  intervals. One processes exactly once, and has a global table, a repartition, a count and final window results. The
  other counts at least once.
- ``streams-protocol`` (round 2): the same applications with ``group.protocol=streams``.
- ``debezium`` (all rounds): Kafka Connect with Debezium's PostgreSQL source and JDBC sink, which copy a table that
  changes all the time. The benchmark installs PostgreSQL, curl and jq if they are missing.
- ``flink`` (round 2): a Flink job with keyed state and an exactly-once sink.

A run with ``--recovery``, ``--round`` or ``--application`` keeps the other results. If a round fails or misses a goal,
its logs remain in the directory that the benchmark prints.
"""

import argparse
import asyncio
import json
import shutil
import tempfile
import traceback
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from rich.console import Console

from bench.applications.application import Recovery
from bench.applications.results import Round, compute_figures, forget_applications, list_missed
from bench.applications.rounds import APPLICATIONS, ROUNDS, run_round
from bench.common import keep, keep_part, print_figures
from bench.standby.contestants import SharedServers, start_shared_servers

RESULTS: Final = Path(__file__).parents[1] / "results" / "applications.json"


def _measure(
    servers: SharedServers, recovery: Recovery, number: int, options: argparse.Namespace, console: Console
) -> None:
    names = _select_applications(options, number)
    rounds = forget_applications(_read_rounds(options.output).get(recovery, ()), number, names)
    folder = Path(tempfile.mkdtemp(prefix=f"{recovery}-{number}-"))
    console.print(f"{recovery}, round {number}: {', '.join(names)}, with logs in {folder}", markup=False)
    try:
        result = asyncio.run(run_round(servers, folder, recovery, number, names))
    except Exception:  # noqa: BLE001 - the other rounds can run, and `recoveries` shows that this one is missing
        traceback.print_exc()
    else:
        console.print(json.dumps(result), markup=False)
        rounds.append(result)
        if not (options.keep_logs or list_missed(compute_figures({recovery: [result]}), len(names))):
            shutil.rmtree(folder)
    _write_rounds(options.output, recovery, sorted(rounds, key=lambda one: one["round"]))


def _select_applications(options: argparse.Namespace, number: int) -> list[str]:
    wanted = options.application or APPLICATIONS
    return [name for name, participant in APPLICATIONS.items() if name in wanted and number in participant.rounds]


def _read_rounds(file: Path) -> dict[str, list[Round]]:
    kept: dict[str, Any] = json.loads(file.read_text()) if file.exists() else {}
    return {recovery: kept[recovery]["measured"] for recovery in Recovery if recovery in kept}


def _write_rounds(file: Path, recovery: Recovery, rounds: Sequence[Round]) -> None:
    keep_part(file, recovery, {}, rounds)
    # The figures span all recoveries, and a figure must disappear with the last round that has measured it.
    keep(file, json.loads(file.read_text()) | {"figures": compute_figures(_read_rounds(file))})


def _parse_options(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench.applications", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--recovery",
        action="append",
        type=Recovery,
        choices=list(Recovery),
        help="run this recovery, and keep the others' results",
    )
    parser.add_argument(
        "--round", action="append", type=int, choices=ROUNDS, help="run only this round, and keep the others' results"
    )
    parser.add_argument(
        "--application",
        action="append",
        choices=APPLICATIONS,
        help="run only this application, and keep the others' results",
    )
    parser.add_argument("--keep-logs", action="store_true", help="also keep the logs of rounds that reach the goals")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    options.round = [number for number in options.round or ROUNDS if _select_applications(options, number)]
    if not options.round:
        parser.error("none of these applications runs in these rounds")
    return options


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the rounds, and write the file after each round."""
    options = _parse_options(arguments)
    console = Console(highlight=False, soft_wrap=True)
    with start_shared_servers() as servers:
        for recovery in options.recovery or Recovery:
            for number in options.round:
                _measure(servers, recovery, number, options, console)
    figures = json.loads(options.output.read_text())["figures"]
    all_recoveries = len(Recovery) * sum(len(participant.rounds) for participant in APPLICATIONS.values())
    missed = list_missed(figures, all_recoveries)
    print_figures(console, figures, missed, options.output)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
