"""The consumers' files in a User's Secret start at the first record, unless that would break or harm them."""

import json
from itertools import pairwise

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.engine.user.reconciler import UserReconciler
from sluice.manifests.metadata import decode_secret
from tests.unit.engine.user.user_objects import user

SECRET = Key("Secret", "ns", "app-kafka")
SHARE_GROUP = "ConsumerGroup", "jobs", {"topics": ["orders"], "type": "Share"}
AT_MOST_ONCE = "Topic", "sms", {"delivery": "AtMostOnce"}


@pytest.fixture
def world() -> World:
    return World(UserReconciler)


def allow(resource, name, operation="Read", **more):
    return [{"resource": resource, "name": name, "operations": [operation], **more}]


def list_files_with_reset(world):
    return sorted(name for name, text in decode_secret(world.get(SECRET)).items() if "auto.offset.reset" in text)


async def test_only_the_files_of_consumers_have_the_setting(world):
    await world.settle(user(world, "app", secretMountPath="/etc/kafka"))

    assert list_files_with_reset(world) == [
        "client-files.properties",
        "client.properties",
        "librdkafka-files.json",
        "librdkafka.json",
    ]
    assert json.loads(decode_secret(world.get(SECRET))["librdkafka.json"])["auto.offset.reset"] == "earliest"


async def test_a_script_that_removes_both_settings_can_still_add_its_own(world):
    await world.settle(user(world, "app"))
    lines = decode_secret(world.get(SECRET))["client.properties"].splitlines()

    kept = [line for line in lines if not line.startswith(("isolation.level=", "auto.offset.reset="))]

    continuations = [after for line, after in pairwise([*kept, "group.id=own"]) if line.endswith("\\")]
    assert continuations == ["reconnect.backoff.ms=50"]  # Java's default


@pytest.mark.parametrize(
    ("other", "acls", "has_reset"),
    [
        (SHARE_GROUP, allow("Group", "jobs") + allow("Topic", "orders"), False),
        (SHARE_GROUP, allow("Group", "jo", "All", pattern="Prefixed") + allow("Topic", "*"), False),
        (SHARE_GROUP, allow("Group", "jobs", "Describe") + allow("Topic", "orders"), True),
        (SHARE_GROUP, allow("Topic", "jobs") + allow("Topic", "orders"), True),
        (SHARE_GROUP, allow("Group", "*") + allow("Topic", "invoices"), True),
        (AT_MOST_ONCE, allow("Topic", "sms"), False),
        (AT_MOST_ONCE, allow("Topic", "*"), False),
        (AT_MOST_ONCE, allow("Topic", "sms", "Write"), True),
        (AT_MOST_ONCE, allow("Topic", "sms", permission="Deny"), True),
        (AT_MOST_ONCE, allow("Topic", "sm"), True),
    ],
)
async def test_users_of_share_groups_and_of_at_most_once_topics_do_not_get_it(world, other, acls, has_reset):
    world.put(*other)
    world.restart()

    await world.settle(user(world, "app", acls=acls))

    assert bool(list_files_with_reset(world)) == has_reset


async def test_a_topic_that_changes_its_delivery_changes_the_secret_but_not_the_password(world):
    await world.settle(key := user(world, "app", acls=allow("Topic", "sms")))
    before = decode_secret(world.get(SECRET))

    world.put(*AT_MOST_ONCE)
    assert key in world.woken
    await world.settle(key)
    assert not list_files_with_reset(world)
    assert decode_secret(world.get(SECRET))["password"] == before["password"]

    world.put("Topic", "sms", {})
    await world.settle(key)
    assert decode_secret(world.get(SECRET)) == before
