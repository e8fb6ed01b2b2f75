"""The file systems of the local Kubernetes' class ``limited``, without that Kubernetes."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from harness.local_kubernetes.embedded import volumes
from tests.support.volumes import DISKS

pytestmark = pytest.mark.skipif(not DISKS, reason="only root can mount volumes")


@pytest.fixture
def folder(tmp_path: Path) -> Iterator[Path]:
    (path := tmp_path / "pvc-1").mkdir()
    yield path
    subprocess.run(["umount", str(path)], check=True)


def _build_claim(capacity: str, wanted: str) -> dict[str, Any]:
    spec = {"storageClassName": volumes.LIMITED, "resources": {"requests": {"storage": wanted}}}
    return {"spec": spec, "status": {"phase": "Bound", "capacity": {"storage": capacity}}}


def test_a_small_volume_that_is_full_grows_under_an_open_file(folder: Path) -> None:
    volumes.make_file_system(folder, 2**20)
    with (folder / "log").open("wb", buffering=0) as log:
        volumes.fill(folder)
        with pytest.raises(OSError, match="No space left"):
            log.write(b"x")
        assert volumes.expand(_build_claim("1Mi", "1Mi"), folder) is None
        assert volumes.expand(_build_claim("1Mi", "1Gi"), folder) == {"capacity": {"storage": "1Gi"}}
        assert log.write(os.urandom(2**21)) == 2**21
    assert shutil.disk_usage(folder).total == 2**30


def test_the_expansion_of_a_large_volume_is_refused_once(folder: Path) -> None:
    volumes.make_file_system(folder, 2**30)
    claim = _build_claim("1Gi", "2Gi")
    refusal = volumes.expand(claim, folder)
    assert refusal is not None
    assert refusal["conditions"][0]["type"] == "ControllerResizeError"
    assert volumes.expand(claim | {"status": claim["status"] | refusal}, folder) is None
