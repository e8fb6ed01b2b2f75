"""A ``docker`` that runs nothing and keeps its containers as files, for machines without Docker.

It answers what ``harness/local_kubernetes/kind.py`` and the real kind ask. As a program, its first argument is its
folder.
"""

import json
import sys
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

KUBEADM_FAILURE: Final = (
    "I0101 10:00:00.000000     190 initconfiguration.go:261] loading configuration\n"
    + 'I0101 10:00:01.000000     190 round_trippers.go:632] "Response" status="" error="connection refused"\n' * 200
    + "error: error execution phase wait-control-plane: the kubelet is not healthy\n"
    + "github.com/spf13/cobra.(*Command).execute\n\tgithub.com/spf13/cobra@v1.10.0/command.go:1015\n" * 20
)
"""Output in the shape of kubeadm's: its log, the error, and a stack trace."""
NO_DAEMON: Final = "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?"
_ADMIN_CONF: Final = {
    "apiVersion": "v1",
    "kind": "Config",
    "clusters": [{"name": "sluice", "cluster": {"server": "https://sluice-control-plane:6443"}}],
    "users": [{"name": "admin", "user": {}}],
    "contexts": [{"name": "admin@sluice", "context": {"cluster": "sluice", "user": "admin"}}],
}


class DockerRefusedError(Exception):
    """The command ends with an error; the text is its standard error."""


@dataclass(frozen=True)
class PlayedDocker:
    """One daemon. A file ``fault-NAME`` in its folder makes the subcommand or the node's program NAME fail."""

    folder: Path

    def make_fail(self, name: str, words: str) -> None:
        (self.folder / f"fault-{name}").write_text(words)

    def mend(self, name: str) -> None:
        (self.folder / f"fault-{name}").unlink()

    def containers(self) -> dict[str, dict[str, Any]]:
        """Containers by name, as ``docker inspect`` prints them."""
        return {file.stem: json.loads(file.read_text()) for file in sorted(self.folder.glob("*.json"))}

    def add_node(self, name: str, image: str, arguments: Sequence[str] = ()) -> None:
        """Add a running node of the kind cluster ``sluice``; ``Args`` has the arguments of ``docker run``."""
        body = {"Id": uuid.uuid4().hex * 2, "Config": {"Image": image}, "State": {"Status": "running"}}
        self._write(name, body | {"Args": list(arguments)})

    def set_state(self, name: str, state: str) -> None:
        self._write(name, self.containers()[name] | {"State": {"Status": state}})

    def kubeadm_config(self, node: str) -> str:
        """The file that kind wrote into a node."""
        return (self.folder / f"{node}.kubeadm").read_text()

    def run(self, *arguments: str) -> str:
        """The standard output of a command. Raises DockerRefusedError."""
        self._raise_fault(arguments[0])
        match arguments:
            case ["-v"] | ["version"]:
                return "Docker version 28.5.2, build ecc6942\n"
            case ["info", *rest]:
                return json.dumps({"CgroupVersion": "2"} if "{{json .}}" in rest else [])
            case ["ps", *_]:
                return "".join(f"{name}\n" for name in self.containers())
            case ["inspect", "--type=container", *names]:
                return json.dumps([self.containers()[name] for name in names])
            case ["inspect", "--format" | "-f", template, name]:
                return self._format(template, name)
            case ["inspect", *_] | ["network", *_]:
                return "0123456789ab\n" if arguments[1] == "ls" else ""
            case ["run", "--name", name, *rest]:
                self.add_node(name, rest[-1], rest)
            case ["logs", *_]:
                return "Reached target multi-user.target - Multi-User System.\n"
            case ["exec", *rest]:
                node, *command = rest[next(at for at, word in enumerate(rest) if not word.startswith("-")) :]
                return self._execute(node, command)
            case ["start" | "unpause" as verb, name]:
                if (self.containers()[name]["State"]["Status"] == "paused") != (verb == "unpause"):
                    raise DockerRefusedError(f"Error response from daemon: cannot {verb} container {name}")
                self.set_state(name, "running")
            case ["rm", "-f", "-v", *names]:
                for name in names:
                    (self.folder / f"{name}.json").unlink()
            case _:
                raise NotImplementedError(f"docker {' '.join(arguments)}")
        return ""

    def _format(self, template: str, name: str) -> str:
        if "io.x-k8s.kind.role" in template:
            return "control-plane\n" if name.endswith("control-plane") else "worker\n"
        if "IPAddress" in template:
            return "172.18.0.2,\n"
        return "127.0.0.1\t40000\n" if "NetworkSettings.Ports" in template else "\n"

    def _execute(self, node: str, command: Sequence[str]) -> str:
        if self.containers()[node]["State"]["Status"] != "running":
            raise DockerRefusedError(f"Error response from daemon: container {node} is not running")
        self._raise_fault(command[0])
        match command:
            case ["cat", "/kind/version"]:
                return self.containers()[node]["Config"]["Image"].partition("@")[0].partition(":")[2] + "\n"
            case ["cat", "/etc/kubernetes/admin.conf"]:
                return json.dumps(_ADMIN_CONF)
            case ["cp", "/dev/stdin", "/kind/kubeadm.conf"]:
                (self.folder / f"{node}.kubeadm").write_text(sys.stdin.read())
            case ["journalctl", *_]:
                return "the journal of the node\n"
        return ""

    def _raise_fault(self, name: str) -> None:
        if (fault := self.folder / f"fault-{name}").exists():
            raise DockerRefusedError(fault.read_text())

    def _write(self, name: str, body: dict[str, Any]) -> None:
        half = self.folder / f"{name}.half"  # kind runs several commands at once
        half.write_text(json.dumps(body))
        half.rename(self.folder / f"{name}.json")


if __name__ == "__main__":
    try:
        print(PlayedDocker(Path(sys.argv[1])).run(*sys.argv[2:]), end="")
    except DockerRefusedError as refusal:
        sys.exit(str(refusal))
