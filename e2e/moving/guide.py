"""Runs the steps of ``docs/guides/move-in.md``, with the scenario's namespace and bucket in place of the examples."""

import base64
import os
import secrets
import subprocess
from pathlib import Path
from typing import Final

import yaml

from harness.manual import guides
from harness.manual.docs import ROOT, blocks
from harness.scenarios.kubectl import SCRIPTS, Body, Kubectl
from harness.scenarios.object_store import DeployedS3
from harness.waiting import PATIENCE
from sluice.archive.keys.root_keys import compute_fingerprint

_PAGE: Final = "move-in.md"


class MoveInGuide:
    """The guide's manifests and commands.

    Attributes:
        folder: the working directory of the commands.
    """

    def __init__(self, space: Kubectl, s3: DeployedS3, folder: Path) -> None:
        """Prepare the bucket and the two Secrets that the guide requires."""
        self.folder = folder
        self._space = space
        bucket = s3.create_bucket()
        root_key = secrets.token_bytes(32)
        self._create_secret("bucket", {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key})
        self._create_secret("archive-root", {"root.key": base64.b64encode(root_key).decode()})
        self._replaced = {
            "-n kafka": f"-n {space.namespace}",
            "namespace: kafka": f"namespace: {space.namespace}",
            ".kafka.svc": f".{space.namespace}.svc",
            "acme-kafka": bucket,
            "region: eu-north-1": f'endpoint: "{s3.pod_endpoint}"',
            "72cd6e8422c407fb": f'"{compute_fingerprint(root_key)}"',
            "--timeout=24h": f"--timeout={PATIENCE:.0f}s",
        }

    def get_manifest(self, kind_and_name: str) -> Body:
        """One of the guide's complete objects, such as ``Archive/old``."""
        return guides.manifests(_PAGE, self._replaced)[kind_and_name]

    def get_spec(self, words: str) -> Body:
        """The fields in the YAML block that contains ``words``."""
        return guides.find_spec(_PAGE, self._replaced, words)

    def run(self, words: str, *, section: str = "", exit_codes: tuple[int, ...] = (0,)) -> str:
        """Run the block of commands that contains ``words``, up to the first failure, and return all of its output.

        ``section`` is the start of the heading under which to look, if several blocks contain the words.
        """
        return self.run_script(self.find_commands(words, section=section), exit_codes=exit_codes)

    def find_commands(self, words: str, *, section: str = "", page: str = f"guides/{_PAGE}") -> str:
        """The only block of commands that contains ``words``, in the guide or in another page of the manual."""
        parts = (ROOT / "docs" / page).read_text(encoding="utf-8").split("\n## ")
        text = "\n".join(part for part in parts if part.startswith(section))
        for old, new in self._replaced.items():
            text = text.replace(old, new)
        found = [block for block in blocks(text, "") if words in block]
        assert len(found) == 1, f"{page} has {len(found)} blocks with {words!r}"
        return found[0]

    def run_script(self, script: str, *, exit_codes: tuple[int, ...] = (0,)) -> str:
        """Run commands up to the first failure, and return all of their output."""
        path = f"{self._space.binary.parent}:{SCRIPTS}:{os.environ['PATH']}"
        done = subprocess.run(
            ["bash", "-e", "-o", "pipefail", "-c", script],
            cwd=self.folder,
            env=os.environ | {"KUBECONFIG": str(self._space.kubeconfig), "KUBECTL_KUBERC": "false", "PATH": path},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=3 * PATIENCE,
            check=False,
        )
        print(f"$ {script}{done.stdout}")  # pytest shows the whole session if a later step fails
        assert done.returncode in exit_codes, f"exit code {done.returncode} from\n{script}\n{done.stdout}"
        return done.stdout

    def read_file(self, name: str) -> Body:
        """The only object in a file of the working directory."""
        body: Body = yaml.safe_load((self.folder / name).read_text())
        return body

    def write_file(self, name: str, body: Body) -> None:
        """Save an object in the working directory."""
        (self.folder / name).write_text(yaml.safe_dump(body, sort_keys=False))

    def _create_secret(self, name: str, data: dict[str, str]) -> None:
        self._space.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data})
