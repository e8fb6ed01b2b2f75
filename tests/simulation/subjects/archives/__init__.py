"""An Archive with the product's writer, workers and maintenance, and what the manual promises of it."""

from tests.simulation.subjects.archives.clients import ArchivedClients
from tests.simulation.subjects.archives.contents import ArchiveContents
from tests.simulation.subjects.archives.disasters import Disasters
from tests.simulation.subjects.archives.lateness import ArchiveLateness, WriterClocks
from tests.simulation.subjects.archives.obstacles import RestoreObstacles
from tests.simulation.subjects.archives.replays import ArchiveReplays
from tests.simulation.subjects.archives.retention import ArchiveRetention
from tests.simulation.subjects.archives.revocations import ArchivedRevocations
from tests.simulation.subjects.archives.secrecy import ArchiveSecrecy
from tests.simulation.subjects.archives.storage import ArchiveStorage, StorageFaults
from tests.simulation.subjects.archives.vault_backups import VaultBackups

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
