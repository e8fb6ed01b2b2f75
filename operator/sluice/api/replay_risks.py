"""The values of ``spec.accept`` of a ReplayJob. Commands load this module, so it has no models."""

from enum import StrEnum


class Risk(StrEnum):
    """The code of a plan's warning that refuses the replay, unless the ReplayJob accepts it."""

    OFFSET_LOOKS_LIKE_TIME = "OffsetLooksLikeTime"
