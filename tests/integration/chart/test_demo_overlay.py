"""The demo's overlay keeps the brokers' external address when it is applied again."""

import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from demo import quickstart
from harness.local_kubernetes.embedded import binaries
from harness.scenarios.objects import QUICK_START


def test_the_overlay_is_the_quickstart_with_the_address_of_the_host(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(quickstart.QUICKSTART, tmp_path / quickstart.QUICKSTART.relative_to(quickstart.ROOT))
    for name in ("QUICKSTART", "OVERLAY", "ROOT"):
        monkeypatch.setattr(quickstart, name, tmp_path / getattr(quickstart, name).relative_to(quickstart.ROOT))

    def built(folder: Path) -> list[Any]:
        command = [str(binaries.kubectl()), "kustomize", str(folder)]
        text = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        return list(yaml.safe_load_all(text.replace("advertisedHost: 127.0.0.1", "advertisedHost: unset")))

    bodies = built(quickstart.write_overlay("10.244.0.1"))
    [cluster] = [body for body in bodies if body["kind"] == "MessagingCluster"]
    assert cluster["spec"].pop("deletionPolicy") == "Delete", "one command deletes the demo's namespace"
    overlaid = str(bodies)
    assert "unset" not in overlaid
    plain = str(built(quickstart.QUICKSTART)).replace("unset", "10.244.0.1")
    assert overlaid == plain.replace("'heap': '320m'", f"'heap': '320m', 'options': ['{QUICK_START}']")
