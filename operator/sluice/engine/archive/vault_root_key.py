"""The steps that add and destroy versions of a root key in Vault, and tell users to back it up.

No keyring moves to a version before the audit log, an Event and the status have told of it. What is to be destroyed,
and when, is in the index keyring, so it survives a restart and the loss of the status.
"""

from collections.abc import Collection, Mapping
from datetime import datetime

from sluice.api.archive import TransitKeyVersion
from sluice.archive.errors import ArchiveKeyError, KeyManagerUnreachableError
from sluice.engine.archive.step_values import ArchiveScan
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.archive.reencryption_schedule import find_erasure_deadline
from sluice.plan.archive.vault_key_version_schedule import plan_versions
from sluice.plan.times import format_ms, format_time


async def measure_rotation(scan: ArchiveScan) -> None:
    """Step: set the metric of the alert that asks for a new backup."""
    archive = scan.archive
    metrics = scan.context.metrics
    newest = archive.status.transit_key
    series = {} if newest is None else {(archive.namespace, archive.name): newest.added_at.timestamp()}
    metrics.replace(archive.key, metrics.archive_key_rotation, dict(series.items()))


def find_due_time(scan: ArchiveScan, hashes: Collection[str], rewrite: datetime) -> int:
    """The time by which the keys have to be destroyed that the Job from ``rewrite`` on replaces for these Erasures."""
    erasures = scan.context.index.list("Erasure")
    archive_id = scan.repository.identity.archive_id
    return int(find_erasure_deadline(erasures, hashes, archive_id, rewrite, scan.context.clock()).timestamp()) * 1000


async def destroy_dropped_keys(scan: ArchiveScan) -> None:
    """Step: destroy dropped encryption keys when that is due, by moving the keyrings to a new version of Vault's key.

    The older versions, which can decrypt the dropped keys, are then destroyed. Each new version is added and announced
    in advance, so that users can back up Vault. This step runs before those that drop keys, so that none is dropped in
    the middle of an interrupted destruction.
    """
    keyrings = scan.repository.keyrings
    archive_id = scan.repository.identity.archive_id
    if not keyrings.root_key.can_destroy:
        return
    version_in_use, destruction = await keyrings.read_destruction()
    start_by_version = plan_versions(version_in_use, destruction, _find_scheduled_erasure(scan))
    now_ms = scan.context.archives.read_clock_ms()
    # If the keyrings already have a later version, the destruction was interrupted and has to be finished.
    is_due = destruction.start_ms is not None and (
        now_ms >= destruction.start_ms or version_in_use > destruction.version
    )
    if not start_by_version:
        return

    try:
        newest = await keyrings.root_key.read_newest_version(archive_id)
    except KeyManagerUnreachableError:
        if is_due or max(start_by_version) > _find_announced(scan, version_in_use):
            raise
        return  # Nothing has to be done now. A longer outage is reported when the archive is opened again.
    await _notice_restored_vault(scan, version_in_use, newest)

    for version, start_ms in sorted(start_by_version.items()):
        while newest < version:
            newest = await keyrings.root_key.rotate(archive_id)
        if version > _find_announced(scan, version_in_use):
            await _announce(scan, version, _describe_new_version(version, start_ms, now_ms), None)
    if is_due:
        await _destroy_versions(scan, max(version_in_use, destruction.version + 1))


def _find_scheduled_erasure(scan: ArchiveScan) -> tuple[datetime, int] | None:
    """The time of the next rewrite for Erasures, and the time by which their encryption keys have to be destroyed."""
    state = scan.archive.status.erasures
    if state is None or state.after is None:
        return None
    erased = scan.repository.catalog.amendments.erased[state.done : state.due]
    return state.after, find_due_time(scan, {each.erasure for each in erased}, state.after)


def _describe_new_version(version: int, start_ms: int, now_ms: int) -> str:
    # Without the first time, the Event for a version that is added again would be dropped as a repetition.
    return (
        f"Sluice added version {version} to the transit key at {format_ms(now_ms)}. To destroy old encryption"
        f" keys, it will re-encrypt all keyrings with this version at {format_ms(max(start_ms, now_ms))}, or"
        " earlier if another Erasure requires it. Back up Vault before then, because backups without this"
        " version will no longer be able to decrypt the archive"
    )


async def rotate_on_request(scan: ArchiveScan, request: str, who: str | None) -> int:
    """Re-encrypt all keyrings with a new version of Vault's key, and return that version.

    ``request`` is the annotation's value, and ``who`` has set it. A version that was already announced for this request
    is reused. Nothing waits for a backup of Vault, because the old version may have leaked.
    """
    keyrings = scan.repository.keyrings
    announced = scan.archive.status.transit_key
    root_key = keyrings.root_key
    archive_id = scan.repository.identity.archive_id
    in_use, destruction = await keyrings.read_destruction()
    version = await root_key.read_newest_version(archive_id)
    if announced is None or (announced.request, announced.version) != (request, version):
        version = await root_key.rotate(archive_id)
        for skipped in range(_find_announced(scan, in_use) + 1, version):  # as when the operator died after rotating
            await _report(
                scan,
                AuditFact.ROOT_KEY_ROTATED,
                skipped,
                f"Sluice added version {skipped} to the transit key, but doesn't use this version",
            )
        message = (
            f"Sluice added version {version} to the transit key as requested, and is re-encrypting all keyrings with"
            " it. Back up Vault now, because backups without this version can't decrypt the archive"
        )
        await _announce(scan, version, message, request, {"by": who} if who else {})
    # A scheduled destruction of old versions is carried out now, which also re-encrypts the keyrings.
    await (_destroy_versions(scan, version) if destruction.version else keyrings.rewrap(version))
    return version


async def _notice_restored_vault(scan: ArchiveScan, in_use: int, newest: int) -> None:
    """Detect that Vault was restored from a backup, from the ``newest`` version of its key.

    If the version ``in_use`` is lost, raise an error. If only an announced version is lost, remove it from the status,
    so that it is added and announced again.
    """
    if newest < in_use:
        raise ArchiveKeyError(
            f"Vault doesn't have version {in_use} of the root key. Use the address of the active Vault server, or"
            " restore a newer backup of Vault"
        )
    announced = scan.archive.status.transit_key
    if announced is not None and announced.version > newest:
        archive_id = scan.repository.identity.archive_id
        added = format_time(announced.added_at)
        message = (
            f"Vault has lost version {announced.version} of the transit key, which was added at {added}, so Sluice is"
            " adding it again. Back up Vault, because earlier backups contain a different key under that version"
            " number, or no key"
        )
        facts = {"message": message, "archiveId": archive_id, "version": announced.version}
        await scan.try_audit(
            AuditEntry(
                fact=AuditFact.ROOT_KEY_ROTATED, detail=facts, distinct=f"{archive_id}/{announced.version}/{added}"
            )
        )
        await scan.store({"transitKey": None})


def _find_announced(scan: ArchiveScan, in_use: int) -> int:
    told = scan.archive.status.transit_key
    return max(in_use, told.version if told else 0)


async def _announce(
    scan: ArchiveScan, version: int, message: str, request: str | None, detail: Mapping[str, str] | None = None
) -> None:
    await _report(scan, AuditFact.ROOT_KEY_ROTATED, version, message, detail)
    told = TransitKeyVersion(version=version, added_at=scan.context.clock().replace(microsecond=0), request=request)
    await scan.store({"transitKey": {"request": None, **told.manifest()}})
    await measure_rotation(scan)


async def _destroy_versions(scan: ArchiveScan, version: int) -> None:
    keyrings = scan.repository.keyrings
    await keyrings.destroy_versions(version)
    message = (
        f"all keyrings are now encrypted with version {version} of the transit key. Sluice has destroyed the older "
        "versions, which gave access to the keys of erased, expired or re-encrypted records"
    )
    await _report(scan, AuditFact.ROOT_KEY_VERSIONS_DESTROYED, version, message)
    await keyrings.complete_destruction(version)


async def _report(
    scan: ArchiveScan, fact: AuditFact, version: int, message: str, detail: Mapping[str, str] | None = None
) -> None:
    archive_id = scan.repository.identity.archive_id
    facts = {"message": message, "archiveId": archive_id, "version": version, **(detail or {})}
    await scan.try_audit(AuditEntry(fact=fact, detail=facts, distinct=f"{archive_id}/{version}"))
    scan.context.events.publish(scan.archive, "Normal", fact.value, message, action="Archive")
    await scan.context.events.flush()  # once the caller has stored its progress, no later operator repeats the Event
