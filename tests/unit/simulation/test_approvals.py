"""The approver, the replay's report and the audit log all get the same description of a plan."""

import json
import re

import pytest

from harness.simulation.simulation import Simulation, ViolationError
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.shown_plans import check_shown_filters
from sluice.api.objects import Key
from sluice.plan.replay.description import selection

CREATE = ("replay", "create", "fix", "-n", "shop", "--cluster", f"{CLUSTER.namespace}/{CLUSTER.name}")
COPY = (*CREATE, "--source", "orders", "--target", "fixed")


@pytest.fixture
def shop():
    """Two topics, of which the source needs an approval."""
    with Simulation([ExternalCluster], 1) as simulation:
        topic = {"clusterRef": CLUSTER_REF, "partitions": 2, "replicas": 1}
        simulation.apply("Topic", "shop", "orders", topic | {"replayPolicy": {"approvals": 1}})
        simulation.apply("Topic", "shop", "fixed", topic)
        simulation.wait(10)
        simulation.kafka.produce("orders", 0, b"{}", b"{}")
        yield simulation


@pytest.fixture
def auditor(tmp_path):
    login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "sluice", "sasl.password": "secret"}
    config = {"bootstrap.servers": "kafka.example:9092", "security.protocol": "SASL_PLAINTEXT", **login}
    (tmp_path / "auditor.json").write_text(json.dumps(config))
    return ("--config", str(tmp_path / "auditor.json"))


def list_fact_lines(output):
    """The facts about the plan itself, without their alignment."""
    lines = [" ".join(line.split()) for line in output.splitlines() if line.startswith("  ")]
    return [line for line in lines if not line.startswith("Estimate:")]


@pytest.mark.parametrize(
    "spec",
    [
        {"select": {"headers": [{"name": "test", "absent": True}], "latestPerKey": True}},
        {"target": {"topic": "fixed", "partitioning": "ByKey"}, "ordering": "AcceptReordering"},
        {"source": {"topic": "orders", "range": {"from": {"ago": "1h"}}}},
        {"source": {"topic": "orders", "range": {"overrides": [{"partition": 0, "from": {"ago": "1h"}}]}}},
        {
            "source": {"topics": [{"topic": "orders"}]},
            "target": {"topics": [{"source": "orders", "topic": "fixed"}]},
        },
    ],
)
def test_the_plan_and_both_reports_have_the_same_facts(shop, auditor, spec):
    usual = {"clusterRef": CLUSTER_REF, "source": {"topic": "orders"}, "target": {"topic": "fixed"}}
    shop.apply("ReplayJob", "shop", "fix", usual | spec)
    shop.wait(10)
    assert shop.get_status(Key("ReplayJob", "shop", "fix"))["phase"] == "AwaitingApproval"

    facts = list_fact_lines(shop.command("replay", "plan", "shop/fix").stdout)

    assert facts
    assert list_fact_lines(shop.command("replay", "report", "shop/fix").stdout) == facts
    assert list_fact_lines(shop.command("replay", "report", "shop/fix", *auditor).stdout) == facts


def test_a_replay_of_one_key_has_the_same_hmac_in_the_audit_table_and_the_reports_json(shop, auditor):
    assert shop.command(*COPY, "--key", "store-1").exit_code == 0
    shop.wait(10)

    table = shop.command("audit", *auditor).stdout
    report = json.loads(shop.command("replay", "report", "shop/fix", *auditor, "-o", "json").stdout)

    (hidden,) = re.findall(r'in 2 partitions; Range: from Earliest to Latest; Key: is "(hmac:\w+)"\n', table)
    assert {"label": "Key", "text": f'is "{hidden}"'} in report["entries"][0]["plan"]
    assert "store-1" not in table


def test_the_plan_of_a_replay_without_a_filter_says_all_records(shop):
    shop.command(*COPY)
    shop.wait(10)

    assert "Records: all records in the range" in list_fact_lines(shop.command("replay", "plan", "shop/fix").stdout)


def test_creating_a_replay_that_is_refused_fails(shop):
    shop.apply("Topic", "shop", "few", {"clusterRef": CLUSTER_REF, "partitions": 1, "replicas": 1})
    shop.wait(10)

    created = shop.command(*CREATE, "--source", "orders", "--target", "few")

    assert (created.exit_code, created.stdout) == (1, "")
    assert shop.get_status(Key("ReplayJob", "shop", "fix"))["phase"] == "Refused"


def test_the_simulation_notices_a_plan_that_hides_a_filter(shop, monkeypatch):
    shop.command(*COPY, "--key", "store-1")
    shop.wait(10)
    body = shop.get(Key("ReplayJob", "shop", "fix"))
    check_shown_filters(shop, body)

    monkeypatch.setattr(selection, "list_filters", lambda _: [])

    with pytest.raises(ViolationError, match="shows which records"):
        check_shown_filters(shop, body)
