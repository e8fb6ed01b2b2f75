"""Programs that conda-forge has ready-made: fetched in seconds, where building them takes minutes."""

import asyncio
import platform
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_PINNED: Final = Path(__file__).parent / "conda"
_PLATFORMS: Final = {("Linux", "x86_64"): "linux-64"}
"""Those with a file in ``conda``, by the system and the processor."""


@dataclass(frozen=True)
class Package:
    """A package of conda-forge, whose hash is pinned."""

    subdir: str
    """The folder of its platform in the channel."""
    file: str
    """Such as ``kubernetes-helm-3.19.0-h519d9b9_0.conda``: name, version and build."""
    sha256: str

    @property
    def name(self) -> str:
        return self.file.rsplit("-", 2)[0]

    @property
    def version(self) -> str:
        return self.file.rsplit("-", 2)[1]


def pinned(name: str) -> dict[str, Package]:
    """The package ``name`` for this machine in each version that is pinned, the preferred one first."""
    subdir = _PLATFORMS.get((platform.system(), platform.machine()))
    if subdir is None:
        return {}
    lines = (_PINNED / f"{subdir}.txt").read_text().splitlines()
    packages = [Package(subdir, *line.split()) for line in lines if line and not line.startswith("#")]
    return {package.version: package for package in packages if package.name == name}


def fetch(package: Package, into: Path, channel: str = "conda-forge") -> Path:
    """Unpack a package into a new folder in ``into``, and return it; programs are in its ``bin``.

    Raises RuntimeError if it can't be had, or isn't the one that is pinned.
    """
    from rattler import Channel, Client
    from rattler.package_streaming import download_and_extract

    folder = into / "unpacked"
    url = f"{Channel(channel).base_url}{package.subdir}/{package.file}"
    try:
        # In a thread, because an asynchronous test may be the first to need a program, and then a loop runs already.
        with ThreadPoolExecutor(1) as thread:
            digest, _ = thread.submit(asyncio.run, download_and_extract(Client.default_client(), url, folder)).result()
    except Exception as error:  # rattler has a class for each kind, and no common one
        raise RuntimeError(f"{package.file} can't be fetched from {channel}: {error}") from error
    # rattler takes an expected hash, but doesn't compare it with the file's.
    if digest.hex() != package.sha256:
        raise RuntimeError(f"{package.file} from {channel} has the hash {digest.hex()}, but {package.sha256} is pinned")
    return folder
