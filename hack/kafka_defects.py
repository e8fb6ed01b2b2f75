"""``python -m hack.kafka_defects VERSION``: prints which of the known defects a Kafka version has, by running it."""

import subprocess
import sys
from pathlib import Path
from typing import Final

from harness.builds.jars import POM, resolved
from harness.builds.kafka_corrections import Defect

_PROGRAM: Final = Path(__file__).with_name("KafkaDefects.java")


def original_jars(version: str) -> Path:
    """Folder with the jars of a Kafka version as they were released, without corrections."""
    return resolved(POM, f"kafka_2.13-{version}.jar", version, f"kafka-original-jars-{version}")


def find_defects(jars: Path) -> set[Defect]:
    """The defects that occur with the jars in a folder."""
    command = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{jars}/*", str(_PROGRAM)]
    done = subprocess.run(command, capture_output=True, text=True, encoding="utf-8", check=False)
    if done.returncode != 0:
        raise RuntimeError(f"`{' '.join(command)}` failed:\n{done.stderr[-4000:]}")
    return {Defect[name] for name in done.stdout.split()}


if __name__ == "__main__":
    found = sorted(defect.name for defect in find_defects(original_jars(sys.argv[1])))
    print(f"Known defects of Kafka {sys.argv[1]}: {', '.join(found) or 'none'}")
