"""What answers of a Prometheus, and of what is none, are taken for."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from aiohttp import web

from sluice.observability.http_pages import FetchError
from sluice.observability.promql import PrometheusClient


@asynccontextmanager
async def answering(status: int, body: Any) -> AsyncIterator[PrometheusClient]:
    """A client of a server that answers so; ``body`` is text, or becomes JSON."""

    async def answer(request: web.Request) -> web.Response:
        assert (request.path, request.query["query"]) == ("/prefix/api/v1/query", "up == 1")
        assert request.headers["Authorization"] == "Bearer secret"
        if isinstance(body, str):
            return web.Response(status=status, text=body, headers={"Location": "http://127.0.0.1:1/"})
        return web.json_response(body, status=status)

    app = web.Application()
    app.router.add_get("/prefix/api/v1/query", answer)
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    port = runner.addresses[0][1]
    try:
        async with PrometheusClient(f"http://127.0.0.1:{port}/prefix/", "secret") as client:
            yield client
    finally:
        await runner.cleanup()


def success(kind: str, result: Any) -> dict[str, Any]:
    return {"status": "success", "data": {"resultType": kind, "result": result}}


async def test_values_are_those_of_each_series() -> None:
    series = [{"metric": {"pod": "a"}, "value": [1.5, "0.25"]}, {"metric": {}, "value": [1.5, "+Inf"]}]
    async with answering(200, success("vector", series)) as client:
        assert await client.ask("up == 1") == [0.25, float("inf")]
    async with answering(200, success("scalar", [1.5, "3"])) as client:
        assert await client.ask("up == 1") == [3]
    async with answering(200, success("vector", [])) as client:
        assert await client.ask("up == 1") == []


@pytest.mark.parametrize(
    ("status", "body", "why"),
    [
        (
            400,
            {"status": "error", "errorType": "bad_data", "error": "parse error"},
            "it refuses the query: parse error",
        ),
        (200, success("matrix", []), "the answer is a matrix"),
        (401, "Unauthorized", r"it requires a valid token \(status 401\)"),
        (302, "elsewhere", r"the response doesn't come from a Prometheus server \(status 302\)"),
        (200, {"hello": "world"}, "the response doesn't come from a Prometheus server"),
        (200, [], "the response doesn't come from a Prometheus server"),
    ],
)
async def test_what_is_no_answer_says_why(status: int, body: Any, why: str) -> None:
    async with answering(status, body) as client:
        with pytest.raises(FetchError, match=why):
            await client.ask("up == 1")


async def test_certificates_that_are_none_are_said() -> None:
    with pytest.raises(FetchError, match="must be in PEM format"):
        PrometheusClient("https://127.0.0.1", ca_pem="no certificate")
