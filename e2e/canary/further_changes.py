"""Bad changes that were chosen after the canary's checks had been designed, to see what the checks catch unprepared."""

from __future__ import annotations

from typing import Final

from e2e.canary.case import Case

FURTHER_CHANGES: Final[tuple[Case, ...]] = ()
