"""Root keys as people give them, and the ways into a key manager."""

import base64
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from harness.simulation.bucket import MemoryVault, make_root_key
from sluice.archive.errors import ArchiveKeyError, KeyManagerUnreachableError
from sluice.archive.keys.root_keys import SecretRootKey, VaultAddress, VaultRootKey, compute_fingerprint
from tests.support.loopback_tls import make_loopback_tls

KEY = b"\n" + bytes(range(226, 256)) + b"\n"


@pytest.mark.parametrize("end", [b"", b"\n", b"\r\n"])
@pytest.mark.parametrize(
    "typed", [KEY, KEY.hex().encode(), KEY.hex().upper().encode(), base64.b64encode(KEY), base64.urlsafe_b64encode(KEY)]
)
def test_a_key_is_the_same_as_base64_hex_or_raw(typed: bytes, end: bytes) -> None:
    assert SecretRootKey({"key": typed + end}).fingerprints == {"key": compute_fingerprint(KEY)}


@pytest.mark.parametrize(
    "typed",
    [
        b"",
        b"hunter2",
        b"correct horse battery staple 123",
        b"a" * 31 + b"\n",
        b"a" * 43,
        KEY[:16].hex().encode(),
        KEY * 2,
    ],
)
def test_a_passphrase_or_a_key_of_another_size_is_refused_with_the_command(typed: bytes) -> None:
    with pytest.raises(ArchiveKeyError, match="openssl rand -base64 32"):
        SecretRootKey({"key": typed})


@pytest.mark.parametrize("confirmed", [None, "yes"])
async def test_a_key_without_a_confirmed_copy_only_opens(confirmed: str | None) -> None:
    root = SecretRootKey({"key": bytes([1]) * 32}, confirmed)
    assert await root.unwrap("id", await make_root_key(1).wrap("id", KEY)) == KEY
    with pytest.raises(ArchiveKeyError, match=f'confirmedCopy to "{root.fingerprints["key"]}"'):
        await root.wrap("id", KEY)


def test_a_confirmation_of_another_key_is_named_as_the_cause() -> None:
    with pytest.raises(ArchiveKeyError, match=r"^encryption\.confirmedCopy doesn't match the fingerprint of any key"):
        SecretRootKey({"key": KEY}, compute_fingerprint(bytes(32))).check_confirmed()


async def test_the_wrong_kind_of_root_key_is_named() -> None:
    vault = MemoryVault()
    await vault.create("id")
    with pytest.raises(ArchiveKeyError, match="is stored in Vault"):
        await make_root_key().unwrap("id", await vault.wrap("id", KEY))


async def test_a_key_manager_in_a_namespace_over_tls_tells_an_ended_token_a_seal_and_a_missing_ca(
    tmp_path: Path,
) -> None:
    context, ca = make_loopback_tls(tmp_path)
    valid, sealed = {"mine"}, False

    async def answer(request: web.BaseRequest) -> web.Response:
        if sealed or request.headers["X-Vault-Namespace"] != "team":
            return web.json_response({"errors": ["Vault is sealed"]}, status=503)
        return web.Response(status=204 if request.headers["X-Vault-Token"] in valid else 403)

    server = RawTestServer(answer, host="127.0.0.1")
    await server.start_server(ssl=context)
    try:
        url = str(server.make_url("/v1/"))
        root = VaultRootKey(VaultAddress(url=url, namespace="team", ca=ca, token="mine\n"))
        await root.create("id")
        valid.clear()
        with pytest.raises(ArchiveKeyError, match=r"^Vault at https://.* Renew the token.* mount"):
            await root.create("id")
        sealed = True
        with pytest.raises(KeyManagerUnreachableError, match=r"^Vault at https://.* Unseal"):
            await root.create("id")
        with pytest.raises(ArchiveKeyError, match="configure the server's CA"):
            await VaultRootKey(VaultAddress(url=url, token="any")).create("id")
        with pytest.raises(ArchiveKeyError, match="token for Vault is missing or invalid"):
            VaultRootKey(VaultAddress(url=url, token=" "))
    finally:
        await server.close()
