"""The dashboard's server: it listens on loopback, and serves the page's files and what the page asks for."""

import asyncio
import secrets
import signal
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from importlib.resources import files
from typing import Final

import typer
from aiohttp import web

from sluice.browse.session import BrowseError
from sluice.browse.user_secret_access import NamedUser, find_named_user
from sluice.cli.dashboard.kafka_routes import KafkaRoutes
from sluice.cli.dashboard.object_routes import ObjectRoutes
from sluice.cli.dashboard.replay_routes import ReplayRoutes
from sluice.cli.dashboard.request_authentication import add_security_headers, guard_requests
from sluice.cli.dashboard.requests_and_responses import explain_errors
from sluice.cli.dashboard.sessions import SharedSessions
from sluice.cli.dashboard.troubleshooting_routes import TroubleRoutes
from sluice.cli.kubernetes import with_kubernetes
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube

_TYPES: Final = {"html": "text/html", "js": "text/javascript", "css": "text/css", "svg": "image/svg+xml"}


@with_kubernetes
async def run_dashboard(kube: Kube, port: int, user: str | None, cluster: str | None, namespace: str) -> None:
    """Print the page's address, and serve it until the process is interrupted."""
    try:
        named = None if user is None else await find_named_user(kube, namespace, user, cluster)
    except BrowseError as error:
        fail(str(error))
    try:
        listener = socket.create_server(("127.0.0.1", port))
    except OSError as error:
        fail(f"can't listen on 127.0.0.1:{port}: {error.strerror}. Set another --port, or leave it out")
    stop = asyncio.Event()
    with suppress(NotImplementedError):  # on Windows, where Ctrl-C cancels this task
        for number in (signal.SIGINT, signal.SIGTERM, getattr(signal, "SIGHUP", signal.SIGTERM)):
            asyncio.get_running_loop().add_signal_handler(number, stop.set)
    async with serve_dashboard(kube, namespace, listener, named) as address:
        typer.echo(address)
        typer.echo(
            "Open this address in a browser, and keep it secret, because it gives access with your permissions. "
            "Press Ctrl-C to stop.",
            err=True,
        )
        await stop.wait()


@asynccontextmanager
async def serve_dashboard(
    kube: Kube, namespace: str, listener: socket.socket, named: NamedUser | None = None
) -> AsyncIterator[str]:
    """Serve on a socket, and yield the page's address. The token is in its fragment, which browsers never send."""
    token = secrets.token_urlsafe(24)
    port = listener.getsockname()[1]
    page = {file.name: file.read_bytes() for file in (files(__package__) / "page").iterdir()}

    async def send_file(request: web.Request) -> web.Response:
        name = request.match_info["file"] or "index.html"
        if name not in page:
            raise web.HTTPNotFound
        return web.Response(body=page[name], content_type=_TYPES[name.rpartition(".")[2]], charset="utf-8")

    sessions = SharedSessions()
    replays = ReplayRoutes(kube)
    app = web.Application(middlewares=[guard_requests(token, port), explain_errors])
    app.on_response_prepare.append(add_security_headers)
    app.router.add_get("/{file:[^/]*}", send_file, name="page")
    objects = ObjectRoutes(kube, namespace, None if named is None else named.cluster)
    for part in (objects, TroubleRoutes(kube), replays, KafkaRoutes(kube, sessions, named)):
        app.add_routes(part.routes())
    # A search ends when the page drops its request.
    runner = web.AppRunner(app, handler_cancellation=True, access_log=None, shutdown_timeout=1)
    await runner.setup()
    try:
        await web.SockSite(runner, listener).start()
        yield f"http://127.0.0.1:{port}/#token={token}"
    finally:
        await runner.cleanup()
        await asyncio.gather(sessions.close(), replays.close())
