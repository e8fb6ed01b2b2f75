"""``python -m bench.contracts``: a million Avro records in three versions are migrated, translated and selected.

The topic has three partitions and uses lz4, and every batch contains records of all three schema versions. Between the
versions, an enum symbol is inserted, a number is widened, two fields are swapped, and two fields are added. Nearly all
amounts are different, and the selection matches half of them.

Sluice's worker and its peers copy in turns, each as one process. Sluice runs as ``sluice replay-worker`` without
Kubernetes, with the instructions that the operator would generate from a ReplayJob. The loops use idempotent producers,
but they don't use transactions or store their positions. They write batches of 1 MB with a linger time of 50 ms.

The Java loop uses Avro's fast reader, reuses its records and buffers, and knows the schemas without a registry. The
Python loop fetches each schema once from the tests' stand-in registry. When the Python loop selects records, it doesn't
resolve schema versions, and writes the original bytes.

librdkafka reads every measured copy, including those of the loops. It compares each record's key, value, timestamp and
position with the expected result, which fastavro produces from the generated data.

For a quick trial, pass ``--scale 0.1 --rounds 1 --output /tmp/contracts.json``. The exit code is 1 if a figure misses
its goal.
"""

import argparse
import asyncio
import json
import os
import tempfile
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Final

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from rich.console import Console

from bench.archive.programs import MeasuredProgram
from bench.common import JVM, keep_part, print_figures
from bench.contracts.contestants import SOURCE, Contestants, compile_java_loop
from bench.contracts.orders import DEFINITIONS, Digests, count_misread, fill_topic
from bench.contracts.results import compute_figures, list_missed, tabulate_runs
from bench.replay.__main__ import settle
from bench.replay.inputs import delete_topics, make_topics
from harness.servers.kafka import start_cluster
from harness.servers.schema_registry import StandInRegistry, serve

RESULTS: Final = Path(__file__).parents[1] / "results" / "contracts.json"
_RECORDS: Final = 1_000_000
_BROKER: Final = {"log.retention.check.interval.ms": "3600000", "log.segment.delete.delay.ms": "100"}
_QUICK: Final = ("sluice-migrate", "java-migrate", "sluice-translate", "sluice-opened", "sluice-select")
_SLOW: Final = ("python-migrate", "python-select")
"""These contestants copy only once, in the middle round."""
_WARMING: Final = ("sluice-opened", "sluice-translate")
_WARM_JAVA_COPIES: Final = 3


def run_copy(
    contestants: Contestants, name: str, label: str, wanted: Mapping[str, Digests] | None, copies: int = 1
) -> dict[str, float]:
    """Copy the source to new topics, and compare the last copy with what is ``wanted``.

    Raises:
        RuntimeError: the contestant failed, or it is a peer whose copy is wrong.
    """
    (who, task), bootstrap = name.split("-"), contestants.bootstrap
    targets = [f"{name}-{label}-{number}" for number in range(copies)]
    make_topics(bootstrap, *targets)
    with MeasuredProgram(
        contestants.prepare_command(who, task, targets), contestants.folder / f"{name}.log"
    ) as program:
        run = asdict(asyncio.run(program.finish()))
    if wanted is not None:
        run["misread"] = count_misread(bootstrap, targets[-1], wanted[task])
        if run["misread"] and who != "sluice":
            raise RuntimeError(f"{name} can't be compared, because {run['misread']:,} of its records are wrong")
    delete_topics(bootstrap, *targets)
    return run


def _parse_options(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench.contracts", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--scale", type=float, default=1.0, help="share of the records, for a trial")
    parser.add_argument("--rounds", type=int, default=3, help="number of copies by Sluice and by the Java loop")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    if options.scale != 1 and options.output == RESULTS:
        parser.error("--scale needs another --output, because only measurements of the full size are kept")
    if options.scale < 0.001 or options.rounds < 1:
        parser.error("--scale must be at least 0.001, and --rounds at least 1")
    return options


def main(arguments: Sequence[str] | None = None) -> int:
    """Measure, and write the file."""
    options, console, load = _parse_options(arguments), Console(highlight=False), round(os.getloadavg()[0], 2)
    records, runs = int(_RECORDS * options.scale), defaultdict[str, list[dict[str, float]]](list)
    with (
        tempfile.TemporaryDirectory() as temporary,
        start_cluster((folder := Path(temporary)) / "kafka", config=_BROKER, jvm=JVM) as kafka,
        serve(StandInRegistry()) as registry,
    ):
        contestants = Contestants(kafka.bootstrap, registry, folder, compile_java_loop(folder))
        for definition in DEFINITIONS.values():
            SchemaRegistryClient({"url": registry}).register_schema(f"{SOURCE}-value", Schema(json.dumps(definition)))
        make_topics(kafka.bootstrap, SOURCE)
        wanted, value_bytes = fill_topic(kafka.bootstrap, SOURCE, records)
        console.print(f"{records:,} records of {value_bytes:.0f} B")
        for name in _WARMING:
            run_copy(contestants, name, "warming", None)
        run_copy(contestants, "java-migrate", "warming", None, _WARM_JAVA_COPIES)
        warm_java = min(map(float, (folder / "java-migrate.log").read_text().split()[-_WARM_JAVA_COPIES:]))
        for number in range(options.rounds):
            for name in (*_QUICK[:: -1 if number % 2 else 1], *(_SLOW if number == options.rounds // 2 else ())):
                settle(kafka.nodes[0].data)
                runs[name].append(run := run_copy(contestants, name, str(number), wanted))
                console.print(f"  {name}: {run['seconds']:.2f} s, CPU {run['cpu_seconds']:.2f} s")
    figures = compute_figures(runs, warm_java)
    measured = {"records": records, "value_bytes": round(value_bytes), "load_before": load, "runs": runs}
    keep_part(options.output, "copies", figures, {**measured, "warm_java_seconds": round(warm_java, 3)})
    console.print(tabulate_runs(runs))
    missed = list_missed(figures)
    print_figures(console, figures, missed, options.output)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
