"""``python -m bench.search``: whole commands, from the start of Python to their end, on one broker over TLS.

Each command runs with ``--config`` and a file of credentials, and with ``--user`` through a real API server.

The part ``search`` looks for a key and for a string in records of 200 B, with lz4 and without compression. Nearly every
batch contains the key, and only a few batches contain the string. ``topic search`` takes turns with kcat, which pipes
keys and values into ``grep -F``. The tuned kcat uses larger queues and fetches.

The part ``timeline`` draws a small and a large topic of 50 partitions, in turns with the plugin of the previous
release. Their CPU times are compared, because most of a timeline's time is the command's own CPU time.
"""

import argparse
import asyncio
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from confluent_kafka import Producer
from rich.console import Console

from bench.common import JVM, keep_part, print_figures
from bench.earlier_release import CURRENT, make_environment, take_turns
from bench.replay.inputs import MAX_BATCH, PARTITIONS, Input, fill
from bench.replay.measured import Run, Watch
from bench.search.results import WAYS, SearchResults, TimelineResults, describe_runs, list_misses
from harness.integration.shared_api_server import start_shared_api_server
from harness.integration.users import own_cluster
from harness.scenarios.releases import PREVIOUS
from harness.servers.kafka import KafkaCluster, start_cluster

ROOT: Final = Path(__file__).parents[2]
RESULTS: Final = ROOT / "bench" / "results" / "search.json"
_SEARCHED: Final = (Input("plain", 200, "none"), Input("lz4", 200, "lz4"))
_DRAWN: Final = {"wide-small": 100, "wide-large": 1}
"""The topics of the timelines, each with the number by which ``--records`` is divided."""
_WIDE: Final = 50
_KEY: Final = "key-1234"
"""One of 4,096 keys that take turns, so nearly every batch has it."""
_BROKER: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "ssl.principal.mapping.rules": "RULE:^CN=([^,]+).*$/$1/",
}
_TUNED: Final = {
    "queued.min.messages": 1_000_000,
    "queued.max.messages.kbytes": 1_048_576,
    "fetch.message.max.bytes": 8 * 1024 * 1024,
    "fetch.wait.max.ms": 10,
}
"""With its defaults, librdkafka pauses for a second whenever its queue is full."""


@dataclass(frozen=True)
class SearchScene:
    """The folder with a User's Secret, and the flags of each way to use it."""

    folder: Path
    kafka: KafkaCluster
    flags: Mapping[str, Sequence[str]]

    def run(self, command: Sequence[str], code: str = CURRENT) -> tuple[Run, list[str]]:
        """Run a command to its end, with this code's package: what it took, and the lines of its output."""
        environment = make_environment(code)
        out, errors, ended, peak = self.folder / "out", self.folder / "errors", threading.Event(), [0.0]

        def follow_memory() -> None:  # the peak that wait4 reports includes this process's peak
            with suppress(OSError, ValueError):
                watch = Watch(process.pid)
                while not ended.wait(0.05):
                    peak.append(watch.read().rss_mb)

        with out.open("w") as stdout, errors.open("w") as stderr:
            begun = time.monotonic()
            process = subprocess.Popen(command, stdout=stdout, stderr=stderr, env=environment)
            (follower := threading.Thread(target=follow_memory)).start()
            _, status, usage = os.wait4(process.pid, 0)
            seconds, process.returncode = time.monotonic() - begun, os.waitstatus_to_exitcode(status)
        ended.set()
        follower.join()
        if process.returncode:
            raise RuntimeError(f"{shlex.join(command)} ended with {process.returncode}: {errors.read_text()}")
        return Run(seconds, usage.ru_utime + usage.ru_stime, max(peak)), out.read_text().splitlines()

    def sluice(self, way: str, *words: str) -> list[str]:
        """A command ``topic …``, as it is installed."""
        return [str(Path(sys.executable).with_name("kubectl-sluice")), "topic", *words, *self.flags[way]]

    def kcat(self, topic: str, form: str, needle: str, settings: Mapping[str, object] = _TUNED) -> list[str]:
        """The pipe of kcat, which prints each record in this ``form``, into grep."""
        files = {"ca": "ca.crt", "certificate": "user.crt", "key": "user.key"}
        tls = {"security.protocol": "ssl"} | {f"ssl.{what}.location": self.folder / f for what, f in files.items()}
        words = ["kcat", "-q", "-C", "-b", self.kafka.bootstrap_of("TLS"), "-t", topic, "-o", "beginning", "-e"]
        words += [word for name, value in {**tls, **settings}.items() for word in ("-X", f"{name}={value}")]
        pipe = f"{shlex.join([*words, '-f', form])} | LC_ALL=C grep -aF -- {shlex.quote(needle)}"
        return ["bash", "-o", "pipefail", "-c", pipe]


def measure_searches(scene: SearchScene, topic: str, rounds: int, results: SearchResults) -> None:
    """Run the contestants in turns. The first turn warms the broker up, and determines the expected records."""
    _, keyed = scene.run(scene.kcat(topic, r"%p %o %k %s\n", f" {_KEY} "))
    text = keyed[0].split()[3][10:26]
    _, with_text = scene.run(scene.kcat(topic, r"%p %o %k %s\n", text))
    for task, value, needle, truth in (("key", _KEY, f"{_KEY} ", keyed), ("text", text, text, with_text)):
        wanted = {tuple(map(int, line.split()[:2])) for line in truth}
        peers = {"kcat": scene.kcat(topic, r"%k %s\n", needle)}
        peers |= {"kcat-keys": scene.kcat(topic, r"%k \n", needle)} if task == "key" else {}
        peers |= {"kcat-defaults": scene.kcat(topic, r"%k %s\n", needle, {})} if task == "text" else {}
        for _ in range(rounds):
            for way in WAYS:
                run, lines = scene.run(scene.sluice(way, "search", topic, f"--{task}", value, "-o", "json"))
                found = [(record["partition"], record["offset"]) for record in map(json.loads, lines)]
                results.missed += len(wanted ^ set(found)) + len(found) - len(set(found))
                results.runs[task, topic, way].append(run)
            for peer, command in peers.items():
                run, lines = scene.run(command)
                if len(lines) != len(wanted):
                    raise RuntimeError(f"{peer} found {len(lines)} records, and {len(wanted)} before")
                results.runs[task, topic, peer].append(run)


def fill_wide(bootstrap: str, topic: str, records: int) -> None:
    """Records of the last 30 days, in turn into each partition."""
    client, now = Producer({"bootstrap.servers": bootstrap, "linger.ms": 100}), int(time.time() * 1000)
    for number in range(records):
        at = now - 30 * 86_400_000 * (records - number) // records
        client.produce(topic, b"%0200d" % number, partition=number % _WIDE, timestamp=at)
        if number % 50_000 == 49_999 and client.flush(300):
            break
    if client.flush(300):
        raise RuntimeError(f"{topic} could not be filled")


@asynccontextmanager
async def prepare_scene(
    folder: Path, kafka: KafkaCluster, kubeconfig: Path, partitions: Mapping[str, int]
) -> AsyncIterator[SearchScene]:
    """Create topics with so many partitions, and a User who may read them, as the operator does."""
    async with own_cluster(kubeconfig, kafka) as world:
        config = {"retention.ms": "-1", "max.message.bytes": str(MAX_BATCH)}
        for name, count in partitions.items():
            await world.settle(await world.apply("Topic", name, {"partitions": count, "replicas": 1, "config": config}))
        acls = [{"resource": "Topic", "name": name, "operations": ["Read", "Describe"]} for name in partitions]
        await world.settle(await world.apply("User", "reader", {"authentication": "TLS", "acls": acls}))
        for name, content in (await world.secret("reader-kafka") or {}).items():
            (folder / name).write_text(content)
        through_kubernetes = ["--user", "reader", "-n", world.namespace, "--kubeconfig", str(kubeconfig)]
        flags = {"config": ["--config", str(folder / "librdkafka.json")], "user": through_kubernetes}
        yield SearchScene(folder, kafka, flags)


def measure_search_part(scene: SearchScene, records: int, rounds: int) -> SearchResults:
    """Fill each topic, and search it."""
    if shutil.which("kcat") is None:
        subprocess.run([ROOT / "hack" / "setup.sh", "peers"], check=True)
    results = SearchResults()
    for kind in _SEARCHED:
        fill(scene.kafka.bootstrap, kind, records, kind.topic)
        measure_searches(scene, kind.topic, rounds, results)
    return results


def measure_timeline_part(scene: SearchScene, records: int, rounds: int) -> TimelineResults:
    """Fill each topic, and draw it with both codes in turns. The first turn of each only warms the broker up."""
    results, codes = TimelineResults(), (PREVIOUS, CURRENT)
    for topic, divisor in _DRAWN.items():
        fill_wide(scene.kafka.bootstrap, topic, records // divisor)
        for way in WAYS:
            command = scene.sluice(way, "timeline", topic)
            for code in codes:
                scene.run(command, code)
            for code in take_turns(codes, rounds):
                results.runs[topic, way, code].append(scene.run(command, code)[0])
    return results


PARTS: Final[Mapping[str, Callable[[SearchScene, int, int], SearchResults | TimelineResults]]] = {
    "search": measure_search_part,
    "timeline": measure_timeline_part,
}


async def measure(folder: Path, kafka: KafkaCluster, kubeconfig: Path, options: argparse.Namespace) -> None:
    """Measure the chosen parts, and store and print the results of each."""
    console = Console()
    partitions = {kind.topic: PARTITIONS for kind in _SEARCHED} | dict.fromkeys(_DRAWN, _WIDE)
    async with prepare_scene(folder, kafka, kubeconfig, partitions) as scene:
        for part in dict.fromkeys(options.only or PARTS):
            results = PARTS[part](scene, options.records, options.rounds)
            figures = results.figures()
            keep_part(options.output, part, figures, {"records": options.records, "runs": describe_runs(results.runs)})
            console.print(results.table())
            print_figures(console, figures, list_misses(figures), options.output)


def main() -> None:
    """Run the chosen parts. The result file keeps the figures of the other part."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.search", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", action="append", choices=PARTS, help="measure only this part")
    parser.add_argument(
        "--records", type=int, default=3_000_000, help="number of records in each topic, at least 5,000"
    )
    parser.add_argument("--rounds", type=int, default=11, help="number of runs of each contestant")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # an installed package is compiled, and so are its libraries
    with tempfile.TemporaryDirectory(prefix="sluice-bench-") as name:
        folder = Path(name)
        (folder / "api").mkdir()
        with (
            start_shared_api_server(folder / "api") as kubeconfig,
            start_cluster(folder / "kafka", config=_BROKER, jvm=JVM, tls=True) as kafka,
        ):
            asyncio.run(measure(folder, kafka, kubeconfig, options))


if __name__ == "__main__":
    main()
