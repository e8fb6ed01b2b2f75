"""What the API server refuses is told to whoever typed the command in a sentence that says what to do."""

import json
from typing import Any

import pytest

from sluice.cli.kubernetes import describe_cli_error
from sluice.kube.errors import classify_api_error

ASKED = "POST /apis/sluice.dev/v1alpha1/namespaces/shop/replayjobs"


def answer(code: int, message: str, reason: str = "", **details: Any) -> str:
    status = {"kind": "Status", "code": code, "message": message, "reason": reason, "details": details}
    return describe_cli_error(classify_api_error(code, json.dumps(status), ASKED))


def test_a_name_that_is_taken_comes_with_the_ways_to_run_a_replay_again(monkeypatch) -> None:
    monkeypatch.setattr("sluice.cli.replay.flag_names.list_command_flags", lambda: {"--run-id"})
    told = answer(409, 'replayjobs.sluice.dev "again" already exists', "AlreadyExists", kind="replayjobs", name="again")
    assert told.startswith("ReplayJob again already exists: to see its state, run kubectl sluice replay watch again")
    assert "(kubectl delete replayjob.sluice.dev again -n shop)" in told
    assert "spec.runId (--run-id)" in told


def test_a_namespace_with_a_typo_is_said_to_be_missing() -> None:
    told = answer(404, 'namespaces "shpo" not found', "NotFound", kind="namespaces", name="shpo")
    assert told == "namespace shpo doesn't exist: specify another one with -n"


@pytest.mark.parametrize(
    ("said", "told"),
    [
        ('admission webhook "guard-replayjobs.sluice.dev" denied the request: somebody else approves', "somebody else"),
        ('ReplayJob "x" is invalid: spec.range: Invalid value: "object": it ends before', 'ReplayJob "x" is invalid'),
        ('replayjobs.sluice.dev is forbidden: User "ann" cannot create them', "replayjobs.sluice.dev is forbidden"),
    ],
)
def test_a_refusal_is_the_sentence_without_what_machines_put_around_it(said: str, told: str) -> None:
    words = answer(422, said)
    assert words.startswith(told)
    assert not any(part in words for part in ("POST", "HTTP", "webhook", '"object"'))


def test_a_webhook_that_is_out_of_reach_comes_with_a_remedy() -> None:
    told = answer(500, 'Internal error occurred: failed calling webhook "guard-users.sluice.dev": connection refused')
    assert "can't call the operator's webhook: connection refused. Start the operator" in told


def test_an_answer_that_is_no_status_is_shown_with_what_was_asked() -> None:
    assert (
        describe_cli_error(classify_api_error(502, "<html>bad gateway</html>", ASKED))
        == f"{ASKED}: <html>bad gateway</html> (HTTP 502)"
    )


@pytest.mark.parametrize(
    ("rule", "pattern"),
    [
        ("must be lower case (e.g. 'example.com'{})", r", regex used for validation is '[a-z0-9]+(\.[a-z0-9]+)*'"),
        ("must consist of letters{}", " (regex used for validation is '[A-Za-z]+')"),
    ],
)
def test_kubernetes_regular_expressions_are_left_out_of_every_part_of_a_refusal(rule: str, pattern: str) -> None:
    original = rule.format(pattern)
    status = {"message": original, "reason": "Invalid", "details": {"causes": [{"message": original}]}}
    error = classify_api_error(422, json.dumps(status), ASKED)
    in_words = rule.format("")
    assert describe_cli_error(error) == in_words
    assert str(error) == f"{ASKED}: {in_words} (HTTP 422)"
    assert error.body["details"]["causes"] == [{"message": in_words}]
