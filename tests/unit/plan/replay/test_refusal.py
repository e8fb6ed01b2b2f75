"""A refused replay says how it is looked at again: its manifest alone, applied again, changes nothing."""

from __future__ import annotations

from sluice.api.replay import ReplayJobSpec
from sluice.plan.replay.planning.target import explain_reordering
from sluice.plan.replay.status_messages import describe_refused_replay


def test_who_has_stopped_the_writers_is_told_to_delete_the_replay_too() -> None:
    spec = ReplayJobSpec.model_validate(
        {"clusterRef": {"name": "demo"}, "source": {"topic": "orders"}, "target": {"topic": "again"}}
    )
    why = explain_reordering(spec, "again", {}, ["producer 5 wrote to partition 0"])
    assert why is not None
    assert "Stop the producers first" in why
    assert describe_refused_replay(why).endswith(
        "to skip those old values. To try again, delete this ReplayJob and apply it again"
    )


def test_a_refusal_that_names_the_way_on_itself_stays_as_it_is() -> None:
    for why in (
        "to fill it, delete this ReplayJob and apply it with another spec.runId",
        "create another ReplayJob without the framing",
    ):
        assert describe_refused_replay(why) == why
