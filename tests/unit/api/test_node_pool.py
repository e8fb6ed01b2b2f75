"""Models of node pools have a file of their own."""

import pytest

from sluice.api import cluster, node_pool


@pytest.mark.parametrize("name", ["Encryption", "Jvm", "NodePool", "Role", "Storage"])
def test_they_can_be_imported_with_their_cluster(name: str) -> None:
    assert getattr(cluster, name) is getattr(node_pool, name)
