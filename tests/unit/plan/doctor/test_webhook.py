"""What the doctor makes of the API server's answer to its dry run."""

import pytest

from sluice.api.objects import Key
from sluice.plan.doctor.webhook import diagnose_webhook

CLUSTER = Key("MessagingCluster", "demo", "kafka")
FAILED = 'Internal error occurred: failed calling webhook "{}": failed to call webhook: context deadline exceeded'


@pytest.mark.parametrize(
    ("refusal", "reasons"),
    [
        (None, []),
        ('admission webhook "validate-topics.sluice.dev" denied the request: the name lacks a prefix', []),
        (FAILED.format("guard-topics.sluice.dev"), ["WebhookUnreachable"]),
        (FAILED.format("policies.example.com"), ["WebhookNotTried"]),
        ('User "ann" cannot create resource "topics" in API group "sluice.dev"', []),  # joins the other permissions
        ('admission webhook "policies.example.com" denied the request: label team is missing', ["WebhookNotTried"]),
    ],
)
def test_only_sluices_own_webhook_is_judged(refusal: str | None, reasons: list[str]) -> None:
    assert [finding.reason for finding in diagnose_webhook(CLUSTER, refusal)] == reasons


def test_the_finding_has_the_api_servers_words_and_what_is_impossible_meanwhile() -> None:
    [finding] = diagnose_webhook(CLUSTER, FAILED.format("guard-topics.sluice.dev"))
    assert "context deadline exceeded" in finding.what
    assert "revocation" in finding.blocks
