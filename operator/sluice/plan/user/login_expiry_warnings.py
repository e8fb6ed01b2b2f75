"""Previous logins that will end while clients still use them, and the time at which Sluice begins to warn of that."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.keys import FormerLogin
from sluice.plan.times import format_time

LONGEST_WARNING: Final = timedelta(days=7)


@dataclass(frozen=True)
class ComingEnd:
    """A previous login that is in use, and the time ``at`` which ``maxOverlap`` or its certificate's expiry ends it."""

    login: FormerLogin
    at: datetime

    @property
    def warn_at(self) -> datetime:
        """The beginning of the warning. Clients get the first half of the overlap to switch by themselves."""
        return self.at - min(LONGEST_WARNING, (self.at - self.login.replaced_at) / 2)

    @property
    def summary(self) -> str:
        """The sentence for the User's condition, which names the clients and the time by itself."""
        return f"clients that still use {self.login.name} will soon be refused"

    def describe(self) -> str:
        """The message of the Event."""
        login = self.login
        cause = "its certificate expires" if self.at == login.certificate_not_after else "keys.maxOverlap has passed"
        last = f", most recently by {login.last_client}" if login.last_client else ""
        return (
            f"the previous login {login.name} is still in use{last}. It becomes invalid at {format_time(self.at)}, "
            f"when {cause}, and Kafka will then reject its clients. Restart them with the current Secret. The User's "
            "Ready condition lists the clients"
        )


def list_coming_ends(logins: Iterable[FormerLogin]) -> list[ComingEnd]:
    """The ends of the old logins that are known to be in use, and don't stay valid for as long as they are used."""
    return [ComingEnd(login, login.ends_at_latest) for login in logins if login.in_use and login.ends_at_latest]
