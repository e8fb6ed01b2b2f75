"""The scripts of Kafka that users are told to run."""

import re
import subprocess
from pathlib import Path

from harness.builds.cache import ROOT


def test_every_script_that_a_message_or_the_manual_names_is_in_the_brokers_image(tmp_path: Path) -> None:
    subprocess.run([ROOT / "broker_image" / "kafka-tool.sh", tmp_path], check=True)
    texts = [*(ROOT / "operator" / "sluice").rglob("*.py"), *(ROOT / "docs").rglob("*.md")]
    named = {name for file in texts for name in re.findall(r"kafka-[a-z-]+\.sh\b", file.read_text(encoding="utf-8"))}
    assert "kafka-configs.sh" in named
    assert named - {link.name for link in tmp_path.iterdir()} == set()
