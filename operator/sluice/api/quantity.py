"""Kubernetes' quantities, such as ``500m`` and ``1.5Gi``."""

import re
from decimal import Decimal
from typing import Final

_QUANTITY: Final = re.compile(r"([0-9]+\.?[0-9]*|\.[0-9]+)(?:([eE][+-]?[0-9]{1,3})|([numkMGTPE]|[KMGTPE]i))?")
_FACTORS: Final = {
    **{suffix: Decimal(1000) ** power for power, suffix in enumerate(("n", "u", "m", "", *"kMGTPE"), -3)},
    **{f"{prefix}i": Decimal(1024) ** power for power, prefix in enumerate("KMGTPE", 1)},
}


def parse_quantity(value: object) -> Decimal:
    """Parse a Kubernetes quantity, such as ``500m`` or ``1.5Gi``; raise `ValueError` for anything else."""
    match = _QUANTITY.fullmatch(str(value).strip())
    if match is None:
        raise ValueError(f"{value!r} isn't a quantity such as 10Gi")
    return Decimal(match[1] + (match[2] or "")) * _FACTORS[match[3] or ""]
