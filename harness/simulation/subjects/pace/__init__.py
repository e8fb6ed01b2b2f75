"""The speed of replays and of producers. Each act is a whole episode with topics of its own.

The only faults are those that an episode plays itself. So the checks can demand both that a limit is kept, and that
nothing is slower or later than the limit asks.
"""

from harness.simulation.subjects.pace.backpressure import Backpressure
from harness.simulation.subjects.pace.replays import PacedReplays

PACE = (PacedReplays, Backpressure)
