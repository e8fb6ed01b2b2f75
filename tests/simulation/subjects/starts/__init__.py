"""Where groups start: Rewinds, start positions and snapshots, in topics with backfills, undated and deleted records.

Each act that moves a group has a new group of its own, and runs to its end, so that its result can be checked exactly.
"""

from tests.simulation.subjects.starts.groups import DeclaredGroups
from tests.simulation.subjects.starts.records import MixedRecords
from tests.simulation.subjects.starts.rewinds import ExactRewinds
from tests.simulation.subjects.starts.skips import Skips

STARTS = (MixedRecords, ExactRewinds, DeclaredGroups, Skips)
