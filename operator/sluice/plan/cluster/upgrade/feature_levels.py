"""Feature levels that remain to be finalised after an upgrade: the step that can't be undone."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from sluice.versions import KAFKA_VERSIONS, METADATA_LEVELS

METADATA_VERSION: Final = "metadata.version"
NEVER: Final = frozenset({"kraft.version"})
"""Features that are never raised: their level is set at creation, can't be lowered, and no upgrade needs it."""


class Feature(NamedTuple):
    """A feature; ``level`` is what is finalised (0: not in use), ``highest`` what the brokers support."""

    name: str
    level: int
    highest: int


def pending_features(features: Sequence[Feature]) -> list[Feature]:
    """Features to be raised, in this order: ``metadata.version`` first, since others may need it.

    Features at level 0 stay off: an upgrade turns nothing on.
    """
    behind = [feature for feature in features if 0 < feature.level < feature.highest and feature.name not in NEVER]
    return sorted(behind, key=lambda feature: (feature.name != METADATA_VERSION, feature.name))


def oldest_reader(features: Sequence[Feature]) -> str:
    """The oldest version of Kafka that can read the metadata, by the level that is finalised."""
    level = next((feature.level for feature in features if feature.name == METADATA_VERSION), 0)
    return next((version for version, highest in METADATA_LEVELS.items() if highest >= level), KAFKA_VERSIONS[-1])


def is_irreversible(feature: Feature) -> bool:
    """Whether the level can't be lowered again, and no older version can read the metadata from then on."""
    return feature.name == METADATA_VERSION
