"""Builds the images: ``python -m hack.images [operator] [broker] [broker:VERSION]``; all of them unless some are named.

The version ``default`` is that of a cluster that names none.

Writes ``build/images/<image>.tar`` (for ``ctr -n k8s.io images import`` and ``kind load image-archive``) and
``build/images/images.json``: a list of ``{"name", "archive", "inputs"}``, where ``inputs`` is a hash that changes when
what the image is made of does. An image whose inputs haven't changed isn't built again.
"""

import hashlib
import json
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from hack.libraries import libraries
from harness.builds.builders import JAVA, PYTHON, Base, Builder, find_builder
from harness.builds.cache import ROOT, locked
from harness.builds.jars import broker_jars
from harness.go_programs.supervisor import supervisor
from harness.local_kubernetes.progress import step
from harness.local_kubernetes.state import ClusterError

sys.path.insert(0, str(ROOT / "operator"))

from sluice import __version__
from sluice.versions import DEFAULT_KAFKA_VERSION, KAFKA_VERSIONS

OUTPUT = ROOT / "build" / "images"
CODEC = ROOT / "operator" / "sluice" / "kafka" / "records" / "libcodec.so"
REPOSITORY = "localhost/sluice"


@dataclass(frozen=True)
class Image:
    """An image and what it is made of."""

    name: str
    base: Base
    dockerfile: Path
    files: dict[str, Path]
    """Files and folders of the build context by their names there."""
    arguments: dict[str, str]

    @property
    def archive(self) -> Path:
        return OUTPUT / (self.name.removeprefix(f"{REPOSITORY}/").replace(":", "-") + ".tar")


def operator_image() -> Image:
    """The operator: locked packages below, Sluice's sources on top.

    Raises:
        RuntimeError: what the replay worker needs isn't compiled.
    """
    folder = ROOT / "operator_image"
    if not CODEC.exists():
        raise RuntimeError(f"{CODEC.relative_to(ROOT)} is missing, without which no replay runs: run `make venv`")
    files = {"libraries": libraries(), "sluice": ROOT / "operator" / "sluice", "entrypoint": folder / "entrypoint"}
    return Image(f"{REPOSITORY}/operator:{__version__}", PYTHON, folder / "Dockerfile", files, {})


def broker_image(kafka: str) -> Image:
    """A Kafka node of version ``kafka``."""
    folder = ROOT / "broker_image"
    files = {"jars": broker_jars(kafka), "supervisor": supervisor()}
    files |= {
        path.name: path for path in (*folder.glob("*.sh"), folder / "log4j2.properties", folder / "java.security")
    }
    name = f"{REPOSITORY}/broker:{__version__}-kafka-{kafka}"
    return Image(name, JAVA, folder / "Dockerfile", files, {"KAFKA_VERSION": kafka})


def _contents(path: Path) -> Iterable[tuple[str, Path]]:
    """Files under ``path`` by relative name, without what Python and we leave beside them."""
    if path.is_file():
        yield "", path
        return
    for file in sorted(path.rglob("*")):
        if file.is_file() and "__pycache__" not in file.parts and file.name != ".stamp":
            yield str(file.relative_to(path)), file


def inputs_hash(image: Image, builder: str) -> str:
    """A hash over all that goes into the image."""
    digest = hashlib.sha256()

    def add(*words: str) -> None:
        digest.update("\0".join(words).encode() + b"\n")

    add(image.name, builder, image.base.edition, json.dumps(image.arguments, sort_keys=True))
    for name, path in {"Dockerfile": image.dockerfile, **image.files}.items():
        for relative, file in _contents(path):
            executable = str(bool(file.stat().st_mode & 0o100))
            add(name, relative, executable, hashlib.sha256(file.read_bytes()).hexdigest())
    return digest.hexdigest()[:16]


def _make_context(image: Image, context: Path) -> None:
    """Files get the modes that they have in the image, whose user is another than the one who made the checkout."""
    for name, path in image.files.items():
        for relative, file in _contents(path):
            target = context / name / relative if relative else context / name
            target.parent.mkdir(parents=True, exist_ok=True)
            found = file.stat().st_mode & 0o777
            wanted = 0o755 if found & 0o100 else 0o644
            if found != wanted or not _linked(file, target):
                shutil.copyfile(file, target)
                target.chmod(wanted)
    for folder in context.rglob("*/"):
        folder.chmod(0o755)


def _linked(file: Path, target: Path) -> bool:
    try:
        os.link(file, target)
    except OSError:  # the cache is on another file system
        return False
    return True


def ensure(image: Image, builder: Builder) -> dict[str, str]:
    """Build ``image`` unless its archive is there already; its line of ``images.json``."""
    inputs = inputs_hash(image, builder.name)
    stamp = image.archive.with_suffix(".inputs")
    if image.archive.exists() and stamp.exists() and stamp.read_text() == inputs:
        print(f"{image.name}: unchanged")
    else:
        stamp.unlink(missing_ok=True)
        with step(f"building {image.name} with {builder.name}"):
            with tempfile.TemporaryDirectory(prefix=f".context-{image.base.name}-", dir=OUTPUT) as context:
                _make_context(image, Path(context))
                builder.build(image.name, image.base, image.dockerfile, Path(context), image.arguments)
            half = image.archive.with_suffix(".half")
            half.unlink(missing_ok=True)
            builder.save(image.name, image.base, half)
        half.rename(image.archive)
        stamp.write_text(inputs)
        print(f"{image.name}: {image.archive.stat().st_size // 1_000_000} MB", flush=True)
    return {"name": image.name, "archive": str(image.archive.relative_to(ROOT)), "inputs": inputs}


def build_on(base: Base, builder: Builder, recipes: Iterable[Callable[[], Image]]) -> list[dict[str, str]]:
    """`ensure` images of one base in turn; builds on another base may run meanwhile, also in another process."""
    OUTPUT.mkdir(parents=True, exist_ok=True)
    with locked(f"images-{base.name}"), ThreadPoolExecutor(1) as beside:
        # What a killed run left: with the lock held, nobody's build is disturbed.
        for context in OUTPUT.glob(f".context-{base.name}-*"):
            shutil.rmtree(context, ignore_errors=True)
        builder.sweep(base)
        prepared = beside.submit(builder.prepare, base)
        images = [recipe() for recipe in recipes]  # they fetch and compile what goes into the images
        prepared.result()
        return [ensure(image, builder) for image in images]


def main(arguments: list[str]) -> int:
    """Build what ``arguments`` name."""
    brokers = {f"broker:{version}": version for version in KAFKA_VERSIONS}
    named = {f"broker:{DEFAULT_KAFKA_VERSION}" if name == "broker:default" else name for name in arguments}
    wanted = named or {"operator", "broker"}
    if unknown := wanted - {"operator", "broker", *brokers}:
        there = ", ".join(("operator", "broker", *brokers))
        print(f"unknown image {', '.join(sorted(unknown))}: there are {there}", file=sys.stderr)
        return 2
    recipes: dict[Base, list[Callable[[], Image]]] = {
        JAVA: [partial(broker_image, version) for name, version in brokers.items() if wanted & {"broker", name}],
        PYTHON: [operator_image] if "operator" in wanted else [],
    }
    try:
        builder = find_builder()
        with ThreadPoolExecutor() as beside:
            runs = [beside.submit(build_on, base, builder, made) for base, made in recipes.items() if made]
        _write_list({line["name"]: line for run in runs for line in run.result()})
    except (RuntimeError, ClusterError) as error:
        print(f"images: {error}", file=sys.stderr)
        return 1
    return 0


def _is_current(line: dict[str, str]) -> bool:
    """Whether an image is still there, and has today's version: scenarios take the first operator that is listed."""
    tag = line["name"].rpartition(":")[2]
    return tag.partition("-kafka-")[0] == __version__ and (ROOT / line["archive"]).exists()


def _write_list(built: dict[str, dict[str, str]]) -> None:
    target = OUTPUT / "images.json"
    with locked("images"):
        known = {line["name"]: line for line in json.loads(target.read_text())} if target.exists() else {}
        lines = [line for line in (known | built).values() if _is_current(line)]
        half = target.with_suffix(".half")
        half.write_text(json.dumps(lines, indent=2) + "\n")
        half.rename(target)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
