"""The minimum retentions that bind a topic, and the confirmations that they cancel."""

from datetime import timedelta

import pytest

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.floor import Floor
from sluice.api.objects import parse
from sluice.plan.window.minimum_retention import add_duration, limit_to_minimum_retentions, minimum_retentions_of
from tests.unit.plan.stored_objects import topic
from tests.unit.plan.window.deleted_topics import DAY, NOW

YESTERDAY = NOW - timedelta(days=1)


def minimum(of="legal", at_least="30d", keep="40d", **more):
    return Floor(class_=of, at_least=at_least, keep=keep, **more)


def find_minimums(known, *classes, of=None):
    retention = {"retention": {"classes": list(classes)}} if classes else {}
    cluster = MessagingClusterSpec.model_validate({"external": {"bootstrapServers": ["a:1"]}, **retention})
    return minimum_retentions_of(parse(topic(retention={"class": of}) if of else topic()), cluster, known, NOW)


def test_a_duration_ends_after_a_thousand_years_at_the_latest():
    assert add_duration(NOW, "90m") == NOW + timedelta(minutes=90)
    assert add_duration(NOW, "9999999d") == NOW + timedelta(days=365_000)


def test_a_topic_has_the_minimum_retention_of_its_class_and_of_those_that_it_has_left():
    own = {"name": "audit", "keep": "9d", "atLeast": "8d", "allowShorterKeep": "216h"}
    assert find_minimums([minimum()], own, of="audit") == [
        minimum("audit", "8d", "9d", earlier_consent="9d"),
        minimum(left_at=NOW),
    ]


def test_a_class_without_at_least_binds_no_topic():
    assert find_minimums([minimum()], {"name": "legal", "keep": "40d"}, of="legal") == []


@pytest.mark.parametrize(("early", "remains"), [(timedelta(0), False), (timedelta(seconds=1), True)])
def test_a_minimum_retention_ends_its_duration_after_the_topic_left_the_class(early, remains):
    left = minimum(left_at=NOW - timedelta(days=30) + early)
    assert find_minimums([left]) == [left] * remains


def test_the_last_departure_from_a_class_counts():
    earlier, later = minimum(left_at=YESTERDAY), minimum(left_at=NOW - timedelta(hours=1))
    assert find_minimums([earlier, later]) == find_minimums([later, earlier]) == [later]


@pytest.mark.parametrize("of", ["legal", None])
@pytest.mark.parametrize(
    ("changes", "used", "keep"),
    [
        ({"keep": "100d"}, None, "100d"),
        ({"keep": "9d"}, None, "40d"),
        ({"keep": "9d", "allowShorterKeep": "9d"}, None, "9d"),
        ({"keep": "9d", "allowShorterKeep": "9d"}, "20d", "9d"),
        ({"keep": "9d", "allowShorterKeep": "9d"}, "9d", "40d"),
        ({"keep": "9d", "allowShorterKeep": "20d"}, None, "40d"),
    ],
)
def test_a_minimum_retention_follows_its_class_down_only_with_a_new_confirmation(of, changes, used, keep):
    known = minimum(left_at=YESTERDAY, earlier_consent=used)
    assert find_minimums([known], {"name": "legal", "atLeast": "5d", **changes}, of=of) == [
        minimum("legal", "5d", keep, earlier_consent=changes.get("allowShorterKeep"), left_at=None if of else YESTERDAY)
    ]


@pytest.mark.parametrize(
    ("key", "value", "left_at", "counts"),
    [
        ("groups", "billing", YESTERDAY, True),
        ("whileDiskBelow", "50%", YESTERDAY, True),
        ("cleanup.policy", "compact", None, True),
        ("cleanup.policy", "compact", YESTERDAY, False),
        ("keep", "40d", None, True),
        ("keep", "39d", None, False),
        ("retention.ms", str(40 * DAY), None, True),
        ("retention.ms", str(40 * DAY - 1), None, False),
        ("retention.ms", "soon", None, False),
        ("retention.bytes", str(99 * DAY), None, False),
    ],
)
def test_a_confirmation_counts_only_if_it_breaks_none_of_the_minimum_retentions(key, value, left_at, counts):
    spec = parse(topic(allowShorterRetention={key: value})).spec
    limited = limit_to_minimum_retentions(spec, [minimum("short", "1d", "1d"), minimum(left_at=left_at)])
    assert limited.allow_shorter_retention == ({key: value} if counts else {})
    assert limit_to_minimum_retentions(spec, []) == spec
