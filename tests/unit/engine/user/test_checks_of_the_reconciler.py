"""Users that the reconciler stops before they change anything in Kafka."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.restore_record import RestoreRecord, RestoreRecords, RestoreStage
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.restore.frozen_plan import RestorePlan
from tests.unit.engine.user.edits import let_sluice_log_in, make_standby, pause_user
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.user_objects import user
from tests.unit.engine.user.users import USER_KEY, apply_user, list_acl_names


async def test_each_kind_of_user_gets_its_own_result_although_a_shared_request_fails():
    world = set_up("external without keys")
    await apply_user(world)
    pause_user(world)
    live, unreadable, gone = user(world, "live"), user(world, "unreadable", acls=1), USER_KEY._replace(name="gone")
    world.kafka.refuses["DescribeAcls"] = "CLUSTER_AUTHORIZATION_FAILED"
    results = await world.reconcilers["User"].reconcile([USER_KEY, live, unreadable, gone])
    assert (results[USER_KEY], results[gone], type(results[live])) == (Outcome(), Outcome(), KafkaRefusedError)
    assert isinstance(results[unreadable], Exception)
    assert world.condition(USER_KEY)[1] == "Paused"


async def test_a_rival_is_refused_while_the_owner_in_the_same_batch_is_applied():
    world = set_up("external without keys")
    owner, rival, other = user(world, "app"), user(world, "rival", day=2, userName="app"), user(world, "other")
    results = await world.reconcile(owner, rival, other)
    assert (results[owner], results[other], results[rival].reason) == (Outcome(), Outcome(), Reason.CONFLICT)


async def test_the_user_that_waited_for_a_name_is_woken_when_its_owner_is_gone():
    world = set_up("external without keys")
    owner, rival = user(world, "app"), user(world, "rival", "kafka", day=2, userName="app")
    await world.reconcile(owner, rival)
    world.delete(owner, force=True)
    world.woken.clear()
    await world.reconcilers["User"].reconcile([owner])
    assert rival in world.woken


async def write_restore_record(world: World, stage: RestoreStage) -> None:
    empty = {"topics": [], "groups": {}, "acls": [], "missing": 0, "warnings": []}
    plan = RestorePlan(
        archive_id="a", kafka_id="cluster", commit=1, newest_commit=1, point_ms=0, parallelism=1, **empty
    )
    record = RestoreRecord(stage, plan, world.resource(CLUSTER).status.restore)
    await RestoreRecords(await world.admin(), lambda: None).write(record)


@pytest.mark.parametrize("stage", RestoreStage)
async def test_a_standbys_users_keep_their_acls_only_if_kafka_records_that_it_has_been_promoted(stage):
    world = set_up("own")
    await apply_user(world)
    make_standby(world)
    await write_restore_record(world, stage)
    new = user(world, "new")
    await world.settle(new)
    results = await world.reconcile(new, USER_KEY)
    is_promoted = stage is RestoreStage.ENDED
    assert [isinstance(result, ClusterNotReadyError) for result in results.values()] == [is_promoted] * 2
    assert bool(list_acl_names(world, "billing")) == is_promoted


async def test_a_user_is_refused_if_sluice_logs_in_as_one_of_its_principals():
    world = set_up("external")
    let_sluice_log_in(world, await apply_user(world))
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.INVALID_SPEC
