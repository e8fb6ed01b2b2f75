"""The jobs of an engineer on call, each with one command or one section of a guide."""

import json
import shlex

import pytest

from harness.manual import docs
from harness.simulation.history import story
from harness.simulation.kafka import NewRecord
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.episodes import apply_topic
from sluice.api.objects import Key


@pytest.fixture
def shop():
    """Topic ``parcels``: record N of partition P has the value ``P.N``, and is N seconds younger than record 0."""
    with story("looking", 1) as simulation:
        simulation.kafka.create_topic("parcels", 3, {}, replicas=1)
        start = simulation.kafka.now_ms() - 100_000
        for partition in range(3):
            for n in range(80):
                record = NewRecord(f"key {n}", f"{partition}.{n}x", [], start + n * 1000 + partition)
                simulation.kafka.produce("parcels", partition, record)
        yield simulation


def run(simulation, line, **options):
    return simulation.command(*shlex.split(line), "-n", "shop", **options)


def list_places(result):
    return [line.split()[1] for line in result.stdout.splitlines()]


def test_the_origin_of_a_dead_letter_is_opened_as_it_was_printed(shop):
    shop.kafka.create_topic("parcels-dlq", 1, {}, replicas=1)
    shop.kafka.produce("parcels-dlq", 0, NewRecord("k", "v", [("sluice-dead-letter-source", "parcels/2/68")]))
    (origin,) = (word for word in run(shop, "topic tail parcels-dlq").stdout.split() if word.startswith("from="))
    forms = (origin, "parcels/2:68", "parcels 2:68", "shop/parcels 2:68", f"parcels {origin}", "offset 68 of parcels-2")
    for typed in forms:
        result = run(shop, f"topic get {typed}")
        assert (result.exit_code, list_places(result)) == (0, ["2:68"]), typed
    assert "sluice-dead-letter-source=parcels/2/68" in run(shop, "topic get parcels-dlq 0:0").stdout
    assert run(shop, f"topic get parcels-dlq {origin}").exit_code == 2


def test_an_opened_record_shows_the_bytes_of_its_key_and_value(shop):
    shop.kafka.produce("parcels", 0, NewRecord("é", None), NewRecord("k", "x" * 1500))
    assert run(shop, "topic get parcels/0:80").stdout.endswith("(key: 2 bytes, value: null)\n")
    assert run(shop, "topic get parcels/0:81").stdout.endswith("(key: 1 byte, value: 1,500 bytes)\n")


def test_a_printed_topic_is_the_one_in_kafka_even_if_an_object_has_its_name(shop):
    shop.apply("Topic", "shop", "parcels", {"clusterRef": CLUSTER_REF, "topicName": "other.parcels", "replicas": 1})
    shop.wait(5)
    shop.kafka.produce("other.parcels", 0, NewRecord("k", "another"))
    assert json.loads(run(shop, "topic get parcels/0:0 -o json").stdout)["value"] == "0.0x"
    assert json.loads(run(shop, "topic get parcels 0:0 -o json").stdout)["value"] == "another"


def test_an_offset_without_a_record_is_explained_and_no_neighbour_is_shown(shop):
    kafka = shop.kafka
    kafka.delete_records("parcels", 0, 10)
    aborted = kafka.begin()
    kafka.produce("parcels", 0, NewRecord("k", "aborted"), transaction=aborted)
    kafka.abort(aborted)
    kafka.produce("parcels", 0, NewRecord("k", "committed"))
    kafka.produce("parcels", 0, NewRecord("k", "open"), transaction=kafka.begin(timeout_ms=900_000))
    causes = {9: "has deleted", 80: "aborted", 81: "marker", 83: "still open", 84: "hasn't been written"}
    for offset, cause in causes.items():
        result = run(shop, f"topic get parcels/0:{offset}")
        assert (result.exit_code, result.stdout) == (3 if offset == 83 else 1, "")
        assert cause in result.stderr
    assert list_places(run(shop, "topic get parcels/0:82")) == ["0:82"]


def test_a_compacted_record_is_not_replaced_by_its_successor(shop):
    shop.kafka.create_topic("stock", 1, {"cleanup.policy": "compact", "segment.ms": "1000"}, replicas=1)
    shop.kafka.produce("stock", 0, NewRecord("a", "old"), NewRecord("b", "kept"))
    shop.kafka.produce("stock", 0, NewRecord("a", "new"))
    shop.wait(5)
    shop.kafka.produce("stock", 0, NewRecord("c", "in the next segment"))
    shop.kafka.clean()
    result = run(shop, "topic get stock/0:0")
    assert (result.exit_code, result.stdout) == (1, "")
    assert "compaction has removed stock/0:0" in result.stderr


@pytest.mark.parametrize("command", ["tail", "search"])
def test_tail_and_search_share_the_flags_for_a_partition_an_offset_and_a_number(shop, command):
    for flags in ("-p 2 --from 68 --limit 2", "--from 2:68 --limit 2", "--from parcels/2:68 --to 2:70"):
        assert list_places(run(shop, f"topic {command} parcels {flags}")) == ["2:68", "2:69"], flags
    for flags in ("--from yesterday", "--from 5h --to 9h", "--from 2:68 -p 1", "--from orders/2:68", "-p 3"):
        result = run(shop, f"topic {command} parcels {flags}")
        assert (result.exit_code, result.stdout) == (2, ""), flags
    assert "If you meant a time of day" in run(shop, f"topic {command} parcels --from 2:30 --limit 1").stderr


def test_each_flag_of_tail_has_its_effect(shop):
    expected = {
        "--from Earliest --limit 4": ["0:0", "1:0", "2:0", "0:1"],
        "--limit 2": ["1:79", "2:79"],
        "--to 1:5 --last 2": ["1:3", "1:4"],
        "-p 1 --from 79 -f --limit 1": ["1:79"],
    }
    for flags, places in expected.items():
        result = run(shop, f"topic tail parcels {flags}", ctrl_c=60)
        assert (result.exit_code, list_places(result)) == (0, places), flags
    newest = run(shop, "topic tail parcels -p 2 --from 48 --last 1")
    assert list_places(newest) == ["2:79"]
    assert "use --limit 1" in newest.stderr
    before = run(shop, "topic tail parcels -p 0 --from 0 --to 60s -o json").stdout.splitlines()
    assert 35 < len(before) < 50


@pytest.mark.parametrize(("flags", "places"), [("-p 1", ["1:80"]), ("--from 1:81", ["1:81"])])
def test_following_ends_at_the_limit_and_shows_nothing_before_its_start(shop, flags, places):
    for partition in (0, 1):
        shop.loop.call_later(5, shop.kafka.produce, "parcels", partition, NewRecord("a", "b"), NewRecord("c", "d"))
    result = run(shop, f"topic tail parcels -f --limit 1 {flags}", ctrl_c=60)
    assert (result.exit_code, list_places(result)) == (0, places)


def test_the_replay_that_a_search_prints_keeps_the_partition_and_is_listed_afterwards(shop):
    assert "no replays in namespace shop" in run(shop, "replay list").stderr
    shop.kafka.create_topic("found", 3, {}, replicas=1)
    search = run(shop, """topic search parcels --from 2:68 --where "key != 'key 70'" """)
    (line,) = (line for line in search.stderr.splitlines() if line.startswith("  kubectl sluice "))
    assert """--partition 2 --from 68 --where "key != 'key 70'" """ in line
    words = ["found" if word in ("NAME", "TARGET") else word for word in shlex.split(line)[2:]]
    _, attempt = shop.workers.create_by_command("found", {}, *words)
    shop.wait(30)
    assert attempt.phase == "Completed"
    assert [len(list(partition.records())) for partition in shop.kafka.topics["found"].partitions] == [0, 0, 11]

    rewind = {"group": "billing", "to": {"at": "Earliest"}}
    shop.apply("ReplayJob", "shop", "back", {"clusterRef": CLUSTER_REF, "mode": "Rewind", "rewind": rewind})
    copy, rewind = json.loads(run(shop, "replay list -o json").stdout)
    assert (copy["name"], copy["phase"], copy["records"], copy["requestedBy"]) == ("found", "Completed", 11, "admin")
    assert (copy["sources"], copy["targets"], rewind["group"]) == (["parcels"], ["found"], "billing")
    table = shop.command("replay", "list", "-A")
    assert table.stdout.splitlines()[1].split()[2:] == ["Copy", "parcels", "found", "Completed", "11", "admin"]
    assert "shop/back" in table.stdout
    assert "kubectl sluice audit" in table.stderr


def test_a_replay_takes_a_position_but_does_not_guess_at_a_time_of_day(shop):
    create = "replay create again --source parcels --target found -o json --from"
    for typed, offset in (("2:68", 68), ("from=parcels/2:30", 30)):
        chosen = json.loads(run(shop, f"{create} {typed}").stdout)["spec"]["source"]["range"]
        assert (chosen["partitions"], chosen["from"]) == ([2], {"offset": offset})
    unclear = run(shop, f"{create} 2:30")
    assert (unclear.stdout, "--partition 2 --from 30" in unclear.stderr) == ("", True)
    assert "--topic TOPIC:2" in run(shop, "replay create back --rewind billing --to 5 -p 2").stderr


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_the_guides_commands_empty_a_topic_and_leave_it_as_it_was(shop, policy):
    config = {"retention.ms": "7d", "cleanup.policy": policy}
    apply_topic(shop, "departures", {"partitions": 2, "config": config})
    key = Key("Topic", "shop", "departures")
    topic = shop.kafka.topics["departures"]
    before = dict(topic.config)
    for partition in range(2):
        shop.kafka.produce("departures", partition, NewRecord("a", "1"), NewRecord("b", "2"))
    section = (docs.ROOT / "docs/guides/topics.md").read_text().split("## Empty a topic")[1].split("\n## ")[0]
    shorten, look, restore = (shlex.split(line) for line in docs.shell_lines(section))

    shop.edit(key, json.loads(shorten[-1])["spec"])
    shop.wait(10)
    shop.expect_ready(key)
    shop.kafka.clean()
    assert run(shop, shlex.join(look[2:])).stdout == "0\n"

    shop.edit(key, json.loads(restore[-1].replace('"delete"', f'"{policy}"'))["spec"])
    shop.wait(10)
    shop.expect_ready(key)
    assert topic.config == before
    assert [(partition.start, partition.end) for partition in topic.partitions] == [(2, 2), (2, 2)]
    assert shop.get(key)["spec"]["allowShorterRetention"] == {"cleanup.policy": policy}
