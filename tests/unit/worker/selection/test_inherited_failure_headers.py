"""Dead letters whose headers describe several failures: in retry topics, or of the record that caused this one."""

import pytest

from sluice.api.choices import DeadLetterFormat
from sluice.plan.browse.dead_letter_failure_text import read_failure
from sluice.plan.records.dead_letter_owners import LetterOwner, SharingGroups
from sluice.worker.selection.dead_letter_origin import LetterFailure, RecordOrigin, find_failure, find_failure_and_owner

FAMILIES = ("kafka_dlt-original-", "kafka_original-", "x-original-")


def fail_in(topic, number, family="kafka_original-", group=None):
    headers = [
        (f"{family}topic", topic.encode()),
        (f"{family}partition", number.to_bytes(4)),
        (f"{family}offset", (10 * number).to_bytes(8)),
        (f"{family}timestamp", (1000 * number).to_bytes(8)),
    ]
    return [*headers, ("kafka_dlt-original-consumer-group", group.encode())] if group else headers


def find(headers, format_=DeadLetterFormat.SPRING, listed=()):
    return find_failure(format_, [(name.encode(), value) for name, value in headers], listed)


@pytest.mark.parametrize("inherited", FAMILIES)
@pytest.mark.parametrize("own", FAMILIES)
def test_a_shipment_with_the_failure_headers_of_its_order_comes_from_the_shipments(inherited, own):
    headers = [*fail_in("orders", 1, inherited), *fail_in("shipments", 2, own)]

    found = find(headers)
    shown = read_failure(headers)

    assert found == LetterFailure(RecordOrigin("shipments", 2), 2000)
    assert (shown.topic, shown.partition, shown.offset) == ("shipments", 2, 20)


@pytest.mark.parametrize("retry", ["shipments-retry", "shipments-retry-0", "s_retry_1000", "shipments.DLT", "retry-5m"])
def test_the_failure_before_the_retry_topics_has_the_origin_the_time_and_the_group(retry):
    headers = [
        *fail_in("orders", 1, group="billing"),
        *fail_in("shipments", 2, group="shipping"),
        *fail_in(retry, 3, group="shipping-retry"),
    ]

    found = find(headers)

    assert found == LetterFailure(RecordOrigin("shipments", 2), 2000, "shipping")


@pytest.mark.parametrize("topic", ["retry-requests", "payment-retry", "orders-payment-retry", "audit.dlq"])
def test_a_topic_that_isnt_named_as_a_retry_topic_of_the_earlier_one_is_the_origin(topic):
    found = find([*fail_in("orders", 1), *fail_in(topic, 2)])

    assert found.origin.topic == topic


@pytest.mark.parametrize(("topic", "origin"), [("orders-retry", "orders-retry"), ("orders_retry_1000", "orders")])
def test_a_listed_topic_is_an_origin_unless_smallrye_has_named_it(topic, origin):
    found = find([*fail_in("orders", 1), *fail_in(topic, 2)], listed={"orders", topic})

    assert found.origin.topic == origin


@pytest.mark.parametrize(("own", "format_"), [("billing", "SmallRye"), ("shipping", "Spring")])
@pytest.mark.parametrize(
    ("is_shared", "is_accepted", "owner"),
    [(True, False, LetterOwner.UNCLEAR), (True, True, LetterOwner.OWN), (False, False, LetterOwner.OWN)],
)
def test_headers_of_smallrye_and_of_another_group_leave_the_owner_unclear(own, format_, is_shared, is_accepted, owner):
    headers = [("dead-letter-topic", b"orders"), ("dead-letter-partition", b"0"), *fail_in("shipments", 2)]
    topics = {"billing": ["orders"], "shipping": ["shipments"]}
    sharing = SharingGroups(own, topics if is_shared else {own: topics[own], "audit": ["logins"]}, is_accepted)

    _, found = find_failure_and_owner(DeadLetterFormat(format_), [(n.encode(), v) for n, v in headers], sharing, ())

    assert found is owner


def test_a_damaged_latest_failure_doesnt_make_an_inherited_one_the_origin():
    found = find([*fail_in("orders", 1), ("kafka_dlt-original-topic", b"shipments")])

    assert found.origin is None


def test_a_connector_stands_for_its_consumer_group():
    facts = {"topic": b"orders", "partition": b"0", "connector.name": b"warehouse"}

    found = find([(f"__connect.errors.{name}", value) for name, value in facts.items()], DeadLetterFormat.CONNECT)

    assert found.group == "connect-warehouse"
