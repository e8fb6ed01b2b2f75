"""Volumes as nodes have them in Kubernetes: one can be full, and grow while it is mounted; another can fail."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

ROOT = os.geteuid() == 0
"""Who can mount volumes."""
DISKS = ROOT and Path("/dev/loop-control").exists() and shutil.which("mkfs.ext4") is not None
"""Whether there can be some whose disk fails."""


@dataclass(frozen=True)
class Volume:
    """A mounted file system in memory."""

    folder: Path

    def fill(self, *, leave: int) -> None:
        """Take all of its room but ``leave`` bytes."""
        found = os.statvfs(self.folder)
        with (self.folder / "somebody-elses").open("ab") as file:
            file.write(bytes(found.f_bavail * found.f_bsize - leave))

    def grow(self, megabytes: int) -> None:
        """Make it larger, as a storage driver does."""
        _mount("-o", f"remount,size={megabytes}m", str(self.folder))


@dataclass(frozen=True)
class Disk:
    """A mounted file system on a disk of its own."""

    folder: Path

    def fail(self) -> None:
        """Take no more writes, not even to files that are open: what file systems do when their disk has errors."""
        _mount("-o", "remount,abort", str(self.folder))

    def mount(self) -> None:
        """Mount it, as for a new pod."""
        _mount("-o", "loop", str(self.folder.with_suffix(".img")), str(self.folder))

    def unmount(self) -> None:
        """Unmount it. Nobody may have files open there."""
        subprocess.run(["umount", str(self.folder)], check=True)


@contextmanager
def disk(folder: Path, megabytes: int) -> Iterator[Disk]:
    """Mount a disk on an empty folder; it takes what `DISKS` says."""
    image = folder.with_suffix(".img")
    with image.open("wb") as file:
        file.truncate(megabytes * 2**20)
    subprocess.run(["mkfs.ext4", "-q", "-F", "-m", "0", str(image)], check=True)
    made = Disk(folder)
    made.mount()
    try:
        yield made
    finally:
        subprocess.run(["umount", "--lazy", str(folder)], check=True)


@contextmanager
def mounted(folder: Path, megabytes: int) -> Iterator[Volume]:
    """Mount a volume on an empty folder; it takes root."""
    _mount("-t", "tmpfs", "-o", f"size={megabytes}m", "sluice-test", str(folder))
    try:
        yield Volume(folder)
    finally:
        subprocess.run(["umount", "--lazy", str(folder)], check=True)


def _mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)
