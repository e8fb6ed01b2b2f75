"""Users of a standby have credentials, and get their ACLs at the promotion."""

from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.reasons import Reason
from sluice.browse.multi_user_reader import CombinedReader
from sluice.browse.user_pool import UserPool
from sluice.journal.restore_record import RestoreRecord, RestoreRecords, RestoreStage
from sluice.plan.browse.user_acls import KafkaPermission
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.standby.open_access import warn_of_open_standby
from tests.unit.engine.standby.standby_status import show_promoted, show_standby
from tests.unit.engine.user.own_passwords import everywhere, set_up, with_keys, works
from tests.unit.engine.user.users import (
    USER_KEY,
    annotate_and_reconcile,
    apply_user,
    put_user,
    read_secret,
    reconcile_user,
)


def list_granted(world):
    return [acl for acl in world.acls if acl.principal.startswith("User:")]


@everywhere
@pytest.mark.parametrize("end", ["Completed", "Abandoned"])
async def test_the_secret_is_ready_and_works_only_after_the_standby_has_ended(where, end):
    show_standby(world := set_up(where))
    secret = await apply_user(world)
    assert world.kafka.accepts(secret["username"], secret["password"])
    assert (world.condition(USER_KEY), list_granted(world)) == (("True", "Standby"), [])
    assert "gets its ACLs when that cluster is promoted" in world.message(USER_KEY)
    show_standby(world, state="Promoting", phase="AwaitingApproval")
    assert not works(world, await reconcile_user(world))
    show_standby(world, phase=end)
    assert await reconcile_user(world) == secret
    assert works(world, secret)
    assert world.condition(USER_KEY) == ("True", "Ready")


@pytest.mark.parametrize("fields", [{"startTime": None}, {"standby": None}, {"kafkaId": "another"}])
async def test_a_user_waits_unless_this_kafka_has_started_as_a_standby(fields):
    show_standby(world := set_up("own"), **fields)
    put_user(world)
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.RESTORING
    assert not read_secret(world)


@with_keys
async def test_a_user_is_rotated_revoked_and_deleted_without_closing_the_journal(where):
    show_standby(world := set_up(where))
    first, second = await apply_user(world), await annotate_and_reconcile(world)
    assert world.kafka.credentials.keys() == {first["username"], second["username"]}
    third = await annotate_and_reconcile(world, "revoke")
    assert world.kafka.credentials.keys() == {third["username"]}
    assert world.facts == ["LoginRotated", "LoginsRevoked"]
    assert not [acl for acl in world.kafka.acls if acl.principal.startswith("User:")]
    world.delete(USER_KEY)
    await reconcile_user(world)
    assert not world.exists(USER_KEY)
    assert not world.kafka.credentials


async def test_the_first_audit_entry_after_the_promotion_closes_the_journal():
    show_standby(world := set_up("own"))
    await apply_user(world)
    await annotate_and_reconcile(world)
    show_promoted(world)
    await annotate_and_reconcile(world, value="2")
    assert [acl for acl in world.kafka.acls if (acl.operation, acl.permission) == ("Write", "Deny")]


@everywhere
async def test_acls_from_before_the_cluster_became_a_standby_are_removed(where):
    await apply_user(world := set_up(where))
    show_standby(world)
    await reconcile_user(world)
    assert not list_granted(world)


@with_keys
async def test_a_status_from_before_the_promotion_removes_no_acls(where):
    show_promoted(world := set_up(where))
    secret, plan = (
        await apply_user(world),
        RestorePlan(
            archive_id="archive",
            kafka_id="cluster",
            commit=1,
            newest_commit=1,
            point_ms=0,
            parallelism=1,
            topics=[],
            groups={},
            acls=[],
            missing=0,
            warnings=[],
        ),
    )
    ended = RestoreRecord(RestoreStage.ENDED, plan, world.resource(CLUSTER).status.restore)
    await RestoreRecords(await world.admin(), lambda: None).write(ended)
    show_standby(world)
    assert "status.restore is outdated" in (await world.try_reconcile(USER_KEY)).message
    assert works(world, secret)


async def test_acls_that_the_promotion_couldnt_create_are_reported_in_advance():
    show_standby(world := set_up("external"))
    world.kafka.authorizer = False
    put_user(world)
    assert "authorizer" in (await world.try_reconcile(USER_KEY)).message


async def test_only_an_external_standby_may_be_open():
    assert warn_of_open_standby(set_up("own").resource(CLUSTER)) == []
    world = set_up("external")
    assert "super users" in warn_of_open_standby(world.resource(CLUSTER))[0]
    world.merge(CLUSTER, {"status": {"capabilities": [{"name": "ACLs", "works": "No"}]}})
    assert "can't manage its ACLs" in warn_of_open_standby(world.resource(CLUSTER))[0]


async def test_a_view_of_a_standby_does_not_advise_adding_acls():
    show_standby(world := set_up("own"))
    await apply_user(world)
    reader = CombinedReader(Mock(pool=UserPool(world.context.kube, USER_KEY.namespace, CLUSTER)))
    reader.note_denial(KafkaPermission("Describe", "Topic"), "no topics are shown")
    for advice in ("".join(await reader.list_notes()), await reader.explain_first_denial()):
        assert advice.endswith("no ACLs until the promotion. Use the primary instead")
