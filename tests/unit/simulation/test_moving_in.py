"""Stories of clients that move in as they are, and evidence that the checks notice a faulty operator."""

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import ViolationError
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.open_listeners.access import to_user_key
from harness.simulation.subjects.open_listeners.cluster import PORTS
from harness.simulation.subjects.open_listeners.secrets import APP
from harness.simulation.subjects.users.promises import to_secret_key
from sluice.engine.cluster import bootstrap_services
from sluice.engine.user import listener_marks, secret
from sluice.plan.user import open_listener_use

ONE_NODE = 2
STANDBY = 1


def open_listener(simulation):
    simulation.access.apply_user(name="legacy")
    simulation.cluster.set_listener(name="plain", kind="open", user="legacy")
    simulation.cluster.review()
    return simulation.cluster.nodes.connect_anonymously("plain")


def add_listener_to_old_nodes(simulation):
    for name in PORTS:
        simulation.cluster.remove_listener(name=name, then=0)
    simulation.cluster.pin_old_image()
    simulation.cluster.review()
    simulation.access.apply_user(name="legacy")
    simulation.faults.stop_operator()
    simulation.cluster.set_listener(name="plain", kind="open", user="legacy")
    simulation.faults.mend(then=30)


def test_a_listener_stays_closed_until_the_nodes_have_a_new_image():
    with story("open", ONE_NODE) as simulation:
        add_listener_to_old_nodes(simulation)
        assert simulation.kafka.find_listener_user("plain") is None
        simulation.cluster.update_image()
        simulation.cluster.review()
        assert simulation.cluster.nodes.connect_anonymously("plain").may("Read", "Topic", "orders")


@pytest.mark.parametrize("cause", ["the chart forbids it", "the User is removed by force", "the User gets a password"])
def test_a_connected_client_loses_even_the_access_that_everybody_has(cause):
    with story("open", ONE_NODE) as simulation:
        simulation.access.allow_everybody()
        client = open_listener(simulation)
        assert client.may("Read", "Topic", "news")
        if cause == "the chart forbids it":
            simulation.cluster.forbid_open_listeners()
        elif cause == "the User is removed by force":
            simulation.access.remove_finalizer(name="legacy")
        else:
            simulation.access.apply_user(name="legacy", authentication="SCRAM-SHA-512")
        simulation.access.await_closing()
        assert client.is_open
        assert not client.may("Read", "Topic", "news")


@pytest.mark.parametrize("with_statuses", [True, False])
def test_a_user_that_a_restore_of_kubernetes_has_lost_serves_no_listener(with_statuses):
    with story("open", ONE_NODE) as simulation:
        simulation.delete(to_user_key("legacy"))
        simulation.cluster.set_listener(name="plain", kind="open", user="legacy")
        simulation.cluster.review()
        simulation.gitops.back_up()
        assert open_listener(simulation).user == "legacy"
        simulation.gitops.restore(statuses=with_statuses, then=10)
        simulation.cluster.review()
        assert simulation.cluster.nodes.connect_anonymously("plain").user is None


@pytest.mark.parametrize(("authentication", "strimzi_keys"), [("SCRAM-SHA-512", True), ("TLS", False)])
def test_a_secret_that_a_tool_has_restored_loses_the_keystore_that_is_no_longer_wanted(authentication, strimzi_keys):
    with story("open", ONE_NODE) as simulation:
        simulation.secrets.apply_user(authentication="TLS", strimzi_keys=True, then=5)
        simulation.gitops.back_up()
        simulation.gitops.restore(statuses=False, then=15)
        simulation.secrets.apply_user(authentication=authentication, strimzi_keys=strimzi_keys, then=10)
        assert "user.p12" not in simulation.get(to_secret_key(APP))["data"]


def test_the_checks_notice_a_listener_that_opens_on_old_nodes(monkeypatch):
    monkeypatch.setattr(listener_marks, "explain_missing_support", lambda _: None)
    with pytest.raises(ViolationError, match="all nodes have the new classes"), story("open", ONE_NODE) as simulation:
        add_listener_to_old_nodes(simulation)


def test_the_checks_notice_a_listener_that_outlasts_its_user(monkeypatch):
    async def keep_marks(*_):
        pass

    def delete_user(simulation):
        open_listener(simulation)
        simulation.access.remove_finalizer(name="legacy")
        simulation.access.await_closing()

    monkeypatch.setattr(listener_marks, "_remove_marks", keep_marks)
    with pytest.raises(ViolationError, match="still acts as legacy"), story("open", ONE_NODE) as simulation:
        delete_user(simulation)


def test_the_checks_notice_a_week_that_is_too_short(monkeypatch):
    def wait_after_a_client(simulation):
        open_listener(simulation).close()
        simulation.use.connect(listener="plain", stays=False)
        simulation.faults.skip(time="4d")

    monkeypatch.setattr(open_listener_use, "WEEK", open_listener_use.WEEK / 7)
    with pytest.raises(ViolationError, match="unused for a week"), story("open", ONE_NODE) as simulation:
        wait_after_a_client(simulation)


def test_the_checks_notice_a_keystore_that_misses_a_rotation(monkeypatch):
    def rotate(simulation):
        simulation.secrets.apply_user(authentication="TLS", strimzi_keys=True, then=5)
        simulation.secrets.rotate(then=5)

    monkeypatch.setattr(secret, "keystore_contains", lambda content, *_: bool(content))
    with pytest.raises(ViolationError, match=r"user\.p12"), story("open", ONE_NODE) as simulation:
        rotate(simulation)


@pytest.mark.parametrize("has_status", [True, False])
@pytest.mark.parametrize("has_webhook", [True, False])
def test_a_standby_accepts_no_confirmation_that_would_take_effect_at_its_promotion(has_webhook, has_status):
    with story("moving", STANDBY) as simulation:
        region = simulation.moving.site.region
        if not has_status:
            region.kubernetes.merge(*CLUSTER, {"status": None})
        simulation.moving.confirm_early(has_webhook=has_webhook, then=10)
        assert "clientsStoppedFor" not in str(region.get(CLUSTER)["spec"])


def test_the_checks_notice_a_standby_that_takes_the_name(monkeypatch):
    def confirm(simulation):
        simulation.moving.delete_foreign_service()
        simulation.moving.store_confirmation(then=10)

    monkeypatch.setattr(bootstrap_services, "waits_for_restore", lambda _: False)
    with pytest.raises(ViolationError, match="never has the name"), story("moving", STANDBY) as simulation:
        confirm(simulation)
