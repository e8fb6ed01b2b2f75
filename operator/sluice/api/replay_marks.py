"""Headers that mark replayed records."""

from typing import Final

JOB_HEADER: Final = "sluice-replay-job"
SOURCE_HEADER: Final = "sluice-replay-source"
COUNT_HEADER: Final = "sluice-replay-count"
