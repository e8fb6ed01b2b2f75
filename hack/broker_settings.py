"""``python -m hack.broker_settings``: writes the names of broker and client settings, read from Kafka's jars."""

import json
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from harness.builds.cache import ROOT
from harness.builds.jars import kafka_jars
from sluice.versions import KAFKA_VERSIONS

FILE: Final = ROOT / "operator" / "sluice" / "plan" / "cluster" / "config" / "broker_settings.json"
_PROGRAM: Final = Path(__file__).with_name("BrokerSettings.java")


def read_names(version: str) -> dict[str, list[str]]:
    """The names that a version of Kafka defines, under the keys ``broker`` and ``client``."""
    command = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{kafka_jars(version)}/*", str(_PROGRAM)]
    done = subprocess.run(command, capture_output=True, text=True, encoding="utf-8", check=False)
    if done.returncode != 0:
        raise RuntimeError(f"`{' '.join(command)}` failed:\n{done.stderr[-4000:]}")
    names: dict[str, list[str]] = json.loads(done.stdout)
    return names


def format_names(versions: Sequence[str] = KAFKA_VERSIONS) -> str:
    """The text of `FILE`: each broker setting with its versions, and the settings that only clients have."""
    of_brokers: dict[str, list[str]] = {}
    of_clients: set[str] = set()
    for version in versions:
        names = read_names(version)
        of_clients.update(names["client"])
        for name in names["broker"]:
            of_brokers.setdefault(name, []).append(version)
    brokers = ",\n".join(f"{json.dumps(name)}: {json.dumps(of_brokers[name])}" for name in sorted(of_brokers))
    clients = ",\n".join(json.dumps(name) for name in sorted(of_clients - of_brokers.keys()))
    return f'{{"broker": {{\n{brokers}\n}},\n"client": [\n{clients}\n]}}\n'


if __name__ == "__main__":
    FILE.write_text(format_names())
