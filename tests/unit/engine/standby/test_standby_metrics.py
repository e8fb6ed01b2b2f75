"""The metrics of a standby, which the alerts need most when its reconciliations fail."""

from datetime import UTC, datetime

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.standby import PreviousPrimary, StandbyStatus
from sluice.engine.standby.metrics import measure_standby, measure_stored_standby
from tests.unit.engine.restore.restores import restart_operator, story
from tests.unit.engine.standby.standby_status import show_promoted
from tests.unit.engine.standby.standbys import read_standby, start_standby

NOON = datetime(2026, 1, 1, 12, tzinfo=UTC)


def read_series(world):
    names = ("complete_until_timestamp_seconds", "filling", "previous_primary_open")
    labels = {"namespace": CLUSTER.namespace, "cluster": CLUSTER.name}
    return tuple(world.context.metrics.registry.get_sample_value(f"sluice_standby_{name}", labels) for name in names)


def make_status(state, **fields):
    return StandbyStatus(
        id="s", state=state, primary_kafka_id="east", timeline=1, complete_until=NOON.isoformat(), **fields
    )


@pytest.mark.parametrize(
    ("status", "series"),
    [
        (make_status("Following"), (NOON.timestamp(), 0, None)),
        (make_status("Promoting", filling=["orders"]), (NOON.timestamp(), 1, None)),
        (make_status("Promoted"), (None, None, 1)),
        (make_status("Promoted", previous_primary=PreviousPrimary(state="Closed", message="")), (None, None, 0)),
        (None, (None, None, None)),
    ],
)
async def test_each_state_replaces_the_series_of_the_previous_one(status, series):
    world = World()
    measure_standby(world.context, CLUSTER, make_status("Filling"))
    measure_standby(world.context, CLUSTER, status)
    assert read_series(world) == series


@story
async def test_a_new_operator_reports_the_delay_without_reaching_the_standbys_steps(world):
    await start_standby(world)
    world.merge(CLUSTER, {"metadata": {"annotations": {"sluice.dev/paused": "true"}}})
    await restart_operator(world)
    world.context.metrics.forget(CLUSTER)
    await world.reconcile(CLUSTER)
    assert read_series(world)[0] == datetime.fromisoformat(read_standby(world)["completeUntil"]).timestamp()


async def test_removing_restore_from_ends_the_alert_about_the_previous_primary():
    world = World()
    show_promoted(world)
    measure_stored_standby(world.context, CLUSTER)
    assert read_series(world) == (None, None, 1)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    measure_stored_standby(world.context, CLUSTER)
    assert read_series(world) == (None, None, None)
