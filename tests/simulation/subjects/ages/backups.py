"""Nightly backups of Vault, and the rotations that may spoil them."""

import copy
import itertools

from sluice.archive.errors import ArchiveKeyError
from tests.simulation.bucket import MemoryVault
from tests.simulation.subject import Subject
from tests.simulation.subjects.archives.storage import ARCHIVE

_ROTATED = "RootKeyRotated"
_AUDIT = "sluice-replay-audit"


class VaultBackups(Subject):
    name = "backups"

    def prepare(self):
        self._backups, self._requests, self._was_asked = [], itertools.count(1), False

    def take(self):
        if self.simulation.archive.uses_vault:
            self._backups.append((self.simulation.now, copy.deepcopy(self.simulation.archive.vault.versions)))

    def rotate(self):
        if self.simulation.archive.uses_vault:
            self._was_asked = True
            self.simulation.annotate(ARCHIVE, {"sluice.dev/rotate": str(next(self._requests))})

    def compare(self):
        """Open all keyrings with the oldest backup that no Event has outdated."""
        simulation = self.simulation
        if not simulation.archive.uses_vault:
            return
        notices = [one for one in simulation.find_notices(ARCHIVE) if one.source == "event"]
        told = [one.time for one in notices if one.reason == _ROTATED]
        self._backups = [(taken, versions) for taken, versions in self._backups if taken > max(told, default=0)]
        for taken, versions in self._backups[:1]:
            try:
                simulation.run(self._open_all(versions))
            except ArchiveKeyError as error:
                promise = "a backup of Vault opens the archive until an Event tells of a rotation"
                simulation.violate(promise, f"that of {simulation.write_date(taken)}: {error}")
        rotations = max(max(versions) for versions in simulation.archive.vault.versions.values()) - 1
        if rotations and not (self._was_asked or simulation.erasures.has_begun):
            simulation.violate("expiry doesn't rotate Vault's key", f"it has version {rotations + 1}")
        (audit,) = simulation.kafka.topics[_AUDIT].partitions
        entries = sum(_ROTATED.encode() in record.value for record in audit.records())
        # The manual: an Event stands in for an entry that Kafka refuses, as it does one with a date in the future.
        entries += sum(one.reason == "NotRecorded" and "added version" in one.text for one in notices)
        if min(len(told), entries) < rotations:
            details = f"{rotations} rotations, {len(told)} Events and {entries} entries"
            simulation.violate("each rotation has an Event and an audit entry", details)

    async def _open_all(self, versions):
        repository = await self.simulation.archive.open(MemoryVault(versions=versions))
        await repository.keyrings.list_keys()
