"""The dashboard in a real Chromium, against a real cluster. Screenshots go to ``artifacts/browser/``."""

import asyncio
import re
import socket
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml
from playwright.sync_api import Browser, Locator, Page, expect

from harness.scenarios import artifacts, kafka, objects
from harness.scenarios.browser import drag_over_timeline, open_browser, open_page, run_dashboard
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.flights import FLIGHTS, HOUR, MIDNIGHT, MISHANDLED
from harness.scenarios.kubectl import Body, Kubectl
from harness.scenarios.replays import completed
from sluice.browse.session import BrowseError
from sluice.cli.dashboard import kafka_routes
from sluice.cli.dashboard.object_routes import summarise_archive
from sluice.cli.dashboard.server import serve_dashboard
from sluice.kube.client import Kube
from sluice.plan.browse.cluster_view import summarise_cluster
from sluice.plan.browse.topic_views import TopicListing, TopicRow


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with open_browser() as opened:
        yield opened


def make_topics(space: Kubectl, solo: KafkaCluster, *stems: str, **spec: object) -> list[str]:
    """Topics, with names that no other namespace has, and a User who may read them."""
    prefix = f"dashboard-{space.namespace[-4:]}-"
    names = [prefix + stem for stem in stems]
    acls = [
        {"resource": kind, "name": prefix, "pattern": "Prefixed", "operations": ["Read", "Describe"]}
        for kind in ("Topic", "Group")
    ]
    space.apply([objects.topic(name, solo.reference, partitions=3, deletionPolicy="Delete", **spec) for name in names])
    space.apply(objects.user(f"{prefix}reader", solo.reference, acls=acls))
    for kind, name in (*(("topic", name) for name in names), ("user.sluice.dev", f"{prefix}reader")):
        space.wait_ready(kind, name)
    return names


def photograph(page: Page, name: str) -> None:
    for scheme in ("dark", "light"):
        page.emulate_media(color_scheme=scheme)
        page.screenshot(path=artifacts.ROOT / "browser" / f"{name}-{scheme}.png")


def go_to(page: Page, section: str, link: str | None = None) -> None:
    page.get_by_role("navigation").get_by_role("link", name=section).click()
    if link is not None:
        page.get_by_role("link", name=re.compile(f"{link}$")).click()


def card(page: Page, title: str) -> Locator:
    return page.get_by_role("region", name=title, exact=True)


def button(page: Page, name: str) -> Locator:
    return page.get_by_role("button", name=name, exact=True)


def test_one_airlines_mishandled_records_are_found_inspected_and_replayed(
    browser: Browser, solo: KafkaCluster, space: Kubectl
) -> None:
    source, target = make_topics(space, solo, "departures", "retry")
    solo.produce(source, FLIGHTS)
    board = source.replace("departures", "board")
    space.apply(objects.group(board, solo.reference, [source]))
    space.wait_ready("consumergroup", board)

    with run_dashboard(space) as address, open_page(browser, address, height=1100) as page:
        expect(card(page, f"Cluster {solo.space.namespace}/{solo.name}")).to_contain_text("Ready")
        assert "token" not in page.url
        photograph(page, "overview")
        go_to(page, "Groups")
        row = page.get_by_role("row").filter(has_text=board)
        expect(row).to_contain_text("4,320")
        photograph(page, "groups")
        row.get_by_role("link", name=source).click()

        expect(card(page, "Timeline")).to_contain_text("4,320 offsets")
        expect(card(page, "Timeline").get_by_role("img", name=board)).to_be_visible()
        drag_over_timeline(page, 2.05 / 24, 5.95 / 24)
        expect(page.get_by_label("From", exact=True)).to_have_value("2013-03-02T02:00:00Z")
        expect(page.get_by_label("To", exact=True)).to_have_value("2013-03-02T06:00:00Z")
        page.get_by_label("Header").fill("carrier=UA")
        page.keyboard.press("Enter")
        expect(card(page, "Records").get_by_role("status")).to_contain_text(re.compile(r"Found 144 records.*100%"))
        expect(card(page, "Records")).to_contain_text(f"as User {space.namespace}/")
        button(page, "2013-03-02 02:00:00.000").click()
        expect(card(page, "Record")).to_contain_text('"flight": 360')

        page.get_by_label("Target topic").fill(f"{target}-missing")
        page.get_by_role("textbox", name="Name").fill("united")
        button(page, "Plan").click()
        expect(card(page, "Replay").get_by_role("alert")).to_contain_text(f"{target}-missing")
        expect(button(page, "Start replay")).to_have_count(0)
        page.get_by_label("Target topic").fill(target)
        button(page, "Plan").click()
        expect(button(page, "Start replay")).to_be_visible()
        page.get_by_role("textbox", name="Name").fill("another")
        expect(button(page, "Start replay")).to_have_count(0)
        page.get_by_role("textbox", name="Name").fill("united")
        button(page, "Plan").click()
        expect(button(page, "Start replay")).to_be_visible()
        photograph(page, "incident")
        button(page, "Copy manifest").click()
        expect(button(page, "Copied")).to_be_visible()
        manifest = yaml.safe_load(page.evaluate("navigator.clipboard.readText()"))
        assert "created" in space.apply(manifest, "--dry-run=server")
        button(page, "Start replay").dblclick()
        expect(card(page, "State")).to_contain_text("Completed, 144 records")
        photograph(page, "replay")

        page.go_back()
        expect(card(page, "Timeline").get_by_role("img", name="united")).to_be_visible()

    assert sorted(one.content for one in solo.read(target)) == sorted(
        (one.key, one.value, one.timestamp, one.headers) for one in MISHANDLED
    )
    assert [body["metadata"]["name"] for body in space.list("replayjobs")] == ["united"]


def test_records_are_shown_as_plain_text_and_the_keyboard_selects_a_range(
    browser: Browser, solo: KafkaCluster, space: Kubectl
) -> None:
    (topic,) = make_topics(space, solo, "odd")
    markup = "<img src=x onerror=alert(1)><b>bold</b>"
    with run_dashboard(space) as address, open_page(browser, address, height=1100) as page:
        go_to(page, "Topics", topic)
        expect(page.get_by_text("No records to draw")).to_be_visible()
        expect(card(page, "Newest records")).to_contain_text("New records appear here")
        photograph(page, "empty-topic")
        page.get_by_label("Value contains").press_sequentially("half typed")
        values = (markup.encode(), b'{"id":9007199254740993,"price":1.0}', "a\u202eb\x1b[2J".encode(), b"\x00\xff")
        failure = {"topic": "orders", "partition": "2", "offset": "7", "exception.message": markup}
        headers = [(markup, markup), *((f"__connect.errors.{name}", text) for name, text in failure.items())]
        encoded = tuple((name, text.encode()) for name, text in headers)
        solo.produce(
            topic,
            [
                kafka.Write(markup.encode(), value, MIDNIGHT + number * HOUR, encoded)
                for number, value in enumerate(values)
            ],
        )
        records = page.get_by_role("table", name="Records")
        for text in (markup, '"id": 9007199254740993, "price": 1.0', r"a\u{202e}b\u{1b}[2J", "0x00ff"):
            expect(records).to_contain_text(text)
        expect(page.get_by_label("Value contains")).to_be_focused()
        expect(page.get_by_label("Value contains")).to_have_value("half typed")
        page.get_by_label("Value contains").clear()
        button(page, "2013-03-02 00:00:00.000").press("Enter")
        expect(card(page, "Record")).to_contain_text(f"{markup}: {markup}")
        expect(card(page, "Record")).to_contain_text(f"Dead letter from orders/2:7: {markup}")
        expect(page.locator("main img, main code b, main pre b")).to_have_count(0)
        photograph(page, "odd-records")

        plot = page.get_by_role("slider")
        for key in ("Home", "Shift+PageDown"):
            plot.press(key)
        expect(card(page, "Records").get_by_role("status")).to_contain_text("Found 1 record;")
        whole = card(page, "Timeline").locator("header").inner_text()
        plot.press("+")
        expect(card(page, "Timeline").locator("header")).to_contain_text("1 offset ")
        expect(plot).to_be_focused()
        page.go_back()
        expect(card(page, "Timeline").locator("header")).to_have_text(whole, use_inner_text=True)
        plot.press("Escape")
        page.get_by_label("Expression").fill("value.id >")
        page.keyboard.press("Enter")
        expect(page.get_by_role("alert")).to_contain_text("isn't a valid CEL expression")
        page.get_by_label("Expression").fill("value.id > 1")
        page.keyboard.press("Enter")
        expect(card(page, "Records")).to_contain_text("can't be evaluated for 3 records")
        expect(card(page, "Replay")).to_contain_text("at least 1 record")
        page.get_by_label("Target topic").fill(topic)
        button(page, "Plan").click()
        expect(card(page, "Manifest")).to_contain_text("onError: Exclude")
        photograph(page, "unjudged")


def test_an_approver_approves_the_plan_on_the_screen_and_reads_no_record(
    browser: Browser, solo: KafkaCluster, space: Kubectl, tmp_path: Path
) -> None:
    source, target = make_topics(space, solo, "orders", "again", replayPolicy={"approvals": 1})
    solo.produce(source, numbered(60))

    def request_replay(start: Body) -> str:
        space.apply(objects.replay("night", solo.reference, source, target, {"from": start}))
        waiting = space.wait_condition("replayjob", "night", "Ready", "False", reason="AwaitingApproval")
        return str(waiting["status"]["plan"]["hash"])

    first = request_replay({"offset": 5})
    for role in ("view", "sluice-replay-approver"):
        space.run("create", "rolebinding", f"bob-{role}", f"--clusterrole={role}", "--user=bob")
    bob = space.impersonate("bob", tmp_path)
    with run_dashboard(space) as address, open_page(browser, address) as page:
        page.goto(f"{address.partition('#')[0]}#/replays/{space.namespace}/night")
        button(page, f"Approve plan {first}").click()
        expect(page.get_by_role("alert")).to_contain_text("requested this replay, so another user must approve it")

    with run_dashboard(bob) as address, open_page(browser, address) as page:
        expect(card(page, "Needs attention")).to_contain_text("AwaitingApproval")
        photograph(page, "tenant")
        go_to(page, "Topics", source)
        expect(card(page, "Newest records").get_by_role("alert")).to_contain_text("no Secret that you may read")
        photograph(page, "no-secret")
        expect(page.get_by_role("navigation")).to_contain_text("1 to approve")
        go_to(page, "Replays", "night")
        expect(button(page, f"Approve plan {first}")).to_be_visible()

        space.delete("replayjob", "night")
        second = request_replay({"at": "Earliest"})
        expect(card(page, "Plan")).to_contain_text(second)
        expect(card(page, "Plan")).to_contain_text("The plan has changed")
        expect(page.get_by_role("button", name="Approve")).to_have_count(0)
        button(page, "I have read the new plan").click()
        expect(card(page, "Plan")).to_contain_text("at most 60 records")
        expect(page.get_by_label("Description")).to_contain_text("from Earliest to Latest")
        page.get_by_text("All fields of the plan").click()
        expect(card(page, "Plan").get_by_text("sourceTopicId")).to_be_visible()
        photograph(page, "approval")
        button(page, f"Approve plan {second}").click()
        approval = completed(space, "night")["status"]["approval"]
        assert (approval["planHash"], [one["user"] for one in approval["approvers"]]) == (second, ["bob"])

        page.get_by_label("Namespace").press_sequentially("kube-system")
        page.keyboard.press("Enter")
        expect(page.get_by_role("alert")).to_contain_text("You may not see this")
        expect(page.get_by_label("Namespace")).to_be_focused()
        photograph(page, "forbidden")
    assert len(solo.read(target)) == 60


def test_a_replay_is_suspended_resumed_and_cancelled(browser: Browser, solo: KafkaCluster, space: Kubectl) -> None:
    source, target = make_topics(space, solo, "slow", "again")
    solo.produce(source, numbered(5000))
    space.apply(objects.replay("slow", solo.reference, source, target, pace={"recordsPerSecond": 10}))
    with run_dashboard(space) as address, open_page(browser, address) as page:
        page.goto(f"{address.partition('#')[0]}#/replays/{space.namespace}/slow")
        state = card(page, "State").locator("header")
        for phase, labels in (
            ("Running", ["Suspend"]),
            ("Suspended", ["Resume"]),
            ("Running", ["Cancel…", "Yes, cancel it"]),
        ):
            expect(state).to_contain_text(phase)
            for label in labels:
                button(page, label).click()
        expect(state).to_contain_text("Cancelled")


@contextmanager
def serve_here(kubectl: Kubectl) -> Iterator[str]:
    """The dashboard's server in a thread of this process, so that a test can stand in for Kafka's listing."""
    address, stop = Future[str](), Future[None]()

    async def serve() -> None:
        kube = await Kube.connect(kubeconfig=str(kubectl.kubeconfig))
        async with serve_dashboard(kube, kubectl.namespace, socket.create_server(("127.0.0.1", 0))) as found:
            address.set_result(found)
            await asyncio.wrap_future(stop)
        await kube.close()

    with ThreadPoolExecutor() as threads:
        serving = threads.submit(asyncio.run, serve())
        try:
            yield address.result(60)
        finally:
            stop.set_result(None)
            serving.result()


def test_a_list_of_ten_thousand_topics_updates_in_place_and_an_outage_is_marked(
    browser: Browser, solo: KafkaCluster, space: Kubectl, monkeypatch: pytest.MonkeyPatch
) -> None:
    kafka_has = {"offsets": 1}

    async def list_many(*_: object) -> TopicListing:
        if not kafka_has:
            raise BrowseError("the brokers don't answer")
        first = kafka_has["offsets"]
        return TopicListing(
            tuple(
                TopicRow(
                    name=f"orders-{n:05}",
                    object=None,
                    internal=False,
                    in_kafka=True,
                    partitions=6,
                    replicas=3,
                    offsets=first + n,
                )
                for n in range(10_000)
            )
        )

    space.apply(objects.user(f"dashboard-{space.namespace[-4:]}", solo.reference, acls=[]))  # names the cluster
    monkeypatch.setattr(kafka_routes, "list_topics", list_many)
    with serve_here(space) as address, open_page(browser, address.partition("#")[0] + "#/") as page:
        expect(page.get_by_text("This page needs its token")).to_be_visible()
        page.goto(address)
        go_to(page, "Topics")
        table = page.get_by_role("table", name="Topics")
        expect(table).to_have_attribute("aria-rowcount", "10001")
        assert table.get_by_role("row").count() < 100
        table.hover()
        page.mouse.wheel(0, 1_000_000)
        last = page.get_by_role("link", name="orders-09999")
        expect(last).to_be_in_viewport()
        last.focus()
        for number in range(9998, 9938, -1):
            page.get_by_role("link", name=f"orders-{number:05}").wait_for(state="attached")
            page.keyboard.press("ArrowUp")
        focused = page.get_by_role("link", name="orders-09939")
        expect(focused).to_be_focused()

        kafka_has["offsets"] = 2**53
        expect(table).to_contain_text(f"{2**53 + 9939:,}")
        expect(focused).to_be_focused()
        expect(focused).to_be_in_viewport()
        kafka_has.clear()
        expect(page.get_by_role("alert")).to_contain_text(re.compile("Not live.*The brokers don't answer"))
        expect(focused).to_be_focused()
        photograph(page, "stale")
        kafka_has["offsets"] = 1
        expect(page.get_by_role("alert")).to_have_count(0)

        page.get_by_role("button", name="Offsets").click()
        page.keyboard.press("/")
        page.keyboard.type("0471 orders")
        expect(table.get_by_role("link").first).to_have_text("orders-04719")
        expect(page.get_by_text("11 of 10,000")).to_be_visible()
        photograph(page, "topics")
        page.keyboard.type("x")
        expect(page.get_by_text("Nothing matches")).to_be_visible()

        # Another tab stores the token of a later start, which may serve another Kubernetes.
        page.evaluate("localStorage.setItem('token', 'of a later start')")
        with page.expect_request("**/api/groups?*") as asked:
            go_to(page, "Groups")
        assert asked.value.headers["x-sluice-token"] == address.partition("#token=")[2]


def test_an_archive_shows_its_restore_point_and_a_failed_verification(browser: Browser, space: Kubectl) -> None:
    failed = {"type": "Verified", "status": "False", "reason": "VerificationFailed", "message": "it has 1 problem"}
    status = {"topics": 12, "restorePoint": "2013-03-02T00:00:00Z", "conditions": [failed]}
    spec = {"clusterRef": {"name": "demo"}, "storage": {"url": "s3://vault/demo"}, "keep": "30d"}
    body = {"kind": "Archive", "metadata": {"namespace": "shop", "name": "vault"}, "spec": spec, "status": status}
    archives = [summarise_archive(body, datetime.now(UTC))]
    with run_dashboard(space) as address, open_page(browser, address) as page:
        overview = {"clusters": [], "archives": archives, "elsewhere": [], "holds": [], "troubled": [], "notes": []}
        page.route("**/api/overview?*", lambda route: route.fulfill(json=overview))
        expect(card(page, "Archive shop/vault")).to_contain_text(re.compile("d ago.*12.*30d.*s3://vault/demo"))
        expect(page.get_by_role("alert")).to_have_text("It has 1 problem.")
        photograph(page, "archive")


def test_the_table_of_nodes_shows_drains(browser: Browser, space: Kubectl) -> None:
    states = [(True, "Ignored"), (True, "Moving"), (True, "Drained"), (True, "Refused"), (False, "Drained")]
    nodes = [
        {"id": id_, "name": f"demo-a-{id_}", "pool": "a", "ready": ready, "current": True, "drain": {"state": state}}
        for id_, (ready, state) in enumerate(states)
    ]
    body = {"kind": "MessagingCluster", "metadata": {"namespace": "shop", "name": "demo"}, "status": {"nodes": nodes}}
    clusters = [summarise_cluster(body, datetime.now(UTC)).as_json()]
    with run_dashboard(space) as address, open_page(browser, address) as page:
        overview = {"clusters": clusters, "archives": [], "elsewhere": [], "holds": [], "troubled": [], "notes": []}
        page.route("**/api/overview?*", lambda route: route.fulfill(json=overview))
        pills = page.get_by_role("table", name="Nodes of shop/demo").locator(".pill")
        expect(pills).to_have_text(["Ready", "Draining", "Drained", "Ready", "Not ready"])
