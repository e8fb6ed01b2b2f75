"""Other programs that copy topics at least once: kcat piped into kcat, and MirrorMaker 2.

Both are tuned for speed. They write large batches with the source's compression, and do nothing but copy.
"""

import os
import subprocess
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from confluent_kafka import Consumer, TopicPartition

from bench.replay.inputs import MAX_BATCH, PARTITIONS
from bench.replay.measured import Run, Watch
from harness.builds.cache import ROOT
from harness.builds.jars import resolved
from harness.processes.lifecycle import Process, free_port
from harness.servers.kafka import LOG4J
from harness.waiting import wait_until

MIRRORMAKER: Final = "4.3.1"
_BATCHES: Final[Mapping[str, object]] = {"linger.ms": 50, "batch.size": 1_000_000}
FAST_CONSUMER: Final[Mapping[str, object]] = {
    "source.consumer.max.poll.records": 10_000,
    "source.consumer.fetch.max.bytes": 64 * 1024 * 1024,
    "source.consumer.max.partition.fetch.bytes": 8 * 1024 * 1024,
}
_TIMEOUT: Final = 600


def prepare() -> None:
    """Install kcat and resolve MirrorMaker's jars, where they are missing; raises if that fails."""
    subprocess.run([ROOT / "hack" / "setup.sh", "peers"], check=True)
    connect_jars()


def kcat(bootstrap: str, source: str, target: str, codec: str) -> Run:
    """Copy with kcat, which drops headers and timestamps, and chooses each record's partition by its key.

    Raises:
        RuntimeError: one of the two kcat processes failed.
    """
    read = ["kcat", "-q", "-C", "-b", bootstrap, "-t", source, "-o", "beginning", "-e", "-K:"]
    write = ["kcat", "-P", "-b", bootstrap, "-t", target, "-z", codec, "-K:"]
    settings: dict[str, object] = {**_BATCHES, "batch.num.messages": 100_000, "queue.buffering.max.messages": 1_000_000}
    for name, value in {**settings, "message.max.bytes": MAX_BATCH}.items():
        write += ["-X", f"{name}={value}"]
    begun = time.monotonic()
    reader = subprocess.Popen(read, stdout=subprocess.PIPE)
    writer = subprocess.Popen(write, stdin=reader.stdout)
    assert reader.stdout is not None
    reader.stdout.close()
    ends = [os.wait4(process.pid, 0) for process in (reader, writer)]
    seconds = time.monotonic() - begun
    if any(status for _, status, _ in ends):
        raise RuntimeError(f"kcat failed: {[status for _, status, _ in ends]}")
    usages = [usage for _, _, usage in ends]
    cpu = sum(usage.ru_utime + usage.ru_stime for usage in usages)
    return Run(seconds, cpu, sum(usage.ru_maxrss for usage in usages) / 1024)


def mirrormaker(bootstrap: str, source: str, target: str, codec: str) -> Run:
    """Copy with MirrorMaker's connector in its own Connect worker, with one task for each partition.

    ``target`` must be ``<alias>.<source>``, which is MirrorMaker's name for a copy. The time starts when the first
    record arrives, so it doesn't include the start of Java or Connect.

    Raises:
        RuntimeError: the Connect worker exited early.
    """
    client = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused"})
    wanted = _records(client, source)
    with tempfile.TemporaryDirectory() as folder:
        worker = build_worker_settings(bootstrap, Path(folder)) | build_fast_producer_settings(codec)
        process = start_connect(Path(folder), worker, _connector(bootstrap, source, target.partition(".")[0]))

        def copied(count: int) -> bool:
            if not process.running:
                raise RuntimeError(f"MirrorMaker ended:\n{process.tail()}")
            return _records(client, target) >= count

        try:
            wait_until(lambda: copied(1), "MirrorMaker's first record", timeout=_TIMEOUT, every=0.01)
            watch = Watch(process.pid)
            wait_until(lambda: copied(wanted), "MirrorMaker's last record", timeout=_TIMEOUT)
            return watch.read()
        finally:
            process.kill()
            client.close()


def _records(client: Consumer, topic: str) -> int:
    places = [TopicPartition(topic, number) for number in range(PARTITIONS)]
    return sum(client.get_watermark_offsets(place, timeout=30)[1] for place in places)


def start_connect(folder: Path, worker: Mapping[str, object], *connectors: Mapping[str, object]) -> Process:
    """Start a standalone Connect worker with these connectors, and with the JVM options of Kafka's own script."""
    command = ["java", "-Xms256M", "-Xmx2G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
    command += ["-Djava.awt.headless=true", f"-Dlog4j2.configurationFile={LOG4J}", "-cp", f"{connect_jars()}/*"]
    command.append("org.apache.kafka.connect.cli.ConnectStandalone")
    for number, properties in enumerate((worker, *connectors)):
        file = folder / f"{number}.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
        command.append(str(file))
    return Process(command, folder / "log")


def build_worker_settings(bootstrap: str, folder: Path) -> dict[str, object]:
    """The settings that a Connect worker needs to write unchanged records to ``bootstrap``."""
    raw = "org.apache.kafka.connect.converters.ByteArrayConverter"
    return {
        "bootstrap.servers": bootstrap,
        "key.converter": raw,
        "value.converter": raw,
        "header.converter": raw,
        "offset.storage.file.filename": folder / "offsets",
        "listeners": f"http://127.0.0.1:{free_port()}",
    }


def build_fast_producer_settings(codec: str) -> dict[str, object]:
    """The settings of a Connect worker for large, compressed batches."""
    producer: dict[str, object] = {
        **_BATCHES,
        "compression.type": codec,
        "max.request.size": MAX_BATCH,
        "buffer.memory": 128 * 1024 * 1024,
    }
    return {f"producer.{name}": value for name, value in producer.items()}


def _connector(bootstrap: str, source: str, alias: str) -> dict[str, object]:
    return {
        "name": "mirror",
        "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector",
        "tasks.max": PARTITIONS,
        "source.cluster.alias": alias,
        "target.cluster.alias": "target",
        "source.cluster.bootstrap.servers": bootstrap,
        "target.cluster.bootstrap.servers": bootstrap,
        "topics": source,
        "replication.factor": 1,
        **FAST_CONSUMER,
        # Disable everything except the copying.
        "emit.offset-syncs.enabled": "false",
        "refresh.topics.enabled": "false",
        "sync.topic.acls.enabled": "false",
        "sync.topic.configs.enabled": "false",
    }


def connect_jars() -> Path:
    """Folder with the jars of Kafka Connect, MirrorMaker and the connectors for files."""
    pom = Path(__file__).with_name("mirrormaker.pom.xml")
    return resolved(pom, f"connect-mirror-{MIRRORMAKER}.jar", MIRRORMAKER, f"mirrormaker-{MIRRORMAKER}")
