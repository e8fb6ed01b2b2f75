"""The connection that has tested a route is used once more, or closed."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from sluice.browse import session as sessions
from sluice.browse.broker_port_forwarding import PodRoute
from sluice.browse.reading import read_at_offset
from sluice.browse.session import BrowseError, KafkaSession
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection

SETTINGS = ConnectionSettings(bootstrap_servers=("demo-bootstrap.shop.svc:9092",))


class OpenConnection:
    """A connection to a broker that has no topics."""

    def __init__(self):
        self.ended = asyncio.Event()
        missing = Mock(error_code=3)
        self.call = AsyncMock(return_value=Mock(brokers=[], topics=[missing]))

    @property
    def closed(self):
        return self.ended.is_set()

    def close(self):
        self.ended.set()


@pytest.fixture
def session():
    return KafkaSession(SETTINGS, "User shop/reader")


@pytest.fixture
def connection(monkeypatch):
    """The only connection that can be opened."""
    only = OpenConnection()
    monkeypatch.setattr(Connection, "open", AsyncMock(side_effect=[only, AssertionError("a second login")]))
    return only


async def test_a_record_is_looked_up_over_the_connection_of_the_survey(session, connection):
    await PodRoute(Mock(), None, session.keep_spare)._ask_for_addresses("broker-0", SETTINGS)
    with pytest.raises(BrowseError, match="doesn't exist in Kafka"):
        await read_at_offset(session, "orders", 0, 0)
    assert connection.closed


async def test_the_connection_of_a_failed_survey_is_closed(session, connection):
    connection.call.side_effect = KafkaUnreachableError("no answer")
    with pytest.raises(KafkaUnreachableError):
        await PodRoute(Mock(), None, session.keep_spare)._ask_for_addresses("broker-0", SETTINGS)
    assert connection.closed


async def test_an_unused_connection_is_closed_after_a_moment(session, connection, monkeypatch):
    monkeypatch.setattr(sessions, "_SPARE_SECONDS", 0)
    session.keep_spare(connection)
    await asyncio.wait_for(connection.ended.wait(), 10)
    assert session.take_spare() is None


async def test_an_unused_connection_is_closed_by_the_next_one_and_with_the_session(session):
    first, second = OpenConnection(), OpenConnection()
    session.keep_spare(first)
    session.keep_spare(second)
    assert (first.closed, second.closed) == (True, False)
    await session.close()
    assert second.closed


async def test_a_connection_that_the_broker_has_closed_is_not_used(session, connection):
    session.keep_spare(connection)
    connection.close()
    assert session.take_spare() is None
