"""Changes of many callers go to Kafka in few requests, and each caller hears of its own."""

import asyncio
from collections.abc import Sequence

import pytest

from sluice.api.reasons import Reason
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.request_batching import RequestBatcher


def refusal(what: str) -> KafkaRefusedError:
    return KafkaRefusedError(Reason.KAFKA_REFUSED, what)


class Broker:
    """Takes changes such as ``alice=1``, answers when it is let, and knows some that it doesn't like."""

    def __init__(self) -> None:
        self.requests: list[list[str]] = []
        self.answering = asyncio.Event()
        self.answering.set()
        self.dislikes: set[str] = set()
        self.refuses_all_for: str | None = None
        self.gone = False
        self.change = RequestBatcher(self._send, about=lambda change: change.partition("=")[0])

    async def _send(self, changes: Sequence[str]) -> list[Exception | None]:
        self.requests.append(list(changes))
        await self.answering.wait()
        if self.gone:
            raise KafkaUnreachableError("no answer")
        if self.refuses_all_for in changes:
            raise refusal("the whole request")
        return [refusal(change) if change in self.dislikes else None for change in changes]


async def test_what_comes_during_a_request_goes_with_the_next() -> None:
    broker = Broker()
    broker.answering.clear()
    first = asyncio.create_task(broker.change(["a"]))
    while not broker.requests:  # noqa: ASYNC110 - a few turns of the loop
        await asyncio.sleep(0)
    others = [asyncio.create_task(broker.change([name])) for name in "bcd"]
    await asyncio.sleep(0)
    broker.answering.set()
    await asyncio.gather(first, *others)
    assert broker.requests == [["a"], ["b", "c", "d"]]


async def test_only_the_caller_whose_change_is_refused_hears_of_it() -> None:
    broker = Broker()
    broker.dislikes = {"b"}
    answers = await asyncio.gather(*(broker.change([name]) for name in "abc"), return_exceptions=True)
    assert [str(answer) if answer else None for answer in answers] == [None, "b", None]


async def test_one_change_for_which_the_whole_request_is_refused_harms_no_other() -> None:
    broker = Broker()
    broker.refuses_all_for = "b"
    answers = await asyncio.gather(*(broker.change([name]) for name in "abc"), return_exceptions=True)
    assert [isinstance(answer, KafkaRefusedError) for answer in answers] == [False, True, False]


async def test_changes_of_the_same_thing_keep_their_order_in_requests_of_their_own() -> None:
    broker = Broker()
    await broker.change(["a=1", "a=2", "b=1", "a=3"])
    assert broker.requests == [["a=1", "b=1"], ["a=2"], ["a=3"]]


async def test_all_callers_hear_of_a_broker_that_is_gone_and_may_try_again() -> None:
    broker = Broker()
    broker.gone = True
    answers = await asyncio.gather(*(broker.change([name]) for name in "ab"), return_exceptions=True)
    assert all(isinstance(answer, KafkaUnreachableError) for answer in answers)
    broker.gone = False
    await broker.change(["a"])


async def test_a_caller_that_gives_up_holds_up_nobody() -> None:
    broker = Broker()
    broker.answering.clear()
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.01):
            await broker.change(["a"])
    broker.answering.set()
    await broker.change(["b"])
