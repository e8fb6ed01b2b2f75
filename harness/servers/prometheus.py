"""A real Prometheus on loopback, which scrapes what a test serves."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlencode
from urllib.request import urlopen

from harness.local_kubernetes.embedded import binaries
from harness.processes.lifecycle import Process
from harness.waiting import wait_until

_CONFIG = """\
global:
  scrape_interval: 1s
  scrape_timeout: 1s
  evaluation_interval: 1s
scrape_configs:
  - job_name: test
    honor_labels: true
    static_configs:
      - targets: ["{target}"]
"""


def ask(address: str, query: str, timeout: float = 60) -> list[float]:
    """What a query gives now, one value for each series. Raises OSError if it is refused, or nobody answers."""
    with urlopen(f"{address}/api/v1/query?{urlencode({'query': query})}", timeout=timeout) as answer:  # noqa: S310
        return [float(series["value"][1]) for series in json.load(answer)["data"]["result"]]


def values(address: str, query: str) -> list[float]:
    """As `ask`, but without values in the place of an error."""
    try:
        return ask(address, query, timeout=10)
    except OSError:
        return []


@contextmanager
def prometheus(folder: Path, port: int, target: str, more: str = "") -> Iterator[None]:
    """Prometheus at ``port``, once it has scraped ``target`` (``host:port``). ``more`` stands below in its config."""
    folder.mkdir()
    (folder / "prometheus.yml").write_text(_CONFIG.format(target=target) + more)
    command = [str(binaries.prometheus()), f"--config.file={folder / 'prometheus.yml'}"]
    command += [f"--storage.tsdb.path={folder / 'data'}", f"--web.listen-address=127.0.0.1:{port}"]
    process = Process(command, folder / "log")
    try:
        wait_until(
            lambda: values(f"http://127.0.0.1:{port}", 'up{job="test"}') == [1.0], f"a first scrape (log: {folder})"
        )
        yield
    finally:
        process.kill()
