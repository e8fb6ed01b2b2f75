"""The locations of the code that is mutated, of its tests, and of the benchmark's own lists."""

from dataclasses import dataclass
from pathlib import Path
from typing import Final


@dataclass(frozen=True)
class Project:
    """A checkout. The benchmark's own tests use a small one."""

    root: Path
    package: Path
    tests: Path
    guards: Path
    equivalents: Path

    def find_file(self, module: str) -> Path:
        path = self.package.parent.joinpath(*module.split("."))
        return path / "__init__.py" if (path / "__init__.py").exists() else path.with_suffix(".py")

    def name_module(self, file: Path) -> str:
        return ".".join(file.relative_to(self.package.parent).with_suffix("").parts).removesuffix(".__init__")

    def read_sources(self) -> dict[str, str]:
        """The source of each module of the package."""
        files = sorted(self.package.rglob("*.py"))
        return {self.name_module(file): file.read_text(encoding="utf-8") for file in files}


_ROOT: Final = Path(__file__).resolve().parents[2]
SLUICE: Final = Project(
    root=_ROOT,
    package=_ROOT / "operator" / "sluice",
    tests=_ROOT / "tests" / "unit",
    guards=_ROOT / "bench" / "mutants" / "guards.toml",
    equivalents=_ROOT / "bench" / "mutants" / "equivalent.toml",
)
