"""A search of a group's dead-letter topic leads to a Redrive, because a copy would leave the dead letters waiting."""

import json
from collections import Counter

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.letters.mornings import Team
from sluice.api.objects import Key
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from tests.unit.simulation.advice import Reader

SEARCH = "topic search parcels-dlq --key 1 --key 2"
COPY = "--source parcels-dlq --target TARGET"


@pytest.fixture
def simulation():
    with story("looking", 1) as running:
        yield running


@pytest.fixture
def team(simulation):
    made = Team(simulation, "parcels")
    made.apply_group("parcels")
    made.fail(6)
    return made


@pytest.fixture
def reader(simulation, team):
    return Reader(simulation)


def send(reader, search, **fill):
    told = reader.follow(reader.run(search), "replay create", fill=fill, add="--accept-reordering")
    reader.follow(told, "replay watch")


def test_the_suggested_redrive_sends_the_matches_that_still_wait(team, reader):
    send(reader, SEARCH, NAME="first")
    assert team.count_sent() == Counter([b"1", b"2"])
    send(reader, f"{SEARCH} --key 0 --key 5 --to 2", NAME="second")
    assert team.count_sent() == Counter([b"0", b"1", b"2"])


def test_a_search_with_a_start_also_leads_only_to_waiting_dead_letters(reader):
    told = reader.run(f"{SEARCH} --from 1")
    assert "the matching dead letters that are still waiting" in told
    assert "--dead-letters-of parcels --from 1 " in told


def test_the_user_chooses_among_several_groups_and_names_an_unknown_format(simulation, team, reader):
    team.apply_group(team.other_topic)  # so that the origin tells whose the dead letters are
    spec = {"clusterRef": CLUSTER_REF, "topics": ["parcels"], "deadLetters": {"topic": team.letters}}
    simulation.apply("ConsumerGroup", "shop", "returns", spec)
    assert "fill in NAME and GROUP (parcels or returns) and FORMAT:" in reader.run(SEARCH)
    send(reader, SEARCH, NAME="back", GROUP="returns", FORMAT="Spring")
    assert team.count_sent() == Counter([b"1", b"2"])


def test_scripts_and_other_topics_still_get_a_copy(reader):
    reader.run(f"{SEARCH} --count -o json")
    assert COPY in json.loads(reader.last.stdout)["replayCommand"]
    assert "--source parcels --target TARGET" in reader.run("topic search parcels --key 1")


def test_a_user_who_may_not_list_groups_gets_a_copy_without_a_warning(reader, monkeypatch):
    allowed = reader.run(SEARCH)
    list_objects = Kube.list

    async def refuse_groups(kube, version, kind, *arguments, **options):
        if kind == "ConsumerGroup":
            raise ForbiddenError(403, "Forbidden", "consumergroups is forbidden")
        return await list_objects(kube, version, kind, *arguments, **options)

    monkeypatch.setattr(Kube, "list", refuse_groups)
    refused = reader.run(SEARCH)
    assert COPY in refused
    assert len(refused.splitlines()) == len(allowed.splitlines())


def test_the_summary_of_a_filtered_redrives_plan_mentions_its_filters(simulation, reader):
    reader.follow(reader.run(SEARCH), "replay create", fill={"NAME": "look"}, add="--accept-reordering --dry-run")
    assert (
        "the plan is to read 6 offsets in 2 partitions of parcels-dlq, and copy the records that pass the filters to"
        in simulation.get_condition(Key("ReplayJob", "shop", "look"))["message"]
    )
