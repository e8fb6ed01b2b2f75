"""Kafka's scripts in the broker's image, used as ``docs/guides/kafka-tools.md`` says."""

import os
import re
import subprocess
import zipfile
from pathlib import Path

import pytest

from harness.builds.cache import ROOT
from harness.builds.jars import kafka_jars
from harness.integration.configured_kafka import lay_out, running_cluster
from harness.manual import docs
from harness.servers.kafka import TESTED_VERSIONS
from sluice.versions import DEFAULT_KAFKA_VERSION


@pytest.fixture
def scripts(tmp_path: Path) -> Path:
    subprocess.run([ROOT / "broker_image" / "kafka-tool.sh", tmp_path / "scripts"], check=True)
    return tmp_path / "scripts"


@pytest.mark.parametrize("version", TESTED_VERSIONS)
def test_each_script_starts_a_class_that_this_kafka_has(version: str, scripts: Path, tmp_path: Path) -> None:
    files: set[str] = set()
    for jar in kafka_jars(version).glob("kafka*.jar"):
        with zipfile.ZipFile(jar) as opened:
            files.update(opened.namelist())
    (tmp_path / "java").write_text('#!/bin/sh\necho "$@"\n')
    (tmp_path / "java").chmod(0o755)
    settings = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "KAFKA_VERSION": version}
    started = [subprocess.check_output([script], env=settings, text=True).split()[-1] for script in scripts.iterdir()]
    assert started
    assert [name for name in started if f"{name.replace('.', '/')}.class" not in files] == []


def test_the_guides_commands_work_in_a_brokers_container(scripts: Path, tmp_path: Path) -> None:
    (tmp_path / "cluster").mkdir()
    cluster = lay_out(tmp_path / "cluster", DEFAULT_KAFKA_VERSION, combined=1)
    [node] = cluster.nodes.values()
    _, commands = docs.blocks((ROOT / "docs" / "guides" / "kafka-tools.md").read_text(), "sh")
    commands = re.sub(r"\S+/admin", f"{tmp_path}/admin", commands).replace("/etc/kafka/config", str(node.folder))
    commands += """
        kafka-topics.sh $kafka --create --topic notes --partitions 1 >&2
        echo first | kafka-console-producer.sh $kafka --topic notes --sync --message-send-max-retries 1000
        kafka-console-consumer.sh $kafka --topic notes --partition 0 --offset earliest --max-messages 1 \\
            --timeout-ms 120000
    """
    settings = {
        "PATH": f"{scripts}:{os.environ['PATH']}",
        "KAFKA_HOME": str(node.image),
        "KAFKA_VERSION": DEFAULT_KAFKA_VERSION,
        "KAFKA_HEAP_OPTS": "-Xms1000g",  # the node's, which a tool must not take
    }
    with running_cluster(cluster):
        done = subprocess.run(["sh", "-ec", commands], env=settings, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "TransactionalId" in done.stdout
    assert done.stdout.endswith("\nfirst\n"), done.stdout + done.stderr
    assert "Exception" not in done.stdout + done.stderr
