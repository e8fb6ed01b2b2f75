"""The dashboard's page in Chromium, with a real API server and Kafka. Its forms are filled in key by key."""

import asyncio
import re

from playwright.sync_api import Page, expect

from harness.integration.dashboard_page import (
    browse,
    button,
    card,
    expect_no_hidden_columns,
    field,
    make_flights,
    read_spec,
    type_quickly,
    type_slowly,
)
from harness.integration.groups import commit, committed, member
from harness.integration.world import World
from harness.scenarios.flights import FLIGHTS, HOUR, MIDNIGHT
from harness.servers.kafka import KafkaCluster
from sluice.plan.kafka_types import TopicPartition


async def test_every_field_of_a_search_is_passed_on_to_its_replay(here: World, guarded: KafkaCluster) -> None:
    topic = await make_flights(here, guarded)

    def story(page: Page) -> None:
        expect(page.get_by_role("table", name="Records")).to_contain_text("carrier=EV")
        field(page, "From").click()
        type_quickly(page, "2013-03-02T02:00:00Z\t2013-03-02T0")
        type_slowly(page, "6:00:00Z\tcarrier=UA\t\tN\tfl\t")
        type_quickly(page, "value.flight >= 0")
        page.get_by_label("Target topic").click()  # which begins another search
        type_slowly(page, topic[:3])
        type_quickly(page, f"{topic[3:]}-again")
        expect(card(page, "Records")).to_contain_text(re.compile("No record found.*Keys look like N"))
        expect(page.get_by_label("Target topic")).to_be_focused()

        field(page, "Comparison of keys").select_option("prefix")
        field(page, "Expression (CEL)").click()
        for key in ("End", "ArrowLeft"):
            page.keyboard.press(key)
        expect(card(page, "Records").get_by_role("status")).to_contain_text("Found 144 records")
        type_slowly(page, "54")  # at the caret, which the search's answers haven't moved
        field(page, "Name").click()
        page.keyboard.press("Control+a")
        type_quickly(page, "united\n")
        expect(button(page, "Start replay")).to_be_visible()
        expect(card(page, "Replay")).to_contain_text("108 records")
        assert "name: united\n" in card(page, "Manifest").inner_text()
        spec = read_spec(page)
        assert spec["source"]["range"] == {
            "from": {"time": "2013-03-02T02:00:00Z"},
            "to": {"time": "2013-03-02T06:00:00Z"},
        }
        assert (spec["target"], spec["select"]["key"]) == ({"topic": f"{topic}-again"}, {"prefix": ["N"]})
        assert spec["select"]["headers"] == [{"name": "carrier", "exact": ["UA"]}]
        assert re.search(r'"fl".*value\.flight >= 540', spec["select"]["value"]["cel"].replace("'", '"'))

        plot = page.get_by_role("slider")
        expect(page.locator(".match")).to_have_count(18)  # three hours in bars of ten minutes
        for key in ("Home", "PageDown", "PageDown"):
            plot.press(key)
        expect(plot).to_have_attribute("aria-valuetext", "2013-03-02 03:20:00 · 30 offsets · 6 found")
        cut = "(cells) => cells.filter((cell) => cell.scrollWidth > cell.clientWidth).length"
        assert page.locator(".records .tr > :nth-child(-n + 2)").evaluate_all(cut) == 0
        expect(card(page, "Settings")).to_contain_text("retention.ms-1 (no limit)")
        expect(card(page, "Partitions").get_by_text("In sync")).to_have_count(3)
        expect(card(page, "Schema")).to_contain_text('"carrier": {')
        page.set_viewport_size({"width": 390, "height": 800})
        expect(card(page, "Records").get_by_role("columnheader")).to_have_text(["UTC", "Position", "Value"])
        expect_no_hidden_columns(page)

        field(page, "Expression (CEL)").fill("100 / (value.flight - 400) > 0")
        page.keyboard.press("Enter")
        example = card(page, "Records").get_by_role("link", name=re.compile(r"offset \d+ of partition \d"))
        expect(example).to_have_attribute("href", re.compile(rf"/{topic}/\d:\d+$"))
        button(page, "Other (1)").click()
        expect(card(page, "Records").get_by_role("cell").last).to_have_text('{"carrier": "UA", "flight": 400}')
        expect(button(page, "Plan")).to_be_disabled()
        button(page, "Clear").press("Enter")
        expect(field(page, "To")).to_have_value("")
        expect(button(page, "Clear")).to_be_focused()
        page.get_by_role("navigation").get_by_role("link", name="Topics").click()
        page.get_by_role("searchbox").wait_for()
        page.keyboard.press("/")
        type_slowly(page, "againx")
        expect(page.get_by_text("Nothing matches")).to_be_visible()
        page.keyboard.press("Backspace")
        expect(page.get_by_role("table").get_by_role("link")).to_have_text([f"{topic}-again"])
        expect_no_hidden_columns(page)

    await browse(here, f"topics/{topic}", story)


async def test_a_group_is_rewound_to_a_time_of_the_timeline_and_back(here: World, guarded: KafkaCluster) -> None:
    topic, group = await make_flights(here, guarded), f"{here.namespace} <b>board</b>/100%?"
    places = [TopicPartition(topic, number) for number in range(3)]
    before = {place: end - 100 for place, end in (await here.admin.latest_offsets(places)).items()}
    await commit(here, group, before)
    loop = asyncio.get_running_loop()

    def story(page: Page) -> None:
        with member(guarded, group, topic, **{"client.id": "board-0"}):
            page.get_by_role("link", name=group).click()
            expect(page.get_by_role("heading", level=1)).to_have_text(f"Groups / {group}")
            expect(card(page, "Summary")).to_contain_text("Lag300")
            expect(card(page, "Lag by partition").get_by_role("cell", name="100", exact=True)).to_have_count(3)
            expect(card(page, "Members")).to_contain_text(re.compile(f"board-0.*{topic}: 0-2"))

            field(page, "To").click()
            type_slowly(page, "Latest\n")
            expect(button(page, "Start Rewind")).to_be_disabled()
            page.get_by_label("Skip up to 300 records").check()
            expect(button(page, "Start Rewind")).to_be_enabled()

            plot = page.get_by_role("slider", name="Time to rewind to")
            box = plot.bounding_box()
            plot.click(position={"x": box["width"] * 12.05 / 24, "y": 20})
            expect(field(page, "To")).to_have_value("2013-03-02T12:00:00Z")
            expect(button(page, "Start Rewind")).to_have_count(0)
            button(page, "Plan").click()
            expect(card(page, "Rewind")).to_contain_text("Offsets back1,860")
            expect(card(page, "Rewind")).to_contain_text("the Rewind waits up to 10m")
            expect(card(page, "Rewind").get_by_role("cell", name=topic)).to_have_count(3)
            cut = "(cells) => cells.filter((cell) => cell.scrollWidth > cell.clientWidth).length"
            assert card(page, "Rewind").locator(".number").evaluate_all(cut) == 0
            button(page, "Start Rewind").click()
            expect(card(page, "State")).to_contain_text("board-0")
            expect(field(page, "Description")).to_contain_text("Moves to2013-03-02T12:00:00Z")
        expect(card(page, "State").locator("header")).to_contain_text("Completed")
        moved = asyncio.run_coroutine_threadsafe(committed(here, group), loop).result()
        assert sum(moved.values()) == sum(one.timestamp < MIDNIGHT + 12 * HOUR for one in FLIGHTS)
        button(page, "Undo…").click()
        button(page, "Yes, undo it").click()
        expect(card(page, "State").locator("header")).to_contain_text("Undone")

        page.set_viewport_size({"width": 390, "height": 800})
        page.go_back()
        expect(page.locator(".mark.hollow span")).to_contain_text("Rewind was undone")
        lane, name = (page.locator(one).bounding_box() for one in (".lane:has(.mark.hollow)", ".mark.hollow span"))
        assert lane["x"] - 1 <= name["x"] <= lane["x"] + lane["width"] - name["width"] + 1

    await browse(here, "groups", story)
    assert await committed(here, group) == before


async def test_an_unhealthy_object_links_to_its_events_and_its_runbook(here: World) -> None:
    schema = {"format": "Avro", "definition": '{"type": "<b>nothing</b>"}'}
    spec = {"topicName": f"{here.namespace}.broken", "replicas": 1, "schema": schema}
    await here.reconcile(await here.apply("Topic", "broken", spec))
    await here.events.flush()

    def story(page: Page) -> None:
        card(page, "Needs attention").get_by_role("link", name=f"{here.namespace}/broken").click()
        expect(card(page, "Events")).to_contain_text("SchemaInvalid")
        expect(card(page, "What to do")).to_contain_text(f"kubectl -n {here.namespace} describe topics.sluice.dev")
        expect(card(page, "Manifest")).to_contain_text("<b>nothing</b>")
        page.get_by_role("link", name="Troubleshooting").click()
        expect(page.get_by_role("heading", name="SchemaInvalid", exact=True)).to_be_in_viewport()
        page.go_back()
        page.get_by_role("link", name="Runbook").click()
        expect(page.get_by_role("heading", level=1)).to_have_text("SluiceSchemaRefused")
        expect(page.get_by_role("article")).not_to_contain_text(re.compile(r"`|\]\(|\|-"))

        # A person who may not list namespaces types the name.
        scope = {"namespace": here.namespace, "namespaces": None, "clusters": []}
        page.route("**/api/scope?*", lambda route: route.fulfill(json=scope))
        page.reload()
        page.get_by_role("textbox", name="Namespace").click()
        type_quickly(page, "default\n")
        type_slowly(page, "kube-public\n")
        expect(page.get_by_role("main")).to_contain_text("Namespace kube-public, with")
        expect(card(page, "Needs attention")).to_have_count(0)
        expect(card(page, "Clusters of other namespaces")).to_contain_text(f"{here.namespace}/demo")

    await browse(here, "", story)
