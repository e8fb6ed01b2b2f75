"""A problem that a person has to solve."""

from dataclasses import dataclass, replace

from sluice.api.reasons import Reason


@dataclass(frozen=True)
class Problem:
    """A part of a spec that can't be applied, for the condition. ``waiting``: it resolves without the user's help."""

    reason: Reason
    message: str
    waiting: bool = False
    cause: str | None = None
    """The start of the message, if a remedy follows it."""

    def add_effect(self, effect: str) -> Problem:
        """A copy with another sentence, which comes before the remedy."""
        cause = self.cause or self.message
        return replace(self, message=f"{cause}. {effect}{self.message.removeprefix(cause)}")
