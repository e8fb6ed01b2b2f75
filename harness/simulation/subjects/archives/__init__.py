"""An Archive with the product's writer, workers and maintenance, and what the manual promises of it."""

from harness.simulation.subjects.archives.clients import ArchivedClients
from harness.simulation.subjects.archives.contents import ArchiveContents
from harness.simulation.subjects.archives.disasters import Disasters
from harness.simulation.subjects.archives.lateness import ArchiveLateness, WriterClocks
from harness.simulation.subjects.archives.obstacles import RestoreObstacles
from harness.simulation.subjects.archives.replays import ArchiveReplays
from harness.simulation.subjects.archives.retention import ArchiveRetention
from harness.simulation.subjects.archives.revocations import ArchivedRevocations
from harness.simulation.subjects.archives.secrecy import ArchiveSecrecy
from harness.simulation.subjects.archives.storage import ArchiveStorage, StorageFaults
from harness.simulation.subjects.archives.vault_backups import VaultBackups

__all__ = [
    "ArchiveContents",
    "ArchiveLateness",
    "ArchiveReplays",
    "ArchiveRetention",
    "ArchiveSecrecy",
    "ArchiveStorage",
    "ArchivedClients",
    "ArchivedRevocations",
    "Disasters",
    "RestoreObstacles",
    "StorageFaults",
    "VaultBackups",
    "WriterClocks",
]
