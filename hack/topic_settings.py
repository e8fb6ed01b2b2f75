"""``python -m hack.topic_settings``: writes Kafka's definitions of the settings of topics, read from its jars.

Only facts are taken: names, types, ranges and allowed words.
"""

import json
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from harness.builds.cache import ROOT
from harness.builds.jars import kafka_jars
from sluice.versions import KAFKA_VERSIONS

FILE: Final = ROOT / "operator" / "sluice" / "api" / "topic_settings.json"
_PROGRAM: Final = Path(__file__).with_name("TopicSettings.java")

Definitions = dict[str, dict[str, Any]]


def ask_kafka(version: str, settings: Sequence[tuple[str, str]] = ()) -> tuple[Definitions, list[Any]]:
    """The definitions of a version, and the value that it reads for each name and text; None if it refuses that."""
    command = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{kafka_jars(version)}/*", str(_PROGRAM)]
    lines = "".join(f"{json.dumps(setting)}\n" for setting in settings)
    done = subprocess.run(command, input=lines, capture_output=True, text=True, encoding="utf-8", check=False)
    if done.returncode != 0:
        raise RuntimeError(f"`{' '.join(command)}` failed:\n{done.stderr[-4000:]}")
    definitions, *values = map(json.loads, done.stdout.removesuffix("\n").split("\n"))
    return definitions, values


def format_definitions(by_version: Mapping[str, Definitions]) -> str:
    """The text of `FILE`: a line for each setting, with the versions that define it so."""
    versions: dict[str, list[str]] = {}
    for version, definitions in by_version.items():
        for name, facts in definitions.items():
            known = {key: value for key, value in facts.items() if value not in (None, [])}
            versions.setdefault(json.dumps({"name": name, **known}), []).append(version)
    lines = [json.dumps(json.loads(facts) | {"versions": versions[facts]}) for facts in versions]
    return "[\n" + ",\n".join(sorted(lines)) + "\n]\n"


if __name__ == "__main__":
    FILE.write_text(format_definitions({version: ask_kafka(version)[0] for version in KAFKA_VERSIONS}))
