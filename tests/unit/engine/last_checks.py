"""Change the world after each request of a reconciliation in turn, to test the last check before a destructive act.

No check can notice a change that comes after the check's own request. So a test lists the requests after which its
change comes too late, and `list_unnoticed` finds out whether these are the only ones::

    assert await list_unnoticed(TOPIC_DELETION, retain_topic) == ["get Topic"]

The list grows, and the test fails, if the check is removed or if another request gets between the check and the act.

A change through ``world.put`` or ``world.merge`` reaches the operator immediately, as if by a watch. A change through
``world.kubernetes`` or ``world.kafka`` is noticed only by a request. Only requests to these two doubles are counted.
"""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from unittest.mock import patch

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError, WaitingError


@dataclass(frozen=True, kw_only=True)
class DestructiveAct:
    """A story in which the operator destroys something, unless a change prevents that.

    Attributes:
        prepare: makes a new world in which the act is due. Each of these worlds must lead to the same requests.
        run: lets the operator carry out the act, usually with `reconcile_once`.
        is_done: whether the act has happened, judged by the state of the doubles.
    """

    prepare: Callable[[], Awaitable[World]]
    run: Callable[[World], Awaitable[object]]
    is_done: Callable[[World], bool]


async def reconcile_once(key: Key, world: World) -> None:
    """Reconcile an object, and raise its error."""
    result = (await world.reconcile(key)).get(key)
    if isinstance(result, Exception):
        raise result


async def list_unnoticed(act: DestructiveAct, change: Callable[[World], object]) -> list[str]:
    """The requests before the act after which the change doesn't prevent it, such as ``Metadata`` or ``get Topic``."""
    trials = [(request, act.is_done(world)) async for request, world in change_after_each_request(act, change)]
    outcomes = [is_done for _, is_done in trials]
    assert outcomes == sorted(outcomes), f"the act ignores a change although it respects a later one: {trials}"
    assert not all(outcomes), f"the change never prevents the act: {trials}"
    return [request for request, is_done in trials if is_done]


async def change_after_each_request(
    act: DestructiveAct, change: Callable[[World], object]
) -> AsyncIterator[tuple[str, World]]:
    """Tell the story once for each request before the act, and make the change as soon as that request is answered.

    Yields the request's name, and the world at the end of the story.
    """
    requests = await _list_requests_before(act)
    for count, request in enumerate(requests, start=1):
        yield request, await _run_with_change(act, change, requests[:count])


async def _list_requests_before(act: DestructiveAct) -> list[str]:
    world = await act.prepare()
    assert not act.is_done(world), "the act has happened during the preparation"
    requests = []

    def note(request):
        if not act.is_done(world):
            requests.append(request)

    await _run(world, act, note)
    assert act.is_done(world), f"the act doesn't happen even without a change: {requests}"
    return requests


async def _run_with_change(act: DestructiveAct, change: Callable[[World], object], first_requests: list[str]) -> World:
    world = await act.prepare()
    requests, changes = [], []

    def note(request):
        requests.append(request)
        if requests == first_requests:
            changes.append(change(world))

    await _run(world, act, note)
    assert changes, f"the change has failed, or the story began with other requests than {first_requests}: {requests}"
    return world


async def _run(world: World, act: DestructiveAct, after_request: Callable[[str], None]) -> None:
    answer = world.kafka.answer

    def answer_and_note(request, *arguments):
        reply = answer(request, *arguments)
        after_request(request.name.removesuffix("Request"))
        return reply

    def note_kubernetes(request):
        after_request(f"{request.verb} {request.key.kind}")

    with (
        patch.object(world.kafka, "answer", answer_and_note),
        patch.object(world.kubernetes, "after_request", note_kubernetes),
        # Any other error would prevent the act too, but isn't the result of a check.
        suppress(WaitingError, UserError),
    ):
        await act.run(world)
