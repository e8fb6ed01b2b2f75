"""Defines the themes. A theme is a list of subjects that run together, each after the subjects that it uses."""

from harness.simulation.subjects import archives
from harness.simulation.subjects.access import ACCESS
from harness.simulation.subjects.ages import AGES, DAYS
from harness.simulation.subjects.applications import APPLICATIONS
from harness.simulation.subjects.careless import CARELESS
from harness.simulation.subjects.careless.groups import CARELESS_GROUPS
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.consumed_records import ConsumedRecords
from harness.simulation.subjects.consumers import Consumers
from harness.simulation.subjects.contracts import CONTRACTS
from harness.simulation.subjects.copying import Copying
from harness.simulation.subjects.endpoints import ENDPOINTS
from harness.simulation.subjects.erasures import Erasures
from harness.simulation.subjects.faults import Faults
from harness.simulation.subjects.formats import FORMATS
from harness.simulation.subjects.gitops import GitOps
from harness.simulation.subjects.kept_records import KeptRecords
from harness.simulation.subjects.lag import Lag
from harness.simulation.subjects.letters import LETTERS
from harness.simulation.subjects.lifetimes import LIFETIMES
from harness.simulation.subjects.looking import LOOKING
from harness.simulation.subjects.open_listeners import MOVING, OPEN
from harness.simulation.subjects.operations import OPERATIONS
from harness.simulation.subjects.other_tools import OtherTool, OtherToolAndErasures
from harness.simulation.subjects.own_cluster import Authorities, OwnCluster
from harness.simulation.subjects.pace import PACE
from harness.simulation.subjects.policies import POLICIES
from harness.simulation.subjects.positions import Positions
from harness.simulation.subjects.production import PRODUCTION
from harness.simulation.subjects.recoveries import RECOVERIES
from harness.simulation.subjects.renames import RENAMED_LOGINS, RENAMES
from harness.simulation.subjects.replays.copies import Copies
from harness.simulation.subjects.replays.pods import WorkerPods
from harness.simulation.subjects.replays.redrives import Redrives
from harness.simulation.subjects.replays.rewinds import Rewinds
from harness.simulation.subjects.replays.workers import ReplayWorkers
from harness.simulation.subjects.retention import Retention
from harness.simulation.subjects.retention_episodes import RetentionEpisodes
from harness.simulation.subjects.reverts import Reverts
from harness.simulation.subjects.service import ServiceFaults
from harness.simulation.subjects.shared import SHARED
from harness.simulation.subjects.sickness import SICKNESS
from harness.simulation.subjects.small_clusters import SMALL
from harness.simulation.subjects.standby import STANDBY
from harness.simulation.subjects.starts import STARTS
from harness.simulation.subjects.tokens import Tokens
from harness.simulation.subjects.topics import Topics
from harness.simulation.subjects.traces import Traces
from harness.simulation.subjects.triage import TRIAGE
from harness.simulation.subjects.users import OwnPasswords, Users

COMMON = (ExternalCluster, ServiceFaults, GitOps, Topics)
ARCHIVING = (
    ExternalCluster,
    archives.StorageFaults,
    GitOps,
    ReplayWorkers,
    archives.ArchivedClients,
    archives.ArchiveStorage,
    archives.ArchiveContents,
    archives.ArchiveSecrecy,
    archives.VaultBackups,
    archives.ArchiveRetention,
    archives.ArchiveReplays,
)

THEMES = {
    "topics": COMMON,
    "positions": (*COMMON, Consumers, Positions, ConsumedRecords),
    "starts": (ExternalCluster, ReplayWorkers, *STARTS),
    "retention": (*COMMON, Retention, RetentionEpisodes, KeptRecords, OtherTool),
    "lifetimes": (ExternalCluster, *LIFETIMES),
    "reverts": (ExternalCluster, Reverts),
    "lag": (ExternalCluster, ServiceFaults, GitOps, ReplayWorkers, Consumers, Lag),
    "pace": (ExternalCluster, ReplayWorkers, *PACE),
    "erasures": (*COMMON, Retention, Erasures, OtherToolAndErasures),
    "replays": (ExternalCluster, ServiceFaults, ReplayWorkers, Copies, Traces),
    "copying": (ExternalCluster, ReplayWorkers, Copying),
    "redrives": (ExternalCluster, ServiceFaults, ReplayWorkers, WorkerPods, Redrives, Rewinds, Traces),
    "letters": (ExternalCluster, ReplayWorkers, *LETTERS),
    "policies": (ExternalCluster, ReplayWorkers, *POLICIES),
    "access": ACCESS,
    "users": (ExternalCluster, ServiceFaults, GitOps, Users, OwnPasswords),
    "keys": (OwnCluster, Faults, GitOps, Users, OwnPasswords, Authorities),
    "endpoints": ENDPOINTS,
    "open": OPEN,
    "moving": MOVING,
    "pods": (ExternalCluster, Faults, ReplayWorkers, WorkerPods, Copies),
    "tokens": (ExternalCluster, Faults, ReplayWorkers, Tokens, Copies),
    "archives": (*ARCHIVING, archives.ArchiveLateness, archives.WriterClocks),
    "disasters": (
        *ARCHIVING,
        archives.ArchiveLateness,
        archives.RestoreObstacles,
        archives.Disasters,
        archives.ArchivedRevocations,
    ),
    "recoveries": (ExternalCluster, ReplayWorkers, *RECOVERIES),
    "contracts": (ExternalCluster, ServiceFaults, GitOps, ReplayWorkers, *CONTRACTS, Traces),
    "formats": (ExternalCluster, ReplayWorkers, *FORMATS),
    "looking": (ExternalCluster, ServiceFaults, Topics, ReplayWorkers, *LOOKING),
    "ages": AGES,
    "shared": (ExternalCluster, Faults, GitOps, ReplayWorkers, *SHARED),
    "operations": OPERATIONS,
    "production": PRODUCTION,
    "sickness": SICKNESS,
    "small": SMALL,
    "standby": STANDBY,
    "applications": APPLICATIONS,
    "renames": RENAMES,
    "renamed_logins": RENAMED_LOGINS,
    "triage": TRIAGE,
    "careless": (ExternalCluster, ReplayWorkers, *CARELESS),
    "careless_groups": (ExternalCluster, ReplayWorkers, *CARELESS_GROUPS),
}
LENGTHS = {
    "access": 3,
    "ages": DAYS,
    "policies": 4,
    "recoveries": 5,
    "endpoints": 2,
    "open": 30,
    "moving": 4,
    "starts": 20,
    "copying": 4,
    "letters": 3,
    "pace": 2,
    "formats": 3,
    "shared": 8,
    "lifetimes": 5,
    "reverts": 3,
    "renames": 3,
    "renamed_logins": 3,
    "operations": 2,
    "production": 8,
    "sickness": 1,
    "small": 3,
    "standby": 14,
    "applications": 8,
    "triage": 10,
    "careless": 3,
    "careless_groups": 9,
}
"""The number of acts in a history, where it isn't the usual one. One act may restart fifteen nodes."""
_SHARES = {
    "shared": 6,
    "ages": 1,
    "archives": 1,
    "disasters": 1,
    "keys": 1,
    "production": 0,
    "sickness": 0,
    "small": 0,
    "standby": 4,
    "applications": 8,
    "reverts": 6,
    "renames": 2,
    "renamed_logins": 2,
    "triage": 2,
    "careless": 4,
    "careless_groups": 8,
}
"""The turns that a theme gets, where it isn't three. Those with one take several times as long as the others.

The theme ``production`` has a benchmark and seeds of its own, and ``sickness`` and ``small`` have only a few different
histories. The theme ``standby`` is slow too, but its two operators can meet in the most ways. The theme
``applications`` gets many turns because a history has only one or two restore points that it puts to the test.
"""
TURNS = tuple(theme for theme in THEMES for _ in range(_SHARES.get(theme, 3)))
"""A seed's remainder picks one of these, and subjects' variants too: keep their number free of the factors up to 7."""
