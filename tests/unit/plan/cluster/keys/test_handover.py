"""Another listeners' CA: nobody is refused, wherever the operator is killed and however late brokers load."""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta

from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.cluster.keys.ca_handover import BrokerKeys, Signer, plan_ca_handover, recover_signer

NOW = datetime(2026, 11, 24, tzinfo=UTC)
OVERLAP = timedelta(hours=1)
FAR = NOW + timedelta(days=999)
NAMES = ("a", "b", "c")


def keys(name: str, *, trusts: str = "A", issuer: str = "A", loaded: bool = True) -> BrokerKeys:
    return BrokerKeys(name, loaded, frozenset(trusts), issuer)


@dataclass
class Cluster:
    """Each CA is a letter."""

    now: datetime = NOW
    wanted: str = "A"
    record: Signer = field(default_factory=lambda: Signer("A"))
    written: dict[str, BrokerKeys] = field(default_factory=lambda: {name: keys(name) for name in NAMES})
    running: dict[str, BrokerKeys] = field(default_factory=lambda: {name: keys(name) for name in NAMES})
    published: dict[str, datetime] = field(default_factory=lambda: {"A": NOW - OVERLAP})
    """Since when clients can read each CA."""

    def look(self, writes: int) -> None:
        """The operator's writes in their order, until it is killed after so many."""
        for name, files in self.written.items():
            self.written[name] = replace(
                files, loaded=files.loaded or replace(files, loaded=True) == self.running[name]
            )
        record = plan_ca_handover(
            self.wanted,
            self.record,
            list(self.written.values()),
            unaware=[] if self.wanted in self.published else ["ca-cert"],
            overlap=OVERLAP,
            last_moment=FAR,
            now=self.now,
        ).signer
        assert record.authority is not None
        trusted = record.previous | {self.wanted, record.authority}
        if writes >= 1:
            self.record = record
        if writes >= 2:
            self.published = {one: self.published.get(one, self.now) for one in trusted}
        for name in NAMES[: max(0, writes - 2)]:
            if (self.written[name].trusts, self.written[name].issuer) != (trusted, record.authority):
                self.written[name] = BrokerKeys(name, False, trusted, record.authority)

    def load(self, name: str) -> None:
        self.running[name] = replace(self.written[name], loaded=True)

    def check(self) -> None:
        states = [*self.running.values(), *self.written.values()]
        assert all(one.issuer in other.trusts for one in states for other in states)
        assert all(self.published[one.issuer or ""] <= self.now - OVERLAP for one in states)


@given(st.lists(st.one_of(st.integers(0, 5), st.sampled_from([*NAMES, "all", "all", "wait", "rotate"])), max_size=80))
def test_no_broker_or_client_is_ever_refused_and_the_handover_ends(events: list[int | str]) -> None:
    cluster = Cluster(wanted="B")
    for event in [*events, *["all", "wait"] * 6]:
        if isinstance(event, int):
            cluster.look(event)
        elif event == "all":
            cluster.look(5)
            for name in NAMES:
                cluster.load(name)
        elif event == "wait":
            cluster.now += OVERLAP * 0.6
        elif event == "rotate":
            cluster.wanted = chr(ord(cluster.wanted) + 1)
        else:
            cluster.load(event)
        cluster.check()
    assert cluster.record == Signer(cluster.wanted)
    assert {(one.issuer, one.trusts) for one in cluster.running.values()} == {
        (cluster.wanted, frozenset(cluster.wanted))
    }


def test_a_broker_that_is_down_is_named_and_waited_for_until_the_present_ca_is_about_to_expire() -> None:
    brokers = [keys("a", trusts="AB"), keys("b", trusts="AB", loaded=False)]
    record = Signer("A", announced="B", announced_at=NOW - OVERLAP)
    waiting = plan_ca_handover("B", record, brokers, unaware=(), overlap=OVERLAP, last_moment=FAR, now=NOW)
    assert (waiting.signer, waiting.under_way) == (
        record,
        "the new CA starts signing certificates as soon as broker b trusts it",
    )
    forced = plan_ca_handover("B", record, brokers, unaware=(), overlap=OVERLAP, last_moment=NOW, now=NOW)
    assert forced.signer == Signer("B", frozenset("A"))


def test_the_overlap_begins_only_when_the_secrets_of_users_have_the_new_ca() -> None:
    step = plan_ca_handover(
        "B", Signer("A"), [], unaware=["shop/billing-kafka"], overlap=OVERLAP, last_moment=FAR, now=NOW
    )
    assert (step.signs_at, step.under_way) == (None, "waiting for Secret shop/billing-kafka to receive the new CA")


def test_without_a_record_a_ca_signs_only_if_brokers_have_no_certificates_of_another() -> None:
    assert recover_signer("A", [keys("a")]) == Signer("A")
    assert recover_signer("B", [keys("a")]) == Signer(None, frozenset("A"))
