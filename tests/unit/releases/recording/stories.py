"""Lets a release's operator run an installation and each ReplayJob of its manual, and copies the state on the way.

This file runs inside a release, so it may import only what each recorded release has.
"""

import base64
import copy
import json
import re
import shlex
import textwrap
from contextlib import ExitStack, contextmanager
from datetime import datetime
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from unittest.mock import patch

import yaml

from sluice.api.objects import KINDS, Key
from sluice.api.replay import ReplayJobSpec
from sluice.api.tenant import Tenant
from sluice.engine.runtime import archives
from sluice.plan.replay.confirmations import hash_confirmations
from sluice.plan.replay.ledger_key import ledger_key, run_name
from sluice.worker.archiver import maintenance, process

SIMULATION = "harness.simulation" if Path("harness").is_dir() else "tests.simulation"
_COMMAND = r"kubectl sluice ((?:replay create|group (?:redrive|rewind|dismiss)) [a-zA-Z][^`\n]*)"
_FILLED_IN = {
    r"\bNAME\b": "again",
    r"\bTARGET\b": "orders-copy",
    r"\bHEADER=REASON\b": "__connect.errors.exception.class.name=UnknownArticle",
    r'"\$\(.*\)"': "0:3,0:7",
    r" --(dry-run|yes|context \w+)\b": "",
    r"\s+": " ",
}
"""Values for the manual's placeholders. Flags that don't describe the replay are removed."""
NOW = "2027-01-05T08:00:00Z"
"""The time of the replays, which is after all times in the manual."""
_RECORD_TIMES = ("2013-02-02T12:00:00Z", "2013-02-15T12:00:00Z", "2026-12-01T12:00:00Z", "2027-01-05T07:30:00Z")
_SNAPSHOT_TIMES = ("2026-12-25T13:00:00Z", "2026-12-25T23:07:43Z")
_ADDRESS = "kafka.example:9092"
_SECOND_ADDRESS = "second.example:9092"
_PARTITIONS = 3
_FOREVER = {"retention.ms": "-1"}
_FUTURE_TIMES = {"message.timestamp.after.max.ms": str(30 * 86_400_000)}


def list_examples():
    """The manifests and the commands that create a ReplayJob, each once, with the first file that contains it."""
    examples = {}
    for path in (Path("README.md"), *sorted(Path("docs").rglob("*.md")), *sorted(Path("examples").rglob("*.*"))):
        if path.suffix not in (".md", ".yaml", ".sh"):
            continue
        text = path.read_text()
        for manifest in _find_manifests(path, text):
            examples.setdefault(json.dumps(manifest, sort_keys=True), {"file": str(path), "manifest": manifest})
        for command in re.findall(_COMMAND, text.replace("\\\n", " ")):
            words = _fill_in(command)
            examples.setdefault(words, {"file": str(path), "command": shlex.split(words, comments=True)})
    return list(examples.values())


def _find_manifests(path, text):
    blocks = [text] if path.suffix == ".yaml" else re.findall(r"(?ms)^ *```\w*\n(.*?)^ *```", text)
    for block in blocks:
        if "kind: ReplayJob" in block:
            yield from (one for one in yaml.safe_load_all(textwrap.dedent(block)) if one["kind"] == "ReplayJob")


def _fill_in(command):
    for pattern, value in _FILLED_IN.items():
        command = re.sub(pattern, value, command)
    return command.strip()


def record_replay(example):
    """Run an example, and return it with its hashes and with the state before it, at its approval and after it."""
    with make_simulation() as simulation:
        recorder = ReplayRecorder(simulation, copy.deepcopy(example))
        recorder.prepare()
        return recorder.run()


def record_installation():
    """The state of a cluster with two logins of a User, a hold, a deletion window, snapshots and an Archive."""
    with make_simulation() as simulation:
        recorder = _StateRecorder(simulation, "shop", "demo")
        recorder.add_cluster("shop", "demo", _ADDRESS, retention={"classes": [{"name": "standard", "keep": "7d"}]})
        recorder.jump_to(_to_seconds(NOW))
        trimming = {"class": "standard", "untilConsumedBy": {"groups": ["billing"], "atMost": "14d"}}
        recorder.apply("Topic", "orders", partitions=1, retention=trimming)
        recorder.apply("Topic", "departures", partitions=1, retention={"class": "standard"})
        recorder.apply("Topic", "old", partitions=1, deletionPolicy="Delete", deletionWindow="30d")
        acls = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
        recorder.apply("User", "auditor", authentication="SCRAM-SHA-512", acls=acls)
        simulation.wait(10)
        for topic in ("orders", "departures", "old"):
            simulation.kafka.produce(topic, 0, b"first", b"second")
        simulation.kafka.commit("billing", {("orders", 0): 1})
        recorder.add_billing(snapshots={"every": "1h", "keep": 48})
        recorder.add_archive()
        recorder.apply("RetentionHold", "case", topics=["departures"], reason="a lawsuit")
        simulation.delete(Key("Topic", "shop", "old"))
        simulation.annotate(Key("User", "shop", "auditor"), {"sluice.dev/rotate": "1"})
        simulation.wait(120)
        return recorder.dump()


def intervene_in_replays():
    """Bring replays into the states that histories rarely reach, so that their writes can be collected."""
    rewind = {"mode": "Rewind", "rewind": {"group": "billing", "to": {"at": "Earliest"}}}
    slow = {"source": {"topic": "orders"}, "target": {"topic": "copy"}, "pace": {"recordsPerSecond": 1}}
    glass = ("break-glass", "Running")
    for spec, steps in (
        (rewind, [("break-glass", "Completed"), ("undo", "Undone")]),
        (rewind, [("cancel", "Cancelled")]),
        (slow, [glass, ("suspend", "Suspended"), ("resume", "Running"), ("revoke", "Cancelled")]),
        (slow, [glass, (None, "Failed")]),
    ):
        manifest = {"metadata": {"name": "job"}, "spec": {"clusterRef": {"name": "demo"}, **spec}}
        with make_simulation() as simulation:
            recorder, key = ReplayRecorder(simulation, {"manifest": manifest}), Key("ReplayJob", "default", "job")
            recorder.prepare()
            simulation.apply(*key, manifest["spec"], user="ann")
            recorder.await_phase(key, "AwaitingApproval")
            for verb, phase in steps:
                if verb:
                    simulation.annotate(key, {f"sluice.dev/{verb}": simulation.write_date(simulation.now)}, user="bob")
                else:
                    _move_positions_back(simulation)
                recorder.await_phase(key, phase)


def _move_positions_back(simulation):
    simulation.wait(20)
    (workers,) = [group for name, group in simulation.kafka.groups.items() if name.startswith("sluice-replay")]
    simulation.annotate(Key("ReplayJob", "default", "job"), {"sluice.dev/suspend": "1"})
    simulation.wait(20)
    simulation.kafka.store_offsets(workers, {place: at._replace(offset=0) for place, at in workers.commits.items()})
    simulation.annotate(Key("ReplayJob", "default", "job"), {"sluice.dev/resume": "1"})


@contextmanager
def make_simulation():
    workers = import_module(f"{SIMULATION}.subjects.replays.workers").ReplayWorkers
    bucket = import_module(f"{SIMULATION}.bucket").MemoryBucket(versioned=False)
    with ExitStack() as stack:
        # The operator keeps the function that it finds at its start, and the real one would connect to S3.
        for module in (archives, process, maintenance):
            stack.enter_context(patch.object(module, "open_store", lambda _, lock=None: bucket.open(lock)))
        simulation = stack.enter_context(import_module(f"{SIMULATION}.simulation").Simulation([workers], 1))
        simulation.bucket, simulation.workers.controller.signed_reader = bucket, bucket.open_signed_reader()
        yield simulation


def _to_seconds(time):
    return datetime.fromisoformat(time).timestamp()


def _encode(data):
    return None if data is None else base64.b64encode(data).decode()


class _StateRecorder:
    """A simulation without random delays, and one namespace with a cluster."""

    def __init__(self, simulation, namespace, cluster):
        self.simulation, self.namespace, self.cluster = simulation, namespace, cluster
        self.kafkas = {_ADDRESS: simulation.kafka}
        self.bucket = simulation.bucket
        simulation.kubernetes.latency = simulation.kafka.latency = None

    def jump_to(self, seconds):
        self.simulation.loop.jump(seconds - self.simulation.now)

    def apply(self, kind, name, **spec):
        applied = self.simulation.apply(kind, self.namespace, name, {"clusterRef": {"name": self.cluster}, **spec})
        assert applied, self.simulation.notices[-1]

    def add_cluster(self, namespace, name, address, **fields):
        self.simulation.kubernetes.put({"kind": "Namespace", "metadata": {"name": namespace}})
        spec = {"external": {"bootstrapServers": [address]}, "allowedNamespaces": [self.namespace]}
        if "all_names" in Tenant.model_fields:  # since 0.7.0
            spec["tenants"] = [{"namespace": "*", "allNames": True}]
        self.kafkas[address].authorizer, self.kafkas[address].super_users = True, {"User:ANONYMOUS"}
        spec |= {"replayPolicy": {"approvals": 1}, "probe": {"enabled": False}, **fields}
        assert self.simulation.apply("MessagingCluster", namespace, name, spec), self.simulation.notices[-1]
        self.simulation.wait(2)

    def add_dead_letters(self):
        self.simulation.kafka.create_topic("orders-dlq", 1, _FOREVER)
        for offset in range(12):
            origin = {"topic": "orders", "partition": "2", "offset": str(offset)}
            origin["exception.class.name"] = "InvalidOrder" if offset in (3, 7) else "UnknownArticle"
            headers = tuple((f"__connect.errors.{name}", text) for name, text in origin.items())
            self.simulation.kafka.produce("orders-dlq", 0, (f"customer-{107 + offset}", b"{}", headers))

    def add_billing(self, **fields):
        self.add_dead_letters()
        dead_letters = {"topic": "orders-dlq", "format": "Connect"}
        self.apply("ConsumerGroup", "billing", topics=["orders"], deadLetters=dead_letters, **fields)

    def add_archive(self):
        simulation = self.simulation
        secrets = {"bucket": {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}, "root": {"key": "01" * 32}}
        for name, texts in secrets.items():
            data = {key: _encode(text.encode()) for key, text in texts.items()}
            metadata = {"namespace": self.namespace, "name": name}
            simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})
        root_key = import_module(f"{SIMULATION}.bucket").make_root_key()
        self.apply(
            "Archive",
            "main",
            topics={"names": ["orders", "departures"]},
            storage={"url": self.bucket.url, "secretName": "bucket"},
            encryption={"secretName": "root", "confirmedCopy": root_key.name},
            keep="400d",
        )
        simulation.wait(90)

    def dump(self):
        kubernetes = self.simulation.kubernetes
        return {
            "time": self.simulation.now,
            "kafkas": {address: _dump_kafka(kafka) for address, kafka in self.kafkas.items()},
            "objects": [copy.deepcopy(body) for kind in ("Secret", *KINDS) for body in kubernetes.peek_all(kind)],
            "bucket": {name: _encode(self.bucket.read(name)) for name in self.bucket.objects},
        }


class ReplayRecorder(_StateRecorder):
    """The clusters, topics and groups that one example refers to."""

    def __init__(self, simulation, example):
        self.example, self.text = example, json.dumps(example)
        if command := example.get("command"):
            flags = dict(pairwise(command))
            namespace, cluster = flags.get("-n", "default"), flags.get("--cluster", "demo")
        else:
            namespace = example["manifest"]["metadata"].setdefault("namespace", "default")
            cluster = example["manifest"]["spec"]["clusterRef"]["name"]
        super().__init__(simulation, namespace, cluster)

    def prepare(self):
        simulation = self.simulation
        self.jump_to(_to_seconds(_SNAPSHOT_TIMES[0]) - 60)
        self.add_cluster(self.namespace, self.cluster, _ADDRESS)
        for topic in ("orders", "departures"):
            self._add_source(topic)
        if "billing" in self.text:
            self.add_billing()
        if "snapshot" in self.text:
            self._take_snapshots()
        self.jump_to(_to_seconds(NOW) - 600)
        self._commit_offsets()
        if "archive" in self.example.get("manifest", {}).get("spec", {}).get("source", ()) or "--archive" in self.text:
            self.add_archive()
        simulation.wait(20)
        if command := self.example.get("command"):
            self.example["manifest"] = self._print_manifest(command)
        self._add_topics(self.example["manifest"]["spec"])
        simulation.wait(10)

    def run(self):
        simulation, manifest = self.simulation, self.example["manifest"]
        key = Key("ReplayJob", self.namespace, manifest["metadata"]["name"])
        states = {"before": self.dump()}
        self.jump_to(_to_seconds(NOW))
        assert simulation.apply_manifest(manifest, user="ann"), simulation.notices[-1]
        status = self.await_phase(key, "AwaitingApproval")
        plan_hash = (status.get("plan") or status["rewind"])["hash"]

        # The operator reacts to the approval immediately, so only a watch sees the object before that.
        states["approved"], versions = self.dump(), []
        simulation.kubernetes.watch(lambda _, body: versions.append(body), {"ReplayJob"})
        assert simulation.annotate(key, {"sluice.dev/approve": plan_hash}, user="bob"), simulation.notices[-1]
        approved = next(one for one in versions if "sluice.dev/approved-by" in one["metadata"]["annotations"])
        others = [one for one in states["approved"]["objects"] if one["kind"] != "ReplayJob"]
        states["approved"]["objects"] = [*others, _drop_managed_fields(approved)]

        status = self.await_phase(key, "Completed")
        simulation.wait(10)
        states["finished"] = self.dump()
        spec = ReplayJobSpec.model_validate(approved["spec"])
        in_ledger = ledger_key(key.namespace, key.name, spec)
        return self.example | {
            "specWithDefaults": approved["spec"],
            "ledgerKey": in_ledger,
            "runName": run_name(in_ledger),
            "confirmationHash": hash_confirmations(spec),
            "planHash": plan_hash,
            "appliedAt": _to_seconds(NOW),
            "records": status.get("progress", {}).get("records"),
            "states": states,
        }

    def await_phase(self, key, phase):
        for _ in range(60):
            self.simulation.wait(2)
            if (status := self.simulation.get_status(key)).get("phase") == phase:
                return status
        raise AssertionError(f"{self.example} isn't {phase}: {self.simulation.get_condition(key)}")

    def _run_command(self, *words):
        result = self.simulation.command(*words, ctrl_c=60)
        assert result.exit_code == 0, (words, result.output)
        return result.stdout

    def _add_source(self, topic):
        self.simulation.kafka.create_topic(topic, _PARTITIONS, _FOREVER | _FUTURE_TIMES)
        headers = (("country", b"SE"), ("carrier", b"HA"))
        if "sluice-replay-job" in self.text:
            headers += (("sluice-replay-job", b"shop/inc-4711"),)
        for partition in range(_PARTITIONS):
            # The manual moves a group to offset 38 of this partition.
            times = sorted(_RECORD_TIMES * (10 if (topic, partition) == ("orders", 2) else 1))
            for number, time in enumerate(times):
                value = json.dumps({"id": "lamp", "cents": 15000, "amount": 150})
                key = "customer-7" if "customer-7" in self.text else f"customer-{7 + number + 50 * partition}"
                record = (key, value, headers, _to_seconds(time) * 1000)
                self.simulation.kafka.produce(topic, partition, record)

    def _commit_offsets(self):
        for group, topic in (("billing", "orders"), ("departure-board", "departures")):
            if group in self.text:
                self.simulation.kafka.commit(group, {(topic, number): 4 for number in range(_PARTITIONS)})

    def _print_manifest(self, command):
        if "--topic-id=OLD_ID" in command:
            kafka, topic = self.simulation.kafka, command[command.index("--source") + 1]
            command[command.index("--topic-id=OLD_ID")] = f"--topic-id={kafka.topics[topic].id}"
            kafka.delete_topic(topic)
            kafka.create_topic(topic, _PARTITIONS, _FOREVER)
        self.example["printedAt"] = self.simulation.now
        manifest = json.loads(self._run_command(*command, "-o", "json"))
        manifest["metadata"].setdefault("namespace", self.namespace)
        return manifest

    def _add_topics(self, spec):
        kafka, source, target = self.simulation.kafka, spec.get("source", {}), spec.get("target", {})
        routes = spec.get("redrive", {}).get("topics", ())
        sources = [one["topic"] for one in (source, *source.get("topics", ())) if "topic" in one]
        if "orders-dlq" in sources and "orders-dlq" not in kafka.topics:
            self.add_dead_letters()
        for topic in (*sources, *(route["origin"] for route in routes)):
            if topic not in kafka.topics:
                self._add_source(topic)

        if other := target.get("clusterRef"):
            kafka = self.kafkas[_SECOND_ADDRESS] = self.simulation.add_kafka(_SECOND_ADDRESS)
            kafka.latency = None
            self.add_cluster(other.get("namespace", self.namespace), other["name"], _SECOND_ADDRESS)
        targets = [one.get("topic") for one in (target, *target.get("topics", ()))]
        targets += [route.get("target") for route in routes]
        targets += [spec.get("validation", {}).get("deadLetterTopic"), *(sources if other else ())]
        for topic in filter(None, targets):
            if topic not in kafka.topics:
                kafka.create_topic(topic, _PARTITIONS, _FOREVER)
        if "validation" in spec or "migrations" in target:
            self._add_schema(source["topic"], id="string", cents="number")
            self._add_schema(target["topic"], id="string", **({"total": "number"} if "migrations" in target else {}))

    def _add_schema(self, topic, **types):
        properties = {name: {"type": type_} for name, type_ in types.items()}
        definition = json.dumps({"type": "object", "properties": properties, "required": list(types)})
        schema = {"format": "JSONSchema", "definition": definition}
        self.apply("Topic", topic, partitions=_PARTITIONS, config=_FOREVER, schema=schema)

    def _take_snapshots(self):
        self.simulation.kafka.commit("billing", {("orders", number): 1 for number in range(_PARTITIONS)})
        self.simulation.wait(10)
        for time in _SNAPSHOT_TIMES:
            self.jump_to(_to_seconds(time))
            self._run_command("group", "snapshot", "billing", "-n", self.namespace)


def _drop_managed_fields(body):
    return body | {"metadata": {name: value for name, value in body["metadata"].items() if name != "managedFields"}}


def _dump_kafka(kafka):
    topics = {
        name: {"id": topic.id, "config": dict(topic.config), "records": list(map(_dump_records, topic.partitions))}
        for name, topic in kafka.topics.items()
        if not name.startswith("__")
    }
    groups = {
        name: [[*place, commit.offset, commit.metadata] for place, commit in group.commits.items()]
        for name, group in kafka.groups.items()
    }
    passwords = [
        [user, mechanism, known.iterations, _encode(known.salt), _encode(known.secret)]
        for user, by_mechanism in kafka.credentials.items()
        for mechanism, known in by_mechanism.items()
    ]
    acls = sorted(map(list, kafka.acls))
    return {"id": kafka.cluster_id, "topics": topics, "groups": groups, "acls": acls, "passwords": passwords}


def _dump_records(partition):
    return [
        [_encode(one.key), _encode(one.value), [[name, _encode(value)] for name, value in one.headers], one.timestamp]
        for one in partition.records()
    ]
