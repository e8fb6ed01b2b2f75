"""A replay of a topic with broken records, from its creation to its report, with the whole operator and its workers."""

import json
import shlex

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from sluice.api.replay_progress import ReplayProgress
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.journal.ledger import LedgerEntry

FIX = Key("ReplayJob", "shop", "fix")
VALUES = ['{"n": 1999}', '{"n": 1}', "<broken", '{"m": 1}', '{"m": 2}']
NOTHING_DONE = {"offsetsDone": 0, "percent": 0, "records": 0, "bytes": 0, "recordsPerSecond": 0}


@pytest.fixture
def shop():
    """A slow replay has begun. Of its 20 records, 4 match, 4 don't, 4 aren't JSON and 8 lack the field."""
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        for name in ("orders", "fixed"):
            simulation.apply("Topic", "shop", name, {"clusterRef": CLUSTER_REF, "partitions": 2, "replicas": 1})
        simulation.wait(10)
        for partition in (0, 1):
            simulation.kafka.produce("orders", partition, *VALUES * 2)
        words = f"replay create fix -n shop --cluster {CLUSTER.namespace}/{CLUSTER.name} --source orders --target fixed"
        flags = ("--where", "value.n > 5", "--on-error", "Exclude", "--records-per-second", "1")
        created = simulation.command(*words.split(), *flags)
        assert (created.exit_code, created.stderr) == (0, "")
        yield simulation


def test_status_says_that_a_running_replay_is_no_trouble_and_keeps_its_exit_code(shop):
    shop.wait(1)
    shown = shop.command("status", "-n", "shop")
    assert shown.exit_code == 1
    assert "ReplayJob fix is running normally" in shown.stderr


def test_watch_and_report_count_broken_records_apart_and_the_ledger_keeps_the_counts(shop):
    watched = shop.command("replay", "watch", "shop/fix", ctrl_c=120)
    assert watched.exit_code == 0
    assert (
        "12 records were left out, because the expression can't be evaluated for them: 8 are missing a field "
        "(MissingField), 4 aren't JSON (NotJSON); 4 records didn't match the filters"
    ) in watched.stdout
    for printed in (watched.stdout, shop.command("replay", "report", "shop/fix").stdout):
        assert "4 aren't JSON (NotJSON), such as offset 2 of partition 0: the value can't be read" in printed
        assert "--where 'value.n > 5' --unevaluated All -n shop" in printed
    progress = shop.get(FIX)["status"]["progress"]
    assert (progress["records"], progress["filtered"], progress["unevaluated"]) == (4, 16, 12)
    report = json.loads(shop.command("replay", "report", "shop/fix", "-o", "json").stdout)
    assert report["expressionProblems"] == progress["expressionProblems"]

    (stored,) = [
        record.value
        for record in shop.kafka.find_partition(LEDGER, 0).records()
        if b'"completed"' in (record.value or b"")
    ]
    restored = LedgerEntry.from_json("fix", stored.decode()).apply_counts(ReplayProgress.model_validate(NOTHING_DONE))
    without_quotations = [problem | {"reason": "(redacted)"} for problem in progress["expressionProblems"]]
    assert (restored.unevaluated, restored.manifest()["expressionProblems"]) == (12, without_quotations)


def test_the_printed_command_lists_the_records_that_were_counted(shop):
    acls = [{"resource": "Topic", "name": "orders", "operations": ["Read", "Describe"]}]
    shop.apply("User", "shop", "viewer", {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
    lines = shop.command("replay", "watch", "shop/fix", ctrl_c=120).stdout.splitlines()
    shop.kafka.produce("orders", 0, "<written after the replay")
    (command,) = (line for line in lines if "topic search" in line)
    for cause, offsets in (("All", (2, 3, 4, 7, 8, 9)), ("NotJSON", (2, 7))):
        found = shop.command(*shlex.split(command.replace("All", cause))[2:], "-o", "json")
        listed = sorted((one["partition"], one["offset"]) for one in map(json.loads, found.stdout.splitlines()))
        assert listed == [(partition, offset) for partition in (0, 1) for offset in offsets], found.stderr
