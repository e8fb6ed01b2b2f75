"""Programs of the embedded Kubernetes: fetched or built once into the cache folder, then taken from there."""

import os
import platform
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Final

from harness.builds.cache import cache_folder, locked, work_folder
from harness.local_kubernetes.embedded import debian, ready_made
from harness.local_kubernetes.progress import say, step
from harness.local_kubernetes.state import ClusterError

HERE: Final = Path(__file__).parent
KUBERNETES: Final = {
    "kube-apiserver": "kubernetes-server",
    "kube-controller-manager": "kubernetes-server",
    "kube-proxy": "kubernetes-node",
    "kube-scheduler": "kubernetes-server",
    "kubectl": "kubernetes-client",
    "kubelet": "kubernetes-node",
}
"""The programs, and the package of conda-forge that has each."""
_HELM_MODULES: Final = {3: "helm", 4: "helm4"}
"""For each major version of Helm, the folder beside this file with the Go module that builds it."""
_RECENT: Final = 30
"""The oldest minor version of a kubectl that knows all that is asked of it here."""


def kubernetes_version() -> str:
    """Such as ``v1.34.3``: ``$SLUICE_KUBERNETES``, else the newest ready-made one, else the one that is built here.

    Raises ClusterError if another one is asked for.
    """
    fetched = [f"v{version}" for version in ready_made.pinned("kubernetes-server")]
    return _choose_version("SLUICE_KUBERNETES", [*fetched, _required(HERE / "kubernetes", "k8s.io/kubernetes")])


def _choose_version(variable: str, known: Sequence[str]) -> str:
    """The version in this environment variable, else the first one. Raises ClusterError if it is none of these."""
    asked = os.environ.get(variable)
    if not asked:
        return known[0]
    version = f"v{asked.removeprefix('v')}"
    if version not in known:
        raise ClusterError(f"{variable}={asked}: there are {', '.join(known)}")
    return version


def kubernetes_minor() -> int:
    """Such as 34."""
    return int(kubernetes_version().split(".")[1])


@cache
def kubernetes(*names: str) -> Path:
    """Folder with these programs of Kubernetes; with all of them if none is named, as they share most of the work.

    Those that aren't ready-made are built, which takes about eight minutes on two cores.
    """
    wanted = names or tuple(KUBERNETES)
    version = kubernetes_version()
    given = _given("kube-apiserver", f"Kubernetes {version}")
    if given is not None and all((given.parent / name).is_file() for name in wanted):
        return given.parent
    number = version.removeprefix("v")
    if number in ready_made.pinned("kubernetes-server"):
        return _fetched_kubernetes(number, wanted)
    major, minor, _ = number.split(".")
    flags = {"gitVersion": version, "gitMajor": major, "gitMinor": minor, "gitTreeState": "clean"}
    packages = [f"k8s.io/kubernetes/cmd/{name}" for name in wanted]
    variables = {f"k8s.io/component-base/version.{key}": value for key, value in flags.items()}
    title = ", ".join(names) or "Kubernetes (about 8 min)"
    return _built("kubernetes", f"kubernetes-{version}", packages, wanted, title, variables)


def apiserver() -> Path:
    """kube-apiserver."""
    return kubernetes("kube-apiserver") / "kube-apiserver"


@cache
def oldest_apiserver() -> Path:
    """kube-apiserver of the oldest Kubernetes that is supported; the usual one where there is no ready-made one."""
    versions = list(ready_made.pinned("kubernetes-server"))
    return _fetched_kubernetes(versions[-1], ["kube-apiserver"]) / "kube-apiserver" if versions else apiserver()


def kubectl() -> Path:
    """kubectl of the same version as the API server."""
    return kubernetes("kubectl") / "kubectl"


@cache
def any_kubectl() -> Path:
    """kubectl from PATH if it is recent, else our own: for clusters whose version isn't ours."""
    found = shutil.which("kubectl")
    if found:
        said = subprocess.run([found, "version", "--client", "-o", "json"], capture_output=True, text=True, check=False)
        if is_recent(said.stdout):
            return Path(found)
    return kubectl()


def is_recent(said: str) -> bool:
    """Whether ``kubectl version --client -o json`` said so."""
    found = re.search(r'"gitVersion": "v1\.(\d+)\.', said)
    return found is not None and int(found.group(1)) >= _RECENT


@cache
def kind() -> Path:
    """kind."""
    version = _required(HERE / "kind", "sigs.k8s.io/kind")
    return _built("kind", f"kind-{version}", ["sigs.k8s.io/kind"], ["kind"], "kind") / "kind"


def helm_version(major: int | None = None) -> str:
    """Such as ``v3.19.0``: ``$SLUICE_HELM``, else the first ready-made one, else the first one that is built here.

    If that one isn't of the ``major`` version, it is the first that is.
    Raises ClusterError if an unknown one is asked for.
    """
    fetched = [f"v{version}" for version in ready_made.pinned("kubernetes-helm")]
    built = [_required(HERE / module, f"helm.sh/helm/v{number}") for number, module in _HELM_MODULES.items()]
    known = [*fetched, *built]
    chosen = _choose_version("SLUICE_HELM", known)
    if major is None:
        return chosen
    return next(version for version in (chosen, *known) if version.startswith(f"v{major}."))


@cache
def helm(major: int | None = None) -> Path:
    """Helm, in the version that `helm_version` returns."""
    version = helm_version(major)
    number = version.removeprefix("v")
    if number in ready_made.pinned("kubernetes-helm"):
        return _fetched(f"helm-{version}", "kubernetes-helm", number, ["helm"]) / "helm"
    major = int(number.partition(".")[0])
    module = f"helm.sh/helm/v{major}"
    variables = {f"{module}/internal/version.version": version}
    title = f"Helm {number} (about 2 min)"
    return _built(_HELM_MODULES[major], f"helm-{version}", [f"{module}/cmd/helm"], ["helm"], title, variables) / "helm"


@cache
def promtool() -> Path:
    """promtool, which runs the tests of the alerts."""
    return _prometheus() / "promtool"


@cache
def prometheus() -> Path:
    """Prometheus itself, without its pages: upgrades are judged by what it answers."""
    return _prometheus() / "prometheus"


def _prometheus() -> Path:
    """Both: Debian's where there are any, else built here."""
    files = ["promtool", "prometheus"]
    if version := debian.offered("prometheus", oldest=(2, 42)):

        def unpack(work: Path) -> None:
            with step(f"fetching Debian's Prometheus {version}"):
                unpacked = debian.fetch("prometheus", version, work)
            for name in files:
                (unpacked / "usr" / "bin" / name).rename(work / name)

        try:
            return _kept(f"prometheus-{version}", files, unpack)
        except RuntimeError as error:  # apt knows of a package that its mirror no longer has, say
            say(f"  {error}")
    # Without the ways of finding targets, which would be most of it.
    package = "github.com/prometheus/prometheus"
    name = f"prometheus-{_required(HERE / 'prometheus', package)}"
    title = "Prometheus and promtool (about 3 min)"
    return _built("prometheus", name, [f"{package}/cmd/{file}" for file in files], files, title, tags="remove_all_sd")


@cache
def coredns() -> Path:
    """CoreDNS."""
    (version,) = ready_made.pinned("coredns")
    return _fetched(f"coredns-v{version}", "coredns", version, ["coredns"]) / "coredns"


@cache
def traefik() -> Path | None:
    """Traefik, as a gateway; None where there is no ready-made one."""
    for version in ready_made.pinned("traefik"):
        return _fetched(f"traefik-v{version}", "traefik", version, ["traefik"]) / "traefik"
    return None


@cache
def seaweedfs() -> Path:
    """SeaweedFS, an S3 server: the ready-made one, or where there is none the one on PATH."""
    return _ready_made_or_on_path("seaweedfs", "weed", "4.18")


@cache
def minio() -> Path:
    """MinIO, another S3 server: the ready-made one, or where there is none the one on PATH."""
    return _ready_made_or_on_path("minio-server", "minio", "2025.01.20")


@cache
def rclone() -> Path:
    """rclone, which copies archives: the ready-made one, or where there is none the one on PATH."""
    return _ready_made_or_on_path("rclone", "rclone", "1.60")


@cache
def vault() -> Path:
    """Vault, a key manager: the ready-made one, or where there is none the one on PATH."""
    return _ready_made_or_on_path("vault", "vault", "2.0")


@cache
def argo_cd() -> Path:
    """Argo CD, whose command also contains its servers: the ready-made one, or where there is none the one on PATH."""
    return _ready_made_or_on_path("argocd-cli", "argocd", "3.4")


@cache
def redis() -> Path:
    """Redis, which is Argo CD's cache: the ready-made one, or where there is none the one on PATH."""
    return _ready_made_or_on_path("redis-server", "redis-server", "7.0")


@cache
def java_for_kafka_3() -> Path:
    """Java 17. The logins of Kafka 3.1 use an API that Java has removed."""
    package = _only_ready_made("openjdk", "17")

    def unpack(work: Path) -> None:
        with step(f"fetching Java {package.version} from conda-forge"):
            (ready_made.fetch(package, work) / "lib" / "jvm").rename(work / "jvm")

    return _kept(f"openjdk-{package.version}", ["jvm"], unpack) / "jvm" / "bin" / "java"


def _ready_made_or_on_path(package: str, program: str, oldest: str) -> Path:
    if not ready_made.pinned(package) and (found := shutil.which(program)):
        return Path(found)
    version = _only_ready_made(package, oldest).version
    return _fetched(f"{package}-{version}", package, version, [program]) / program


@cache
def pause() -> Path:
    """The program of the container that holds a pod's namespaces."""
    with locked(SMALL_PROGRAMS):
        return _built("pause", "pause-1", ["."], ["pause"], "the pause program") / "pause"


@cache
def etcd() -> Path:
    """etcd: one that is there already, or the ready-made one."""
    given = _given("etcd", "etcd Version: 3.")
    if given is not None:
        return given
    version = _only_ready_made("etcd", "3.4").version
    return _fetched(f"etcd-{version}", "etcd", version, ["etcd"]) / "etcd"


@cache
def go() -> Path:
    """The Go toolchain: from PATH if it is new enough for every module here, else the ready-made one.

    That one fetches a newer toolchain itself, for a module that asks for one.
    """
    needed = max(go_version(module.read_text()) for module in HERE.glob("*/go.mod"))
    found = shutil.which("go")
    if found:
        said = subprocess.run([found, "env", "GOVERSION"], capture_output=True, text=True, check=False)
        if go_version(said.stdout) >= needed:
            return Path(found)
    package = _only_ready_made("go", ".".join(map(str, needed)))

    def unpack(work: Path) -> None:
        with step(f"fetching Go {package.version} from conda-forge"):
            (ready_made.fetch(package, work) / "go").rename(work / "go")

    return _kept(f"go-{package.version}", ["go"], unpack) / "go" / "bin" / "go"


def go_version(text: str) -> tuple[int, ...]:
    """The version in Go's own words or in a ``go.mod``; empty, and so older than any, if there is none."""
    found = re.search(r"^go ?(\d+)\.(\d+)(?:\.(\d+))?", text, re.MULTILINE)
    return tuple(int(part or 0) for part in found.groups()) if found else ()


def _required(module: Path, name: str) -> str:
    found = re.search(rf"^(?:require)?\s+{re.escape(name)} (v\S+)", (module / "go.mod").read_text(), re.MULTILINE)
    if found is None:
        raise RuntimeError(f"{module}/go.mod doesn't require {name}")
    return found.group(1)


def _only_ready_made(name: str, oldest: str) -> ready_made.Package:
    """The package of a program that isn't built here. Raises ClusterError if there is none for this machine."""
    for package in ready_made.pinned(name).values():
        return package
    raise ClusterError(
        f"there is no ready-made {name} for {unsupported_machine()}: put {name} {oldest} or newer on PATH"
    )


def _given(name: str, version: str) -> Path | None:
    """A binary from $KUBEBUILDER_ASSETS or PATH, if its ``--version`` says what is needed."""
    places = [os.environ.get("KUBEBUILDER_ASSETS"), os.environ.get("PATH")]
    for found in (shutil.which(name, path=place) for place in places if place):
        if found:
            said = subprocess.run([found, "--version"], capture_output=True, text=True, check=False)
            if version in said.stdout:
                return Path(found)
    return None


def _kept(name: str, files: Iterable[str], fill: Callable[[Path], None]) -> Path:
    """Folder ``name`` of the cache with ``files`` in it; ``fill`` makes them in a work folder if one is missing.

    Each is renamed into place when it is whole: a run that is killed leaves nothing that looks like the real thing.
    """
    folder = cache_folder() / name
    if all((folder / file).exists() for file in files):
        return folder
    with locked(name):
        if all((folder / file).exists() for file in files):
            return folder
        with work_folder(name) as work:
            fill(work)
            folder.mkdir(exist_ok=True)
            for file in files:
                (work / file).rename(folder / file)
    return folder


def _fetched_kubernetes(version: str, wanted: Iterable[str]) -> Path:
    folder = f"kubernetes-v{version}"
    for package in sorted({KUBERNETES[name] for name in wanted}):
        _fetched(folder, package, version, [name for name, of in KUBERNETES.items() if of == package])
    return cache_folder() / folder


def _fetched(folder: str, package: str, version: str, programs: Iterable[str]) -> Path:
    """Folder of the cache with these programs, of a package of conda-forge."""

    def unpack(work: Path) -> None:
        with step(f"fetching {package} {version} from conda-forge"):
            unpacked = ready_made.fetch(ready_made.pinned(package)[version], work)
        for name in programs:
            (unpacked / "bin" / name).rename(work / name)

    return _kept(folder, programs, unpack)


_QUICKLY: Final = ("-gcflags=all=-dwarf=false",)
"""Nobody debugs these: without what debuggers need, compiling takes 16 per cent less time."""
_ENVIRONMENT: Final = {
    "CGO_ENABLED": "0",
    "GOFLAGS": "-buildvcs=false -mod=readonly",
    # The compiler's processes are short: they collect garbage only when they would get large; 9 per cent less time.
    "GOGC": "off",
    "GOMEMLIMIT": "1GiB",
}
SMALL_PROGRAMS: Final = "small-go-programs"
"""A lock of the cache. Most of a small program is Go's own library: if they take turns, it is compiled once."""


def go_build(module: Path, into: Path, *arguments: str, settings: Mapping[str, str] | None = None) -> None:
    """Build static programs into a folder, all with the same options, so that they share what Go has compiled.

    Raises RuntimeError with Go's words if that fails.
    """
    command = [str(go()), "build", "-trimpath", *_QUICKLY, "-o", f"{into}/", *arguments]
    environment = {**os.environ, **_ENVIRONMENT, **(settings or {})}
    done = subprocess.run(
        command, cwd=module, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if done.returncode != 0:
        raise RuntimeError(f"`{' '.join(command)}` in {module} failed:\n{done.stderr[-4000:]}")


def _built(
    module: str,
    name: str,
    packages: Iterable[str],
    files: Iterable[str],
    title: str,
    variables: Mapping[str, str] | None = None,
    tags: str = "",
) -> Path:
    """Go binaries of the module in the folder ``module`` beside this file."""

    def build(work: Path) -> None:
        linked = " ".join(["-s", "-w", *(f"-X {key}={value}" for key, value in (variables or {}).items())])
        with step(f"building {title}"):
            go_build(HERE / module, work, "-tags", tags, "-ldflags", linked, *packages)

    return _kept(name, files, build)


def unsupported_machine() -> str | None:
    """What this machine is, unless it is Linux on x86-64."""
    system, processor = platform.system(), platform.machine()
    return None if (system, processor) == ("Linux", "x86_64") else f"{system} on {processor}"


def everything() -> None:
    """Make sure of all programs that the embedded Kubernetes needs."""
    for make in (kubernetes, coredns, helm, etcd, pause):
        make()
    say(f"  programs of Kubernetes {kubernetes_version()}: {cache_folder()}")


def for_integration_tests() -> None:
    """Make sure of the programs that ``tests/integration`` uses, whichever Kubernetes the scenarios run on."""
    for make in (apiserver, oldest_apiserver, etcd, helm, promtool, traefik):
        make()
    if ready_made.pinned("seaweedfs"):  # elsewhere, only the tests of archives fail without it
        seaweedfs()
