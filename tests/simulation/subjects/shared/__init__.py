"""All features on the same three topics, and the promises that hold whatever else is going on.

The other themes go deep into one feature each. This one finds the defects that need two. A seed's remainder by five
says how many optional fields its objects begin with; with the remainder 0 they have none, which suits stories.
"""

from tests.simulation.subjects.shared.archive import SharedArchive
from tests.simulation.subjects.shared.clients import SharedClients
from tests.simulation.subjects.shared.erasures import SharedErasures
from tests.simulation.subjects.shared.groups import SharedGroups
from tests.simulation.subjects.shared.offset_checks import OffsetChecks
from tests.simulation.subjects.shared.overlaps import Overlaps
from tests.simulation.subjects.shared.policies import Policies
from tests.simulation.subjects.shared.record_checks import RecordChecks
from tests.simulation.subjects.shared.replay_checks import ReplayChecks
from tests.simulation.subjects.shared.replays import SharedReplays
from tests.simulation.subjects.shared.topics import SharedTopics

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
