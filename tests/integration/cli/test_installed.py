"""Sluice as pip installs it, away from the checkout: the plugin, and a worker that copies records."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.builds.cache import ROOT, cache_folder
from harness.integration.replay import arrived, fill, make_replay, make_topic
from harness.servers.kafka import KafkaCluster

PACKAGED = ("pyproject.toml", "setup.py", "MANIFEST.in", "README.md", "operator")


def packages() -> dict[str, str]:
    """Where uv has packages from: pip's registry, if one is set, as in hack/setup.sh."""
    command = [sys.executable, "-m", "pip", "config", "get", "global.index-url"]
    said = subprocess.run(command, capture_output=True, text=True).stdout.strip()
    index = os.environ.get("UV_DEFAULT_INDEX") or os.environ.get("PIP_INDEX_URL") or said
    return {"UV_CACHE_DIR": str(cache_folder() / "uv")} | ({"UV_DEFAULT_INDEX": index} if index else {})


@pytest.fixture(scope="module", params=["git", "wheel"])
def programs(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Folder of the programs in an environment that has what `pip install` brings, and nothing else."""
    folder = tmp_path_factory.mktemp("installed")
    uv = str(Path(sys.executable).parent / "uv")
    source = folder / "source"
    source.mkdir()
    for name in PACKAGED:
        if (ROOT / name).is_dir():
            shutil.copytree(
                ROOT / name, source / name, ignore=shutil.ignore_patterns("*.so", "*.egg-info", "__pycache__")
            )
        else:
            shutil.copy(ROOT / name, source / name)
    if request.param == "git":
        for words in ("init -q", "add .", "-c user.name=test -c user.email=test@example.com commit -q -m all"):
            run("git", *words.split(), folder=source)
        package, path = f"git+file://{source}", os.environ["PATH"]
    else:
        run(uv, "build", "-q", "--wheel", "--python", sys.executable, folder=source, **packages())
        [wheel] = (source / "dist").glob("*.whl")
        package, path = str(wheel), ""  # no compiler can be found
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", str(folder / "venv")], check=True)
    # The versions that are locked: what others bring tomorrow isn't tested here.
    locked = folder / "locked.txt"
    lines = (ROOT / "requirements.lock").read_text().splitlines()
    locked.write_text("\n".join(line.split(" ")[0] for line in lines if "==" in line))
    install = (uv, "pip", "install", "-q", "--python", folder / "venv", "-c", locked, package)
    run(*install, folder=folder, PATH=path, **packages())
    shutil.rmtree(source)
    yield folder / "venv" / "bin"
    shutil.rmtree(folder)


def run(*command: object, folder: Path, **more: str) -> str:
    """Without anything of the checkout in its way."""
    environment = {name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "VIRTUAL_ENV")}
    environment |= more
    done = subprocess.run([str(part) for part in command], cwd=folder, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_plugin_prints_its_version_and_the_options_of_a_replay(programs: Path, tmp_path: Path) -> None:
    assert run(programs / "kubectl-sluice", "version", folder=tmp_path).strip() == "0.7.0"
    assert "Usage: kubectl sluice topic" in run(programs / "kubectl-sluice", "topic", "--help", folder=tmp_path)
    assert "--rewind" in run(programs / "kubectl-sluice", "replay", "create", "--help", folder=tmp_path)


def test_the_package_has_every_file_of_the_dashboards_page(programs: Path) -> None:
    [installed] = programs.parent.glob("lib/*/site-packages/sluice/cli/dashboard/page")
    written = ROOT / "operator" / "sluice" / "cli" / "dashboard" / "page"
    assert (installed / "index.html").exists()
    assert {file.name for file in installed.iterdir()} == {file.name for file in written.iterdir()}


def test_a_worker_copies_every_record(programs: Path, broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker, 1), make_topic(broker, 1)
    fill(broker, source, 1000, 1, "lz4")
    replay = make_replay(broker, tmp_path, source, target)
    replay.save()
    options = ["--plan", tmp_path / "plan.json", "--credentials", tmp_path, "--shard", 0]
    said = run(programs / "sluice", "replay-worker", *options, folder=tmp_path)
    assert json.loads(said.splitlines()[-1])["records"] == 1000
    arrived(broker, source, target)
