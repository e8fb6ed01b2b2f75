"""Which User serves a person who has named none."""

from typing import Any

import pytest

from sluice.plan.browse.user_acls import UserAcls, read_user_acls
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed, cover_need, rank_users

READ, WRITE, DESCRIBE = KafkaAction.READ, KafkaAction.WRITE, KafkaAction.DESCRIBE


def acl(name: str, *operations: str, **more: str) -> dict[str, Any]:
    return {"resource": "Topic", "name": name, "operations": list(operations), **more}


@pytest.mark.parametrize(
    ("acls", "action", "allowed"),
    [
        ([], DESCRIBE, False),
        ([acl("orders", "Read")], READ, True),
        ([acl("orders", "Read")], WRITE, False),
        ([acl("orders", "Write")], DESCRIBE, True),
        ([acl("orders", "DescribeConfigs")], DESCRIBE, False),
        ([acl("ord", "Read")], READ, False),
        ([acl("ord", "Read", pattern="Prefixed")], READ, True),
        ([acl("*", "Read", pattern="Prefixed")], READ, False),
        ([acl("orders", "Read", resource="Group")], READ, False),
        ([acl("*", "All"), acl("orders", "Read", permission="Deny")], READ, False),
        ([acl("*", "All"), acl("orders", "Read", permission="Deny")], DESCRIBE, True),
        ([acl("*", "All"), acl("orders", "Read", permission="Deny", host="10.0.0.1")], READ, True),
        ([acl("*", "All"), acl("o", "All", permission="Deny", pattern="Prefixed")], WRITE, False),
    ],
)
def test_acls_are_read_as_kafka_reads_them(acls: list[dict[str, Any]], action: KafkaAction, allowed: bool) -> None:
    assert bool(cover_need(UserAcls("app", acls), KafkaNeed(action, "orders")).possible) is allowed


def rank(need: KafkaNeed) -> list[str]:
    acls = {
        "admin": [acl("*", "All")],
        "billing": [acl("orders", "Read"), acl("invoices", "Write")],
        "monitor": [acl("*", "Describe")],
        "reader": [acl("*", "Read")],
        "support": [acl("orders", "Read")],
        "nobody": [],
    }
    return [user.name for user in rank_users([UserAcls(*user) for user in acls.items()], need)]


def test_records_are_read_by_the_user_who_can_do_least() -> None:
    assert rank(KafkaNeed(READ, "orders")) == ["support", "reader", "billing", "admin"]


def test_a_listing_begins_with_the_user_who_sees_most() -> None:
    assert rank(KafkaNeed(DESCRIBE)) == ["monitor", "reader", "admin", "billing", "support"]


def test_a_timeline_is_drawn_by_a_user_who_may_also_read_the_topic() -> None:
    assert rank(KafkaNeed(DESCRIBE, "orders")) == ["reader", "admin", "billing", "support", "monitor"]


def test_users_that_kafka_may_refuse_come_last() -> None:
    changed = {"metadata": {"name": "changed", "generation": 2}, "spec": {"acls": [acl("orders", "Read")]}}
    users = [
        read_user_acls(changed, {"observedGeneration": 1}),
        UserAcls("from-one-host", [acl("orders", "Read", host="10.0.0.1")]),
        UserAcls("not-from-one-host", [acl("orders", "Read"), acl("orders", "Read", permission="Deny", host="::1")]),
        UserAcls("wide", [acl("*", "All")]),
    ]
    assert [user.name for user in rank_users(users, KafkaNeed(READ, "orders"))][:2] == ["wide", "changed"]
