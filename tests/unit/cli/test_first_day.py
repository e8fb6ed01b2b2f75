"""A new user's commands, typed as they come to mind, with the whole operator behind them."""

import json

import pytest
import yaml

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from sluice.api.objects import Key
from sluice.cli.status import format_objects

THERE = f"{CLUSTER.namespace}/{CLUSTER.name}"


@pytest.fixture
def shop():
    """A tenant's namespace with a Topic and a ConsumerGroup, whose cluster is in another namespace."""
    with Simulation([ExternalCluster], 1) as simulation:
        topic = {"partitions": 1, "replicas": 1, "deletionPolicy": "Delete", "deletionWindow": "1d"}
        simulation.apply("Topic", "shop", "orders", {"clusterRef": CLUSTER_REF, **topic})
        simulation.apply("ConsumerGroup", "shop", "billing", {"clusterRef": CLUSTER_REF, "topics": ["orders"]})
        simulation.wait(10)
        yield simulation


def test_jobs_that_were_refused_or_found_nothing_leave_status_and_doctor_green(shop):
    rewind = {"group": "biling", "to": {"at": "Earliest"}}
    shop.apply("ReplayJob", "shop", "back", {"clusterRef": CLUSTER_REF, "mode": "Rewind", "rewind": rewind})
    erased = shop.command("topic", "erase", "shop/orders", "--key", "nobody", "--name", "REQ-4712")
    assert "Erasure shop/req-4712 created" in erased.output
    assert "KeyNotFound" in shop.command("erasure", "watch", "shop/REQ-4712", "--timeout", "1m").output

    status = shop.command("status", "-n", "shop")
    active, finished = status.stdout.split("Finished jobs:")
    assert status.exit_code == 0
    assert "orders" in active
    assert [line.split()[1] for line in finished.strip().splitlines()[1:]] == ["back", "req-4712"]
    findings = json.loads(shop.command("doctor", THERE, "-o", "json").stdout)["findings"]
    assert [one["gravity"] for one in findings if one["about"]["namespace"] == "shop"] == ["note", "note"]
    report = json.loads(shop.command("replay", "report", "shop/back", "-o", "json").stdout)
    assert (report["phase"], report["entries"][-1]["what"]) == ("Refused", "Refused")


def test_dry_runs_that_were_refused_or_wait_are_no_problem_for_status_or_doctor(shop):
    rewind = {"mode": "Rewind", "rewind": {"group": "biling", "to": {"at": "Earliest"}}}
    copy = {"source": {"topic": "orders"}, "target": {"topic": "missing"}}
    shop.apply("ReplayJob", "shop", "refused", {"clusterRef": CLUSTER_REF, "dryRun": True, **rewind})
    shop.apply("ReplayJob", "shop", "waiting", {"clusterRef": CLUSTER_REF, "dryRun": True, **copy})
    shop.wait(10)

    status = shop.command("status", "-n", "shop")
    active, dry_runs = status.stdout.split("Dry runs:")
    assert status.exit_code == 0
    assert "ReplayJob" not in active
    rows = [line.split()[1:4] for line in dry_runs.splitlines() if line.startswith("ReplayJob")]
    assert rows == [["refused", "False", "Refused"], ["waiting", "False", "TopicNotFound"]]
    findings = json.loads(shop.command("doctor", THERE, "-o", "json").stdout)["findings"]
    assert [one for one in findings if one["about"]["namespace"] == "shop"] == []


def test_a_wrong_name_is_answered_with_the_right_one(shop):
    for line, advice in (
        ("status -n taem", "namespace taem doesn't exist"),
        (f"doctor {CLUSTER.name} -n shop", f"next:   kubectl sluice doctor {THERE}"),
        (f"retention report {CLUSTER.name} -n shop", f"the objects of namespace shop use {THERE}"),
        ("doctor a/b/c", "no MessagingCluster can have the name"),
        ("group show shop/cartapp", "generate an object for the group with kubectl sluice import"),
        ("topic erase shop/orders --key k --name REQ#4712", "such as req-4712"),
        (f"replay create Try_2 --cluster {THERE} --source a --target b", "such as try-2"),
    ):
        result = shop.command(*line.split())
        assert (result.exit_code, advice in result.output) == (1, True), result.output


def test_lists_are_printed_for_programs_and_a_listed_snapshot_is_a_position(shop):
    rows = yaml.safe_load(shop.command("retention", "report", THERE, "-o", "yaml").stdout)
    assert [row["retentionMs"] for row in rows if row["topic"] == "orders"] == [7 * 86_400_000]

    [first] = json.loads(shop.command("group", "snapshots", "shop/billing", "-o", "json").stdout)
    assert first["cause"] == "automatic"
    shop.command("group", "snapshot", "shop/billing", "--timeout=90s")
    [snapshot] = yaml.safe_load(shop.command("group", "snapshots", "shop/billing", "-o", "yaml").stdout)
    assert snapshot["cause"] == "manual"
    rewind = f"replay create back --cluster {THERE} --rewind billing --to {snapshot['name']} --skip-expired -o json"
    assert json.loads(shop.command(*rewind.split()).stdout)["spec"]["rewind"]["to"] == {"snapshot": snapshot["name"]}


def test_the_audit_log_is_printed_as_lines_of_json_or_as_documents_of_yaml(shop, tmp_path):
    shop.delete(Key("Topic", "shop", "orders"), user="zoë")
    shop.wait(5)
    shop.command("topic", "restore", "orders", "-n", CLUSTER.namespace)
    login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "sluice", "sasl.password": "secret"}
    config = {"bootstrap.servers": "kafka.example:9092", "security.protocol": "SASL_PLAINTEXT", **login}
    (tmp_path / "auditor.json").write_text(json.dumps(config))
    audit = ("audit", "--config", str(tmp_path / "auditor.json"))
    lines = shop.command(*audit, "-o", "json").stdout
    entries = [json.loads(line) for line in lines.splitlines()]
    assert [(one["fact"], one["by"]) for one in entries] == [("WindowOpened", "zoë"), ("TopicRestored", "admin")]
    assert shop.command(*audit, "--json").stdout == lines
    assert list(yaml.safe_load_all(shop.command(*audit, "-o", "yaml").stdout)) == entries
    assert shop.command(*audit, "--json", "-o", "yaml").exit_code == 2


def test_a_topic_is_restored_once_its_namespace_is_back(shop):
    shop.kubernetes.delete("Namespace", None, "shop")
    shop.wait(30)
    restore = ("topic", "restore", "orders", "-n", CLUSTER.namespace)
    assert "Create it again (kubectl create namespace shop)" in shop.command(*restore).output
    shop.kubernetes.put({"kind": "Namespace", "metadata": {"name": "shop"}})
    assert shop.command(*restore, "--timeout", "2m").exit_code == 0


@pytest.mark.parametrize(
    ("conditions", "reasons"),
    [
        ([], ["Ready"]),
        ([("Slowed", "True", "Lagging")], ["Slowed"]),
        (
            [("LagWithinObjective", "False", "Lagging"), ("DeadLettersWithinLimit", "False", "TooManyDeadLetters")],
            ["Lagging", "TooManyDeadLetters"],
        ),
    ],
)
def test_status_shows_the_trouble_of_an_object_that_is_ready(conditions, reasons):
    own = [
        {"type": type_, "status": status, "reason": reason, "message": "why"} for type_, status, reason in conditions
    ]
    status = {"conditions": [{"type": "Ready", "status": "True", "reason": "Ready"}, *own]}
    body = {"kind": "ConsumerGroup", "metadata": {"name": "billing", "namespace": "shop"}, "status": status}
    rows = format_objects([body], with_namespace=False).splitlines()[1:]
    assert [row.split()[3:] for row in rows] == [[one, "why"] if own else [one] for one in reasons]


COPY = ("replay", "create", "fix", "-n", "shop", "--cluster", THERE)


@pytest.mark.parametrize("topics", [("--source=orders", "--target=ordres"), ("--source=ordres", "--target=orders")])
def test_a_mistyped_topic_is_named_when_the_replay_is_created(shop, topics):
    created = shop.command(*COPY, *topics)
    assert created.exit_code == 0
    assert created.stderr.startswith("warning: fix can't start yet: topic ordres doesn't exist")


def test_a_copy_onto_its_source_points_to_a_rewind(shop):
    refused = shop.command(*COPY, "--source=orders", "--target=orders")
    assert (refused.exit_code, "kubectl sluice group rewind" in refused.output) == (1, True)
