"""However many want to reach a cluster that doesn't answer, it is tried once."""

import asyncio

import pytest

from sluice.kafka import connection_attempt
from sluice.kafka.admin.requests import RequestChannel
from sluice.kafka.connection_attempt import ConnectionAttempt
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings


class Cluster:
    """Answers when it is told to, and counts who comes."""

    def __init__(self) -> None:
        self.tried = 0
        self.answers = asyncio.Event()
        self.dead = True

    async def reach(self) -> int:
        self.tried += 1
        await self.answers.wait()
        if self.dead:
            raise KafkaUnreachableError("nobody answers")
        return self.tried


async def asked(by: int, attempted: ConnectionAttempt[int]) -> list[asyncio.Task[int]]:
    """So many who wait for one attempt."""
    tasks = [asyncio.create_task(attempted.result()) for _ in range(by)]
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    return tasks


async def test_who_waits_shares_the_failure_and_so_does_who_comes_a_moment_later() -> None:
    cluster = Cluster()
    shared = ConnectionAttempt(cluster.reach)
    tasks = await asked(5, shared)
    cluster.answers.set()
    results = await asyncio.gather(*tasks, return_exceptions=True)
    assert [type(result) for result in results] == [KafkaUnreachableError] * 5
    with pytest.raises(KafkaUnreachableError, match="nobody answers"):
        await shared.result()
    assert cluster.tried == 1


async def test_after_some_seconds_it_is_tried_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection_attempt, "SHARED_SECONDS", 0.0)
    cluster = Cluster()
    cluster.answers.set()
    shared = ConnectionAttempt(cluster.reach)
    with pytest.raises(KafkaUnreachableError):
        await shared.result()
    cluster.dead = False
    assert await shared.result() == 2


async def test_who_gives_up_takes_nothing_from_the_others() -> None:
    cluster = Cluster()
    cluster.dead = False
    impatient, patient = await asked(2, ConnectionAttempt(cluster.reach))
    impatient.cancel()
    await asyncio.sleep(0)
    cluster.answers.set()
    assert await patient == 1
    assert impatient.cancelled()


async def test_who_waits_for_a_connection_that_is_closed_is_told_and_not_cancelled() -> None:
    shared = ConnectionAttempt(Cluster().reach)
    [task] = await asked(1, shared)
    await shared.stop()
    with pytest.raises(KafkaUnreachableError, match="closed"):
        await task


async def test_a_channel_connects_once_for_all_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster()
    monkeypatch.setattr(RequestChannel, "_connect", lambda _: cluster.reach())
    channel = RequestChannel(ConnectionSettings(bootstrap_servers=("nobody:1",)))
    tasks = [asyncio.create_task(channel.broker_ids()) for _ in range(5)]
    await asyncio.sleep(0)
    cluster.answers.set()
    results = await asyncio.gather(*tasks, return_exceptions=True)
    assert {str(result) for result in results} == {"nobody answers"}
    assert cluster.tried == 1
    await channel.close()
