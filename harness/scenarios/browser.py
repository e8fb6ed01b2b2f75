"""The dashboard as users run it: the command in its own process, and its page in the local Chromium."""

import http.client
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from playwright.sync_api import Browser, Page, expect, sync_playwright

from harness.builds.cache import locked
from harness.scenarios.kubectl import SCRIPTS, Kubectl
from harness.waiting import PATIENCE
from sluice.cli.dashboard.request_authentication import TOKEN_HEADER

ROOT: Final = Path(__file__).parents[2]
_NAMES: Final = ("chromium", "chromium-browser", "google-chrome")
_OFFLINE: Final = ("--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic")


def find_chromium() -> str:
    """The browser that ``SLUICE_CHROMIUM`` names, or the one on PATH, which is installed if it is missing."""
    if named := os.environ.get("SLUICE_CHROMIUM"):
        return named
    with locked("browser"):
        subprocess.run([ROOT / "hack" / "setup.sh", "browser"], check=True)
    return next(path for name in _NAMES if (path := shutil.which(name)))


@contextmanager
def open_browser() -> Iterator[Browser]:
    """A Chromium without a window, which asks nothing of the internet."""
    expect.set_options(timeout=PATIENCE * 1000)
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=find_chromium(), args=[*_OFFLINE, "--disable-gpu"])


@contextmanager
def open_page(browser: Browser, address: str, *, height: int = 900, scale: float = 1) -> Iterator[Page]:
    """The page at an address. A script's error, a breach of the page's policy, or a request elsewhere is a failure."""
    origin, problems = address.partition("/#")[0], list[str]()
    with browser.new_context(viewport={"width": 1440, "height": height}, device_scale_factor=scale) as context:
        context.grant_permissions(["clipboard-read", "clipboard-write"])
        context.set_default_timeout(PATIENCE * 1000)
        page = context.new_page()
        page.on("pageerror", lambda error: problems.append(error.stack or error.message))
        page.on("console", lambda said: problems.append(said.text) if "Content Security" in said.text else None)
        page.on("request", lambda sent: None if sent.url.startswith(f"{origin}/") else problems.append(sent.url))
        _load_completely(page, address)
        try:
            yield page
        finally:
            assert problems == []


def _load_completely(page: Page, address: str) -> None:
    """Open an address, and reload the page for as long as a change of the computer's network interrupts the loading.

    Chromium drops its waiting requests whenever a network interface is removed, which happens each time that a pod of
    another scenario stops. It doesn't request a dropped script again, so the page would remain empty.
    """
    failures = list[str | None]()
    page.on("requestfailed", lambda sent: failures.append(sent.failure))
    page.goto(address)
    while "net::ERR_NETWORK_CHANGED" in failures:
        failures.clear()
        page.reload()


@contextmanager
def run_dashboard(kubectl: Kubectl, arguments: Sequence[str] = ("sluice", "dashboard")) -> Iterator[str]:
    """Run ``kubectl sluice dashboard``, and yield its address. Ctrl-C has to end it without another word."""
    settings = {**os.environ, "KUBECONFIG": str(kubectl.kubeconfig), "PATH": f"{SCRIPTS}:{os.environ['PATH']}"}
    command = kubectl.command(*arguments)
    with subprocess.Popen(command, env=settings, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout is not None
        try:
            if address := process.stdout.readline().strip():
                yield address
        finally:
            process.send_signal(signal.SIGINT)
            said = process.communicate()[1]
            assert (process.returncode, said.splitlines()[1:]) == (0, []), said


def read_dashboard(address: str, path: str) -> str:
    """The response to a GET of a path, without a browser. ``address`` is the one that the command printed."""
    parts = urlsplit(address)
    assert parts.hostname == "127.0.0.1", address
    with closing(http.client.HTTPConnection(parts.netloc, timeout=PATIENCE)) as connection:
        connection.request("GET", path, headers={TOKEN_HEADER: parts.fragment.removeprefix("token=")})
        response = connection.getresponse()
        text = response.read().decode()
    assert response.status == 200, text
    return text


def drag_over_timeline(page: Page, first: float, last: float) -> None:
    """Drag from one place of the timeline to another, given as shares of its width."""
    plot = page.get_by_role("slider", name="Range of time")
    plot.scroll_into_view_if_needed()
    box = plot.bounding_box()
    assert box is not None
    middle = box["y"] + box["height"] / 2
    page.mouse.move(box["x"] + first * box["width"], middle)
    page.mouse.down()
    page.mouse.move(box["x"] + last * box["width"], middle, steps=4)
    page.mouse.up()
    page.mouse.move(0, 0)
