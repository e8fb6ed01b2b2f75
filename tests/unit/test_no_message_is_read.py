"""No code searches or cuts a message of Sluice, so that every message can be reworded without changing a decision.

Give the fact a reason, a status field or an attribute of the error instead, and make the sentence from that. Comparing
two whole messages, to find out whether there is something new to report, doesn't depend on their wording.
"""

import ast
import re
from collections.abc import Iterator
from typing import Final

import pytest

from tests.support.messages import ROOT

TRANSLATIONS: Final = {
    "plan/released_messages.py",
    "plan/warnings/stored_warnings.py",
}
"""Modules that read what earlier releases have stored, whose wording can't change any more."""
FOREIGN: Final = {
    "api/base.py:describe_problem",
    "archive/store/cloud_errors.py",
    "archive/store/cloud_store.py:_fetch",
    "cli/kubernetes.py:describe_cli_error",
    "cli/usage_errors_and_suggestions.py:parse_args",
    "engine/cluster/pod_templates.py:_refusals",
    "engine/cluster/replicas/drains.py:explain_closed_brokers",
    "kafka/errors.py:error_from_code",
    "kafka/records/compression.py:_into_room",
    "kube/errors.py",
    "plan/cluster/upgrade/pod_start_failures.py:find_obstacle",
    "plan/admission/crd_validation.py:apply_crd",
    "plan/doctor/pods_and_volumes.py:_is_kept_from_its_volumes",
    "plan/doctor/redaction.py",
    "plan/doctor/webhook.py",
    "plan/pod_start_problems.py:_note",
    "plan/topic/config_validation.py:describe_corrections",
    "plan/workers/pods.py:advise_on_refusal",
    "schema/json_schema.py:_explain_schema_error",
    "schema/protobuf_files.py:_explain_errors",
}
"""Places that read a message of Kafka, Kubernetes, a cloud or a library, which has no code."""
FORMATS: Final = {
    "cli/dashboard/manual.py:find_advice",
    "plan/browse/produce_input_mistakes.py:describe_wrong_input",
    "plan/cluster/failover/broker_fencing.py:_epochs",
    "plan/cluster/nodes/termination_message.py",
    "plan/replay/position/pause.py:read",
    "plan/topic/requesters.py:class_confirmations",
    "schema/protobuf.py:__init__",
}
"""Places that parse a text with a fixed format, such as the termination message in broker_image/README.md."""
VALUES: Final = {
    "archive/upkeep/verify.py:note",
    "browse/listings_sources.py:explain_absence",
    "cli/archive/rotation.py:_find_refusal",
    "cli/dashboard/requests_and_responses.py:reword_for_page",
    "cli/hold_list_and_release.py:describe_release_effect",
    "cli/replay/flag_names.py:add_flag_names",
    "cli/replay/flag_names.py:find_setting_flags",
    "cli/replay/plan_output.py:describe_after_phase",
    "engine/restore/worker_setup.py:_name_template",
    "engine/user/expiry.py:warn_of_ending_logins",
    "kafka/settings.py:report_refusal",
    "plan/browse/avro_notation.py:encode_avro",
    "plan/group/lost_offsets.py:with_finding",
    "plan/admission/manifest_check.py:_rate",
    "plan/problem.py:add_effect",
    "plan/replay/planning/duplicate_warnings.py:_shorten",
}
"""Places that look for a name in the API, or for a value from which the message was made, in whatever sentence."""

_SEARCHES: Final = {"startswith", "endswith", "partition", "rpartition", "split", "rsplit", "find", "rfind", "count"}
_CUTS: Final = {"replace", "removeprefix", "removesuffix"}
_MATCHES: Final = {"search", "match", "fullmatch", "findall", "finditer", "sub", "split"}
_PHRASE: Final = re.compile(r"[A-Za-z']{2} [a-z]{2}")
_MESSAGE: Final = re.compile(
    r"(.*\.)?(message|note|why|warning|refusal|advice|remedy|last_loss)|str\(error\)|describe_\w+\(.*\)"
)


def list_reads(source: str) -> Iterator[tuple[str, ast.expr]]:
    """The operations that look for a phrase or look into a message, each with the name of its function."""
    tree = ast.parse(source)
    phrases = _list_phrase_constants(tree)

    def is_phrase(node: ast.expr) -> bool:
        return _has_phrase(node) or (isinstance(node, ast.Name) and node.id in phrases)

    left: list[tuple[str, ast.AST]] = [("", tree)]
    while left:
        function, node = left.pop()
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            function = function or node.name
        left += [(function, child) for child in ast.iter_child_nodes(node)]
        match node:
            case ast.Compare(needle, [ast.In() | ast.NotIn()], [text]):
                reads = _has_phrase(needle) or _is_message(text)
            case ast.Compare(one, [ast.Eq() | ast.NotEq()], [other]):
                reads = (_is_message(one) and is_phrase(other)) or (is_phrase(one) and _is_message(other))
            case ast.Call(ast.Attribute(text, method), [needle, *_]) if method in _SEARCHES | _CUTS and _is_message(
                text
            ):
                reads = True
            case ast.Call(ast.Attribute(pattern, method), [*_, text] as values) if method in _MATCHES:
                reads = is_phrase(pattern) or is_phrase(values[0]) or _is_message(text)
            case ast.Call(ast.Attribute(_, method), [needle, *_]) if method in _SEARCHES | _CUTS:
                reads = is_phrase(needle)
            case _:
                continue
        if reads:
            yield function, node


def _list_phrase_constants(tree: ast.Module) -> set[str]:
    constants = (node for node in tree.body if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name))
    return {ast.unparse(node.target) for node in constants if node.value is not None and _has_phrase(node.value)}


def _has_phrase(node: ast.AST) -> bool:
    match node:
        case ast.Constant(str(text)):
            return _PHRASE.search(text) is not None
        case ast.JoinedStr(parts) | ast.Tuple(parts) | ast.Call(ast.Attribute(_, "compile"), parts):
            return any(map(_has_phrase, parts))
    return False


def _is_message(node: ast.expr) -> bool:
    if isinstance(node, ast.BoolOp):  # as in ``drain.message or ""``
        node = node.values[0]
    return isinstance(node, ast.Name | ast.Attribute | ast.Call) and _MESSAGE.fullmatch(ast.unparse(node)) is not None


def test_no_code_depends_on_the_wording_of_a_message() -> None:
    reads = {}
    for path in ROOT.rglob("*.py"):
        module = path.relative_to(ROOT).as_posix()
        for function, node in list_reads(path.read_text()):
            reads[f"{module}:{function}"] = ast.unparse(node)
    allowed = TRANSLATIONS | FOREIGN | FORMATS | VALUES
    unknown = {place: code for place, code in reads.items() if allowed.isdisjoint((place, place.partition(":")[0]))}
    assert unknown == {}


@pytest.mark.parametrize(
    "code",
    [
        'above = "lag is above" in text',
        "has_advice = any(words in decision.message for words in ADVICE)",
        'entry.note.endswith("records")',
        '(drain.message or "").endswith(RACK)',
        'str(error).partition(". ")',
        'line.replace("set spec.rewind.onlyBack", "add --only-back")',
        're.sub("stop the members first", waits, line)',
        'PATTERN: Final = re.compile("lag is about (.*) records")\nPATTERN.search(before)',
        'WAITS: Final = "it is waiting"\npresent.message == WAITS',
        '"AcceptReordering" in describe_after_phase(trial)',
    ],
)
def test_each_way_of_reading_a_message_is_found(code: str) -> None:
    assert list(list_reads(code))


def test_comparing_whole_messages_is_no_reading() -> None:
    assert not list(list_reads("is_news = before.message != message"))
