"""An earlier release, made from the repository's history: its chart with the CRDs, and its images."""

import json
import platform
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import pytest

from harness.builds.cache import cached_folder
from harness.scenarios.environment import ROOT, load_command, run

FIRST: Final = "e05a022"
"""Commit of release 0.1.0."""
SECOND: Final = "68f1530"
"""Commit of release 0.2.0, which added snapshots, logins, holds, deletion windows and erasures."""
THIRD: Final = "a59a791f"
"""Commit of release 0.3.0, which added Archives and restores, with format 1 of an archive and of a restore's record."""
FOURTH: Final = "6dc17d0b"
"""Commit of release 0.4.0, which added standbys, with format 1 of handovers, a standby's record and its offset map."""
FIFTH: Final = "b091b28b"
"""Commit of release 0.5.0, which added listeners without authentication, and tails of restore points."""
SIXTH: Final = "951df9849"
"""Commit of release 0.6.0, which added only fields to the stored formats."""
RELEASES: Final = (FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH)
PREVIOUS: Final = RELEASES[-1]
"""The only release from which a running installation can be upgraded."""
VERSIONS: Final = {FIRST: "0.1.0", SECOND: "0.1.0", THIRD: "0.1.0", FOURTH: "0.4.0", FIFTH: "0.5.0", SIXTH: "0.6.0"}
"""The version that each release reports, and has in the tags of its images."""
_CHART: Final = "helm/sluice"
_IMAGES: Final = "build/images"
_CODECS: Final = {
    FIRST: ("replay/record_codec.c",),
    SECOND: ("worker/records/codec.c",),
    THIRD: ("kafka/records/codec.c", "kafka/records/avro.c"),
    FOURTH: ("kafka/records/codec.c", "kafka/records/avro.c"),
    FIFTH: ("kafka/records/codec.c", "kafka/records/avro.c", "kafka/records/keys.c"),
    SIXTH: ("kafka/records/codec.c", "kafka/records/avro.c", "kafka/records/keys.c"),
}


@dataclass(frozen=True)
class Release:
    """The chart and the built images of a release."""

    folder: Path
    version: str

    @property
    def chart(self) -> Path:
        """The chart as it was released."""
        return self.folder / _CHART

    @property
    def values(self) -> Mapping[str, Any]:
        """The chart's values that name the image."""
        return {"image": {"tag": self.version}}

    @property
    def archives(self) -> list[Path]:
        """The files of the images."""
        return [self.folder / image["archive"] for image in self._list_images()]

    def _list_images(self) -> list[dict[str, str]]:
        return list(json.loads((self.folder / _IMAGES / "images.json").read_text()))


def is_known(commit: str) -> bool:
    """Whether this checkout has the commit: a shallow clone hasn't."""
    command = ["git", "cat-file", "-e", f"{commit}^{{commit}}"]
    return subprocess.run(command, cwd=ROOT, capture_output=True, check=False).returncode == 0


def release(commit: str) -> Release:
    """The release of a commit. Building it takes minutes, and a release never changes, so it is kept in the cache."""
    version = VERSIONS[commit]
    folder = cached_folder(f"release-{commit}", version, partial(_build, commit))
    return Release(folder, version)


def load_release(commit: str) -> Release:
    """Build a release's images, and load them onto the Kubernetes nodes."""
    if not is_known(commit):
        pytest.skip(f"this checkout doesn't have commit {commit}: git fetch --unshallow")
    built = release(commit)
    run(load_command(*built.archives))
    return built


def _build(commit: str, target: Path) -> None:
    """Build a release's images with its own tools, and put them into ``target`` with its chart."""
    folder = ROOT / "build" / "releases" / commit
    shutil.rmtree(folder, ignore_errors=True)
    unpack_release(commit, folder)
    run([sys.executable, "-m", "hack.images", "operator", "broker:default"], folder=folder, timeout=1800)
    for part in (_CHART, _IMAGES):
        (target / part).parent.mkdir()
        shutil.move(folder / part, target / part)
    shutil.rmtree(folder)


def find_release_code(commit: str) -> Path:
    """The folder in the cache with the files of a release."""
    folder = cached_folder(f"release-code-{commit}", commit, lambda work: unpack_release(commit, work / "code"))
    return (folder / "code").resolve()


def unpack_release(commit: str, folder: Path) -> None:
    """Create a folder with the files of a release, and with the compiled library of its workers."""
    done = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=True)
    folder.mkdir(parents=True)
    subprocess.run(["tar", "--extract", "--no-same-owner"], cwd=folder, input=done.stdout, check=True)
    _compile([folder / "operator" / "sluice" / source for source in _CODECS[commit]])


def _compile(sources: Sequence[Path]) -> None:
    """Compile the workers' library, as `make venv` does. It is named after the first source."""
    target = f"--target={platform.machine().replace('arm64', 'aarch64')}-linux-gnu"
    command = [sys.executable, "-m", "ziglang", "cc", "-O3", "-shared", "-fPIC", "-s", target]
    run([*command, "-o", str(sources[0].with_name(f"lib{sources[0].stem}.so")), *map(str, sources)])
