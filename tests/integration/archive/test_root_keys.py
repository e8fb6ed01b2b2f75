"""The behaviour that all root keys share: a key in a Secret, a key in Vault, and Vault's double."""

import secrets
from urllib.error import HTTPError

import pytest

from harness.servers.vault import VaultServer
from harness.simulation.bucket import MemoryBucket, MemoryVault, make_root_key
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.keys.root_keys import RootKey, VaultAddress, VaultRootKey

KEY = bytes(range(32))
KEY_MANAGERS = pytest.mark.parametrize("root", ["memory", "vault"], indirect=True)
POLICY = """
path "transit/keys/sluice-*"    { capabilities = ["create", "read", "update"] }
path "transit/encrypt/sluice-*" { capabilities = ["update"] }
path "transit/decrypt/sluice-*" { capabilities = ["update"] }
"""


@pytest.fixture(params=["secret", "memory", "vault"])
def root(request: pytest.FixtureRequest) -> RootKey:
    if request.param != "vault":
        return make_root_key() if request.param == "secret" else MemoryVault()
    vault = request.getfixturevalue("vault")
    vault.request("PUT", "sys/policies/acl/archive", {"policy": POLICY})  # the manual's
    token = vault.request("POST", "auth/token/create", {"policies": ["archive"]})["auth"]["client_token"]
    return VaultRootKey(VaultAddress(url=f"{vault.address}/", token=f"{token}\n"))


async def create_archive_key(root: RootKey) -> str:
    archive_id = secrets.token_hex(16)
    await root.create(archive_id)
    return archive_id


async def test_a_wrapped_key_can_be_unwrapped_after_a_rotation_and_only_for_its_own_archive(root: RootKey) -> None:
    archive_id, other = await create_archive_key(root), await create_archive_key(root)
    wrapped = await root.wrap(archive_id, KEY)
    await root.create(archive_id)
    version = await root.rotate(archive_id)
    assert (await root.wrap(archive_id, KEY))[:2] == (root.name, version)
    assert await root.unwrap(archive_id, wrapped) == KEY
    with pytest.raises(ArchiveKeyError):
        await root.unwrap(other, wrapped)


@KEY_MANAGERS
async def test_destroying_previous_root_key_versions_makes_them_unusable_and_can_be_repeated(root: RootKey) -> None:
    archive_id = await create_archive_key(root)
    first = await root.wrap(archive_id, KEY)
    assert [await root.rotate(archive_id), await root.rotate(archive_id)] == [2, 3]
    third = await root.wrap(archive_id, KEY)
    for version in (3, 3, 2):
        await root.destroy_before(archive_id, version)
    assert await root.unwrap(archive_id, third) == KEY
    with pytest.raises(ArchiveKeyError):
        await root.unwrap(archive_id, first)


@KEY_MANAGERS
async def test_a_previous_root_key_version_wraps_keys_until_it_is_destroyed_and_a_missing_one_is_reported(
    root: RootKey,
) -> None:
    archive_id = await create_archive_key(root)
    assert [await root.rotate(archive_id), await root.rotate(archive_id)] == [2, 3]
    assert await root.read_newest_version(archive_id) == 3
    assert [(await root.wrap(archive_id, KEY, version)).version for version in (1, 2)] == [1, 2]
    await root.destroy_before(archive_id, 2)  # while a later version waits
    late = await root.wrap(archive_id, KEY, 1)
    assert (late.version, await root.unwrap(archive_id, late)) == (2, KEY)
    with pytest.raises(ArchiveKeyError, match="doesn't have version 4"):
        await root.wrap(archive_id, KEY, 4)


@KEY_MANAGERS
async def test_a_lost_transit_key_is_not_silently_created_again(root: RootKey) -> None:
    with pytest.raises(ArchiveKeyError, match="backup"):
        await root.wrap(secrets.token_hex(16), KEY)


async def test_a_copy_of_the_bucket_cannot_be_decrypted_after_the_key_for_a_day_was_destroyed(root: RootKey) -> None:
    bucket, archive_id = MemoryBucket(), secrets.token_hex(16)
    keyrings = Keyrings(bucket.open(), archive_id, root)
    await keyrings.create()
    keys = await keyrings.ensure(["t"], ["2027-01-30", "2027-01-31"])
    gone, kept = sorted(keys)
    copy = MemoryBucket(objects=dict(bucket.objects))
    await keyrings.drop([gone])
    if root.can_destroy:
        await keyrings.destroy_versions(await root.rotate(archive_id))
    else:
        assert await keyrings.destroy_previous([gone]) is None
    assert await Keyrings(bucket.open(), archive_id, root).get([kept]) == {kept: keys[kept]}
    if root.can_destroy:
        with pytest.raises(ArchiveKeyError):
            await Keyrings(copy.open(), archive_id, root).get([gone])
    else:
        assert await bucket.open().list("keys/2027-01", hidden=True) == ["keys/2027-01/0000000002"]


async def test_vaults_administrator_cannot_undo_a_key_destruction_that_was_interrupted_and_resumed(
    vault: VaultServer,
) -> None:
    root = VaultRootKey(VaultAddress(url=vault.address, token=vault.token))
    archive_id = await create_archive_key(root)
    config = f"transit/keys/sluice-{archive_id}/config"
    await root.rotate(archive_id)
    vault.request("POST", config, {"min_decryption_version": 2, "min_encryption_version": 2})
    await root.destroy_before(archive_id, 2)
    with pytest.raises(HTTPError, match="400"):
        vault.request("POST", config, {"min_decryption_version": 1})


async def test_a_backup_taken_after_a_rotation_decrypts_keyrings_before_and_after_the_key_destruction(
    vault: VaultServer,
) -> None:
    root, bucket = VaultRootKey(VaultAddress(url=vault.address, token=vault.token)), MemoryBucket()
    keyrings = Keyrings(bucket.open(), archive_id := secrets.token_hex(16), root)
    await keyrings.create()
    vault.request(
        "POST", f"transit/keys/sluice-{archive_id}/config", {"exportable": True, "allow_plaintext_backup": True}
    )

    def back_up(prefix: str) -> Keyrings:
        backup = vault.request("GET", f"transit/backup/sluice-{archive_id}")["data"]["backup"]
        vault.request("POST", f"transit/restore/{prefix}-{archive_id}", {"backup": backup})
        return Keyrings(
            bucket.open(),
            archive_id,
            VaultRootKey(VaultAddress(url=vault.address, key_prefix=prefix, token=vault.token)),
        )

    before, version, after = back_up("before"), await root.rotate(archive_id), back_up("after")
    keys = await keyrings.ensure(["t"], ["2027-01-30"])
    assert await before.get(keys) == await after.get(keys) == keys
    await keyrings.destroy_versions(version)
    assert await after.list_keys() == list(keys)
    with pytest.raises(ArchiveKeyError):
        await before.list_keys()


async def test_a_wrong_vault_token_or_mount_is_reported_with_a_solution(vault: VaultServer) -> None:
    for address, remedy in (
        (VaultAddress(url=vault.address, token="mistyped"), "Renew the token"),
        (VaultAddress(url=vault.address, token=vault.token, mount="other"), "transit engine's mount"),
    ):
        with pytest.raises(ArchiveKeyError, match=remedy) as refused:
            await create_archive_key(VaultRootKey(address))
        assert not any(secret in str(refused.value) for secret in ("mistyped", vault.token))
