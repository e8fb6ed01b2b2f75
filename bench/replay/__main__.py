"""``python -m bench.replay``: Sluice and other tools take turns copying topics on one broker.

Sluice's worker copies exactly once. It is compared with a raw producer, with a librdkafka loop that consumes and
produces, with kcat piped into kcat, and with MirrorMaker 2 in a Kafka Connect worker of its own. The worker and the
loop are also compared while they filter by key and add headers.

The raw producer sends the same batches from memory over one connection, with five requests in flight, with acks=all and
without transactions. It is a reference and not an upper bound, although its name in the results is ``limit``.

The topics have three partitions, and half of each value is random data. After the broker has warmed up, the tools copy
the records to new topics, and the results are the medians of their turns. The other tools write batches of 1 MB with a
linger time of 50 ms, and handle 10,000 records at a time.

The input "200 B lz4" takes about ten minutes. For a quick trial, pass ``--scale 0.03 --output /tmp/replay.json``.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.common import JVM, tell
from bench.replay import long_range, peers, replays
from bench.replay.inputs import INPUTS, LARGE, MAX_BATCH, ROUNDS, Input, delete_topics, filled, make_topics
from bench.replay.listener import Listener, encrypted
from bench.replay.measured import Run
from bench.replay.results import Results, label_contestant
from harness.servers.kafka import KafkaServer, start_cluster

RESULTS: Final = Path(__file__).parents[1] / "results" / "replay.json"
BROKER_CONFIG: Final = {
    "message.max.bytes": str(MAX_BATCH),
    "log.retention.check.interval.ms": "3600000",
    # What a contestant has copied is gone before the next one begins.
    "log.segment.delete.delay.ms": "100",
    "num.network.threads": "3",
    "num.io.threads": "8",
}
_REPLAYS: Final = {
    "sluice": replays.whole,
    "sluice-opened": replays.opened,
    "sluice-since": replays.since,
    "sluice-until": replays.until,
}
_PEERS: Final = {"kcat": peers.kcat, "mirrormaker": peers.mirrormaker}
_OVER_TLS: Final = "-tls"
"""The suffix in the names of contestants that use TLS."""
_WARM_UPS: Final = 12
"""The number of copies before the measurement. With large records, a broker needs a dozen to reach its full speed."""
_WARMING: Final = ("limit", "limit-tls", "sluice", "sluice-tls", "sluice-opened", "sluice-since", "sluice-since-tls")
"""The contestants that warm the broker up. Raw produce and transactions use different code in the broker."""


def copy(contestant: str, plain: Listener, tls: Listener, kind: Input, number: int) -> Run:
    """Copy an input once, to a temporary topic.

    Raises:
        RuntimeError: the contestant failed. The message contains its output.
    """
    target = f"{contestant}-{number}.{kind.topic}"
    name, to = contestant.removesuffix(_OVER_TLS), tls if contestant.endswith(_OVER_TLS) else plain
    make_topics(plain.bootstrap, target)
    try:
        if name in _REPLAYS:
            return _REPLAYS[name](to, kind.topic, target, kind.codec)
        if name in _PEERS:
            return _PEERS[name](to.bootstrap, kind.topic, target, kind.codec)
        command = [sys.executable, "-m", "bench.replay.loops", name, kind.topic, target, kind.codec, to.bootstrap]
        command += [str(to.credentials)] if to.credentials is not None else []
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(f"{contestant} failed:\n{done.stderr[-2000:]}")
        return Run(**json.loads(done.stdout.splitlines()[-1]))
    finally:
        delete_topics(plain.bootstrap, target)


def settle(data: Path) -> None:
    """Wait until the last copy is written to the disk, so that it doesn't slow down the next contestant."""
    while any(data.glob("*-delete")):
        time.sleep(0.05)
    os.sync()


def measure(broker: KafkaServer, tls: Listener, kind: Input, console: Console) -> dict[str, list[Run]]:
    """Run each contestant as often as the input specifies, after a few runs that warm the broker up.

    The order is reversed in every second round, so that no contestant always follows the same other contestant.
    """
    plain = Listener(broker.bootstrap)
    runs: dict[str, list[Run]] = defaultdict(list)
    for number in range(_WARM_UPS):
        for contestant in filter(_WARMING.__contains__, kind.contestants):
            copy(contestant, plain, tls, kind, -number)
    for number in range(1, ROUNDS + 1):
        for contestant in sorted(kind.contestants, reverse=bool(number % 2)):
            if kind.takes_part(contestant, number):
                settle(broker.data)
                run = copy(contestant, plain, tls, kind, number)
                runs[contestant].append(run)
                name = label_contestant(contestant)
                console.print(f"  {name}: {run.seconds:.2f} s, CPU {run.cpu_seconds:.2f} s, {run.rss_mb:.0f} MB")
    return runs


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.replay", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--input", action="append", choices=[*INPUTS], help="measure only this input, and keep the others' results"
    )
    parser.add_argument("--scale", type=float, default=1.0, help="share of each input's records, for a trial")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    if options.scale != 1 and options.output == RESULTS:
        parser.error("--scale needs another --output, because only measurements of the full size are kept")
    console = Console()
    inputs = [INPUTS[name] for name in options.input or INPUTS]
    if any(kind.contestants.keys() & _PEERS.keys() for kind in inputs):
        peers.prepare()
    results = Results(options.output)
    if options.input:
        results.load()
    with (
        tempfile.TemporaryDirectory() as folder,
        start_cluster(Path(folder) / "kafka", config=BROKER_CONFIG, jvm=JVM, tls=True) as kafka,
    ):
        tls = encrypted(kafka, Path(folder) / "user")
        for kind in inputs:
            records = int(kind.records * options.scale)
            console.print(f"{kind.name}: {records:,} records")
            with filled(kafka.bootstrap, kind, records):
                results.add(kind.name, records, measure(kafka.nodes[0], tls, kind, console))
                if kind is LARGE:
                    results.add_looks(long_range.measure(kafka.bootstrap, kind))
    tell(console, results, options.output)


if __name__ == "__main__":
    main()
