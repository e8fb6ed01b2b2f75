"""An Archive in a company's own bucket and Vault, which answer only at their addresses and to their credentials."""

import asyncio
import base64
import hashlib
import random
from datetime import UTC, datetime
from unittest.mock import patch

from harness.simulation import processes
from harness.simulation.bucket import MemoryBucket, MemoryVault
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.archives.decoding import decode_once
from harness.simulation.subjects.cluster import CLUSTER
from sluice.api.objects import Key
from sluice.archive.errors import ArchiveKeyError, BucketRefusedError
from sluice.archive.keys import access
from sluice.archive.keys.root_keys import SecretRootKey, VaultAddress
from sluice.archive.repository import ArchiveRepository
from sluice.engine.runtime import archives
from sluice.worker.archiver import maintenance, process

ARCHIVE = Key("Archive", CLUSTER.namespace, "main")
PREFIX = "shop-"
"""Topics whose names begin with this are always selected."""
_ROOT_KEY = bytes(range(32))
_BUCKET = "s3://memory/archive", "https://storage.example", "eu-1", "the storage's CA"
_ENCRYPTION = "aws:kms:dsse", "alias/kafka"
"""The bucket's policy denies uploads that don't request this encryption and this KMS key."""
_VAULT = VaultAddress(
    url="https://vault.example:8200",
    key_prefix="kafka",
    mount="keys",
    namespace="platform",
    ca="the CA of Vault",
    token="a token",
)
_SECRETS = {
    "bucket": {"AWS_ACCESS_KEY_ID": "writer", "AWS_SECRET_ACCESS_KEY": "a password"},
    "bucket-operator": {"AWS_ACCESS_KEY_ID": "operator", "AWS_SECRET_ACCESS_KEY": "another password"},
    "company-cas": {"storage.pem": _BUCKET[3], "vault.pem": _VAULT.ca},
    "root-key": {"key": _ROOT_KEY.hex()},
    "vault-token": {"token": _VAULT.token},
}
_TIERS = ("gold", "tin")
"""Topics with these names and the label ``tier``. Kafka also has the topics ``notes`` and ``scratch``."""
_NAMED = {"names": ["notes"], "prefixes": [PREFIX]}
_SELECTIONS = {
    "all": {"all": True, "names": ["notes"]},
    "labels": _NAMED | {"selector": {"matchLabels": {"tier": "gold"}}},
    "in": _NAMED | {"selector": {"matchExpressions": [{"key": "tier", "operator": "In", "values": ["gold"]}]}},
    "not in": _NAMED | {"selector": {"matchExpressions": [{"key": "tier", "operator": "NotIn", "values": ["tin"]}]}},
}


class CompanyArchive(Subject):
    """The seed chooses the kind of root key, the lock, and how topics are selected."""

    name = "archive"

    def prepare(self):
        simulation = self.simulation
        chance = random.Random(f"archive {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self._uses_vault, self._selection = chance.random() < 0.5, chance.choice(list(_SELECTIONS))
        self._lock, self._keep = chance.choice((None, "Compliance", "Governance")), "400d"
        self._bucket = MemoryBucket(self._lock is not None, before=self._receive, after_write=self._note_write)
        self._vault, self._repository = MemoryVault(before=self._receive), None
        simulation.keep(decode_once())
        for module in (archives, process, maintenance):
            simulation.keep(patch.object(module, "open_store", self._open_store))
        simulation.keep(patch.object(access, "VaultRootKey", self._open_vault))
        simulation.workers.controller.signed_reader = self._bucket.open_signed_reader()
        for name, texts in _SECRETS.items():
            data = {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
            metadata = {"namespace": ARCHIVE.namespace, "name": name}
            simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})
        self.fill_kafka()

    def fill_kafka(self):
        kafka = self.simulation.kafka
        kafka.create_topic("scratch", 1)
        for partition in kafka.create_topic("notes", 2).partitions:
            kafka.produce(*partition.place, b"a note")

    def begin(self):
        simulation, reference = self.simulation, self.simulation.moves.reference
        for tier in _TIERS:
            spec = {"clusterRef": reference, "partitions": 1, "residency": ["eu"]}
            simulation.apply("Topic", "shop", tier, spec, labels={"tier": tier})
        simulation.wait(1)
        url, endpoint, region, _ = _BUCKET
        storage = {"url": url, "endpoint": endpoint, "region": region, "caSecretRef": _refer_to_ca("storage.pem")}
        storage["serverSideEncryption"], storage["kmsKeyId"] = _ENCRYPTION
        spec = {
            "clusterRef": reference,
            "topics": _SELECTIONS[self._selection],
            "storage": storage | {"secretName": "bucket", "operatorSecretName": "bucket-operator"},
            "encryption": self._describe_root_key(),
            "keep": self._keep,
            "regions": ["eu"],
        }
        simulation.apply(*ARCHIVE, spec | ({"lock": self._lock} if self._lock else {}))
        self.await_point()

    def _describe_root_key(self):
        if not self._uses_vault:
            return {"secretName": "root-key", "confirmedCopy": hashlib.sha256(_ROOT_KEY).hexdigest()[:16]}
        place = {"address": _VAULT.url, "mount": _VAULT.mount, "namespace": _VAULT.namespace}
        login = {"secretName": "vault-token", "caSecretRef": _refer_to_ca("vault.pem")}
        return {"vault": place | login | {"keyPrefix": _VAULT.key_prefix}}

    def is_selected(self, name):
        is_named = name in ("gold", "notes") or name.startswith(PREFIX)
        return is_named or (self._selection == "all" and name in ("tin", "scratch"))

    def await_point(self):
        """Wait for a restore point that has all that has happened so far, and return its time as users see it."""
        simulation, since_ms = self.simulation, (int(self.simulation.now) + 1) * 1000
        wanted = {topic.id for name, topic in simulation.kafka.topics.items() if self.is_selected(name)}
        point = None

        def has_point():
            nonlocal point
            point = simulation.run(self._read_point())
            topics = [topic for topic in point.topics if not topic.name.startswith("sluice-")] if point else ()
            return point and point.time_ms >= since_ms and {topic.topic_id for topic in topics} == wanted

        if not simulation.moves.wait_until(has_point, 90):
            names = point and [topic.name for topic in point.topics]
            promise = "a restore point soon has the topics that the Archive selects, and no others"
            simulation.violate(promise, f"{self._selection}: {names}: {simulation.get_condition(ARCHIVE)}")
        self._check_lock()
        return simulation.write_date(point.time_ms // 1000)

    async def _read_point(self):
        if not self.simulation.get_status(ARCHIVE).get("timeline"):
            return None
        if self._repository is None:
            store = MemoryBucket(self._bucket.versioned, objects=self._bucket.objects).open()
            in_secret = SecretRootKey({"key": _ROOT_KEY.hex().encode()}, None)
            root_key = MemoryVault(versions=self._vault.versions) if self._uses_vault else in_secret
            self._repository = await ArchiveRepository.open(store, root_key)
        await self._repository.catalog.refresh()
        commit = await self._repository.catalog.find_point()
        return commit and commit.point

    def _check_lock(self):
        name = max(name for name in self._bucket.objects if name.startswith("commits/"))
        until = self._bucket.objects[name][0].locked_until
        days = until and (until / 1000 - self.simulation.now - to_seconds(self._keep)) / 86_400
        if self._lock and (days is None or not -0.01 < days < 5):
            self.simulation.violate("a new object is locked for keep", f"{name}: {days} days beyond {self._keep}")

    @action(0.7, when=lambda archive: archive._lock and archive._keep == "400d")
    def shorten_keep(self):
        self._keep = "390d"
        if not self.simulation.edit(ARCHIVE, {"keep": self._keep, "allowShorterKeep": self._keep}):
            self.simulation.violate("keep can be shortened with the consent", self.simulation.notices[-1].text)
        self.simulation.wait(15)  # the writer is replaced
        self.await_point()

    @action(0.7, when=lambda archive: "verify" not in archive.simulation.manifests[ARCHIVE]["spec"])
    def schedule_verification(self):
        simulation = self.simulation
        due = datetime.fromtimestamp(simulation.now + 600, UTC)
        simulation.edit(ARCHIVE, {"verify": {"schedule": f"{due.minute} {due.hour} * * *"}})
        simulation.wait(2)
        is_early = bool(simulation.get_status(ARCHIVE).get("verification"))
        simulation.skip(600, looks=1)
        is_sound = simulation.moves.wait_until(lambda: simulation.get_condition(ARCHIVE, "Verified"), 60)
        if is_early or not is_sound or simulation.get_condition(ARCHIVE, "Verified")["status"] != "True":
            simulation.violate("an archive is verified on its schedule", simulation.get_status(ARCHIVE))

    @action(2, always=True, when=lambda archive: archive._uses_vault and not archive._lock)
    def rotate_root_key(self):
        """Only the operator's own credentials may delete the keyrings that the previous key opens."""
        simulation, objects = self.simulation, self._bucket.objects
        previous = [name for name in objects if name.startswith("keys/")]
        simulation.annotate(ARCHIVE, {"sluice.dev/rotate": simulation.moves.make_name("rotation")})
        if not simulation.moves.wait_until(lambda: objects.keys().isdisjoint(previous), 60):
            simulation.violate("a rotation deletes the former keyrings", sorted(objects.keys() & previous))

    def expects(self, write):
        """The status follows the commits, and the writer gets new keys and credentials."""
        return getattr(write, "key", ("",))[0] == "Archive" or "archive" in str(write)

    def _open_store(self, address, lock=None):
        login = address.credentials.get("AWS_ACCESS_KEY_ID")
        if (address.url, address.endpoint, address.region, address.ca) != _BUCKET or login is None:
            raise BucketRefusedError(f"no bucket answers at {address}")
        store = self._bucket.open(lock, may_delete=login == "operator")
        if (address.server_side_encryption, address.kms_key_id) != _ENCRYPTION:
            store.create = _deny_upload
        return store

    def _open_vault(self, address):
        """The token's policy allows only keys with the prefix."""
        if address != _VAULT:
            raise ArchiveKeyError(f"no transit engine answers at {address}")
        return self._vault

    async def _receive(self, action, name):
        processes.end_if_killed()
        await asyncio.sleep(0.002)

    def _note_write(self, action, name):
        processes.count_write()


async def _deny_upload(name, *_, **__):
    raise BucketRefusedError(f"the bucket's policy denies {name}, because the upload requests another encryption")


def _refer_to_ca(key):
    return {"name": "company-cas", "key": key}
