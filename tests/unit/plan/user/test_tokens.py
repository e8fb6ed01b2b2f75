"""Who may have which subject, and from when its tokens count."""

from datetime import UTC, datetime
from typing import Any

import pytest

from sluice.api.objects import Cluster, User, parse
from sluice.plan.cluster.listeners.listener_choice import listener_for
from sluice.plan.problem import Problem
from sluice.plan.user import tokens
from sluice.plan.user.rotation import describe_idle_requests, rotation_time
from sluice.plan.user.tokens import SubjectClaim, SubjectState, cutoff_acl, state_in, subject_owner_acl
from tests.unit.plan.cluster.listeners.token_listeners import PODS, company

CREATED, NOW = 1_768_003_200, datetime(2026, 2, 1, tzinfo=UTC)
POOL = {"name": "a", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
OIDC = {"authentication": "OIDC", "subject": "export"}


def read(kind: str, namespace: str, spec: dict[str, Any], status: dict[str, Any], **metadata: Any) -> Any:
    metadata |= {"name": "demo", "namespace": namespace, "uid": "u", "creationTimestamp": "2026-01-10T00:00:00Z"}
    return parse({"kind": kind, "metadata": metadata, "spec": spec, "status": status})


def cluster(*listeners: Any, logins: bool = True) -> Cluster:
    keys = {"users": {"certificateLifetime": "1d"}}
    spec = {"nodePools": [POOL], "keys": keys, "listeners": [listener.dump_non_defaults() for listener in listeners]}
    found: Cluster = read("MessagingCluster", "kafka", spec, {"logins": logins})
    return found


def user(spec: dict[str, Any], status: dict[str, Any] | None = None, **metadata: Any) -> User:
    found: User = read("User", "shop", {"clusterRef": {"name": "demo"}, **spec}, status or {}, **metadata)
    return found


def claim_of(found: Cluster, asking: User, present: str | None) -> SubjectClaim | Problem | None:
    return tokens.claim_of(found, asking, present, listener_for(found, asking.spec.authentication, present))


def test_a_service_account_is_always_of_the_users_own_namespace() -> None:
    claim = claim_of(cluster(PODS), user({"authentication": "ServiceAccount", "serviceAccountName": "a"}), None)
    assert isinstance(claim, SubjectClaim)
    assert claim.in_kafka == "kubernetes/system:serviceaccount:shop:a"


def test_with_two_issuers_a_new_user_has_to_choose_and_an_existing_one_stays() -> None:
    other = company(audience="other").model_copy(update={"name": "other", "port": 9096})
    both = cluster(company(), other)
    refused = claim_of(both, user(OIDC), None)
    assert isinstance(refused, Problem)
    assert "set spec.listener" in refused.message
    assert claim_of(both, user(OIDC), "other") == SubjectClaim(other, "export")
    assert claim_of(both, user(OIDC | {"listener": "company"}), "other") == SubjectClaim(company(), "export")


def test_a_user_whose_listener_is_gone_moves_to_another_issuer_only_if_it_says_so() -> None:
    first = SubjectClaim(company(), "export")
    status, held = {"tokens": tokens.tokens_status(cluster(company()), first, 0).manifest()}, [first.in_kafka]
    partner = company(issuer="https://partner.example.com")
    other = SubjectClaim(partner.model_copy(update={"name": "other"}), "export")
    refused = tokens.issuer_change_problem(user(OIDC, status), other, held)
    assert refused is not None
    assert "set spec.listener: other" in refused.message
    assert tokens.issuer_change_problem(user(OIDC | {"listener": "other"}, status), other, held) is None
    renamed = SubjectClaim(company().model_copy(update={"name": "other"}), "export")
    for claim in (renamed, SubjectClaim(partner, "export")):
        assert tokens.issuer_change_problem(user(OIDC, status), claim, held) is None


def test_a_namespace_loses_its_subject_with_the_listener_that_gave_it() -> None:
    giving = company(namespaces=[{"namespace": "shop", "subjects": ["export"]}])
    had = user(OIDC, {"tokens": tokens.tokens_status(cluster(giving), SubjectClaim(giving, "export"), 0).manifest()})
    other = company().model_copy(update={"name": "other", "port": 9096})
    assert tokens.withdrawn_claim(cluster(giving, other), had) is None
    assert tokens.withdrawn_claim(cluster(other, giving.model_copy(update={"name": "renamed"})), had) is None
    assert tokens.withdrawn_claim(cluster(other), had) == SubjectClaim(other, "export")


def test_a_user_waits_for_its_listener_and_for_the_nodes() -> None:
    for unready in (cluster(PODS), cluster(company(), logins=False)):
        problem = claim_of(unready, user(OIDC), None)
        assert isinstance(problem, Problem)
        assert problem.waiting


@pytest.mark.parametrize(
    ("namespace", "pattern", "subject", "allowed"),
    [
        ("kafka", "x", "anything", True),
        ("other", "*", "shop-1", False),
        ("shop", "shop-*", "shop-1", True),
        ("shop", "shop-*", "Shop-1", False),
        ("shop", "shop", "shop-1", False),
        ("shop", "*@shop.example", "ann@shop.example.org", False),
        ("shop", "a?[bc]", "axb", False),
        ("shop", "a?[bc]", "a?[bc]", True),
    ],
)
def test_other_namespaces_have_what_the_listener_gives_them(
    namespace: str, pattern: str, subject: str, allowed: bool
) -> None:
    listener = company(namespaces=[{"namespace": "shop", "subjects": [pattern]}])
    assert tokens.may_claim(cluster(listener), namespace, SubjectClaim(listener, subject)) is allowed


@pytest.mark.parametrize(
    ("state", "cutoff"),
    [
        (SubjectState(), 0),
        (SubjectState([], [0]), CREATED),
        (SubjectState([], [0, CREATED + 5]), CREATED + 5),
        (SubjectState(["demo"], [7]), 7),
    ],
    ids=["unused subject", "had a holder", "revoked since", "object restored from a backup"],
)
def test_tokens_count_from_the_last_revocation_or_change_of_holder(state: SubjectState, cutoff: int) -> None:
    assert tokens.cutoff_of(user(OIDC), SubjectClaim(company(), "export"), state, NOW) == cutoff


def test_the_status_brings_a_revocation_back_to_an_empty_kafka() -> None:
    had = user(
        OIDC, {"tokens": tokens.tokens_status(cluster(company()), SubjectClaim(company(), "export"), 7).manifest()}
    )
    assert tokens.cutoff_of(had, SubjectClaim(company(), "export"), SubjectState(), NOW) == 7
    assert tokens.cutoff_of(had, SubjectClaim(company(), "other"), SubjectState(), NOW) == 0


def test_a_request_revokes_once_whichever_record_of_it_is_left() -> None:
    asking = {"sluice.dev/revoke": "1"}
    assert tokens.open_revocation(user(OIDC, annotations=asking), None) == "1"
    for status, secret in (({"revoke": "1"}, None), ({}, "1")):
        assert tokens.open_revocation(user(OIDC, status, annotations=asking), secret) is None
    assert tokens.subjects_to_revoke(user(OIDC, {"tokensRevoke": "0"}), "1", ["old"], ["new"]) == ["new", "old"]
    assert tokens.subjects_to_revoke(user(OIDC, {"tokensRevoke": "1"}), "1", ["old"], ["old"]) == []
    assert tokens.subjects_to_revoke(user(OIDC, {"tokensRevoke": "1"}), "1", ["old"], ["new"]) == ["new"]


def test_acls_tell_the_state_of_their_own_subject_only() -> None:
    acls = [subject_owner_acl("a", "12"), cutoff_acl("a", 3), subject_owner_acl("b", "x"), cutoff_acl("b", 4)]
    assert state_in("a", acls) == SubjectState(["12"], [3])


def test_neither_a_lifetime_nor_a_request_rotates_tokens() -> None:
    asking = user(OIDC, annotations={"sluice.dev/rotate": "1"})
    assert rotation_time(asking, cluster(company()), NOW, NOW) is None
    assert "there is nothing to rotate" in describe_idle_requests(asking, cluster(company()))
