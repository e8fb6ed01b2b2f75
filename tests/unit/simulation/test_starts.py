"""Stories of groups that start at a time, or are rewound to one."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.starts.records import EVENTS, PLACES
from sluice.api.objects import Key


@pytest.mark.parametrize("how", ["manifest", "command"])
def test_a_rewind_to_a_time_reads_the_live_records_among_a_backfill(how):
    with story("starts", 1) as simulation:
        simulation.records.pass_time(time="3h")
        simulation.records.write(kind="live among a backfill")
        simulation.rewinds.rewind(to="10m", how=how)
        assert (
            "in events-0, records aren't in timestamp order: the group starts at offset 3 " in simulation.rewinds.words
        )
        assert "rewind this partition to offset 29," in simulation.rewinds.words


def test_rewinds_and_start_positions_warn_of_deleted_and_undated_records_in_the_same_words():
    with story("starts", 1) as simulation:
        simulation.records.delete_beginning(place=PLACES[2], left=2)
        simulation.records.write(kind="undated", first=0)
        simulation.rewinds.rewind(to="10d")
        simulation.groups.start(start="10d")
        for words in (simulation.rewinds.words, simulation.groups.words):
            assert "but the beginning of events-2 is deleted" in words
        simulation.rewinds.rewind(to="-1m")
        simulation.groups.start(start="-1m")
        for words in (simulation.rewinds.words, simulation.groups.words):
            assert "in events-0, events-1, some records have no timestamp" in words


def test_a_rewind_names_the_partitions_in_which_the_group_has_never_committed():
    with story("starts", 1) as simulation:
        simulation.rewinds.rewind(to="Latest", scope="one topic", commits="not everywhere")
        missed = (
            "no committed offset in events-1, events-2, and the Rewind doesn't set one, so it may never read up to 6 "
            "records there"
        )
        assert missed in simulation.rewinds.words


def test_a_rewound_group_is_kept_in_range_until_it_has_members():
    with story("starts", 1) as simulation:
        kafka, place = simulation.kafka, PLACES[0]
        kafka.commit("readers", {place: 3})
        attempt = simulation.rewinds.run({"group": "readers", "to": {"at": "Earliest"}})
        kafka.delete_records(*place, 2)
        simulation.wait(20)
        assert simulation.records.get_offsets("readers") == {place: 2, (EVENTS, 1): 0, (EVENTS, 2): 0}
        [warning] = [one for one in simulation.find_notices(attempt.key) if one.reason == "PositionOutOfRange"]
        assert warning.text.startswith("up to 2 records were deleted before the group consumed them")

        kafka.join("readers", [EVENTS])
        kafka.delete_records(*place, 3)
        simulation.wait(20)
        assert simulation.records.get_offsets("readers") == {place: 2, (EVENTS, 1): 0, (EVENTS, 2): 0}
        assert simulation.is_ready(attempt.key)


def test_each_warning_about_deleted_records_names_the_archive_that_has_them():
    with story("archives", 1) as simulation:
        simulation.wait(30)
        since = simulation.write_date(simulation.now - 3600)
        simulation.kafka.delete_records("orders", 0, 1)
        simulation.kafka.create_topic("again", 2)
        rewind = {"mode": "Rewind", "rewind": {"group": "billing", "to": {"time": since}}}
        copy = {"source": {"topic": "orders", "range": {"from": {"time": since}}}, "target": {"topic": "again"}}
        attempts = [
            simulation.workers.create(name, spec | {"dryRun": True}) for name, spec in (("a", rewind), ("b", copy))
        ]
        group, start = Key("ConsumerGroup", "shop", "new"), {"from": "Time", "time": since}
        simulation.apply(*group, {"clusterRef": CLUSTER_REF, "topics": ["orders"], "startPosition": start})
        simulation.wait(5)
        [notice] = simulation.get_status(group)["notices"]
        for words in (notice["message"], *(attempt.words for attempt in attempts)):
            assert "is deleted. Archive kafka/main still contains some of the deleted records" in words

        acls = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
        user = {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls}
        simulation.apply("User", "shop", "on-call", user)
        simulation.wait(65)
        for command in (("search", "orders", "--key", "key a"), ("tail", "orders")):
            notes = simulation.command("topic", *command, "--from", since, "-n", "shop").stderr
            assert f"the range starts at {since}, but the beginning of partition 0 is deleted" in notes
            assert "Archive kafka/main may still contain records that Kafka has deleted" in notes


def test_a_search_by_time_says_that_it_leaves_undated_records_out():
    with story("looking", 1) as simulation:
        simulation.topics.produce(name="orders", age="undated", keys=True)
        notes = simulation.command("topic", "search", "orders", "--key", "key 1", "--from", "1h", "-n", "shop").stderr
        assert (
            "in partitions 0, 1, some records have no timestamp, and a time range doesn't include those records"
            in notes
        )
