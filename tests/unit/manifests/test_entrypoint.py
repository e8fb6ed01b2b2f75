"""What the images' entrypoints make of their environment, and of a SIGTERM that comes early."""

import subprocess
import sys
from pathlib import Path

from harness.builds.cache import ROOT
from sluice.worker.errors import ExitCode

ENTRYPOINT = ROOT / "broker_image" / "entrypoint.sh"


def started(
    folder: Path,
    options: str = "",
    *,
    formatted: bool = True,
    java: str = "printf '%s\\n' \"$@\"",
    zone: str = "",
    settings: str = "",
) -> subprocess.CompletedProcess[str]:
    """A run of the broker's entrypoint. Scripts stand in for the supervisor and for Java, which prints its options."""
    data = folder / "data"
    files = {
        "server.properties": f"log.dirs={data}\nnode.id=7\n{settings}",
        "identity/cluster-id": "abc",
        "bin/java": f"#!/bin/sh\n{java}\n",
        # Its two uses: to wait for the disk, and to run Kafka.
        "bin/supervisor": f'#!/bin/sh\n[ "$1 $2" = "--with-disk {folder}" ] && shift 2 && exec "$@"\n'
        '[ "$1" = "$KAFKA_PROPERTIES" ] && shift && exec "$@"\n',
    }
    if formatted:
        files["data/meta.properties"] = "cluster.id=abc\nnode.id=7\n"
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    for program in ("java", "supervisor"):
        (folder / "bin" / program).chmod(0o755)
    environment = {
        "PATH": f"{folder}/bin:/usr/bin:/bin",
        "NODE_ID": "7",
        "PROCESS_ROLES": "broker",
        "KAFKA_HEAP_OPTS": "-Xms1g -Xmx1g",
        "KAFKA_JVM_OPTS": options,
        "SLUICE_RACK": zone,
        "KAFKA_HOME": str(folder),
        "KAFKA_PROPERTIES": str(folder / "server.properties"),
        "KAFKA_IDENTITY": str(folder / "identity"),
    }
    return subprocess.run(["sh", str(ENTRYPOINT)], env=environment, cwd=folder, capture_output=True, text=True)


def test_options_of_java_are_passed_on_as_they_are_even_where_they_look_like_file_names(tmp_path: Path) -> None:
    (tmp_path / "-Dagent=one").write_text("")
    done = started(tmp_path, "-Dagent=* -Dpath=/etc/*")
    assert done.returncode == 0, done.stderr
    arguments = done.stdout.splitlines()
    assert "-Dagent=*" in arguments
    assert "-Dpath=/etc/*" in arguments
    assert arguments[-2:] == ["kafka.Kafka", str(tmp_path / "server.properties")]


def test_the_zone_of_the_machine_becomes_the_rack(tmp_path: Path) -> None:
    done = started(tmp_path, zone="zone-a")
    assert done.stdout.splitlines()[-2:] == ["--override", "broker.rack=zone-a"]


def test_a_configured_rack_is_not_replaced_by_the_zone_of_the_machine(tmp_path: Path) -> None:
    done = started(tmp_path, zone="zone-a", settings="broker.rack=own\n")
    assert done.stdout.splitlines()[-1] == str(tmp_path / "server.properties")


def test_a_node_that_is_told_to_stop_while_it_formats_ends_after_the_format(tmp_path: Path) -> None:
    done = started(tmp_path, formatted=False, java='kill -TERM $PPID; mkdir data; echo "java $*"')
    assert done.returncode == 143, done.stderr  # by its own exit: process 1 isn't ended by the signal
    assert "kafka.tools.StorageTool format" in done.stdout
    assert "kafka.Kafka" not in done.stdout
    assert done.stdout.endswith("sluice: asked to stop before Kafka started\n")


def test_a_worker_that_is_told_to_stop_while_it_imports_ends_as_stopped(tmp_path: Path) -> None:
    (tmp_path / "sluice.py").write_text("import signal\nsignal.raise_signal(signal.SIGTERM)\n")
    command = [sys.executable, "-S", str(ROOT / "operator_image" / "entrypoint"), "replay-worker"]
    done = subprocess.run(command, env={"PYTHONPATH": str(tmp_path)}, capture_output=True, text=True)
    assert done.returncode == ExitCode.STOPPED, done.stderr  # by its own exit: process 1 isn't ended by the signal
