"""Lists the versions of objects in S3, a page at a time. The functions block, and take a client of botocore.

Stores differ in what a marker may be, and in what it saves:

- MinIO answers ``NotImplemented`` to a marker outside of the prefix. It also appends a note to the marker that it
  returns, and whoever sends that back has it list all the rest in the background.
- SeaweedFS reads on until a page is full, so with an object's name as the prefix it reads the whole folder.
- SeaweedFS sorts ``a.0`` before ``a`` when it chooses the entries of a page.
"""

from collections import deque
from collections.abc import Collection
from itertools import groupby
from operator import attrgetter
from typing import Any, Final, NamedTuple

_LARGEST_PAGE: Final = 1000
_SPARE_ENTRIES: Final = 16
"""A search begins up to ten numbered objects before the first wanted one, and has to see one behind the last."""


class ObjectVersion(NamedTuple):
    """A version of an object, or a delete marker."""

    key: str
    version: str
    is_marker: bool


class _ListingPlace(NamedTuple):
    """A listing continues after this version of a key, or else after all its versions."""

    key: str
    version: str | None = None


def list_keys(boto: Any, bucket: str, prefix: str, after: str, limit: int | None) -> list[str]:
    """The first keys behind ``after`` that have a version, even if a delete marker hides it."""
    keys: dict[str, None] = {}
    place = _ListingPlace(after) if after < prefix or after.startswith(prefix) else None
    while place is not None and (limit is None or len(keys) < limit):
        size = _LARGEST_PAGE if limit is None else max(limit - len(keys), _SPARE_ENTRIES)
        entries, place = _fetch_page(boto, bucket, prefix, place, size)
        keys.update((entry.key, None) for entry in entries if not entry.is_marker and entry.key > after)
    return sorted(keys)[:limit]


def find_versions(boto: Any, bucket: str, root: str, keys: Collection[str]) -> dict[str, list[ObjectVersion]]:
    """The versions of each key from the newest on, and its delete markers. Neighbours share their requests."""

    def choose_prefix(key: str) -> str:
        folder = key[: key.rfind("/") + 1]
        return key if folder == root else folder  # the root has all other folders below it

    found: dict[str, list[ObjectVersion]] = {}
    for prefix, neighbours in groupby(sorted(set(keys)), choose_prefix):
        found |= _search(boto, bucket, prefix, list(neighbours), _SPARE_ENTRIES)
    return found


def _search(boto: Any, bucket: str, prefix: str, keys: list[str], spare: int) -> dict[str, list[ObjectVersion]]:
    """Return the versions of the sorted ``keys``, from one listing of ``prefix`` that skips the gaps between them.

    Each page has room for the remaining keys and ``spare`` other entries. A key is done once the listing has passed it.
    """
    found: dict[str, list[ObjectVersion]] = {key: [] for key in keys}
    stems = set[str]()  # the listed keys without their last suffix, such as "a" for "a.0"
    remaining = deque(keys)
    place: _ListingPlace | None = _ListingPlace("")
    while place is not None and remaining:
        # A listing starts after its marker. Without its last character, a key sorts shortly before itself.
        before_next_key = remaining[0][:-1]
        if place.key < before_next_key:
            place = _ListingPlace(before_next_key)
        entries, place = _fetch_page(boto, bucket, prefix, place, len(remaining) + spare)
        for entry in entries:
            if entry.key in found:
                found[entry.key].append(entry)
            stems.add(entry.key.rpartition(".")[0])
        while place is not None and remaining and remaining[0] < place.key:
            remaining.popleft()
    for key in stems.intersection(keys) - {prefix}:
        if not found[key]:  # SeaweedFS may have filled the page with keys such as "a.0", and skipped "a".
            found |= _search(boto, bucket, key, [key], _LARGEST_PAGE)
    return found


def _fetch_page(
    boto: Any, bucket: str, prefix: str, place: _ListingPlace, size: int
) -> tuple[list[ObjectVersion], _ListingPlace | None]:
    """One page in the order of its keys, and the place of the next, if there is one."""
    request: dict[str, object] = {"Bucket": bucket, "Prefix": prefix, "MaxKeys": min(size, _LARGEST_PAGE)}
    if place.key.startswith(prefix) and place.key:
        request["KeyMarker"] = place.key
        if place.version:
            request["VersionIdMarker"] = place.version
    page = boto.list_object_versions(**request)
    entries = [
        ObjectVersion(entry["Key"], entry["VersionId"], kind == "DeleteMarkers")
        for kind in ("DeleteMarkers", "Versions")
        for entry in page.get(kind, ())
    ]
    entries.sort(key=attrgetter("key"))
    if not page.get("IsTruncated"):
        return entries, None
    return entries, _ListingPlace(page["NextKeyMarker"].partition("[minio_cache:")[0], page.get("NextVersionIdMarker"))
