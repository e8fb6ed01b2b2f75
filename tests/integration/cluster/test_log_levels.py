"""Log levels on real nodes under real supervisors; only the kubelet, which delivers the file, is played."""

import asyncio
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from hack.kafka_loggers import FILE, format_loggers
from harness.integration.configured_kafka import RunningNode, lay_out, running_cluster
from harness.integration.waiting import eventually
from harness.servers.kafka import TESTED_VERSIONS
from sluice.api.logging import SUPERVISOR_LOGGERS, LogLevel
from sluice.kafka.admin.configs import describe_configs_request
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.log_levels import read_log_levels
from sluice.plan.cluster.config.log_levels import (
    LEVELS_FILE,
    assess_log_levels,
    format_levels_file,
    list_loggers_to_check,
)
from sluice.plan.cluster.config.logger_names import is_known_logger
from sluice.versions import DEFAULT_KAFKA_VERSION

BROKER_LOGGER = 8
LEVELS = {
    "root": LogLevel.WARN,
    "org.apache.kafka": LogLevel.FATAL,  # a parent of three loggers that the supervisor reads
    "kafka.server.KafkaRaftServer": LogLevel.INFO,
    "kafka.request.logger": LogLevel.DEBUG,  # which the image configures
}


def test_the_list_of_loggers_matches_kafkas_jars() -> None:
    assert FILE.read_text() == format_loggers(TESTED_VERSIONS), "run `python -m hack.kafka_loggers`"


async def test_levels_change_while_nodes_run_survive_a_restart_and_are_restored(tmp_path: Path) -> None:
    kafka = lay_out(tmp_path, DEFAULT_KAFKA_VERSION, combined=1, later=1)
    broker, controller = kafka.nodes.values()
    admin, file = kafka.operator(), tmp_path / "identity" / LEVELS_FILE

    async def read(node: RunningNode, loggers: Sequence[str]) -> Mapping[str, str] | None:
        port = node.ports["REPLICATION" if node.node.is_broker else "CONTROLLER"]
        try:
            return await read_log_levels(f"127.0.0.1:{port}", admin.settings.ssl_context(), node.node.id, loggers)
        except KafkaUnreachableError:
            return None

    async def wait_for_verdict(reason: str, *, is_applied: bool) -> None:
        async def has_verdict() -> bool:
            found = {one.node.name: await read(one, list_loggers_to_check(LEVELS)) for one in (broker, controller)}
            verdict = assess_log_levels(LEVELS, found)
            return (verdict.reason, verdict.is_applied) == (reason, is_applied)

        await eventually(has_verdict, pause=1)

    async def wait_for_levels(wanted: Mapping[str, str]) -> None:
        async def have_levels() -> bool:
            return [await read(node, list(wanted)) for node in (broker, controller)] == [wanted, wanted]

        await eventually(have_levels, pause=1)

    defaults = {"root": "INFO", "kafka.request.logger": "WARN", "kafka.server.ControllerServer": "INFO"}
    supervised = dict(zip(SUPERVISOR_LOGGERS, ("INFO", "INFO", "INFO", "ERROR"), strict=True))
    with running_cluster(kafka):
        await wait_for_verdict("LogLevelsPending", is_applied=False)
        await wait_for_levels(defaults | supervised)
        request = describe_configs_request([(BROKER_LOGGER, "0", None)])
        (listed,) = (await admin.read(request, "the loggers", node=0)).results
        assert [one.name for one in listed.configs if not is_known_logger(one.name)] == ["sluice.levels"]
        process, pipes = broker.broker, count_pipes_to_supervisor(broker)

        file.write_text(format_levels_file(LEVELS))
        await wait_for_verdict("Ready", is_applied=True)
        await wait_for_levels({"kafka.server.ControllerServer": "WARN", **supervised})
        assert all("Completed request" in node.log.read_text() for node in (broker, controller))
        assert (broker.broker, count_pipes_to_supervisor(broker)) == (process, pipes)

        await asyncio.to_thread(broker.container.stop)
        before = len(broker.log.read_text())
        broker.start()
        await wait_for_verdict("Ready", is_applied=True)
        informing = set(re.findall(r"^\S+ INFO \[[^]]*\] (\S+)", broker.log.read_text()[before:], re.MULTILINE))
        assert informing - {"Kafka$"} == {"KafkaRaftServer", "BrokerLifecycleManager", "QuorumState"}
        assert "brokerEpoch" in broker.termination_log.read_text()

        file.unlink()
        await wait_for_levels(defaults | supervised)
        await admin.close()


def count_pipes_to_supervisor(node: RunningNode) -> int:
    """Kafka's descriptors of the pipe that the supervisor reads: the inherited one, and that of Log4j."""
    folder = Path(f"/proc/{node.broker}/fd")
    pipe, count = (folder / "3").readlink(), 0
    for descriptor in folder.iterdir():
        try:
            count += descriptor.readlink() == pipe
        except FileNotFoundError:  # a connection that has just ended
            continue
    return count
