"""What the lock files promise to those who install from them."""

import re
from pathlib import Path

import pytest

from harness.builds.cache import ROOT

IMAGE, MACHINE = ROOT / "requirements.lock", ROOT / "requirements-dev.lock"


def pinned(lock: Path) -> set[str]:
    """Packages with their versions, and with the machines that they are for, if not for all."""
    return set(re.findall(r"^(\S+==.+?) \\$", lock.read_text(), re.MULTILINE))


def test_the_image_holds_the_same_whichever_python_fetches_it() -> None:
    assert not [line for line in pinned(IMAGE) if ";" in line], "pip would judge that by the Python that it runs in"


def test_the_operator_is_tested_with_the_versions_that_the_image_holds() -> None:
    assert {line.partition(" ")[0] for line in pinned(IMAGE)} <= {line.partition(" ")[0] for line in pinned(MACHINE)}


@pytest.mark.parametrize("lock", [IMAGE, MACHINE, ROOT / "hack" / "uv.lock"], ids=lambda lock: lock.name)
def test_no_registry_is_named(lock: Path) -> None:
    assert pinned(lock)
    assert "://" not in lock.read_text()
