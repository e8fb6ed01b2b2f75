"""Stores and reads *sealed* objects, which are JSON that is compressed and then encrypted with an index key.

Packs aren't stored in this way.
"""

import os
import struct
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

import cramjam
import orjson
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError, NewerFormatError

if TYPE_CHECKING:
    from sluice.archive.store.interface import ObjectStore

Document = dict[str, Any]

FORMAT: Final = 1
SALT_BYTES: Final = 32
TAG_BYTES: Final = 16
RESTORE_OBJECT: Final = "copy the object back from an earlier version or a replica of the bucket"
"""The remedy for an object that is missing or changed."""
_MAGIC: Final = b"SLAR"
_HEADER: Final = struct.Struct(f">4sI{SALT_BYTES}s")
_NONCE: Final = bytes(12)
"""Each object has a key of its own."""


def derive_key(key: bytes, salt: bytes, purpose: bytes) -> bytes:
    """The key of one object. ``salt`` is random, so a second attempt to write something never repeats a nonce."""
    return HKDF(SHA256(), 32, salt, b"sluice archive " + purpose).derive(key)


@contextmanager
def parsing(name: str) -> Iterator[None]:
    """Turn the errors that a malformed object causes into `DamagedArchiveError`."""
    try:
        yield
    except (LookupError, TypeError, ValueError, AttributeError, cramjam.DecompressionError) as error:
        raise DamagedArchiveError(f"the object {name} is malformed ({error!r}); {RESTORE_OBJECT}", name) from error


def refuse_newer_format(name: str) -> NewerFormatError:
    """The error for an object that this release doesn't understand."""
    return NewerFormatError(f"a later release of Sluice wrote the object {name}; upgrade Sluice to read the archive")


class SealedObjects:
    """Reads and creates the sealed objects of one archive. ``index_keys`` are by number, and may be set again."""

    def __init__(self, store: ObjectStore, archive_id: str, index_keys: Mapping[int, bytes]) -> None:
        self.store = store
        self.archive_id = archive_id
        self.index_keys = index_keys

    def seal(self, name: str, document: Document) -> bytes:
        """The bytes to store, under the newest index key."""
        number, salt = max(self.index_keys), os.urandom(SALT_BYTES)
        header = _HEADER.pack(_MAGIC, number, salt)
        plain = cramjam.zstd.compress(orjson.dumps({"format": FORMAT, **document}), level=3)
        cipher = AESGCM(derive_key(self.index_keys[number], salt, b"object"))
        return header + cipher.encrypt(_NONCE, memoryview(plain), self._label(name, header))

    def open(self, name: str, data: bytes) -> Document:
        """The contents of stored bytes."""
        plain = self._decrypt(name, data)
        with parsing(name):
            document: Document = orjson.loads(memoryview(cramjam.zstd.decompress(plain)))
            if document["format"] > FORMAT:
                raise refuse_newer_format(name)
        return document

    def is_authentic(self, name: str, data: bytes) -> bool:
        """Whether these bytes were sealed for this name, with a known index key."""
        try:
            self._decrypt(name, data)
        except DamagedArchiveError, ArchiveKeyError:
            return False
        return True

    async def fetch(self, name: str) -> bytes | None:
        """The authentic bytes of an object, if it exists. If it is hidden or overwritten, its oldest version counts."""
        newest = await self.store.get(name)
        if newest is not None and self.is_authentic(name, newest):
            return newest
        if (data := await self.store.get_oldest(name) or newest) is not None:
            self._decrypt(name, data)
        return data

    async def require(self, name: str) -> bytes:
        """As `fetch`, for an object that must exist."""
        if (data := await self.fetch(name)) is None:
            raise DamagedArchiveError(f"the object {name} is missing; {RESTORE_OBJECT}", name)
        return data

    async def create(self, name: str, document: Document) -> bytes:
        """Store a new object, and return its bytes. Raises `NameTakenError` if the name exists."""
        data = self.seal(name, document)
        await self.store.create(name, data)
        return data

    def _label(self, name: str, header: bytes) -> bytes:
        return header + f"{self.archive_id}\n{name}".encode()

    def _decrypt(self, name: str, data: bytes) -> bytes:
        """Decrypt the stored bytes of the object ``name`` with the index key whose number is in their header.

        Raises `ArchiveKeyError` if that key is unknown, and `DamagedArchiveError` if the bytes aren't authentic.
        """
        if len(data) >= _HEADER.size + TAG_BYTES and data[: len(_MAGIC)] == _MAGIC:
            _, number, salt = _HEADER.unpack_from(data)
            if number not in self.index_keys:
                raise ArchiveKeyError(
                    f"the object {name} is encrypted with index key {number}, which is unknown. If that key was just"
                    f" created, try again. Otherwise, {RESTORE_OBJECT}, or do the same for the newest keyring in"
                    " keys/index"
                )
            cipher = AESGCM(derive_key(self.index_keys[number], salt, b"object"))
            try:
                return cipher.decrypt(_NONCE, memoryview(data)[_HEADER.size :], self._label(name, data[: _HEADER.size]))
            except InvalidTag:
                pass  # the same error as for a wrong header
        raise DamagedArchiveError(
            f"the object {name} was changed, or belongs to another archive; {RESTORE_OBJECT}", name
        )
