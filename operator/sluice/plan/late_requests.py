"""The time limit of requests that destroy data.

Such a request is about the situation in which it was made. Kubernetes can't take a deletion back, so a request that
waited without a limit would be carried out when its obstacle goes, long after its author has changed their mind.
"""

from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import Body

_MINUTES: Final = 15
REQUEST_LIMIT: Final = timedelta(minutes=_MINUTES)
"""Long enough for clients that are deleted together with their objects to stop, and for an operator to be replaced."""
REQUEST_LIMIT_TEXT: Final = f"{_MINUTES} minutes"


def deletion_deadline(body: Body) -> datetime:
    """The time at which the request to delete an object expires."""
    return datetime.fromisoformat(body["metadata"]["deletionTimestamp"]) + REQUEST_LIMIT
