"""Opens and verifies an archive by its URL, with neither Kubernetes nor Kafka."""

import asyncio
import io
import os
import sys
from collections.abc import Awaitable, Callable, Iterable, Sequence
from pathlib import Path
from typing import Final

from sluice.archive.errors import ArchiveError
from sluice.archive.keys.root_keys import RootKey, SecretRootKey, VaultAddress, VaultRootKey
from sluice.archive.keys.undecryptable_objects import select_numbered
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.archive.upkeep.maintenance import describe_verification
from sluice.archive.upkeep.verify import verify_archive
from sluice.cli.archive.commands import BucketFlags
from sluice.cli.printing import INCOMPLETE, format_output, print_note
from sluice.cli.progress import ProgressBar
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.plan.archive.repairs import describe_repairs
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.browse.text_decoding import decode_text
from sluice.plan.text import format_count

BucketWork = Callable[[ArchiveRepository], Awaitable[int]]
"""Takes an archive whose catalog isn't read yet, and returns the exit code."""

_GOOGLE_FILE: Final = "GOOGLE_APPLICATION_CREDENTIALS"
_LOGINS: Final[dict[str, list[tuple[str, ...]]]] = {
    "S3": [("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")],
    "Azure": [
        ("AZURE_STORAGE_CONNECTION_STRING",),
        ("AZURE_STORAGE_KEY",),
        ("AZURE_STORAGE_ACCOUNT_KEY",),
        ("AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET", "AZURE_TENANT_ID"),
    ],
    "GCS": [(_GOOGLE_FILE,)],
}
"""By cloud, the sets of variables of which one is needed."""


def run_on_bucket(url: str, flags: BucketFlags, work: BucketWork, damaged: Sequence[str] = ()) -> int:
    """Open the archive at a URL, without those of the ``damaged`` objects that don't decrypt, and run ``work``."""

    async def open_and_work() -> int:
        address = _build_address(url, flags)
        root_key = _build_root_key(flags)
        repository = await ArchiveRepository.open(open_store(address), root_key, refresh=False, damaged=damaged)
        return await work(repository) or (INCOMPLETE if repository.describe_losses() else 0)

    if others := sorted({*damaged} - select_numbered(damaged)):
        fail(
            f"--allow-missing {others[0]} isn't the name of a keyring, commit, amendment or summary object. Copy the"
            " object's name from the error message",
            2,
        )

    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
    try:
        return asyncio.run(open_and_work())
    except ArchiveError as error:
        return print_note(str(error), 1)


def read_small_file(path: Path, what: str) -> bytes:
    """A file with a key or certificates, or at most its first megabyte. Ends the command if it can't be read."""
    try:
        with path.expanduser().open("rb") as file:
            return file.read(2**20)
    except OSError as error:
        fail(f"{what} {path} can't be read: {error.strerror}. Check the path and its permissions")


def _read_small_text(path: Path | str, what: str) -> str:
    try:
        return decode_text(read_small_file(Path(path), what))
    except ValueError as error:
        fail(f"{what} {path} can't be read: {error}")


def _read_ca(path: Path | str | None) -> str | None:
    return _read_small_text(path, "the CA") if path else None


def _build_address(url: str, flags: BucketFlags) -> BucketAddress:
    if "://" not in url:
        fail(
            f"{url} isn't a bucket URL such as s3://bucket/prefix. To find the URL of an Archive, run: kubectl sluice"
            " archive show NAME",
            2,
        )
    cloud = BucketAddress(url=url).location.cloud
    has_credentials = any(_are_all_set(names) for names in _LOGINS[cloud])
    if not has_credentials and not flags.machine_identity:
        choices = ", or ".join(" and ".join(names) for names in _LOGINS[cloud])
        fail(
            f"{url} needs credentials. Set {choices}. Or add --machine-identity to use the cloud identity of this"
            " machine"
        )
    keys = {name: value.strip() for name, value in os.environ.items() if name.startswith(("AWS_", "AZURE_"))}
    if cloud == "GCS" and (path := os.environ.get(_GOOGLE_FILE)):
        keys = {_GOOGLE_FILE: _read_small_text(path, _GOOGLE_FILE)}
    ca = _read_ca(flags.ca_file or (keys.get("AWS_CA_BUNDLE") if cloud == "S3" else None))
    return BucketAddress(
        url=url,
        endpoint=flags.endpoint,
        region=flags.region,
        credentials=keys,
        ca=ca,
        ambient_identity=flags.machine_identity,
    )


def _are_all_set(variables: Iterable[str]) -> bool:
    return all(os.environ.get(name) for name in variables)


def _build_root_key(flags: BucketFlags) -> RootKey:
    if bool(flags.root_key) == bool(flags.vault):
        fail("specify the archive's root key with either --root-key FILE or --vault URL", 2)
    if not flags.vault:
        if flags.vault_mount or flags.vault_key_prefix:
            fail(
                "--vault-mount and --vault-key-prefix can only be used with --vault. Add --vault, or remove these"
                " flags",
                2,
            )
        return SecretRootKey({str(path): read_small_file(path, "the root key") for path in flags.root_key or ()})
    if not (token := os.environ.get("VAULT_TOKEN")):
        fail(
            f"set VAULT_TOKEN to a token for {flags.vault} that has permission to decrypt with the archive's transit"
            " key"
        )
    key_prefix = flags.vault_key_prefix or "sluice"
    mount = flags.vault_mount or "transit"
    namespace = os.environ.get("VAULT_NAMESPACE")
    ca = _read_ca(os.environ.get("VAULT_CACERT"))
    return VaultRootKey(
        VaultAddress(url=flags.vault, key_prefix=key_prefix, mount=mount, namespace=namespace, ca=ca, token=token)
    )


async def verify_bucket(repository: ArchiveRepository, output: str | None) -> int:
    """Check an archive, and print its defects; exit code 0 if it has none."""
    title = f"verifying {repository.store.url}"
    with ProgressBar() as bar:
        bar.show(None, title)
        found = await verify_archive(
            repository, lambda state: bar.show(100 * state.commits // max(1, state.all_commits), title)
        )
    result = describe_verification(found)
    defects = [str(finding) for finding in found.findings]
    if output is not None:
        print(format_output({**result, "defects": defects, "unlistedDefects": found.unlisted}, output))
    elif defects:
        more = f", of which the first {len(defects):,} are listed" if found.unlisted else ""
        print(*map(escape_controls, defects), sep="\n")
        print(f"{repository.store.url} has {format_count(len(defects) + found.unlisted, 'defect')}{more}")
    else:
        print(f"{repository.store.url} is intact: {result['message']}")
    if repairs := describe_repairs(found.damage, found.names, writes=False):
        print_note(repairs)
    return 1 if defects else 0
