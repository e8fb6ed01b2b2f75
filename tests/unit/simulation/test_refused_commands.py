"""A command shows the planner's refusal, fails, and can be repeated with the solution or with ``--accept``."""

import shlex

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.replays.episodes import KEEP
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from tests.unit.simulation.advice import Reader, count_values

COPY = "replay create again --cluster kafka/demo --source orders --target found"
RISKY = f"{COPY} --to 20200101"
ACCEPT = "--accept OffsetLooksLikeTime"
KEY = Key("ReplayJob", "shop", "again")
SPEC = {"clusterRef": CLUSTER_REF, "source": {"topic": "orders"}, "target": {"topic": "found"}}


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        for topic in ("orders", "found"):
            running.kafka.create_topic(topic, 1, KEEP)
        running.kafka.produce("orders", 0, NewRecord("a", "1"), NewRecord("", "2"))
        yield running


@pytest.fixture
def reader(simulation):
    return Reader(simulation)


def test_yes_accepts_no_risk_and_the_refusal_shows_the_flag_that_does(simulation, reader):
    told = reader.run(f"{RISKY} --yes", exit_code=1)

    assert f"spec.accept: [OffsetLooksLikeTime] ({ACCEPT})" in told
    assert not count_values(simulation, "found")


def test_a_refused_command_is_repeated_with_accept_and_the_result_mentions_the_risk(simulation, reader):
    reader.run(RISKY, exit_code=1)

    created = reader.repeat_with(ACCEPT)
    ended = reader.follow(created, "replay watch")

    assert "the earlier refused replay with this name was replaced" in created
    assert created.count("warning: there is no offset 20200101") == 1
    assert "completed with warnings" in ended
    assert "it ran with the accepted risk OffsetLooksLikeTime" in ended
    assert count_values(simulation, "found") == {b"1": 1, b"2": 1}


def test_accepting_a_risk_that_the_plan_doesnt_have_leaves_a_plain_success(reader):
    ended = reader.follow(reader.run(f"{COPY} {ACCEPT}"), "replay watch")

    assert "the replay succeeded" in ended


def test_a_refused_replay_that_a_tool_tracks_is_kept(simulation, reader):
    risky = SPEC | {"source": {"topic": "orders", "range": {"to": {"offset": 20200101}}}}
    simulation.apply(*KEY, risky, labels={"kustomize.toolkit.fluxcd.io/name": "shop"})
    reader.run("replay watch again", exit_code=1)

    told = reader.run(COPY, exit_code=1)

    assert "already exists as a refused replay that another tool manages" in told


def test_a_refused_dry_run_shows_its_plan_and_each_risk_once(reader):
    created = reader.run(f"{RISKY} --dry-run", exit_code=1)
    shown = reader.run("replay plan again", exit_code=1)

    for told in (created, shown):
        assert "all records in the range" in told
        assert told.count("here is no offset 20200101") == 1


def test_the_plan_of_a_refused_dry_run_fails_in_yaml_too(reader):
    reader.run(f"{RISKY} --dry-run", exit_code=1)

    reader.run("replay plan again -o yaml", exit_code=1)

    assert reader.last.stdout.startswith("plan:")
    assert "again was refused" in reader.last.stderr


def test_an_empty_filter_or_bound_is_a_usage_error_in_every_command(simulation, reader):
    filters = ["--key", "--key-prefix", "--key-regex", "--key-share", "--header", "--text", "--where"]
    bounds = ["--from", "--to"]
    flags_by_command = {
        COPY: [*filters, *bounds, "--topic", "--on-invalid"],
        f"{COPY} -o yaml": ["--where"],
        "topic search orders": [*filters, *bounds],
        "topic tail orders": bounds,
        "group redrive billing": ["--topic"],
        "archive read s3://bucket/prefix": [*bounds, "--topic"],
    }

    for command, flags in flags_by_command.items():
        for flag in flags:
            told = simulation.command(*shlex.split(command), flag, "")
            assert (told.exit_code, "is empty" in told.output) == (2, True), (command, flag)
    for flag in ("--key-prefix", "--text"):
        assert f"{flag} is empty" in reader.run(f"{COPY} --hex {flag} 0x", exit_code=2)
    assert simulation.get(KEY) is None


def test_the_empty_key_is_selected_in_the_way_that_the_error_advises(simulation, reader):
    assert "--hex --key 0x" in reader.run(f"{COPY} --key ''", exit_code=2)

    reader.follow(reader.run(f"{COPY} --hex --key 0x"), "replay watch")

    assert count_values(simulation, "found") == {b"2": 1}


def test_the_printed_search_for_unevaluated_records_can_select_the_empty_key(simulation, reader):
    acls = [{"resource": "Topic", "name": "orders", "operations": ["Read", "Describe"]}]
    simulation.apply("User", "shop", "me", {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
    simulation.kafka.produce("orders", 0, *(NewRecord(key, "<", (("h", b"0x1"),)) for key in ("", "0x61", "a")))
    select = {"key": {"exact": ["", "0x61"]}, "headers": [{"name": "h", "exact": ["0x1"]}]}
    simulation.apply(*KEY, SPEC | {"select": select | {"value": {"cel": "value.n > 1", "onError": "Exclude"}}})
    (command,) = (line for line in reader.run("replay watch again").splitlines() if "topic search" in line)

    found = simulation.command(*shlex.split(command)[2:], "--count")

    assert found.stdout == "2\n"


@pytest.mark.parametrize(
    "fields",
    [
        {"select": {}},
        {"select": {"value": {"cel": ""}}},
        {"select": {"key": {"exact": []}}},
        {"select": {"key": {"exact": ["a"]}, "headers": []}},
        {"source": {"topic": "orders", "range": {"partitions": []}}},
        {
            "source": {"topics": [{"topic": "orders", "partitions": []}]},
            "target": {"topics": [{"source": "orders", "topic": "found"}]},
        },
    ],
)
def test_a_manifest_with_an_empty_filter_is_rejected(simulation, fields):
    assert simulation.apply(*KEY, SPEC | fields) is None
