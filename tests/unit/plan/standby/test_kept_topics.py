"""The topics that a standby keeps after they have left the archive."""

import pytest

from sluice.plan.archive.commits import ArchivePosition
from sluice.plan.standby.handover import Handover
from sluice.plan.standby.kept_topics import (
    follow_return,
    has_lost_all_topics,
    is_still_archived,
    list_kept_by,
    list_kept_topics,
)
from sluice.plan.standby.record import PrimaryLoss
from tests.unit.plan.standby.standby_records import (
    FIRST_ID,
    make_archived,
    make_commit,
    make_point,
    make_record,
    make_topic,
)

STANDBYS = {"west": "ns/west", "north": "ns/north"}


@pytest.mark.parametrize(
    ("copied", "archived", "has_lost_all"),
    [
        (["orders", "audit"], ["new"], True),
        (["orders", "audit"], ["audit"], False),
        (["orders", "audit"], ["orders"], False),
        (["orders"], [], False),
        (["audit"], [], False),
    ],
)
def test_a_primary_has_lost_everything_only_if_sluices_own_topics_are_gone_too(copied, archived, has_lost_all):
    record = make_record(*(make_topic(name, is_journal=name == "audit") for name in copied))
    assert has_lost_all_topics(record, make_point(*map(make_archived, archived))) is has_lost_all


def test_a_topic_is_archived_while_the_writer_follows_it_and_is_not_stuck():
    positions = {FIRST_ID: ArchivePosition(5, 0)}
    assert is_still_archived(make_topic(), make_commit(positions=positions))
    assert not is_still_archived(make_topic(), make_commit(positions=positions, stuck={FIRST_ID: "deleted"}))
    assert not is_still_archived(make_topic(), make_commit())


def test_only_a_topic_that_was_away_is_outdated_by_its_return():
    assert follow_return(make_topic()) == make_topic()
    assert follow_return(make_topic(archived_until=4)).outdated
    assert follow_return(make_topic(archived_until=4, outdated="why")) == make_topic(outdated="why")


def test_a_standby_replaces_its_own_list_and_drops_those_of_standbys_that_have_left():
    before = {"west": {"old-id": "old"}, "north": {"clicks-id": "clicks"}, "left": {"mail-id": "mail"}}
    handover = Handover(standbys=STANDBYS, kept_topics=before)
    away, lossy = make_topic("away", archived_until=4), make_topic("lossy", losses={0: PrimaryLoss(1, 2)})
    listed = list_kept_by(handover, make_record(make_topic(), away, lossy))
    assert listed.kept_topics == {"west": {"away-id": "away", "lossy-id": "lossy"}, "north": before["north"]}
    assert list_kept_by(handover, make_record(make_topic())).kept_topics == {"north": before["north"]}
    assert list_kept_topics(handover) == {"old-id": "old", "clicks-id": "clicks"}
