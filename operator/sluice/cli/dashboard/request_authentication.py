"""Restricts the dashboard's server to requests from its own page, with the token that was created at startup."""

import hmac
from typing import Final

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

TOKEN_HEADER: Final = "X-Sluice-Token"  # noqa: S105
"""A header rather than a cookie, which browsers would send to every other port of this machine."""
_POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none';"
    " form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)
_HEADERS: Final = {
    "Content-Security-Policy": _POLICY,
    "Cache-Control": "no-store",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
}


def guard_requests(token: str, port: int) -> Middleware:
    """A middleware that refuses other hosts and origins, and requests for data that lack the token."""
    # Browsers leave out the default port.
    hosts = [name if port == 80 else f"{name}:{port}" for name in ("127.0.0.1", "localhost")]

    @web.middleware
    async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
        host = request.headers.get("Host", "").lower()
        if host not in hosts:
            raise web.HTTPForbidden(text=f"the dashboard is available only at http://{hosts[0]}: open that address")
        if request.headers.get("Origin", f"http://{host}") != f"http://{host}":
            raise web.HTTPForbidden(text="the dashboard accepts requests only from its own page")
        given = request.headers.get(TOKEN_HEADER, "").encode(errors="replace")
        if request.match_info.route.name != "page" and not hmac.compare_digest(given, token.encode()):
            raise web.HTTPUnauthorized(text="the token is missing or wrong: open the address that the command printed")
        return await handler(request)

    return guard


async def add_security_headers(_: web.Request, response: web.StreamResponse) -> None:
    """Forbid the page to load anything from elsewhere or to turn text into HTML, and others to embed it."""
    response.headers.update(_HEADERS)
