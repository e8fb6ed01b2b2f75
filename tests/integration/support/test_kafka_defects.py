"""The table of Kafka's defects, compared with what the real jars do."""

import pytest

from hack.kafka_defects import find_defects, original_jars
from harness.builds.jars import kafka_jars
from harness.builds.kafka_corrections import DEFECTS
from sluice.versions import KAFKA_VERSIONS


@pytest.mark.parametrize("version", KAFKA_VERSIONS)
def test_a_version_has_exactly_its_listed_defects_until_it_is_corrected(version: str) -> None:
    assert find_defects(original_jars(version)) == set(DEFECTS[version])
    assert find_defects(kafka_jars(version)) == set()
