"""The manual's site in Chromium. ``open_page`` fails a test on a script error or a request to another host."""

import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from playwright.sync_api import expect

from hack.docs_site.build import add_mermaid, build_site
from harness.builds.cache import ROOT
from harness.scenarios.browser import open_browser, open_page


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    site = tmp_path_factory.mktemp("docs") / "site"
    build_site(ROOT, site)
    add_mermaid(site)
    return site


@pytest.fixture(scope="module")
def origin(site: Path) -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=site)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_every_diagram_is_drawn(site: Path, origin: str) -> None:
    counts = {file: file.read_text(encoding="utf-8").count('<pre class="mermaid">') for file in site.rglob("*.html")}
    with_diagrams = {file.relative_to(site): count for file, count in counts.items() if count}
    assert with_diagrams
    with open_browser() as browser, open_page(browser, f"{origin}/#") as page:
        for path, count in with_diagrams.items():
            page.goto(f"{origin}/{path}")
            # The theme replaces the source with a div only after Mermaid has drawn the diagram without an error.
            expect(page.locator("article div.mermaid")).to_have_count(count)


def test_the_search_finds_the_reference_of_a_field(origin: str) -> None:
    with open_browser() as browser, open_page(browser, f"{origin}/#") as page:
        page.locator(".md-search__button").click()
        page.get_by_placeholder("Search").press_sequentially("allowPartitionIncrease")
        page.locator('a[href*="reference/topic.html"]').first.click()
        expect(page.locator("article h1")).to_contain_text("Topic")


def test_a_search_in_kafkas_words_finds_the_rewind_guide_among_its_first_hits(origin: str) -> None:
    with open_browser() as browser, open_page(browser, f"{origin}/#") as page:
        page.locator(".md-search__button").click()
        page.get_by_placeholder("Search").press_sequentially("reset offsets")
        # Each hit repeats the query in its address, which tells the final hits from those for a part of the query.
        hits = page.locator('ol a[href*="h=reset+offsets"]')
        expect(hits.nth(2)).to_be_visible()
        first_hits = [hits.nth(rank).get_attribute("href") or "" for rank in range(3)]
        assert any("guides/rewind.html" in address for address in first_hits), first_hits


@pytest.mark.parametrize("width", [1440, 400])
def test_long_lines_of_output_remain_inside_their_boxes(origin: str, width: int) -> None:
    with open_browser() as browser, open_page(browser, f"{origin}/#") as page:
        page.set_viewport_size({"width": width, "height": 900})
        # This guide quotes the most output, and its longest lines are wider than any screen.
        page.goto(f"{origin}/docs/guides/incident.html")
        boxes = page.locator("article pre > code")
        assert max(len(line) for text in boxes.all_text_contents() for line in text.splitlines()) > 150
        overflows = boxes.evaluate_all("boxes => boxes.map(box => box.scrollWidth - box.clientWidth)")
        assert set(overflows) == {0}
