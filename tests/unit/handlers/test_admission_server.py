"""The webhook's server on loopback."""

import json
from typing import Any

import aiohttp

from harness.processes.lifecycle import free_port
from sluice.handlers.admission_server import AdmissionServer


async def test_it_takes_the_review_of_a_replay_with_thousands_of_partitions() -> None:
    """The object and what it was before, each with its plan, as large as the API server stores them."""
    plan = "x" * 1_500_000
    review = {"request": {"object": {"status": plan}, "oldObject": {"status": plan}}}

    async def judge(data: Any, **_: Any) -> Any:
        return {"size": len(json.dumps(data))}

    port = free_port()
    server = AdmissionServer(addr="127.0.0.1", port=port, insecure=True)
    serving = server(judge)
    try:
        await anext(serving)
        async with aiohttp.ClientSession() as session:
            answer = await session.post(f"http://127.0.0.1:{port}/guard-replayjobs", json=review)
            assert answer.status == 200, await answer.text()
            assert (await answer.json())["size"] > 3_000_000
    finally:
        await serving.aclose()  # type: ignore[attr-defined]
