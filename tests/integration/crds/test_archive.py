"""The API server's validation of Archives. Each rejection includes a solution."""

import pytest

from tests.integration.crds.objects import GOOD, Api, RefusedError

VAULT = {"address": "https://vault.example:8200", "secretName": "token"}


@pytest.mark.parametrize(
    "changes",
    [
        {"lock": "Compliance", "keep": "7y", "lateAfter": "1h", "verify": {"schedule": "0 3 * * 0"}},
        {"topics": {"selector": {}}, "encryption": {"vault": VAULT}},
        {"topics": {"prefixes": ["shop."]}, "storage": {"url": "gs://acme/kafka/main/"}, "keep": "24h"},
        {"storage": {"url": "s3://acme", "serverSideEncryption": "aws:kms", "kmsKeyId": "alias/backups"}},
    ],
)
def test_a_valid_archive_is_accepted(api: Api, changes: dict[str, object]) -> None:
    api.create("Archive", "good", {**GOOD["Archive"], **changes})


@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({"topics": {}}, "topics selects nothing"),
        ({"topics": {"all": False, "names": []}}, "topics selects nothing"),
        ({"storage": {"url": "https://s3.example/acme"}}, "Set a server's address in storage.endpoint"),
        ({"storage": {"url": "s3://acme/../other"}}, "url has to be like s3://bucket/prefix"),
        ({"storage": {"url": "s3://acme", "endpoint": "minio:9000"}}, "a URL such as https://example.com:9000"),
        ({"storage": {"url": "az://acme"}, "lock": "Governance"}, "lock objects only in S3"),
        ({"storage": {"url": "gs://acme", "kmsKeyId": "backups"}}, "only apply to S3"),
        ({"storage": {"url": "s3://acme", "serverSideEncryption": "AES256", "kmsKeyId": "a"}}, "doesn't use a KMS key"),
        ({"encryption": {}}, "set either secretName or vault"),
        ({"encryption": {"secretName": "root", "vault": VAULT}}, "set either secretName or vault"),
        ({"encryption": {"confirmedCopy": "ab", "vault": VAULT}}, "confirmedCopy only applies to a root key"),
        ({"keep": "6m"}, "m means minutes"),
        ({"lateAfter": "30s"}, "set at least 1m"),
        ({"verify": {"schedule": "weekly"}}, "cron expression with five fields"),
    ],
)
def test_an_invalid_archive_is_rejected(api: Api, changes: dict[str, object], sentence: str) -> None:
    with pytest.raises(RefusedError) as refusal:
        api.create("Archive", "bad", {**GOOD["Archive"], **changes})
    assert sentence in str(refusal.value)
