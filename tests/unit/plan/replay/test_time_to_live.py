"""The TTL deletes only ReplayJobs that do nothing if a GitOps tool applies them again."""

import pytest

from sluice.api.replay import ENDED, ReplayJobSpec, ReplayPhase
from sluice.plan.replay.time_to_live import outlives_ttl

COPY = {"source": {"topic": "a"}, "target": {"topic": "b"}}
REWIND = {"mode": "Rewind", "rewind": {"group": "g", "to": {"at": "Latest"}}}
REDRIVE_WITHOUT_TOPIC = {
    "mode": "Redrive",
    "provenance": "Headers",
    "source": {"deadLettersOf": "g"},
    "redrive": {"format": "Spring", "topics": [{"origin": "a"}]},
}
UNRECORDED = {ReplayPhase.REFUSED, ReplayPhase.FAILED}


@pytest.mark.parametrize(
    ("fields", "kept"),
    [
        (COPY, UNRECORDED),
        (REWIND, UNRECORDED),
        (REDRIVE_WITHOUT_TOPIC, UNRECORDED | {ReplayPhase.CANCELLED}),
        (COPY | {"dryRun": True}, set()),
    ],
)
def test_ends_that_the_ledger_does_not_record_outlive_the_ttl(fields, kept):
    spec = ReplayJobSpec.model_validate({"clusterRef": {"name": "demo"}, "ttlSecondsAfterFinished": 60, **fields})
    assert {phase for phase in ENDED if outlives_ttl(spec, phase)} == kept
