"""Which feature levels are raised after an upgrade."""

from sluice.plan.cluster.upgrade.feature_levels import Feature, is_irreversible, oldest_reader, pending_features
from sluice.versions import KAFKA_VERSIONS


def test_metadata_first_and_what_is_not_in_use_stays_off() -> None:
    found = [
        Feature("eligible.leader.replicas.version", 0, 1),
        Feature("group.version", 1, 1),
        Feature("kraft.version", 0, 1),
        Feature("kraft.version", 1, 2),
        Feature("share.version", 1, 2),
        Feature("metadata.version", 29, 31),
    ]
    left = pending_features(found)
    assert [(feature.name, feature.highest) for feature in left] == [("metadata.version", 31), ("share.version", 2)]
    assert [is_irreversible(feature) for feature in left] == [True, False]


def test_the_level_that_is_finalised_says_which_versions_can_read_the_metadata() -> None:
    def oldest(level: int) -> str:
        return oldest_reader([Feature("group.version", 1, 1), Feature("metadata.version", level, 99)])

    assert [oldest(level) for level in (29, 30, 31, 33)] == ["4.3.1", "4.3.1", "4.4.0", "4.4.0"]
    assert oldest(98) == KAFKA_VERSIONS[-1], "none that is known"
    assert oldest_reader([]) == KAFKA_VERSIONS[0], "nothing is said of it"
