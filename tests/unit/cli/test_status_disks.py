"""The line of ``status`` on a broker's disk."""

import pytest

from sluice.api.storage_status import BrokerStorage, Room
from sluice.cli.status import _describe_disk, _describe_disks


@pytest.mark.parametrize("shared", [None, True])
def test_a_size_that_is_not_the_volumes_own_is_marked_as_shared(shared):
    line = _describe_disk(BrokerStorage(broker=0, room=Room.ENOUGH, size="500Gi", used="300Gi", shared=shared))
    assert line.startswith("500Gi shared with other data" if shared else "500Gi, enough free space")


def test_shared_file_systems_get_one_line_unless_they_are_filling_up():
    rooms = {"a": Room.ENOUGH, "b": Room.LOW, "c": Room.ENOUGH}
    disks = {
        name: BrokerStorage(broker=0, room=room, size="252Gi", used="9Gi", shared=True) for name, room in rooms.items()
    }
    low, calm = _describe_disks(disks)
    assert low.startswith("b: 252Gi shared with other data, such as the Kubernetes node's, low on space")
    assert calm == "a, c: enough free space on a file system shared with other data, such as the Kubernetes node's"
