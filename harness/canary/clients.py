"""Applications with a Java or librdkafka client, each in its own process, and the logs that they write.

An application runs until its standard input ends, and starts a new client after each failure. For each acknowledged
record, offset commit and error, it prints the event, the time in milliseconds, the stream and a detail, separated by
tabs. A *stream* is a sequence of writes that should never stall: one producer's records for one partition, one
transactional id's transactions, or one group's offset commits.
"""

import hashlib
import json
import re
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Final, Literal

from harness.builds.cache import cached_state
from harness.builds.jars import kafka_jars
from harness.scenarios import kafka
from harness.scenarios.cluster import KafkaCluster
from sluice.versions import DEFAULT_KAFKA_VERSION

PARTITIONS: Final = 3
KEYS: Final = ("key-1", "key-0", "key-2")
"""For each partition, a key that Kafka's default partitioner places there."""
_JAVA: Final = ("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx96m")
_STOP_SECONDS: Final = 15.0


@dataclass(frozen=True)
class Task:
    """The work of one application.

    Attributes:
        names: one client runs for each name, which is also its group or transactional id. Only Java accepts several.
        work: only Java produces synchronously or in transactions.
        keys: the records' keys, which are used in turn. Only Java can produce without keys.
        size: the bytes of each record.
        age: the seconds by which the records' timestamps are in the past, only for Java.
        burst: the records between two pauses, only for librdkafka.
        pause: the seconds between two records, bursts or offset commits.
        lifetime: the seconds after which a client is closed and a new one starts.
        metadata: the text that a consumer commits with each offset, only for librdkafka.
        settings: client settings in addition to those in the User's Secret.
    """

    library: Literal["Java", "librdkafka"]
    work: Literal["produce", "produce synchronously", "transact", "consume"]
    names: tuple[str, ...]
    topic: str
    keys: tuple[str, ...] = KEYS
    size: int = 100
    age: float = 0
    burst: int = 1
    pause: float = 1 / 6
    lifetime: float = 86_400
    metadata: str = ""
    user: str = "tester"
    listener: str = "outside"
    settings: Mapping[str, str] = field(default_factory=dict)

    @property
    def streams(self) -> list[str]:
        """The streams in the application's log."""
        if self.work in {"transact", "consume"}:
            return list(self.names)
        return [f"{name}/{partition}" for name in self.names for partition in range(PARTITIONS)]


@dataclass
class ClientLog:
    """The content of an application's log.

    Attributes:
        successes: for each stream, the times of its acknowledgements, in seconds since 1970.
        records: the ids of the acknowledged records.
    """

    successes: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    records: set[bytes] = field(default_factory=set)
    errors: Counter[str] = field(default_factory=Counter)


def parse_log(text: str) -> ClientLog:
    """Parse an application's output, without a last line that is still being written."""
    log = ClientLog()
    for line in text.split("\n")[:-1]:
        event, millis, stream, detail = line.split("\t")
        if event == "error":
            log.errors[re.sub(r"\b\d+\b", "N", detail)[:160]] += 1  # without numbers, repeated errors are equal
            continue
        log.successes[stream].append(int(millis) / 1000)
        if event == "acknowledged":
            log.records.add(detail.encode())
    return log


class Client:
    """A running application. Its log and its error output are files whose names start with ``prefix``."""

    def __init__(self, cluster: KafkaCluster, task: Task, prefix: Path, private: Path) -> None:
        """Start the application. Its credentials are written to the directory ``private``."""
        self.task = task
        self.is_stopped = False
        self._log = Path(f"{prefix}.log")
        files = [private / f"{prefix.name}.task", private / f"{prefix.name}.settings"]
        secret = kafka.secret(cluster.space, f"{task.user}-kafka")
        settings = {"bootstrap.servers": kafka.bootstrap_servers(cluster.body(), task.listener), **task.settings}
        if task.library == "Java":
            command = [*_JAVA, "-cp", _build_class_path(), "CanaryClient"]
            base = secret["client.properties" if task.work == "consume" else "producer.properties"]
            files[0].write_text(_format_properties(asdict(task)))
            files[1].write_text(base + _format_properties(settings))
        else:
            command = [sys.executable, str(Path(__file__).with_name("librdkafka_client.py"))]
            base = secret["librdkafka.json" if task.work == "consume" else "librdkafka-producer.json"]
            files[0].write_text(json.dumps(asdict(task)))
            files[1].write_text(json.dumps(json.loads(base) | settings))
        with self._log.open("w") as output, Path(f"{prefix}.stderr").open("w") as errors:
            self._process = subprocess.Popen([*command, *files], stdin=subprocess.PIPE, stdout=output, stderr=errors)

    def read_log(self) -> ClientLog:
        """The log so far."""
        return parse_log(self._log.read_text())

    def check_running(self) -> None:
        """Raise RuntimeError if the application has exited although it wasn't stopped."""
        if not self.is_stopped and (code := self._process.poll()) is not None:
            raise RuntimeError(f"the client {self.task.names[0]} exited early, with exit code {code}")

    def stop(self) -> None:
        """Let the application finish, and kill it if it is stuck."""
        self.is_stopped = True
        assert self._process.stdin is not None
        self._process.stdin.close()
        try:
            self._process.wait(_STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.kill()

    def kill(self) -> None:
        """End the application abruptly, so that a consumer doesn't leave its group."""
        self.is_stopped = True
        self._process.kill()
        self._process.wait()


def find_coordinator_partition(name: str) -> int:
    """The partition of Kafka's internal topics whose leader coordinates a group or a transactional id."""
    java_hash = 0
    for character in name:
        java_hash = (31 * java_hash + ord(character)) % 2**32
    return min(java_hash, 2**32 - java_hash) % PARTITIONS


def name_for_each_coordinator(prefix: str) -> tuple[str, ...]:
    """Names of groups or transactional ids, in the order of the partitions whose leaders coordinate them."""
    names = {find_coordinator_partition(name := f"{prefix}-{number}"): name for number in range(10)}
    return tuple(names[partition] for partition in range(PARTITIONS))


def _format_properties(values: Mapping[str, object]) -> str:
    return "".join(f"{key}={','.join(value) if isinstance(value, tuple) else value}\n" for key, value in values.items())


def _build_class_path() -> str:
    folder = kafka_jars(DEFAULT_KAFKA_VERSION)
    jars = ":".join(str(jar) for name in ("kafka-clients", "slf4j-api") for jar in folder.glob(f"{name}-*.jar"))
    source = Path(__file__).with_name("CanaryClient.java")

    def compile_into(classes: Path) -> None:
        compiler = [*_JAVA, "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
        subprocess.run([*compiler, "-cp", jars, "-d", classes, source], check=True)

    stamp = hashlib.sha256(source.read_bytes() + jars.encode()).hexdigest()
    return f"{cached_state('canary-client', stamp, compile_into)}:{jars}"
