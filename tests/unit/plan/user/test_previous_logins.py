"""The clients of a previous login: merged over brokers, bounded, and dropped when they have been away for long."""

from datetime import UTC, datetime, timedelta

from sluice.api.keys import MOST_CLIENTS, FormerLogin, UserKeys
from sluice.plan.kafka_types import AclBinding
from sluice.plan.times import format_time
from sluice.plan.user.login_names import LoginUse, uses_in
from sluice.plan.user.old_login_removal import LoginVerdict, assess_previous_login

NOW = datetime(2026, 3, 2, 12, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
MANY = [f"0 10.0.1.{number}" for number in range(10, 11 + MOST_CLIENTS)]


def report(*hosts: str) -> dict[str, LoginUse]:
    return uses_in(AclBinding("User", "billing", "Literal", "LoginUse:billing", host, "", "") for host in hosts)


def judged(*reports: dict[str, LoginUse], before: FormerLogin | None = None, minutes: int = 0) -> LoginVerdict:
    return assess_previous_login(
        "billing", before, dict(enumerate(reports)), UserKeys(unused_for="1h"), NOW + minutes * MINUTE
    )


def ages(verdict: LoginVerdict) -> list[tuple[str, float]]:
    return [(one.address, (NOW - one.last_used) / MINUTE) for one in verdict.login.clients or ()]


def test_a_broker_reports_each_client_and_the_latest_one_counts_for_the_login() -> None:
    assert report("60000 10.0.0.7", "120000 ::1") == {
        "billing": LoginUse(MINUTE, {"10.0.0.7": MINUTE, "::1": 2 * MINUTE})
    }
    assert report("60000") == {"billing": LoginUse(MINUTE)}


def test_each_client_is_named_once_with_its_latest_connection_at_any_broker() -> None:
    verdict = judged(report("1800000 a", "1200000 b", "3600000 gone"), report("60000 a", "0 c"), report("5"))
    assert ages(verdict) == [("c", 0), ("a", 1), ("b", 20)]
    assert (verdict.login.last_client, verdict.login.more_clients) == ("c", None)
    assert (
        f"was recently used by a, c (last at {format_time(verdict.login.last_used)}). "
        "If you haven't already, restart those clients" in verdict.note
    )


def test_clients_that_a_restarted_broker_has_forgotten_stay_until_they_count_as_gone() -> None:
    before = judged(report("0 a", "600000 b")).login
    assert ages(judged(report("5"), before=before, minutes=49)) == [("a", 0), ("b", 10)]
    assert ages(judged(report("5"), before=before, minutes=50)) == [("a", 0)]
    assert judged(report("5"), before=before, minutes=60).login.clients is None


def test_the_status_says_when_there_are_more_clients_than_it_names() -> None:
    full = judged(report(*MANY[:10]), report(*MANY[10:]))
    assert (len(ages(full)), full.login.more_clients) == (MOST_CLIENTS, True)
    assert "10.0.1.29 and possibly more (last at " in full.note
    assert judged({}, before=full.login).login.more_clients, "a silent broker may still have them"
    assert judged(report(*MANY[:-1]), before=full.login).login.more_clients is None


def test_a_client_that_is_connected_displaces_one_that_has_left() -> None:
    verdict = judged(report("0 late"), before=judged(report(*MANY[:-1])).login, minutes=30)
    assert (ages(verdict)[0], verdict.login.more_clients) == (("late", -30), True)
    assert (
        f"was recently used by late (last at {format_time(verdict.login.last_used)}). "
        "If you haven't already, restart that client" in verdict.note
    )
