"""Current code can import the modules of an earlier release, although they have moved since."""

from harness.scenarios.environment import ROOT
from harness.scenarios.moved_modules import list_moved_modules
from tests.support.released_code import run_in_release


def test_every_current_name_is_that_of_a_module():
    package = ROOT / "operator" / "sluice"
    files = [package / f"{name.replace('.', '/')}.py" for name in list_moved_modules(package)]
    assert [file for file in files if not file.exists()] == []


def test_a_current_name_stands_for_the_module_that_the_release_itself_imports():
    def find_names(names):
        import importlib

        return [importlib.import_module(name).__name__ for name in names]

    current = ["sluice.archive.format.packs", "sluice.archive.store.interface", "sluice.archive.store.cloud_store"]
    previous = ["sluice.archive.packs", "sluice.archive.store", "sluice.archive.cloud_store"]
    assert run_in_release(find_names, current) == previous
