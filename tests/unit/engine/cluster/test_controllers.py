"""Changes of the controllers that can't be made, or whose result isn't known."""

from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import World
from sluice.engine.cluster.controllers import WantedController, change_voters, observe_departure
from sluice.engine.cluster.step_values import NodesView
from sluice.kafka.errors import KafkaUnreachableError
from sluice.manifests import labels
from tests.unit.engine.cluster.found_objects import OURS, load, make_object
from tests.unit.plan.cluster.quorums import quorum


@pytest.mark.parametrize(
    ("created", "why"), [(False, "waiting for the new controllers to be created first"), (True, None)]
)
async def test_an_old_controller_goes_only_when_the_new_one_of_the_spec_exists(
    world: World, created: bool, why: str | None
) -> None:
    marks = {one: {**OURS, labels.CONTROLLER: "true", labels.NODE_ID: str(one)} for one in range(3)}
    previous = [make_object("StatefulSet", f"demo-old-{one}", marks[one]) | {"spec": {"replicas": 1}} for one in marks]
    new = SimpleNamespace(id=5, name="demo-n-5", host="demo-n-5-0", is_controller=True)
    desired: Any = SimpleNamespace(nodes=[new] if created else [], leaving=())
    kafka: Any = SimpleNamespace(
        votes=SimpleNamespace(quorum=quorum("0 1 2 5" if created else "0 1 2")),
        identity=SimpleNamespace(format_version="4.4.0"),
    )
    assert (
        observe_departure(await load(world, *previous), desired, kafka, NodesView(bodies={}, members=[])).why_kept(2)
        == why
    )


async def test_a_vote_that_was_given_though_its_request_timed_out_counts_for_restarts() -> None:
    admin = AsyncMock()
    admin.add_voter.side_effect = KafkaUnreachableError("no answer in time")
    admin.describe_quorum.return_value = quorum("0 1", "2")
    wanted = {one: WantedController(f"node-{one}", "host") for one in range(3)}
    votes = await change_voters(admin, wanted, (), quorum("0", "1 2"))
    assert [voter.id for voter in votes.quorum.voters] == [0, 1]
    assert "no answer in time" in votes.waits
