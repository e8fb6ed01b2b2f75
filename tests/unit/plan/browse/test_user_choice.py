"""Which User serves a person who has named none."""

from __future__ import annotations

from typing import Any

import pytest

from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed, allows_need, rank_users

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
    assert allows_need(acls, KafkaNeed(action, "orders")) is allowed


def rank(need: KafkaNeed) -> list[str]:
    acls = {
        "admin": [acl("*", "All")],
        "billing": [acl("orders", "Read"), acl("invoices", "Write")],
        "monitor": [acl("*", "Describe")],
        "reader": [acl("*", "Read")],
        "support": [acl("orders", "Read")],
        "nobody": [],
    }
    users = [{"metadata": {"name": name}, "spec": {"acls": rules}} for name, rules in acls.items()]
    return [user["metadata"]["name"] for user in rank_users(users, need)]


def test_records_are_read_by_the_user_who_can_do_least() -> None:
    assert rank(KafkaNeed(READ, "orders")) == ["support", "reader", "billing", "admin"]


def test_listings_are_those_of_the_user_who_sees_most() -> None:
    assert rank(KafkaNeed(DESCRIBE)) == ["admin", "monitor", "reader", "billing", "support"]
