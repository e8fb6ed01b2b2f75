"""Three routine steps of an Archive: rotate the root key, summarize new commits, and write to the audit log."""

from sluice.api.keys import ASKED_BY, ROTATE_ANNOTATION
from sluice.archive.errors import BucketRefusedError
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.archive.vault_root_key import rotate_on_request
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.archive.soft_delete import describe_soft_delete
from sluice.plan.times import format_ms


async def rotate_root_key(scan: ArchiveScan) -> None:
    """Step: re-encrypt all keyrings with a newly confirmed root key, or with a new version of the key in Vault.

    An annotation requests the new version. The archived records themselves aren't rewritten.
    """
    keyrings = scan.repository.keyrings
    archive = scan.archive
    wanted_root = keyrings.root_key.name
    reported_root = archive.status.root_key
    # The status reports the wanted key, but the keyrings have another one.
    if (
        reported_root == wanted_root != await keyrings.read_root()
    ):  # Kubernetes or the bucket was restored from before a rotation
        reported_root = None
        await scan.store({"rootKey": None})
    request = archive.annotations.get(ROTATE_ANNOTATION) if archive.spec.encryption.vault else None
    is_requested = bool(request) and request != archive.status.rotated
    if reported_root == wanted_root and not is_requested:
        return
    if request and is_requested:
        version = await rotate_on_request(scan, request, archive.annotations.get(ASKED_BY[ROTATE_ANNOTATION]))
        message = (
            f"all keyrings are now encrypted with version {version} of the transit key."
            f" {await _delete_previous_keyrings(scan)}"
        )
        scan.context.events.publish(archive, "Normal", AuditFact.ROOT_KEY_ROTATED.value, message, action="Archive")
    elif reported_root is not None or await keyrings.list_roots() != {wanted_root}:
        await keyrings.rewrap()
        message = (
            f"all keyrings are now encrypted with the root key {wanted_root}. {await _delete_previous_keyrings(scan)}"
        )
        detail = {"message": message, "archiveId": archive.status.archive_id}
        await scan.try_audit(
            AuditEntry(fact=AuditFact.ROOT_KEY_ROTATED, detail=detail, distinct=f"{archive.generation}/{request}")
        )
        scan.context.events.publish(archive, "Normal", AuditFact.ROOT_KEY_ROTATED.value, message, action="Archive")
    await scan.context.events.flush()  # once the status is stored, no later operator repeats the Event
    await scan.store({"rootKey": wanted_root, "rotated": request or archive.status.rotated})


async def _delete_previous_keyrings(scan: ArchiveScan) -> str:
    """Delete the keyrings that the previous root key opens, as far as possible, and say what is left."""
    try:
        until = await scan.repository.keyrings.delete_previous()
    except BucketRefusedError as error:
        return f"The old root key can still decrypt the old keyrings, which Sluice can't delete: {error}"
    if until is None:
        return f"The old keyrings are deleted{describe_soft_delete(scan.archive)}"
    return f"The old root key can decrypt the old keyrings until their lock ends at {format_ms(until)}"


async def write_summaries(scan: ArchiveScan) -> None:
    """Step: summarize new commits, so that readers needn't read each."""
    await scan.repository.catalog.summarize()


async def audit_last_commit(scan: ArchiveScan) -> None:
    """Step: once a day, write the last commit's hash to the audit log, where an auditor can hold the bucket to it."""
    head = scan.repository.catalog.head
    archive_id = scan.archive.status.archive_id
    if head is not None:
        message = f"archive {archive_id} has commit {head.number} with the hash {head.digest}"
        detail = {"message": message, "archiveId": archive_id, "commit": head.number, "hash": head.digest}
        entry = AuditEntry(fact=AuditFact.COMMIT_SEEN, detail=detail, distinct=f"{scan.context.clock():%Y-%m-%d}")
        if scan.context.audit.is_unwritten(scan.archive, entry):
            await scan.try_audit(entry)
