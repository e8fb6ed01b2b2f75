"""Kafka's Java producer in a separate process. It runs VerifiableProducer, which prints each acknowledgement."""

import hashlib
import json
import subprocess
import threading
import time
from pathlib import Path
from typing import Any, Final

from bench.failover.writers import EVERY, Acknowledged
from harness.builds.cache import cached_folder
from harness.servers.kafka import image_folder
from sluice.kafka.settings import ConnectionSettings

_PLUGIN: Final = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy"
RETRIES: Final = "retries=2147483647\n"
"""The Java client's default. Without this setting, VerifiableProducer gives up at the first error."""
_KEYS: Final = 64
"""Enough keys that every partition receives some of them."""


def tools_jar(version: str) -> Path:
    """The jar with Kafka's tools, which the broker image doesn't contain.

    Raises RuntimeError with Maven's output if the jar can't be resolved.
    """
    artifact = f"org.apache.kafka:kafka-tools:{version}"

    def fill(folder: Path) -> None:
        command = ["mvn", "-q", "-B", _PLUGIN, f"-Dartifact={artifact}", f"-DoutputDirectory={folder}"]
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"`{' '.join(command)}` failed:\n{done.stdout[-4000:]}{done.stderr[-4000:]}")

    stamp = hashlib.sha256(artifact.encode()).hexdigest()
    return cached_folder(f"kafka-tools-{version}", stamp, fill) / f"kafka-tools-{version}.jar"


class JavaWriter(Acknowledged):
    """A Java client that writes to each partition continuously, with a configuration in Java's format."""

    def __init__(self, topic: str, partitions: int, version: str, servers: str, config: Path) -> None:
        super().__init__(partitions)
        image = image_folder(version)
        command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m"]
        command += [f"-Dlog4j2.configurationFile={image}/config/log4j2.properties"]
        command += ["-cp", f"{tools_jar(version)}:{image}/libs/*", "org.apache.kafka.tools.VerifiableProducer"]
        command += ["--bootstrap-server", servers, "--topic", topic]
        command += ["--throughput", str(int(partitions / EVERY)), "--repeating-keys", str(_KEYS)]
        command += ["--command-config", str(config)]
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        # The tool prints wall-clock times.
        self._since = time.monotonic() - time.time()
        self._thread = threading.Thread(target=self._listen, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop writing. Raises RuntimeError if it had ended before."""
        ended = self._process.poll()
        self._process.terminate()
        try:
            self._process.wait(130)  # a little longer than its delivery.timeout.ms
        finally:
            self._process.kill()
        self._thread.join()
        if ended is not None:
            raise RuntimeError(f"the Java client exited early, with exit code {ended}")

    def _listen(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            if not line.startswith("{"):  # a line of its log
                continue
            said: dict[str, Any] = json.loads(line)
            if said["name"] == "producer_send_success":
                self.note(said["partition"], said["timestamp"] / 1000 + self._since)
            elif said["name"] == "producer_send_error":
                self.lost.append(f"{said['exception']}: {said['message']}")


def bare_properties(settings: ConnectionSettings) -> str:
    """A configuration that contains only the settings for connecting and authenticating."""
    properties = {
        "security.protocol": settings.security_protocol,
        "ssl.truststore.type": "PEM",
        "ssl.truststore.certificates": settings.ca_pem or "",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.certificate.chain": settings.cert_pem or "",
        "ssl.keystore.key": settings.key_pem or "",
    }
    return RETRIES + "".join(f"{key}={value.replace(chr(10), chr(92) + 'n')}\n" for key, value in properties.items())
