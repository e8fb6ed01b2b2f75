"""Helpers for integration tests of the dashboard: they create topics, open it in Chromium, and find its elements."""

import asyncio
import json
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import yaml
from playwright.sync_api import Locator, Page, expect

from harness.integration.groups import visible
from harness.integration.world import World
from harness.scenarios import artifacts, kafka
from harness.scenarios.browser import open_browser, open_page
from harness.scenarios.flights import FLIGHTS
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import key_of
from sluice.cli.dashboard.server import serve_dashboard

SCHEMA = {"type": "object", "properties": {"carrier": {"type": "string"}, "flight": {"type": "integer"}}}


async def make_viewer(here: World) -> None:
    """A User who may read the topics, and see the groups, whose names start with the namespace."""
    acls = [
        {"resource": kind, "name": here.namespace, "pattern": "Prefixed", "operations": operations}
        for kind, operations in (("Topic", ["Read", "DescribeConfigs"]), ("Group", ["Describe"]))
    ]
    await here.settle(await here.apply("User", "viewer", {"userName": here.namespace, "acls": acls}))


async def make_flights(here: World, guarded: KafkaCluster) -> str:
    """A Topic with a day's flights, an empty one with ``-again`` behind its name, and a User who may see both."""
    topic = f"{here.namespace}.departures"
    spec = {"partitions": 3, "replicas": 1, "config": {"retention.ms": "-1"}}
    schema = {"format": "JSONSchema", "definition": json.dumps(SCHEMA, indent=2)}
    await here.settle(await here.apply("Topic", "departures", spec | {"topicName": topic, "schema": schema}))
    await here.settle(await here.apply("Topic", "again", spec | {"topicName": f"{topic}-again"}))
    await make_viewer(here)
    await visible(here, topic, 3)
    await asyncio.to_thread(kafka.produce, {"bootstrap.servers": guarded.bootstrap}, topic, FLIGHTS)
    return topic


async def browse(here: World, path: str, story: Callable[[Page], None]) -> None:
    """Open the page at ``path``, and tell the story there, while the operator looks after ReplayJobs."""

    async def operate() -> None:
        while True:
            for body in await here.list("ReplayJob", "sluice.dev/v1alpha1"):
                await here.reconcile(key_of(body))
            await asyncio.sleep(0.5)

    def tell(address: str) -> None:
        with open_browser() as browser, open_page(browser, address, height=1100) as page:
            expect(page.get_by_role("heading", name="Overview")).to_be_visible()
            page.goto(f"{address.partition('#')[0]}#/{path}")
            story(page)

    operator = asyncio.create_task(operate())
    try:
        async with serve_dashboard(here.as_user, here.namespace, socket.create_server(("127.0.0.1", 0))) as address:
            await asyncio.to_thread(tell, address)
    finally:
        operator.cancel()
        with suppress(asyncio.CancelledError):
            await operator


def card(page: Page, title: str) -> Locator:
    return page.get_by_role("region", name=title, exact=True)


def button(page: Page, name: str) -> Locator:
    return page.get_by_role("button", name=name, exact=True)


def field(page: Page, label: str) -> Locator:
    return page.get_by_label(label, exact=True)


def wait_until_drawn(page: Page) -> None:
    page.evaluate("new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))")


def type_quickly(page: Page, text: str) -> None:
    """Press keys in whatever has the focus."""
    for key in text:
        page.keyboard.press({"\t": "Tab", "\n": "Enter"}.get(key, key))


def type_slowly(page: Page, text: str) -> None:
    """Likewise, and let the page be drawn before each key."""
    for key in text:
        wait_until_drawn(page)
        type_quickly(page, key)


def read_spec(page: Page) -> Any:
    return yaml.safe_load(card(page, "Manifest").inner_text())["spec"]


def expect_no_hidden_columns(page: Page) -> None:
    wider = "(all) => all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.ariaLabel ?? 'page')"
    assert page.locator("html, .table").evaluate_all(wider) == []


def photograph(page: Page, name: str) -> None:
    """Save the view to ``artifacts/browser/`` in the widths of a phone and a laptop. Neither may scroll sideways."""
    for width, height in ((390, 844), (1366, 900)):
        page.set_viewport_size({"width": width, "height": height})
        page.evaluate("scrollTo(0, 0)")
        wait_until_drawn(page)
        expect(page.locator(".stale, .loading")).to_have_count(0)
        page.screenshot(path=artifacts.ROOT / "browser" / f"{name}-{width}.png", full_page=True)
        assert page.evaluate("document.documentElement.scrollWidth") <= width
