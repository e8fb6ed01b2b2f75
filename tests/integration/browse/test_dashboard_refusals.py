"""A refused replay on the dashboard's page, in Chromium with a real API server and Kafka."""

from playwright.sync_api import Page, expect

from harness.integration.dashboard_page import browse, button, card, field, make_flights, read_spec
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster


async def test_a_refused_replay_can_start_only_while_its_risk_is_accepted(here: World, guarded: KafkaCluster) -> None:
    topic = await make_flights(here, guarded)

    def story(page: Page) -> None:
        risk = page.get_by_role("checkbox", name="Accept the risk OffsetLooksLikeTime")
        page.get_by_label("Target topic").fill(f"{topic}-again")
        button(page, "Plan").click()
        expect(card(page, "Replay").get_by_role("alert")).to_contain_text("no offset 20130302")
        expect(button(page, "Start replay")).to_have_count(0)

        risk.check()
        expect(button(page, "Start replay")).to_be_visible()
        assert read_spec(page)["accept"] == ["OffsetLooksLikeTime"]

        field(page, "Name").fill("another")
        button(page, "Plan").click()
        expect(risk).not_to_be_checked()
        expect(button(page, "Start replay")).to_have_count(0)

    await browse(here, f"topics/{topic}?to=offset:20130302", story)
