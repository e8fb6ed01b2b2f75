"""A Kafka Connect worker with Debezium's plugins, and its REST API."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final
from urllib.request import Request, urlopen

from bench.applications.guide_settings import read_guide_settings
from bench.replay.peers import MIRRORMAKER, connect_jars
from harness.builds.jars import resolved
from harness.processes.lifecycle import Process, free_port
from harness.servers.kafka import LOG4J
from harness.waiting import PATIENCE, wait_until

_HERE: Final = Path(__file__).parent
_PLUGINS: Final = {
    "source": "debezium-connector-postgres-3.7.1.Final.jar",
    "sink": "debezium-connector-jdbc-3.2.0.Final.jar",
}
_JVM: Final = ("-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", f"-Dlog4j2.configurationFile={LOG4J}")
_SETTINGS: Final = {
    "group.id": "connect-cluster",
    "config.storage.topic": "connect-configs",
    "offset.storage.topic": "connect-offsets",
    "exactly.once.source.support": "enabled",
    "key.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "plugin.discovery": "service_load",
    # With the default of a minute, the sink would repeat most of a round, and so hide offsets that are too far ahead.
    "offset.flush.interval.ms": "1000",
}


class ConnectWorker:
    """A worker as in the guide to Kafka Connect, with the files of its User's Secret. It keeps nothing on disk."""

    def __init__(self, folder: Path, secret: Mapping[str, str], status_topic: str) -> None:
        self.url = f"http://127.0.0.1:{free_port()}"
        settings = _SETTINGS | read_guide_settings("consumer.isolation.level")
        settings |= {"listeners": self.url, "plugin.path": str(_link_plugins(folder / "plugins"))}
        settings["status.storage.topic"] = status_topic
        lines = [f"{name}={value}" for name, value in settings.items()]
        for client in ("", "producer.", "consumer.", "admin."):
            lines += [client + line for line in secret["client.properties"].splitlines()]
        properties = folder / "connect.properties"
        properties.write_text("\n".join(lines) + "\n")
        command = ["java", *_JVM, "-cp", f"{connect_jars()}/*", "org.apache.kafka.connect.cli.ConnectDistributed"]
        self.process = Process([*command, str(properties)], folder / "connect.log")

    def request(self, method: str, path: str, body: Mapping[str, str] | None = None) -> Any:
        """The JSON of a response, or None if it is empty. Raises OSError if the request fails."""
        data = None if body is None else json.dumps(body).encode()
        request = Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)  # noqa: S310
        with urlopen(request, timeout=PATIENCE) as response:  # noqa: S310
            return json.loads(response.read() or "null")

    def put(self, path: str, body: Mapping[str, str] | None = None) -> None:
        """Send a PUT request until it succeeds, because a worker rejects requests while it starts or rebalances."""
        errors: list[OSError] = []

        def is_accepted() -> bool:
            self.check()
            try:
                self.request("PUT", path, body)
            except OSError as error:
                errors.append(error)
                return False
            return True

        wait_until(is_accepted, lambda: f"PUT {path}: {errors[-1]}\n{self.process.tail()}", every=1)

    def check(self) -> None:
        """Raise RuntimeError if the worker has ended."""
        if not self.process.running:
            raise RuntimeError(f"Connect ended with exit code {self.process.exit_code}:\n{self.process.tail()}")

    def check_connectors(self) -> None:
        """Raise RuntimeError if the worker has ended, or if a connector or a task has failed."""
        self.check()
        connectors = self.request("GET", "/connectors?expand=status").values()
        parts = [part for one in connectors for part in (one["status"]["connector"], *one["status"]["tasks"])]
        if traces := [part["trace"] for part in parts if part["state"] == "FAILED"]:
            raise RuntimeError("\n".join(["a connector has failed:", *traces]))


def _link_plugins(folder: Path) -> Path:
    """Give each plugin its own directory in ``folder``, because the two need different versions of Debezium."""
    folder.mkdir(exist_ok=True)
    for name, jar in _PLUGINS.items():
        if not (folder / name).exists():
            (folder / name).symlink_to(resolved(_HERE / f"{name}.pom.xml", jar, MIRRORMAKER, f"debezium-{name}"))
    return folder
