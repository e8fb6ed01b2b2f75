"""The values that are needed to open an archive: its bucket, the bucket's credentials and the root key."""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field

from sluice.archive.keys.root_keys import RootKey, SecretRootKey, VaultAddress, VaultRootKey
from sluice.archive.store.interface import BucketAddress, BucketLock


@dataclass(frozen=True)
class ArchiveAccess:
    """A bucket, and either the ``keys`` of a Secret, of which ``confirmed`` writes, or a ``vault``."""

    bucket: BucketAddress
    lock: BucketLock | None = None
    keys: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    confirmed: str | None = None
    vault: VaultAddress | None = None

    def make_root_key(self) -> RootKey:
        """The root key. Raises `ArchiveKeyError` if it is malformed."""
        return SecretRootKey(self.keys, self.confirmed) if self.vault is None else VaultRootKey(self.vault)

    def to_json(self) -> str:
        """The file for a maintenance Job. It is secret."""
        value = asdict(self) | {"keys": {name: key.hex() for name, key in self.keys.items()}}
        return json.dumps(value, sort_keys=True)

    @classmethod
    def from_json(cls, text: str) -> ArchiveAccess:
        """Parse that file."""
        value = json.loads(text)
        return cls(
            BucketAddress(**value["bucket"]),
            value["lock"] and BucketLock(**value["lock"]),
            {name: bytes.fromhex(key) for name, key in value["keys"].items()},
            value["confirmed"],
            value["vault"] and VaultAddress(**value["vault"]),
        )
