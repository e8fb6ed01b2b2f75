"""Simulates the requests to a node that don't use Kafka's protocol: its recovery's progress and its stray folders.

It also plays the nodes' log levels, which the operator reads from each node directly.
"""

from dataclasses import replace

from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.pod_status import State
from harness.simulation.subjects.users.credentials import read_secret
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.supervisors import StrayBatch, StrayEvidence, StrayFolder, SupervisorError
from sluice.kafka.tls_handshake import Handshake
from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import LogRecovery

_HEADER_BYTES = 61
_LOGS = 10_000
DELIVERY_SECONDS = 70
"""The time in which a kubelet updates the files of a Secret in a running pod."""


class PlayedImage:
    def __init__(self, simulation, nodes):
        self._simulation, self._nodes = simulation, nodes
        self._levels_files = [(float("-inf"), "")]
        """Each content that the file with the log levels has had, and since when."""
        simulation.kubernetes.watch(self._note_secret, {"Secret"})

    def _note_secret(self, _, body):
        if body["metadata"]["name"] == f"{CLUSTER.name}-identity":
            self._levels_files.append((self._simulation.now, read_secret(body).get("log-levels", "")))

    def list_loggers(self, process):
        """The levels that the supervisor has added to a node's configuration of Log4j."""
        seen = max(process.started, self._simulation.now - DELIVERY_SECONDS)
        text = next(text for since, text in reversed(self._levels_files) if since <= seen)
        return {"sluice.levels": "INFO"} | dict(line.split("=") for line in text.splitlines())

    async def read_levels(self, address, _tls, node, loggers):
        host, _, port = address.partition(":")
        process = self._find(host)
        if process is None or process.state is not State.SERVING:
            raise KafkaUnreachableError(f"{address} doesn't answer")
        assert (node, port) == (process.id, "9091" if process.is_broker else "9090")
        return {name: level for name, level in self.list_loggers(process).items() if name in loggers}

    async def shake_hands(self, host, _port, _cert_pem, _key_pem):
        """A serving broker has loaded its latest files. The theme ``keys`` has brokers that take their time."""
        process = self._find(host)
        if process is None or process.state is not State.SERVING:
            return Handshake(None, "no answer")
        name = f"{process.name.removesuffix('-0')}-listeners"
        secret = self._simulation.kubernetes.peek("Secret", CLUSTER.namespace, name)
        return Handshake(read_secret(secret).get("keystore-replication.pem"))

    async def read_recovery(self, address):
        process = self._find(address.partition(":")[0])
        if process is None or process.state in (State.OFF, State.CRASHING, State.DISK_FULL):
            raise FetchError(f"{address} doesn't answer")
        if process.state is not State.RECOVERING:
            return None
        done = (self._simulation.now - process.started) / self._nodes.recoveries[process.id]
        return LogRecovery(logs=max(1, round(_LOGS * (1 - done))), segments=1)

    async def list_stray_folders(self, host, _settings):
        return [self._describe_stray(one) for one in self._find_broker(host).strays]

    def _describe_stray(self, stray):
        last = None
        if stray.batches:
            batch = stray.batches[-1]
            last = StrayBatch(batch.last, batch.size, batch.encode()[:_HEADER_BYTES])
        deleted = stray.topic_id in self._simulation.kafka.deleted_topic_ids
        evidence = StrayEvidence(last, deleted)
        times = [batch.max_timestamp for batch in stray.batches]
        if times and min(times) >= 0:
            evidence = replace(evidence, max_timestamp_ms=max(times))
        return StrayFolder(
            name=stray.name,
            topic=stray.topic,
            partition=stray.index,
            topic_id=stray.topic_id,
            size_bytes=stray.size,
            evidence=evidence,
        )

    async def delete_stray_folders(self, host, _settings, names):
        broker = self._find_broker(host)
        deleted = [one for one in broker.strays if one.name in names]
        broker.strays = [one for one in broker.strays if one not in deleted]
        for stray in deleted:
            self._simulation.kafka.note("stray folder", broker.id, stray, None)
        self._nodes.play_soon()
        return list(names)

    def _find(self, host):
        return next((process for process in self._nodes.processes.values() if process.host == host), None)

    def _find_broker(self, host):
        process = self._find(host)
        if process is None or process.state not in (State.SERVING, State.DISK_FULL):
            raise SupervisorError(f"{host} doesn't answer")
        return self._simulation.kafka.brokers[process.id]
