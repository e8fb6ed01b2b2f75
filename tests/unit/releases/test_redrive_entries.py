"""The ledger entries of Redrives, across an upgrade from release 0.4.0."""

from datetime import UTC, datetime

import pytest

from harness.scenarios.releases import FOURTH
from sluice.api.objects import Key
from sluice.api.replay_redrive import Destination
from sluice.plan.replay.planning.earlier_replays import EarlierReplay, ReplayHashes
from sluice.plan.replay.planning.frozen_plan import empty_plan
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource
from sluice.plan.replay.planning.released_redrives import has_waiting_spec
from tests.support.released_code import run_in_release

PLAN = empty_plan(datetime(2026, 11, 1, tzinfo=UTC))
TOPIC = RedriveSource(Key("MessagingCluster", "shop", "demo"), "orders-dlq", "id")


@pytest.fixture(scope="module")
def hashes_by_start():
    def hash_commands():
        from sluice.api.replay import ReplayJobSpec
        from sluice.cli.replay.create import ReplayFlags, replay_manifest
        from sluice.plan.replay.planning.earlier_replays import ReplayHashes

        hashes = {}
        for start in ("Waiting", "offset:20"):
            flags = ReplayFlags(
                "morning",
                "demo",
                "orders-dlq",
                None,
                start,
                None,
                redrive="Spring",
                topics=("orders",),
                accept_reordering=True,
                records_per_second=5,
            )
            spec = ReplayJobSpec.model_validate(replay_manifest(flags)["spec"])
            hashes[start] = ReplayHashes.of("shop", "morning", spec).as_json()
        return hashes

    return run_in_release(hash_commands, commit=FOURTH)


@pytest.mark.parametrize(("start", "is_waiting"), [("Waiting", True), ("offset:20", False)])
def test_a_redrive_of_waiting_dead_letters_is_recognized_by_its_hash(hashes_by_start, start, is_waiting):
    route = Destination(origin="orders", target="orders", target_id="t", partitions=1)
    plan = PLAN.model_copy(update={"destinations": [route]})
    earlier = EarlierReplay(
        key="shop/morning/v1/h", plan=plan, at="", copied={}, likeness=ReplayHashes.read(hashes_by_start[start])
    )
    assert has_waiting_spec(earlier, TOPIC) is is_waiting
