"""The script that keeps Kafka's classes when a broker image is built."""

import os
import subprocess
from pathlib import Path

from harness.servers.kafka import BROKER_IMAGE

ENTRYPOINT = """#!/bin/sh
[ "$NODE_ID" = 0 ] || { echo "node 1 has no memory"; exit 1; }
echo "Kafka Server started"
exec sleep 600
"""


def test_a_node_that_does_not_start_ends_the_build_with_what_it_said(tmp_path: Path) -> None:
    for name, text in {"entrypoint.sh": ENTRYPOINT, "keytool": "#!/bin/sh\n"}.items():
        program = tmp_path / "bin" / name
        program.parent.mkdir(exist_ok=True)
        program.write_text(text)
        program.chmod(0o755)
    (tmp_path / "tmp").mkdir()
    environment = {"PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}", "KAFKA_HOME": str(tmp_path)}
    environment["TMPDIR"] = str(tmp_path / "tmp")
    script = ["sh", str(BROKER_IMAGE / "archive-classes.sh"), str(tmp_path / "classes.jsa")]
    done = subprocess.run(script, env=environment, capture_output=True, text=True, timeout=50)
    assert done.returncode == 1
    assert "node 1 has no memory" in done.stderr
    assert list((tmp_path / "tmp").iterdir()) == [], "the other node has ended, and nothing is left"
