"""An incident with dead letters of two causes, on a laptop's screen: in Chromium, with a real API server and Kafka."""

import asyncio
import json
from datetime import timedelta
from pathlib import Path

from confluent_kafka import Producer
from playwright.sync_api import Locator, Page, expect

from harness.integration.dashboard_page import (
    browse,
    card,
    expect_no_hidden_columns,
    make_flights,
    make_viewer,
    photograph,
    wait_until_drawn,
)
from harness.integration.groups import commit, topic
from harness.integration.replay_world import pod, reach_phase, started
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.scenarios import artifacts
from harness.scenarios.flights import MIDNIGHT
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.plan.hold.release import RELEASED_BY
from sluice.plan.kafka_types import TopicPartition

LETTERS = 14
GARBAGE = (2, 9)
"""Offsets of the dead letters that can never be processed."""
WAITING = {"from": {"at": "Waiting"}}
COUNT_RECORDS_IN_SIGHT = """(rows) => rows.filter((row) => {
  const { left, top, bottom } = row.getBoundingClientRect();
  return top >= 0 && bottom <= innerHeight && row.contains(document.elementFromPoint(left + 8, bottom - 2));
}).length"""


def write_dead_letters(kafka: KafkaCluster, name: str, origin: str) -> None:
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    for offset in range(LETTERS):
        value = json.dumps({"customer": f"store-{offset}", "article": "lamp"})
        error = "UnknownArticle"
        if offset in GARBAGE:
            value = json.dumps("502 Bad Gateway")
            error = "InvalidOrder"
        failure = {"topic": origin, "partition": "0", "offset": str(offset), "exception.class.name": error}
        headers = [(f"__connect.errors.{part}", text.encode()) for part, text in failure.items()]
        key = "garbage" if offset in GARBAGE else f"store-{offset}"
        producer.produce(name, value.encode(), key, 0, timestamp=MIDNIGHT + offset * 600_000, headers=headers)
    producer.produce(origin, b"{}", partition=0, timestamp=MIDNIGHT)
    assert producer.flush() == 0


async def handle_incident(here: World, kafka: KafkaCluster, folder: Path, sales: str, letters: str) -> None:
    """Send the 12 orders, give up the first garbage, and request a dismissal of the second that nobody approves."""
    spec = {"groupId": f"{here.namespace}.billing", "topics": [sales]}
    group = await here.apply(
        "ConsumerGroup", "billing", spec | {"deadLetters": {"topic": letters, "format": "Connect"}}
    )
    await here.settle(group)
    source = {"deadLettersOf": "billing", "range": WAITING}
    redrive = {"mode": "Redrive", "source": source, "provenance": "Headers", "ordering": "AcceptReordering"}
    redrive["redrive"] = {"format": "Connect", "topics": [{"origin": sales}]}
    redrive["select"] = {"value": {"cel": "key != 'garbage'"}}
    sent = await here.apply("ReplayJob", "inc-4711", redrive)
    await started(here, sent)
    worker = await pod(here, sent, folder, kafka)
    assert (await asyncio.to_thread(worker.run))[0] == 0
    await reach_phase(here, sent, "Completed")

    first = source | {"range": WAITING | {"to": {"offset": GARBAGE[0] + 1}}}
    await reach_phase(
        here, await here.apply("ReplayJob", "hopeless", {"mode": "Dismiss", "source": first}), "Completed"
    )
    policy = {"spec": {"replayPolicy": {"approvals": 1}}}
    await here.kube.patch(API_VERSION, "MessagingCluster", here.namespace, "demo", policy)
    name = "billing-of-the-northern-stores-dismiss-20270104-183857"
    await reach_phase(
        here, await here.apply("ReplayJob", name, {"mode": "Dismiss", "source": source}), "AwaitingApproval"
    )

    async def is_counted() -> bool:
        here.restart_reconcilers("ConsumerGroup")
        await here.settle(group)
        return (await here.status(group))["deadLetters"].get("redriven") == {"0": GARBAGE[1]}

    await eventually(is_counted)


async def hold_topics(here: World, *topics: str) -> Key:
    hold = await here.apply("RetentionHold", "inc-4711-evidence", {"topics": list(topics), "reason": "incident 4711"})

    async def is_in_force() -> bool:
        await here.settle(hold)
        return "heldSince" in await here.status(hold)

    await eventually(is_in_force)
    return hold


async def release(here: World, hold: Key) -> None:
    """End a hold, whose ACLs would otherwise remain in the broker that other tests use."""
    record = json.dumps({"user": "ann", "reason": "closed", "at": "2026-12-24T00:00:00Z"})
    await here.kube.patch(API_VERSION, *hold, {"metadata": {"annotations": {RELEASED_BY: record}}})
    await here.settle(hold)


def record_rows(page: Page) -> Locator:
    return page.get_by_role("table", name="Records").locator(".rows").get_by_role("row")


def count_records_in_sight(page: Page, name: str, height: int = 768) -> int:
    """The records whose rows can be seen completely without scrolling. Saves that view to ``artifacts/browser/``."""
    page.set_viewport_size({"width": 1366, "height": height})
    page.evaluate("scrollTo(0, 0)")
    expect(page.get_by_role("slider")).to_be_visible()
    expect(page.locator(".stale, .loading")).to_have_count(0)
    wait_until_drawn(page)
    page.screenshot(path=artifacts.ROOT / "browser" / f"{name}-1366x{height}.png")
    expect_no_hidden_columns(page)
    return int(record_rows(page).evaluate_all(COUNT_RECORDS_IN_SIGHT))


async def test_a_held_dead_letter_topic_shows_what_was_sent_given_up_and_still_waits(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    sales = f"{here.namespace}.sales"
    letters = f"{sales}-dlq"
    for name in (sales, letters):
        await topic(here, name, 1)
    await make_viewer(here)
    await asyncio.to_thread(write_dead_letters, guarded, letters, sales)
    await handle_incident(here, guarded, tmp_path, sales, letters)
    first = {"certificate": "the nodes' certificates", "expires": (here.now + timedelta(days=365)).isoformat()}
    cluster = Key("MessagingCluster", here.namespace, "demo")
    await here.kube.patch(API_VERSION, *cluster, {"status": {"firstExpiry": first}}, subresource="status")
    hold = await hold_topics(here, sales, letters)

    def story(page: Page) -> None:
        home = page.url.partition("#")[0]
        expect(card(page, "Dead letters")).to_contain_text("1 waiting")
        expect(page.get_by_role("link", name="Held by inc-4711-evidence")).to_be_visible()
        expect(card(page, "Settings")).to_contain_text("The topic is held")
        states = ["Waiting" if offset == GARBAGE[1] else "Not waiting" for offset in reversed(range(LETTERS))]
        expect(record_rows(page).locator(".pill")).to_have_text(states)
        timeline = card(page, "Timeline")
        expect(timeline.locator(".mark.violet")).to_contain_text(["Redrive wrote 12 records"])
        expect(timeline.locator(".mark.hatched")).to_contain_text(["Dismissal gave up at most 1 dead letter"])
        expect(timeline.locator(".mark.hollow")).to_contain_text(["Dismissal has given up nothing yet"])
        assert count_records_in_sight(page, "held-dead-letters") >= 5
        photograph(page, "held-dead-letters")
        expect(card(page, "Replay")).to_contain_text("Dead letters that you copy here continue to wait")

        page.goto(f"{home}#/topics/{letters}/0:{GARBAGE[0]}")
        expect(card(page, "Record").locator(".pill")).to_have_text("Not waiting")
        page.goto(f"{home}#/topics/{sales}")
        expect(timeline.locator(".mark.good")).to_contain_text(["Redrive wrote 12 records"])
        expect(page.get_by_role("columnheader", name="Value")).to_be_visible()
        expect(record_rows(page).locator(".pill")).to_have_count(0)
        expect(card(page, "Replay")).not_to_contain_text("Dead letters")
        assert count_records_in_sight(page, "redriven") >= 5

        page.goto(f"{home}#/groups/{here.namespace}.billing")
        expect(card(page, "Dead letters")).to_contain_text("1 waiting")
        expect(page.get_by_role("list", name="Reasons").get_by_role("listitem")).to_contain_text(["InvalidOrder"])
        expect(card(page, "Dead letters")).not_to_contain_text("UnknownArticle")
        photograph(page, "reasons")
        page.goto(f"{home}#/groups")
        expect(page.locator(f'a[href*="topics/{letters}"]')).to_have_text("1")
        page.goto(f"{home}#/topics")
        expect(page.get_by_role("link", name="Held", exact=True)).to_have_count(2)
        photograph(page, "held-topics")
        page.goto(f"{home}#/")
        expect(card(page, f"Cluster {here.namespace}/demo")).to_contain_text("in 365 d the nodes' certificates")
        expect(card(page, "Holds").get_by_role("link")).to_have_text([f"{here.namespace}/{hold.name}", sales, letters])
        photograph(page, "holds")
        time = card(page, "Latest replays").get_by_text("-20270104-183857")
        time.scroll_into_view_if_needed()
        expect(time).to_be_in_viewport(ratio=1)

    try:
        await browse(here, f"topics/{letters}", story)
    finally:
        await release(here, hold)


async def test_five_records_are_in_sight_however_many_groups_are_on_the_timeline(
    here: World, guarded: KafkaCluster
) -> None:
    flights = await make_flights(here, guarded)

    def look_beside_toolbars(page: Page) -> None:
        # A browser's toolbars take about 110 of the screen's 768 pixels.
        assert count_records_in_sight(page, "flights", height=657) >= 5

    await browse(here, f"topics/{flights}", look_beside_toolbars)
    for number in range(6):
        await commit(
            here, f"{here.namespace}.board-{number}", {TopicPartition(flights, 0): 0, TopicPartition(flights, 1): 1000}
        )

    def look_with_groups(page: Page) -> None:
        expect(card(page, "Timeline").get_by_role("img")).to_have_count(6)
        assert count_records_in_sight(page, "flights-with-groups") >= 5
        page.get_by_label("Header").fill("carrier=UA")
        page.keyboard.press("Enter")
        expect(card(page, "Records").get_by_role("status")).to_contain_text("100%")
        assert count_records_in_sight(page, "flights-searched") >= 5

    await browse(here, f"topics/{flights}", look_with_groups)
