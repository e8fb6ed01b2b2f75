"""Brokers get only public keys, and keep the last good ones of the same issuer."""

import json

import pytest

from sluice.plan.cluster.listeners.token_listeners import (
    ISSUER_KEY,
    NO_KEYS,
    IssuerKeys,
    UnusableError,
    key_files,
    keys_file,
    keys_url,
    listener_for_nodes,
    public_keys,
)
from tests.unit.plan.cluster.listeners.token_listeners import ISSUER, PODS, company

RSA = {"kty": "RSA", "kid": "a", "n": "AQAB", "e": "AQAB"}
EC = {"kty": "EC", "kid": "b", "crv": "P-256", "x": "AA", "y": "AA"}


def test_only_public_parts_of_signing_keys_are_kept_in_a_fixed_order() -> None:
    others = [{"kty": "oct", "k": "c2VjcmV0"}, RSA | {"kid": "c", "use": "enc"}, {"kty": "RSA"}, {"kty": []}, 7]
    text = public_keys(json.dumps({"keys": [RSA | {"d": "private"}, *others, EC]}))
    assert text == public_keys(json.dumps({"keys": [EC, RSA]}))
    assert json.loads(text) == {"keys": [EC, RSA]}


@pytest.mark.parametrize(
    "answer",
    [
        b"<html>",
        b"\xff",
        b"[]",
        b"[" * 100_000,
        b"{}",
        b'{"keys": 1}',
        NO_KEYS,
        json.dumps({"keys": [RSA | {"n": "A" * 50_000}]}),
    ],
    ids=range(8),
)
def test_an_answer_without_usable_keys_is_refused(answer: bytes | str) -> None:
    with pytest.raises(UnusableError):
        public_keys(answer)


@pytest.mark.parametrize(
    ("document", "why"),
    [
        ({"issuer": f"{ISSUER}/", "jwks_uri": ISSUER}, f"specifies the issuer {ISSUER}/, which differs"),
        ({"issuer": ISSUER, "jwks_uri": "http://login.example.com"}, "begins with https://"),
        ({}, "doesn't specify an issuer"),
    ],
)
def test_discovery_has_to_be_of_the_same_issuer_and_lead_to_https(document: dict[str, str], why: str) -> None:
    with pytest.raises(UnusableError, match=why):
        keys_url(json.dumps(document), ISSUER)


def test_the_last_keys_and_issuer_stay_while_there_is_no_answer() -> None:
    read = key_files([(PODS, IssuerKeys("https://k8s", "keys"))], {}, [])
    assert read.data == {keys_file(PODS): "keys", ISSUER_KEY: "https://k8s"}
    for answer, notes in ((None, 0), ("it is down", 1)):
        kept = key_files([(PODS, answer)], read.data, [])
        assert (kept.data, len(kept.notes), list(kept.problems)) == (read.data, notes, [])


def test_another_issuer_never_gets_the_previous_keys_and_running_nodes_keep_their_file() -> None:
    previous, other = company(), company(issuer="https://other.example.com")
    files = key_files([(other, "it is down")], {keys_file(previous): "keys"}, [keys_file(previous), "lost.json"])
    assert files.data == {keys_file(previous): "keys", keys_file(other): NO_KEYS, "lost.json": NO_KEYS}
    assert "listener company refuses all tokens" in files.problems[0].message


def test_only_what_brokers_check_restarts_them() -> None:
    read_by_operator = {"jwksUri": ISSUER, "namespaces": [{"namespace": "a", "subjects": ["*"]}]}
    assert listener_for_nodes(company(**read_by_operator, subjectClaim="sub")) == listener_for_nodes(company())
    for change in ({"issuer": f"{ISSUER}/a"}, {"audience": "a"}, {"subjectClaim": "a"}):
        assert listener_for_nodes(company(**change)) != listener_for_nodes(company())
