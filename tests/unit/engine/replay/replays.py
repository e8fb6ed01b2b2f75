"""A ReplayJob with its topics and clusters."""

import json
from datetime import timedelta

from harness.simulated_engine.world import CLUSTER, NOW, World
from harness.simulation.kafka import NewRecord
from harness.simulation.kubernetes.schema import Schema
from sluice.api.objects import Key
from sluice.engine.replay import cleanup, running, suspend_resume_cancel
from sluice.engine.replay.planning import active_producers, changed_spec, estimate
from sluice.engine.replay.reconciler import ReplayJobReconciler
from sluice.engine.runtime.audit import AuditService
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.ledger import Ledger, LedgerState
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests.metadata import encode_secret_data
from sluice.worker import dry_run
from sluice.worker.assignment import Assignment
from tests.unit.engine.replay.traces import OPERATOR, Traces

JOB = Key("ReplayJob", "ns", "job")
LOGIN = {"tls": {}, "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"}}
"""How the operator logs in, so that a replay gets a password of its own."""
PASSWORD = "boss-secret"
YESTERDAY = NOW - timedelta(days=1)


class JobHandle:
    """A ReplayJob as its user sees it, with the objects that the operator makes for it."""

    def __init__(self, world):
        self._world, self.key = world, JOB

    def apply(self, uid="1", status=None, **spec):
        """Create the job. One with another ``uid`` vanishes before; one with this one loses its annotations."""
        usual = {} if "mode" in spec else {"source": {"topic": "source"}, "target": {"topic": "target"}}
        spec = {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}, **usual, **spec}
        put_object(self._world, self.key, spec, {"status": status} if status else {}, uid=uid)

    def edit(self, **spec):
        """Change fields of the job's spec; None removes one."""
        body = self._world.get(self.key)
        self._world.store({**body, "spec": body["spec"] | spec})

    def annotate(self, **tokens):
        """Ask for something, such as ``suspend``, ``resume`` or ``cancel``."""
        self._world.merge(
            self.key, {"metadata": {"annotations": {f"sluice.dev/{a}": token for a, token in tokens.items()}}}
        )

    def record(self, **annotations):
        """Admission has recorded something: ``requested_by``, ``approved_by`` or ``glass_broken_by``."""
        named = {name.replace("_", "-"): value for name, value in annotations.items()}
        self.annotate(**{n: v if isinstance(v, str) else json.dumps(v) for n, v in named.items()})

    def put_pod(self, name, status, **metadata):
        """Create or replace a pod of the workers' Job."""
        (job,) = map(self._world.get, self.workers())
        owner = {part: job[part] for part in ("apiVersion", "kind")} | {
            part: job["metadata"][part] for part in ("name", "uid")
        }
        labels = job["spec"]["template"]["metadata"]["labels"] | {
            "batch.kubernetes.io/job-name": owner["name"],
            "batch.kubernetes.io/controller-uid": owner["uid"],
        }
        metadata |= {"namespace": JOB.namespace, "name": name, "labels": labels, "ownerReferences": [owner]}
        self._world.kubernetes.put(
            {"kind": "Pod", "metadata": metadata, "spec": {"nodeName": "machine-7"}, "status": status}
        )

    def list_keys(self, *kinds):
        """The keys of the objects of these kinds in the job's namespace."""
        found = [body for kind in kinds for body in self._world.kubernetes.peek_all(kind, JOB.namespace)]
        return [Key(body["kind"], JOB.namespace, body["metadata"]["name"]) for body in found]

    @property
    def status(self):
        return self._world.status(self.key)

    @property
    def finalizers(self):
        """The job's finalizers; none if it is gone."""
        return (self._world.get(self.key) or {}).get("metadata", {}).get("finalizers", [])

    def workers(self):
        """The keys of the Kubernetes Jobs."""
        return self.list_keys("Job")

    def plan_of_workers(self):
        return Assignment.from_json(self._read_file("plan.json"))

    def pace_of_workers(self):
        return self._read_file("pace.json")

    def secret(self):
        """The data of the workers' Secret, or None."""
        found = [self._world.get(key) for key in self.list_keys("Secret") if key.name.startswith("job-")]
        return found[0].get("data", {}) if found else None

    def _read_file(self, name):
        maps = [body["data"] for body in self._world.kubernetes.peek_all("ConfigMap", JOB.namespace)]
        (found,) = [data[name] for data in maps if name in data]
        return found

    async def try_reconcile(self):
        """Reconcile once; returns the outcome or the error."""
        return await self._world.try_reconcile(self.key)

    async def reconcile(self, times=1):
        """Reconcile, and insist on success."""
        for _ in range(times):
            result = await self.try_reconcile()
            assert isinstance(result, Outcome), result
        return result

    async def expect_error(self):
        """Reconcile, and insist on an error."""
        result = await self.try_reconcile()
        assert isinstance(result, Exception), result
        return result

    async def reconcile_until(self, phase):
        """Reconcile until a phase is reached."""
        for _ in range(10):
            await self.reconcile()
            if self.status.get("phase") == phase:
                return
        raise AssertionError(f"no {phase}: {self.status}")

    @property
    def phase(self):
        return self.status["phase"]

    def message(self, type_="Ready"):
        return self._world.message(self.key, type_)


def make_replay_world(monkeypatch, *, judges_in_child=False):
    """``world.job`` is in one namespace, and its external cluster in another. ``world.traces`` are those of its Kafka.

    The topic ``source`` has three partitions of a hundred records, and ``target`` three empty ones.
    Dry runs check their records in this process, unless the child process is what a test is about.
    """

    async def judge(trial):
        return dry_run.DryRunResult.from_json(
            dry_run.run_trial(dry_run.DryRunInput.from_json(trial.to_json())).to_json()
        )

    if not judges_in_child:
        monkeypatch.setattr(estimate, "_run_trial_process", judge)

    monkeypatch.setattr(active_producers, "_PAUSE_SECONDS", 0.0)
    world = World(_start_reconciler)
    world.write_events()
    world.job, world.traces_by_address = JobHandle(world), {}
    world.traces = add_traced_kafka(world, "kafka:9092", cluster_id="cluster")
    world.kafka = world.traces.kafka
    add_source(world, "source")
    put_cluster(world, {})
    put_login(world, CLUSTER.namespace)
    _note_effects(world, monkeypatch)
    return world


def _start_reconciler(context):
    context.audit = AuditService(context)
    return ReplayJobReconciler(context)


async def start_replay(world, **spec):
    world.job.apply(**spec)
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    assert world.job.workers()


def delete_cluster(world, key):
    """Delete a cluster, which stays: its own reconciler keeps its finalizer."""
    world.merge(key, {"metadata": {"finalizers": ["sluice.dev/messagingcluster"]}})
    world.delete(key)


def add_traced_kafka(world, address, **options):
    """The `Traces` of another Kafka, which has a topic ``target``."""
    kafka = world.add_kafka(address, **options)
    kafka.super_users.add(f"User:{OPERATOR}")
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        kafka.set_password(OPERATOR, PASSWORD, mechanism)
    kafka.create_topic("target", 3, {"max.message.bytes": 1000})
    world.traces_by_address[address] = Traces(kafka)
    return world.traces_by_address[address]


def add_targets(world, *names):
    for name in names:
        world.kafka.create_topic(name, 3, {"max.message.bytes": 1000})


def add_source(world, name, records=None):
    """Create a topic, or create it again, with these records in each of three partitions."""
    if name in world.kafka.topics:
        world.kafka.delete_topic(name)
    world.kafka.create_topic(name, 3)
    write_records(world, [(b"k", b"{}")] * 100 if records is None else records, topic=name)


def write_records(world, records, time=YESTERDAY, topic="source", partitions=range(3)):
    """Write records (key and value), or so many, as one batch to each partition."""
    records = [(b"k", b"{}")] * records if isinstance(records, int) else records
    if not records:
        return
    for partition in partitions:
        world.kafka.produce(topic, partition, *(NewRecord(*one, (), time.timestamp() * 1000) for one in records))


def recreate_topic(world, name):
    """Delete ``source`` or ``target``, and create it again as it was at first."""
    if name == "source":
        add_source(world, name)
    else:
        world.kafka.delete_topic(name)
        add_targets(world, name)


def deny_operator(world, operation, resource="Cluster", name="kafka-cluster"):
    """Take one right from Sluice, if it logs in. Returns the ACL, for ``kafka.remove_acl``."""
    world.kafka.super_users.discard(f"User:{OPERATOR}")
    for each in ("Cluster", "Topic", "Group", "TransactionalId"):
        world.kafka.add_acl(OPERATOR, "All", each, "kafka-cluster" if each == "Cluster" else "*")
    return world.kafka.add_acl(OPERATOR, operation, resource, name, permission="Deny")


def find_topic_id(world, topic):
    return world.kafka.topics[topic].id


def put_cluster(world, external, namespace=CLUSTER.namespace, **spec):
    """Create or replace the external cluster."""
    spec = {"external": {"bootstrapServers": ["kafka:9092"], **external}, "allowedNamespaces": ["*"], **spec}
    put_object(world, CLUSTER._replace(namespace=namespace), spec)


def put_login(world, namespace, **more):
    """Create the Secret with which Sluice logs in."""
    data = encode_secret_data({"username": OPERATOR, "password": PASSWORD, **more})
    world.kubernetes.put({"kind": "Secret", "metadata": {"namespace": namespace, "name": "login"}, "data": data})


def put_topic(world, **spec):
    """Create or replace a Topic: of the target, unless it has another ``topicName``."""
    key = Key("Topic", CLUSTER.namespace, spec.get("topicName", "target"))
    put_object(world, key, {"clusterRef": {"name": CLUSTER.name}, **spec})


def put_object(world, key, spec, rest=None, **metadata):
    # A Rewind that was created a day ago has expired.
    created = world.now.strftime("%Y-%m-%dT%H:%M:%SZ") if spec.get("mode") == "Rewind" else "2026-11-23T00:00:00Z"
    metadata |= {"namespace": key.namespace, "name": key.name, "creationTimestamp": created}
    world.store({"kind": key.kind, "metadata": metadata, "spec": spec, **(rest or {})})


def accept_any_spec(world, monkeypatch):
    """Have the CRD accept any spec, as that of a later release accepts more."""
    monkeypatch.setitem(
        world.kubernetes.kinds[JOB.kind].schema.properties,
        "spec",
        Schema({"type": "object", "x-kubernetes-preserve-unknown-fields": True}),
    )


def _note_effects(world, monkeypatch):
    """Have ``did`` of each Kafka's traces name these functions' effects, once they are done."""

    def note(owner, name, describe):
        effect = getattr(owner, name)

        async def call(first, *arguments):
            await effect(first, *arguments)
            admin = first._topic._admin if owner is Ledger else first
            traces = world.traces_by_address[admin.settings.bootstrap_servers[0]]
            traces.did += describe(*arguments)
            if owner is Ledger and arguments[0].state is LedgerState.PLANNED:
                traces.key = arguments[0].key

        monkeypatch.setattr(owner, name, call)

    def numbers(*groups):
        return sorted(place.partition for places in groups for place in places)

    note(Ledger, "write", lambda entry: [f"entered {entry.state}"])
    note(KafkaAdmin, "delete_acls_of", lambda *_: ["rights taken"])
    note(running, "commit_starts", lambda *_: ["starts committed"])
    note(suspend_resume_cancel, "recommit_positions", lambda _, positions: [f"recommitted {numbers(positions)}"])
    note(suspend_resume_cancel, "renew_positions", lambda _, __, shards: [f"kept {numbers(*shards.values())}"])
    for module in (suspend_resume_cancel, cleanup):
        note(
            module,
            "end_transactions",
            lambda _, __, shards, written: written and [f"transactions of {shards} ended"],
        )
    for module in (changed_spec, running):
        note(
            module,
            "hand_over_positions",
            lambda _, __, of, written: written and [f"worker {n} gave {numbers(of[n])}" for n in of],
        )
