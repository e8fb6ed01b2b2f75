"""Runs Zensical on the converted pages, and adds Mermaid to the site."""

import hashlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

import yaml

from hack.docs_site.navigation import derive_navigation
from hack.docs_site.pages import MERMAID_SCRIPT, ManualError, PageWriter, read_pages
from harness.builds.cache import ROOT, cached_state

_HERE: Final = Path(__file__).parent
_LOGO: Final = ROOT / "operator" / "sluice" / "cli" / "dashboard" / "page" / "logo.svg"


def build_site(root: Path, site: Path) -> None:
    """Build the manual of the repository ``root``, and replace the directory ``site`` with the result.

    Diagrams are drawn only after ``add_mermaid``, which is a separate step because it needs npm.

    Raises:
        ManualError: a link is broken, no index lists a page, or Zensical reported a warning.
    """
    pages = read_pages(root)
    with tempfile.TemporaryDirectory(prefix="sluice-docs-") as directory:
        work = Path(directory)
        problems = PageWriter(root, pages, work / "pages").write_all()
        navigation, unlisted = derive_navigation(pages)
        problems += [f"{page}: no index links to this page, so it has no place in the navigation" for page in unlisted]
        if problems:
            raise ManualError("\n".join(problems))

        assets = work / "pages" / "assets"
        assets.mkdir()
        shutil.copy(_HERE / "site.css", assets)
        shutil.copy(_LOGO, assets)
        config = yaml.safe_load((_HERE / "zensical.yml").read_text(encoding="utf-8"))
        config |= {"docs_dir": "pages", "site_dir": "site", "nav": navigation}
        (work / "zensical.yml").write_text(yaml.safe_dump(config, sort_keys=False), encoding="utf-8")
        command = [sys.executable, "-m", "zensical", "build", "--strict", "--config-file", "zensical.yml"]
        result = subprocess.run(command, cwd=work, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if result.returncode != 0:
            raise ManualError(result.stdout)

        if site.exists():
            shutil.rmtree(site)
        shutil.copytree(work / "site", site)


def add_mermaid(site: Path) -> None:
    """Copy Mermaid and its licence into the site. The theme would otherwise load Mermaid from another host."""

    def install(work: Path) -> None:
        subprocess.run([ROOT / "hack" / "setup.sh", "node"], check=True)
        for name in ("package.json", "package-lock.json"):
            shutil.copy(_HERE / name, work)
        # `npm ci` checks the package against the hash in the lock file.
        options = ["--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier", "--loglevel=error"]
        subprocess.run(["npm", "ci", "--prefix", work, *options], check=True, stdout=subprocess.DEVNULL)

    stamp = hashlib.sha256((_HERE / "package-lock.json").read_bytes()).hexdigest()
    package = cached_state("mermaid", stamp, install) / "node_modules" / "@mermaid-js" / "tiny"
    shutil.copy(package / "dist" / "mermaid.tiny.js", site / MERMAID_SCRIPT)
    shutil.copy(package / "LICENSE", site / f"{MERMAID_SCRIPT}.LICENSE")
