"""A Secret in a folder as the kubelet mounts it, and Java producers with the configuration that names its files."""

import asyncio
import json
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from harness.servers.kafka import java

_PRODUCERS: Final = """
import java.io.*;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

class Producers {
    public static void main(String[] files) throws Exception {
        var configurations = new ArrayList<Properties>();
        var running = new ArrayList<Producer<String, String>>();
        for (String file : files) {
            var properties = new Properties();
            properties.load(new FileReader(file));
            configurations.add(properties);
            running.add(create(properties));
        }
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String topic; (topic = input.readLine()) != null; ) {
            var answers = new StringBuilder("answers");
            for (int i = 0; i < files.length; i++) {
                try (var created = create(configurations.get(i))) {
                    answers.append(" " + send(running.get(i), topic) + " " + send(created, topic));
                }
            }
            System.out.println(answers);
        }
    }

    static Producer<String, String> create(Properties properties) {
        return new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
    }

    static String send(Producer<String, String> producer, String topic) throws Exception {
        try {
            producer.send(new ProducerRecord<>(topic, 0, null, "bill")).get();
            return "ok";
        } catch (ExecutionException error) {
            return error.getCause().getClass().getSimpleName();
        }
    }
}
"""


@dataclass(frozen=True)
class Mount:
    """Each key is a link into ``..data``, and an update replaces that one link."""

    folder: Path

    def update(self, secret: Mapping[str, str]) -> Mount:
        """Show these values."""
        self.folder.mkdir(exist_ok=True)
        version = Path(tempfile.mkdtemp(prefix="..", dir=self.folder))
        for key, value in secret.items():
            (version / key).write_text(value)
            if not (self.folder / key).is_symlink():
                (self.folder / key).symlink_to(f"..data/{key}")
        (self.folder / "..data_tmp").symlink_to(version.name)
        (self.folder / "..data_tmp").replace(self.folder / "..data")
        return self

    def librdkafka(self) -> dict[str, Any]:
        """The configuration of a producer."""
        return dict(json.loads((self.folder / "librdkafka-producer-files.json").read_text()))


@dataclass(frozen=True)
class JavaProducers:
    """A program that has read each configuration once, and has a producer running for each."""

    process: subprocess.Popen[str]

    async def send(self, topic: str) -> dict[str, list[str]]:
        """Send a record by each running producer, and by a new one with the same configuration; their answers."""
        return await asyncio.to_thread(self._send, topic)

    def _send(self, topic: str) -> dict[str, list[str]]:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        print(topic, file=self.process.stdin, flush=True)
        log = []
        for line in self.process.stdout:
            if line.startswith("answers "):
                answers = line.split()[1:]
                return {"running": answers[::2], "new": answers[1::2]}
            log.append(line)
        raise AssertionError("".join(log)[-4000:])


@contextmanager
def java_producers(version: str, folders: Sequence[Path], scratch: Path) -> Iterator[JavaProducers]:
    """Run the program for these mounts."""
    (scratch / "Producers.java").write_text(_PRODUCERS)
    files = [str(folder / "producer-files.properties") for folder in folders]
    command = [*java(version), str(scratch / "Producers.java"), *files]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True) as process:
        try:
            yield JavaProducers(process)
        finally:
            process.kill()
