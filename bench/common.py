"""Code that all benchmarks share: the brokers' JVM options, and storing and printing results."""

import asyncio
import json
import os
import platform
import re
from collections.abc import Awaitable, Callable, Container, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, Protocol

import confluent_kafka
from rich.console import Console
from rich.table import Table

from sluice import __version__
from sluice.kafka.errors import KafkaError
from sluice.versions import DEFAULT_KAFKA_VERSION

JVM: Final = ("-Xms1g", "-Xmx1g", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Djava.awt.headless=true")
"""The same options as in Sluice's broker image."""


class Results(Protocol):
    """The results of a benchmark."""

    def figures(self) -> Mapping[str, float]:
        """The figures by name."""

    def table(self) -> Table:
        """The results as a table for the terminal."""


def versions() -> dict[str, str]:
    """The versions of Sluice and of the software that it is measured with."""
    return {
        "sluice": __version__,
        "kafka": DEFAULT_KAFKA_VERSION,
        "librdkafka": confluent_kafka.libversion()[0],
        "python": platform.python_version(),
    }


async def until(condition: Callable[[], Awaitable[bool]]) -> None:
    """Wait until the condition is true, ignoring Kafka's errors. Raises TimeoutError after two minutes."""
    async with asyncio.timeout(120):
        while True:
            try:
                if await condition():
                    return
            except KafkaError:
                pass
            await asyncio.sleep(0.02)


def keep(file: Path, written: Mapping[str, Any]) -> None:
    """Replace the result file atomically."""
    file.parent.mkdir(exist_ok=True)
    draft = file.with_suffix(".part")
    draft.write_text(json.dumps(written, indent=2) + "\n")
    draft.replace(file)


def keep_part(file: Path, part: str, figures: Mapping[str, float], measured: object) -> None:
    """Write the figures and measurements of one part. The result file keeps the other parts."""
    before = json.loads(file.read_text()) if file.exists() else {"figures": {}}
    processor = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    this = {
        "measured": measured,
        "versions": versions(),
        "machine": {"cores": os.cpu_count(), "processor": processor[1] if processor else platform.machine()},
        "date": datetime.now(UTC).date().isoformat(),
    }
    keep(file, {**before, "figures": {**before["figures"], **figures}, part: this})


def tell(console: Console, results: Results, file: Path) -> None:
    """Print the table and the figures."""
    console.print(results.table())
    print_figures(console, results.figures(), (), file)


def print_figures(console: Console, figures: Mapping[str, object], missed: Container[str], file: Path) -> None:
    """Print the figures with their missed goals, and the path of the result file."""
    for name, value in figures.items():
        console.print(f"{name} = {value}{' (MISSES its goal)' if name in missed else ''}")
    console.print(f"written to {os.path.relpath(file)}")
