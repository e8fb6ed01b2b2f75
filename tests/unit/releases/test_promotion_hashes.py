"""The approvals of a failover survive an upgrade from release 0.5.0."""

from pydantic import TypeAdapter

from harness.scenarios.releases import FIFTH
from sluice.api.restore import RestoreFrom
from sluice.plan.standby.promotion import hash_promotion
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.request_changes import list_extended_plans, track_promotion_request
from tests.support.released_code import run_in_release

RECORDS = TypeAdapter(StandbyRecord)
RECORD = {
    "archive": "main",
    "archive_id": "id",
    "timeline": 1,
    "primary_kafka_id": "east",
    "kafka_id": "west",
    "parallelism": 1,
    "start_time": "",
    "approval": None,
    "cancellations": 2,
    "random_id": "s1",
}
FAILOVER = {
    "archive": {"name": "main"},
    "follow": True,
    "allowMissing": ["topics/big", "offsets/gap"],
    "promote": {"mode": "Failover", "standbyId": "s1", "reason": "INC-1"},
}


def track_and_hash(manifest, fields):
    from pydantic import TypeAdapter

    from sluice.api.restore import RestoreFrom
    from sluice.plan.standby import promotion
    from sluice.plan.standby.record import StandbyRecord

    records = TypeAdapter(StandbyRecord)
    spec = RestoreFrom.model_validate(manifest)
    record = promotion.track_promotion_request(spec, StandbyRecord(**fields))
    return records.dump_json(record), promotion.hash_promotion(spec, record)


def test_a_request_keeps_its_hash_and_can_be_extended_across_an_upgrade():
    stored, plan = run_in_release(track_and_hash, FAILOVER, RECORD, commit=FIFTH)
    spec = RestoreFrom.model_validate(FAILOVER)
    record = track_promotion_request(spec, RECORDS.validate_json(stored), {})
    assert hash_promotion(spec, record) == plan

    with_more = FAILOVER | {"allowMissing": [*FAILOVER["allowMissing"], "topics/huge"]}
    spec = RestoreFrom.model_validate(with_more)
    record = track_promotion_request(spec, record, {})
    assert list_extended_plans(record) == [plan]
    assert hash_promotion(spec, record) != plan
