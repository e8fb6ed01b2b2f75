"""When an image is built again, and what a killed build leaves."""

import json
import os
import resource
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import pytest

from hack import images
from hack.clean import removable, remove_docker_images
from hack.images import Image, ensure, inputs_hash
from hack.libraries import LEFT_OUT
from harness.builds.builders import JAVA, PYTHON, Base, Docker, modest_limits
from harness.builds.cache import cached_folder, cached_state, locked
from sluice import __version__


class Recorder:
    """A builder that only notes what it is asked for."""

    name = "recorder"

    def __init__(self) -> None:
        self.built: list[list[str]] = []
        self.swept: list[Base] = []

    def sweep(self, base: Base) -> None:
        self.swept.append(base)

    def prepare(self, base: Base) -> None:
        pass

    def build(self, tag: str, base: Base, dockerfile: Path, context: Path, arguments: Mapping[str, str]) -> None:
        self.built.append(sorted(str(file.relative_to(context)) for file in context.rglob("*") if file.is_file()))

    def save(self, tag: str, base: Base, archive: Path) -> None:
        archive.write_text(tag)


@pytest.fixture
def image(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Image:
    monkeypatch.setattr(images, "OUTPUT", tmp_path / "build")
    monkeypatch.setattr(images, "ROOT", tmp_path)
    monkeypatch.setenv("SLUICE_CACHE", str(tmp_path / "cache"))
    images.OUTPUT.mkdir()
    sources = tmp_path / "sources"
    (sources / "__pycache__").mkdir(parents=True)
    (sources / "main.py").write_text("print()")
    (sources / "__pycache__" / "main.pyc").write_text("1")
    (tmp_path / "Dockerfile").write_text("FROM scratch")
    return Image("localhost/sluice/operator:1", PYTHON, tmp_path / "Dockerfile", {"sluice": sources}, {})


def test_an_image_is_built_once_and_again_when_its_sources_change(image: Image) -> None:
    builder = Recorder()
    first = ensure(image, builder)
    assert ensure(image, builder) == first
    assert builder.built == [["sluice/main.py"]]
    (image.files["sluice"] / "main.py").write_text("print(1)")
    assert ensure(image, builder)["inputs"] != first["inputs"]
    assert len(builder.built) == 2


def test_the_images_user_can_read_what_a_strict_umask_keeps_for_its_owner(image: Image) -> None:
    modes: dict[str, int] = {}

    class Looking(Recorder):
        def build(self, tag: str, base: Base, dockerfile: Path, context: Path, arguments: Mapping[str, str]) -> None:
            modes.update((str(path.relative_to(context)), path.stat().st_mode & 0o777) for path in context.rglob("*"))

    before = os.umask(0o077)
    try:
        program = image.files["sluice"] / "bin" / "run"
        program.parent.mkdir()
        program.touch()
        program.chmod(0o700)
        (image.files["sluice"] / "main.py").chmod(0o600)
        ensure(image, Looking())
    finally:
        os.umask(before)
    assert modes == {"sluice": 0o755, "sluice/main.py": 0o644, "sluice/bin": 0o755, "sluice/bin/run": 0o755}
    assert program.stat().st_mode & 0o777 == 0o700, "the checkout stays as it is"


def test_what_is_built_is_said_before_it_begins(image: Image, capsys: pytest.CaptureFixture[str]) -> None:
    class Talking(Recorder):
        def build(self, tag: str, base: Base, dockerfile: Path, context: Path, arguments: Mapping[str, str]) -> None:
            assert f"building {tag} with recorder" in capsys.readouterr().out

    ensure(image, Talking())


def test_docker_adds_nothing_to_an_image_that_kind_cant_load(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "docker").write_text(f'#!/bin/sh\necho "$BUILDX_NO_DEFAULT_ATTESTATIONS $1" > {tmp_path}/log\n')
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    Docker().build("operator:1", PYTHON, tmp_path / "Dockerfile", tmp_path, {})
    assert (tmp_path / "log").read_text() == "1 build\n"


@pytest.mark.parametrize(
    ("hard", "asked"), [(resource.RLIM_INFINITY, "1024:1024"), (20_000, "1024:1024"), (512, "512:512")]
)
def test_buildah_asks_for_no_more_than_root_in_a_container_may_have(
    hard: int, asked: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (100, hard))
    assert f"--ulimit=nofile={asked}" in modest_limits()


def test_what_python_leaves_beside_the_sources_changes_nothing(image: Image) -> None:
    before = inputs_hash(image, "recorder")
    (image.files["sluice"] / "__pycache__" / "main.pyc").write_text("2")
    assert inputs_hash(image, "recorder") == before


def test_a_build_that_fails_leaves_nothing_that_is_taken_for_an_image(image: Image) -> None:
    class Broken(Recorder):
        def save(self, tag: str, base: Base, archive: Path) -> None:
            archive.write_text("half")
            raise RuntimeError("no space left on device")

    with pytest.raises(RuntimeError, match="no space left"):
        ensure(image, Broken())
    assert not image.archive.exists()
    builder = Recorder()
    ensure(image, builder)
    assert builder.built


def test_a_folder_of_the_cache_is_there_whole_or_not_at_all(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SLUICE_CACHE", str(tmp_path))

    def killed(folder: Path) -> None:
        (folder / "half").touch()
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        cached_folder("jars", "1", killed)
    made = cached_folder("jars", "1", lambda folder: (folder / "whole").touch())
    assert sorted(path.name for path in made.iterdir()) == [".stamp", "whole"]
    assert cached_folder("jars", "1", killed) == made, "it is there: nothing is made again"


def test_states_of_a_folder_are_side_by_side_until_one_is_not_asked_for_in_a_week(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SLUICE_CACHE", str(tmp_path))
    one, two = (cached_state("kafka", stamp, lambda folder: None) for stamp in ("11111111aa", "22222222bb"))
    assert one.exists()
    assert two.exists()
    os.utime(one / ".stamp", (0, 0))
    assert cached_state("kafka", "22222222bb", lambda folder: None) == two
    assert not one.exists()
    assert two.exists()


def test_what_a_killed_run_left_in_the_cache_goes_with_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SLUICE_CACHE", str(tmp_path))
    (tmp_path / ".jars.work-killed").mkdir()
    (tmp_path / ".jars-2.work-running").mkdir()
    cached_folder("jars", "1", lambda folder: None)
    assert {path.name for path in tmp_path.iterdir()} == {"jars", ".jars.lock", ".jars-2.work-running"}


def test_what_a_killed_build_left_goes_and_a_build_on_another_base_is_not_disturbed(image: Image) -> None:
    builder = Recorder()
    killed, running = (images.OUTPUT / f".context-{base.name}-x" for base in (PYTHON, JAVA))
    (killed / "libraries").mkdir(parents=True)
    running.mkdir()
    with locked(f"images-{JAVA.name}"):
        images.build_on(PYTHON, builder, [lambda: image])
    assert list(images.OUTPUT.glob(".context-*")) == [running]
    assert builder.swept == [PYTHON]
    assert image.archive.exists()


def test_a_base_with_other_packages_is_not_taken_for_the_one_in_the_cache(image: Image) -> None:
    other = replace(PYTHON, packages=(*PYTHON.packages, "curl"))
    assert other.edition != PYTHON.edition
    assert inputs_hash(replace(image, base=other), "recorder") != inputs_hash(image, "recorder")


WHOLE_PACKAGE = """
import importlib, pkgutil, sys, sluice
for module in pkgutil.walk_packages(sluice.__path__, "sluice."):
    if not module.name.endswith(("__main__", "libcodec")):
        importlib.import_module(module.name)
print(*sys.modules)
"""


def test_no_module_of_sluice_imports_what_is_left_out_of_the_operators_image() -> None:
    done = subprocess.run([sys.executable, "-c", WHOLE_PACKAGE], capture_output=True, text=True, check=True)
    imported = set(done.stdout.split())
    assert {"sluice.handlers.process", "sluice.cli.kubernetes", "kubernetes.aio.client"} <= imported
    assert imported.isdisjoint(LEFT_OUT)


@pytest.mark.parametrize(
    ("folder", "ours"), [("/home/ann/.cache/sluice", True), ("/home/ann", False), ("/", False), ("/src/sluice", False)]
)
def test_a_folder_that_holds_more_than_the_cache_is_not_removed(folder: str, ours: bool) -> None:
    assert removable(Path(folder), Path("/home/ann"), Path("/src/sluice")) is ours


def test_cleaning_removes_only_our_own_images_from_docker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    listed = "localhost/sluice/operator:1 localhost/sluice-fork/operator:1 python:3.11 localhost/sluice/broker:1"
    script = f'case $1 in images) echo {listed} ;; rmi) echo "$@" > {tmp_path}/log ;; esac'
    (tmp_path / "docker").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    remove_docker_images()
    assert (tmp_path / "log").read_text() == "rmi localhost/sluice/operator:1 localhost/sluice/broker:1\n"


def test_images_of_a_previous_version_leave_the_list(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def describe(tag: str) -> dict[str, str]:
        (tmp_path / tag).touch()
        return {"name": f"localhost/sluice/{tag}", "archive": str(tmp_path / tag), "inputs": "0"}

    monkeypatch.setenv("SLUICE_CACHE", str(tmp_path))  # a build that is running may hold the real cache's lock
    monkeypatch.setattr(images, "OUTPUT", tmp_path)
    previous = [describe("operator:0.1.0"), describe("broker:0.1.0-kafka-4.4.0")]
    broker, operator = describe(f"broker:{__version__}-kafka-4.4.0"), describe(f"operator:{__version__}")
    (tmp_path / "images.json").write_text(json.dumps([*previous, broker]))
    images._write_list({operator["name"]: operator})
    assert json.loads((tmp_path / "images.json").read_text()) == [broker, operator]
