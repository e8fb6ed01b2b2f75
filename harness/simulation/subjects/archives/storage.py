"""The Archive, its bucket and its root key: what a platform team does with them, and their faults."""

import asyncio
import base64
import hashlib
import itertools
import random
from unittest.mock import patch

from harness.simulation import processes
from harness.simulation.bucket import MemoryBucket, MemoryVault
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.clients import CLICKS, CONNECT_OFFSETS, CUSTOMERS, LABELS, NAMES, ORDERS
from harness.simulation.subjects.archives.decoding import decode_once
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.faults import Faults
from sluice.api.objects import Key
from sluice.archive.keys import access
from sluice.archive.keys.root_keys import SecretRootKey
from sluice.archive.upkeep.verify import _Verifier
from sluice.engine.runtime import archives
from sluice.worker.archiver import maintenance, process

ARCHIVE = Key("Archive", CLUSTER.namespace, "main")
COPIES = "copy-"
"""Prefix of replays' targets."""
BUCKET_SECRETS = {"bucket": "the password of pods", "bucket-operator": "the password that deletes"}
ROOT_SECRET, VAULT_TOKEN = "archive-root", "the token for vault"


class StorageFaults(Faults):
    """Adds the faults of the bucket, of the key manager and of single partitions."""

    def is_calm(self):
        storage, bucket = self.simulation.storage, self.simulation.storage.bucket
        is_faulty = bucket.unreachable or bucket.full or bucket.refuses_credentials or storage.vault.sealed
        is_faulty = is_faulty or storage.spoiled or storage.upload_seconds
        return not (is_faulty or self.simulation.kafka.offline) and super().is_calm()

    @action(4, always=True, time=("15m", "2h", "25h", "25h", "2d", "10d"))
    def skip(self, time):
        Faults.skip(self, time=time, then=0)

    @action(2, fault=("unreachable", "unreachable", "full", "refuses_credentials"))
    def break_bucket(self, fault):
        setattr(self.simulation.storage.bucket, fault, True)

    @action(1.5, seconds=(4, 25))
    def slow_uploads(self, seconds):
        self.simulation.storage.upload_seconds = seconds

    @action(2, writes=(1, 2, 5))
    def lose_answers(self, writes):
        self.simulation.storage.bucket.lost_answers = writes

    @action(1.5, how=("changed", "missing"), back=(1, 1, 2, 4))
    def spoil_pack(self, how, back):
        """The pack is put back from a copy when the faults are mended."""
        storage = self.simulation.storage
        for name in storage.choose_objects("packs/", back):
            storage.spoiled[name], storage.was_damaged = how, True

    @action(1, when=lambda faults, **_: faults.is_calm() and faults.simulation.is_ready(ARCHIVE), back=(1, 2, 4))
    def lose_pack_and_verify(self, back):
        """The writer has to copy again what Kafka still has of it, long before it is put back."""
        simulation, storage = self.simulation, self.simulation.storage
        self.heal()
        if simulation.get_status(ARCHIVE).get("verification", {}).get("percent") is None:
            self.spoil_pack(how="missing", back=back, then=0)
            storage.verify(then=0)
            storage.verifying_until = 0
            simulation.wait(90)
            verified = simulation.get_condition(ARCHIVE, "Verified")
            if "writer is copying again" in verified.get("message", "") and verified["reason"] == "RecordsDamaged":
                simulation.wait(120)
                storage.check_repairs()

    @action(
        2,
        when=lambda faults, **_: faults.simulation.storage.is_locked,
        folder=("commits/", "commits/", "packs/", "amendments/", "keys/", "summaries/", "archive.json"),
        data=(None, b"something else"),
        back=(1, 1, 2, 4),
    )
    def overwrite_object(self, folder, data, back):
        """Without ``data`` it is hidden. The lock keeps its first version, so nobody has to mend it."""
        storage = self.simulation.storage
        for name in storage.choose_objects(folder, back):
            storage.bucket.overwrite(name, data)
            storage.was_damaged = True

    @action(1, when=lambda faults: faults.simulation.storage.uses_vault)
    def seal_vault(self):
        self.simulation.storage.vault.sealed = True

    @action(0.7, name=(ORDERS, CUSTOMERS))
    def lose_leader(self, name):
        self.simulation.kafka.offline.add((name, 1))

    def heal(self):
        super().heal()
        bucket, vault = self.simulation.storage.bucket, self.simulation.storage.vault
        bucket.unreachable = bucket.full = bucket.refuses_credentials = vault.sealed = False
        bucket.lost_answers = self.simulation.storage.upload_seconds = 0
        self.simulation.storage.verifying_until = 0
        self.simulation.kafka.offline.clear()
        self.simulation.storage.spoiled.clear()


class ArchiveStorage(Subject):
    """The seed chooses the kind of root key, the lock, ``keep``, and whether labels select the Topics.

    Attributes:
        root_keys: all that the Secret has ever had, by fingerprint.
        is_foreign: whether the Archive's Kafka has no permission to the bucket.
        upload_seconds: how long the bucket takes for a pack.
        spoiled: the packs that are "changed" or "missing" for all but the inspection.
    """

    name = "storage"
    is_foreign = was_damaged = False
    upload_seconds = verifying_until = 0

    def prepare(self):
        simulation = self.simulation
        self._chance = random.Random(f"storage {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.uses_vault, self.is_locked = (self._chance.random() < 0.5 for _ in range(2))
        self.keep = self._chance.choice(("3d", "3d", "6d", "400d"))
        self.bucket = MemoryBucket(self.is_locked, before=self._receive, after_write=self._note_write)
        self.spoiled, self.bucket.read_range = {}, self._read_range
        self._by_label = (ORDERS, CUSTOMERS) if simulation.seed % 3 == 0 else ()
        self.vault = MemoryVault(before=self._receive)
        self.root_keys, self._in_secret = {}, []
        self._deleted, self._breaches = set(), []
        self._numbers = itertools.count(1)
        simulation.keep(decode_once())
        simulation.keep(patch.object(_Verifier, "_check_commits", self._delay(_Verifier._check_commits)))
        for module in (archives, process, maintenance):
            simulation.keep(patch.object(module, "open_store", self._open_store))
        simulation.keep(patch.object(access, "VaultRootKey", lambda _: self.vault))
        simulation.workers.controller.signed_reader = self.bucket.open_signed_reader()

    def begin(self):
        simulation = self.simulation
        vault = {"vault": {"address": "https://vault.example:8200", "secretName": ROOT_SECRET}}
        topics = {
            "names": [name for name in NAMES if name not in self._by_label],
            "prefixes": [COPIES, CONNECT_OFFSETS],
        }
        spec = {
            "clusterRef": {"name": CLUSTER.name},
            "topics": topics | ({"selector": {"matchLabels": LABELS}} if self._by_label else {}),
            "storage": {"url": self.bucket.url, "secretName": "bucket", "operatorSecretName": "bucket-operator"},
            "encryption": vault if self.uses_vault else {"secretName": ROOT_SECRET, "confirmedCopy": self._add_key()},
            "keep": self.keep,
        }
        self.put_secrets()
        simulation.apply(*ARCHIVE, spec | ({"lock": "Compliance"} if self.is_locked else {}))
        simulation.wait(12)
        simulation.expect_ready(ARCHIVE)

    @property
    def _named(self):
        return self.simulation.manifests[ARCHIVE]["spec"]["topics"]["names"]

    @property
    def selected(self):
        labelled = [name for name in self._by_label if self.simulation.get(Key("Topic", "shop", name))]
        return [*self._named, *labelled, CONNECT_OFFSETS]

    def choose_objects(self, folder, back):
        """The object that was created ``back`` objects ago in a folder, or its first; none if it is empty."""
        return [name for name in self.bucket.objects if name.startswith(folder)][-back:][:1]

    def put_secrets(self):
        """Play the tool that keeps Secrets in step with a store outside of Kubernetes."""
        keys = {name: self.root_keys[name].hex() for name in self._in_secret}
        secrets = {
            name: {"AWS_ACCESS_KEY_ID": name, "AWS_SECRET_ACCESS_KEY": of} for name, of in BUCKET_SECRETS.items()
        }
        for name, texts in (secrets | {ROOT_SECRET: {"token": VAULT_TOKEN} if self.uses_vault else keys}).items():
            data = {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
            metadata = {"namespace": ARCHIVE.namespace, "name": name}
            self.simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})

    def open_for_inspection(self, objects=None):
        """A store and a root key that meet no fault."""
        store = MemoryBucket(self.is_locked, objects=self.bucket.objects if objects is None else objects).open()
        if self.uses_vault:
            return store, MemoryVault(versions=self.vault.versions)
        return store, SecretRootKey({name: self.root_keys[name].hex().encode() for name in self._in_secret}, None)

    @action(2)
    def rotate_root_key(self):
        if self.uses_vault:
            self.simulation.annotate(ARCHIVE, {"sluice.dev/rotate": str(next(self._numbers))})
        else:
            fingerprint = self._add_key()
            self.put_secrets()
            self.simulation.edit(ARCHIVE, {"encryption": {"confirmedCopy": fingerprint}})

    def _has_rotated(self):
        spec, status = self.simulation.manifests[ARCHIVE]["spec"], self.simulation.get_status(ARCHIVE)
        return len(self._in_secret) > 1 and status.get("rootKey") == spec["encryption"]["confirmedCopy"]

    @action(4, always=True, when=_has_rotated)
    def remove_previous_root_keys(self):
        self._in_secret = [self.simulation.get_status(ARCHIVE)["rootKey"]]
        self.put_secrets()

    @action(1.5)
    def verify(self):
        """Every other verification takes days, as that of a large archive does, unless the faults are mended."""
        number = next(self._numbers)
        self.verifying_until = self.simulation.now + 5 * 86_400 * (number % 2)
        self.simulation.annotate(ARCHIVE, {"sluice.dev/verify": str(number)})

    def _delay(self, check_commits):
        async def wait_and_check(verifier):
            while self.simulation.now < self.verifying_until:  # noqa: ASYNC110 - the clock jumps
                await asyncio.sleep(3)
            await check_commits(verifier)

        return wait_and_check

    @action(1)
    def select_or_drop_clicks(self):
        self.simulation.edit(ARCHIVE, {"topics": {"names": sorted({*self._named} ^ {CLICKS})}})

    @action(0.7)
    def delete_archive(self):
        self.simulation.delete(ARCHIVE)

    def _differs_from_git(self):
        body, wanted = self.simulation.get(ARCHIVE), self.simulation.manifests[ARCHIVE]["spec"]
        return body is None or any(body["spec"].get(name) != wanted[name] for name in wanted)

    @action(10, always=True, when=_differs_from_git)
    def apply_archive(self):
        self.simulation.apply_manifest(self.simulation.manifests[ARCHIVE])

    def notice_restore(self, backup_time, with_statuses):
        self.put_secrets()

    def check(self):
        for breach in self._breaches:
            self.simulation.violate(*breach)
        verified = self.simulation.get_condition(ARCHIVE, "Verified")
        if "defect" in verified.get("message", "") and not self.was_damaged:
            self.simulation.violate("an archive that nobody has damaged is sound", verified)

    def check_repairs(self):
        verified = self.simulation.get_condition(ARCHIVE, "Verified")
        if "writer is copying again" in verified.get("message", "") and self.simulation.is_ready(ARCHIVE):
            self.simulation.violate("while Kafka has damaged records, the writer copies them again", verified)

    def heal(self):
        self.simulation.wait(5)  # an Archive that is being deleted goes
        self.apply_archive(then=0)

    def check_calm(self):
        simulation = self.simulation
        if simulation.get(ARCHIVE) is None:
            self.apply_archive(then=30)

    def expects(self, write):
        """The status follows the commits, and the writer gets new keys and credentials."""
        return getattr(write, "key", ("",))[0] == "Archive" or "archive" in str(write)

    def _add_key(self):
        key = self._chance.randbytes(32)
        fingerprint = hashlib.sha256(key).hexdigest()[:16]
        self.root_keys[fingerprint] = key
        self._in_secret.append(fingerprint)
        return fingerprint

    def _open_store(self, address, lock=None):
        return self.bucket.open(lock, may_delete=address.credentials["AWS_ACCESS_KEY_ID"] == "bucket-operator")

    def _read_range(self, name, at, size, version):
        how = self.spoiled.get(name)
        data = MemoryBucket.read_range(self.bucket, name, at, size, "gone" if how == "missing" else version)
        return bytes(byte ^ 1 for byte in data) if how == "changed" else data

    async def _receive(self, action, name):
        processes.end_if_killed()
        is_upload = action == "create" and name.startswith("packs/")
        await asyncio.sleep(self._chance.random() * 0.004 + is_upload * self.upload_seconds)

    def _note_write(self, action, name):
        if self.is_foreign:
            self._breaches.append(("another Kafka writes and expires nothing", f"{action} {name}"))
        if action == "delete":
            self._deleted.add(name)
        elif name in self._deleted and name.startswith(("commits/", "amendments/", "packs/", "keys/")):
            self._breaches.append(("nothing is overwritten", f"{name} was deleted, and created again"))
        processes.count_write()
