"""Stories of a person who looks at Kafka; the subjects' checks judge each command."""

import pytest

from tests.simulation.history import story


def test_a_search_is_incomplete_while_an_open_transaction_hides_a_match():
    with story("looking", 1) as simulation:
        simulation.traffic.write(name="orders", age="now", end="open")
        simulation.traffic.write(name="orders", age="now", end=None)
        simulation.records.search(name="orders", selection="--header carrier=HA")
        assert [one.type for one in simulation.notices if one.source == "command"] == ["3"]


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
