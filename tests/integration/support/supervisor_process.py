"""Start the first process of a broker's container on a given disk, and wait for its output."""

import os
from pathlib import Path

from harness.go_programs.supervisor import supervisor
from harness.processes.lifecycle import Process
from harness.waiting import wait_until


def start_with_disk(folder: Path) -> Process:
    """The container's first process, before it is Kafka's supervisor."""
    command = [str(supervisor()), "--with-disk", str(folder), "/bin/sh", "-c", "echo Kafka starts"]
    return Process(command, folder.parent / "log", os.environ)


def wait_for_output(process: Process, what: str, times: int = 1) -> None:
    wait_until(lambda: process.tail().count(what) == times, "it has looked, and waits")
    assert process.running
