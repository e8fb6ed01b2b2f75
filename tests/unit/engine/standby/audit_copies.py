"""Copy a primary's audit log to its standby, and run the promotion's step that reads the copy."""

import json

from harness.simulated_engine.world import CLUSTER
from sluice.engine.restore.finishing import finish_restore
from sluice.engine.restore.step import RestorePass
from sluice.journal import audit
from sluice.journal.restore_record import RestoreRecord, RestoreStage
from sluice.plan.archive.writer_full_copy_decisions import select_recorded_acls
from sluice.plan.kafka_types import AclBinding
from sluice.plan.restore.frozen_plan import RestorePlan
from tests.unit.engine.standby.standby_status import show_promoted


def make_plan(acls=()):
    return RestorePlan(
        archive_id="archive",
        kafka_id="cluster",
        commit=1,
        newest_commit=1,
        point_ms=0,
        parallelism=1,
        topics=[],
        groups={},
        acls=acls,
        missing=0,
        warnings=[],
    )


def copy_point(primary, standby):
    """Append the primary's whole audit log to the standby's, and return a plan with the primary's ACLs."""
    if audit.TOPIC not in standby.kafka.topics:
        standby.kafka.create_topic(audit.TOPIC, 1, dict(audit.CONFIG))
    standby.kafka.produce(audit.TOPIC, 0, *(json.dumps(fact, separators=(",", ":")) for fact in primary.read_audit()))
    return make_plan(select_recorded_acls(AclBinding(*acl) for acl in primary.kafka.acls))


async def make_pass(world):
    world.install()
    return RestorePass(
        context=world.context, cluster=world.resource(CLUSTER), admin=await world.admin(), kafka_id="cluster"
    )


async def promote(standby, plan):
    record = RestoreRecord(RestoreStage.COPYING, plan, standby.resource(CLUSTER).status.restore)
    warnings = await finish_restore(await make_pass(standby), record, {}, {})
    show_promoted(standby)
    return warnings
