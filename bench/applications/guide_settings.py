"""The settings that the guide prescribes, so that the benchmark runs what users copy."""

import re

from harness.manual.docs import blocks
from harness.manual.guides import text_of


def read_guide_settings(one_of_them: str) -> dict[str, str]:
    """All settings in the guide's block that contains the setting ``one_of_them``."""
    for block in blocks(text_of("applications.md"), "properties"):
        settings = dict(re.findall(r"^([\w.-]+)(?:=|: )(.+)$", block, re.MULTILINE))
        if one_of_them in settings:
            return settings
    raise LookupError(f"the guide no longer sets {one_of_them}")
