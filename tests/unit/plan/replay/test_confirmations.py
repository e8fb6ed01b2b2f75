"""The changes of a spec for which a ReplayJob that continues a replay needs new approvals."""

import pytest

from sluice.api.replay import ReplayJobSpec
from sluice.manifests.names import content_hash
from sluice.plan.replay.confirmations import has_same_confirmations, hash_confirmations

COPY = {"clusterRef": {"name": "demo"}, "source": {"topic": "a"}, "target": {"topic": "b"}}
ROUTES = {"format": "Spring", "topics": [{"origin": "b"}]}
REDRIVE = {"clusterRef": {"name": "demo"}, "mode": "Redrive", "provenance": "Headers", "source": {"topic": "a"}}
REDRIVE |= {"redrive": ROUTES}
REWIND = {"clusterRef": {"name": "demo"}, "mode": "Rewind", "rewind": {"group": "g", "to": {"at": "Latest"}}}


def parse_spec(fields):
    return ReplayJobSpec.model_validate(fields)


def test_the_hash_in_the_ledger_is_that_of_the_manifest_without_defaults_and_steering_fields():
    timed = COPY | {"source": {"topic": "a", "range": {"from": {"time": "2026-11-24T00:00:00Z"}}}}
    steered = timed | {"mode": "Copy", "parallelism": 3, "runId": "again", "ttlSecondsAfterFinished": 60}
    assert hash_confirmations(parse_spec(steered)) == content_hash(timed)


@pytest.mark.parametrize(
    ("plain", "confirmation"),
    [
        (COPY, {"source": {"topic": "a", "onExpired": "Skip"}}),
        (COPY | {"validation": {}}, {"validation": {"samples": "Full"}}),
        (COPY, {"ordering": "AcceptReordering"}),
        (REDRIVE, {"redrive": ROUTES | {"onUnroutable": "Skip"}}),
    ],
)
def test_a_confirmation_is_covered_only_by_a_hash_that_includes_it(plain, confirmation):
    without, confirmed = parse_spec(plain), parse_spec(plain | confirmation)
    hashes = None, hash_confirmations(without), hash_confirmations(confirmed)
    assert [has_same_confirmations(approved, without) for approved in hashes] == [True, True, False]
    assert [has_same_confirmations(approved, confirmed) for approved in hashes] == [False, False, True]


def test_a_spec_without_a_source_asks_for_nothing_more():
    assert has_same_confirmations(None, parse_spec(REWIND))
