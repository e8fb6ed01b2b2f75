"""Packs: chunks of many partitions in one object, each encrypted on its own so that a range of bytes can be read."""

import mmap
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from sluice.archive.errors import BucketUnreachableError, DamagedArchiveError
from sluice.archive.keys.sealing import RESTORE_OBJECT, SALT_BYTES, TAG_BYTES, derive_key
from sluice.archive.store.retries import retry_request
from sluice.plan.archive.commits import Chunk, KeyId, Pack, PartitionId

if TYPE_CHECKING:
    from sluice.archive.store.interface import ObjectStore

PACK_BYTES: Final = 16 * 1024 * 1024
"""A pack is full at this size. Its last chunk may exceed it.

With packs and fetches of twice the size, the writer is only about 4% faster, and needs about 300 MB of memory.
"""
_UPLOAD_PAUSES: Final = (0, 0, 0)
_NONCE_BYTES: Final = 12
"""A chunk's nonce is its position in the pack."""
_LABEL: Final = b"%b%d\n%d"
"""The authenticated data of a chunk: `_begin_label`, its partition and its first offset."""


class PackBuilder:
    """Collects the chunks of one pack. ``day`` (UTC, ``2027-01-31``) is a part of its name.

    It takes over the memory of ``uploaded``, a pack that is stored: new memory costs more than to encrypt into it.
    """

    def __init__(self, archive_id: str, day: str, uploaded: PackBuilder | None = None) -> None:
        self.size = 0
        self._archive_id = archive_id
        self._pack = Pack(f"packs/{day}/{os.urandom(16).hex()}", None, 0, os.urandom(SALT_BYTES))
        self._room: memoryview = _reserve(2 * PACK_BYTES) if uploaded is None else uploaded._room
        self._keys: dict[KeyId, algorithms.AES] = {}
        self._chunks: list[Chunk] = []

    def __len__(self) -> int:
        return len(self._chunks)

    @property
    def full(self) -> bool:
        """Whether it is time to upload it."""
        return self.size >= PACK_BYTES

    def add(
        self,
        batches: Sequence[bytes | bytearray | memoryview],
        key_id: KeyId,
        key: bytes,
        *,
        place: PartitionId,
        first: int,
        end: int,
        records: int,
        min_ms: int,
        max_ms: int,
        epoch: int,
        base: bool = False,
    ) -> None:
        """Encrypt ``batches``, joined, as one chunk, straight into the pack. The caller may then reuse their memory."""
        size = sum(map(len, batches)) + TAG_BYTES
        if self.size + size > len(self._room):
            larger = _reserve(2 * (self.size + size))
            larger[: self.size] = self._room[: self.size]
            self._room = larger
        if key_id not in self._keys:
            self._keys[key_id] = algorithms.AES(derive_key(key, self._pack.salt, b"pack"))
        chunk = Chunk(place, first, end, records, min_ms, max_ms, epoch, key_id, self._pack, self.size, size, base)
        encryptor = Cipher(self._keys[key_id], modes.GCM(chunk.at.to_bytes(_NONCE_BYTES))).encryptor()
        encryptor.authenticate_additional_data(_LABEL % (_begin_label(self._archive_id, place), place.partition, first))
        at = self.size
        for part in batches:
            at += encryptor.update_into(part, self._room[at:])
        encryptor.finalize()
        self._room[at : at + TAG_BYTES] = encryptor.tag
        self._chunks.append(chunk)
        self.size += size

    async def upload(self, store: ObjectStore) -> list[Chunk]:
        """Store the pack, and return its chunks in the order of `add`. After a failure it may be called again."""
        version = await store.create(self._pack.name, self._room[: self.size])
        pack = self._pack._replace(version=version, size=self.size)
        return [chunk._replace(pack=pack) for chunk in self._chunks]

    async def upload_with_retries(self, store: ObjectStore) -> list[Chunk]:
        """Like `upload`, for a Job. An attempt after a timeout gets more time, which a new pod wouldn't."""
        return await retry_request(lambda: self.upload(store), BucketUnreachableError, _UPLOAD_PAUSES)


class PackOpener:
    """Decrypts chunks of one pack, and derives the pack's key from each of ``keys`` only once."""

    def __init__(self, archive_id: str, pack: Pack, keys: Mapping[KeyId, bytes]) -> None:
        self._archive_id, self._pack, self._keys = archive_id, pack, keys
        self._ciphers: dict[KeyId, tuple[AESGCM, bytes]] = {}

    def open(self, chunk: Chunk, sealed: bytes | bytearray | memoryview) -> bytearray:
        """A chunk's batches. ``sealed`` is its part of the pack. Raises `DamagedArchiveError`."""
        if len(sealed) == chunk.size >= TAG_BYTES:
            cipher, topic = self._ciphers.get(chunk.key) or self._add_cipher(chunk)
            plain, label = bytearray(chunk.size - TAG_BYTES), _LABEL % (topic, chunk.place.partition, chunk.first)
            try:
                cipher.decrypt_into(chunk.at.to_bytes(_NONCE_BYTES), sealed, label, plain)
                return plain
            except InvalidTag:
                pass  # the same error as for a wrong size
        name = self._pack.name
        raise DamagedArchiveError(
            f"the object {name} was changed in the part that contains {describe_chunk(chunk)}; {RESTORE_OBJECT}", name
        )

    def _add_cipher(self, chunk: Chunk) -> tuple[AESGCM, bytes]:
        cipher = AESGCM(derive_key(self._keys[chunk.key], self._pack.salt, b"pack"))
        self._ciphers[chunk.key] = cipher, _begin_label(self._archive_id, chunk.place)
        return self._ciphers[chunk.key]


def open_chunk(archive_id: str, chunk: Chunk, key: bytes, sealed: bytes | bytearray | memoryview) -> memoryview:
    """A chunk's batches, writable. ``key`` is that of ``chunk.key``; ``sealed`` is its part of the pack."""
    return memoryview(PackOpener(archive_id, chunk.pack, {chunk.key: key}).open(chunk, sealed))


def describe_chunk(chunk: Chunk) -> str:
    """A chunk's offsets, for messages."""
    topic_id, partition = chunk.place
    return f"offsets {chunk.first} to {chunk.end - 1} of partition {partition} of the topic with the id {topic_id}"


def _reserve(size: int) -> memoryview:
    """Memory whose untouched pages cost nothing."""
    memory = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    with suppress(AttributeError, OSError):  # only Linux has huge pages; small ones cost more to map than to encrypt
        memory.madvise(mmap.MADV_HUGEPAGE)
    return memoryview(memory)


def _begin_label(archive_id: str, place: PartitionId) -> bytes:
    """The part of the label that all chunks with one key share, since a key belongs to one topic."""
    return f"{archive_id}\n{place.topic_id}\n".encode()
