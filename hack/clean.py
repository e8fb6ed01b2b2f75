"""``make clean-cache``: removes all that was downloaded and built, so that the next run starts from nothing."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from hack.images import OUTPUT, REPOSITORY
from harness.builds.builders import JAVA, PYTHON, Buildah, docker_fault, run
from harness.builds.cache import ROOT, cache_folder


def removable(folder: Path, home: Path, tree: Path) -> bool:
    """Whether a folder can be a cache of ours alone: ``$SLUICE_CACHE`` may have been set to anything."""
    return not any(kept.is_relative_to(folder) for kept in (home, tree))


def remove_docker_images() -> None:
    """Remove our own images from Docker; what it has pulled may serve others. Raises RuntimeError with its words."""
    if docker_fault() is not None:
        return
    listed = run(["docker", "images", "--format={{.Repository}}:{{.Tag}}"], "listing Docker's images").split()
    if ours := [name for name in listed if name.startswith(f"{REPOSITORY}/") and not name.endswith(":<none>")]:
        print(f"removing from Docker: {' '.join(ours)}", flush=True)
        run(["docker", "rmi", *ours], "removing images")


def main() -> int:
    """Remove the cache folder, and the images that were built."""
    folder = cache_folder().resolve()
    if not removable(folder, Path.home().resolve(), ROOT.resolve()):
        print(f"clean-cache: {folder} holds more than a cache: set SLUICE_CACHE to one of its own", file=sys.stderr)
        return 1
    print(f"removing {folder}", flush=True)
    if shutil.which("buildah"):
        for base in (JAVA, PYTHON):
            Buildah().sweep(base)  # its containers may be mounted
        if os.geteuid() != 0:
            # Files of images belong to other users: only in buildah's user namespace they are ours.
            subprocess.run(["buildah", "unshare", "rm", "-rf", str(folder / "buildah")])
    try:
        shutil.rmtree(folder)
        if OUTPUT.exists():
            shutil.rmtree(OUTPUT)
        remove_docker_images()
    except RuntimeError as error:
        print(f"clean-cache: {error}", file=sys.stderr)
        return 1
    except OSError as error:
        print(f"clean-cache: {error}: does something still use {folder}? Then try again after it", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
