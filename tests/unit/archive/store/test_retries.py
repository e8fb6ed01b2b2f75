"""A request is repeated after each pause, and only for the expected error."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from sluice.archive.store.retries import retry_request


@pytest.fixture
def slept(monkeypatch):
    pauses = []
    monkeypatch.setattr(asyncio, "sleep", AsyncMock(side_effect=pauses.append))
    return pauses


async def test_a_request_is_repeated_until_it_succeeds(slept):
    request = AsyncMock(side_effect=[TimeoutError(), TimeoutError(), "stored"])

    result = await retry_request(request, TimeoutError, (1, 5, 30))

    assert result == "stored"
    assert slept == [1, 5]


@pytest.mark.parametrize("pauses", [[], [1], [1, 5]])
async def test_the_error_after_the_last_pause_is_raised(slept, pauses):
    request = AsyncMock(side_effect=[TimeoutError(f"attempt {number}") for number in (1, 2, 3, 4)])

    with pytest.raises(TimeoutError, match=f"attempt {len(pauses) + 1}"):
        await retry_request(request, TimeoutError, pauses)

    assert slept == pauses


@pytest.mark.parametrize("other", [PermissionError, asyncio.CancelledError])
async def test_another_error_ends_the_attempts(slept, other):
    request = AsyncMock(side_effect=[TimeoutError(), other, "stored"])

    with pytest.raises(other):
        await retry_request(request, TimeoutError, (1, 5))

    assert slept == [1]


async def test_pauses_are_spread_within_their_share(slept):
    request = AsyncMock(side_effect=[*[TimeoutError] * 20, "stored"])

    await retry_request(request, TimeoutError, [4] * 20, spread=0.5)

    assert 2 <= min(slept) < max(slept) <= 6
