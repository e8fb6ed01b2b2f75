"""The supervisor's copy of Log4j's configuration, with a script in Kafka's place."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from harness.go_programs.supervisor import supervisor
from harness.processes.lifecycle import Process
from harness.waiting import wait_until

OPTION = "-Dlog4j2.configurationFile="
ORIGINAL = "rootLogger.level = info\nlogger.request.name = kafka.request.logger\nlogger.request.level = warn\n"


@contextmanager
def run_supervisor(folder: Path, temporary: Path) -> Iterator[Path]:
    """Runs the supervisor, and yields the configuration that it passes to its child."""
    (folder / "original").write_text(ORIGINAL)
    (folder / "server.properties").write_text("")
    child = ["sh", "-c", 'echo "$1."; exec sleep 600', "-", f"{OPTION}{folder / 'original'}"]
    environment = {
        "PATH": os.environ["PATH"],
        "TMPDIR": str(temporary),
        "SLUICE_LOG_LEVELS": str(folder / "levels"),
        "KAFKA_TERMINATION_LOG": str(folder / "termination-log"),
    }
    process = Process([str(supervisor()), str(folder / "server.properties"), *child], folder / "log", environment)
    try:
        wait_until(lambda: OPTION in process.tail(), "the child's start")
        yield Path(process.tail().partition(OPTION)[2].partition(".\n")[0])
    finally:
        process.kill()


def test_log_levels_are_set_at_the_start_and_follow_changes_to_the_file(tmp_path: Path) -> None:
    (tmp_path / "levels").write_text("kafka.request.logger=DEBUG\nroot=WARN\n${env:X}=INFO\n")
    with run_supervisor(tmp_path, tmp_path) as copy:
        assert copy.read_text().startswith(ORIGINAL)
        assert copy.read_text().endswith("logger.request.level = DEBUG\nrootLogger.level = WARN\n")
        (tmp_path / "levels").write_text("kafka.log=TRACE\n")
        wait_until(lambda: "name = kafka.log\n" in copy.read_text(), "the new logger")
        assert "DEBUG" not in copy.read_text()
        (tmp_path / "levels").unlink()
        wait_until(lambda: "kafka.log" not in copy.read_text(), "the image's levels")


def test_kafka_starts_with_the_image_s_configuration_if_the_copy_cannot_be_written(tmp_path: Path) -> None:
    with run_supervisor(tmp_path, tmp_path / "missing") as configuration:
        assert configuration == tmp_path / "original"
        assert "Kafka starts without the levels of spec.logging" in (tmp_path / "log").read_text()
