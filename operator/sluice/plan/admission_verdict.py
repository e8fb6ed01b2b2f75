"""The result of an admission rule, which the rules of all subjects return."""

from typing import NamedTuple


class AdmissionVerdict(NamedTuple):
    """The messages about an object. The object is admitted if there are no refusals."""

    refusals: list[str]
    warnings: list[str]
