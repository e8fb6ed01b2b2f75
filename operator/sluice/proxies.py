"""Chooses the HTTP proxy for a URL from the environment variables.

``HTTPS_PROXY`` and ``NO_PROXY`` of a pod are written for programs in Go, so they are read by Go's rules. Python's own
rules know no ranges of addresses.
"""

from collections.abc import Mapping
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from typing import Final
from urllib.parse import urlsplit

_PORTS: Final = {"http": 80, "https": 443}


def proxy_for(url: str, environment: Mapping[str, str]) -> str | None:
    """URL of the proxy for a request, as aiohttp's ``proxy`` takes it; None for a direct connection.

    Loopback never has a proxy. The result may hold a password: see ``describe_proxy_error``.
    """
    try:
        parts = urlsplit(url)
        host = parts.hostname or ""
        port = parts.port or _PORTS[parts.scheme]
    except ValueError, KeyError:  # the request itself reports such a URL
        return None
    if not (proxy := _read_variable(environment, f"{parts.scheme}_proxy")):
        return None
    address = _parse_address(host)
    if host == "localhost" or (address is not None and address.is_loopback):
        return None
    entries = [entry.strip() for entry in _read_variable(environment, "no_proxy").lower().split(",")]
    if any(_exempts(entry, host, port) for entry in entries if entry):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"


def describe_proxy_error(error: BaseException, proxy: str | None) -> str | None:
    """Describe a failure of the proxy, without the password that aiohttp's own text has; None for other errors."""
    import aiohttp  # late: an archive's writer does without it

    if isinstance(error, aiohttp.ClientHttpProxyError):
        address = urlsplit(proxy or "").netloc.rpartition("@")[2]
        what = f"the proxy {address} refuses the connection (status {error.status})"
    elif isinstance(error, aiohttp.ClientProxyConnectionError):
        what = f"the proxy {error.host}:{error.port} can't be reached"
    elif isinstance(error, aiohttp.InvalidURL) and error.url == proxy:
        what = "the proxy's address is not a valid URL"
    else:
        return None
    return f"{what}; correct HTTPS_PROXY, or add the server to NO_PROXY"


def _read_variable(environment: Mapping[str, str], name: str) -> str:
    return (environment.get(name.upper()) or environment.get(name) or "").strip()


def _exempts(entry: str, host: str, port: int) -> bool:
    """Whether an entry of ``NO_PROXY`` covers a host. A range covers only hosts that are written as addresses."""
    if entry == "*":
        return True
    # An entry may end in a port. The last group of an IPv6 address only looks like one.
    name, _, its_port = entry.rpartition(":")
    if not its_port.isdecimal() or not name or _parse_address(entry) is not None:
        name = entry
    elif int(its_port) != port:
        return False
    if (address := _parse_address(host)) is not None:
        try:
            return address in ip_network(name.strip("[]"), strict=False)
        except ValueError:  # a domain
            return False
    if name.startswith((".", "*.")):
        return host.endswith(name.removeprefix("*"))
    return host == name or host.endswith(f".{name}")


def _parse_address(text: str) -> IPv4Address | IPv6Address | None:
    try:
        return ip_address(text)
    except ValueError:
        return None
