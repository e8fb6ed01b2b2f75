"""Code that the operator loads at its start remains in its memory, so it loads optional libraries only on first use."""

import subprocess
import sys

OPTIONAL = {"botocore", "google.protobuf", "jsonschema_rs", "numpy", "obstore", "opentelemetry", "re2", "rich"}


def test_the_operator_starts_without_the_libraries_of_optional_features():
    script = "import sys, sluice.handlers.process; print(*sys.modules)"
    run = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    imported = set(run.stdout.split())
    assert "kopf" in imported
    assert not imported & OPTIONAL
