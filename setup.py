"""Compiles the C part of the replay worker into the package; all else about the package is in pyproject.toml."""

import platform
import subprocess
import sys
from pathlib import Path

from setuptools import setup
from setuptools.command.bdist_wheel import bdist_wheel
from setuptools.command.build_py import build_py

SOURCES = tuple(f"operator/sluice/kafka/records/{name}.c" for name in ("codec", "avro", "keys"))
LIBRARY = "sluice/kafka/records/libcodec.so"
GLIBC = (2, 17)
"""The oldest C library of Linux that a wheel runs with."""
MACHINE = platform.machine().replace("arm64", "aarch64")


def for_linux() -> bool:
    """Whether the wheel is for a Linux with the usual C library."""
    return platform.libc_ver()[0] == "glibc"


class Build(build_py):
    """The package, and the library in it."""

    def run(self) -> None:
        """Compile by zig, which is a C compiler as a wheel: the machine needs none."""
        super().run()
        # Images are made of a checkout's files, so that they are for Linux wherever it is.
        folder = "operator" if self.editable_mode else self.build_lib
        linux = self.editable_mode or for_linux()
        target = ["-target", f"{MACHINE}-linux-gnu.{GLIBC[0]}.{GLIBC[1]}"] if linux else []
        library = Path(folder, LIBRARY)
        half = library.with_suffix(".half")  # another run may load it meanwhile
        command = [
            sys.executable,
            "-m",
            "ziglang",
            "cc",
            "-std=c23",
            "-O3",
            "-shared",
            "-fPIC",
            "-s",
            "-Wall",
            "-Wextra",
            "-Werror",
        ]
        # zig would take ten seconds to compile a runtime that isn't used; the linker refuses should that change.
        lean = ["-rtlib=none", "-Wl,-z,defs"] if linux else []
        subprocess.run([*command, *target, *lean, "-o", str(half), *SOURCES], check=True)
        half.rename(library)


class Wheel(bdist_wheel):
    """A wheel for each kind of machine, and for any Python."""

    def finalize_options(self) -> None:
        """Say that it isn't the same everywhere."""
        super().finalize_options()
        self.root_is_pure = False

    def get_tag(self) -> tuple[str, str, str]:
        """The Pythons and machines that it is for."""
        system = super().get_tag()[2]
        return "py3", "none", f"manylinux_{GLIBC[0]}_{GLIBC[1]}_{MACHINE}" if for_linux() else system


setup(cmdclass={"build_py": Build, "bdist_wheel": Wheel})
