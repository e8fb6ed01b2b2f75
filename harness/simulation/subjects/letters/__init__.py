"""Dead letters, from the failure to the Redrive. Each act has topics of its own, and only the operator dies.

The theme ``redrives`` shows that nothing is sent twice among many faults. Here the checks know each record's place.
"""

from harness.simulation.subjects.letters.groups import FailingGroups
from harness.simulation.subjects.letters.mornings import DailyRedrives
from harness.simulation.subjects.letters.routes import RedriveRoutes

LETTERS = (RedriveRoutes, FailingGroups, DailyRedrives)
