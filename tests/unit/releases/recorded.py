"""The samples that ``record.py`` has recorded from releases, and a simulation that continues a recorded state."""

import base64
import json
import lzma
import uuid
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from unittest.mock import patch

from harness.simulation.bucket import MemoryBucket
from harness.simulation.kafka import Acl
from harness.simulation.kafka.groups import Commit
from harness.simulation.kafka.security import Credential
from harness.simulation.simulation import Simulation
from harness.simulation.subject import Subject
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.engine.runtime import archives
from sluice.worker.archiver import maintenance, process

FOLDER = Path(__file__).parent
VERSIONS = tuple(sorted(path.parent.name for path in FOLDER.glob("*/writes.jsonl")))


@cache
def read_lines(version, name):
    """The samples in one of a release's files ``writes.jsonl`` and ``replays.jsonl``."""
    return [json.loads(line) for line in (FOLDER / version / f"{name}.jsonl").read_text().splitlines()]


@cache
def read_states(version):
    """A release's ``archive``, its ``installation``, and the states of each of its ``replays``."""
    return json.loads(lzma.decompress((FOLDER / version / "states.json.xz").read_bytes()))


def list_differences(stored, opened, path=""):
    """The places at which a JSON value was lost or changed. A later release may add fields."""
    if isinstance(stored, dict) and isinstance(opened, dict):
        return [
            found
            for name, value in stored.items()
            for found in list_differences(value, opened.get(name), f"{path}.{name}")
        ]
    if isinstance(stored, list) and isinstance(opened, list) and len(stored) == len(opened):
        return [
            found
            for index, value in enumerate(stored)
            for found in list_differences(value, opened[index], f"{path}[{index}]")
        ]
    return [] if stored == opened else [f"{path}: {stored!r} became {opened!r}"]


@contextmanager
def continue_state(state):
    """A simulation in which today's operator starts on the Kafka clusters, objects and bucket of a release.

    The operator starts when time passes for the first time, so a test can read the state from before.
    """

    class RecordedState(Subject):
        name = "recorded"

        def prepare(self):
            _load_state(self.simulation, state)

    with ExitStack() as stack:
        with patch.object(Simulation, "start_operator"):
            simulation = stack.enter_context(Simulation([ReplayWorkers, RecordedState], 2))
        simulation.operator = simulation.create_operator()
        yield simulation


def _load_state(simulation, state):
    # A range such as `ago: 24h` puts the time of planning into the plan's hash, so nothing may delay it.
    simulation.kubernetes.latency = None
    simulation.loop.jump(state["time"] - simulation.now)
    for index, (address, stored) in enumerate(state["kafkas"].items()):
        _load_kafka(simulation.add_kafka(address) if index else simulation.kafka, stored)
    for body in state["objects"]:
        simulation.kubernetes.put(body)
    bucket = MemoryBucket(versioned=False)
    for name, text in state["bucket"].items():
        bucket.overwrite(name, _decode(text))
    for module in (archives, process, maintenance):
        simulation.keep(patch.object(module, "open_store", lambda _, lock=None: bucket.open(lock)))
    simulation.workers.controller.signed_reader = bucket.open_signed_reader()


def _load_kafka(kafka, stored):
    kafka.cluster_id, kafka.latency = stored["id"], None
    kafka.authorizer, kafka.super_users = True, {"User:ANONYMOUS"}
    for name, its in stored["topics"].items():
        topic = kafka.create_topic(name, len(its["records"]), its["config"])
        topic.id, topic.uuid = its["id"], uuid.UUID(bytes=base64.urlsafe_b64decode(f"{its['id']}=="))
        for partition, records in enumerate(its["records"]):
            for key, value, headers, timestamp in records:
                decoded = [(header, _decode(text)) for header, text in headers]
                kafka.produce(name, partition, (_decode(key), _decode(value), decoded, timestamp))
    for group, commits in stored["groups"].items():
        kafka.commit_offsets(group, {(topic, number): Commit(*at) for topic, number, *at in commits})
    for acl in stored["acls"]:
        kafka.store_acl(Acl(*acl))
    for user, mechanism, iterations, salt, secret in stored["passwords"]:
        kafka.store_credential(user, mechanism, Credential(iterations, _decode(salt), _decode(secret)))


def _decode(text):
    return None if text is None else base64.b64decode(text)
