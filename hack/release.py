"""Publishes a release in the registry that is given: images for each processor, their SBOMs, signatures, and the chart.

    make images && python -m hack.release push REGISTRY        # on a machine of each processor
    python -m hack.release publish REGISTRY amd64 arm64        # afterwards, on one of them

``REGISTRY`` is a host and a path, such as ``registry.example.com/sluice``. crane, syft and cosign have to be on PATH,
and crane has to be logged in. ``publish`` signs by the identity that cosign finds (a workflow's, or that of a person in
a browser), with ``--key`` by a key, and with ``--unsigned`` not at all.
"""

import argparse
import json
import platform
import shutil
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import yaml

from hack.images import OUTPUT, REPOSITORY
from harness.builds.builders import run
from harness.builds.cache import ROOT
from harness.local_kubernetes.embedded import binaries
from sluice import __version__
from sluice.versions import KAFKA_VERSIONS

RELEASE: Final = ROOT / "build" / "release"
CHART: Final = ROOT / "helm" / "sluice"
_PROCESSORS: Final = {"x86_64": "amd64", "aarch64": "arm64", "arm64": "arm64"}


@dataclass(frozen=True)
class Signing:
    """How images and the chart are signed."""

    wanted: bool = True
    key: str | None = None
    private: bool = False
    """Whether sigstore's public log isn't told."""

    def options(self) -> list[str]:
        """Of cosign, which never asks then."""
        key = ["--key", self.key] if self.key else []
        return ["--yes", *key, *(["--tlog-upload=false", "--use-signing-config=false"] if self.private else [])]


def check(tag: str) -> None:
    """Raises RuntimeError unless a tag of Git, the package and the chart have one version."""
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text(encoding="utf-8"))
    said = {"the tag": tag.removeprefix("v"), "the package": __version__}
    said |= {"the chart's version": chart["version"], "its appVersion": chart["appVersion"]}
    if len(set(said.values())) > 1:
        raise RuntimeError(
            f"one version is needed: {', '.join(f'{what} is {version}' for what, version in said.items())}"
        )


def push(registry: str) -> None:
    """Push the images that were built here, each under its tag and this machine's processor."""
    built = json.loads((OUTPUT / "images.json").read_text(encoding="utf-8"))
    for line in built:
        name = line["name"].removeprefix(f"{REPOSITORY}/")
        if __version__ in name:
            target = f"{registry}/{name}-{_PROCESSORS[platform.machine()]}"
            _do("crane", "push", str(ROOT / line["archive"]), target)


def publish(registry: str, processors: Sequence[str], signing: Signing, *, plain_http: bool = False) -> None:
    """Join what was pushed to images for all processors; describe and sign them; push the chart that names them."""
    shutil.rmtree(RELEASE, ignore_errors=True)
    RELEASE.mkdir(parents=True)
    names = [f"operator:{__version__}", *(f"broker:{__version__}-kafka-{version}" for version in KAFKA_VERSIONS)]
    digests = {name: _joined(registry, name, processors, signing, plain_http) for name in names}
    package = pack(registry, digests, RELEASE)
    _do(
        str(binaries.helm()),
        "push",
        str(package),
        f"oci://{registry}/charts",
        *(["--plain-http"] if plain_http else []),
    )
    _sign(f"{registry}/charts/sluice", _digest(f"{registry}/charts/sluice:{__version__}"), signing)
    print(f"published: oci://{registry}/charts/sluice {__version__}")


def _joined(registry: str, name: str, processors: Sequence[str], signing: Signing, plain_http: bool) -> str:
    """Digest of the image for all processors."""
    repository = f"{registry}/{name.partition(':')[0]}"
    own = [f"{registry}/{name}-{processor}" for processor in processors]
    _do(
        "crane",
        "index",
        "append",
        "--docker-empty-base",
        *(f"--manifest={one}" for one in own),
        "-t",
        f"{registry}/{name}",
    )
    digest = _digest(f"{registry}/{name}")
    _sign(repository, digest, signing, "--recursive")
    for one in own:
        sbom = RELEASE / f"{one.rpartition('/')[2].replace(':', '-')}.spdx.json"
        settings = {"SYFT_REGISTRY_INSECURE_USE_HTTP": str(plain_http).lower()}
        _do("syft", "scan", "-q", f"registry:{one}", "-o", f"spdx-json={sbom}", settings=settings)
        if signing.wanted:
            attested = ["--type", "spdxjson", "--predicate", str(sbom), f"{repository}@{_digest(one)}"]
            _do("cosign", "attest", *signing.options(), *attested)
    return digest


def pack(registry: str, digests: Mapping[str, str], folder: Path) -> Path:
    """The chart as an archive in ``folder``; its values name the images in ``registry`` by their digests."""
    values = (CHART / "values.yaml").read_text(encoding="utf-8")
    brokers = {name.rpartition("-")[2]: digest for name, digest in digests.items() if name.startswith("broker:")}
    for before, after in (
        (f"  repository: {REPOSITORY}/operator\n", f"  repository: {registry}/operator\n"),
        (f"  repository: {REPOSITORY}/broker\n", f"  repository: {registry}/broker\n"),
        ('  tag: ""\n  pullPolicy', f'  tag: "{__version__}@{digests[f"operator:{__version__}"]}"\n  pullPolicy'),
        ("  digests: {}\n", f"  digests: {json.dumps(brokers)}\n"),
    ):
        if values.count(before) != 1:
            raise RuntimeError(
                f"{CHART}/values.yaml has {before!r} {values.count(before)} times, and it should be once"
            )
        values = values.replace(before, after)
    copy = folder / "sluice"
    shutil.copytree(CHART, copy)
    (copy / "values.yaml").write_text(values, encoding="utf-8")
    _do(str(binaries.helm()), "package", str(copy), "--destination", str(folder))
    shutil.rmtree(copy)
    return folder / f"sluice-{__version__}.tgz"


def _sign(repository: str, digest: str, signing: Signing, *options: str) -> None:
    if signing.wanted:
        _do("cosign", "sign", *signing.options(), *options, f"{repository}@{digest}")


def _digest(image: str) -> str:
    return run(["crane", "digest", image], f"asking for the digest of {image}").strip()


def _do(*command: str, settings: Mapping[str, str] | None = None) -> None:
    print("$", " ".join(command), flush=True)
    run(command, Path(command[0]).name, settings)


def main(arguments: Sequence[str]) -> int:
    """Entry of the command; returns its exit code."""
    parser = argparse.ArgumentParser(prog="python -m hack.release", description="Publish a release in a registry.")
    acts = parser.add_subparsers(dest="act", required=True)
    acts.add_parser("check", help="hold a tag of Git to the versions of package and chart").add_argument("tag")
    acts.add_parser("push", help="push the images that were built here").add_argument("registry")
    last = acts.add_parser("publish", help="join, describe and sign the images; push the chart")
    last.add_argument("registry")
    last.add_argument("processors", nargs="+", choices=sorted(set(_PROCESSORS.values())))
    last.add_argument("--key", help="sign by this key of cosign's, instead of by an identity")
    last.add_argument("--private", action="store_true", help="with --key: write nothing into sigstore's public log")
    last.add_argument("--unsigned", action="store_true", help="sign nothing")
    last.add_argument("--plain-http", action="store_true", help="the registry has no TLS")
    chosen = parser.parse_args(arguments)
    try:
        if chosen.act == "check":
            check(chosen.tag)
        elif chosen.act == "push":
            push(chosen.registry)
        else:
            if chosen.private and not chosen.key:
                parser.error("--private needs --key: what an identity signs stands in the public log")
            signing = Signing(not chosen.unsigned, chosen.key, chosen.private)
            publish(chosen.registry, chosen.processors, signing, plain_http=chosen.plain_http)
    except (OSError, RuntimeError) as error:
        print(f"release: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
