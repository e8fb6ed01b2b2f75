"""Python from conda-forge, for the base image that is made without Docker. Debian's stable release has an older one."""

import asyncio
import shutil
from pathlib import Path
from typing import Final

from harness.builds.cache import ROOT, cache_folder

PYTHON_VERSION: Final = (ROOT / ".python-version").read_text().strip()
PREFIX: Final = "/opt/python"
"""Its folder in the image."""
_UNUSED: Final = ("include", "man", "share/doc", "share/info", "share/man")


def install_python(folder: Path) -> None:
    """Fill a folder that the image will have at `PREFIX`. Raises RuntimeError if the packages can't be fetched."""
    try:
        asyncio.run(_install(folder))
    except Exception as error:  # rattler has a class for each kind, and no common one
        raise RuntimeError(f"Python {PYTHON_VERSION} can't be fetched from conda-forge: {error}") from error
    for name in _UNUSED:
        if (folder / name).exists():
            shutil.rmtree(folder / name)


async def _install(folder: Path) -> None:
    from rattler import Gateway, VirtualPackage, install, solve

    cache = cache_folder() / "conda"
    # The other builds of this version are free-threaded, and need other wheels.
    wanted = f"python {PYTHON_VERSION}.* *_cp{PYTHON_VERSION.replace('.', '')}"
    gateway = Gateway(cache_dir=cache / "index")
    packages = await solve(["conda-forge"], [wanted], gateway=gateway, virtual_packages=VirtualPackage.detect())
    await install(packages, folder, cache / "packages", show_progress=False, alternative_target_prefix=PREFIX)
