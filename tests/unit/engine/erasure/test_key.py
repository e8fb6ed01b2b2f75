"""The Secret with an Erasure's key: when it is awaited, and when it is deleted."""

from contextlib import suppress
from datetime import timedelta

import pytest

from harness.simulated_engine.world import before_next_write
from sluice.api.objects import Key
from sluice.engine.erasure.key import delete_key
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.kube.errors import KubeError
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    has_secret,
    list_ends,
    make_erasure_world,
    make_filled_world,
    put_erasure,
    read_config,
    read_phase,
    run_round,
    run_to_end,
)

SECRET = Key("Secret", "ns", "request")


@pytest.mark.parametrize(("data", "error"), [(None, WaitingError), ({"key": ""}, UserError)])
async def test_an_erasure_without_its_key_keeps_looking_for_it(data, error):
    world = make_erasure_world()
    key = put_erasure(world)
    world.merge(SECRET, {"data": data}) if data else world.delete(SECRET)
    world.now += timedelta(hours=1)
    found = await world.try_reconcile(key)
    assert (type(found), found.retry_after, "result" in world.status(key)) == (error, 60, False)


async def test_deleting_the_secret_stops_a_running_erasure():
    world = await make_filled_world()
    await run_round(world, key := put_erasure(world))
    ends = list_ends(world)
    world.delete(SECRET)
    await run_to_end(world, key)
    assert (read_phase(world, key), read_config(world), list_ends(world)) == ("NotErased", COMPACTED, ends)


async def test_erasures_with_other_secrets_do_not_keep_the_key():
    world = make_erasure_world()
    key, others = put_erasure(world), [put_erasure(world, "second"), put_erasure(world, namespace="other")]
    await delete_key(world.context, world.resource(key))
    assert [has_secret(world, one) for one in (key, *others)] == [False, True, True]


async def test_a_secret_that_replaces_the_key_at_the_last_moment_is_not_deleted():
    world = make_erasure_world()
    key = put_erasure(world)

    def replace_secret():
        world.delete(SECRET)
        world.put_secret("ns", "request", {"password": "other"})

    before_next_write(world.kubernetes, replace_secret)
    with suppress(KubeError):
        await delete_key(world.context, world.resource(key))
    assert has_secret(world, key)
