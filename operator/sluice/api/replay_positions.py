"""The dead letters that a dismissal has chosen by their positions."""

from typing import Final

from pydantic import Field, model_validator

from sluice.api.base import Model, cel, rules

MOST_POSITIONS: Final = 1000
_DESCENDING: Final = "a position's lastOffset is below its offset: correct one of the two"


class DeadLetterPosition(Model):
    """One record, or consecutive records of one partition."""

    model_config = rules(cel("!has(self.lastOffset) || self.offset <= self.lastOffset", _DESCENDING))

    partition: int = Field(ge=0, description="Partition.")
    offset: int = Field(ge=0, description="Offset of the record, or of the first of several records.")
    last_offset: int | None = Field(
        default=None, ge=0, description="Offset of the last of several records (inclusive). Default: `offset`."
    )

    @model_validator(mode="after")
    def _ascends(self) -> DeadLetterPosition:
        if self.last < self.offset:
            raise ValueError(_DESCENDING)
        return self

    @property
    def last(self) -> int:
        """The last offset that is included."""
        return self.offset if self.last_offset is None else self.last_offset
