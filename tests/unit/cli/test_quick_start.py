"""What makes commands start sooner changes nothing of what they do."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import pytest
from typer.testing import CliRunner

from sluice.cli.main import app
from sluice.cli.quick_start import defer_package, narrow_commands

_IMPORTS = """
import sys
from sluice.cli.quick_start import prepare_quick_start
prepare_quick_start()
import sluice.browse.access, sluice.cli.browse.search, sluice.cli.kubernetes
print(*sys.modules)
import sluice.browse.producing, sluice.kafka.admin.client
from kafka import KafkaProducer
"""


@pytest.fixture
def shop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "__init__.py").write_text("from shop.stock import COUNT")
    (tmp_path / "shop" / "stock.py").write_text("COUNT = 3")
    (tmp_path / "shop" / "prices.py").write_text("PRICE = 5")
    monkeypatch.syspath_prepend(tmp_path)
    yield
    for name in ("shop", "shop.stock", "shop.prices"):
        sys.modules.pop(name, None)


@pytest.mark.usefixtures("shop")
def test_a_deferred_package_runs_its_init_only_for_its_own_names() -> None:
    defer_package("shop")
    assert __import__("shop", fromlist=["prices"]).prices.PRICE == 5
    assert "shop.stock" not in sys.modules
    assert import_module("shop").COUNT == 3
    assert not hasattr(import_module("shop"), "nothing")


def test_a_search_imports_neither_other_kinds_nor_other_clients_and_these_still_load() -> None:
    done = subprocess.run([sys.executable, "-c", _IMPORTS], capture_output=True, text=True, check=True)
    unused = {"sluice.api.cluster", "sluice.api.replay", "kafka.admin", "kafka.consumer", "kubernetes.client", "numpy"}
    assert unused.isdisjoint(done.stdout.split())


@pytest.mark.parametrize("line", ["topic search -h", "topic ls", "let-go -h", "import", "version", "grep", "-n a user"])
def test_a_narrowed_program_answers_as_the_whole_one(line: str) -> None:
    whole, narrowed = (CliRunner().invoke(one, line) for one in (app, narrow_commands(app, line.split())))
    assert (narrowed.exit_code, narrowed.output) == (whole.exit_code, whole.output)
