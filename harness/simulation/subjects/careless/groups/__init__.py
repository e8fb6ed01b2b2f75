"""The careless user redrives and dismisses dead letters, and rewinds groups, with the smallest manifests and commands.

Every dead letter must be delivered once, dismissed by a person, or counted as waiting. No group may pass an unread
record unless its request said so. ``docs/development/simulation.md`` lists the effects that are exempt.

===================  ================================================================================
``shop.py``          the topics, the one or two groups, their User, and the orders that producers write
``applications.py``  the consumers, which have the settings in the User's Secret, and fail on some orders
``letters.py``       the simulation's own list of dead letters, and its comparison with each group's count
``bookmarks.py``     the simulation's own record of where each group has to continue
``requests.py``      how the user makes a request, and makes it again after a refusal
``redrives.py``      Redrives, also on a schedule during an outage
``dismissals.py``    dismissals
``rewinds.py``       Rewinds
===================  ================================================================================
"""

from harness.simulation.subjects.careless.groups.applications import FailingConsumers
from harness.simulation.subjects.careless.groups.bookmarks import Bookmarks
from harness.simulation.subjects.careless.groups.dismissals import CarelessDismissals
from harness.simulation.subjects.careless.groups.letters import LetterBook
from harness.simulation.subjects.careless.groups.redrives import CarelessRedrives
from harness.simulation.subjects.careless.groups.requests import CarelessRequests
from harness.simulation.subjects.careless.groups.rewinds import CarelessRewinds
from harness.simulation.subjects.careless.groups.shop import Shop

CARELESS_GROUPS = (
    Shop,
    FailingConsumers,
    LetterBook,
    Bookmarks,
    CarelessRequests,
    CarelessDismissals,
    CarelessRedrives,
    CarelessRewinds,
)
