"""Two Kafka Streams applications in one JVM, with their load and the guide's steps."""

import asyncio
import hashlib
import json
import shutil
import subprocess
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Final

from confluent_kafka.admin import AdminClient

from bench.applications.application import EXAMPLES, Application, Comparison, Recovery, read_user_secret
from bench.applications.click_counting import WINDOW_MS, Click, ClickTopics, Result, compare_clicks, name_window
from bench.applications.click_producer import (
    CLICKS,
    MEMBERS,
    RATE,
    ClickProducer,
    find_partition,
    find_team,
    read_clock_ms,
)
from harness.builds.cache import cached_state
from harness.builds.jars import resolved
from harness.integration.regions import Region
from harness.integration.waiting import eventually
from harness.processes.lifecycle import Process
from harness.scenarios import kafka as clients
from harness.servers.kafka import JAVA_OPTIONS
from sluice.plan.kafka_types import TopicPartition
from sluice.versions import DEFAULT_KAFKA_VERSION

BY_TEAM: Final = "clicks-teams"
BY_USER: Final = "clicks-users"
"""The applications' ids, which are also the names of their Users."""
WEBSITE: Final = "website"
TEAM_TOTALS: Final = "team-totals"
TEAM_WINDOWS: Final = "team-windows"
USER_TOTALS: Final = "user-totals"
DEAD_LETTERS: Final = "rejected-clicks"
NOT_A_CLICK: Final = b"not a number"
"""An input value that becomes a dead letter."""

_HERE: Final = Path(__file__).parent
_SETTINGS: Final[Mapping[str, Mapping[str, str]]] = {
    BY_TEAM: {
        "processing.guarantee": "exactly_once_v2",
        "processing.exception.handler": "org.apache.kafka.streams.errors.LogAndContinueProcessingExceptionHandler",
        "errors.dead.letter.queue.topic.name": DEAD_LETTERS,
    },
    BY_USER: {"processing.guarantee": "at_least_once"},
}


class KafkaStreams(Application):
    """The applications of ``ClickCounts.java``.

    Attributes:
        protocol: the ``group.protocol`` for the next start, which is ``classic`` or ``streams``.
        ids: the applications to run.
    """

    manifests = EXAMPLES / "streams.yaml"
    # One input partition stalls. The other partition's results are committed behind the open transaction.
    shared_partitions = tuple(TopicPartition(topic, 0) for topic in (CLICKS, TEAM_TOTALS, TEAM_WINDOWS, USER_TOTALS))

    def __init__(self, folder: Path, protocol: str = "classic", ids: tuple[str, ...] = (BY_TEAM, BY_USER)) -> None:
        super().__init__(folder)
        self.protocol = protocol
        self.ids = ids
        self._state = folder / "state"
        self._process: Process | None = None
        self._producers: list[ClickProducer] = []

    async def start(self, region: Region) -> None:
        """Start the load and the applications, and wait for the first final results."""
        await self._launch(region)
        await self._wait(lambda: clients.read_topic(region.super_user, TEAM_WINDOWS), "the first window is closed")
        for id_ in self.ids:
            await self._wait(partial(_has_topic, region.super_user, f"{id_}-totals-changelog"), f"{id_} has state")

    def check_running(self) -> None:
        """Fail if the JVM has ended, or if a click was rejected."""
        assert self._process is not None
        assert self._process.running, self._process.tail()
        assert not self._producers[-1].errors, self._producers[-1].errors[0]

    async def stop(self) -> None:
        """Kill the applications, and end the load."""
        if self._process is not None:
            await asyncio.to_thread(self._process.kill)
        if self._producers:
            await asyncio.to_thread(self._producers[-1].close)

    async def resume(self, region: Region, recovery: Recovery) -> None:
        """Delete the state directory, and start with the new Secrets. The steps are the same for each recovery."""
        shutil.rmtree(self._state)
        await self._launch(region)

    async def compare(self, region: Region) -> Comparison:
        """Make the applications write their complete state to their outputs, and compare these with the input."""
        config = region.super_user
        producer = self._producers[-1]
        await asyncio.to_thread(producer.stop)
        # A total that is wrong in a store only shows in the output when its key gets another click.
        last_ms = read_clock_ms()
        await asyncio.to_thread(producer.click, range(producer.users.stop), last_ms)
        await self._close_windows(config, last_ms)
        if BY_USER in self.ids:
            await self._wait(lambda: _has_committed_all(config, BY_USER), f"{BY_USER} has committed all clicks")
        topics = await asyncio.to_thread(self._read_topics, config)
        return compare_clicks(topics, [one.acknowledged for one in self._producers], RATE)

    async def close(self) -> None:
        """Do the same as `stop`."""
        await self.stop()

    async def _launch(self, region: Region) -> None:
        class_path = await asyncio.to_thread(build_class_path)
        website = await read_user_secret(region, WEBSITE)
        producer = ClickProducer(json.loads(website["librdkafka.json"]), cluster=len(self._producers))
        self._producers.append(producer)
        # An application loads its global table before its first click, so the join doesn't depend on timing.
        await asyncio.to_thread(producer.start)
        files = [str(await self._write_properties(region, id_)) for id_ in self.ids]
        options = [*JAVA_OPTIONS, f"-Djava.io.tmpdir={self.folder}", "-Dorg.slf4j.simpleLogger.showDateTime=true"]
        self._process = Process(["java", *options, "-cp", class_path, "ClickCounts", *files], self.folder / "java.log")

    async def _write_properties(self, region: Region, id_: str) -> Path:
        secret = await read_user_secret(region, id_)
        settings = {
            "bootstrap.servers": secret["bootstrap.servers"],
            "application.id": id_,
            "group.protocol": self.protocol,
            "state.dir": str(self._state),
            **_SETTINGS[id_],
        }
        file = self.folder / f"{id_}.properties"
        lines = [secret["client.properties"], *(f"{name}={value}" for name, value in settings.items())]
        file.write_text("\n".join(lines))
        return file

    async def _close_windows(self, config: clients.Config, last_ms: int) -> None:
        """Click in a later window until the windows of ``last_ms`` are emitted, and these clicks are counted too.

        Kafka Streams only emits final results when it processes a record, and at most once a second.
        """
        producer = self._producers[-1]
        users = list({find_partition(user): user for user in producer.users}.values())
        teams = {find_team(user) for user in users}
        windows = {name_window(team, last_ms) for team in teams}
        later_ms = last_ms - last_ms % WINDOW_MS + WINDOW_MS

        def click_until_emitted() -> bool:
            nonlocal later_ms
            if windows <= dict(_read_results(config, TEAM_WINDOWS)).keys():
                return True
            later_ms += 1
            producer.click(users, later_ms)
            return False

        def are_counted() -> bool:
            totals = clients.read_topic(config, TEAM_TOTALS)
            return teams == {_decode(total.key) for total in totals if total.timestamp == later_ms}

        await self._wait(click_until_emitted, "the last windows are closed")
        await self._wait(are_counted, "the last clicks are counted")

    def _read_topics(self, config: clients.Config) -> ClickTopics:
        records = [record for record in clients.read_topic(config, CLICKS) if record.value != NOT_A_CLICK]
        return ClickTopics(
            clicks=[Click(int(_decode(one.value)), _decode(one.key), one.partition, one.timestamp) for one in records],
            teams={_decode(member.key): _decode(member.value) for member in clients.read_topic(config, MEMBERS)},
            team_totals=_read_results(config, TEAM_TOTALS),
            team_windows=_read_results(config, TEAM_WINDOWS),
            user_totals=_read_results(config, USER_TOTALS) if BY_USER in self.ids else None,
        )

    async def _wait(self, condition: Callable[[], object], what: str) -> None:
        async def ask() -> object:
            self.check_running()
            return await asyncio.to_thread(condition)

        await eventually(ask, what, pause=1)


def build_class_path() -> str:
    """Fetch the jars and compile the applications, unless they are cached. Raises if Maven or the compiler fails."""
    version = DEFAULT_KAFKA_VERSION
    jars = resolved(_HERE / "streams.pom.xml", f"kafka-streams-{version}.jar", version, f"streams-jars-{version}")
    libraries = ":".join(str(jar) for jar in sorted(jars.glob("*.jar")))
    source = _HERE / "ClickCounts.java"

    def compile_into(folder: Path) -> None:
        compiler = ["java", "-XX:TieredStopAtLevel=1", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
        subprocess.run([*compiler, "-cp", libraries, "-d", folder, source], check=True)

    stamp = hashlib.sha256(source.read_bytes() + version.encode()).hexdigest()
    return f"{cached_state('click-counts', stamp, compile_into)}:{libraries}"


def _has_topic(config: clients.Config, topic: str) -> bool:
    return topic in AdminClient(config).list_topics(timeout=30).topics


def _has_committed_all(config: clients.Config, group: str) -> bool:
    committed = clients.committed_offsets(config, group)
    ends = clients.end_offsets(config, CLICKS)
    return committed == {(CLICKS, partition): end for partition, end in ends.items()}


def _read_results(config: clients.Config, topic: str) -> list[Result]:
    return [(_decode(record.key), int(_decode(record.value))) for record in clients.read_topic(config, topic)]


def _decode(text: bytes | None) -> str:
    assert text is not None, "a record has no key or no value"
    return text.decode()
