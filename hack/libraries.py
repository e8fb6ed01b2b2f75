"""The Python packages of ``requirements.lock``, unpacked for the operator's image."""

import hashlib
import platform
import shutil
import sys
from pathlib import Path
from typing import Final

from harness.builds.builders import GLIBC_MINOR, run
from harness.builds.cache import ROOT, cached_folder
from harness.builds.conda_python import PYTHON_VERSION

LOCK: Final = ROOT / "requirements.lock"
LEFT_OUT: Final = ("kubernetes.client.api", "kubernetes.aio.client.api")
"""Generated clients for each API group. Sluice makes its own requests, and these would add 100 MB to the image."""


def libraries() -> Path:
    """Folder of the packages, each checked against its hash. Raises RuntimeError with uv's words if that fails."""
    processor = platform.machine().replace("arm64", "aarch64")

    def fill(folder: Path) -> None:
        print("fetching the operator's dependencies …", flush=True)
        command = [str(ROOT / "hack" / "uv-install.sh"), sys.executable, "--target", str(folder), "-r", str(LOCK)]
        # The lock file is whole, so nothing is resolved.
        command += ["--require-hashes", "--no-deps", "--only-binary=:all:", f"--python-version={PYTHON_VERSION}"]
        # uv links .venv to its cache, so a file that was edited in .venv would come from there unchecked.
        command += ["--no-cache"]
        run([*command, f"--python-platform={processor}-manylinux_2_{GLIBC_MINOR}"], f"unpacking {LOCK.name}")
        # The scripts in bin name this machine's Python.
        for unused in ("bin", *(name.replace(".", "/") for name in LEFT_OUT)):
            shutil.rmtree(folder / unused)

    made_of = PYTHON_VERSION.encode() + LOCK.read_bytes() + Path(__file__).read_bytes()
    return cached_folder("operator-libraries", hashlib.sha256(made_of).hexdigest(), fill)
