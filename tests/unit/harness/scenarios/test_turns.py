"""No worker touches Kubernetes while a scenario runs that stops the API server or takes a machine away."""

import os
import subprocess
import sys

from harness.builds.cache import ROOT

CONFTEST = """
import fcntl

import pytest

from harness.scenarios.turns import LOCK, alone_if_marked, pytest_runtest_protocol
from harness.builds.cache import cache_folder


def others_may(how):
    with (cache_folder() / f".{LOCK}.lock").open("w") as lock:
        try:
            fcntl.flock(lock, how | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True


def tell(what):
    held = "free" if others_may(fcntl.LOCK_EX) else "shared" if others_may(fcntl.LOCK_SH) else "alone"
    with (cache_folder() / "told").open("a") as told:
        print(f"{what}: {held}", file=told)


def telling(scope):
    @pytest.fixture(scope=scope)
    def fixture():
        tell(f"{scope} starts")
        yield
        tell(f"{scope} ends")

    return fixture


of_session, of_module, of_function = map(telling, ("session", "module", "function"))


@pytest.hookimpl(wrapper=True)
def pytest_runtestloop(session):
    for item, following in zip(session.items, [*session.items[1:], None]):
        item.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
        tell(f"after {item.name}")
    session.items = []
    return (yield)
"""
ORDINARY = """
def test_first(of_session, of_module): ...
def test_second(of_module): ...
"""
DESTRUCTIVE = """
import pytest

@pytest.mark.alone
def test_destructive(of_module, of_function): ...
"""


def test_fixtures_of_every_scope_start_and_end_under_the_lock_and_a_module_keeps_it_between_its_tests(tmp_path):
    for name, text in {"conftest": CONFTEST, "test_a": ORDINARY, "test_b": DESTRUCTIVE}.items():
        (tmp_path / f"{name}.py").write_text(text)
    environment = os.environ | {"SLUICE_CACHE": str(tmp_path), "PYTHONPATH": str(ROOT)}
    environment |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run([sys.executable, "-m", "pytest"], cwd=tmp_path, env=environment, check=False)
    assert done.returncode == 0
    assert (tmp_path / "told").read_text().splitlines() == [
        "session starts: shared",
        "module starts: shared",
        "after test_first: shared",
        "module ends: shared",
        "after test_second: free",
        "module starts: shared",
        "function starts: alone",
        "function ends: alone",
        "module ends: alone",
        "session ends: alone",
        "after test_destructive: free",
    ]
