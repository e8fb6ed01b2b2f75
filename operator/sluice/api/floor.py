"""Minimum retentions: the time for which a retention class has promised to keep the records of a topic."""

from typing import Final

from pydantic import Field

from sluice.api.base import Model, Timestamp
from sluice.api.duration import Duration

MAX_FLOORS: Final = 1000
"""More than the classes that a topic can have had; the API server needs a limit to bound what CEL rules cost."""


class Floor(Model):
    """The `atLeast` of a retention class under which records were written."""

    class_: str = Field(alias="class", description="Name of the class.")
    at_least: Duration = Field(description="Minimum retention (`atLeast`) of the class.")
    keep: Duration = Field(description="Retention time (`keep`) of the class.")
    earlier_consent: str | None = Field(
        default=None,
        description="`allowShorterKeep` of the class when Sluice last checked. Each confirmation lowers `keep` "
        "only once.",
    )
    left_at: Timestamp | None = Field(
        default=None, description="When the topic left the class. `atLeast` is measured from this time."
    )
