"""``python -m harness.local_kubernetes up|down|status|load|kubeconfig|binaries``: manages the local Kubernetes."""

import argparse
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.builds.cache import locked
from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.progress import say
from harness.local_kubernetes.provider import NAMES, Provider, choose
from harness.local_kubernetes.state import ClusterError, kubeconfig_path


def main(arguments: list[str] | None = None) -> int:
    """Run one command; the exit code is 0 if all is well, 1 if not."""
    parser = argparse.ArgumentParser(prog="python -m harness.local_kubernetes", description=__doc__)
    shared = argparse.ArgumentParser(add_help=False)
    shared.add_argument("--provider", choices=NAMES, help="default: $SLUICE_CLUSTER, else kind or embedded")
    commands = parser.add_subparsers(dest="command", required=True)
    up = commands.add_parser("up", parents=[shared], help="make the cluster, or find it running")
    up.add_argument("--nodes", type=int, choices=(1, 3), help="default: as many as there are, or one")
    commands.add_parser("down", parents=[shared], help="remove it and everything in it")
    commands.add_parser("status", parents=[shared], help="what runs; exit code 1 if it doesn't")
    commands.add_parser("kubeconfig", parents=[shared], help="print the path of the kubeconfig")
    commands.add_parser("binaries", parents=[shared], help="build or find the programs of the cluster and of the tests")
    load = commands.add_parser("load", parents=[shared], help="make images known to the nodes")
    load.add_argument("archives", nargs="+", type=Path, metavar="IMAGE_ARCHIVE")
    options = parser.parse_args(arguments)
    begun = time.monotonic()
    try:
        provider = choose(options.provider)
        match options.command:
            case "up":
                with locked("cluster"):
                    provider.up(options.nodes)
                say(f"Kubernetes is up ({provider.name}, {time.monotonic() - begun:.0f} s)")
                say(f"  kubeconfig: {kubeconfig_path()}\n  node ports answer at {provider.node_address}")
            case "down":
                with locked("cluster"):
                    provider.down()
                what = "Kubernetes" if provider.made_here else "what the demo put into Kubernetes"
                say(f"{what} is removed ({provider.name}, {time.monotonic() - begun:.0f} s)")
            case "binaries":
                provider.programs()
                binaries.for_integration_tests()
            case "load":
                _load(provider, options.archives)
            case "kubeconfig":
                print(kubeconfig_path())
            case "status":
                lines = provider.status()
                print("\n".join(lines) or f"no cluster ({provider.name})")
                return 0 if lines and not any("DEAD" in line for line in lines) else 1
    except (ClusterError, RuntimeError, OSError) as error:
        print(f"python -m harness.local_kubernetes {options.command}: {error}", file=sys.stderr)
        return 1
    return 0


def _load(provider: Provider, archives: Sequence[Path]) -> None:
    """Load two archives at a time, since unpacking one uses a single core."""
    with ThreadPoolExecutor(2) as pool:
        for archive, _ in zip(archives, pool.map(provider.load, archives), strict=True):
            say(f"loaded {archive}")


if __name__ == "__main__":
    sys.exit(main())
