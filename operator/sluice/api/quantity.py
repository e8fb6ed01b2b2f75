"""Kubernetes' quantities, such as ``500m`` and ``1.5Gi``."""

import re
from decimal import Decimal
from typing import Final

_QUANTITY: Final = re.compile(r"([0-9]+\.?[0-9]*|\.[0-9]+)(?:([eE][+-]?([0-9]+))|([numkMGTPE]|[KMGTPE]i))?")
_FACTORS: Final = {
    **{suffix: Decimal(1000) ** power for power, suffix in enumerate(("n", "u", "m", "", *"kMGTPE"), -3)},
    **{f"{prefix}i": Decimal(1024) ** power for power, prefix in enumerate("KMGTPE", 1)},
}
_MOST_EXPONENT_DIGITS: Final = 3
"""A longer exponent could make a number that takes very long to compute."""


def is_quantity(value: object) -> bool:
    """Whether a value is written as a Kubernetes quantity, however large it is."""
    return _QUANTITY.fullmatch(str(value)) is not None


def parse_quantity(value: object) -> Decimal:
    """Parse a Kubernetes quantity, such as ``500m`` or ``1.5Gi``; raise `ValueError` for anything else."""
    match = _QUANTITY.fullmatch(str(value).strip())
    if match is None or len(match[3] or "") > _MOST_EXPONENT_DIGITS:
        raise ValueError(f"{value!r} isn't a quantity such as 10Gi")
    return Decimal(match[1] + (match[2] or "")) * _FACTORS[match[4] or ""]
