"""The audit log and the ledger are kept for ever, so they never contain the keys and texts of a filter."""

import base64
import hmac
import json

import pytest

from sluice.api.choices import ExpressionProblem
from sluice.api.objects import Key
from sluice.journal.ledger import LedgerState
from sluice.plan.browse.audited_plans import describe_audited_plan
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.expression_problems import ProblemCount
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition
from tests.support.plan_warnings import texts_of
from tests.unit.engine.replay.replays import JOB, put_cluster, put_topic, start_replay

SECRET = Key("Secret", JOB.namespace, "sluice-erasure-hmac")
SCHEMA = {"format": "JSONSchema", "definition": '{"type": "object", "properties": {"id": {"type": "integer"}}}'}


def hide(world, text):
    """The HMAC of a text, computed as the manual describes."""
    secret = base64.b64decode(world.get(SECRET)["data"]["key"])
    return f"hmac:{hmac.new(secret, text.encode(), 'sha256').hexdigest()[:16]}"


def read_journal(world):
    return json.dumps([world.traces.audit, dict(world.traces.texts)])


def describe_plan(world):
    (entry,) = [entry for entry in world.traces.audit if entry["fact"] == "Planned"]
    return [(fact.label, fact.text) for fact in describe_audited_plan(entry)]


async def test_an_auditor_sees_the_structure_of_a_filter_and_can_verify_its_values(world):
    headers = [{"name": "user", "prefix": ["jane-"]}, {"name": "mail", "regex": "^jane@"}]
    cel = "value.name == 'j\\x61ne' && value.phone == 5550123 // jane"

    await start_replay(world, select={"key": {"exact": ["jane"]}, "headers": headers, "value": {"cel": cel}})

    facts = describe_plan(world)
    assert ("Key", f'is "{hide(world, "jane")}"') in facts
    assert ("Header", f'"user" begins with "{hide(world, "jane-")}"') in facts
    assert ("Header", f'"mail" matches "{hide(world, "^jane@")}"') in facts
    assert ("Expression", f'value.name == "{hide(world, "jane")}" && value.phone == {hide(world, "5550123")} ') in facts
    assert "jane" not in read_journal(world)


async def test_an_expression_that_its_hmacs_make_too_long_for_a_spec_is_still_described(world):
    await start_replay(world, select={"value": {"cel": f"offset in {list(range(400))}"}})

    assert hide(world, "399") in dict(describe_plan(world))["Expression"]


async def test_without_the_hmac_key_nothing_is_recorded_and_nothing_starts(world):
    world.kubernetes.put({"kind": "Secret", "metadata": {"namespace": SECRET.namespace, "name": SECRET.name}})
    world.job.apply(select={"key": {"exact": ["jane"]}})

    errors = [await world.job.expect_error() for _ in range(2)]

    assert "Secret sluice-erasure-hmac has no field key" in str(errors[-1])
    assert "jane" not in read_journal(world)
    assert not world.job.workers()


@pytest.mark.parametrize("select", [{"key": {"regex": "(jane"}}, {"value": {"cel": "key == jane"}}])
async def test_a_refusal_quotes_the_filter_only_in_the_status(world, select):
    world.job.apply(select=select)

    await world.job.reconcile_until("Refused")

    assert "jane" in world.job.message()
    assert "jane" not in read_journal(world)


@pytest.mark.parametrize("loses_status", [False, True])
async def test_approvers_see_a_warning_that_quotes_the_expression_although_the_ledger_does_not_store_it(
    world, loses_status
):
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    put_topic(world, topicName="source", schema=SCHEMA)
    select = {"value": {"cel": "value.id == 'jane' || key.matches('(jane')"}}
    world.job.apply(select=select)
    await world.job.reconcile()
    planned = texts_of(world.job.status, "ExpressionMistake")
    if loses_status:
        world.store({**world.get(JOB), "status": {}})
    world.restart()

    await world.job.reconcile_until("AwaitingApproval")

    assert "jane" in "".join(planned)
    assert texts_of(world.job.status, "ExpressionMistake") == planned
    assert "jane" not in read_journal(world)


async def test_a_completion_quotes_a_comparison_of_different_types_only_in_the_status(world):
    await start_replay(world, select={"value": {"cel": "value.id == 'jane'"}})
    problem = ProblemCount(ExpressionProblem.DIFFERENT_TYPES, 100, 0, "value.id == 'jane' compared int with string")
    for number in range(3):
        counts = Counts(filtered=100, problems=(problem,))
        world.traces.positions[TopicPartition("source", number)] = CommittedPosition(offset=100, counts=counts)

    await world.job.reconcile_until("Completed")

    assert "value.id == 'jane'" in world.job.message()
    assert world.traces.ledger[LedgerState.COMPLETED].problems[0].records == 300
    assert "jane" not in read_journal(world)
