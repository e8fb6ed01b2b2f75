"""The HTTP server for Kubernetes' probes and for Prometheus: ``/healthz``, ``/readyz`` and ``/metrics``."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress

from aiohttp import web
from prometheus_client.exposition import CONTENT_TYPE_LATEST, generate_latest

from sluice.observability.metrics import Metrics

Check = Callable[[], bool]


class HealthServer:
    """Serves ``/metrics``, and the named checks of liveness (``healthy``) and readiness (``ready``), over HTTP."""

    def __init__(self, metrics: Metrics, port: int, healthy: Mapping[str, Check], ready: Mapping[str, Check]) -> None:
        self._metrics = metrics
        self._port = port
        self._healthy = healthy
        self._ready = ready
        self._runner: web.AppRunner | None = None

    async def start(self) -> None:
        """Start serving on all interfaces; raise `OSError` if the port is taken."""
        app = web.Application()
        app.router.add_get("/metrics", self._serve_metrics)
        app.router.add_get("/healthz", lambda _: self._serve_checks(self._healthy))
        app.router.add_get("/readyz", lambda _: self._serve_checks(self._ready))
        self._runner = web.AppRunner(app, access_log=None, handle_signals=False)
        await self._runner.setup()
        await web.TCPSite(self._runner, None, self._port).start()

    async def stop(self) -> None:
        """Stop serving."""
        if self._runner is not None:
            await self._runner.cleanup()

    async def _serve_metrics(self, request: web.Request) -> web.StreamResponse:
        """All metrics, or those that ``?name[]=`` names, as clients of Prometheus have it."""
        names = request.query.getall("name[]", [])
        plain = self._metrics.registry.plain
        registry = plain.restricted_registry(names) if names else plain
        # In a thread: the library takes long for the text of many series, and nobody else should wait for that.
        body = await asyncio.to_thread(generate_latest, registry)
        response = web.StreamResponse(headers={"Content-Type": CONTENT_TYPE_LATEST})
        await response.prepare(request)
        with suppress(ConnectionError):  # the scraper has given up
            await response.write(body)
            for gauge in self._metrics.registry.bulk:
                for piece in gauge.text(names):
                    await response.write(piece)
                    await asyncio.sleep(0)
        return response

    async def _serve_checks(self, checks: Mapping[str, Check]) -> web.Response:
        results = {name: check() for name, check in checks.items()}
        text = "".join(f"{name}: {'ok' if ok else 'failing'}\n" for name, ok in results.items())
        return web.Response(text=text, status=200 if all(results.values()) else 503)
