"""An Erasure whose key's Secret can't be deleted."""

import pytest

from harness.simulated_engine.world import refuse_writes
from sluice.api.objects import Key
from sluice.kube.errors import KubeError
from tests.unit.engine.erasure.erasures import (
    has_secret,
    list_certificates,
    make_filled_world,
    put_erasure,
    read_config,
    read_phase,
    run_to_end,
)


async def test_the_topic_gets_its_settings_back_and_the_certificate_waits():
    world = await make_filled_world()
    settings = read_config(world)
    key = put_erasure(world)
    refuse_writes(world.kubernetes, Key("Secret", key.namespace, key.name), 403, "Forbidden", "Secrets are kept")
    with pytest.raises(KubeError, match="Secrets are kept"):
        await run_to_end(world, key)
    assert read_config(world) == settings
    assert not list_certificates(world)
    world.kubernetes.before_write = None
    await run_to_end(world, key)
    assert read_phase(world, key) == "ValuesErased"
    assert list_certificates(world)
    assert not has_secret(world, key)
