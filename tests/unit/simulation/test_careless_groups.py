"""The checks of the careless user's dead letters and offsets catch each fault, and harmless requests aren't refused."""

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import ViolationError
from harness.simulation.subjects.careless.groups.bookmarks import NO_SKIP
from harness.simulation.subjects.careless.groups.letters import ACCOUNTED
from sluice.engine.replay.rewind import steps
from sluice.manifests import client_config
from sluice.plan.group import dead_letter_retention
from sluice.plan.offset_ranges import NO_OFFSETS
from sluice.plan.replay.position.handled_offsets import HandledOffsets

THEME = "careless_groups"


def redrive_twice(simulation):
    simulation.shop.open()
    simulation.redrives.redrive(group="billing")
    simulation.redrives.redrive(group="billing")


def redrive_during_an_outage(simulation):
    simulation.shop.open()
    simulation.redrives.redrive_hourly(group="billing", hours=4)


def rewind_a_lagging_group(simulation):
    simulation.shop.open(speed="slow")
    simulation.rewinds.rewind(group="billing", to="6h")


def add_a_partition(simulation):
    simulation.shop.open()
    simulation.shop.add_partition(topic="orders")


def dismiss_in_a_shared_topic(simulation):
    simulation.shop.open(neighbour="shares both topics")
    simulation.dismissals.dismiss(group="billing", which="all")


def skip_twice(simulation):
    simulation.shop.open()
    simulation.rewinds.skip_twice(group="billing")


def fail_on_old_records(simulation):
    simulation.shop.open(retention="30d")


def play(acts, secretly=None):
    """The outcomes of the requests in these acts."""
    with story(THEME, 1) as simulation:
        simulation.requests.secretly = secretly or {}
        acts(simulation)
        return [*simulation.requests.outcomes]


@pytest.mark.parametrize(
    "acts", [redrive_twice, redrive_during_an_outage, add_a_partition, skip_twice, fail_on_old_records]
)
def test_an_ordinary_story_needs_no_exception_other_than_for_the_order_of_records(acts):
    outcomes = play(acts)

    assert {cause for outcome in outcomes for cause in outcome.causes} <= {"ordering"}


def test_a_dismissal_takes_another_groups_dead_letters_only_if_the_user_accepts_that():
    [outcome] = play(dismiss_in_a_shared_topic)

    assert outcome.causes == {"SharedDeadLetters"}
    assert "taken" in outcome.harms


@pytest.mark.parametrize(
    ("acts", "risk", "promise"),
    [
        (redrive_twice, "CopiedBefore", "no dead letter is delivered twice"),
        (rewind_a_lagging_group, "RecordsSkipped", NO_SKIP),
        (dismiss_in_a_shared_topic, "SharedDeadLetters", "never takes another group's dead letters"),
    ],
)
def test_a_harm_that_the_user_has_not_agreed_to_fails_the_history(acts, risk, promise):
    with pytest.raises(ViolationError, match=promise):
        play(acts, secretly={"accept": [risk]})


def test_exhausted_dead_letters_that_stop_waiting_fail_the_history(monkeypatch):
    advance = HandledOffsets.advance
    monkeypatch.setattr(HandledOffsets, "advance", lambda handled, until, _: advance(handled, until, NO_OFFSETS))

    with pytest.raises(ViolationError, match=f"{ACCOUNTED}: .* no longer count"):
        play(redrive_during_an_outage)


def test_a_secret_that_leaves_the_start_in_a_new_partition_to_kafka_fails_the_history(monkeypatch):
    monkeypatch.setattr(client_config, "_JAVA_RESET", "")

    with pytest.raises(ViolationError, match=f"{NO_SKIP}: the consumers of billing have passed"):
        play(add_a_partition)


def test_two_waiting_skips_that_both_run_fail_the_history(monkeypatch):
    monkeypatch.setattr(steps, "explain_second_rewind", lambda *_: None)

    with pytest.raises(ViolationError, match=NO_SKIP):
        play(skip_twice)


def test_a_dead_letter_that_expires_with_the_timestamp_of_its_record_fails_the_history(monkeypatch):
    monkeypatch.setattr(dead_letter_retention, "KEEPING_TIMESTAMPS", ())

    with pytest.raises(ViolationError, match="a dead letter lasts for a week"):
        play(fail_on_old_records)
