"""The harness of the engine's unit tests: the product's own clients on the test doubles of Kubernetes and Kafka.

`World` has both, and the reconcilers that a test calls by hand. It is the only harness of this level: a subject adds
plain functions that take the world, and recording stubs.
The packages ``harness.simulation.kafka`` and ``harness.simulation.kubernetes`` say how to set up states and faults.
"""

import asyncio
import base64
import copy
import hashlib
import json
import random
from collections import Counter
from contextlib import ExitStack, asynccontextmanager, contextmanager
from datetime import UTC, datetime
from functools import cache, partial
from types import SimpleNamespace
from unittest.mock import AsyncMock, patch

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from harness.simulated_engine.patches import UNTIL_TEST_ENDS
from harness.simulation.bucket import MemoryBucket, MemoryVault, make_root_key
from harness.simulation.kafka import Acl, Kafka, Network
from harness.simulation.kubernetes import OPERATOR, ApiError, ApiServer
from harness.simulation.kubernetes.values import copy_value
from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS, Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.archives import OpenArchives
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.settings import Settings
from sluice.journal import audit, internal_topic, ledger
from sluice.kafka import connection_attempt
from sluice.kafka.admin import requests
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.token_sources import AwsIam
from sluice.kafka.tokens import Token
from sluice.observability.events import Events
from sluice.observability.metrics import Metrics

NOW = datetime(2026, 11, 24, tzinfo=UTC)
CLUSTER = Key("MessagingCluster", "kafka", "demo")
ADDRESS = "a:1"
BUCKET = "s3://memory/archive"
SLUICE = "User:ANONYMOUS"
"""Sluice's principal in a cluster whose spec has no authentication."""
OWN_SLUICE = "User:sluice-operator"
"""Sluice's principal in a cluster with node pools."""
_JOURNAL = (audit.TOPIC, ledger.TOPIC)
_PBKDF2 = hashlib.pbkdf2_hmac


def make_context(kubernetes, make_admin):
    """A context on an API server. Its index is empty, and its clock stands at `NOW`."""
    kube, index = kubernetes.client(), Index()
    return Context(
        kube=kube,
        clusters=KafkaClients(kube, index, make_admin),
        index=index,
        events=Events(kube, instance="test"),
        metrics=Metrics(),
        settings=Settings(namespace="sluice", identity="test"),
        clock=lambda: NOW,
        enqueue=lambda _: None,
        fence=lambda: None,
    )


@cache
def _create_operator_certificate():
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, OWN_SLUICE.removeprefix("User:"))])
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, NOW, NOW.replace(year=2036))
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


def _salt_cheaply(digest, password, salt, iterations):
    """Thousands of iterations for each password would be most of many tests' time."""
    return _PBKDF2(digest, password, b"%b %d" % (salt, iterations), 1)


def refuse_writes(kubernetes, key, code, reason, message):
    """Have the API server refuse all writes of an object, until ``before_write`` is set again."""

    def refuse(request):
        if request.key == key:
            raise ApiError(code, reason, message)

    kubernetes.before_write = refuse


def keep_unknown_fields(kubernetes, kind):
    """Serve a kind with any field, as the CRD of another release may have it."""
    served = copy.copy(kubernetes.kinds[kind])
    served.crd, served.schema = None, kubernetes.kinds["ConfigMap"].schema
    kubernetes.kinds[kind] = kubernetes._routes[served.api_version, served.plural] = served


def before_next_write(kubernetes, act):
    """Have somebody else act just before the next write reaches the API server."""

    def act_once(_):
        kubernetes.before_write = None
        act()

    kubernetes.before_write = act_once


def edit_replies(kafka, api, edit):
    """Have ``edit(reply, node)`` change the replies to an API in place, until ``del kafka.answer``."""
    answer = kafka.answer

    def answer_edited(request, version, principal, node):
        reply = answer(request, version, principal, node)
        if request.name == f"{api}Request":
            edit(reply, node)
        return reply

    kafka.answer = answer_edited


def hide_disk_sizes(kafka):
    """Have brokers answer as they do when they can't tell the size of their disks."""
    edit_replies(
        kafka, "DescribeLogDirs", lambda reply, _: vars(reply.results[0]).update(total_bytes=-1, usable_bytes=-1)
    )


def delay_acls(kafka, times):
    """Have brokers know of no ACLs for so many more answers, by their ids. ``times`` is counted down."""

    def forget(reply, node):
        if times.get(node):
            times[node] -= 1
            reply.resources = []

    edit_replies(kafka, "DescribeAcls", forget)
    return times


def once_at(server, hook, api, act):
    """Call ``act`` at the next request of an API; ``hook`` is Kafka's ``before_request`` or ``after_write``."""

    def act_once(call):
        if call.api == api:
            setattr(server, hook, None)
            act()

    setattr(server, hook, act_once)


class KilledError(BaseException):
    """The operator dies."""


def die(*_):
    raise KilledError


def lose_connection(*_):
    raise ConnectionResetError


def spy_on(owner, name):
    """Note the calls of a coroutine method until the test ends; returns the mock that has them."""
    spy = AsyncMock(wraps=getattr(owner, name))
    return UNTIL_TEST_ENDS.enter_context(patch.object(owner, name, spy))


async def until(condition):
    """Let others run until the condition is true, which takes no time worth speaking of."""
    async with asyncio.timeout(60):
        while not condition():  # noqa: ASYNC110 - what is waited for tells nobody
            await asyncio.sleep(0)


@asynccontextmanager
async def in_background(work):
    """Have a coroutine run beside the block, and cancel it afterwards."""
    task = asyncio.create_task(work)
    try:
        yield task
    finally:
        task.cancel()
        await asyncio.wait([task])


async def pause():
    """Let timers that are due run."""
    await asyncio.sleep(0.02)


class World:
    """Kubernetes with an external cluster, its Kafka of three brokers, and the reconcilers that ``makes`` return.

    Nothing watches: the index learns what `put`, `merge`, `delete` and `deliver` tell it, and what is gone after a
    reconciliation. So a change through ``kubernetes`` is one that the operator hasn't heard of yet.

    A subject's ``make_…_world`` fills one with what its tests need, and may add its recording stub as an attribute.

    Attributes:
        kubernetes, kafka, network: the doubles. Kafka has an authorizer, and Sluice is a super user.
        buckets, vault: the doubles that Archives reach; `bucket` makes one for each URL.
        now: the time of the operator and of both doubles.
        asked: the number of requests of the admin clients, by API, such as ``CreateTopics``.
        password_clients: the number of admin clients that were made with a password.
        events: the object's name, the reason and the message of each Event, also of repeated ones.
        woken: the keys that were enqueued.
        reconcilers: by kind.
    """

    _installed = None

    def __init__(self, *makes, allowed=("ns",)):
        self.now = NOW
        self.asked, self.events, self.woken = Counter(), [], []
        self._chance = random.Random(0)  # noqa: S311 - it has to be repeatable
        self._uses_of_names, self._gone, self._patches = Counter(), [], ExitStack()
        self.password_clients = 0
        self._spared, self._is_dead, self._lives, self._hooks = None, False, None, (None, None)
        self.kubernetes = ApiServer(lambda: self.now, self._chance)
        self.kubernetes.watch(self._note_change, KINDS)
        self.network = Network()
        self.kafka = self.add_kafka(ADDRESS, cluster_id="cluster")
        self.context = make_context(self.kubernetes, self.make_admin)
        self.context.clock = lambda: self.now
        self.context.enqueue = self.woken.append
        self.context.events.publish = self._note_event
        self.buckets, self.vault = {}, MemoryVault()
        self.use_buckets()
        self.install()
        self._makes = makes
        self._make_reconcilers()
        if allowed is not None:
            self.cluster(allowed)

    @classmethod
    def empty(cls, *makes):
        """A world without any object, whose Events go to the API server."""
        world = cls(*makes, allowed=None)
        world.write_events()
        return world

    # Kafka

    def add_kafka(self, address, **options):
        """A Kafka at an address, in place of one that may be there."""
        kafka = Kafka(lambda: self.now.timestamp(), self._chance, **options)
        kafka.authorizer, kafka.super_users = True, {SLUICE}
        self.network.add(address, kafka)
        return kafka

    def make_admin(self, settings):
        self.install()
        self.password_clients += bool(settings.password)
        return KafkaAdmin(settings, fence=lambda: self.context.fence(), on_request=lambda api: self.asked.update([api]))

    async def admin(self, cluster=CLUSTER):
        """The operator's client of a cluster."""
        return await self.context.clusters.admin_of(cluster)

    def connect(self):
        """A new client of the world's Kafka, which needs no MessagingCluster."""
        return self.make_admin(ConnectionSettings(bootstrap_servers=(ADDRESS,)))

    def install(self):
        """Lead new connections to this world's Kafkas, until the test ends or another world is used."""
        if World._installed is self:
            return
        if World._installed is not None:
            World._installed._patches.close()
        World._installed = self
        UNTIL_TEST_ENDS.callback(self._patches.close)
        self._patches.callback(setattr, World, "_installed", None)
        self._patches.enter_context(self.network.installed())
        self._patches.enter_context(patch.object(requests, "ATTEMPT_PAUSE_SECONDS", 0))
        self._patches.enter_context(patch.object(connection_attempt, "SHARED_SECONDS", 0))
        self._patches.enter_context(patch.object(hashlib, "pbkdf2_hmac", _salt_cheaply))
        clock = SimpleNamespace(time=lambda: self.now.timestamp())
        self._patches.enter_context(patch.object(internal_topic, "time", clock))

    def deny(self, operation, resource, name="kafka-cluster"):
        """Take one right from Sluice, which keeps all others by ACLs. Returns the ACL, for ``kafka.remove_acl``."""
        principal = SLUICE if "external" in self.get(CLUSTER)["spec"] else OWN_SLUICE
        self.kafka.super_users.discard(principal)
        self.kafka.add_acl(principal, "All", "Cluster")
        for each in ("Topic", "Group", "TransactionalId"):
            self.kafka.add_acl(principal, "All", each, "*")
        return self.kafka.add_acl(principal, operation, resource, name, permission="Deny")

    @property
    def acls(self):
        """Kafka's ACLs, without those that guard the journal's topics and those of `deny`."""
        return {
            acl for acl in self.kafka.acls if acl.name not in _JOURNAL and acl.principal not in (SLUICE, OWN_SLUICE)
        }

    def add_acls(self, acls):
        for acl in sorted(acls):
            self.kafka.store_acl(Acl(*acl))

    def remove_acls(self, acls):
        for acl in sorted(acls):
            self.kafka.remove_acl(acl)

    @property
    def topic_names(self):
        """The names of Kafka's topics, without its own and the journal's."""
        return {name for name in self.kafka.topics if name not in _JOURNAL and not name.startswith("__")}

    @property
    def deleted_topics(self):
        """The names of the topics that Sluice has deleted, in order."""
        return [one.subject for one in self.kafka.journal if one.kind == "delete topic" and one.principal]

    @property
    def offsets(self):
        """A copy of the offsets of the groups that have any."""
        return {name: dict(group.offsets) for name, group in self.kafka.groups.items() if group.offsets}

    def read_audit(self, kafka=None):
        """The entries of the audit log, as they stand in its topic."""
        log = (kafka or self.kafka).topics.get(audit.TOPIC)
        return [json.loads(record.value) for record in log.partitions[0].records()] if log else []

    def read_facts(self):
        """The entries of the audit log as its readers take them: the first of each id."""
        first = {}
        for entry in self.read_audit():
            first.setdefault(entry["id"], entry)
        return list(first.values())

    @property
    def facts(self):
        """The kind of each of these entries, such as ``Planned``."""
        return [entry["fact"] for entry in self.read_facts()]

    def read_ledger(self):
        """The last value of each key of the ledger that still has one."""
        log = self.kafka.topics.get(ledger.TOPIC)
        last = {record.key.decode(): record.value for record in log.partitions[0].records()} if log else {}
        return {key: value.decode() for key, value in last.items() if value}

    # Buckets

    def bucket(self, url=BUCKET):
        """The objects under a URL."""
        return self.buckets.setdefault(url, MemoryBucket(clock=lambda: int(self.now.timestamp() * 1000), url=url))

    def use_buckets(self):
        """Lead the operator to the doubles of buckets and Vault, with no archive open."""
        archives = self.context.archives = OpenArchives(self.context)
        archives.open_store = lambda address, lock: self.bucket(address.url).open(lock)
        archives.make_root_key = lambda access: self.vault if access.vault else access.make_root_key()

    def put_archive(self, name="main", *, annotations=None, **spec):
        """An Archive of all topics in `BUCKET`, with its Secrets. Its confirmed root key is ``make_root_key()``."""
        self.put_secret(CLUSTER.namespace, "bucket", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"})
        if self.kubernetes.peek("Secret", CLUSTER.namespace, "archive-root") is None:
            self.put_secret(CLUSTER.namespace, "archive-root", {"key": "01" * 32})
        usual = {
            "topics": {"all": True},
            "storage": {"url": BUCKET, "secretName": "bucket"},
            "encryption": {"secretName": "archive-root", "confirmedCopy": make_root_key().name},
            "keep": "400d",
        }
        return self.put("Archive", name, usual | spec, namespace=CLUSTER.namespace, annotations=annotations or {})

    # Kubernetes

    def cluster(self, allowed):
        """The MessagingCluster, and the namespaces that it allows."""
        spec = {"external": {"bootstrapServers": [ADDRESS]}, "allowedNamespaces": list(allowed)}
        self.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
        for name in sorted({*allowed, "ns"}):
            if "*" not in name and self.kubernetes.peek("Namespace", "", name) is None:
                self.kubernetes.put({"kind": "Namespace", "metadata": {"name": name}})

    def start_nodes(self):
        """Give a cluster with node pools what Sluice needs to reach it: ready nodes, and the operator's certificate."""
        pool = self.get(CLUSTER)["spec"]["nodePools"][0]["name"]
        nodes = [
            {"id": n, "name": f"{CLUSTER.name}-{pool}-{n}", "pool": pool, "ready": True, "current": True}
            for n in self.kafka.brokers
        ]
        self.merge(CLUSTER, {"status": {"nodes": nodes, "brokers": len(nodes)}})
        ca = _create_operator_certificate()
        self.put_secret(CLUSTER.namespace, f"{CLUSTER.name}-operator", {"ca.crt": ca, "tls.crt": ca, "tls.key": "key"})
        self.network.add(f".{CLUSTER.name}-nodes.{CLUSTER.namespace}.svc", self.kafka)
        self.kafka.super_users.add(OWN_SLUICE)
        self.context.clusters.invalidate(CLUSTER)

    def log_in_by_iam(self):
        """The external cluster is an MSK, and Sluice's identity may do everything there."""
        self.kafka.tokens["signed"] = SLUICE.removeprefix("User:")
        UNTIL_TEST_ENDS.enter_context(patch.object(AwsIam, "fetch", AsyncMock(return_value=Token("signed"))))
        self.put_secret(CLUSTER.namespace, "aws", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"})
        login = {"type": "AWS_MSK_IAM", "secretName": "aws", "region": "eu-west-1"}
        self.merge(CLUSTER, {"spec": {"external": {"tls": {}, "authentication": login}}})
        self.context.clusters.invalidate(CLUSTER)

    def put_secret(self, namespace, name, texts, **metadata):
        data = {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
        self.kubernetes.put(
            {"kind": "Secret", "metadata": {"namespace": namespace, "name": name, **metadata}, "data": data}
        )

    @contextmanager
    def read_only(self):
        """The cluster is external and read-only for a while."""
        spec = self.get(CLUSTER)["spec"]
        watched = {"external": {"bootstrapServers": [ADDRESS], "readOnly": True}, "allowedNamespaces": ["ns"]}
        self.put("MessagingCluster", CLUSTER.name, watched, namespace=CLUSTER.namespace)
        yield
        self.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)

    def put(self, kind, name, spec, *, namespace="ns", day=None, **metadata):
        """Create an object on a day of January, or replace its spec, labels and annotations; without admission."""
        key = Key(kind, namespace, name)
        if kind == "MessagingCluster":
            self.context.clusters.invalidate(key)
        else:
            spec = {"clusterRef": {"namespace": CLUSTER.namespace, "name": CLUSTER.name}, **spec}
        old = self.kubernetes.peek(*key)
        if old is None:
            self._uses_of_names[key] += 1
            uid = f"uid-{namespace}-{name}" + (f"-{uses}" if (uses := self._uses_of_names[key]) > 1 else "")
            old = {"metadata": {"uid": uid, "creationTimestamp": "2026-01-01T00:00:00Z"}}
        kept = {part: value for part, value in old["metadata"].items() if part not in ("labels", "annotations")}
        if day:
            kept |= {"creationTimestamp": f"2026-01-{day:02}T00:00:00Z"}
        metadata = {**kept, "namespace": namespace, "name": name, **metadata}
        self.store({**old, "apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec})
        return key

    def store(self, body):
        """Store a whole object of Sluice's, with its status, and tell the index."""
        stored = self.kubernetes.put(body)
        self.deliver(key_of(stored))
        return stored

    def merge(self, key, changes):
        """Change any part of an object by a merge patch, and tell the index."""
        self.kubernetes.merge(*key, changes)
        self.deliver(key)

    def delete(self, key, *, force=False):
        """Delete an object: at once, or when it has no finalizers. ``force``: in spite of them."""
        self.kubernetes.delete(*key, force=force)
        self.deliver(key)

    def deliver(self, *keys):
        """Tell the index which objects are gone, and how these are now, as the watch would."""
        while self._gone:
            self.context.index.remove(*self._gone.pop(0))
        for key in keys:
            if key.kind in KINDS and (body := self.get(key)) is not None:
                self.context.index.put(body)

    def get(self, key):
        """A copy of the stored object, or None."""
        return self.kubernetes.get(*key)

    def resource(self, key):
        """An object as the index has it."""
        found = self.context.index.resource(key)
        assert found is not None, key
        return found

    def find_keys(self, kind, namespace=None):
        return [key_of(body) for body in self.kubernetes.peek_all(kind, namespace)]

    def relist(self, *kinds):
        """Tell the index all that there is of these kinds, as a LIST does."""
        for kind in kinds:
            self.context.index.replace(kind, self.kubernetes.peek_all(kind))

    def exists(self, key):
        return self.kubernetes.peek(*key) is not None

    def status(self, key):
        return copy_value(self.kubernetes.peek(*key).get("status") or {})

    def condition(self, key, type_="Ready"):
        """The status and the reason of one of an object's conditions."""
        return {one["type"]: (one["status"], one["reason"]) for one in self.status(key).get("conditions", ())}[type_]

    def message(self, key, type_="Ready"):
        return {one["type"]: one["message"] for one in self.status(key)["conditions"]}[type_]

    @property
    def writes(self):
        """The operator's writes that the API server accepted, also idle ones, until ``kubernetes.journal.clear()``."""
        return [entry for entry in self.kubernetes.journal if entry.user == OPERATOR and entry.code < 300]

    # The operator

    @property
    def reconciler(self):
        """The only reconciler."""
        (only,) = self.reconcilers.values()
        return only

    async def reconcile(self, *keys):
        """Reconcile keys of one lane; returns the outcome or the error of each."""
        reconciler = self.reconcilers[keys[0].kind]
        assert len({reconciler.lane(key) for key in keys}) == 1
        self.install()
        try:
            work = reconciler.reconcile(keys)
            return dict(await (work if self._lives is None else self.run_as_process(work)))
        finally:
            self.deliver()

    async def try_reconcile(self, key):
        """Reconcile one key; returns its outcome or its error."""
        return (await self.reconcile(key))[key]

    async def settle(self, *keys):
        """Reconcile, and insist on success."""
        for key, result in (await self.reconcile(*keys)).items():
            assert isinstance(result, Outcome), f"{key}: {result!r}"

    def make_loop(self, concurrency=4):
        """The operator's queue over the reconcilers. It doesn't lead or run yet."""
        loop = ReconcileLoop(concurrency=concurrency, queue_limit=100, chance=random.Random(1))  # noqa: S311
        loop.set_reconcilers(self.context, list(self.reconcilers.values()))
        return loop

    @asynccontextmanager
    async def run_loop(self, concurrency=4):
        """Have the operator's queue lead and run beside the block. It begins with all that the index has."""
        loop = self.make_loop(concurrency)
        async with in_background(loop.run()):
            loop.set_leading(True)
            yield loop

    def write_events(self):
        """Have Events go to the API server, and no longer to ``events``."""
        del self.context.events.publish

    @property
    def reasons(self):
        """The reason of each Event."""
        return [reason for _, reason, _ in self.events]

    async def flush_events(self):
        """The Events that have gone to the API server, once all are written."""
        await self.context.events.flush()
        return [entry.body for entry in self.writes if entry.key.kind == "Event"]

    def find_events(self, reason):
        """The messages of the Events with a reason."""
        return [message for _, its_reason, message in self.events if its_reason == reason]

    def read_metric(self, metric, **labels):
        """The value of a series, or None."""
        return self.context.metrics.registry.get_sample_value(metric, labels)

    @property
    def lives(self):
        """The writes that the operator has left, or None. At the next one, `reconcile` raises `KilledError`."""
        return self._lives

    @lives.setter
    def lives(self, writes):
        self._lives = writes
        if writes is not None:
            self.around_writes(*self._hooks)

    def around_writes(self, before=None, after=None):
        """Call two functions around each write of the operator, to Kafka or to Kubernetes."""
        self._hooks = before, after
        before, after = partial(self._call_hooks, self._spend_life, before), partial(self._call_hooks, after)
        self.kubernetes.before_write, self.kubernetes.after_write = lambda _: before(), lambda _: after()
        self.kafka.before_request, self.kafka.after_write = lambda call: call.writes and before(), lambda _: after()

    async def run_as_process(self, work):
        """Await the operator's work. A `KilledError` from `around_writes` ends all its tasks and connections.

        Without this, the error ends only the task that writes, and others may wait for that one forever.
        """
        self._spared = asyncio.all_tasks()
        try:
            return await asyncio.create_task(work)
        except asyncio.CancelledError:
            if not self._is_dead:
                raise
            await asyncio.gather(*asyncio.all_tasks() - self._spared, return_exceptions=True)
            self.context.clusters = KafkaClients(self.context.kube, self.context.index, self.make_admin)
            raise KilledError from None
        finally:
            self._spared, self._is_dead = None, False

    def _spend_life(self):
        if self._lives == 0:
            raise KilledError
        self._lives = self._lives and self._lives - 1

    def _call_hooks(self, *hooks):
        if self._is_dead:
            raise asyncio.CancelledError
        try:
            for hook in filter(None, hooks):
                hook()
        except KilledError:
            if self._spared is None:
                raise
            self._is_dead = True
            for task in asyncio.all_tasks() - self._spared:
                task.cancel()
            raise asyncio.CancelledError from None

    def restart(self):
        """Forget what the reconcilers have only in memory."""
        self.use_buckets()
        self._make_reconcilers()

    def _make_reconcilers(self):
        self.reconcilers = {one.kind: one for one in (make(self.context) for make in self._makes)}

    def _note_change(self, change, body):
        if change == "DELETED":
            self._gone.append((key_of(body), body["metadata"]["uid"]))

    def _note_event(self, resource, type_, reason, message, **_):
        self.events.append((resource.name, reason.value if isinstance(reason, Reason) else reason, message))
        return True
