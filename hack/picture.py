"""``make picture``: docs/dashboard.png, from the flights of the running demo.

It shows the dashboard during an incident: one airline's records of some hours are found, and their replay is planned.
"""

import argparse
import json
import sys
from datetime import datetime
from typing import Final
from urllib.parse import urlencode

from playwright.sync_api import expect

from demo.quickstart import CLUSTER, NAMESPACE, ROOT, SOURCE
from harness.scenarios import objects
from harness.scenarios.browser import open_browser, open_page, run_dashboard
from harness.scenarios.environment import connect

PICTURE: Final = ROOT / "docs" / "dashboard.png"
TARGET: Final = "departures-retry"
"""A topic that exists while the picture is taken. The replay into it is only planned."""
SHOWN: Final = {"start": "2013-02-25T08:00Z", "end": "2013-03-05T08:00Z"}
SEARCH: Final = {"from": "2013-03-02T13:00:00Z", "to": "2013-03-03T01:00:00Z", "header": "carrier=UA"}
COLUMNS: Final = "scheduled,carrier,flight,origin,dest,distance,dep_delay,arr_delay"


def main() -> None:
    """Take the picture."""
    parser = argparse.ArgumentParser(prog="make picture", description=__doc__)
    parser.add_argument("--namespace", default=NAMESPACE, help=f"namespace with the Topic {SOURCE}, and its Users")
    parser.add_argument("--cluster", default=CLUSTER, help="name of the MessagingCluster in that namespace")
    options = parser.parse_args()
    kubectl = connect().kubectl.within(options.namespace)
    if kubectl.attempt("get", "topic.sluice.dev", SOURCE).returncode:
        sys.exit(f"namespace {options.namespace} has no Topic {SOURCE}, or Kubernetes doesn't answer: run make demo")
    shown = {end: round(datetime.fromisoformat(time).timestamp() * 1000) for end, time in SHOWN.items()}
    query = urlencode({"cluster": f"{options.namespace}/{options.cluster}", **shown, **SEARCH, "columns": COLUMNS})
    target = objects.topic(TARGET, {"name": options.cluster}, partitions=6, deletionPolicy="Delete")
    kubectl.run("create", "--filename=-", stdin=json.dumps(target))  # fails if the name is taken
    try:
        kubectl.wait_ready("topic.sluice.dev", TARGET)
        with (
            run_dashboard(kubectl) as address,
            open_browser() as browser,
            open_page(browser, address, height=2000, scale=1.5) as page,
        ):
            expect(page.get_by_role("heading", name="Overview")).to_be_visible()
            page.goto(f"{address.partition('#')[0]}#/topics/{SOURCE}?{query}")
            expect(page.get_by_text("(100%)")).to_be_visible()
            page.get_by_label("Target topic").fill(TARGET)
            page.get_by_role("textbox", name="Name").fill("united-saturday")
            page.get_by_role("button", name="Plan", exact=True).click()
            for button in ("Start replay", "Zoom to selection"):
                expect(page.get_by_role("button", name=button)).to_be_enabled()
            expect(page.get_by_role("slider")).to_be_visible()
            expect(page.get_by_text("Who may read and write")).to_be_attached()
            page.get_by_role("heading", level=1).click()  # takes focus and pointer off the button
            replay = page.get_by_role("region", name="Replay", exact=True).bounding_box()
            if replay is None:
                sys.exit("the page doesn't show the form for a replay")
            bottom = replay["y"] + replay["height"]
            page.screenshot(path=PICTURE, clip={"x": 0, "y": 0, "width": 1440, "height": bottom + 13})
    finally:
        kubectl.delete("topic.sluice.dev", TARGET)
    print(PICTURE.relative_to(ROOT))


if __name__ == "__main__":
    main()
