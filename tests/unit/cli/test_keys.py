"""``kubectl sluice rotate user`` and ``revoke user`` succeed only if it was done."""

from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import parse
from sluice.cli import user_rotate_and_revoke
from sluice.cli.user_rotate_and_revoke import describe_confirmed, request_new_keys
from sluice.plan.times import format_time
from tests.unit.engine.user.users import (
    USER_KEY,
    annotate_user,
    apply_user,
    make_login_world,
    put_own_cluster,
    put_user,
    reconcile_user,
)


async def revoke(world: World) -> int:
    kube = world.context.kube
    return await request_new_keys(kube, parse(world.get(USER_KEY)), "", 0, revoke=True)


@pytest.mark.parametrize(
    ("authentication", "told"), [("TLS", "run kubectl sluice upgrade roll"), ("External", "remove its spec.acls")]
)
async def test_what_cannot_be_revoked_is_not_asked_for(
    authentication: str, told: str, capsys: pytest.CaptureFixture[str]
) -> None:
    world = make_login_world()
    put_user(world, authentication)
    assert await revoke(world) == 1
    assert told in capsys.readouterr().err
    assert not world.writes


def test_a_rotation_names_the_clients_of_the_previous_login() -> None:
    world, now = make_login_world(), datetime.now(UTC)
    put_user(world)
    seen = {"10.0.0.8": now, "10.0.0.7": now, "10.0.0.6": now - timedelta(hours=1)}
    clients = [{"address": address, "lastUsed": format_time(at)} for address, at in seen.items()]
    status = {"formerLogins": [{"name": "billing", "replacedAt": format_time(now), "clients": clients}]}
    told = describe_confirmed(parse({**world.get(USER_KEY), "status": status}), None, revoke=False)
    assert told.endswith("\nThe previous login billing was recently used by 10.0.0.7, 10.0.0.8.")


async def test_a_revocation_that_no_operator_confirms_is_a_failure(capsys: pytest.CaptureFixture[str]) -> None:
    world = make_login_world()
    put_own_cluster(world, keys={})
    put_user(world)
    for kind in ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"):
        for body in world.kubernetes.peek_all(kind):
            world.kubernetes.delete(kind, "", body["metadata"]["name"])  # else no write of a User gets in
    assert await revoke(world) == 1
    assert "so its credentials may still work" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("keys", "code", "told"),
    [(True, 0, "reject this User's previous credentials"), (False, 1, "didn't support key rotation")],
)
async def test_a_team_that_may_not_read_the_cluster_learns_whether_its_paused_user_was_revoked(
    keys: bool, code: int, told: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    world = make_login_world()
    if keys:
        put_own_cluster(world, keys={})
    await apply_user(world)
    annotate_user(world, "paused", "true")

    async def annotate(_: object, __: object, annotations: dict[str, str]) -> None:
        annotate_user(world, "revoke", annotations["sluice.dev/revoke"])
        await reconcile_user(world)

    monkeypatch.setattr(user_rotate_and_revoke, "annotate_resource", annotate)
    monkeypatch.setattr(user_rotate_and_revoke, "read_user_cluster", AsyncMock(return_value=None))
    kube = world.context.kube
    assert await request_new_keys(kube, parse(world.get(USER_KEY)), "", 60, revoke=True) == code
    assert told in "".join(capsys.readouterr())
