"""What users read is written by the rules in DEVELOPMENT.md, as far as a program can tell."""

import re
from typing import Final

from sluice.api.reasons import Reason
from sluice.cli.dashboard.requests_and_responses import _CONTROLS
from sluice.plan.replay.progress import ReplayDecision, ReplayStep, describe_replay_failure
from tests.support.messages import ROOT, messages

COUNTED: Final = (
    "ACLs|approvals|brokers|bytes|controllers|groups|levels|members|minutes|nodes|objects|offsets|partitions|positions|"
    "records|replicas|seconds|topics|users|workers"
)
OURS: Final = (
    r"made again|whoever|nobody knows|last will|last words|let go|taken back|goes by|held to|for itself|for themselves|"
    r"anew|for good|looks? after|looked after|unless said|if another than|says? nothing|can be said|"
    r"say (?:by|another|either|it|so|spec|--\w+)"
)
"""Words of our own, for which Kafka's and Kubernetes' documentation has others."""
MOST_WORDS: Final = 50


def test_one_thing_is_never_several() -> None:
    wrong = re.compile(rf"(?<![\w.,:=-])(?<!of )1 (?:{COUNTED})\b")
    assert [one for one in messages() if wrong.search(one.text)] == []


def test_users_read_the_terms_of_the_field() -> None:
    wrong = re.compile(rf"\b(?:{OURS})\b")
    assert [one for one in messages() if wrong.search(one.text)] == []


def test_no_sentence_has_to_be_read_twice_for_its_length() -> None:
    sentences = [(one.where, part) for one in messages() for part in re.split(r"[.;:]\s", one.text)]
    assert [(where, part) for where, part in sentences if len(part.split()) > MOST_WORDS] == []


def test_a_worker_that_names_a_way_on_is_not_contradicted_by_the_usual_one() -> None:
    advice = [one for one in messages() if one.where.startswith("worker/") and re.search(r"\bReplayJob\b", one.text)]
    assert len(advice) > 5
    assert [
        one
        for one in advice
        if describe_replay_failure(ReplayDecision(ReplayStep.FAIL, Reason.WORKER_FAILED, one.text)) != one.text
    ] == []


def test_each_phrase_that_the_dashboard_rewords_is_part_of_a_message() -> None:
    paths = [path for path in ROOT.rglob("*.py") if path.name != "requests_and_responses.py"]
    texts = [re.sub(r'"\s+f?"', "", path.read_text()) for path in paths]  # joins the pieces of each literal
    texts += [message.text for message in messages() if "requests_and_responses" not in message.where]
    assert [phrase for phrase in _CONTROLS if not any(phrase in text for text in texts)] == []
