"""Contracts of topics: schemas that change, replays that convert, delivery and order, and keys with a schema id."""

from tests.simulation.subjects.contracts.conversions import Conversions
from tests.simulation.subjects.contracts.delivery import DeclaredDelivery
from tests.simulation.subjects.contracts.expressions import CheckedExpressions
from tests.simulation.subjects.contracts.framed_keys import FramedKeys
from tests.simulation.subjects.contracts.meanings import Meanings
from tests.simulation.subjects.contracts.registries import Registries
from tests.simulation.subjects.contracts.schemas import ChangingSchemas

CONTRACTS = (Registries, ChangingSchemas, Conversions, Meanings, CheckedExpressions, DeclaredDelivery, FramedKeys)
