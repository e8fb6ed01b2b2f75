"""The Flink job as a process, which contains its own Flink cluster on loopback."""

import hashlib
import json
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final
from urllib.request import Request, urlopen

from bench.applications.guide_settings import read_guide_settings
from harness.builds.cache import cached_state
from harness.builds.jars import resolved
from harness.processes.lifecycle import Process, free_port
from harness.waiting import PATIENCE, wait_until
from sluice.versions import DEFAULT_KAFKA_VERSION

_HERE: Final = Path(__file__).parent
_JVM: Final = (
    "-Xmx512m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
    "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
    "-Dorg.slf4j.simpleLogger.log.org.apache.kafka=warn",
)
_ADDRESSES: Final = (
    "rest.address",
    "rest.bind-address",
    "jobmanager.rpc.address",
    "jobmanager.bind-host",
    "taskmanager.host",
    "taskmanager.bind-host",
)


class FlinkJob:
    """A run of ``NumberVisits``. A run that starts from a savepoint or checkpoint has new uids for source and sink."""

    def __init__(self, folder: Path, secret: Mapping[str, str], state: Path | None = None) -> None:
        self._savepoints = folder / "savepoints"
        self._checkpoints = folder / "checkpoints"
        self._port = free_port()
        settings = read_guide_settings("execution.checkpointing.interval") | dict.fromkeys(_ADDRESSES, "127.0.0.1")
        settings |= {
            "rest.port": str(self._port),
            "io.tmp.dirs": str(folder),
            "execution.checkpointing.dir": self._checkpoints.as_uri(),
            # Two sinks write to each partition, so one's committed records can follow the other's open transaction.
            "parallelism.default": "2",
        }
        if state is not None:
            settings["execution.state-recovery.path"] = state.as_uri()
            settings["execution.state-recovery.ignore-unclaimed-state"] = "true"  # --allowNonRestoredState
        client_file = folder / "client.properties"
        client_file.write_text(secret["client.properties"])
        settings_file = folder / "flink.properties"
        settings_file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        command = ["java", *_JVM, f"-Djava.io.tmpdir={folder}", "-cp", _build_class_path(), "NumberVisits"]
        command += [str(client_file), str(settings_file), "first" if state is None else "recovered"]
        self.process = Process(command, folder / "flink.log")

    def check(self) -> None:
        """Raise RuntimeError if the job has ended."""
        if not self.process.running:
            raise RuntimeError(f"Flink ended with exit code {self.process.exit_code}:\n{self.process.tail()}")

    def list_checkpoints(self) -> dict[Path, float]:
        """The retained checkpoints, with the Unix times at which their ``_metadata`` files were written."""
        return {file.parent: file.stat().st_mtime for file in self._checkpoints.glob("*/chk-*/_metadata")}

    def stop_with_savepoint(self) -> Path:
        """Stop the job as ``flink stop`` does, and return the savepoint."""
        (job,) = self._request("/jobs")["jobs"]
        options = {"targetDirectory": self._savepoints.as_uri(), "drain": False}
        request_id = self._request(f"/jobs/{job['id']}/stop", options)["request-id"]
        outcome: dict[str, Any] = {}

        def has_ended() -> bool:
            # Flink shuts down as soon as it has reported the outcome, so this can't be asked again.
            outcome.update(self._request(f"/jobs/{job['id']}/savepoints/{request_id}").get("operation") or {})
            return bool(outcome)

        wait_until(has_ended, "Flink has taken a savepoint", every=1)
        if "location" not in outcome:
            raise RuntimeError(f"Flink didn't stop with a savepoint: {outcome}")
        self.process.kill()
        return self._savepoints / Path(outcome["location"]).name

    def _request(self, path: str, body: Mapping[str, object] | None = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        request = Request(f"http://127.0.0.1:{self._port}{path}", data, {"Content-Type": "application/json"})
        with urlopen(request, timeout=PATIENCE) as response:  # noqa: S310
            return json.load(response)


def _build_class_path() -> str:
    jars = resolved(_HERE / "pom.xml", "flink-clients-2.2.1.jar", DEFAULT_KAFKA_VERSION, "flink-job")
    source = _HERE / "NumberVisits.java"

    def compile_job(folder: Path) -> None:
        compiler = ["java", "-XX:TieredStopAtLevel=1", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
        libraries = ":".join(map(str, sorted(jars.glob("*.jar"))))
        subprocess.run([*compiler, "-cp", libraries, "-d", folder, source], check=True)

    stamp = hashlib.sha256(source.read_bytes() + (jars / ".stamp").read_bytes()).hexdigest()
    return f"{cached_state('flink-classes', stamp, compile_job)}:{jars}/*"
