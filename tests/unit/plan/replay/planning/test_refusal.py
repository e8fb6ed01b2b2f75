"""A plan with a risk is refused unless its spec accepts the risk, and a refusal lists all its causes."""

from dataclasses import replace

import pytest

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_risks import Risk
from sluice.plan.replay.confirmations import hash_confirmations
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import plan_replay, refuse_risks
from sluice.plan.replay.planning.refusal import explain_refusal
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, spec

FROM_A_YEAR_AND_DAY = {"from": {"offset": 20130201}}
ACCEPTED = ["OffsetLooksLikeTime"]


def plan_or_refuse(asked, observed):
    return refuse_risks(asked, plan_replay(asked, [observed], NOW))


def test_every_risk_is_the_code_of_a_warning():
    assert {risk.value for risk in Risk} <= {code.value for code in WarningCode}


def test_a_plan_with_a_risk_is_refused_and_the_exception_comes_last():
    planned = plan_or_refuse(spec(FROM_A_YEAR_AND_DAY), make_input(KEPT))

    assert planned.plan is None
    assert planned.refusal.endswith("To run the replay anyway, create it again with spec.accept: [OffsetLooksLikeTime]")


def test_an_accepted_risk_remains_in_the_plan_as_a_warning():
    planned = plan_or_refuse(spec(FROM_A_YEAR_AND_DAY, accept=ACCEPTED), make_input(KEPT))

    assert "OffsetLooksLikeTime" in planned.plan.warning_codes


@pytest.mark.parametrize("bound", ["from", "to"])
def test_an_offset_that_one_partition_has_reached_is_not_taken_for_a_time(bound):
    long_partition = replace(KEPT, stable=30_000_000, latest=30_000_000)

    planned = plan_or_refuse(spec({bound: {"offset": 20130201}}), make_input(KEPT, long_partition))

    assert planned.refusal is None


def test_a_refusal_lists_problems_and_risks_together():
    observed = replace(make_input(KEPT, KEPT, target_partitions=1), target_writers=("producer 7",))

    planned = plan_or_refuse(spec(FROM_A_YEAR_AND_DAY), observed)

    assert "needs at least 2 partitions" in planned.refusal
    assert "is being written to" in planned.refusal
    assert "spec.accept: [OffsetLooksLikeTime]" in planned.refusal


def test_accepting_a_risk_lifts_no_other_refusal():
    planned = plan_or_refuse(spec(FROM_A_YEAR_AND_DAY, accept=ACCEPTED), make_input(KEPT, KEPT, target_partitions=1))

    assert "needs at least 2 partitions" in planned.refusal
    assert "spec.accept" not in planned.refusal


def test_the_same_risk_in_many_topics_is_counted():
    warnings = [
        ReplayWarning(WarningCode.OFFSET_LOOKS_LIKE_TIME, f"topic-{number}: no offset") for number in range(200)
    ]

    refusal = explain_refusal(spec(), [], warnings)

    assert "197 more warnings with the code OffsetLooksLikeTime" in refusal


def test_accepting_a_risk_keeps_the_ledger_key_and_needs_new_approvals():
    plain, accepting = spec(), spec(accept=ACCEPTED)

    assert ledger_key("shop", "copy", accepting) == ledger_key("shop", "copy", plain)
    assert hash_confirmations(accepting) != hash_confirmations(plain)


def test_accepting_a_risk_does_not_make_another_rewind():
    rewind = {"clusterRef": {"name": "demo"}, "mode": "Rewind", "rewind": {"group": "g", "to": {"offset": 5}}}
    plain, accepting = (ReplayJobSpec.model_validate(rewind | more) for more in ({}, {"accept": ["RecordsSkipped"]}))

    assert ledger_key("shop", "back", accepting) == ledger_key("shop", "back", plain)
