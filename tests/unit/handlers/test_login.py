"""The watches' token is read again before it is stale."""

import base64
import json
from datetime import UTC, datetime, timedelta

import kopf
import pytest

from sluice.handlers.startup import login, token_renewal_time

NOW = datetime.now(UTC).replace(microsecond=0)
HOUR, YEAR = 3600, 365 * 86400


def token(life: int, warn_after: int | None = None) -> str:
    issued = int(NOW.timestamp())
    pod = {"namespace": "sluice"} | ({"warnafter": issued + warn_after} if warn_after else {})
    claims = json.dumps({"iat": issued, "exp": issued + life, "kubernetes.io": pod})
    return f"e30.{base64.urlsafe_b64encode(claims.encode()).decode().rstrip('=')}.c2ln"


@pytest.mark.parametrize("given", [token(HOUR), token(YEAR, warn_after=HOUR)], ids=["plain", "extended"])
def test_a_token_of_an_hour_is_read_again_after_the_kubelet_has_replaced_it(given: str) -> None:
    assert token_renewal_time(given, NOW) == NOW + timedelta(minutes=54)


def test_a_token_that_the_kubelet_has_not_replaced_is_used_until_it_is_refused() -> None:
    assert token_renewal_time(token(YEAR, warn_after=HOUR), NOW + timedelta(minutes=55)) is None


@pytest.mark.parametrize("given", ["", "opaque", "a.b.c", "e30.e30.c2ln"])
def test_a_token_without_an_end_is_used_until_it_is_refused(given: str) -> None:
    assert token_renewal_time(given, NOW) is None


def test_in_a_pod_kopf_is_told_when_to_log_in_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.delenv("KUBECONFIG", raising=False)
    mounted = kopf.ConnectionInfo(server="https://127.0.0.1", token=token(HOUR))
    monkeypatch.setattr(kopf, "login_with_service_account", lambda **_: mounted)
    found = login()
    assert (found.token, found.expiration) == (mounted.token, NOW + timedelta(minutes=54))
