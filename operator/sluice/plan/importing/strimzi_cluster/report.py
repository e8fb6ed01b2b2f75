"""The report's lines about the fields of a Kafka object and its node pools that aren't converted."""

from collections.abc import Collection
from enum import Enum, auto
from typing import Final

from sluice.plan.importing.conversion import Conversion
from sluice.plan.importing.strimzi_fields import StrimziFields, format_setting
from sluice.plan.importing.strimzi_objects import is_owner_mark, is_strimzi_mark

NOT_NEEDED: Final = "not needed in Sluice"


class FieldOutcome(Enum):
    """The consequence of leaving out a field."""

    STOPS_CLIENTS = auto()
    MISSING = auto()
    DIFFERENT = auto()
    HARMLESS = auto()


class FieldReport:
    """Collects fields with their explanations. An object's fields with the same explanation share a line."""

    def __init__(self, conversion: Conversion) -> None:
        self.conversion = conversion
        self._paths: dict[tuple[FieldOutcome, str, str], dict[str, None]] = {}

    def add(self, outcome: FieldOutcome, fields: StrimziFields, name: str, explanation: str) -> None:
        """Take a field, and report it if it is set."""
        if fields.take(name) is not None:
            self.add_path(outcome, fields.owner, fields.locate(name), explanation)

    def add_path(self, outcome: FieldOutcome, owner: str, path: str, explanation: str) -> None:
        """Report a field by its path."""
        self._paths.setdefault((outcome, owner, explanation), {})[path] = None

    def finish(self) -> None:
        """Add the lines to the conversion."""
        sections = {
            FieldOutcome.STOPS_CLIENTS: self.conversion.stops,
            FieldOutcome.MISSING: self.conversion.left_out,
            FieldOutcome.DIFFERENT: self.conversion.notes,
            FieldOutcome.HARMLESS: self.conversion.ignored,
        }
        for (outcome, owner, explanation), paths in self._paths.items():
            sections[outcome].append(f"{owner}: {', '.join(paths)}: {explanation}")


def copy_marks(
    metadata: StrimziFields, report: FieldReport, reserved: Collection[str] = ()
) -> dict[str, dict[str, str]]:
    """The labels and annotations that can be copied. ``reserved``: further keys that Sluice sets itself."""
    copied: dict[str, dict[str, str]] = {}
    for part in ("labels", "annotations"):
        marks = metadata.inside(part)
        for key in marks.list_names():
            if is_strimzi_mark(key) or key in reserved:
                report.add(FieldOutcome.HARMLESS, marks, key, NOT_NEEDED)
            elif is_owner_mark(key):
                report.add(FieldOutcome.HARMLESS, marks, key, "used by deployment tools to track their own objects")
            else:
                copied.setdefault(part, {})[key] = format_setting(marks.take(key))
    return copied
