"""``make docs``: the manual builds, its links work in the site, and the indexes determine the navigation."""

import re
from html import unescape
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest

from hack.docs_site.build import build_site
from hack.docs_site.navigation import derive_navigation
from hack.docs_site.pages import MERMAID_SCRIPT, ManualError, read_pages
from harness.builds.cache import ROOT


def write_repository(root: Path, files: dict[str, str]) -> Path:
    for name, text in ({"README.md": "# Project\n", "docs/README.md": "# Manual\n"} | files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, encoding="utf-8")
    return root


def find_broken_addresses(site: Path) -> list[str]:
    """Checks the finished HTML, independently of the checks that the build makes on the Markdown."""
    pages = {file: file.read_text(encoding="utf-8") for file in site.rglob("*.html") if file.name != "404.html"}
    anchors = {file: set(re.findall(r' id="([^"]+)"', html)) for file, html in pages.items()}
    broken = []
    for file, html in pages.items():
        for tag, address in set(re.findall(r'<(a|link|script|img) [^>]*?\b(?:href|src)="([^"]*)"', html)):
            parts = urlsplit(unescape(address))
            if parts.netloc:
                works = tag == "a"  # A reader may follow a link to another host, but the site loads nothing from one.
            else:
                target = (file.parent / unquote(parts.path)).resolve() if parts.path else file
                target = target / "index.html" if target.is_dir() else target
                exists = target.is_file() or target == site / MERMAID_SCRIPT  # which only add_mermaid installs
                works = exists and (not parts.fragment or unquote(parts.fragment) in anchors[target])
            if not works:
                broken.append(f"{file.relative_to(site)}: {address}")
    return broken


@pytest.mark.timeout(300)
def test_the_manual_builds_into_a_site_whose_links_work(tmp_path: Path) -> None:
    site = tmp_path.resolve() / "site"
    build_site(ROOT, site)
    assert len(list((site / "docs").rglob("*.html"))) == len(list((ROOT / "docs").rglob("*.md")))
    assert find_broken_addresses(site) == []


@pytest.mark.parametrize(
    ("link", "problem"),
    [
        ("[x](missing.md)", "missing.md: the file doesn't exist"),
        ("[x](../examples/missing.yaml)", "../examples/missing.yaml: the file doesn't exist"),
        ("[x](../README.md#missing)", "../README.md#missing: the file has no heading with this anchor"),
        ("[x](#missing)", "#missing: the file has no heading with this anchor"),
        ("[x](../..)", "../..: the link must be a relative path inside the repository"),
        ("![x](https://example.com/x.png)", "https://example.com/x.png: the site loads no image from another host"),
    ],
)
def test_a_broken_link_fails_the_build(tmp_path: Path, link: str, problem: str) -> None:
    root = write_repository(tmp_path / "repository", {"docs/README.md": f"# Manual\n\n| A |\n|---|\n| {link} |\n"})
    with pytest.raises(ManualError) as failure:
        build_site(root, tmp_path / "site")
    assert str(failure.value) == f"docs/README.md:5: {problem}"
    assert not (tmp_path / "site").exists()


def test_a_page_that_no_index_lists_fails_the_build(tmp_path: Path) -> None:
    root = write_repository(tmp_path / "repository", {"docs/guides/forgotten.md": "# Forgotten\n"})
    with pytest.raises(ManualError, match=r"docs/guides/forgotten\.md: no index links to this page"):
        build_site(root, tmp_path / "site")


def test_markdown_means_the_same_as_on_a_git_host(tmp_path: Path) -> None:
    manual = """# Manual

## 1. The `--to` flag & time_zone

Steps:
1. First
   ```sh
   one

   # two
   ```
   - nested

| Flag |
|---|
| `a \\| b` |

## Again

## Again

[Second](#again-1), [examples](../examples), [workflow](../.github/test.yaml)
"""
    files = {"docs/README.md": manual, "examples/shop/topic.yaml": "kind: Topic\n", ".github/test.yaml": "on: push\n"}
    site = tmp_path.resolve() / "site"
    build_site(write_repository(tmp_path / "repository", files), site)

    html = (site / "docs" / "index.html").read_text(encoding="utf-8")
    assert re.findall(r'<h[12] id="([^"]+)"', html) == ["manual", "1-the---to-flag--time_zone", "again", "again-1"]
    assert re.search(r"<ol>\s*<li>First.*<pre>.*# two.*</pre>.*<ul>\s*<li>nested</li>.*</ol>", html, re.DOTALL)
    assert "<td><code>a | b</code></td>" in html
    assert "Topic" in (site / "source" / "examples" / "shop" / "topic.yaml.html").read_text(encoding="utf-8")
    assert find_broken_addresses(site) == []


def test_the_navigation_follows_the_headings_and_links_of_the_indexes(tmp_path: Path) -> None:
    manual = """# Manual

Start with the [tutorial](tutorial.md), and [install](guides/install.md) later.

## Operate

- [Install](guides/install.md), [a section of another page](guides/replay.md#replay), [fields](reference/topic.md)

### Replays

| Task |
|---|
| [Copy](guides/replay.md), [again](guides/install.md) |

## Nothing new

[Home](../README.md)

## Look it up

[Reference](reference/README.md)
"""
    files = {
        "docs/README.md": manual,
        "docs/reference/README.md": "# Reference\n\n## Kinds\n\n- [Topic](topic.md), [guide](../guides/replay.md)\n",
    }
    for name in ("tutorial", "guides/install", "guides/replay", "reference/topic", "runbooks/down"):
        files[f"docs/{name}.md"] = f"# {Path(name).name.title()}\n"

    assert derive_navigation(read_pages(write_repository(tmp_path, files))) == (
        [
            {"Home": "README.md"},
            {"Manual": "docs/README.md"},
            {"Tutorial": "docs/tutorial.md"},
            {"Operate": [{"Install": "docs/guides/install.md"}, {"Replays": [{"Replay": "docs/guides/replay.md"}]}]},
            {"Look it up": ["docs/reference/README.md", {"Kinds": [{"Topic": "docs/reference/topic.md"}]}]},
            {"Runbooks": [{"Down": "docs/runbooks/down.md"}]},
        ],
        [],
    )
