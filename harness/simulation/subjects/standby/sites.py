"""The regions of the primary and of the standby: their manifests, their pods, and their ways to the bucket."""

import asyncio
import hashlib
import itertools
import math
import random
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from unittest.mock import patch

from harness.simulation import processes
from harness.simulation.bucket import MemoryBucket, MemoryVault
from harness.simulation.obstacles import NO_MACHINE
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.decoding import decode_once
from harness.simulation.subjects.archives.model import KafkaHistory
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.own_cluster import OwnCluster
from harness.simulation.subjects.replays.workers import ReplayWorkers
from harness.simulation.subjects.users.credentials import Credentials, encode_values
from harness.simulation.subjects.users.promises import to_secret_key
from sluice.api.objects import Key
from sluice.archive.keys import access
from sluice.archive.store import cloud_store

PREFIX = "shop-"
ORDERS, CUSTOMERS, LEDGER, CLICKS = (f"{PREFIX}{name}" for name in ("orders", "customers", "ledger", "clicks"))
APP, LEDGER_TOPIC = Key("User", "shop", "app"), Key("Topic", "shop", LEDGER)
USER_SPEC = {
    "clusterRef": CLUSTER_REF,
    "authentication": "SCRAM-SHA-512",
    "acls": [
        {"resource": resource, "name": PREFIX, "pattern": "Prefixed", "operations": operations}
        for resource, operations in (("Topic", ["Read", "Write"]), ("Group", ["Read"]), ("TransactionalId", ["Write"]))
    ],
}
DAY = 86_400
KEEP_DAYS = 3
_ROOT_KEY = bytes(range(32))
_KINDS = (
    ("external", "external"),
    ("external", "external"),
    ("unclosable", "external"),
    ("external", "managed"),
    ("managed", "external"),
)
"""The first primary and its standby, of which the seed chooses one pair. Later standbys are external."""


class Site:
    """A region with a cluster that is "managed", "external" or "unclosable".

    Attributes:
        bucket: the shared objects, with the faults that this region meets.
        pods: the `Process` of each running writer, worker and maintenance.
        blank: a snapshot of the Kubernetes cluster before anything was applied.
        purpose: for a cluster that is neither the primary nor its standby, what it is.
        copy: that cluster's own copy of the bucket, or None.
        may_open: whether somebody has asked for that cluster to accept clients.
        lost_statuses: when its objects were last restored without their statuses.
        writes_of_next_pod: the number of writes after which the next pod that starts dies, or None.
    """

    purpose = copy = writes_of_next_pod = None
    may_open = False
    lost_statuses = -math.inf

    def __init__(self, region, kind, bucket, brokers, uses_vault):
        self.region, self.kafka, self.kind, self.bucket = region, region.kafka, kind, bucket
        self.pods, self._principal, self._uses_vault = [], None, uses_vault
        region.cluster = (OwnCluster if kind == "managed" else ExternalCluster)(region)
        region.workers = ReplayWorkers(region)
        region.cluster.prepare()
        region.workers.prepare()
        self.jobs = region.workers.controller
        self.jobs.signed_reader = bucket.open_signed_reader()
        self.jobs._run_command = partial(self._run_in_process, self.jobs._run_command)
        self._prepare_kafka(brokers)
        self.blank = region.kubernetes.snapshot()

    def _prepare_kafka(self, brokers):
        region, kafka = self.region, self.kafka
        kafka.compares_epochs = True
        if self.kind == "managed":
            trusts_operator = kafka.trusts
            kafka.trusts = lambda pem: trusts_operator(pem) or region.cluster.nodes.accepts_client(pem)
            return
        region.network.add(address := f"{region.label}.example:9092", kafka)
        region.cluster.spec["external"]["bootstrapServers"] = [address]
        for node in list(kafka.brokers)[brokers:]:
            del kafka.brokers[node], kafka.voters[node]
        if self.kind == "unclosable":
            kafka.static_config["allow.everyone.if.no.acl.found"] = "true"

    async def _run_in_process(self, run_command, *arguments):
        """A pod that is killed sends no further request, not even to abort its transaction."""
        self.pods.append(pod := processes.Process(self.region.loop))
        pod.writes_left = self.writes_of_next_pod
        self.writes_of_next_pod = None
        try:
            return await asyncio.shield(pod.start(run_command(*arguments)))
        finally:
            pod.kill()
            self.pods.remove(pod)

    def apply_manifests(self, **cluster_fields):
        region, url = self.region, (self.copy or self.bucket).url
        for name in ("pods", "operator"):
            self.put_secret(name, {"AWS_ACCESS_KEY_ID": name, "AWS_SECRET_ACCESS_KEY": f"password of {region.label}"})
        self.put_root_secret()
        vault = {"vault": {"address": "https://vault.example:8200", "secretName": "root"}}
        secret = {"secretName": "root", "confirmedCopy": hashlib.sha256(_ROOT_KEY).hexdigest()[:16]}
        archive = {
            "clusterRef": {"name": CLUSTER.name},
            "topics": {"prefixes": [PREFIX]},
            "storage": {"url": url, "secretName": "pods", "operatorSecretName": "operator"},
            "encryption": vault if self._uses_vault else secret,
            "keep": f"{KEEP_DAYS}d",
        }
        specs = {
            CLUSTER: region.cluster.spec | {"keys": {}} | cluster_fields,
            ARCHIVE: archive,
            APP: USER_SPEC,
            LEDGER_TOPIC: {"clusterRef": CLUSTER_REF, "replicas": 1, "config": {"retention.ms": "-1"}},
        }
        for key, spec in specs.items():
            assert region.apply(*key, spec), region.notices[-1]

    def put_root_secret(self):
        self.put_secret("root", {"token": "a token"} if self._uses_vault else {"key": _ROOT_KEY.hex()})

    def put_secret(self, name, texts, **fields):
        metadata = {"namespace": CLUSTER.namespace, "name": name}
        self.region.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": encode_values(texts), **fields})

    def copy_secret(self, secret):
        metadata = {part: secret["metadata"][part] for part in ("namespace", "name", "labels", "annotations")}
        self.region.kubernetes.put(secret | {"metadata": metadata})

    def read_credentials(self, user):
        return Credentials.read(user, None, self.region.get(to_secret_key(user)))

    def allows(self, operation, name=LEDGER, resource="Topic"):
        """Whether the ACLs allow this to a client with the Secret of `APP`."""
        if self._principal is None and (credentials := self.read_credentials(APP)):
            self._principal = credentials.find_principal(self.region)
        return self._principal is not None and self.kafka.allows(self._principal, operation, resource, name)

    def forget_client(self):
        self._principal = None

    def list_topics(self):
        return [name for name in self.kafka.topics if name.startswith(PREFIX)]

    def list_partitions(self):
        return [partition for name in self.list_topics() for partition in self.kafka.topics[name].partitions]

    def list_audit_entries(self):
        topic = self.kafka.topics.get("sluice-replay-audit")
        return [record.value.decode() for record in topic.partitions[0].records()] if topic else []

    @property
    def restore(self):
        return self.region.get_status(CLUSTER).get("restore") or {}

    @property
    def status(self):
        return self.restore.get("standby") or {}

    @property
    def handover(self):
        return self.region.get_status(ARCHIVE).get("handover") or {}

    def describe(self):
        messages = [self.region.get_condition(key).get("message") for key in (CLUSTER, ARCHIVE)]
        return f"{self.region.label}: {messages} {self.status} {self.handover}"

    def stop_operator(self):
        self.region.operator_stays_away = True
        self.region.operator.kill()

    def stop_pods(self):
        self.jobs.obstacle = NO_MACHINE
        for name in list(self.jobs.containers):
            self.jobs.kill(name)

    def stop_everything(self):
        self.stop_operator()
        self.stop_pods()
        self.kafka.unreachable = True

    def heal(self):
        self.region.operator_stays_away = self.kafka.unreachable = self.bucket.unreachable = False
        self.jobs.obstacle, self.bucket.lost_answers = None, 0
        for process in (self.region.operator, *self.pods):
            process.writes_left = None
        for broker in self.kafka.brokers.values():
            if broker.fenced and self.kind != "managed":
                self.kafka.start_broker(broker.id)


class Sites(Subject):
    """The ``primary`` and the ``standby`` keep these names after a promotion, until `turn_around`.

    Attributes:
        history: all that any of the Kafka clusters has ever contained.
        visitors: further sites, each of which exists during one episode.
        spare: a previous primary that becomes the next standby, or None.
        has_small_map: whether the offset map causes refills within a history.
        episodes: the long acts so far, apart from promotions.
        vault: the key manager of all regions, or None if the root key is in a Secret.
        after_election: functions that get each partition that has lost records in an unclean election.
        after_change: functions that get a `Site` and each `Change` of its Kafka cluster.
        after_status: functions that get a `Site` whenever its MessagingCluster is written.
        after_creation: functions that get a `Site` and the name of each object that it creates in the bucket.
    """

    name = "sites"
    standby = spare = vault = None
    episodes = 0
    first_kinds = _KINDS
    broker_counts = (1, 1, 3)
    may_use_vault = True

    def prepare(self):
        simulation = self.simulation
        self._chance = random.Random(f"sites {simulation.seed}")  # noqa: S311 - it has to be repeatable
        first_kinds = self.first_kinds[simulation.seed % len(self.first_kinds)]
        self._kinds = itertools.chain(first_kinds, itertools.repeat("external"))
        self._labels = (f"{side}-{number}" for number in itertools.count(1) for side in ("east", "west"))
        self._bucket, self._by_label, self._breaches = MemoryBucket(versioned=False), {}, []
        self.history, self.visitors = KafkaHistory(), []
        self.after_change, self.after_status, self.after_creation, self.after_election = [], [], [], []
        simulation.keep(decode_once())
        simulation.keep(patch.object(cloud_store, "open_cloud_store", self._open_store))
        if self.may_use_vault and simulation.seed % 7 == 5:
            self.vault = MemoryVault()
            simulation.keep(patch.object(access, "VaultRootKey", lambda _: self.vault))
        self.has_small_map = simulation.seed % 4 == 0
        if self.has_small_map:  # the offset map then becomes too large within a history, and not after months
            simulation.keep(patch("sluice.plan.standby.map_size._LARGE_BYTES", 1000))
            simulation.keep(patch("sluice.plan.standby.offset_map._PAGE_RECORDS", 2))
        simulation.label = next(self._labels)
        self.primary = self._add_site(simulation)
        if self.primary.kind != "managed" and simulation.seed % 3 == 0:
            self.primary.kafka.static_config["log.retention.ms"] = str(365 * DAY * 1000)

    def begin(self):
        self.primary.apply_manifests()
        if self.has_small_map:
            self.primary.region.edit(ARCHIVE, {"verify": {"schedule": "0 */3 * * *"}})
        self.await_ready(self.primary, CLUSTER, APP, LEDGER_TOPIC)

    def add_standby(self, **fields):
        if self.spare:
            self.simulation.regions.append(self.spare.region)
            self.simulation.kafkas.append(self.spare.kafka)
        self.standby, self.spare = self.spare or self._add_region(), None
        self.standby.region.start_operator()
        source = {"archive": {"name": ARCHIVE.name}, "follow": True, "parallelism": self._chance.choice((1, 1, 2))}
        self.standby.apply_manifests(restoreFrom=source | fields)

    def add_visitor(self, purpose, *, on_copy=False, is_clone=False, **fields):
        """A further cluster with the same names, which restores from the archive or from a copy of its bucket.

        If it ``is_clone``, it starts with copies of the standby's volumes, and of the Secret of its User.
        """
        original = self.standby.kafka if is_clone else None
        self.visitors.append(site := self._add_region(original and len(original.brokers)))
        site.purpose = purpose
        if original:
            self.history.note_clone(site.kafka, original, site.kafka.clone_volumes(original))
            site.copy_secret(self.standby.read_credentials(APP).secret)
        if on_copy:
            objects = {name: list(versions) for name, versions in self._bucket.objects.items()}
            site.copy = replace(site.bucket, url="s3://copy/archive", objects=objects, after_write=None)
        site.region.start_operator()
        site.apply_manifests(restoreFrom={"archive": {"name": ARCHIVE.name}, **fields})
        return site

    def tear_down(self, site):
        site.stop_everything()
        self.simulation.regions.remove(site.region)
        self.simulation.kafkas.remove(site.kafka)
        if site in self.visitors:
            self.visitors.remove(site)

    def turn_around(self):
        """Tear down the previous primary. The promoted cluster is the primary from now on."""
        self.tear_down(self.primary)
        self.primary, self.standby = self.standby, None

    def elect_unclean(self, log, end):
        log.elect_unclean(end)
        self.history.note_election(log)
        for hook in self.after_election:
            hook(log)

    @contextmanager
    def hide_root_key(self, site):
        """Vault is sealed, or the site's Secret with the root key is deleted."""
        if self.vault:
            self.vault.sealed = True
            yield
            self.vault.sealed = False
        else:
            site.region.delete(Key("Secret", CLUSTER.namespace, "root"))
            yield
            site.put_root_secret()

    def list_both(self):
        return [site for site in (self.primary, self.standby) if site]

    def list_all(self):
        return [*self.list_both(), *self.visitors]

    def wait_until(self, is_done, seconds):
        """Whether something comes true within so many seconds."""
        end = self.simulation.now + seconds
        while not is_done():
            if self.simulation.now >= end:
                return False
            self.simulation.wait(1)
        return True

    def wait_patiently(self, is_done):
        """Wait for 100 seconds. After a fault, also wait for Kubernetes' and the operator's longest back-off."""
        for _ in range(2 if self.simulation.outages.is_recent() else 0):
            if self.wait_until(is_done, 70):
                return True
            self.simulation.skip(600, looks=1)
        return self.wait_until(is_done, 100)

    def expect(self, check, is_done):
        if not self.wait_patiently(is_done):
            self.simulation.violate(check, self.describe())

    def await_ready(self, site, *keys):
        for key in keys:
            if not self.wait_patiently(partial(site.region.is_ready, key)):
                details = f"{key} in {site.region.label}: {site.region.get_condition(key)}"
                self.simulation.violate("a valid object becomes ready", details)

    def describe(self):
        return "\n# ".join(site.describe() for site in self.list_all())

    def note_breach(self, check, details):
        """Report a violation from inside a request, where the product would catch an exception."""
        self._breaches.append((check, details))

    def check(self):
        for check, details in self._breaches:
            self.simulation.violate(check, f"{details}\n# {self.describe()}")
        for error in (error for site in self.list_all() for error in site.jobs.crashes):
            self.simulation.violate("a worker meets no error that it didn't foresee", repr(error))
        self._bucket.requests.clear()

    def expects(self, write):
        """The Archive's status follows the commits, and the writer gets new keys and credentials."""
        return getattr(write, "key", ("",))[0] == "Archive" or "archive" in str(write)

    def _add_region(self, brokers=None):
        label = next(self._labels)
        return self._add_site(self.simulation.add_region(f"{label}.example:9092", label), brokers)

    def _add_site(self, region, brokers=None):
        bucket = replace(self._bucket, before=self._receive)
        brokers = brokers or self._chance.choice(self.broker_counts)
        site = self._by_label[region.label] = Site(region, next(self._kinds), bucket, brokers, bool(self.vault))
        self.history.follow(site.kafka)
        site.kafka.after_change = partial(self._note_change, site, site.kafka.after_change)
        bucket.after_write = partial(self._note_write, site)
        region.kubernetes.watch(lambda *_: [hook(site) for hook in self.after_status], {CLUSTER.kind})
        return site

    def _open_store(self, address, lock, *_):
        site = self._by_label[address.credentials["AWS_SECRET_ACCESS_KEY"].split()[-1]]
        bucket = site.copy if site.copy and address.url == site.copy.url else site.bucket
        return bucket.open(lock, may_delete=address.credentials["AWS_ACCESS_KEY_ID"] == "operator")

    async def _receive(self, action, _):
        processes.end_if_killed()
        if action == "create":  # time for the other operator to be faster
            await asyncio.sleep(self._chance.random() * 0.05)

    def _note_change(self, site, record, change):
        record(change)
        if change.kind == "password":
            site.forget_client()
        for hook in self.after_change:
            hook(site, change)

    def _note_write(self, site, action, name):
        if action == "create":
            for hook in self.after_creation:
                hook(site, name)
        processes.count_write()
