"""Schemas in each format and from each source. Each act has topics of its own, and only the operator dies.

The theme ``contracts`` shows that no record is misread among many faults. Here the checks know each record's fate.
"""

from harness.simulation.subjects.formats.changes import SchemaChanges
from harness.simulation.subjects.formats.migrations import Migrations, SteadyRegistries
from harness.simulation.subjects.formats.selections import Selections
from harness.simulation.subjects.formats.validation import ValidatedFormats

FORMATS = (SteadyRegistries, ValidatedFormats, Migrations, SchemaChanges, Selections)
