"""Commands name Sluice's kinds with their group: of two kinds with one name, kubectl takes the first by alphabet."""

import re
from typing import Final

import pytest

from harness.manual.docs import PAGES, ROOT
from sluice.api.objects import KINDS

_VERBS: Final = "annotate|delete|describe|edit|explain|get|label|patch|wait"
_NAMES: Final = "|".join(f"{kind.lower()}s?" for kind in KINDS)
WITHOUT_GROUP: Final = re.compile(
    rf"(?:kubectl(?: -n \S+)? |[\"'])(?:{_VERBS})(?: -n \S+| -\S+)* (?:[\w.]+,)*(?:{_NAMES})(?=[ ,/`\n\"]|$)"
)
"""Also where a string of the source begins with the verb."""


def test_no_page_or_message_has_a_command_that_could_mean_another_products_kind() -> None:
    sources = [path for folder in ("operator", "demo") for path in (ROOT / folder).rglob("*.py")]
    others = [path for folder in ("helm", "examples") for path in (ROOT / folder).rglob("*.yaml")]
    found = [
        f"{path.relative_to(ROOT)}: {command}"
        for path in (*PAGES, *sources, *others)
        if "kubectl" in (text := path.read_text(encoding="utf-8"))
        for command in WITHOUT_GROUP.findall(text)
    ]
    assert not found


def test_the_commands_that_delete_all_objects_leave_out_no_kind() -> None:
    page = (ROOT / "docs/guides/operator.md").read_text(encoding="utf-8")
    # Holds are released first, DeletedTopics are Sluice's own, and clusters go last.
    kinds = set(KINDS) - {"RetentionHold", "DeletedTopic", "MessagingCluster"}
    lists = re.findall(r" delete (\S+,\S+) --all\b", page)
    assert [set(one.split(",")) for one in lists] == 2 * [{f"{kind.lower()}s.sluice.dev" for kind in kinds}]


@pytest.mark.parametrize(
    "command",
    [
        "kubectl delete topics.sluice.dev,consumergroups --all",
        "kubectl -n shop get replayjob february",
        "kubectl wait --for=condition=Ready messagingcluster/demo",
    ],
)
def test_such_a_command_would_be_noticed(command: str) -> None:
    assert WITHOUT_GROUP.search(command)
