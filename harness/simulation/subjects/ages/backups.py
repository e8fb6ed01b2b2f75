"""Nightly backups of Vault, the rotations that may spoil them, and a Vault that is restored."""

import copy
import itertools
from typing import NamedTuple

from harness.simulation.bucket import MemoryBucket, MemoryVault
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.storage import ARCHIVE

_ROTATED = "RootKeyRotated"
_NOTICE_SECONDS = 60


class ErasedKey(NamedTuple):
    """``bucket`` is a copy from the time of the Erasure, or from Vault's last destruction of a version after it."""

    topic: str
    customer: bytes
    bucket: MemoryBucket


class VaultBackups(Subject):
    """``was_asked`` is whether a user has requested a rotation, or the replacement of a leaked key."""

    name = "backups"

    def prepare(self):
        self._backups, self._requests, self.was_asked = [], itertools.count(1), False
        self._erased = []
        self.simulation.archive.vault.before = self._note_request

    def note_erasure(self, topic, customer):
        simulation = self.simulation
        if simulation.archive.uses_vault:
            self._erased.append(ErasedKey(topic, customer, simulation.archive.copy_bucket()))

    def take(self):
        if self.simulation.archive.uses_vault:
            self._backups.append((self.simulation.now, copy.deepcopy(self.simulation.archive.vault.versions)))

    def rotate(self):
        self.was_asked = True
        self.simulation.annotate(ARCHIVE, {"sluice.dev/rotate": str(next(self._requests))})

    def restore(self):
        """Restore Vault from the oldest backup that opens the archive. It has no version that isn't in use yet."""
        simulation, archive = self.simulation, self.simulation.archive
        simulation.wait(1)  # Events tell versions apart by the second in which they were added
        (versions,) = archive.vault.versions.values()
        in_use = self._find_version_in_use()
        lost = {number for number in versions if number > in_use}
        for number in lost:
            del versions[number]
        since = simulation.now

        def is_announced():
            return lost <= versions.keys() and any(
                one.reason == _ROTATED for one in simulation.find_notices(ARCHIVE, since)
            )

        if not lost or not (self._has_erased_records_to_destroy() or self._has_sluice_planned_destruction()):
            return
        if not archive.wait_until(is_announced, _NOTICE_SECONDS):
            details = (
                f"Vault has versions {sorted(versions)}, and the status {simulation.get_status(ARCHIVE)['transitKey']}"
            )
            simulation.violate("a version that Vault has lost is added and announced before the next backup", details)

    def check_last(self):
        """Call it only if nothing has delayed Sluice since yesterday, and nobody has requested a rotation today."""
        self._open_with(*self._backups[-1], "last midnight's backup of Vault opens the archive")

    def compare(self):
        """Open all keyrings with the oldest backup that no Event has outdated."""
        simulation = self.simulation
        if not simulation.archive.uses_vault:
            return
        notices = [one for one in simulation.find_notices(ARCHIVE) if one.source == "event"]
        told = [one.time for one in notices if one.reason == _ROTATED]
        self._backups = [(taken, versions) for taken, versions in self._backups if taken > max(told, default=0)]
        if self._backups:
            self._open_with(*self._backups[0], "a backup of Vault opens the archive until an Event tells of a rotation")
        rotations = max(max(versions) for versions in simulation.archive.vault.versions.values()) - 1
        if rotations and not (self.was_asked or simulation.erasures.has_begun):
            simulation.violate("expiry doesn't rotate Vault's key", f"it has version {rotations + 1}")
        entries = simulation.archive.count_audited(_ROTATED)
        # The manual: an Event stands in for an entry that Kafka refuses, as it does one with a date in the future.
        entries += sum(one.reason == "NotRecorded" and "added version" in one.text for one in notices)
        if min(len(told), entries) < rotations:
            details = f"{rotations} rotations, {len(told)} Events and {entries} entries"
            simulation.violate("each rotation has an Event and an audit entry", details)

    async def _note_request(self, action, _):
        if action == "destroy_before":
            bucket = self.simulation.archive.copy_bucket()
            self._erased = [erased._replace(bucket=bucket) for erased in self._erased]

    def _find_version_in_use(self):
        """The lowest version up to which a backup has to go to open all keyrings."""
        simulation = self.simulation
        ((archive_id, versions),) = simulation.archive.vault.versions.items()
        backup = {}
        for number in sorted(versions):
            backup[number] = versions[number]
            if not simulation.run(simulation.archive.try_keyrings(MemoryVault(versions={archive_id: backup}))):
                break
        return max(backup)

    def _has_erased_records_to_destroy(self):
        """Whether the bucket has contained erased records since Vault last destroyed a version.

        The manual: no destruction waits during a hold, or if the archive has none of the key's records.
        """
        erasures = self.simulation.erasures
        return any(
            self.simulation.run(erasures.list_packs_with(erased.topic, erased.customer, erased.bucket))
            for erased in self._erased
            if erased.topic != erasures.held
        )

    def _has_sluice_planned_destruction(self):
        """Sluice's own plan can only add to what is expected of it, as for an Erasure whose Job will find nothing."""
        simulation = self.simulation
        repository = simulation.run(simulation.archive.open())
        _, destruction = simulation.run(repository.keyrings.read_destruction())
        erasures = simulation.get_status(ARCHIVE).get("erasures") or {}
        return bool(destruction.due_ms or erasures.get("after"))

    def _open_with(self, taken, versions, promise):
        simulation = self.simulation
        if error := simulation.run(simulation.archive.try_keyrings(MemoryVault(versions=versions))):
            simulation.violate(promise, f"that of {simulation.write_date(taken)}: {error}")
