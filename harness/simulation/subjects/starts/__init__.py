"""Subjects for the offsets at which groups start: Rewinds, start positions and snapshots.

Their topics contain backfills, records without a timestamp, and deleted records.

Each act that moves a group has a new group of its own, and runs to its end, so that its result can be checked exactly.
"""

from harness.simulation.subjects.starts.groups import DeclaredGroups
from harness.simulation.subjects.starts.records import MixedRecords
from harness.simulation.subjects.starts.rewinds import ExactRewinds
from harness.simulation.subjects.starts.skips import Skips

STARTS = (MixedRecords, ExactRewinds, DeclaredGroups, Skips)
