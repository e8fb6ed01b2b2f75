"""Statuses on a real API server, which compares no UIDs when one is patched."""

import pytest

from harness.integration.world import World
from sluice.engine.runtime import conditions
from sluice.kube.errors import ConflictError


async def test_the_status_of_a_deleted_object_is_not_written_to_a_new_object_with_the_same_name(outside: World) -> None:
    key = await outside.apply("Topic", "orders", {})
    await outside.watch()
    replaced = outside.index.resource(key)
    assert replaced is not None
    await outside.delete(key)
    await outside.apply("Topic", "orders", {})
    for _ in range(2):  # first the index doesn't know of the successor, then it does
        with pytest.raises(ConflictError):
            await conditions.write_conditions(
                outside.context, replaced, conditions.ready_conditions(replaced, outside.now)
            )
        assert await outside.status(key) == {"observedGeneration": -1}
        await outside.watch()


async def test_a_concurrent_change_does_not_prevent_a_status_write(outside: World) -> None:
    key = await outside.apply("Topic", "orders", {})
    await outside.watch()
    known = outside.index.resource(key)
    assert known is not None
    await outside.apply("Topic", "orders", {"partitions": 2})
    await conditions.write_conditions(outside.context, known, conditions.ready_conditions(known, outside.now))
    assert await outside.condition(key) == ("True", "Ready")
