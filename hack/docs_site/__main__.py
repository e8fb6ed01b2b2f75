"""``python -m hack.docs_site``: builds the site into ``build/site``."""

import sys

from hack.docs_site.build import add_mermaid, build_site
from hack.docs_site.pages import ManualError
from harness.builds.cache import ROOT


def main() -> None:
    site = ROOT / "build" / "site"
    try:
        build_site(ROOT, site)
    except ManualError as error:
        sys.exit(f"docs: the site was not built:\n{error}")
    add_mermaid(site)
    print("The site is in build/site. To read it at http://127.0.0.1:8000, run:")
    print("  python3 -m http.server --bind 127.0.0.1 --directory build/site 8000")


if __name__ == "__main__":
    main()
