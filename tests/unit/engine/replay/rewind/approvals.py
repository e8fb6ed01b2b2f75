"""A Rewind that ann requests and bob approves."""

from typing import Any

from harness.simulated_engine.world import World
from sluice.plan.times import format_time


async def request(
    world: World, to: dict[str, Any] | None = None, accept: list[str] | None = None, **rewind: Any
) -> dict[str, Any]:
    """Create a Rewind by ann, and return the plan that awaits approval."""
    spec = {"group": "billing", "to": to or {"offset": 40}, "waitForInactiveSeconds": 600, **rewind}
    world.job.apply(mode="Rewind", rewind=spec, **({"accept": accept} if accept else {}))
    world.job.record(requested_by="ann")
    await world.job.reconcile_until("AwaitingApproval")
    return get_plan(world)


def get_plan(world: World) -> dict[str, Any]:
    plan: dict[str, Any] = world.job.status["rewind"]
    return plan


def approve(world: World) -> None:
    world.job.record(approved_by=[{"user": "bob", "planHash": get_plan(world)["hash"], "at": format_time(world.now)}])
