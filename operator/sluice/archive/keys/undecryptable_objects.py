"""Reading an archive without objects that don't decrypt.

The highest keyring, commit and amendment count. So whoever may add objects can make an archive unreadable, and a lock
keeps it so. Such an object can't be told from a real one that is damaged, and a real amendment may hide erased keys.
So readers leave it out only if the user names it.
"""

import builtins
import re
from collections.abc import Collection, Iterable
from typing import Any, Final, cast

from sluice.archive.errors import ArchiveError
from sluice.archive.store.interface import ObjectStore
from sluice.plan.archive.incomplete_archives import ENTRY

_NUMBERED: Final = re.compile(r"keys/[\w-]+/\d{10}|(commits|amendments|summaries/\d)/\d{20}", re.ASCII)
_READING: Final = frozenset(("url", "ca", "lock", "get_range", "sign", "open_signed_reader", "locked_until"))
_LOSSES: Final = {
    "keys": "if the object was genuine, the encryption keys that it added are missing",
    "commits": "if the object was genuine, its records and its restore point are missing",
    "amendments": "if the object was genuine, erased or expired records may reappear",
    "summaries": "if the object was genuine, the newest archive commits are lost",
}


def select_numbered(names: Iterable[str]) -> frozenset[str]:
    """Those names of a confirmation that concern keyrings, commits, amendments or summaries."""
    return frozenset(name for name in names if _NUMBERED.fullmatch(name) or ENTRY.fullmatch(name))


def describe_left_out(name: str) -> str:
    """The warning of a reader that has left out an object."""
    return f"the object {name} can't be decrypted and was skipped; {_LOSSES[name.partition('/')[0]]}"


def add_ways_out(error: ArchiveError, name: str) -> None:
    """Make ``error`` say how to go on without the object ``name``, which keeps the archive from being opened."""
    error.blocking_object = name
    error.args = (
        f"{error}. If you have no copy, or if someone else added {name}, move the object out of the prefix. If the"
        " object is locked, copy the prefix without it, and set spec.storage.url to the copy. To skip the object in a"
        " restore or in archive read, add its name to spec.restoreFrom.allowMissing or --allow-missing. However,"
        f" {_LOSSES[name.partition('/')[0]]}",
    )


class _StoreWithout:
    """It can't write: a new object would follow one that other readers don't take for the last."""

    def __init__(self, store: ObjectStore, names: Collection[str]) -> None:
        self._store, self._names = store, names

    def __getattr__(self, attribute: str) -> Any:
        if attribute not in _READING:
            raise AttributeError(f"an archive that is opened without some of its objects has no {attribute}")
        return getattr(self._store, attribute)

    async def get(self, name: str, version: str | None = None) -> bytes | None:
        return None if name in self._names else await self._store.get(name, version)

    async def get_oldest(self, name: str) -> bytes | None:
        return None if name in self._names else await self._store.get_oldest(name)

    async def list(
        self, prefix: str, *, after: str | None = None, limit: int | None = None, hidden: bool = False
    ) -> builtins.list[str]:
        listed = await self._store.list(prefix, after=after, limit=limit and limit + len(self._names), hidden=hidden)
        return [name for name in listed if name not in self._names][:limit]


def leave_out(store: ObjectStore, names: Collection[str]) -> ObjectStore:
    """A store that only reads, and lacks these objects."""
    return cast("ObjectStore", _StoreWithout(store, names))
