"""The TTL deletes no ReplayJob that could start days later if a GitOps tool applies it again."""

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


@pytest.mark.parametrize(
    ("fields", "kept"),
    [
        (COPY, {ReplayPhase.REFUSED}),
        (REWIND, {ReplayPhase.REFUSED, ReplayPhase.FAILED}),
        (REDRIVE_WITHOUT_TOPIC, {ReplayPhase.REFUSED, ReplayPhase.CANCELLED}),
        (COPY | {"dryRun": True}, set()),
    ],
)
def test_replays_that_never_started_and_failed_rewinds_outlive_the_ttl(fields, kept):
    spec = ReplayJobSpec.model_validate({"clusterRef": {"name": "demo"}, "ttlSecondsAfterFinished": 60, **fields})
    assert {phase for phase in ENDED if outlives_ttl(spec, phase)} == kept


def test_a_replay_without_a_ttl_has_none_to_outlive():
    spec = ReplayJobSpec.model_validate({"clusterRef": {"name": "demo"}, **REWIND})
    assert not any(outlives_ttl(spec, phase) for phase in ENDED)
