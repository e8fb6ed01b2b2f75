"""The jobs of an engineer on call, each on one page of the dashboard, in Chromium with a real API server and Kafka."""

import asyncio
import json
import re
from collections.abc import Coroutine
from pathlib import Path
from typing import Any

from confluent_kafka import Producer
from playwright.sync_api import Locator, Page, Route, expect

from harness.integration.dashboard_page import (
    browse,
    button,
    card,
    expect_no_hidden_columns,
    field,
    make_viewer,
    photograph,
    read_spec,
)
from harness.integration.groups import commit, committed, member, produce, topic
from harness.integration.replay_world import job_of, pod
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.scenarios.flights import MIDNIGHT
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, key_of, parse
from sluice.plan.browse.cluster_view import summarise_cluster
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.description.replay import describe_replay

MINUTE = 60_000
MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"
ORDERS_IN_A_PARTITION = 80
FAILED_OFFSETS = (68, 12, 40)


def make_order(partition: int, offset: int) -> bytes:
    customer = {"name": f"store-{offset % 7}", "address": {"city": ("Oslo", "Lyon", "Porto")[partition]}}
    order = {"id": 2**53 + 1000 * partition + offset, "customer": customer, "amount": 19.5 + offset}
    order |= {"items": [{"sku": "A-1"}, {"sku": "B-2"}], "a.b,c": MARKUP}
    return json.dumps(order).encode()


def write_orders(kafka: KafkaCluster, name: str) -> None:
    """An order a minute in each of three partitions."""
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    for offset in range(ORDERS_IN_A_PARTITION):
        for partition in range(3):
            value = make_order(partition, offset)
            time = MIDNIGHT + offset * MINUTE
            headers = [("source", b"shop")]
            producer.produce(name, value, f"order-{partition}-{offset}", partition, timestamp=time, headers=headers)
    assert producer.flush() == 0


def write_dead_letters(kafka: KafkaCluster, name: str, orders: str) -> None:
    """Some orders of partition 2 as Kafka Connect reports them. They aren't in the order of their timestamps."""
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    for offset in FAILED_OFFSETS:
        failure = {
            "topic": orders,
            "partition": "2",
            "offset": str(offset),
            "exception.class.name": "com.example.billing.TaxException",
            "exception.message": f"no rate for <b>region</b> {offset}",
        }
        headers = [(f"__connect.errors.{part}", text.encode()) for part, text in failure.items()]
        time = MIDNIGHT + offset * MINUTE
        producer.produce(name, make_order(2, offset), f"order-2-{offset}", 0, timestamp=time, headers=headers)
    assert producer.flush() == 0


async def make_orders(here: World, kafka: KafkaCluster) -> str:
    orders = f"{here.namespace}.orders"
    await topic(here, orders, 3)
    await make_viewer(here)
    await asyncio.to_thread(write_orders, kafka, orders)
    return orders


def records(page: Page) -> Locator:
    return page.get_by_role("table", name="Records")


def first_row(page: Page) -> Locator:
    return records(page).get_by_role("row").nth(1)


def link(page: Page, name: str) -> Locator:
    return page.get_by_role("link", name=name, exact=True)


def expect_on_phone(page: Page, columns: dict[str, list[str]]) -> None:
    """Each of these tables has these columns on a narrow screen, and fits without scrolling sideways."""
    page.set_viewport_size({"width": 390, "height": 844})
    for name, titles in columns.items():
        table = page.get_by_role("table", name=name, exact=True)
        expect(table).to_have_class(re.compile("compact"))
        for title in titles:
            expect(table.get_by_role("columnheader", name=title, exact=True)).to_be_visible()
        assert table.evaluate("(table) => table.scrollWidth <= table.clientWidth"), name


def search_from(page: Page, text: str) -> None:
    field(page, "From").fill(text)
    page.keyboard.press("Enter")


async def test_fields_of_one_partitions_values_are_read_as_columns_from_an_offset(
    here: World, guarded: KafkaCluster
) -> None:
    orders = await make_orders(here, guarded)

    def story(page: Page) -> None:
        expect(records(page)).to_contain_text('"customer": {')
        expect(card(page, "Newest records")).to_contain_text("These records have the newest timestamps")
        expect_on_phone(page, {"Records": ["Position"], "Partitions": ["First offset", "End offset"]})
        photograph(page, "values")
        assert records(page).bounding_box()["width"] > 1280
        assert first_row(page).get_by_role("cell").last.bounding_box()["width"] > 700

        for path in ("id", "customer.address.city", "items", '"a.b,c"'):
            button(page, path).click()
        field(page, "Partition").select_option("1")
        page.reload()
        columns = ["Time (UTC)", "Position", "Key", "Headers", "id", "customer.address.city", "items", '"a.b,c"']
        expect(card(page, "Newest records").get_by_role("columnheader")).to_have_text(columns)
        cells = ["2013-03-02 01:19:00.000", "1:79", "order-1-79", "source=shop", str(2**53 + 1079), "Lyon"]
        expect(first_row(page).get_by_role("cell")).to_have_text([*cells, '[{"sku": "A-1"}, {"sku": "B-2"}]', MARKUP])
        expect(records(page)).not_to_contain_text("Porto")
        expect(page.locator("main img, main code b")).to_have_count(0)
        for path in ('"a.b,c"', "items", "amount", "customer.name"):
            button(page, path).click()

        search_from(page, "75")
        expect(records(page).get_by_role("link")).to_have_text([f"1:{offset}" for offset in range(75, 80)])
        search_from(page, "2013-03-02 01:10")
        expect(first_row(page)).to_contain_text("1:70")
        photograph(page, "columns")
        search_from(page, "2:68")
        expect(card(page, "Records").get_by_role("alert")).to_contain_text("2:68 is in partition 2")
        field(page, "Partition").select_option("")
        expect(card(page, "Records").get_by_role("status")).to_contain_text("Found 12 records")

        page.get_by_label("Target topic").fill(orders)
        page.get_by_label("If the target is compacted or in use").select_option("AcceptReordering")
        button(page, "Plan").click()
        expect(card(page, "Manifest")).to_be_visible()
        chosen = read_spec(page)["source"]["range"]
        assert (chosen["partitions"], chosen["from"]) == ([2], {"offset": 68})

        link(page, "2:68").click()
        expect(card(page, "Record")).to_contain_text("order-2-68")
        expect(card(page, "Record")).to_contain_text("Key: text, 10 bytes")
        expect(card(page, "Record")).to_contain_text(f"Value: JSON, {len(make_order(2, 68))} bytes")
        assert page.url.endswith(f"#/topics/{orders}/2:68")
        link(page, "Read from here").click()
        expect(field(page, "Partition")).to_have_value("2")
        expect(first_row(page)).to_contain_text("2:68")
        page.goto(page.url.partition("?")[0] + "/2:80")
        expect(card(page, "Record")).to_contain_text("hasn't been written yet")

    await browse(here, f"topics/{orders}", story)


async def test_dead_letters_show_their_reasons_lead_to_their_origins_and_are_sent_back(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    orders = await make_orders(here, guarded)
    letters = f"{orders}-dlq"
    group = f"{here.namespace}.billing"
    await topic(here, letters, 1)
    await asyncio.to_thread(write_dead_letters, guarded, letters, orders)
    now = round(here.now.timestamp() * 1000)
    await asyncio.to_thread(produce, guarded, orders, 1, now, **{"enable.idempotence": True})  # an active producer
    spec = {"groupId": group, "topics": [orders], "deadLetters": {"topic": letters, "format": "Connect"}}
    billing = await here.apply("ConsumerGroup", "billing", spec)
    await here.settle(billing)
    loop = asyncio.get_running_loop()

    async def run_worker() -> None:
        (key,) = [key_of(job) for job in await here.list("ReplayJob", API_VERSION) if not job["spec"].get("dryRun")]

        async def has_started() -> bool:
            return (await job_of(here, key))[1] is not None

        await eventually(has_started)
        worker = await pod(here, key, tmp_path, guarded)
        assert (await asyncio.to_thread(worker.run))[0] == 0

    async def count_again() -> None:
        here.restart_reconcilers("ConsumerGroup")
        await here.settle(billing)

    def story(page: Page) -> None:
        expect(card(page, "Dead letters")).to_contain_text("3 waiting")
        expect(card(page, "Dead letters")).to_contain_text(f"kubectl sluice group dismiss billing -n {here.namespace}")
        for offset in FAILED_OFFSETS:
            row = records(page).get_by_role("row").filter(has_text=f"order-2-{offset}")
            expect(row.get_by_role("cell", name=f"TaxException: no rate for <b>region</b> {offset}")).to_be_visible()
        photograph(page, "dead-letters")
        link(page, "0:0").click()
        expect(card(page, "Record")).to_contain_text("com.example.billing.TaxException")
        photograph(page, "record")
        page.go_back()
        link(page, f"{orders}/2:68").click()
        expect(page.get_by_role("heading", level=1)).to_have_text(f"Topics / {orders} / 2:68")
        expect(card(page, "Record")).to_contain_text(f'"id": {2**53 + 2068}')
        page.go_back()

        button(page, "Redrive…").click()
        expect(card(page, "Dead letters").get_by_role("alert")).to_contain_text("Accept reordering")
        expect(button(page, "Start Redrive")).to_have_count(0)
        photograph(page, "redrive-refused")
        page.get_by_role("checkbox", name="Accept reordering").check()
        expect(card(page, "Dead letters")).to_contain_text(f"up to 3Sent to{orders}")
        photograph(page, "redrive")
        button(page, "Start Redrive").click()
        expect(card(page, "State")).to_contain_text("Redrive")
        wait_for(run_worker(), loop)
        expect(card(page, "State")).to_contain_text("Completed, 3 records")

        page.goto(f"{page.url.partition('#')[0]}#/groups/{group}")
        wait_for(count_again(), loop)
        expect(card(page, "Dead letters")).to_contain_text("none waiting")
        button(page, "Redrive…").click()
        expect(card(page, "Dead letters")).to_contain_text(f"No dead letters are waiting in {letters}")
        expect(button(page, "Start Redrive")).to_have_count(0)
        photograph(page, "none-waiting")
        page.goto(f"{page.url.partition('#')[0]}#/topics/{orders}?header=sluice-replay-job&columns=id")
        expect(card(page, "Records").get_by_role("status")).to_contain_text("Found 3 records")
        for offset in FAILED_OFFSETS:
            expect(records(page)).to_contain_text(str(2**53 + 2000 + offset))

    await browse(here, f"topics/{letters}", story)


def wait_for[T](step: Coroutine[Any, Any, T], loop: asyncio.AbstractEventLoop) -> T:
    """Run a step of the world from the browser's thread."""
    return asyncio.run_coroutine_threadsafe(step, loop).result()


async def report_stuck(here: World, key: Key, place: TopicPartition, offset: int, **fields: object) -> None:
    """Write the status that the operator writes after five minutes without a commit."""
    since = f"{here.now:%Y-%m-%dT%H:%M:%SZ}"
    stuck = {"topic": place.topic, "partition": place.partition, "offset": offset, **fields}
    status = {"stuck": [stuck | {"since": since}]}
    await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, {"status": status}, subresource="status")


async def test_a_stuck_group_skips_the_record_behind_a_transactions_marker_and_nothing_else(
    here: World, guarded: KafkaCluster
) -> None:
    orders = await make_orders(here, guarded)
    group = f"{here.namespace}.billing"
    stuck = TopicPartition(orders, 2)
    for _ in range(2):  # a record at offset 80, a marker at 81, and records from 82 on
        await asyncio.to_thread(produce, guarded, orders, 1, MIDNIGHT, 2, **{"transactional.id": group})
    before = {TopicPartition(orders, 0): 70, TopicPartition(orders, 1): 80, stuck: 81}
    await commit(here, group, before)
    key = await here.apply("ConsumerGroup", "billing", {"groupId": group, "topics": [orders]})
    await here.settle(key)
    await report_stuck(here, key, stuck, 81, nextRecord=82)

    def story(page: Page) -> None:
        card(page, "Lag by partition").get_by_role("link", name="81").click()
        expect(card(page, "Record")).to_contain_text(re.compile("marker.*The next record is 2:82"))
        page.go_back()
        link(page, f"{orders}/2:82").click()
        expect(card(page, "Record")).to_contain_text("Partition 2, offset 82")
        page.go_back()

        button(page, "Skip this record…").click()
        expect(field(page, "To")).to_have_value("offset:83")
        expect(field(page, "Partition")).to_have_value("2")
        expect(button(page, "Start Rewind")).to_be_disabled()
        expect(button(page, "Start Rewind")).to_be_in_viewport()
        page.get_by_role("checkbox", name="Skip").check()
        expect_on_phone(page, {"Lag": ["Committed", "Lag"]})
        photograph(page, "stuck")

        page.get_by_role("checkbox", name="Only move forward").uncheck()
        button(page, "Plan").click()
        expect(card(page, "Rewind")).to_contain_text("hasn't reached the requested position")
        expect(button(page, "Start Rewind")).to_have_count(0)
        page.get_by_role("checkbox", name="Only move forward").check()
        button(page, "Plan").click()
        expect(page.get_by_role("region", name="Manifest")).to_contain_text("onlyForward: true")
        page.get_by_role("checkbox", name="Skip").check()
        button(page, "Start Rewind").click()
        expect(card(page, "State").locator("header")).to_contain_text("Completed")
        page.go_back()
        expect(card(page, "Lag by partition").get_by_role("cell", name="83", exact=True).first).to_be_visible()
        expect(card(page, "Stuck partitions")).to_have_count(0)

    await browse(here, f"groups/{group}", story)
    assert await committed(here, group) == before | {stuck: 83}


async def test_a_group_whose_member_is_busy_elsewhere_is_offered_no_skip(here: World, guarded: KafkaCluster) -> None:
    orders = await make_orders(here, guarded)
    group = f"{here.namespace}.billing"
    stuck = TopicPartition(orders, 2)
    await commit(here, group, {stuck: 7})
    key = await here.apply("ConsumerGroup", "billing", {"groupId": group, "topics": [orders]})
    await here.settle(key)
    await report_stuck(here, key, stuck, 7, memberBusy=True)

    def story(page: Page) -> None:
        expect(card(page, "Stuck partitions")).to_contain_text("is committing offsets in other partitions")
        expect(card(page, "Stuck partitions")).not_to_contain_text(re.compile("skip|rewind", re.IGNORECASE))

    await browse(here, f"groups/{group}", story)


async def test_a_rewind_announces_its_approval_and_the_approver_sees_the_commands_description(
    here: World, guarded: KafkaCluster
) -> None:
    orders = await make_orders(here, guarded)
    group = f"{here.namespace}.billing"
    await commit(here, group, {TopicPartition(orders, partition): 40 for partition in range(3)})
    policy = {"spec": {"replayPolicy": {"approvals": 1}}}
    await here.kube.patch(API_VERSION, "MessagingCluster", here.namespace, "demo", policy)
    loop = asyncio.get_running_loop()

    def story(page: Page) -> None:
        with member(guarded, group, orders):
            field(page, "To").fill("2:7")
            page.keyboard.press("Enter")
            expect(card(page, "Rewind").get_by_role("cell")).to_have_text([orders, "2", "40", "7", "-33"])

            field(page, "Partition").select_option("1")
            field(page, "To").fill("2013-03-02 00:50")
            field(page, "Name").fill("ahead")
            page.get_by_label("Only move forward").check()
            button(page, "Plan").click()
            expect(card(page, "Rewind")).to_contain_text("needs 1 approval, which can be given while the consumers")
            page.get_by_role("checkbox", name="Skip").check()
            photograph(page, "rewind")
            button(page, "Start Rewind").click()

            expect(page.get_by_role("button", name="Approve plan")).to_be_visible()
            description = describe_replay(parse(wait_for(here.body(Key("ReplayJob", here.namespace, "ahead")), loop)))
            shown = field(page, "Description")
            expect(shown.get_by_role("term")).to_have_text([fact.label for fact in description.facts])
            expect(shown.get_by_role("definition")).to_have_text([fact.text for fact in description.facts])
            (row,) = description.table.rows
            expect(card(page, "Plan").get_by_role("cell")).to_have_text(list(row))
            expect(card(page, "Plan").locator(".note").first).to_have_class(re.compile("loss"))
            photograph(page, "approval")
            expect_no_hidden_columns(page)
            link(page, f"{orders}/1:40").click()
            expect(card(page, "Record")).to_contain_text("order-1-40")

    await browse(here, f"groups/{group}", story)


async def test_the_overview_shows_the_active_controller_only_while_it_is_known(here: World) -> None:
    nodes = [{"id": id_, "name": f"demo-a-{id_}", "pool": "a", "ready": True, "current": True} for id_ in range(3)]
    body = {"kind": "MessagingCluster", "metadata": {"namespace": "shop", "name": "demo"}, "status": {"nodes": nodes}}

    def answer(route: Route) -> None:
        clusters = [summarise_cluster(body, here.now).as_json()]
        others = {name: [] for name in ("archives", "elsewhere", "holds", "troubled", "notes")}
        route.fulfill(json={"clusters": clusters, **others})

    def story(page: Page) -> None:
        page.route("**/api/overview?*", answer)
        page.reload()
        expect(card(page, "Cluster shop/demo")).not_to_contain_text("Active controller")
        nodes[1]["activeController"] = True
        page.reload()
        expect(card(page, "Cluster shop/demo")).to_contain_text("Active controllerdemo-a-1")
        photograph(page, "active-controller")

    await browse(here, "", story)


async def test_listings_keep_their_badges_their_order_and_the_clusters_name_readable(here: World) -> None:
    troubles = [{"reason": "TooManyDeadLetters", "message": ""}, {"reason": "LagAboveObjective", "message": ""}]
    troubled = {"kind": "ConsumerGroup", "namespace": "shop", "name": "billing", "ready": True, "troubles": troubles}
    groups = [
        {"name": "billing", "state": "Empty", "members": 0, "lag": 1, "topics": [], "object": troubled},
        {"name": "shipping", "state": "Stable", "members": 3, "lag": 0, "topics": []},
    ]
    clusters = [f"{here.namespace}/demo", f"{here.namespace}/second", "kafka/demo"]
    scope = {"namespace": here.namespace, "namespaces": [here.namespace], "clusters": clusters}
    find_cut = "(all) => all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.textContent)"

    def story(page: Page) -> None:
        page.route(
            "**/api/groups?*", lambda route: route.fulfill(json={"groups": groups, "complete": True, "notes": []})
        )
        page.route("**/api/scope*", lambda route: route.fulfill(json=scope))
        page.reload()
        button(page, "Members").click()
        photograph(page, "groups")
        badges = page.locator(".tr .pill")
        expect(badges).to_have_count(4)
        assert badges.evaluate_all(find_cut) == []
        expect_no_hidden_columns(page)

        expect_on_phone(page, {"Groups": ["Group", "Members ↓"]})
        expect(page.locator(".tr .open")).to_have_text(["shipping", "billing"])
        expect(page.locator(".chooser").nth(1).locator("option")).to_have_text(["demo", "second", "demo (kafka)"])

    await browse(here, "groups", story)
