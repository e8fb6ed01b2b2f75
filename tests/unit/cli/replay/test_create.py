"""What ``sluice replay create`` makes follows from its flags alone."""

from dataclasses import replace
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from sluice.cli.main import app
from sluice.cli.replay.create import ReplayFlags, SelectionFlags, replay_manifest
from sluice.plan.browse.search_selection import parse_key_share
from tests.unit.cli.replay.flags import REQUEST, REWIND


def test_what_flags_do_not_say_is_not_in_the_manifest() -> None:
    assert replay_manifest(REQUEST)["spec"] == {
        "clusterRef": {"name": "demo"},
        "source": {"topic": "departures", "range": {"from": {"at": "Earliest"}, "to": {"at": "Latest"}}},
        "target": {"topic": "again"},
    }


def test_what_flags_say_is() -> None:
    asked = ReplayFlags(
        name="february",
        cluster="kafka/demo",
        source="departures",
        target="again",
        start="5",
        end="9",
        dry_run=True,
        run_id="two",
        parallelism=3,
        accept_reordering=True,
    )
    spec = replay_manifest(asked)["spec"]
    assert spec["clusterRef"] == {"name": "demo", "namespace": "kafka"}
    assert spec["source"]["range"] == {"from": {"offset": 5}, "to": {"offset": 9}}
    assert (spec["dryRun"], spec["runId"], spec["parallelism"], spec["ordering"]) == (
        True,
        "two",
        3,
        "AcceptReordering",
    )


def test_flags_say_from_which_archive_and_which_topic_of_a_name() -> None:
    spec = replay_manifest(replace(REQUEST, archive="main", topic_id="id"))["spec"]
    assert spec["source"]["archive"] == {"name": "main", "topicId": "id"}


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        ({"topic_id": "id"}, "requires both --source and --archive"),
        ({"archive": "main", "rewind": "group"}, "leave out --archive"),
        ({"archive": "main", "target": None, "redrive": "Sluice", "topics": ("a",)}, "works only in mode Copy"),
    ],
)
def test_an_archive_is_refused_where_it_would_be_ignored(flags: dict[str, object], words: str) -> None:
    with pytest.raises(ValueError, match=words):
        replay_manifest(replace(REQUEST, **flags))


def test_flags_say_to_which_cluster() -> None:
    spec = replay_manifest(replace(REQUEST, target_cluster="kafka/eu"))["spec"]
    assert spec["target"] == {"topic": "again", "clusterRef": {"name": "eu", "namespace": "kafka"}}


def test_flags_say_several_topics_which_keep_their_names_in_another_cluster() -> None:
    asked = replace(REQUEST, source=None, target=None, topics=("orders=again", "payments=paid-again"))
    spec = replay_manifest(asked)["spec"]
    assert spec["source"]["topics"] == [{"topic": "orders"}, {"topic": "payments"}]
    assert spec["target"] == {
        "topics": [{"source": "orders", "topic": "again"}, {"source": "payments", "topic": "paid-again"}]
    }
    there = replay_manifest(replace(asked, topics=("orders", "payments=paid"), target_cluster="eu"))["spec"]["target"]
    assert [pair["topic"] for pair in there["topics"]] == ["orders", "paid"]


def test_flags_say_which_records() -> None:
    asked = SelectionFlags(key_prefixes=["a", "b"], headers=["h", "i=1=2"], exclude_replayed=True, provenance=True)
    spec = replay_manifest(replace(REQUEST, selection=asked))["spec"]
    assert spec["select"] == {
        "key": {"prefix": ["a", "b"]},
        "headers": [{"name": "h"}, {"name": "i", "exact": ["1=2"]}],
    }
    assert (spec["excludeReplayed"], spec["provenance"]) == (True, "Headers")
    by_regex = replay_manifest(replace(REQUEST, selection=SelectionFlags(key_regex="^a")))["spec"]
    assert by_regex["select"] == {"key": {"regex": "^a"}}


@pytest.mark.parametrize(("text", "expected"), [("10", (0, 10)), ("10-20", (10, 20))])
def test_a_share_of_all_keys(text: str, expected: tuple[int, int]) -> None:
    assert parse_key_share(text) == {"from": expected[0], "to": expected[1]}


@pytest.mark.parametrize(
    ("asked", "sentence"),
    [
        (replace(REQUEST, cluster="a/b/c"), "use NAME or NAMESPACE/NAME"),
        (replace(REQUEST, target_cluster="/c"), "--target-cluster /c isn't valid: use NAME or NAMESPACE/NAME"),
        (replace(REQUEST, target_cluster="eu", target=None), "so it requires --target or --topic"),
        (replace(REQUEST, selection=SelectionFlags(keys=["a"], key_share="10")), "only one of --key, --key-prefix"),
        (replace(REQUEST, accept_reordering=True, skip_superseded=True), "only one of --accept-reordering and"),
        (
            replace(REQUEST, selection=SelectionFlags(skip_present="id")),
            "use provenance, header:NAME or field:value.ID",
        ),
        (replace(REQUEST, selection=SelectionFlags(key_share="a tenth")), "--key-share a tenth is neither"),
        (replace(REQUEST, selection=SelectionFlags(key_share="200")), "spec.select.key.hashRange.to"),
        (replace(REQUEST, source="no topic"), "the replay is invalid: spec.source.topic"),
    ],
)
def test_a_replay_that_cannot_be_is_not_sent(asked: ReplayFlags, sentence: str) -> None:
    with pytest.raises(ValueError, match=sentence):
        replay_manifest(asked)


REDRIVE = ReplayFlags(
    name="again",
    cluster="demo",
    source="orders-dlq",
    target=None,
    start=None,
    end=None,
    redrive="Connect",
    topics=("orders", "payments=payments-again"),
)


def test_flags_ask_for_a_rewind() -> None:
    asked = replace(REWIND, topics=("departures",), wait_seconds=60)
    assert replay_manifest(asked)["spec"] == {
        "clusterRef": {"name": "demo"},
        "mode": "Rewind",
        "rewind": {
            "group": "billing",
            "to": {"shift": -50},
            "topics": [{"topic": "departures"}],
            "waitForInactiveSeconds": 60,
        },
    }


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("earliest", {"at": "Earliest"}),
        ("Latest", {"at": "Latest"}),
        ("17", {"offset": 17}),
        ("+17", {"shift": 17}),
        ("2013-02-01T00:00:00Z", {"time": "2013-02-01T00:00:00Z"}),
        ("snapshot:17", {"snapshot": "17"}),
    ],
)
def test_a_group_goes_to_a_place_a_time_so_far_on_or_back_to_a_snapshot(text: str, expected: dict[str, Any]) -> None:
    assert replay_manifest(replace(REWIND, end=text))["spec"]["rewind"]["to"] == expected


@pytest.mark.parametrize(
    ("asked", "sentence"),
    [
        (replace(REWIND, end=None), "set --to to specify where the group is moved to"),
        (replace(REWIND, end="soon"), "--to soon isn't valid"),
        (replace(REWIND, target="again"), "--rewind doesn't copy records"),
        (replace(REWIND, parallelism=3), "copies nothing: remove source"),
        (replace(REQUEST, source=None), "set --source and --target, or --rewind GROUP"),
        (replace(REQUEST, topics=("a=b",)), "set either --source and --target, or --topic SOURCE=TARGET"),
        (
            replace(REQUEST, source=None, target=None, topics=("a",)),
            "--topic a has no target: use a=TARGET",
        ),
        (replace(REQUEST, wait_seconds=5), "--wait works only with --rewind"),
        (replace(REDRIVE, topics=()), "--topic for each topic that the dead letters may have come from"),
        (replace(REDRIVE, target="again"), "leave out --target, or set another target with --topic ORIGIN=TARGET"),
        (replace(REDRIVE, redrive="Rabbit"), "the replay is invalid: spec.redrive.format"),
        (replace(REDRIVE, rewind="board"), "only one of --rewind and --redrive"),
    ],
)
def test_flags_of_both_modes_are_not_mixed(asked: ReplayFlags, sentence: str) -> None:
    with pytest.raises(ValueError, match=sentence):
        replay_manifest(asked)


def test_flags_ask_for_dead_letters_to_go_back() -> None:
    spec = replay_manifest(REDRIVE)["spec"]
    assert (spec["mode"], spec["provenance"], spec["source"]["topic"]) == ("Redrive", "Headers", "orders-dlq")
    assert spec["redrive"] == {
        "format": "Connect",
        "topics": [{"origin": "orders"}, {"origin": "payments", "target": "payments-again"}],
    }
    assert "target" not in spec


def test_a_manifest_can_be_printed_without_a_kubernetes() -> None:
    command = "replay create february --cluster demo --source departures --target again --dry-run -o yaml"
    result = CliRunner().invoke(app, command.split(), env={"KUBECONFIG": "/nowhere"})
    assert result.exit_code == 0
    body = yaml.safe_load(result.stdout)
    assert (body["kind"], body["metadata"], body["spec"]["dryRun"]) == ("ReplayJob", {"name": "february"}, True)


def test_flags_that_make_no_sense_end_with_a_sentence() -> None:
    command = "replay create february --cluster demo --source departures --target again --from soon"
    result = CliRunner().invoke(app, command.split())
    assert result.exit_code == 1
    assert "--from soon isn't valid. Use an offset" in result.output


def test_flags_for_what_is_left_out_for_other_records() -> None:
    chosen = SelectionFlags(latest_per_key=True, skip_present="header:id")
    spec = replay_manifest(replace(REQUEST, skip_superseded=True, selection=chosen))["spec"]
    assert spec["ordering"] == "SkipSuperseded"
    assert spec["select"] == {"latestPerKey": True}
    assert spec["skipPresent"] == {"by": "Header", "header": "id"}
    by_marks = replay_manifest(replace(REQUEST, selection=SelectionFlags(skip_present="provenance")))["spec"]
    assert by_marks["skipPresent"] == {"by": "Provenance"}
    by_field = replay_manifest(replace(REQUEST, selection=SelectionFlags(skip_present="field:value.order.id")))["spec"]
    assert by_field["skipPresent"] == {"by": "Field", "field": "value.order.id"}


def test_a_pace_is_said_by_flags() -> None:
    asked = ReplayFlags(
        name="slow", cluster="demo", source="a", target="b", start=None, end=None, records_per_second=100
    )
    assert replay_manifest(asked)["spec"]["pace"] == {"recordsPerSecond": 100}
    assert (
        "pace"
        not in replay_manifest(ReplayFlags(name="fast", cluster="demo", source="a", target="b", start=None, end=None))[
            "spec"
        ]
    )


def test_flags_say_how_values_are_migrated() -> None:
    asked = replace(REQUEST, schema="migrate", migrations=("version:1={'a': value.b == 1}", "id:7=value"))
    assert replay_manifest(asked)["spec"]["target"] == {
        "topic": "again",
        "schema": "Migrate",
        "migrations": [{"fromVersion": 1, "cel": "{'a': value.b == 1}"}, {"fromId": 7, "cel": "value"}],
    }
    for flags, words in (
        ({"migrations": ("1=value",)}, "use version:N=CEL or id:N=CEL"),
        ({"schema": None}, "works only with target.schema: Migrate"),
        ({"redrive": "Connect"}, "work only for a copy"),
    ):
        with pytest.raises(ValueError, match=words):
            replay_manifest(replace(asked, **flags))
