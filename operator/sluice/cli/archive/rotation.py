"""``archive rotate``: replaces the root key in a Secret or in Vault, or replaces leaked encryption keys.

The command doesn't change any spec.
"""

import asyncio
import base64
import os
import secrets
from collections.abc import Collection
from pathlib import Path

from sluice.api.archive import REPLACE_KEYS_ANNOTATION
from sluice.api.base import ConditionType
from sluice.api.keys import ROTATE_ANNOTATION
from sluice.api.objects import Archive, find_condition
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.keys.root_keys import SecretRootKey, compute_fingerprint, parse_root_key
from sluice.cli.archive.bucket import read_small_file
from sluice.cli.archive.show_and_verify import describe_wait, follow_archive, get_open_archive
from sluice.cli.kubernetes import annotate_resource, new_request_token, with_kubernetes
from sluice.cli.printing import INCOMPLETE, print_note
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.archive.reencryption_schedule import parse_key_request

_PREVIOUS_KEYRINGS = "The RootKeyRotated Event reports whether the old key can still decrypt locked keyrings"


@with_kubernetes
async def run_rotate(kube: Kube, name: str, file: Path | None, leaked: str | None, seconds: int, namespace: str) -> int:
    """Begin a replacement of keys, or go on with one; return the exit code."""
    archive = await get_open_archive(kube, namespace, name)
    if leaked is not None:
        return await _replace_leaked_keys(kube, archive, " ".join(leaked.partition("#")[0].split()), seconds)
    if archive.spec.encryption.vault is not None:
        if file is not None:
            fail(
                f"the root key of {name} is stored in Vault or OpenBao and can't be saved to a file. Remove"
                " --new-key-file",
                2,
            )
        return await _rotate_in_vault(kube, archive, seconds)
    if file is None:
        fail(
            f"the root key of {name} is stored in a Secret, so you must keep a copy of the new key. Add --new-key-file"
            " FILE",
            2,
        )
    return await _rotate_in_secret(kube, archive, file, seconds)


def _report_unfinished(archive: Archive) -> int:
    message = f"the root key hasn't been replaced yet. {describe_wait(archive)}. Run this command again to keep waiting"
    return print_note(f"{archive.name}: {message}", INCOMPLETE)


async def _rotate_in_vault(kube: Kube, archive: Archive, seconds: int) -> int:
    request = archive.annotations.get(ROTATE_ANNOTATION)
    if not request or request == archive.status.rotated:
        request = new_request_token()
        await annotate_resource(kube, archive, {ROTATE_ANNOTATION: request})
    archive = await follow_archive(kube, archive, "rotating", seconds, lambda now: now.status.rotated == request)
    if archive.status.rotated != request:
        return _report_unfinished(archive)
    print(
        f"{archive.name}: the root key is rotated, and all keyrings are encrypted with a new version of the transit"
        f" key. {_PREVIOUS_KEYRINGS}"
    )
    print("Back up Vault now, because earlier backups of Vault can no longer decrypt the archive.")
    return 0


async def _rotate_in_secret(kube: Kube, archive: Archive, file: Path, seconds: int) -> int:
    """Carry out the next step of replacing a root key that is stored in a Secret, and return the exit code.

    The first run creates the key, saves it in ``file``, and asks the user to confirm it in the Archive. A run after
    that confirmation waits until the operator uses the key. The key is added to the Secret before the file is written,
    as ``after-<fingerprint of the current key>``, so that a repeated run finds the same key.
    """
    name = archive.spec.encryption.secret_name or ""
    if (secret := await kube.get("v1", "Secret", archive.namespace, name)) is None:
        fail(f"Secret {archive.namespace}/{name} doesn't exist: create it again from your copy of the root key")
    data = {entry: base64.b64decode(value) for entry, value in (secret.get("data") or {}).items()}
    try:
        root = SecretRootKey(data, archive.spec.encryption.confirmed_copy)
        root.check_confirmed()
    except ArchiveKeyError as error:
        fail(f"{archive.name}: nothing was changed: {error}")
    if not await asyncio.to_thread(os.path.lexists, file):
        entry = f"after-{root.name}"
        if entry not in data:
            data[entry] = base64.b64encode(secrets.token_bytes(32)) + b"\n"
            unchanged = {"resourceVersion": secret["metadata"]["resourceVersion"]}
            patch = {"metadata": unchanged, "data": {entry: base64.b64encode(data[entry]).decode()}}
            await kube.patch("v1", "Secret", archive.namespace, name, patch)
            root = SecretRootKey(data, root.name)
        _write_key_file(file, data[entry])

    new_fingerprint = _read_new_fingerprint(file, root, data, name)
    is_confirmed = new_fingerprint == root.name  # `root.name` is the fingerprint of the confirmed key
    if is_confirmed:
        return await _await_new_root_key(kube, archive, root, file, seconds)
    print(
        f"{archive.name}: the new root key is saved in {file} and in Secret {name}, but isn't in use yet.\n"
        f"1. Store a copy of {file} outside this Kubernetes cluster. Keep the old key, too.\n"
        "2. If a tool manages that Secret, add the new key to the tool's source.\n"
        f'3. In the Archive\'s manifest, set spec.encryption.confirmedCopy: "{new_fingerprint}"\n'
        "4. Apply the manifest, and run this command again."
    )
    return INCOMPLETE


async def _await_new_root_key(kube: Kube, archive: Archive, root: SecretRootKey, file: Path, seconds: int) -> int:
    """Wait until the operator uses the confirmed key ``root``, and print the result; return the exit code."""
    secret_name = archive.spec.encryption.secret_name or ""
    new = root.name
    archive = await follow_archive(kube, archive, "rotating", seconds, lambda now: now.status.root_key == new)
    if archive.status.root_key != new:
        return _report_unfinished(archive)
    print(
        f"{archive.name}: the root key is rotated, and all keyrings are encrypted with the key in {file} ({new}). For"
        " another rotation, specify a new file."
    )
    next_entry = f"after-{new}"  # the key of a further rotation, if one has begun
    previous = [entry for entry, fingerprint in root.fingerprints.items() if fingerprint != new and entry != next_entry]
    if previous:
        print(
            f"Remove {', '.join(previous)} from Secret {secret_name}, unless another Archive needs it."
            f" {_PREVIOUS_KEYRINGS}."
        )
    return 0


def _read_new_fingerprint(file: Path, root: SecretRootKey, entries: Collection[str], secret_name: str) -> str:
    """The fingerprint of the key in a file. Ends the command if that is an old key, or isn't in the Secret."""
    key = parse_root_key(read_small_file(file, "the new key"))
    new = compute_fingerprint(key) if key else ""
    has_successor = f"after-{new}" in entries
    if new != root.name and (not new or has_successor):
        fail(
            f"{file} already exists and contains {'an old' if new else 'no'} root key. Sluice doesn't overwrite it, so"
            " specify a new file"
        )
    if new not in root.fingerprints.values():
        fail(
            f"{file} already exists, but its key isn't in Secret {secret_name}. Sluice doesn't overwrite the file, so "
            "specify a new file. Or, if a tool that manages the Secret has removed the new key, add the key to that "
            "tool's source"
        )
    return new


def _write_key_file(file: Path, data: bytes) -> None:
    try:
        with os.fdopen(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as opened:
            opened.write(data)
            opened.flush()
            os.fsync(opened.fileno())
    except OSError as error:
        fail(
            f"{file} can't be written: {error.strerror}. The new key is already in the Secret, but isn't in use. Run"
            " the command again with another file"
        )


async def _replace_leaked_keys(kube: Kube, archive: Archive, keys: str, seconds: int) -> int:
    try:
        parse_key_request(keys, "--leaked")
    except ValueError as error:
        fail(str(error), 2)
    request = await _request_replacement(kube, archive, keys)

    def is_processed(current: Archive) -> bool:
        return _has_taken_up(current, request) or _find_refusal(current, request) is not None

    archive = await follow_archive(kube, archive, "replacing keys", seconds, is_processed)
    return _report_replacement(archive, request)


async def _request_replacement(kube: Kube, archive: Archive, keys: str) -> str:
    """Annotate the Archive, unless an unfinished request is for the same keys. Returns the annotation's value."""
    earlier = archive.annotations.get(REPLACE_KEYS_ANNOTATION, "")
    state = archive.status.key_replacement
    has_started = state is not None and state.request == earlier
    has_finished = has_started and state is not None and state.completion_time is not None
    if earlier.partition("#")[0].strip() == keys and not has_finished:
        return earlier
    if earlier and not has_started:
        print_note(
            f"{archive.name}: this replaces an earlier request that Sluice hasn't started on. Repeat that request"
            f" later: {earlier}"
        )
    request = f"{keys} # {new_request_token()}"
    await annotate_resource(kube, archive, {REPLACE_KEYS_ANNOTATION: request})
    return request


def _has_taken_up(archive: Archive, request: str) -> bool:
    state = archive.status.key_replacement
    return state is not None and request in (state.request, state.next_request)


def _find_refusal(archive: Archive, request: str) -> str | None:
    """The message of the first condition that quotes the request."""
    for condition in archive.status.conditions:
        if request in condition.message:
            return condition.message
    return None


def _report_replacement(archive: Archive, request: str) -> int:
    """Print how far the operator is with a request to replace keys, and return the exit code."""
    name = archive.name
    state = archive.status.key_replacement
    if state is not None and state.request == request:
        if state.completion_time:
            print(f"{name}: {state.message}")
            return 0
        print(f"{name}: {state.message}. To see the result, run: kubectl sluice archive show {name}")
        return INCOMPLETE
    if state is not None and state.next_request == request:
        return print_note(
            f"{name}: the archive writer has new encryption keys. The existing records will be re-encrypted after an"
            f" earlier request has finished: {state.message}",
            INCOMPLETE,
        )
    if refusal := _find_refusal(archive, request):
        return print_note(f"{name}: {refusal}", 1)
    replaced = find_condition(archive, ConditionType.KEYS_REPLACED)
    if replaced and replaced.status != "True":
        why = f"The KeysReplaced condition reports: {replaced.message}"
    else:
        why = describe_wait(archive)
    return print_note(
        f"{name}: Sluice hasn't started to replace the keys. The request remains pending. {why}", INCOMPLETE
    )
