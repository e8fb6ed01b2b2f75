"""The contents of a keyring, their JSON, and the changes to them. `Keyrings` stores them."""

import base64
import json
import secrets
import sys
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from sluice.archive.keys.root_keys import WrappedKey
from sluice.plan.archive.commits import KeyId
from sluice.plan.archive.vault_key_version_schedule import KeyDestruction, KeyLifetime

UNWRITTEN = WrappedKey("", 0, "")


@dataclass(frozen=True, kw_only=True)
class Keyring:
    """``dropped`` has the number of the first keyring without each key.

    In the index, keys have no topic and no day. The other fields are only in the index:

    Attributes:
        months: those that may have a keyring. The ``filled`` ones are known to have one.
        expired: previous ``months`` without any key, whose keyrings are still to be deleted.
        lifetimes: by topic id, those that an ``atMost`` demands.
        promotion_key: the key with which standbys prove that they have the root key. The writer never gets it.
    """

    number: int = 0
    wrapped: WrappedKey = UNWRITTEN
    keys: Mapping[KeyId, bytes] = field(default_factory=dict, repr=False)
    dropped: Mapping[KeyId, int] = field(default_factory=dict)
    months: frozenset[str] = frozenset()
    filled: frozenset[str] = frozenset()
    expired: frozenset[str] = frozenset()
    destruction: KeyDestruction = field(default_factory=KeyDestruction)
    lifetimes: Mapping[str, KeyLifetime] = field(default_factory=dict)
    promotion_key: bytes | None = field(default=None, repr=False)

    def has_dropped(self, key_id: KeyId) -> bool:
        """Whether a key that it lacks was dropped. Of a day's dropped keys, it may remember only the last."""
        return any(other[:2] == key_id[:2] and other.number >= key_id.number for other in self.dropped)


def add_keys(least: list[KeyId], ring: Keyring) -> Keyring:
    """Return the keyring with a new random key for each id in ``least``, which gives the lowest acceptable number.

    Nothing is added if the topic and day (``key_id[:2]``) already have a key with that number or a higher one. A new
    key is numbered above all dropped keys of its topic and day, so that no id is used twice.
    """
    present = {key_id[:2]: key_id.number for key_id in sorted(ring.keys)}
    dropped = {key_id[:2]: key_id.number for key_id in sorted(ring.dropped)}
    added = {
        key_id._replace(number=max(key_id.number, dropped.get(key_id[:2], 0) + 1)): secrets.token_bytes(32)
        for key_id in least
        if present.get(key_id[:2], 0) < key_id.number
    }
    return replace(ring, keys={**ring.keys, **added})


def add_promotion_key(index: Keyring) -> Keyring:
    """Add the promotion key, unless it exists."""
    return index if index.promotion_key else replace(index, promotion_key=secrets.token_bytes(32))


def add_index_key(number: int, index: Keyring) -> Keyring:
    """Add an index key. The promotion key is replaced with it, because whoever had the root key knows both."""
    added = add_keys([KeyId("", "", number)], index)
    return added if added == index or not index.promotion_key else replace(added, promotion_key=secrets.token_bytes(32))


def drop_keys(unwanted: Collection[KeyId], oldest: int, ring: Keyring) -> Keyring:
    """Return the keyring without the ``unwanted`` keys, and with their ids noted in ``dropped``.

    ``oldest`` is the number of the oldest keyring in the bucket. A note is removed once even that keyring is without
    the key, except for the last key of each topic and day, which prevents the reuse of its number.
    """
    removed = ring.keys.keys() & unwanted
    if not removed:
        return ring
    # Each dropped key has the number of the first keyring without it.
    dropped = {**ring.dropped, **dict.fromkeys(removed, ring.number + 1)}
    last_of_day = {(key_id.topic_id, key_id.day): key_id for key_id in sorted(dropped)}
    remembered = {
        key_id: first_without
        for key_id, first_without in dropped.items()
        if first_without > oldest or key_id == last_of_day[key_id.topic_id, key_id.day]
    }
    keys = {key_id: key for key_id, key in ring.keys.items() if key_id not in removed}
    return replace(ring, keys=keys, dropped=remembered)


def encode_keyring(ring: Keyring) -> bytes:
    """The JSON that is sealed."""
    version, due_ms, erasures = ring.destruction
    stored: dict[str, object] = {
        "keys": [[*key_id, base64.b64encode(key).decode()] for key_id, key in ring.keys.items()],
        "dropped": [[*key_id, number] for key_id, number in ring.dropped.items()],
        "months": sorted(ring.months),
        "filled": sorted(ring.filled),
        "expired": sorted(ring.expired),
        "destruction": [version, due_ms, sorted(erasures)],
        "lifetimes": [[topic_id, *lifetime] for topic_id, lifetime in ring.lifetimes.items()],
    }
    if ring.promotion_key:
        stored["promotion_key"] = base64.b64encode(ring.promotion_key).decode()
    return json.dumps(stored).encode()


def decode_keyring(number: int, wrapped: WrappedKey, data: bytes) -> Keyring:
    """The reverse of `encode_keyring`."""
    stored = json.loads(data)
    # Release 0.3.0 doesn't tell whether it has destroyed all keys that it has dropped.
    version, due_ms, erasures = stored.get("destruction", (wrapped.version, None, ()))
    keys = {
        KeyId(sys.intern(topic_id), sys.intern(day), key_number): base64.b64decode(key)
        for topic_id, day, key_number, key in stored["keys"]
    }
    dropped = {
        KeyId(sys.intern(topic_id), sys.intern(day), key_number): first_without
        for topic_id, day, key_number, first_without in stored["dropped"]
    }
    return Keyring(
        number=number,
        wrapped=wrapped,
        keys=keys,
        dropped=dropped,
        months=frozenset(stored["months"]),
        filled=frozenset(stored["filled"]),
        expired=frozenset(stored.get("expired", ())),
        destruction=KeyDestruction(version, due_ms, frozenset(erasures)),
        lifetimes={topic_id: KeyLifetime(*lifetime) for topic_id, *lifetime in stored.get("lifetimes", ())},
        promotion_key=base64.b64decode(stored.get("promotion_key", "")) or None,
    )
