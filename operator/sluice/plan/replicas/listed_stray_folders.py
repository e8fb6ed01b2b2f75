"""The stray folders that a cluster's status lists by name. A broker can have thousands, which wouldn't fit."""

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from sluice.api.storage_status import BrokerStrayFolders, ListedStrayFolder
from sluice.plan.text import format_bytes

if TYPE_CHECKING:
    from sluice.plan.replicas.stray_folders import StrayFolder

MOST_LISTED_FOLDERS: Final = 200
"""In all brokers together. With the longest names, they take about 120 KiB."""


def list_largest_folders(folders: Iterable[StrayFolder]) -> list[ListedStrayFolder]:
    """A broker's folders for the status. Each topic's largest folder comes first, so that a cut drops few topics."""
    first: dict[str, StrayFolder] = {}
    others = []
    for folder in sorted(folders, key=lambda folder: (-folder.size_bytes, folder.name)):
        if folder.topic in first:
            others.append(folder)
        else:
            first[folder.topic] = folder
    return [
        ListedStrayFolder(
            name=folder.name, topic=folder.topic, partition=folder.partition, size=format_bytes(folder.size_bytes)
        )
        for folder in [*first.values(), *others][:MOST_LISTED_FOLDERS]
    ]


def limit_listed_folders(entries: Sequence[BrokerStrayFolders]) -> list[BrokerStrayFolders]:
    """The entries with lists that fit into the status together. Each broker gets the same share."""
    listing = [entry for entry in entries if entry.largest]
    if sum(len(entry.largest) for entry in listing) <= MOST_LISTED_FOLDERS:
        return list(entries)
    share = max(1, MOST_LISTED_FOLDERS // len(listing))
    return [entry.model_copy(update={"largest": entry.largest[:share]}) for entry in entries]
