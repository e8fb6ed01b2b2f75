"""Backups of Vault, and what they have to open."""

import copy

from harness.simulation.bucket import MemoryVault
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.storage import ARCHIVE
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.store.identity import read_identity

_CAUSES = ("sluice.dev/rotate", "sluice.dev/replace-keys")


class VaultBackups(Subject):
    """A team that backs Vault up at the start, and after each Event that asks for it."""

    name = "vault_backups"
    _backup = _looked_at = None
    _has_cause = False

    def prepare(self):
        self.simulation.kubernetes.watch(self._note_object, {"Archive", "Erasure", "Event", "Topic"})

    def begin(self):
        self._back_up()

    def check(self):
        storage = self.simulation.storage
        if not storage.uses_vault or self._backup is None:
            return
        if not self._has_cause and any([*versions] != [1] for versions in storage.vault.versions.values()):
            self.simulation.violate(
                "only an Erasure, an atMost or a request rotates Vault's key", storage.vault.versions
            )
        if (keyrings := [name for name in storage.bucket.objects if name.startswith("keys/")]) != self._looked_at:
            self._looked_at = keyrings
            self.simulation.run(self._open_with_backup())

    def _back_up(self):
        self._backup = MemoryVault(versions=copy.deepcopy(self.simulation.storage.vault.versions))

    def _note_object(self, change, body):
        if body["kind"] == "Event":
            if change == "ADDED" and (body["reason"], body["regarding"]["name"]) == ("RootKeyRotated", ARCHIVE.name):
                self._back_up()
        else:
            is_request = any(name in (body["metadata"].get("annotations") or {}) for name in _CAUSES)
            self._has_cause |= is_request or body["kind"] == "Erasure" or "retention" in body["spec"]

    async def _open_with_backup(self):
        store, _ = self.simulation.storage.open_for_inspection(copy.deepcopy(self._list_keyrings()))
        try:
            await Keyrings(store, (await read_identity(store)).archive_id, self._backup).list_roots()
        except ArchiveKeyError as error:
            self.simulation.violate("a backup of Vault opens the archive until Sluice asks for another", str(error))

    def _list_keyrings(self):
        objects = self.simulation.storage.bucket.objects
        return {name: versions for name, versions in objects.items() if name.startswith(("keys/", "archive.json"))}
