"""The options of a rebalance in the value of its annotation."""

import pytest

from sluice.api.rebalance_request import BalanceBy, RebalanceRequest, parse_rebalance_request

TRAFFIC = BalanceBy.TRAFFIC


@pytest.mark.parametrize(
    "token",
    ["now", "7", "2026-03-14T10:00:00Z-1a2b3c4d", "requested by Kim: new disks", "2026-03-14 10:00 +0000 UTC m=+0.04"],
)
def test_a_plain_token_balances_the_bytes_of_all_topics(token: str) -> None:
    assert parse_rebalance_request(token) == RebalanceRequest()
    assert not parse_rebalance_request(token).has_options


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("1 by=traffic", RebalanceRequest(TRAFFIC)),
        ("by=traffic", RebalanceRequest(TRAFFIC)),
        ("1 by=bytes", RebalanceRequest()),
        (" 1  exclude=audit,logs-*\nby=traffic\n", RebalanceRequest(TRAFFIC, ("audit", "logs-*"))),
        ("1 exclude=a exclude=b,a", RebalanceRequest(exclude=("a", "b"))),
    ],
)
def test_options_follow_the_token_in_any_order(value: str, expected: RebalanceRequest) -> None:
    assert parse_rebalance_request(value) == expected
    assert parse_rebalance_request(expected.annotation_value("2")) == expected


@pytest.mark.parametrize(
    ("value", "why"),
    [
        ("1 exlude=audit", '"exlude=audit" is not an option'),
        ("skip=audit", '"skip=audit" is not an option'),
        ("1,by=traffic", '"1,by=traffic" is not an option'),
        ("1 --by traffic", '"--by" is not an option'),
        ("by: traffic", '"traffic" is not an option'),
        ("1 by traffic", '"by" is not an option'),
        ("traffic", '"traffic" is not an option'),
        ("1 exclude audit", '"exclude" is not an option'),
        ("1 dry-run", '"dry-run" is not an option'),
        ("1 by = traffic", '"by" is not an option'),
        ("1 exclude=audit logs", '"logs" is not an option'),
        ("1 exclude=audit, logs", '"logs" is not an option'),
        ("1 by=cpu", "but not by=cpu"),
        ("1 by=bytes by=traffic", "but not by=bytes by=traffic"),
        ("1 exclude=", "neither a topic name nor a pattern"),
        ("1 exclude=^logs.+", "neither a topic name nor a pattern"),
        ("1 exclude=" + ",".join(map(str, range(101))), "at most 100"),
    ],
)
def test_a_mistake_is_never_read_as_a_plain_token(value: str, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        parse_rebalance_request(value)


def test_exclusions_match_whole_names_and_those_without_a_match_are_listed() -> None:
    request = RebalanceRequest(exclude=("audit", "logs-*", "a.b", "Orders"))
    topics = ["audit", "audit-2", "logs-web", "axb", "orders"]
    assert request.find_excluded(topics) == {"audit", "logs-web"}
    assert request.find_unmatched(topics) == ["a.b", "Orders"]
