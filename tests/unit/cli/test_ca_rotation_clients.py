"""``rotate cluster --ca`` lists the clients that are known not to reload their credentials."""

from datetime import UTC, datetime
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.certificates import Subject
from sluice.cli import cluster_certificate_rotation
from sluice.plan.times import format_time
from tests.unit.engine.user.users import USER_KEY, make_login_world, put_own_cluster, put_user


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    monkeypatch.setattr(cluster_certificate_rotation, "explain_refused_rotation", lambda _: None)
    monkeypatch.setattr(cluster_certificate_rotation, "annotate_resource", AsyncMock())
    world = make_login_world()
    put_own_cluster(world, keys={})
    put_user(world)
    now = format_time(datetime.now(UTC))
    logins = [
        {"name": "billing", "replacedAt": now, "inUse": True, "clients": [{"address": "10.0.0.7", "lastUsed": now}]},
        {"name": "billing~0123abcd", "replacedAt": now, "inUse": False, "lastClient": "10.0.0.8"},
    ]
    restarts = [
        {"workload": "StatefulSet/ledger", "state": "Manual", "message": "its updateStrategy is OnDelete"},
        {"workload": "Deployment/shop", "state": "UpToDate"},
    ]
    world.merge(USER_KEY, {"status": {"formerLogins": logins, "restarts": restarts}})
    return world


async def rotate(world: World, subject: Subject) -> None:
    cluster = world.resource(CLUSTER)
    await cluster_certificate_rotation.request_rotation(world.context.kube, cluster, [subject], "", 0, wait=False)


async def test_clients_with_a_replaced_login_and_workloads_that_are_not_restarted_are_listed(
    world: World, capsys: pytest.CaptureFixture[str]
) -> None:
    await rotate(world, Subject.CA)

    warnings = [line for line in capsys.readouterr().err.splitlines() if line.startswith("warning: ")]
    assert [line.partition(". Restart such clients")[0] for line in warnings] == [
        f"warning: {USER_KEY}: the previous login billing was recently used by 10.0.0.7",
        f"warning: {USER_KEY}: StatefulSet/ledger isn't restarted: its updateStrategy is OnDelete",
    ]


async def test_a_ca_that_clients_do_not_have_to_trust_lists_no_clients(
    world: World, capsys: pytest.CaptureFixture[str]
) -> None:
    await rotate(world, Subject.QUORUM_CA)

    assert "10.0.0.7" not in capsys.readouterr().err
