"""Root keys, which wrap the data keys of keyrings: in a Secret, or in the transit engine of Vault or OpenBao."""

import base64
import hashlib
import json
import re
import secrets
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from sluice.archive.errors import ArchiveKeyError, KeyManagerUnreachableError
from sluice.archive.store.interface import build_tls_context
from sluice.plan.archive.bucket_urls import parse_endpoint

MAKE_KEY = "openssl rand -base64 32"
TRANSIT = "transit"
_VAULT_SECONDS = 20.0
_MOST_VAULT_BYTES = 4 * 1024 * 1024
"""The largest response describes a key, with about 20 bytes for each of its versions."""


class WrappedKey(NamedTuple):
    """A data key under a root key. ``root`` is that key's fingerprint, or ``transit`` with the ``version`` there."""

    root: str
    version: int
    text: str


class RootKey(Protocol):
    """The key above all others. ``name`` is the ``root`` of what it wraps. It needs no closing."""

    name: str
    can_destroy: bool

    async def create(self, archive_id: str) -> None:
        """Create the key of a new archive, if a key manager is to have it."""

    async def wrap(self, archive_id: str, key: bytes, version: int = 0) -> WrappedKey:
        """Encrypt a data key under this version, or the next that the key manager allows. 0 is the newest."""

    async def unwrap(self, archive_id: str, wrapped: WrappedKey) -> bytes:
        """Decrypt a data key, or raise ``ArchiveKeyError``."""

    async def read_newest_version(self, archive_id: str) -> int:
        """The number of the newest version."""

    async def rotate(self, archive_id: str) -> int:
        """Begin a new version, and return its number. A key in a Secret has only version 0."""

    async def destroy_before(self, archive_id: str, version: int) -> None:
        """Destroy all versions below this one, for good."""


def parse_root_key(data: bytes) -> bytes | None:
    """32 bytes that are given as hex, as base64 or raw. None for anything else, such as a passphrase."""
    text = data.strip()
    key = b""
    if re.fullmatch(rb"[0-9a-fA-F]{64}", text):
        key = bytes.fromhex(text.decode())
    elif re.fullmatch(rb"[A-Za-z0-9+/_-]{43}=", text):
        key = base64.urlsafe_b64decode(text)
    elif data[32:] in (b"", b"\n", b"\r\n"):
        with suppress(UnicodeDecodeError):  # 32 random bytes are printable text less than once in a trillion
            if "".join(data.decode().split()).isprintable():
                return None
        key = data[:32]
    return key if len(key) == 32 else None


def compute_fingerprint(key: bytes) -> str:
    """The name of a root key, which tells nothing of it: 16 digits of its SHA-256."""
    return hashlib.sha256(key).hexdigest()[:16]


class SecretRootKey:
    """The keys of a Secret. All open keyrings; the one whose fingerprint is ``confirmed`` writes them."""

    can_destroy = False

    def __init__(self, data: Mapping[str, bytes], confirmed: str | None = None) -> None:
        self._keys: dict[str, bytes] = {}
        self.fingerprints: dict[str, str] = {}
        """By the names in the Secret."""
        for entry, value in sorted(data.items()):
            if (key := parse_root_key(value)) is None:
                raise ArchiveKeyError(
                    f"the root key in {entry!r} must be 32 random bytes in base64, hex or raw form. A passphrase isn't"
                    f" accepted, because it could be guessed. Create a key with `{MAKE_KEY}`"
                )
            self.fingerprints[entry] = compute_fingerprint(key)
            self._keys[self.fingerprints[entry]] = key
        if not self._keys:
            raise ArchiveKeyError(f"the root key's Secret is empty. Create a key with `{MAKE_KEY}`")
        self.name = (confirmed or "").strip().lower()

    def check_confirmed(self) -> None:
        """Raise ``ArchiveKeyError`` unless the user has confirmed a copy of one of the keys."""
        if self.name not in self._keys:
            choices = " or ".join(f'"{found}" (for {entry})' for entry, found in self.fingerprints.items())
            cause = "you haven't confirmed that you have a copy of the root key"
            if self.name:
                cause = f"encryption.confirmedCopy doesn't match the fingerprint of any key in the Secret, so {cause}"
            raise ArchiveKeyError(
                f"{cause}. Without this key, the archive can't be decrypted. Store a copy outside this Kubernetes"
                f" cluster, then set encryption.confirmedCopy to {choices}"
            )

    async def create(self, archive_id: str) -> None:
        """Check that the key may be used."""
        self.check_confirmed()

    async def wrap(self, archive_id: str, key: bytes, version: int = 0) -> WrappedKey:
        """Encrypt a data key under the confirmed key."""
        self.check_confirmed()
        return WrappedKey(self.name, 0, encrypt_to_text(self._keys[self.name], key, archive_id))

    async def unwrap(self, archive_id: str, wrapped: WrappedKey) -> bytes:
        """Decrypt a data key with the key that wrapped it."""
        if wrapped.root == TRANSIT:
            raise ArchiveKeyError(
                "the archive's root key is stored in Vault or OpenBao. Specify that server instead of a Secret"
            )
        if wrapped.root not in self._keys:
            raise ArchiveKeyError(
                f"the archive needs the root key with the fingerprint {wrapped.root}, but Sluice was given"
                f" {', '.join(self._keys)}. Add the required key from your backup, because no other key can decrypt"
                " the archive"
            )
        if (key := decrypt_text(self._keys[wrapped.root], wrapped.text, archive_id)) is None:
            raise ArchiveKeyError(
                "a keyring is damaged, or belongs to another archive. Put it back from a copy of the bucket"
            )
        return key

    async def read_newest_version(self, archive_id: str) -> int:
        """The only version."""
        return 0

    async def rotate(self, archive_id: str) -> int:
        """Return the only version. Users rotate by confirming another key."""
        return 0

    async def destroy_before(self, archive_id: str, version: int) -> None:
        """Do nothing, since no version is below the only one."""


def encrypt_to_text(key: bytes, data: bytes, context: str) -> str:
    """Base64 of a random nonce and the AES-256-GCM of ``data``, with ``context`` authenticated."""
    nonce = secrets.token_bytes(12)
    return base64.b64encode(nonce + AESGCM(key).encrypt(nonce, data, context.encode())).decode()


def decrypt_text(key: bytes, text: str, context: str) -> bytes | None:
    """Undo ``encrypt_to_text``. None if anything differs."""
    try:
        data = base64.b64decode(text)
        return AESGCM(key).decrypt(data[:12], data[12:], context.encode())
    except InvalidTag, ValueError:
        return None


@dataclass(frozen=True, kw_only=True)
class VaultAddress:
    """A transit engine at ``mount``, and a ``token`` for it."""

    url: str
    key_prefix: str = "sluice"
    mount: str = "transit"
    namespace: str | None = None
    ca: str | None = field(default=None, repr=False)
    token: str | None = field(default=None, repr=False)


class VaultRootKey:
    """The transit key ``<key_prefix>-<archive id>`` in Vault or OpenBao, which Sluice creates and owns."""

    name = TRANSIT
    can_destroy = True

    def __init__(self, address: VaultAddress) -> None:
        self._address = address
        self._token = (address.token or "").strip()
        try:
            self._url = parse_endpoint(address.url).removesuffix("/v1")
            self._tls = build_tls_context(address.ca)
        except ValueError as error:
            raise ArchiveKeyError(f"Vault can't be used: {error}") from None
        self._title = f"Vault at {self._url}"
        if not re.fullmatch("[!-~]+", self._token):
            raise ArchiveKeyError("the token for Vault is missing or invalid. Provide a token that contains no spaces")

    async def create(self, archive_id: str) -> None:
        """Create the transit key, unless it exists."""
        await self._call("keys", archive_id, {"type": "aes256-gcm96"})

    async def wrap(self, archive_id: str, key: bytes, version: int = 0) -> WrappedKey:
        """Encrypt a data key under this version, or the next that the key manager allows. 0 is the newest."""
        state = await self._call("keys", archive_id)  # Encrypting would silently create a key that was lost.
        if state["latest_version"] < version:
            raise ArchiveKeyError(
                f"{self._title} doesn't have version {version} of the root key. Use the address of the active Vault"
                " server, or restore a newer backup of Vault"
            )
        # 0 is passed on, because it makes Vault use the newest version.
        allowed = version and max(version, state["min_encryption_version"], state["min_decryption_version"])
        request = {"plaintext": base64.b64encode(key).decode(), "key_version": allowed}
        text = (await self._call("encrypt", archive_id, request))["ciphertext"]
        return WrappedKey(TRANSIT, int(text.split(":")[1].removeprefix("v")), text)

    async def unwrap(self, archive_id: str, wrapped: WrappedKey) -> bytes:
        """Decrypt a data key."""
        if wrapped.root != TRANSIT:
            raise ArchiveKeyError(
                f"the archive's root key isn't stored in Vault. Specify the Secret that contains the key {wrapped.root}"
            )
        return base64.b64decode((await self._call("decrypt", archive_id, {"ciphertext": wrapped.text}))["plaintext"])

    async def read_newest_version(self, archive_id: str) -> int:
        """The number of the newest version."""
        return int((await self._call("keys", archive_id))["latest_version"])

    async def rotate(self, archive_id: str) -> int:
        """Begin a new version, and return its number."""
        await self._call("keys", archive_id, {}, "/rotate")
        return await self.read_newest_version(archive_id)

    async def destroy_before(self, archive_id: str, version: int) -> None:
        """Forbid the versions below this one, then trim them: forbidding alone can be undone."""
        key = await self._call("keys", archive_id)
        # Vault rejects a trim unless both minimum versions are set, and are at least the version to trim to.
        least = {name: max(version, key[name]) for name in ("min_decryption_version", "min_encryption_version")}
        await self._call("keys", archive_id, least, "/config")
        if key["min_available_version"] < version:
            await self._call("keys", archive_id, {"min_available_version": version}, "/trim")

    async def _call(self, action: str, archive_id: str, body: object = None, suffix: str = "") -> Any:
        """Call an endpoint of Vault's transit engine for the archive's key, and return the ``data`` of the response."""
        address = self._address
        path = f"{address.mount.strip('/')}/{action}/{address.key_prefix}-{archive_id}{suffix}"
        status, answer = await self._send(path, body)
        if status == 204 or (status == 200 and "data" in answer):
            return answer.get("data")
        if status == 403:
            raise ArchiveKeyError(
                f"{self._title} denies access to {path}. Renew the token, allow this path in the token's policy, or"
                " correct the transit engine's mount"
            )
        cause = " ".join(" ".join(answer.get("errors") or [f"HTTP {status}"]).split())[:200].rstrip(".")
        raise ArchiveKeyError(
            f"{self._title} rejects the request for {path}: {cause}. Check the address, the namespace, the transit"
            " engine's mount and the key's prefix. If the key was deleted, restore it from a backup of Vault"
        )

    async def _send(self, path: str, body: object) -> tuple[int, dict[str, Any]]:
        """Send a GET request to Vault, or a POST request if there is a ``body``. Return the status and the JSON object.

        A failure that may be temporary raises `KeyManagerUnreachableError`. The caller handles other error statuses.
        """
        # Imported late, because a writer whose root key is in a Secret would otherwise carry aiohttp for nothing.
        from sluice.http_requests import (
            HttpFailure,
            HttpRequestError,
            ResponseTooLargeError,
            open_session,
            send_request,
        )

        method = "GET" if body is None else "POST"
        url = f"{self._url}/v1/{path}"
        headers = {"X-Vault-Token": self._token}
        if self._address.namespace:
            headers["X-Vault-Namespace"] = self._address.namespace
        try:
            async with open_session(_VAULT_SECONDS) as session:
                status, _, data = await send_request(
                    session, method, url, limit=_MOST_VAULT_BYTES, tls=self._tls, headers=headers, json=body
                )
        except HttpRequestError as error:
            if error.failure in (HttpFailure.CERTIFICATE, HttpFailure.TLS):
                raise ArchiveKeyError(
                    f"the TLS connection to {self._title} failed. Check the address, and configure the server's CA"
                ) from None
            if error.failure is HttpFailure.PROXY:
                raise KeyManagerUnreachableError(f"{self._title} can't be reached: {error}") from None
            raise KeyManagerUnreachableError(
                f"{self._title} isn't responding. Check the address and the network"
            ) from None
        except ResponseTooLargeError as error:
            if error.status == 200:
                raise ArchiveKeyError(
                    f"{self._title} returned more than {error.limit} for {path}. Check that the address is that of "
                    "Vault or OpenBao"
                ) from None
            status, data = error.status, b""  # a large error page, for which the status is the better explanation
        if status >= 500 or status in (307, 412, 429):
            raise KeyManagerUnreachableError(
                f"{self._title} is sealed, on standby or failing (HTTP {status}). Unseal it, or use the address of the"
                " active server"
            )
        answer = None
        with suppress(ValueError):
            answer = json.loads(data)
        return status, answer if isinstance(answer, dict) else {}
