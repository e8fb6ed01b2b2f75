"""The evidence that Sluice created a principal, and the confirmation that is needed without it."""

import pytest

from sluice.api.user import UserOrigin
from sluice.plan.user.adoption import (
    PrincipalOrigin,
    SecretOrigin,
    missing_confirmation,
    origin_by_secret,
    origin_by_status,
    recorded_origin,
)
from tests.unit.plan.user.users_and_clusters import FIRST, make_external_cluster, make_own_cluster, make_user

OWN, EXTERNAL = make_own_cluster(), make_external_cluster()
SLUICE, UNKNOWN, TRY = PrincipalOrigin.SLUICE, PrincipalOrigin.UNKNOWN, PrincipalOrigin.TRY_CREDENTIALS


@pytest.mark.parametrize(
    ("name", "kafka", "origin"),
    [("billing", "here", SLUICE), ("other", "here", UNKNOWN), ("billing", "there", UNKNOWN)],
)
def test_a_status_proves_only_its_own_name_in_its_own_kafka(name, kafka, origin):
    assert origin_by_status(make_user(user_name=name, cluster_id=kafka), OWN, "here") is origin


@pytest.mark.parametrize(
    ("cluster", "namespace", "secret", "origin"),
    [
        (OWN, "kafka", SecretOrigin("billing", "demo", "here"), SLUICE),
        (OWN, "kafka", SecretOrigin(FIRST, "renamed", "here"), SLUICE),
        (OWN, "kafka", SecretOrigin("other", "demo", "here"), UNKNOWN),
        (OWN, "kafka", SecretOrigin("billing", "demo", "there"), UNKNOWN),
        (OWN, "kafka", SecretOrigin("billing", "demo"), TRY),
        (OWN, "kafka", SecretOrigin("billing"), TRY),
        (OWN, "kafka", SecretOrigin("billing", "another"), UNKNOWN),
        (OWN, "shop", SecretOrigin("billing", "demo", "here"), TRY),
        (EXTERNAL, "kafka", SecretOrigin("billing", "another", "there"), TRY),
        (EXTERNAL, "kafka", SecretOrigin(None), UNKNOWN),
    ],
)
def test_a_secret_proves_the_origin_only_in_the_clusters_namespace_and_kafka(cluster, namespace, secret, origin):
    assert origin_by_secret(make_user(namespace=namespace), cluster, "here", secret) is origin


@pytest.mark.parametrize(("found", "origin"), [(True, UserOrigin.ADOPTED), (False, UserOrigin.CREATED)])
@pytest.mark.parametrize("recorded", [None, *UserOrigin])
def test_a_recorded_origin_lasts_until_the_user_meets_another_kafka(recorded, found, origin):
    user = make_user(user_name="billing", cluster_id="here", origin=recorded)
    assert recorded_origin(user, OWN, "here", found=found) is recorded
    assert recorded_origin(user, OWN, "there", found=found) is origin


@pytest.mark.parametrize(
    ("spec", "in_status", "in_secret", "missing"),
    [
        ({}, None, None, "spec.adoptExisting: true"),
        ({}, "there", None, "spec.adoptExisting: true and spec.adoptIn: here"),
        ({"adoptExisting": True}, None, None, None),
        ({"adoptExisting": True}, "here", "there", None),
        ({"adoptExisting": True}, "there", "here", "spec.adoptIn: here"),
        ({"adoptExisting": True}, None, "there", "spec.adoptIn: here"),
        ({"adoptExisting": True, "adoptIn": "here"}, "there", "there", None),
        ({"adoptExisting": True, "adoptIn": "there"}, "here", "here", "spec.adoptIn: here"),
    ],
)
def test_a_confirmation_counts_only_in_the_kafka_that_it_was_given_for(spec, in_status, in_secret, missing):
    assert missing_confirmation(make_user(spec, cluster_id=in_status), "here", in_secret) == missing
