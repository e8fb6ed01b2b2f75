"""The Archive and its bucket, and the ways in which a user with the root key reads it."""

import asyncio
import base64
import hashlib
import json
import os
import random
import tempfile
from contextlib import ExitStack
from unittest.mock import patch

from harness.simulation import processes
from harness.simulation.bucket import MemoryBucket, MemoryVault
from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.clocks import POD_COMMAND
from harness.simulation.subjects.ages.independent import LenientReader
from harness.simulation.subjects.ages.traffic import DAY
from harness.simulation.subjects.archives.decoding import decode_once
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.keys import access
from sluice.archive.keys.root_keys import SecretRootKey
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store import cloud_store
from sluice.cli.archive import bucket as cli_bucket

KEEP = 3 * DAY
_VAULT = "https://vault.example:8200"
_AUDIT = "sluice-replay-audit"
_PAGE_SIZE = 50
"""A real page has 1,000 names, and a real day 8,640 commits."""
_GROWING_FOLDERS = ("commits/", "packs/", "summaries/", "listings/")


def _compute_fingerprint(key):
    return hashlib.sha256(key).hexdigest()[:16]


def _derive_next_key(key):
    return hashlib.sha256(b"after " + key).digest()


class AgedArchive(Subject):
    """The seed chooses the kind of root key and the lock.

    Attributes:
        repository: the archive, opened anew for each day's comparison.
        created: when each object was created, by the true clock. Jobs have created those in ``rewritten``.
        before_request: further coroutine functions that get each request's action and name, and may wait.
        after_creation: functions that get the name of each new object. ``after_write`` also get deleted ones.
        other_buckets, other_vaults: those of other Archives, by their URLs.
    """

    name = "archive"

    def prepare(self):
        simulation = self.simulation
        chance = random.Random(f"archive {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.uses_vault, self.is_locked = chance.random() < 0.5, chance.random() < 0.3
        self._root_key, self.vault = chance.randbytes(32), MemoryVault()
        self.created, self.rewritten, self.before_request = {}, set(), []
        self.after_creation, self._old_keys, self._users_bucket = [], [], None
        self.after_write = []
        self.other_buckets = {}
        self.other_vaults = {}
        self._transit_keys = {}
        self.bucket = MemoryBucket(
            self.is_locked or chance.random() < 0.5,
            clock=lambda: int(simulation.now * 1000),
            page_size=_PAGE_SIZE,
            before=self._receive,
            after_write=self._note_write,
        )
        simulation.workers.controller.signed_reader = self.bucket.open_signed_reader()
        simulation.keep(decode_once())
        simulation.keep(patch.object(cloud_store, "open_cloud_store", self._open_store))
        for module in (access, cli_bucket):
            simulation.keep(patch.object(module, "VaultRootKey", self._open_vault))
        login = {"AWS_ACCESS_KEY_ID": "user", "AWS_SECRET_ACCESS_KEY": "user", "VAULT_TOKEN": "user"}
        simulation.keep(patch.dict(os.environ, login))
        simulation.keep(files := ExitStack())
        self._key_file = files.enter_context(tempfile.NamedTemporaryFile(buffering=0))  # noqa: SIM115
        self._key_file.write(self._root_key.hex().encode())

    def begin(self):
        simulation = self.simulation
        for name in ("pods", "operator"):
            self.put_secret(name, {"AWS_ACCESS_KEY_ID": name.encode(), "AWS_SECRET_ACCESS_KEY": b"a password"})
        if self.uses_vault:
            self.put_secret("root", {"token": b"a token"})
            encryption = {"vault": {"address": _VAULT, "secretName": "root"}}
        else:
            self.put_root_keys()
            encryption = {"secretName": "root", "confirmedCopy": _compute_fingerprint(self._root_key)}
        spec = {
            "clusterRef": {"name": CLUSTER.name},
            "topics": {"names": list(simulation.traffic.names)},
            "storage": {"url": self.bucket.url, "secretName": "pods", "operatorSecretName": "operator"},
            "encryption": encryption,
            "keep": f"{KEEP // DAY}d",
        }
        simulation.apply(*ARCHIVE, spec | ({"lock": "Compliance"} if self.is_locked else {}))
        simulation.wait(12)
        simulation.expect_ready(ARCHIVE)
        self.open_anew()

    def put_secret(self, name, values, **fields):
        data = {key: base64.b64encode(value).decode() for key, value in values.items()}
        metadata = {"namespace": ARCHIVE.namespace, "name": name}
        self.simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data, **fields})

    def put_root_keys(self, *, with_old=False):
        """Write the Secret, with the root key and the key for the next rotation."""
        keys = [*(self._old_keys if with_old else ()), self._root_key, _derive_next_key(self._root_key)]
        self.put_secret("root", {_compute_fingerprint(key): key.hex().encode() for key in keys})

    def list_root_keys(self):
        """All root keys that the Secret has had, newest first, or else all versions of the transit key as one entry."""
        return [self._transit_keys] if self.uses_vault else [self._root_key, *reversed(self._old_keys)]

    def provide_root_key(self, name, root_key):
        """The ``encryption`` of another Archive. It gets a Secret or a Vault of its own, as restored from a backup."""
        if self.uses_vault:
            (archive_id,) = self.vault.versions
            address = f"https://{name}.example:8200"
            self.other_vaults[address] = MemoryVault(versions={archive_id: dict(root_key)})
            return {"vault": {"address": address, "secretName": "root"}}
        self.put_secret(name, {_compute_fingerprint(key): key.hex().encode() for key in self.list_root_keys()})
        return {"secretName": name, "confirmedCopy": _compute_fingerprint(root_key)}

    def list_objects(self):
        """The bytes of all objects by their names."""
        return {name: self.bucket.read(name) for name in self.bucket.objects}

    def read_independently(self):
        return LenientReader(self.list_objects(), self.list_root_keys()[0])

    def choose_next_root_key(self):
        """From here on, the user reads the archive with the next key alone. Returns its fingerprint."""
        self._old_keys.append(self._root_key)
        self._root_key = _derive_next_key(self._root_key)
        self._key_file.seek(0)
        self._key_file.write(self._root_key.hex().encode())
        return _compute_fingerprint(self._root_key)

    def read(self, *flags, bucket=None):
        """Run ``sluice archive read``, also on another ``bucket``; returns its result, and the printed entries."""
        self._users_bucket = bucket
        root_key = ("--vault", _VAULT) if self.uses_vault else ("--root-key", self._key_file.name)
        result = self.simulation.command("archive", "read", self.bucket.url, *root_key, "--json", *flags)
        self.simulation.notices.pop()  # a story's log would have little else
        return result, [json.loads(line) for line in result.stdout.splitlines()]

    async def open(self, vault=None, bucket=None):
        """The archive as a process finds it that has only the bucket and the root key."""
        secret = SecretRootKey({"key": self._root_key.hex().encode()})
        root_key = (vault or self.vault) if self.uses_vault else secret
        return await ArchiveRepository.open((bucket or self.bucket).open(), root_key)

    def copy_bucket(self):
        """A bucket that keeps the objects that exist now."""
        return MemoryBucket(objects=dict(self.bucket.objects))

    async def try_keyrings(self, vault=None):
        """The error with which the root key fails to open a keyring, or None."""
        try:
            await (await self.open(vault)).keyrings.list_keys()
        except ArchiveKeyError as error:
            return error
        return None

    def count_audited(self, *words):
        """The number of entries in the audit log that contain all of these words."""
        (audit,) = self.simulation.kafka.topics[_AUDIT].partitions
        return sum(all(word.encode() in record.value for word in words) for record in audit.records())

    def open_anew(self):
        self.repository = self.simulation.run(self.open())

    def find_newest_point(self):
        catalog = self.repository.catalog
        if f"commits/{catalog.head.number + 1:020}" in self.created:
            self.simulation.run(catalog.refresh())
        return self.simulation.run(catalog.find_point()).point

    def wait_until(self, is_done, seconds, step=1):
        """Whether something comes true within so many seconds."""
        end = self.simulation.now + seconds
        while not is_done():
            if self.simulation.now >= end:
                return False
            self.simulation.wait(step)
        return True

    def check(self):
        bucket = self.bucket
        for folder, limit, names in bucket.listings:
            if limit is None and folder.startswith(_GROWING_FOLDERS) and names > _PAGE_SIZE:
                self.simulation.violate("folders that grow are listed a page at a time", f"{names} names of {folder}")
        bucket.listings.clear()
        bucket.requests.clear()

    def expects(self, write):
        """The status follows the commits, and the writer gets new keys and credentials."""
        return getattr(write, "key", ("",))[0] == "Archive" or "archive" in str(write)

    def _open_store(self, address, lock, _):
        login = address.credentials["AWS_ACCESS_KEY_ID"]
        bucket = (self._users_bucket if login == "user" else None) or self.bucket
        return self.other_buckets.get(address.url, bucket).open(lock, may_delete=login == "operator")

    def _open_vault(self, address):
        return self.other_vaults.get(address.url, self.vault)

    async def _receive(self, action, name):
        processes.end_if_killed()
        for hook in self.before_request:
            await hook(action, name)
        if action == "create":
            await asyncio.sleep(0.002)

    def _note_write(self, action, name):
        if action == "create":
            self.created[name] = self.simulation.now
            if "archive-maintenance" in POD_COMMAND.get():
                self.rewritten.add(name)
            for hook in self.after_creation:
                hook(name)
        if name.startswith("keys/"):
            for versions in self.vault.versions.values():
                self._transit_keys.update(versions)
        for hook in self.after_write:
            hook(name)
        processes.count_write()
