"""Read a User's Secret, and run the commands that rotate or revoke its logins."""

import asyncio

from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.waiting import PATIENCE
from sluice.api.objects import Key, parse
from sluice.cli.user_rotate_and_revoke import request_new_keys

SCRAM = "SCRAM-SHA-512"
DENIED = "TOPIC_AUTHORIZATION_FAILED"
Secret = dict[str, str]


async def secret_of(here: World, key: Key) -> Secret:
    async def ready() -> bool:  # brokers of a busy machine may confirm late
        return not isinstance((await here.reconcile(key))[key], Exception)

    await eventually(ready)
    return await here.secret(f"{key.name}-kafka") or {}


async def run_key_command(here: World, key: Key, *, revoke: bool, reason: str = "") -> Secret:
    """Run the command while the operator works."""
    asking = asyncio.create_task(
        request_new_keys(here.kube, parse(await here.body(key)), reason, PATIENCE, revoke=revoke)
    )
    while not asking.done():
        await here.reconcile(key)
        await asyncio.wait([asking], timeout=0.1)
    assert asking.result() == 0
    return await secret_of(here, key)
