"""Stories of a person who looks at Kafka; the subjects' checks judge each command."""

import json
import shlex
import zlib

import pytest

from harness.simulation.history import story
from harness.simulation.kafka import NewRecord
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.episodes import apply_topic


def test_a_search_is_incomplete_while_an_open_transaction_hides_a_match():
    with story("looking", 1) as simulation:
        simulation.traffic.write(name="orders", age="now", end="open")
        simulation.traffic.write(name="orders", age="now", end=None)
        simulation.records.search(name="orders", selection="--header carrier=HA")
        assert [one.type for one in simulation.notices if one.source == "command"] == ["3"]


def test_a_search_for_deleted_records_ends_with_3_and_says_what_the_topic_has():
    with story("looking", 1) as simulation:
        for partition in simulation.kafka.topics["history"].partitions:
            simulation.kafka.delete_records("history", partition.index, partition.end)
        simulation.traffic.write(name="history", age="now", end=None)
        result = simulation.command("topic", "search", "history", "--from", "100h", "--to", "50h", "-n", "shop")
        assert result.exit_code == 3
        assert "the topic has records from" in result.stderr


def test_a_search_says_how_often_its_expression_compared_different_types():
    with story("looking", 1) as simulation:
        simulation.kafka.create_topic("parcels", 1, {}, replicas=1)
        for id_ in ("16", 17, 4711, "17", 17, "17"):
            simulation.kafka.produce("parcels", 0, NewRecord(b"k", json.dumps({"id": id_}).encode()))
        search = "topic", "search", "parcels", "-n", "shop", "--where"
        example = "offset 1 of partition 0: value.id == '17' compares int with string"
        found = simulation.command(*search, "value.id == '17'")
        assert found.exit_code == 0
        assert "in 3 records, the expression compares values of different types" in found.stderr
        assert example in found.stderr
        limited = json.loads(
            simulation.command(*search, "value.id == '17'", "--count", "-o", "json", "--limit", "1").stdout
        )
        assert (limited["matches"], limited["typeMismatches"], limited["firstTypeMismatch"]) == (1, 2, example)
        assert "different types" not in simulation.command(*search, "string(value.id) == '17'").stderr


def test_a_text_that_is_only_in_a_header_leads_to_the_expression_that_finds_it():
    texts = ("UnknownArticle", "'lamp'", 'a "b" \\ $c', "größe")
    with story("looking", 1) as simulation:
        simulation.kafka.create_topic("letters", 1, {}, replicas=1)
        simulation.kafka.produce("letters", 0, NewRecord(b"k", b"not JSON"))
        for text in texts:
            headers = (("x-exception", f"failed: {text}!".encode()),)
            simulation.kafka.produce("letters", 0, NewRecord(b"k", b"not JSON", headers))
        search = "topic", "search", "letters", "-n", "shop", "--count", "-o", "json"
        for text in texts:
            notes = simulation.command(*search, "--text", text).stderr.splitlines()
            (hint,) = [note for note in notes if "--text searches only values" in note]
            advised = shlex.split(hint.partition(" use ")[2])
            found = simulation.command(*search, *advised)
            assert (found.exit_code, json.loads(found.stdout)["matches"]) == (0, 1)


def test_a_search_finds_a_protobuf_enum_by_its_name():
    with story("looking", 1) as simulation:
        definition = 'syntax = "proto3"; message Order { enum S { NEW = 0; PLACED = 1; SHIPPED = 2; } S status = 1; }'
        apply_topic(
            simulation, "parcels", {"partitions": 1, "schema": {"format": "Protobuf", "definition": definition}}
        )
        for status in (1, 2, 2):
            simulation.kafka.produce("parcels", 0, NewRecord(b"k", bytes([8, status])))
        search = "topic", "search", "parcels", "-n", "shop", "--count", "--where"
        counts = [simulation.command(*search, f"value.status {sign} 'SHIPPED'").stdout for sign in ("==", "!=")]
        assert counts == ["2\n", "1\n"]


def test_a_user_that_may_only_write_has_another_one_look_at_the_keys(tmp_path):
    with story("looking", 1) as simulation:
        acls = [{"resource": "Topic", "name": "clients", "operations": ["Write"]}]
        simulation.apply(
            "User", "shop", "writer", {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        )
        acls = [{"resource": "Topic", "name": "*", "operations": ["Read"]}]
        simulation.apply(
            "User", "shop", "on-call", {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        )
        simulation.wait(8)
        simulation.kafka.create_topic("clients", 6, {}, replicas=1)
        for key in (b"customer-%d" % number for number in range(40)):
            simulation.kafka.produce("clients", zlib.crc32(key) % 6, NewRecord(key, b"{}"))
        (file := tmp_path / "lines").write_text("{}")
        words = "topic", "produce", "clients", "--key", "customer-17", "--file", str(file), "-n", "shop"
        assert "placed by CRC32" in simulation.command(*words).stderr
        assert [one.key for one in simulation.kafka.topics["clients"].partitions[5].records()].count(
            b"customer-17"
        ) == 2
        assert "can't be read, so keys were placed by Murmur2" in simulation.command(*words, "--user", "writer").stderr


@pytest.mark.parametrize("client", ["Java", "librdkafka"])
def test_a_tombstone_goes_to_the_partition_of_its_record(client):
    with story("looking", 1) as simulation:
        simulation.records.delete_key(client=client, key="customer 17")
        assert [one.type for one in simulation.notices if one.source == "command"] == ["0"]


@pytest.mark.parametrize(("end", "meanwhile"), [("open", None), (None, ("records", 11))])
def test_a_timeline_has_all_records_although_the_newest_is_undecided_or_has_just_come(end, meanwhile):
    with story("looking", 1) as simulation:
        simulation.faults.skip(time="2h")
        simulation.traffic.write(name="orders", age="now", end=None)
        simulation.traffic.write(name="orders", age="now", end=end)
        simulation.counts.draw_timeline(name="orders", meanwhile=meanwhile)
        assert [one.type for one in simulation.notices if one.source == "command"] == ["0"]


def test_a_timeline_has_all_records_while_the_files_of_deleted_ones_are_still_there():
    with story("looking", 1) as simulation:
        for age in ("now", "very late", "now"):
            simulation.traffic.write(name="orders", age=age, end=None)
        simulation.counts.draw_timeline(name="orders", meanwhile=("deletion", 1))
        assert [one.type for one in simulation.notices if one.source == "command"] == ["0"]


def test_a_timeline_counts_no_deleted_record_although_kafka_names_it_as_the_newest():
    with story("looking", 1) as simulation:
        simulation.traffic.happen(name="orders", event="deletion")
        simulation.counts.draw_timeline(name="orders")
        assert [one.type for one in simulation.notices if one.source == "command"] == ["0"]


def test_a_timeline_has_all_records_although_compaction_has_emptied_the_newest_batch():
    with story("looking", 2046561) as simulation:
        simulation.traffic.write(name="customers", age="late", end=None)
        simulation.traffic.write(name="customers", age="now", end="commit")
        simulation.traffic.write(name="customers", age="now", end="abort")
        assert not any(one.find_newest() for one in simulation.kafka.topics["customers"].partitions)
        simulation.counts.draw_timeline(name="customers")
        assert [one.type for one in simulation.notices if one.source == "command"] == ["0"]


@pytest.mark.parametrize("request_number", [5, 33])
def test_a_timeline_follows_a_leader_that_moves(request_number):
    with story("looking", 1) as simulation:
        simulation.traffic.write(name="orders", age="now", end=None)
        simulation.counts.draw_timeline(name="orders", meanwhile=("broker", request_number))
        assert [one.type for one in simulation.notices if one.source == "command"] in (["0"], ["3"])


def test_a_list_has_the_groups_of_a_broker_that_comes_back_meanwhile():
    with story("looking", 1) as simulation:
        kafka = simulation.kafka
        home = kafka.find_coordinator("of-orders")
        kafka.stop_broker(home)
        usual = kafka.before_request

        def come_back(call):
            usual(call)
            if call.api == "ListGroups" and kafka.brokers[home].fenced:
                kafka.start_broker(home)

        kafka.before_request = come_back
        assert "of-orders" in simulation.command("group", "list", "-n", "shop").stdout


@pytest.mark.parametrize("maker", ["Strimzi", "by hand"])
def test_a_person_without_a_user_reads_with_the_secret_that_was_named_and_with_no_other(maker):
    with story("looking", 1) as simulation:
        simulation.traffic.write(name="orders", age="now", end=None)
        simulation.secret_logins.look(maker=maker, name="orders")
        assert [one.type for one in simulation.notices if one.source == "command"][-3:] == ["0", "0", "0"]


@pytest.mark.parametrize(
    ("has_object", "has_record", "age_hours", "is_written"),
    [(True, False, 60, True), (True, False, 200, False), (False, False, 60, False), (False, True, 200, True)],
)
def test_a_user_that_may_only_write_gets_no_guessed_retention(tmp_path, has_object, has_record, age_hours, is_written):
    with story("keys", 1) as simulation:
        acls = [{"resource": "Topic", "name": "daily", "operations": ["Write"]}]
        user = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        simulation.apply("User", "shop", "writer", user)
        if has_object:
            apply_topic(simulation, "daily", {"partitions": 1, "replicas": 1, "config": {}})
        else:
            simulation.kafka.create_topic("daily", 1, {"retention.ms": "86400000"})
        simulation.wait(8)
        if has_record:
            simulation.kafka.produce("daily", 0, b"new")
        line = {"value": "late", "timestamp": simulation.kafka.now_ms() - age_hours * 3_600_000}
        (file := tmp_path / "lines").write_text(json.dumps(line))
        words = "topic", "produce", "daily", "--input", "json", "--file", str(file), "-n", "shop", "--user", "writer"

        result = simulation.command(*words)

        assert (result.exit_code == 0) is is_written, result.stderr
        assert ("--accept ShortRetention" in result.stderr) is not is_written


def test_a_user_that_may_only_write_is_kept_from_writing_an_expired_record(tmp_path):
    with story("looking", 1) as simulation:
        acls = [{"resource": "Topic", "name": "daily", "operations": ["Write"]}]
        user = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        simulation.apply("User", "shop", "writer", user)
        apply_topic(simulation, "daily", {"partitions": 1, "config": {"retention.ms": "1d"}})
        simulation.wait(8)
        line = {"value": "late", "timestamp": simulation.kafka.now_ms() - 60 * 3_600_000}
        (file := tmp_path / "lines").write_text(json.dumps(line))
        words = "topic", "produce", "daily", "--input", "json", "--file", str(file), "-n", "shop", "--user", "writer"
        (log,) = simulation.kafka.topics["daily"].partitions

        rejected = simulation.command(*words)

        assert (rejected.exit_code, log.end) == (1, 0)
        assert "retention to 4d" in rejected.stderr

        accepted = simulation.command(*words, "--accept", "ShortRetention")

        assert (accepted.exit_code, log.end) == (0, 1)
