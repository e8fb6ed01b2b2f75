"""Another authority signs clients: whenever the operator dies, and whatever it finds gone, no client is refused."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.plan.cluster.keys.certificates import LIFETIME, Issuer, KeysInUse, plan_clients_issuer

NOW = datetime(2026, 11, 24, tzinfo=UTC)
ENDLESS = NOW + timedelta(days=9999)


class IssuerChange:
    """Three nodes and some clients. Each step is one write, after which the operator dies and remembers nothing."""

    def __init__(self) -> None:
        self.now = NOW
        self.wanted = "old"
        self.issuer: Issuer | None = Issuer("old")
        self.nodes = [frozenset({"old"})] * 3
        self.clients = {("old", NOW + LIFETIME)}
        """Certificates in use: who has signed them, and when they end."""

    def step(self) -> str | None:
        """The first thing that is left to do, and nothing else; None if all is done."""
        in_use = [KeysInUse(trusts, None, ENDLESS) for trusts in self.nodes]
        found = plan_clients_issuer(self.wanted, self.issuer, in_use, self.now)
        if found.authority is not None and found != self.issuer:
            self.issuer = found
            return "who signs is written down"
        if self.issuer is not None and self.issuer.authority not in {authority for authority, _ in self.clients}:
            self.clients.add((self.issuer.authority or "", self.now + LIFETIME))
            return "a client gets its certificate"
        trusted = frozenset({self.wanted, *found.previous}) | ({found.authority} - {None})
        for number, trusts in enumerate(self.nodes):
            if trusts != trusted:
                self.nodes[number] = trusted
                return "a node is restarted"
        return None

    def settle(self) -> int:
        """How many steps it takes until nothing is left to do, with nobody refused after any of them."""
        steps = 0
        while self.step() is not None:
            steps += 1
            assert self.refused() == set()
        return steps

    def refused(self) -> set[str]:
        return {
            authority
            for authority, end in self.clients
            for trusts in self.nodes
            if authority not in trusts and self.now < end
        }


STEPS = 5
"""Three restarts, who signs, and the client's certificate."""


def test_nobody_is_refused_after_any_step_and_the_previous_one_is_dropped_when_its_last_certificate_has_ended() -> None:
    change = IssuerChange()
    change.wanted = "new"
    assert change.settle() == STEPS
    assert set(change.nodes) == {frozenset({"old", "new"})}
    change.now += LIFETIME - timedelta(seconds=1)
    assert change.settle() == 0
    change.now += timedelta(seconds=1)
    assert change.settle() == 4
    assert set(change.nodes) == {frozenset({"new"})}


@pytest.mark.parametrize("gone_after", range(STEPS + 1))
def test_it_goes_on_though_the_record_of_who_signs_is_gone_after_any_step(gone_after: int) -> None:
    change = IssuerChange()
    change.wanted = "new"
    for _ in range(gone_after):
        change.step()
    change.issuer = None
    change.settle()
    assert change.issuer == Issuer("new", {"old": NOW + LIFETIME})


@pytest.mark.parametrize("regretted_after", range(STEPS + 1))
def test_the_previous_can_be_put_back_after_any_step(regretted_after: int) -> None:
    change = IssuerChange()
    change.wanted = "new"
    for _ in range(regretted_after):
        change.step()
    change.wanted = "old"
    change.settle()
    assert change.issuer is not None
    assert change.issuer.authority == "old"


@pytest.mark.parametrize("overtaken_after", range(STEPS + 1))
def test_a_third_can_overtake_the_second_after_any_step(overtaken_after: int) -> None:
    change = IssuerChange()
    change.wanted = "new"
    for _ in range(overtaken_after):
        change.step()
    change.wanted = "newest"
    change.settle()
    assert change.issuer is not None
    assert change.issuer.authority == "newest"
    change.now += LIFETIME
    change.settle()
    assert set(change.nodes) == {frozenset({"newest"})}


def test_who_signs_alone_is_trusted_alone_if_somebody_says_so() -> None:
    nodes = [KeysInUse(frozenset({"old"}), None, ENDLESS)]
    assert plan_clients_issuer("new", Issuer(None), nodes, NOW) == Issuer("new")


def test_a_node_that_nobody_can_connect_to_is_not_waited_for() -> None:
    nodes = [KeysInUse(frozenset({"old"}), None, NOW)]
    assert plan_clients_issuer("new", Issuer("old"), nodes, NOW).authority == "new"
