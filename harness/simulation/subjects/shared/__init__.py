"""All features on the same three topics, and the promises that hold whatever else is going on.

The other themes go deep into one feature each. This one finds the defects that need two. A seed's remainder by five
says how many optional fields its objects begin with; with the remainder 0 they have none, which suits stories.
"""

from harness.simulation.subjects.shared.archive import SharedArchive
from harness.simulation.subjects.shared.clients import SharedClients
from harness.simulation.subjects.shared.erasures import SharedErasures
from harness.simulation.subjects.shared.groups import SharedGroups
from harness.simulation.subjects.shared.offset_checks import OffsetChecks
from harness.simulation.subjects.shared.overlaps import Overlaps
from harness.simulation.subjects.shared.policies import Policies
from harness.simulation.subjects.shared.record_checks import RecordChecks
from harness.simulation.subjects.shared.replay_checks import ReplayChecks
from harness.simulation.subjects.shared.replays import SharedReplays
from harness.simulation.subjects.shared.topics import SharedTopics

SHARED = (
    SharedTopics,
    SharedClients,
    SharedArchive,
    SharedGroups,
    Policies,
    SharedReplays,
    SharedErasures,
    Overlaps,
    RecordChecks,
    OffsetChecks,
    ReplayChecks,
)
