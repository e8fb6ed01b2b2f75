"""The approvals of a failover survive an upgrade from the previous release, and a rollback to it."""

from pydantic import TypeAdapter

from sluice.api.restore import RestoreFrom
from sluice.plan.standby.promotion import hash_promotion
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.request_changes import list_extended_plans, track_promotion_request
from tests.support.released_code import run_in_release

RECORDS = TypeAdapter(StandbyRecord)
RECORD = StandbyRecord(
    archive="main",
    archive_id="id",
    timeline=1,
    primary_kafka_id="east",
    kafka_id="west",
    parallelism=1,
    start_time="",
    approval=None,
    cancellations=2,
    random_id="s1",
)
FAILOVER = {
    "archive": {"name": "main"},
    "follow": True,
    "allowMissing": ["topics/big", "offsets/gap"],
    "promote": {"mode": "Failover", "standbyId": "s1", "reason": "INC-1"},
}


def track_and_hash(manifest, stored):
    from pydantic import TypeAdapter

    from sluice.api.restore import RestoreFrom
    from sluice.plan.standby import promotion
    from sluice.plan.standby.record import StandbyRecord

    records = TypeAdapter(StandbyRecord)
    spec = RestoreFrom.model_validate(manifest)
    record = promotion.track_promotion_request(spec, records.validate_json(stored))
    return records.dump_json(record), promotion.hash_promotion(spec, record)


def test_a_request_keeps_its_hash_and_can_be_extended_across_an_upgrade_and_a_rollback():
    stored, plan = run_in_release(track_and_hash, FAILOVER, RECORDS.dump_json(RECORD))
    spec = RestoreFrom.model_validate(FAILOVER)
    record = track_promotion_request(spec, RECORDS.validate_json(stored), {})
    assert hash_promotion(spec, record) == plan

    with_more = FAILOVER | {"allowMissing": [*FAILOVER["allowMissing"], "topics/huge"]}
    spec = RestoreFrom.model_validate(with_more)
    record = track_promotion_request(spec, record, {})
    assert list_extended_plans(record) == [plan]
    assert (
        run_in_release(track_and_hash, with_more, RECORDS.dump_json(record))[1] == hash_promotion(spec, record) != plan
    )
