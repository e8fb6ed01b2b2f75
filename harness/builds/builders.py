"""Two ways to build the same Dockerfile: Docker where it answers, else buildah on a base made by mmdebstrap."""

import hashlib
import os
import resource
import shlex
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from harness.builds.cache import cache_folder, locked, work_folder
from harness.builds.conda_python import PREFIX, PYTHON_VERSION, install_python


@dataclass(frozen=True)
class Base:
    """What an image stands on."""

    name: str
    packages: tuple[str, ...]
    """Debian packages of the base that is made where there is no Docker; the Dockerfile names the other one."""
    has_python: bool = False

    @property
    def edition(self) -> str:
        """A name that changes with what the base is made of."""
        recipe = "\0".join((*self.packages, *_BOOTSTRAP))
        return f"{self.name}-{DEBIAN}-{hashlib.sha256(recipe.encode()).hexdigest()[:8]}"


JAVA = Base("java-25", ("openjdk-25-jre-headless", "ca-certificates"))
PYTHON = Base(f"python-{PYTHON_VERSION}", ("libstdc++6", "ca-certificates"), has_python=True)
"""Wheels count on the C++ library."""
DEBIAN = "trixie"
GLIBC_MINOR = 36
"""The image's wheels run with version 2.36 of the C library, so that the base may also be an older Debian."""
_BOOTSTRAP = (
    "mmdebstrap",
    "--variant=essential",
    # Without it dpkg waits for the disk after each file. A build that is cut off begins again anyway.
    "--dpkgopt=force-unsafe-io",
    # Afterwards: with dpkg's path-exclude, mmdebstrap starts a Python for each package and takes half as long again.
    '--customize-hook=cd "$1/usr/share" && find doc man locale info ! -type d ! -name copyright -delete',
)


def run(command: Sequence[str], what: str, settings: Mapping[str, str] | None = None) -> str:
    """Run a command, with ``settings`` in its environment; its output.

    What it makes can be read by all, whatever this user's umask is: an image is used by another one.

    Raises:
        RuntimeError: it fails; the text has what it said.
    """
    done = subprocess.run(
        command,
        env={**os.environ, **(settings or {})},
        umask=0o022,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )
    if done.returncode != 0:
        raise RuntimeError(f"{what} failed ({done.returncode}):\n$ {' '.join(command)}\n{done.stdout[-6000:]}")
    return done.stdout


class Builder(Protocol):
    """Builds a Dockerfile in a context folder into an archive that `ctr images import` and `kind load` take."""

    name: str

    def sweep(self, base: Base) -> None:
        """Remove what a killed build on this base left; no other build on it may run meanwhile."""

    def prepare(self, base: Base) -> None:
        """Fetch what a build on this base will need; another build may run meanwhile."""

    def build(self, tag: str, base: Base, dockerfile: Path, context: Path, arguments: Mapping[str, str]) -> None:
        """Build an image; a build on another base may run meanwhile."""

    def save(self, tag: str, base: Base, archive: Path) -> None: ...


class Docker:
    """Docker's own build, on the base that the Dockerfile names (pulled from its registry)."""

    name = "docker"

    def sweep(self, base: Base) -> None:
        pass  # its daemon does that

    def prepare(self, base: Base) -> None:
        pass  # the build pulls it

    def build(self, tag: str, base: Base, dockerfile: Path, context: Path, arguments: Mapping[str, str]) -> None:
        command = ["docker", "build", "-q", "-t", tag, "-f", str(dockerfile)]
        for key, value in arguments.items():
            command += ["--build-arg", f"{key}={value}"]
        # An attestation is named in the image's index and missing in what `docker save` writes: `kind load` fails on
        # that (https://github.com/kubernetes-sigs/kind/issues/3795).
        run([*command, str(context)], f"building {tag}", {"BUILDX_NO_DEFAULT_ATTESTATIONS": "1"})

    def save(self, tag: str, base: Base, archive: Path) -> None:
        run(["docker", "save", "-o", str(archive), tag], f"saving {tag}")


_MOST = {"nofile": (resource.RLIMIT_NOFILE, 1024), "nproc": (resource.RLIMIT_NPROC, 32_768)}
"""What buildah 1.28 allows a build."""


def modest_limits() -> list[str]:
    """Options for buildah, which in newer releases asks for higher limits than root may have in a container."""
    options = []
    for name, (limit, most) in _MOST.items():
        hard = resource.getrlimit(limit)[1]
        allowed = most if hard == resource.RLIM_INFINITY else min(hard, most)
        options.append(f"--ulimit={name}={allowed}:{allowed}")
    return options


def _list_python_hooks(folder: Path) -> list[str]:
    """Options with which mmdebstrap adds the Python in a folder, and makes it trust Debian's certificates."""
    hooks = (
        f'mkdir "$1{PREFIX}"',
        f"sync-in {shlex.quote(str(folder))} {PREFIX}",
        f'chmod -R a+rX "$1{PREFIX}"',
        f'ln -s {PREFIX}/bin/python3 "$1/usr/local/bin/python3"',
        f'ln -sf /etc/ssl/certs/ca-certificates.crt "$1{PREFIX}/ssl/cert.pem"',
    )
    return [f"--customize-hook={hook}" for hook in hooks]


class Buildah:
    """buildah without a daemon, registry or namespaces (``--isolation chroot``).

    Each base has a store of its own in the cache folder, so that builds on different bases can run side by side.
    """

    name = "buildah"

    @staticmethod
    def _command(base: Base) -> list[str]:
        store = cache_folder() / "buildah" / base.name
        return ["buildah", "--root", str(store / "storage"), "--runroot", str(store / "run")]

    def sweep(self, base: Base) -> None:
        # One that can't be removed takes space, and nothing else: no reason not to build.
        subprocess.run([*self._command(base), "rm", "--all"], capture_output=True)

    def prepare(self, base: Base) -> None:
        with locked(f"base-{base.name}"):
            self._bootstrap(base)

    def build(self, tag: str, base: Base, dockerfile: Path, context: Path, arguments: Mapping[str, str]) -> None:
        before = self._id(tag, base)
        command = [*self._command(base), "bud", "--isolation", "chroot", "--layers", "--pull-never", "-q", "-t", tag]
        command += modest_limits()
        command += ["--build-arg", f"BASE={self._base(base)}"]
        for key, value in arguments.items():
            command += ["--build-arg", f"{key}={value}"]
        run([*command, "-f", str(dockerfile), str(context)], f"building {tag}")
        if before not in (None, self._id(tag, base)):
            run([*self._command(base), "rmi", str(before)], f"removing the former {tag}")

    def save(self, tag: str, base: Base, archive: Path) -> None:
        run([*self._command(base), "push", "-q", tag, f"docker-archive:{archive}:{tag}"], f"saving {tag}")

    def _base(self, base: Base) -> str:
        tag = f"localhost/sluice/base:{base.edition}"
        with locked(f"base-{base.name}"):
            if self._id(tag, base) is None:
                archive = self._bootstrap(base)
                said = run([*self._command(base), "pull", "-q", f"tarball:{archive}"], f"unpacking {archive}")
                run([*self._command(base), "tag", said.split()[-1], tag], f"naming {tag}")
        return tag

    def _id(self, tag: str, base: Base) -> str | None:
        command = [*self._command(base), "inspect", "--type", "image", "--format", "{{.FromImageID}}", tag]
        done = subprocess.run(command, capture_output=True, text=True)
        return done.stdout.strip() if done.returncode == 0 else None

    def _bootstrap(self, base: Base) -> Path:
        archive = cache_folder() / f"base-{base.edition}.tar"
        if archive.exists():
            return archive
        print(f"making a Debian {DEBIAN} with {', '.join(base.packages)} (half a minute) …", flush=True)
        half = archive.with_suffix(".half.tar")
        half.unlink(missing_ok=True)
        command = [*_BOOTSTRAP, f"--include={','.join(base.packages)}"]
        with work_folder(f"base-{base.name}") as work:
            if base.has_python:
                install_python(work / "python")
                command += _list_python_hooks(work / "python")
            run([*command, DEBIAN, str(half)], f"making the base {base.name}")
        half.rename(archive)
        return archive


DOCKER_ADVICE = (
    "Install and start Docker. If it denies you access, join the group docker (sudo usermod -aG docker $USER), and log"
    " in again"
)


def docker_fault() -> str | None:
    """Why no Docker daemon answers, in Docker's words; None if one does."""
    try:
        done = subprocess.run(["docker", "version"], capture_output=True, text=True, timeout=20)
    except FileNotFoundError:
        return "there is no docker on PATH"
    except (OSError, subprocess.TimeoutExpired) as error:
        return str(error)
    return None if done.returncode == 0 else done.stderr.strip() or f"`docker version` ended with {done.returncode}"


def uses_docker() -> bool:
    """Whether Docker is the way on this machine: it answers, or it is installed and only root could do without it."""
    return (shutil.which("docker") is not None and os.geteuid() != 0) or docker_fault() is None


def find_builder() -> Builder:
    """Docker if its daemon answers, else buildah. Raises RuntimeError that says what is missing if there is neither."""
    fault = docker_fault()
    if fault is None:
        return Docker()
    if uses_docker():
        raise RuntimeError(f"Docker doesn't answer: {fault}\n{DOCKER_ADVICE}")
    missing = [program for program in ("buildah", "mmdebstrap") if shutil.which(program) is None]
    if missing:
        raise RuntimeError(
            f"no Docker daemon answers ({fault}), and {' and '.join(missing)} isn't installed: run `make setup`"
        )
    return Buildah()
