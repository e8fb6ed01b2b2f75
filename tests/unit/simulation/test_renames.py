"""Stories of renamed objects. Each act checks its own outcome, from the side of the clients."""

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.renames.tool import PACES
from harness.simulation.themes import THEMES
from sluice.api.objects import Key

WITH_KEYS, WITHOUT_KEYS = 1, 2


@pytest.fixture
def external():
    with Simulation(THEMES["renames"], WITH_KEYS) as running:
        yield running


@pytest.fixture
def own():
    with Simulation(THEMES["renamed_logins"], 1) as running:
        yield running


@pytest.mark.parametrize("seed", [WITH_KEYS, WITHOUT_KEYS])
def test_users_of_an_external_cluster_are_renamed_without_a_change_for_their_clients(seed):
    with Simulation(THEMES["renames"], seed) as simulation:
        for kind, pace in zip(simulation.users.list_kinds(), PACES, strict=True):
            simulation.users.rename(kind=kind, has_secret_name=False, pace=pace, death=None)


def test_users_with_every_kind_of_credentials_are_renamed_without_a_change_for_their_clients(own):
    for kind in own.users.list_kinds():
        own.users.rename(kind=kind, has_secret_name=kind == "certificate", pace="one sync", death=None)


def test_a_takeover_is_continued_after_any_of_its_writes(external):
    for death in range(1, 9):
        external.users.rename(kind="password", has_secret_name=False, pace="operator away", death=death)


@pytest.mark.parametrize("cluster", ["external", "own"])
def test_a_rotation_that_was_interrupted_anywhere_is_finished_by_the_successor(request, cluster):
    simulation = request.getfixturevalue(cluster)
    for interrupted in (*range(1, 7), None):
        simulation.users.rename_in_rotation(kind="password", interrupted=interrupted, death=None)


@pytest.mark.parametrize("cluster", ["external", "own"])
def test_a_revocation_that_was_interrupted_anywhere_is_finished_by_the_successor(request, cluster):
    simulation = request.getfixturevalue(cluster)
    for interrupted in (*range(9), None):
        simulation.users.rename_in_revocation(kind="password", interrupted=interrupted, death=None)


@pytest.mark.parametrize("stranger", ["other namespace", "late", "can't read the password"])
def test_a_stranger_gets_the_name_but_not_the_credentials(external, stranger):
    external.users.leave_name_to_stranger(stranger=stranger, pace="two commits")


@pytest.mark.parametrize("owner", ["a User", "Strimzi", "somebody else"])
def test_a_user_gets_the_name_of_a_secret_seconds_after_it_is_free(external, owner):
    external.users.wait_for_secret_name(owner=owner, waited=400)
    assert any("belongs to Strimzi" in notice.text for notice in external.notices) == (owner == "Strimzi")


def test_an_open_listener_stays_open_whether_it_gets_the_new_name_early_or_late(own):
    own.users.rename_user_of_listener(is_early=True, death=None)
    own.users.rename_user_of_listener(is_early=False, death=3)


def test_an_open_listener_stays_open_while_its_user_is_renamed_twice(own):
    own.users.rename_user_of_listener_twice(pace="operator away", death=None)
    own.users.rename_user_of_listener_twice(pace="two commits", death=2)


@pytest.mark.parametrize(("policy", "pace"), [("Delete", "one sync"), ("Retain", "two commits")])
def test_a_renamed_group_reads_a_new_partition_from_its_first_record(external, policy, pace):
    external.groups.rename(policy=policy, pace=pace, death=None)


@pytest.mark.parametrize(
    ("renamed", "pace"),
    [("group", "operator away"), ("user", "operator away"), ("user, and the reference first", "two commits")],
)
def test_a_slowed_producer_stays_slowed(external, renamed, pace):
    external.groups.rename_under_backpressure(renamed=renamed, pace=pace, death=2)


@pytest.mark.parametrize("how", ["one sync", "operator away", "revert"])
def test_consumed_records_are_still_deleted_under_a_new_topic_object(external, how):
    external.topics.replace_object(how=how, drops_group=False, death=None)


def test_a_new_topic_object_that_drops_a_group_needs_a_confirmation(external):
    external.topics.replace_object(how="revert", drops_group=True, death=None)
    assert any(notice.reason == "ShorterRetentionRefused" for notice in external.notices)


def test_a_topic_stays_held_while_its_hold_is_replaced(external):
    external.topics.replace_hold(death=None)


def test_a_renamed_archive_continues_in_its_bucket_without_a_gap():
    """It gets its first name back in the end, under which the theme's checks compare the bucket with Kafka."""
    with story("archives", 1) as simulation:
        renamed = Key(ARCHIVE.kind, ARCHIVE.namespace, "renamed")
        archive_id = simulation.get_status(ARCHIVE)["archiveId"]
        for old, new in ((ARCHIVE, renamed), (renamed, ARCHIVE)):
            simulation.apply(*new, simulation.manifests[old]["spec"])
            simulation.clients.produce(name="orders", kind="plain", age="0s")
            simulation.delete(old)
            simulation.clients.produce(name="orders", kind="plain", age="0s", then=90)
            assert simulation.is_ready(new)
            assert simulation.get_status(new)["archiveId"] == archive_id
            assert simulation.get_condition(new, "WithoutGaps")["status"] == "True"
