"""Contracts of topics: schemas that change, replays that convert, delivery and order, and keys with a schema id."""

from harness.simulation.subjects.contracts.conversions import Conversions
from harness.simulation.subjects.contracts.delivery import DeclaredDelivery
from harness.simulation.subjects.contracts.expressions import CheckedExpressions
from harness.simulation.subjects.contracts.framed_keys import FramedKeys
from harness.simulation.subjects.contracts.meanings import Meanings
from harness.simulation.subjects.contracts.registries import Registries
from harness.simulation.subjects.contracts.schemas import ChangingSchemas

CONTRACTS = (Registries, ChangingSchemas, Conversions, Meanings, CheckedExpressions, DeclaredDelivery, FramedKeys)
